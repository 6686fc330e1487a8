//go:build linux

package e2e

import (
	"os"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/selftest"
)

// Nothing restarts or signals a node when Kubernetes updates its file, and the next start would fail.
func TestStatusShowsARejectedConfiguration(t *testing.T) {
	parallel(t)
	n := start(t, selftest.Options{Voters: 1}).Nodes[0]
	good, err := os.ReadFile(n.Config)
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct{ extra, warning string }{
		{"\nmemroy: {}\n", "memroy: unknown key"},
		{"", ""},
	} {
		if err := os.WriteFile(n.Config, []byte(string(good)+step.extra), 0o600); err != nil {
			t.Fatal(err)
		}
		untilOutput(t, []string{"status", "--endpoints", n.Client, "-o", "plain"}, func(code int, out string) bool {
			return code == 0 && strings.Contains(out, step.warning) && strings.Contains(out, "file is invalid") == (step.warning != "")
		})
	}
}
