package clustertest

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftkv/raftkv/internal/testenv"
)

// One node makes all scheduled backups, and the next takes over when it dies.
func TestOneNodeMakesScheduledBackups(t *testing.T) {
	run(t, 3, "backup: {every: 5s, to: '"+testenv.MemoryDir(t)+"'}\n", func(t *testing.T, c *cluster) {
		made := func() (counts []int) {
			for _, n := range c.nodes {
				counts = append(counts, strings.Count(n.log(), `"msg":"backed up"`))
			}
			return counts
		}
		for i, maker := range c.nodes[:2] {
			if i > 0 {
				c.nodes[i-1].kill()
				c.ready()
			}
			want := made()
			want[i] += 3
			c.until("three backups by "+maker.name, func() bool {
				c.leader().do("INCR", "n")
				time.Sleep(time.Second)
				return made()[i] >= want[i]
			})
			if got := made(); !slices.Equal(got, want) {
				t.Fatalf("backups per node: %v, want %v", got, want)
			}
		}
	})
}
