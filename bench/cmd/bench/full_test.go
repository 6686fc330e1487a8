package main

import (
	"strings"
	"testing"

	"github.com/raftkv/raftkv/bench/load"
)

func TestFollowerReturnsAndAnExitIsReported(t *testing.T) {
	c := startRaftkv(t)
	c.fill(2000)
	if fetches, _ := c.missAndReturn(800); fetches != 0 {
		t.Errorf("the follower fetched %v snapshots, want only the log", fetches)
	}
	if h := c.health(); h.snapshots == 0 || h.aborted != 0 || h.peakMiB == 0 || h.exited != 0 {
		t.Errorf("after a snapshot on healthy nodes: %+v", h)
	}

	lc := c.overwrites(100)
	lc.Count = 100
	_, leader := c.leaderFirst()
	_, err := c.verified(lc, func(lc load.Config) (load.Result, error) {
		c.nodes[(leader+1)%3].kill()
		return load.Run(lc)
	})
	if err == nil || !strings.Contains(err.Error(), "has exited") {
		t.Errorf("a run during which a node exited: %v", err)
	}
	if h := c.health(); h.exited != 1 {
		t.Errorf("%d nodes exited, want 1", h.exited)
	}
}
