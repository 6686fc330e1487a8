package redistest

import (
	"context"
	"testing"
	"time"

	"github.com/raftkv/raftkv/internal/testenv"
	"github.com/raftkv/raftkv/test/compat/cluster"
)

// StartFollower starts a raftkv cluster and returns the address of a follower.
func StartFollower(t *testing.T) string {
	dir := t.TempDir()
	binary, err := cluster.Build(t.Context(), "../../..", dir)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	nodes, err := cluster.Start(ctx, binary, dir, cluster.Host(0), cluster.Calm+cluster.Patient)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nodes.Stop)
	_, follower, err := nodes.Leader(ctx)
	if err != nil {
		t.Fatal(err)
	}
	node := Dial(t, "tcp", follower.Client)
	testenv.Eventually(t, "the newest cluster version", func() bool { return node.Do("SWAPDB", "0", "1").Text() == "OK" })
	return follower.Client
}
