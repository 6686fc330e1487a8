package raft_test

import (
	"strings"
	"testing"

	"github.com/raftkv/raftkv/internal/testenv"
	"github.com/raftkv/raftkv/raft/rafttest"
)

func TestLeaderAllowsItsDiskTimeForALargeEntry(t *testing.T) {
	testenv.NotShort(t)
	var s rafttest.Script
	s.Play("cluster 3 leader=1")
	s.Play("hold 1")
	if _, err := s.C.Propose(s.C.Node(1), strings.Repeat("x", 4<<20), 0); err != nil {
		t.Fatal(err)
	}
	ticks := 0
	for ; s.C.Leader() != nil && ticks < 1000; ticks += 25 {
		s.Play("quietly tick 1 25")
		s.Play("quietly settle")
	}
	if ticks < 150 || ticks > 200 { // 100 for a small entry
		t.Errorf("stepped down after %d ticks, want three election timeouts", ticks)
	}
}
