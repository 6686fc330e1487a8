package pemfile

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/raftkv/raftkv/internal/testcert"
)

func TestReloaderKeepsTheBetterFiles(t *testing.T) {
	ca, dir, now := testcert.New(t, "ca"), t.TempDir(), time.Now()
	f := ca.IssueUntil(t, now.Add(10*time.Minute), dir, "n1", 1)
	r, err := NewReloader(Files{Cert: f.Cert, Key: f.Key, CA: ca.File, Mutual: true})
	if err != nil {
		t.Fatal(err)
	}
	c, changed := r.current, now
	expect := func(at time.Duration, serial int64, reason string) {
		t.Helper()
		changed = changed.Add(time.Hour) // file times are coarse
		if err := os.Chtimes(f.Cert, changed, changed); err != nil {
			t.Fatal(err)
		}
		c, err = r.next(c, now.Add(at))
		if got := c.Pair.Leaf.SerialNumber.Int64(); got != serial || (err == nil) != (reason == "") || err != nil && !strings.Contains(err.Error(), reason) {
			t.Fatalf("certificate %d, %v; want %d, %q", got, err, serial, reason)
		}
	}
	testcert.New(t, "other").Issue(t, dir, "n1", 2)
	expect(0, 1, "unknown authority")
	expect(time.Hour, 2, "") // the old one has expired: nothing is lost by trying the new one
	ca.Issue(t, dir, "n1", 3)
	expect(0, 3, "")

	whole, err := os.ReadFile(ca.File)
	if err != nil {
		t.Fatal(err)
	}
	ca.Issue(t, dir, "n1", 4)
	for _, step := range []struct {
		second []byte
		serial int64
		reason string
	}{{whole[:len(whole)/2], 3, "truncated"}, {whole, 4, ""}} {
		if err := os.WriteFile(ca.File, []byte(string(whole)+string(step.second)), 0o600); err != nil {
			t.Fatal(err)
		}
		expect(0, step.serial, step.reason)
	}
}
