package daemon

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftkv/raftkv/config"
	"github.com/raftkv/raftkv/internal/testcert"
	"github.com/raftkv/raftkv/transport"
)

// sound is a configuration of one node that would start here.
func sound(t *testing.T) config.Config {
	t.Helper()
	c := config.Example()
	c.Node.DataDir = filepath.Join(t.TempDir(), "data")
	return c
}

// withPeerTLS gives the node a certificate of ca that ends at a time.
func withPeerTLS(t *testing.T, c *config.Config, ca *testcert.Authority, end time.Time) {
	f := ca.IssueUntil(t, end, t.TempDir(), "n1", 2)
	c.TLS.Peer = config.PeerTLS{Cert: f.Cert, Key: f.Key, CA: ca.File}
}

// What a start, a peer or a client would refuse is told before the start.
func TestTry(t *testing.T) {
	ca, other := testcert.New(t, "ca"), testcert.New(t, "other")
	day := time.Now().Add(24 * time.Hour)
	dir := t.TempDir()
	empty := filepath.Join(dir, "empty")
	if err := os.WriteFile(empty, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		name  string
		spoil func(*config.Config)
		fault string // key and a part of what is wrong; empty: none
		warns string
	}{
		{"sound", func(*config.Config) {}, "", ""},
		{"sound certificates", func(c *config.Config) { withPeerTLS(t, c, ca, day) }, "", ""},
		{"of another authority", func(c *config.Config) {
			withPeerTLS(t, c, ca, day)
			c.TLS.Peer.CA = other.File
		}, "tls.peer.cert: others refuse it", ""},
		{"key of another certificate", func(c *config.Config) {
			withPeerTLS(t, c, ca, day)
			c.TLS.Peer.Key = ca.Issue(t, t.TempDir(), "n2", 3).Key
		}, "tls.peer.cert: others refuse it", ""},
		{"ended", func(c *config.Config) { withPeerTLS(t, c, ca, time.Now().Add(-time.Hour)) }, "tls.peer.cert: it, or its CA, expired", ""},
		{"ends soon", func(c *config.Config) { withPeerTLS(t, c, ca, time.Now().Add(10*time.Minute)) }, "", "renew it"},
		{"a missing file", func(c *config.Config) {
			withPeerTLS(t, c, ca, day)
			c.TLS.Peer.Key = filepath.Join(dir, "missing")
		}, "tls.peer.key: no such file", ""},
		{"files of another machine", func(c *config.Config) {
			c.TLS.Peer = config.PeerTLS{Cert: "/no/such/dir/a", Key: "/no/such/dir/b", CA: "/no/such/dir/c"}
		}, "", "was not checked"},
		{"not made out for the address", func(c *config.Config) {
			f := ca.Issue(t, t.TempDir(), "n1", 2)
			c.TLS.Client.Cert, c.TLS.Client.Key = f.Cert, f.Key
			c.Redis.Advertise = "192.0.2.7:6479"
		}, "", "is not valid for 192.0.2.7"},
		{"an empty password", func(c *config.Config) { c.Redis.PasswordFile = empty }, "redis.password_file: the first line", ""},
		{"an address of another machine", func(c *config.Config) { c.Peer.Listen = "192.0.2.7:6480" }, "", "no interface of this machine has that address"},
		{"a file for a directory", func(c *config.Config) { c.Node.DataDir = empty }, "node.data_dir: not a directory", ""},
		{"no directory for backups", func(c *config.Config) { c.Backup.Every, c.Backup.To = time.Hour, filepath.Join(dir, "missing") }, "", "no backups are made until"},
		{"a file for backups", func(c *config.Config) { c.Backup.Every, c.Backup.To = time.Hour, empty }, "backup.to: not a directory", ""},
		{"a directory for backups", func(c *config.Config) { c.Backup.Every, c.Backup.To = time.Hour, dir }, "", ""},
		{"a bucket for backups", func(c *config.Config) { c.Backup.Every, c.Backup.To = time.Hour, "s3://bucket" }, "", ""},
		{"backups that are off", func(c *config.Config) { c.Backup.To = filepath.Join(dir, "missing") }, "", ""},
		{"a guard without a directory", func(c *config.Config) { c.Node.GuardFile = "/no/such/dir/guard" }, "", "there is no guard"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c := sound(t)
			tc.spoil(&c)
			faults, warnings := Try(c, time.Now())
			var said []string
			for _, f := range faults {
				said = append(said, f.Key+": "+f.What)
			}
			for _, l := range []struct {
				of   string
				got  []string
				want string
			}{{"faults", said, tc.fault}, {"warnings", warnings, tc.warns}} {
				if all := strings.Join(l.got, "\n"); !strings.Contains(all, l.want) || (l.want == "") != (all == "") {
					t.Errorf("%s %q, want %q", l.of, all, l.want)
				}
			}
			if _, err := os.Stat(c.Node.DataDir); err == nil && c.Node.DataDir != empty {
				t.Error("the check made the data directory")
			}
		})
	}
}

// A certificate that runs out is told in the log, in the status and by a metric, until it is renewed.
func TestCertificateRunsOut(t *testing.T) {
	ca := testcert.New(t, "ca")
	c, dir := sound(t), t.TempDir()
	end := time.Now().Add(10 * time.Minute)
	f := ca.IssueUntil(t, end, dir, "n1", 2)
	c.TLS.Peer = config.PeerTLS{Cert: f.Cert, Key: f.Key, CA: ca.File}
	var log strings.Builder
	d := &daemon{cfg: c, log: slog.New(slog.NewTextHandler(&log, nil))}
	var err error
	if d.transport, err = transport.Listen(transport.Config{Listen: "127.0.0.1:0", TLS: &transport.TLS{Cert: f.Cert, Key: f.Key, CA: ca.File}}); err != nil {
		t.Fatal(err)
	}
	defer d.transport.Close()
	once, cancel := context.WithCancel(t.Context())
	cancel()
	d.watchCertificates(once)
	if w := *d.warnings.Load(); len(w) != 1 || !strings.Contains(w[0], f.Cert) || !strings.Contains(log.String(), "renew it") {
		t.Errorf("status %q, log %s", w, &log)
	}
	// After a renewal that peers would reject, the metric keeps showing the certificate in use.
	testcert.New(t, "other").Issue(t, dir, "n1", 1<<40)
	d.watchCertificates(once)
	if w := *d.warnings.Load(); len(w) != 1 || !strings.Contains(w[0], "were not loaded") || !strings.Contains(log.String(), "unknown authority") {
		t.Errorf("status %q, log %s", w, &log)
	}
	reg := prometheus.NewRegistry()
	reg.MustRegister(certificateMetrics{d})
	if found, err := reg.Gather(); err != nil || len(found) != 1 || found[0].GetName() != "raftkv_certificate_not_after_seconds" ||
		found[0].GetMetric()[0].GetGauge().GetValue() != float64(end.Unix()) {
		t.Errorf("metrics %v, %v; want %d", found, err, end.Unix())
	}
	ca.Issue(t, dir, "n1", 3)
	d.watchCertificates(once)
	if w := *d.warnings.Load(); len(w) != 0 {
		t.Errorf("renewed, and still %q", w)
	}
}
