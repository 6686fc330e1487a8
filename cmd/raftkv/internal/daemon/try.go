package daemon

import (
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/raftkv/raftkv/config"
	"github.com/raftkv/raftkv/internal/backup"
	"github.com/raftkv/raftkv/internal/identity"
	"github.com/raftkv/raftkv/internal/password"
	"github.com/raftkv/raftkv/internal/pemfile"
	"github.com/raftkv/raftkv/internal/sys"
)

// trial is what Try has found.
type trial struct {
	cfg      config.Config
	now      time.Time
	faults   config.Faults
	warnings []string
}

// Try looks for what a start with this configuration, or the first peer or client, would refuse on this machine:
// files, certificates, addresses, the data directory. It starts nothing and changes nothing. What may be right on another machine,
// or later, is a warning.
func Try(cfg config.Config, now time.Time) (config.Faults, []string) {
	t := &trial{cfg: cfg, now: now}
	t.bounded("the password, TLS, guard and credentials files were", func(t *trial) { t.files(); t.certificates() })
	t.addresses()
	t.bounded("node.data_dir = "+cfg.Node.DataDir+" was", (*trial).data)
	t.bounded("backup.to = "+cfg.Backup.To+" was", (*trial).backups)
	return t.faults, t.warnings
}

// FileTimeout is how long a check or a reload waits for files, which may be on a network share that hangs.
const FileTimeout = 5 * time.Second

// bounded runs a check that accesses files. One that hangs becomes a warning, whose sentence begins with subject.
func (t *trial) bounded(subject string, check func(*trial)) {
	part := &trial{cfg: t.cfg, now: t.now}
	if _, err := sys.Await(FileTimeout, func() (*trial, error) { check(part); return part, nil }); err != nil {
		t.warn("%s not checked: %v", subject, err)
		return
	}
	t.faults, t.warnings = append(t.faults, part.faults...), append(t.warnings, part.warnings...)
}

func (t *trial) fault(key, value, what, want string) {
	t.faults = append(t.faults, config.Fault{Key: key, Value: value, What: what, Want: want})
}

func (t *trial) warn(format string, args ...any) {
	t.warnings = append(t.warnings, fmt.Sprintf(format, args...))
}

// files reads what the configuration names. Where even the directory is missing, it is probably that of
// another machine.
func (t *trial) files() {
	for _, f := range []struct{ key, name string }{
		{"redis.password_file", t.cfg.Redis.PasswordFile}, {"backup.s3_credentials", t.cfg.Backup.S3Credentials},
		{"redis.recovery_password_file", t.cfg.Redis.RecoveryPasswordFile},
		{"tls.peer.cert", t.cfg.TLS.Peer.Cert}, {"tls.peer.key", t.cfg.TLS.Peer.Key}, {"tls.peer.ca", t.cfg.TLS.Peer.CA},
		{"tls.client.cert", t.cfg.TLS.Client.Cert}, {"tls.client.key", t.cfg.TLS.Client.Key}, {"tls.client.ca", t.cfg.TLS.Client.CA},
	} {
		if f.name == "" {
			continue
		}
		_, err := os.ReadFile(f.name)
		if _, missing := os.Stat(filepath.Dir(f.name)); errors.Is(missing, fs.ErrNotExist) {
			t.warn("%s = %s was not checked: this machine has no directory %s", f.key, f.name, filepath.Dir(f.name))
		} else if err != nil {
			t.fault(f.key, f.name, reason(err), "a file that the user of the node may read")
		} else if strings.HasSuffix(f.key, "password_file") {
			if _, err := password.Read(f.name); err != nil {
				t.fault(f.key, f.name, err.Error(), "")
			}
		}
	}
	if file := t.cfg.Node.GuardFile; file != "" {
		if _, err := os.Stat(filepath.Dir(file)); err != nil {
			t.warn("node.guard_file = %s: its directory: %s; without it there is no guard", file, reason(err))
		}
	}
}

// reason is an error of the system without the name of the file, which stands before it.
func reason(err error) string {
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		return e.Err.Error()
	}
	return err.Error()
}

// readable reports whether all files are there: else files has told.
func (t *trial) readable(names ...string) bool {
	for _, name := range names {
		if name == "" {
			return false
		}
		f, err := os.Open(name)
		if err != nil {
			return false
		}
		f.Close()
	}
	return true
}

