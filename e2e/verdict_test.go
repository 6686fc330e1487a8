//go:build linux

package e2e

import (
	"strings"
	"testing"

	"github.com/raftkv/raftkv/selftest"
)

func TestStatusCheck(t *testing.T) {
	parallel(t)
	c := start(t, selftest.Options{YAML: patient})
	first := leader(t, c)
	rest := others(c, first)
	status := func(want int, prefix, text string, flags ...string) {
		t.Helper()
		untilOutput(t, append([]string{"status", "--endpoints", first.Client}, flags...), func(code int, out string) bool {
			return code == want && strings.HasPrefix(out, prefix) && strings.Contains(out, text)
		})
	}
	status(0, "healthy: survives the loss of 1 node\nNAME", "leader", "--check")
	status(0, "n1\t", "leader", "--check", "-o", "plain")
	wipe(t, rest[0])
	status(6, "degraded: "+rest[0].Name+" doesn't answer", "unreachable", "--check")
	mustStart(t, rest[0])
	status(0, "NAME", rest[0].Name+": waiting to join")
	status(0, "n1\t", rest[0].Name+"\twaiting\t", "-o", "plain")
	rest[1].Kill()
	status(4, "unavailable: 1 of 3 voters", "waiting", "--check")
}
