package daemon

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftkv/raftkv/config"
	"github.com/raftkv/raftkv/internal/pemfile"
)

const (
	certificatesEvery = 10 * time.Second // how often the files are checked for changes
	certificatesAgain = 24 * time.Hour   // how often the log repeats that one runs out
)

// certificate is one that this node presents.
type certificate struct {
	use, key, file string // use: peer or client; key: that of the configuration
	valid          pemfile.Validity
	fault          error // why others refuse it, or why there is none
	stale          error // why the node does not use the files as they are now
}

// describeCertificate checks a certificate as the other side does.
func describeCertificate(use, file string, pair tls.Certificate, roots *x509.CertPool, now time.Time) certificate {
	usages := []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	if use == "peer" { // nodes are both sides of their connections
		usages = append(usages, x509.ExtKeyUsageClientAuth)
	}
	c := certificate{use: use, key: "tls." + use + ".cert", file: file}
	c.valid, c.fault = pemfile.Of(pair, roots, now, usages...)
	return c
}

// certificates reads those that the configuration names.
func certificates(c config.TLS, now time.Time) (list []certificate) {
	add := func(use string, files pemfile.Files) {
		if files.Cert == "" {
			return
		}
		if loaded, err := files.Load(); err != nil {
			list = append(list, certificate{use: use, key: "tls." + use + ".cert", file: files.Cert, fault: err})
		} else {
			list = append(list, describeCertificate(use, files.Cert, loaded.Pair, loaded.Roots, now))
		}
	}
	add("peer", pemfile.Files{Cert: c.Peer.Cert, Key: c.Peer.Key, CA: c.Peer.CA})
	add("client", pemfile.Files{Cert: c.Client.Cert, Key: c.Client.Key}) // its ca is for those of clients
	return list
}

// certificatesInUse makes the listeners load changed files, and returns the certificates that they present.
func (d *daemon) certificatesInUse(now time.Time) (list []certificate) {
	add := func(use, file string, pair tls.Certificate, roots *x509.CertPool, stale error) {
		c := describeCertificate(use, file, pair, roots, now)
		c.stale = stale
		list = append(list, c)
	}
	if d.transport != nil && d.cfg.TLS.Peer.Cert != "" {
		pair, roots, err := d.transport.Certificate()
		add("peer", d.cfg.TLS.Peer.Cert, pair, roots, err)
	}
	if d.clientCert != nil {
		pair, err := d.clientCert.Certificate()
		add("client", d.cfg.TLS.Client.Cert, pair, nil, err)
	}
	return list
}

// warning says what is wrong with the dates, and what to do; empty: nothing.
func (c certificate) warning(now time.Time) string {
	const renew = "renew it; the node reloads the file automatically"
	at := c.valid.Until.Local().Format(time.DateTime)
	switch {
	case c.stale != nil:
		return fmt.Sprintf("the changed files of tls.%s were not loaded: %v; the node keeps the previous certificate, valid until %s; fix the files before it restarts", c.use, c.stale, at)
	case c.fault != nil:
		return fmt.Sprintf("%s %s is refused: %v", c.key, c.file, c.fault)
	case c.valid.Ended(now):
		return fmt.Sprintf("%s %s, or its CA, expired on %s, and others reject it: %s", c.key, c.file, at, renew)
	case c.valid.Due(now):
		return fmt.Sprintf("%s %s, or its CA, expires on %s: %s", c.key, c.file, at, renew)
	}
	return ""
}

// watchCertificates tells of certificates that run out: in the log when that changes and once a day, and in the status. It
// returns when ctx ends.
func (d *daemon) watchCertificates(ctx context.Context) {
	tick := time.NewTicker(certificatesEvery)
	defer tick.Stop()
	told := map[string]string{}
	var at time.Time
	for {
		now := time.Now()
		if now.Sub(at) > certificatesAgain {
			clear(told)
			at = now
		}
		var warnings []string
		for _, c := range d.certificatesInUse(now) {
			w := c.warning(now)
			if w != "" {
				warnings = append(warnings, w)
			}
			if w != "" && w != told[c.use] {
				d.log.Warn(w)
			}
			told[c.use] = w
		}
		d.warnings.Store(&warnings)
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// certificateEnds describes the gauge of certificates.
var certificateEnds = prometheus.NewDesc("raftkv_certificate_not_after_seconds",
	"Expiry time of this node's peer or client certificate, in seconds since the Unix epoch.", []string{"use"}, nil)

// certificateMetrics reports the certificates in use.
type certificateMetrics struct{ d *daemon }

// Describe implements prometheus.Collector.
func (certificateMetrics) Describe(c chan<- *prometheus.Desc) { c <- certificateEnds }

// Collect implements prometheus.Collector.
func (m certificateMetrics) Collect(c chan<- prometheus.Metric) {
	for _, l := range m.d.certificatesInUse(time.Now()) {
		if !l.valid.Until.IsZero() {
			c <- prometheus.MustNewConstMetric(certificateEnds, prometheus.GaugeValue, float64(l.valid.Until.Unix()), l.use)
		}
	}
}