// certificates checks them as peers and clients do.
func (t *trial) certificates() {
	p, c := t.cfg.TLS.Peer, t.cfg.TLS.Client
	for _, l := range certificates(t.cfg.TLS, t.now) {
		switch {
		case l.use == "peer" && !t.readable(p.Cert, p.Key, p.CA), l.use == "client" && !t.readable(c.Cert, c.Key):
		case l.fault != nil:
			t.fault(l.key, l.file, "others refuse it: "+l.fault.Error(), "")
		case l.valid.Ended(t.now):
			t.fault(l.key, l.file, "it, or its CA, expired on "+l.valid.Until.Local().Format(time.DateTime), "one that is valid now")
		default:
			if w := l.warning(t.now); w != "" {
				t.warnings = append(t.warnings, w)
			}
		}
	}
	if t.readable(c.CA) {
		if _, err := pemfile.Authorities(c.CA); err != nil {
			t.fault("tls.client.ca", c.CA, err.Error(), "")
		}
	}
	if !t.readable(c.Cert, c.Key) {
		return
	}
	pair, err := pemfile.KeyPair(c.Cert, c.Key)
	if err != nil {
		return
	}
	leaf, err := x509.ParseCertificate(pair.Certificate[0])
	if err != nil {
		return
	}
	told := map[string]bool{}
	for _, a := range []struct{ key, addr string }{{"redis.advertise", t.cfg.Redis.Advertise}, {"http.advertise", t.cfg.HTTP.Advertise}} {
		host, _, _ := net.SplitHostPort(a.addr)
		if err := leaf.VerifyHostname(host); err != nil && !told[host] {
			told[host] = true
			t.warn("tls.client.cert = %s is not valid for %s (%s): clients that check it refuse this node; issue a certificate with that subjectAltName", c.Cert, host, a.key)
		}
	}
}

// addresses asks the system for a free port at each address to listen on, and for each name.
func (t *trial) addresses() {
	sides := []struct{ key, addr, advertise string }{
		{"redis.listen", t.cfg.Redis.Listen, t.cfg.Redis.Advertise},
		{"peer.listen", t.cfg.Peer.Listen, t.cfg.Peer.Advertise},
		{"http.listen", t.cfg.HTTP.Listen, t.cfg.HTTP.Advertise},
	}
	for _, s := range sides {
		host, port, _ := net.SplitHostPort(s.addr)
		if n, err := net.LookupPort("tcp", port); err == nil && n > 0 && n < 1024 {
			ln, err := net.Listen("tcp", s.addr)
			if errors.Is(err, fs.ErrPermission) {
				t.fault(s.key, s.addr, "this user may not listen on ports below 1024", "another port, or in the unit AmbientCapabilities=CAP_NET_BIND_SERVICE and CapabilityBoundingSet=CAP_NET_BIND_SERVICE")
				continue
			}
			if err == nil {
				ln.Close()
			}
		}
		ln, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
		if err != nil && !notThereYet(err) {
			t.fault(s.key, s.addr, err.Error(), "an address of this machine")
			continue
		}
		if err != nil {
			what := reasonOfListen(err)
			t.warn("%s = %s: %s; the node waits for the address at startup", s.key, s.addr, what)
			continue
		}
		on := ln.Addr().(*net.TCPAddr).IP
		ln.Close()
		// Debian gives a machine's own name 127.0.1.1.
		if net.ParseIP(host) == nil && host != "" && !strings.EqualFold(host, "localhost") && on.IsLoopback() && len(t.cfg.Cluster.Voters) > 1 {
			t.warn("%s = %s is %v on this machine (/etc/hosts): other machines can't reach it; use the address of an interface", s.key, s.addr, on)
		}
	}
	for _, v := range t.cfg.Cluster.Voters {
		host, _, _ := net.SplitHostPort(v.Peer)
		if _, err := net.LookupHost(host); err != nil {
			t.warn("cluster.voters: the name %s of node %s is unknown to this machine: %s", host, v.Name, reasonOfListen(err))
		}
	}
}

func reasonOfListen(err error) string {
	if errors.Is(err, sys.EADDRNOTAVAIL) {
		return "no interface of this machine has that address"
	}
	if e, ok := errors.AsType[*net.DNSError](err); ok {
		return e.Err
	}
	return err.Error()
}

// backups looks at the directory for them. It may be on a disk that is mounted later.
func (t *trial) backups() {
	dir := t.cfg.Backup.To
	if t.cfg.Backup.Every == 0 || backup.IsS3(dir) {
		return
	}
	info, err := os.Stat(dir)
	if err == nil && !info.IsDir() {
		t.fault("backup.to", dir, "not a directory", "a directory that exists on all voters, or s3://bucket/prefix")
		return
	}
	if err == nil {
		err = sys.MayWrite(dir)
	}
	if err != nil {
		t.warn("backup.to = %s: %s: no backups are made until the node's user can write there", dir, reason(err))
	}
}

// data looks at the data directory without taking it.
func (t *trial) data() {
	dir, name := t.cfg.Node.DataDir, t.cfg.Node.Name
	info, err := os.Stat(dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return // the start makes it
	case errors.Is(err, syscall.ENOTDIR) || err == nil && !info.IsDir():
		t.fault("node.data_dir", dir, "not a directory", "a directory, or a path where one can be created")
		return
	case err != nil:
		t.fault("node.data_dir", dir, reason(err), "a directory of the node's user")
		return
	}
	rec, err := identity.Read(dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case errors.Is(err, fs.ErrPermission):
		t.warn("node.data_dir = %s was not checked: this user may not read it; run the check as the user of the node", dir)
	case err != nil:
		t.fault("node.data_dir", dir, err.Error(), "")
	case rec.Name != name:
		t.fault("node.data_dir", dir, fmt.Sprintf("it belongs to node %q", rec.Name), fmt.Sprintf("this node's own directory, or node.name: %s", rec.Name))
	}
}
