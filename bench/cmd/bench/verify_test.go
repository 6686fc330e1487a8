package main

import (
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/raftkv/raftkv/bench/load"
)

// startRaftkv builds and starts raftkv as the bench does, and waits until every node serves.
func startRaftkv(t *testing.T) *cluster {
	t.Helper()
	var systems []*system
	if err := json.Unmarshal(builtin, &systems); err != nil {
		t.Fatal(err)
	}
	*binDir, *dataDir = t.TempDir(), t.TempDir()
	// As testenv.Daemon, which this module cannot import: it does not depend on raftkv's.
	if built := os.Getenv("TEST_DAEMON"); built != "" {
		if err := os.Symlink(built, filepath.Join(*binDir, "raftkv")); err != nil {
			t.Fatal(err)
		}
	} else if out, err := exec.Command("go", "build", "-C", "../../..", "-o", *binDir, "./cmd/raftkv").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	t.Setenv("RAFTKV_RAFT_ELECTION_TICKS", "250") // the leader stays on a busy machine
	c := newCluster(systems[0], false)
	t.Cleanup(c.stop)
	c.startAll()
	c.leaderFirst()
	for _, addr := range c.addrs() {
		p := load.NewProbe("resp", addr)
		defer p.Close()
		if err := p.Do(true, "missing", "", time.Minute); !errors.Is(err, io.EOF) {
			t.Fatalf("GET of a missing key at %s: %v, want io.EOF as from etcd", addr, err)
		}
	}
	// A new cluster sets its memory limit after a quorum read, which must not count as one of a run.
	for tick, end := time.Tick(10*time.Millisecond), time.Now().Add(time.Minute); (<-tick).Before(end); {
		if limit, _ := metric(c.nodes[0].metricsURL(), "raftkv_data_limit_bytes"); limit > 0 {
			return c
		}
	}
	t.Fatal("the cluster set no memory limit")
	return nil
}

func TestLinearizableLoadNeedsAQuorum(t *testing.T) {
	c := startRaftkv(t)
	addrs, leader := c.leaderFirst()
	lc := c.config(1)
	lc.Addrs, lc.ReadPct, lc.Warm = addrs[:1], 100, 0
	runStale := func(lc load.Config) (load.Result, error) {
		lc.Stale = true
		return load.Run(lc)
	}

	if _, err := c.verified(lc, load.Run); err != nil {
		t.Errorf("linearizable reads: %v", err)
	}
	if _, err := c.verified(lc, runStale); !errors.Is(err, errNoQuorumRead) {
		t.Errorf("stale reads reported as linearizable: %v, want %v", err, errNoQuorumRead)
	}

	for i, n := range c.nodes {
		if i != leader {
			n.kill()
		}
	}
	if r, err := runStale(lc); err != nil || r.Ops == 0 {
		t.Errorf("without a quorum %d stale reads were answered, want some: %v", r.Ops, err)
	}
	if r, err := load.Run(lc); err != nil || r.Ops != 0 {
		t.Errorf("without a quorum %d linearizable reads were answered, want none: %v", r.Ops, err)
	}
}
