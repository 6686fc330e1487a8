package pemfile

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"sync"
	"time"
)

// Files names the TLS files of one listener.
type Files struct {
	Cert, Key string
	CA        string // verifies the other side; may be empty unless Mutual
	// Mutual means that the certificate is used for dialling too, and that the other side verifies it with the same CA.
	Mutual bool
	Name   string // that the other side expects in the certificate; empty: none
}

// Credentials is the content of Files at one time. It is immutable.
type Credentials struct {
	Pair  tls.Certificate
	Roots *x509.CertPool // nil without Files.CA

	files   Files
	damaged error // the TLS library skips a certificate that it cannot decode
}

// Load reads the files.
func (f Files) Load() (*Credentials, error) {
	pair, err := KeyPair(f.Cert, f.Key)
	if err != nil {
		return nil, fmt.Errorf("certificate %s with key %s: %w", f.Cert, f.Key, err)
	}
	c := &Credentials{Pair: pair, files: f, damaged: checkComplete(f.Cert)}
	if f.CA == "" && !f.Mutual {
		return c, nil
	}
	if c.Roots, err = Authorities(f.CA); err != nil {
		return nil, err
	}
	if c.damaged == nil {
		c.damaged = checkComplete(f.CA)
	}
	return c, nil
}

// checkComplete returns an error if a certificate in the file cannot be decoded, as in a file that is still being written.
func checkComplete(name string) error {
	b, err := os.ReadFile(name)
	if err != nil {
		return err
	}
	b = lines(b)
	begun := bytes.Count(append([]byte("\n"), b...), []byte("\n-----BEGIN CERTIFICATE-"))
	for block, rest := pem.Decode(b); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			begun--
		}
	}
	if begun > 0 {
		return fmt.Errorf("%s contains a truncated or damaged certificate", name)
	}
	return nil
}

// Validity returns when the certificate is valid. The error says why the other side rejects it for a reason other than expiry.
func (c *Credentials) Validity(now time.Time) (Validity, error) {
	roots, usages := c.Roots, []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	if !c.files.Mutual {
		roots, usages = nil, usages[:1] // the CA signs the certificates of clients, not ours
	}
	v, err := Of(c.Pair, roots, now, usages...)
	if err != nil || c.files.Name == "" {
		return v, err
	}
	leaf, err := x509.ParseCertificate(c.Pair.Certificate[0])
	if err != nil {
		return v, err
	}
	return v, leaf.VerifyHostname(c.files.Name)
}

// rejected returns why the other side rejects the certificate, or nil.
func (c *Credentials) rejected(now time.Time) error {
	v, err := c.Validity(now)
	if err == nil && v.Ended(now) {
		return fmt.Errorf("it, or its CA, expired on %s", v.Until.Local().Format(time.DateTime))
	}
	return err
}

// reloadWait is how long a handshake waits for the files: they may be on a network share that hangs.
const reloadWait = time.Second

// Reloader follows changes of Files. Files that cannot be read never replace the credentials in use, and files that
// the other side would reject never replace credentials that it accepts. It is safe for concurrent use.
type Reloader struct {
	files Files
	stamp [3]fileStamp // of current; owned by the running check

	mu       sync.Mutex
	current  *Credentials
	err      error         // of the last check
	checked  chan struct{} // closed when the running check ends; nil: none runs
	deadline time.Time     // until which callers wait for it
}

type fileStamp struct {
	changed time.Time
	size    int64
}

// NewReloader loads the files. It accepts a certificate that the other side would reject, because it has no other.
func NewReloader(files Files) (*Reloader, error) {
	stamp, err := files.stat()
	if err != nil {
		return nil, err
	}
	c, err := files.Load()
	if err != nil {
		return nil, err
	}
	return &Reloader{files: files, stamp: stamp, current: c}, nil
}

func (f Files) stat() (stamp [3]fileStamp, err error) {
	for i, name := range []string{f.Cert, f.Key, f.CA} {
		if name == "" {
			continue
		}
		info, err := os.Stat(name)
		if err != nil {
			return stamp, err
		}
		stamp[i] = fileStamp{info.ModTime(), info.Size()}
	}
	return stamp, nil
}

// Current checks the files and returns the credentials to use, never nil. The error says why they are not those of the files.
func (r *Reloader) Current() (*Credentials, error) {
	r.mu.Lock()
	if r.checked == nil {
		r.checked, r.deadline = make(chan struct{}), time.Now().Add(reloadWait)
		// Owns r.stamp. Ends when the file system answers; nobody waits for it past the deadline.
		go r.check(r.current)
	}
	checked, wait := r.checked, time.NewTimer(time.Until(r.deadline))
	r.mu.Unlock()
	defer wait.Stop()
	select {
	case <-checked:
	case <-wait.C:
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.checked == checked {
		return r.current, fmt.Errorf("reading %s, its key or its CA takes more than %v", r.files.Cert, reloadWait)
	}
	return r.current, r.err
}

func (r *Reloader) check(old *Credentials) {
	next, err := r.next(old, time.Now())
	r.mu.Lock()
	defer r.mu.Unlock()
	close(r.checked)
	r.current, r.err, r.checked = next, err, nil
}

// next returns the credentials that follow old. Rejected files are tried again each time: they may become valid.
func (r *Reloader) next(old *Credentials, now time.Time) (*Credentials, error) {
	stamp, err := r.files.stat()
	if err != nil || stamp == r.stamp {
		return old, err
	}
	c, err := r.files.Load()
	if err != nil {
		return old, err
	}
	if old.rejected(now) == nil {
		if err := c.rejected(now); err != nil {
			return old, fmt.Errorf("certificate %s would be rejected: %w", r.files.Cert, err)
		}
		if c.damaged != nil && old.damaged == nil {
			return old, c.damaged
		}
	}
	r.stamp = stamp
	return c, nil
}
