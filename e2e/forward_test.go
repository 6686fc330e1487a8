//go:build linux

package e2e

import (
	"testing"

	"github.com/raftkv/raftkv/internal/testenv"
	"github.com/raftkv/raftkv/selftest"
)

// A binary of level 4 commits forwarded writes without tags, so their absence must not cause a retry. The workload
// counts every token that it appends.
func TestMixedClusterAppliesNothingTwice(t *testing.T) {
	parallel(t)
	released := testenv.Release(t, testenv.Level4Commit)
	c := start(t, selftest.Options{Wrap: func(node int, argv []string) []string {
		if node == 1 {
			argv[0] = released
		}
		return argv
	}})
	torment(t, c, func(w *selftest.Workload) {
		for _, i := range []int{0, 1, 0, 2, 0} {
			n := c.Nodes[i]
			leads(t, c, n)
			progress(t, w)
			n.Kill()
			progress(t, w)
			startOne(t, c, n)
		}
	})
}
