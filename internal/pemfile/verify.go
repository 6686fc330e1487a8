package pemfile

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"
)

// Verify checks the certificates that one side of a connection shows, its own first. The authorities between it and
// the roots are taken from behind it. It returns when the first of the certificates that it was checked with ends.
func Verify(shown []*x509.Certificate, o x509.VerifyOptions) (ends time.Time, err error) {
	if len(shown) == 0 {
		return ends, errors.New("no certificate was shown")
	}
	o.Intermediates = x509.NewCertPool()
	for _, i := range shown[1:] {
		o.Intermediates.AddCert(i)
	}
	chains, err := shown[0].Verify(o)
	for _, chain := range chains { // the one that holds longest counts
		if e := firstEnd(chain); e.After(ends) {
			ends = e
		}
	}
	return ends, err
}

func firstEnd(chain []*x509.Certificate) time.Time {
	ends := chain[0].NotAfter
	for _, c := range chain[1:] {
		if c.NotAfter.Before(ends) {
			ends = c.NotAfter
		}
	}
	return ends
}

// Validity is when a certificate is good.
type Validity struct{ From, Until time.Time }

// Of returns the validity of what a node shows: until the first certificate of its chain ends, the authority's included if
// roots are given. The error says why others would refuse it at that time for one of the usages.
func Of(pair tls.Certificate, roots *x509.CertPool, now time.Time, usages ...x509.ExtKeyUsage) (Validity, error) {
	var shown []*x509.Certificate
	for _, der := range pair.Certificate {
		c, err := x509.ParseCertificate(der)
		if err != nil {
			return Validity{}, err
		}
		shown = append(shown, c)
	}
	v := Validity{shown[0].NotBefore, firstEnd(shown)}
	if now.Before(v.From) {
		return v, fmt.Errorf("it is not valid before %s; check the clocks of this machine and of the one that signed it", v.From.Format(time.DateTime))
	}
	for _, usage := range usages {
		if allowed := shown[0].ExtKeyUsage; len(allowed) > 0 && !slices.Contains(allowed, usage) && !slices.Contains(allowed, x509.ExtKeyUsageAny) {
			return v, fmt.Errorf("incompatible key usage: extendedKeyUsage lacks %s", usageNames[usage])
		}
	}
	if roots == nil || now.After(v.Until) {
		return v, nil
	}
	for _, usage := range usages {
		ends, err := Verify(shown, x509.VerifyOptions{Roots: roots, CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{usage}})
		if err != nil {
			return v, err
		}
		if ends.Before(v.Until) {
			v.Until = ends
		}
	}
	return v, nil
}

var usageNames = map[x509.ExtKeyUsage]string{x509.ExtKeyUsageServerAuth: "serverAuth", x509.ExtKeyUsageClientAuth: "clientAuth"}

// soonest is how long before its end a certificate is due at most.
const soonest = 30 * 24 * time.Hour

// Due reports whether it should have been renewed by now: programs that renew certificates do it when a third of
// the time is left, so at a quarter something is wrong.
func (v Validity) Due(now time.Time) bool {
	return v.Until.Sub(now) < min(soonest, v.Until.Sub(v.From)/4)
}

// Ended reports whether others refuse it by its date.
func (v Validity) Ended(now time.Time) bool { return !now.Before(v.Until) }
