package access

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"sync"

	"github.com/raftkv/raftkv/internal/pemfile"
)

// TLSFiles name what secures the connections of clients, PEM each.
type TLSFiles struct {
	Cert string // this node's certificate, with the intermediate ones behind it
	Key  string // its private key
	CA   string // what certificates of clients are checked against; empty: clients are asked for none
	// Require refuses clients without a certificate; else only a wrong one is refused.
	Require bool
}

// ServerTLS returns the configuration of a listener that follows the files, see [NewTLS].
func ServerTLS(files TLSFiles, log *slog.Logger) (*tls.Config, error) {
	t, err := NewTLS(files, log)
	if err != nil {
		return nil, err
	}
	return t.Config(), nil
}

// TLS follows the TLS files of a listener. It is safe for concurrent use.
type TLS struct {
	files   *pemfile.Reloader
	require bool
	log     *slog.Logger

	mu     sync.Mutex
	from   *pemfile.Credentials
	config *tls.Config // made of from, and kept until that changes, so that clients can resume their sessions
	failed string      // the error that was logged last
}

// NewTLS reads the files. They are checked before each handshake and read again when they have changed. Files that
// can't be read, or that clients would reject, leave the old ones in use; log gets one line for each such error.
func NewTLS(files TLSFiles, log *slog.Logger) (*TLS, error) {
	r, err := pemfile.NewReloader(pemfile.Files{Cert: files.Cert, Key: files.Key, CA: files.CA})
	if err != nil {
		return nil, fmt.Errorf("TLS of clients: %w", err)
	}
	t := &TLS{files: r, require: files.Require, log: log}
	t.current()
	return t, nil
}

// Config returns the configuration for listeners.
func (t *TLS) Config() *tls.Config {
	return &tls.Config{
		MinVersion:         tls.VersionTLS12,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return t.current(), nil },
	}
}

// Certificate loads the files if they have changed, and returns the certificate in use. The error says why changed
// files are not in use.
func (t *TLS) Certificate() (tls.Certificate, error) {
	c, err := t.files.Current()
	return c.Pair, err
}

// ReadCA reads the certificates of authorities, PEM.
func ReadCA(name string) (*x509.CertPool, error) { return pemfile.Authorities(name) }

// current returns the configuration for one handshake.
func (t *TLS) current() *tls.Config {
	c, err := t.files.Current()
	t.mu.Lock()
	defer t.mu.Unlock()
	if c != t.from {
		if t.from != nil {
			t.log.Info("reloaded the client TLS files")
		}
		t.from, t.config = c, &tls.Config{MinVersion: tls.VersionTLS12, Certificates: []tls.Certificate{c.Pair}, ClientCAs: c.Roots}
		if c.Roots != nil {
			t.config.ClientAuth = tls.VerifyClientCertIfGiven
			if t.require {
				t.config.ClientAuth = tls.RequireAndVerifyClientCert
			}
		}
	}
	switch {
	case err == nil:
		t.failed = ""
	case t.failed != err.Error():
		t.failed = err.Error()
		t.log.Error("reloading the client TLS files failed; keeping the old ones", "err", err)
	}
	return t.config
}
