//go:build linux

package e2e

import (
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/selftest"
)

// The old majority returns after recover-cluster. The recovered node passes its guard and keeps serving, and both
// sides report the other.
func TestRecoveredNodeBesideTheOldCluster(t *testing.T) {
	parallel(t)
	guards := t.TempDir()
	c := start(t, selftest.Options{Wrap: func(node int, argv []string) []string {
		return append([]string{"env", "RAFTKV_NODE_GUARD_FILE=" + filepath.Join(guards, strconv.Itoa(node))}, argv...)
	}})
	recovered, old := c.Nodes[0], c.Nodes[1]
	oldCluster := do(t, old, "RAFT", "ID")
	for _, n := range c.Nodes {
		n.Kill()
	}
	wantRaftkv(t, 0, []string{"data", "recover-cluster", "--dir", recovered.Data, "--i-accept-data-loss"}, "")
	mustStart(t, c.Nodes...)
	logSays(t, recovered, "two clusters share addresses")
	newCluster := do(t, recovered, "RAFT", "ID")
	for _, n := range []*selftest.Node{recovered, old} {
		untilOutput(t, []string{"status", "--endpoints", n.Client}, func(code int, out string) bool {
			return code == 0 && strings.Contains(out, oldCluster) && strings.Contains(out, newCluster) && strings.Contains(out, "keys)")
		})
	}
	do(t, recovered, "SET", "k", "v")
}
