package identity

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftkv/raftkv/raft"
)

func autoJoining(i, voters int) Config {
	return Config{Self: place(i), Voters: places(voters), AutoJoin: true}
}

// serve makes the running nodes answer as members of their bootstrap configuration.
func (w *town) serve(a Admission) {
	for _, id := range w.up {
		members := id.Birth().Configuration()
		id.SetMembers(func() raft.Configuration { return members })
		id.SetAdmission(func(string) Admission { return a })
	}
}

// wantWaiting runs empty nodes, which must neither give up nor bootstrap.
func (w *town) wantWaiting(says string, cfgs ...Config) {
	w.t.Helper()
	for name, err := range w.run(time.Minute, cfgs...) {
		if !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(w.said(name), says) || w.disk(name).births != nil {
			w.t.Errorf("%s: %v, bootstrap records %v; it says %q, want %q", name, err, w.disk(name).births, w.said(name), says)
		}
	}
}

func TestNewNameWaitsForTheLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := formed(t, 3)
		w.serve(Admission{HasLeader: true, Step: "n4 is not listed"})
		w.wantWaiting("waiting for its leader to add this node: n4 is not listed", autoJoining(4, 5))
	})
}

func TestOnlyNodesThatAskForThisClusterAreCandidates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := formed(t, 3)
		manual := Config{Self: place(5), Voters: places(3), Join: true}
		elsewhere := Config{Self: place(6), Voters: []Place{place(6), place(7)}, AutoJoin: true}
		w.run(time.Minute, autoJoining(4, 4), manual, elsewhere)
		for i, want := range map[int]bool{2: false, 4: true, 5: false, 6: false} {
			info, err := Ask(t.Context(), w.exchanger("n1"), w.up["h1:1"], place(i).Peer)
			if err != nil || info.WantsToJoin != want {
				t.Errorf("n%d wants to join: %t, %v; want %t", i, info.WantsToJoin, err, want)
			}
		}
	})
}

func TestTwoEmptyNodesLeaveTheChoiceToTheOperator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := formed(t, 3)
		w.serve(Admission{})
		w.disk("n1").wipe()
		w.disk("n2").wipe()
		w.wantWaiting("n1, n2 have no data. Bring their disks back, or choose between raftkv data recover-cluster on n3", autoJoining(1, 3), autoJoining(2, 3))
		if HasLeader(t.Context(), w.exchanger("n1"), []string{"h2:1", "h3:1"}) {
			t.Error("a leader without a quorum")
		}
	})
}

func TestEmptyMajorityDoesNotBootstrapWithoutTheLastNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := formed(t, 3)
		w.stop("h3:1")
		w.disk("n1").wipe()
		w.disk("n2").wipe()
		w.wantWaiting("waiting for node n3", autoJoining(1, 3), autoJoining(2, 3))
		// While a cluster grows the lists differ. That must not end a node which could join later.
		w.wantWaiting("waiting for node n3", autoJoining(1, 3), autoJoining(2, 5))
	})
}
