package transport

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"

	"github.com/raftkv/raftkv/internal/pemfile"
)

// ErrTLS means that Listen can't use the files of Config.TLS.
var ErrTLS = errors.New("TLS of peers")

// credentials follows the TLS files. They are checked before each handshake; files that can't be read,
// or that peers would reject, leave the old ones in use, with a line in the log.
type credentials struct {
	cfg   TLS
	log   *rateLog
	files *pemfile.Reloader
}

func loadCredentials(cfg TLS, log *rateLog) (*credentials, error) {
	files, err := pemfile.NewReloader(pemfile.Files{Cert: cfg.Cert, Key: cfg.Key, CA: cfg.CA, Mutual: true, Name: cfg.ServerName})
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrTLS, err)
	}
	return &credentials{cfg: cfg, log: log, files: files}, nil
}

// Certificate loads the TLS files if they have changed, and returns the certificate and the CAs in use; roots is nil
// without TLS. The error says why changed files are not in use. Connections between nodes last long, so call it
// periodically: otherwise a good renewal may be overwritten by a bad one before any handshake has loaded it.
func (t *Transport) Certificate() (cert tls.Certificate, roots *x509.CertPool, err error) {
	if t.tls == nil {
		return cert, nil, nil
	}
	c, err := t.tls.files.Current()
	return c.Pair, c.Roots, err
}

func (c *credentials) server() (*tls.Config, error) { return c.config(x509.ExtKeyUsageClientAuth) }

func (c *credentials) client() (*tls.Config, error) { return c.config(x509.ExtKeyUsageServerAuth) }

// config serves both sides. The other side's certificate is verified here and not
// by the library, because there is no host name to compare: who dials knows an
// address only. usage is what that certificate must be good for.
func (c *credentials) config(usage x509.ExtKeyUsage) (*tls.Config, error) {
	now, err := c.files.Current()
	if err != nil {
		c.log.warn("tls files", "reloading the peer TLS files failed; keeping the old ones", "error", err)
	}
	cert, roots := now.Pair, now.Roots
	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		Certificates:           []tls.Certificate{cert},
		ClientAuth:             tls.RequireAnyClientCert,
		InsecureSkipVerify:     true, // VerifyConnection does it
		SessionTicketsDisabled: true, // each connection is verified
		VerifyConnection: func(s tls.ConnectionState) error {
			if len(s.PeerCertificates) == 0 {
				return errors.New("the other side presented no certificate")
			}
			if _, err := pemfile.Verify(s.PeerCertificates, x509.VerifyOptions{Roots: roots, DNSName: c.cfg.ServerName, KeyUsages: []x509.ExtKeyUsage{usage}}); err != nil {
				return fmt.Errorf("certificate of the other side: %w", err)
			}
			return nil
		},
	}, nil
}
