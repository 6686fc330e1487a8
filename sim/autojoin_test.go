package sim

import (
	"testing"

	"github.com/raftkv/raftkv/internal/testenv"
)

// Every run ends with five voters; world.demandProgress sees to that.
func TestNodesJoinAutomatically(t *testing.T) {
	testenv.NotShort(t)
	faults := []string{autoJoinFault, "kill", "kill-leader", "kill-installing", "cut-leader", "cut-one-way", "split", "pause-leader", "lost-message", "late-message"}
	sum, failures := RunMany(*fromFlag, max(*seedsFlag, 12), 2, Options{Faults: faults}, nil)
	for _, f := range failures {
		t.Error(f)
	}
	want := []string{"join: lost again", "join: disk is back", "install"}
	for _, step := range []string{"add", "remove", "promote"} {
		want = append(want, "join: crash at "+step, "join: partition at "+step)
	}
	for _, name := range want {
		if sum.Seen[name] == 0 {
			t.Errorf("%q never came up", name)
		}
	}
	t.Logf("%d writes, %d terms, %v", sum.Writes, sum.Terms, sum.Seen)
}

func TestJoiningIsInvisible(t *testing.T) {
	testenv.NotShort(t)
	sum, failures := RunMany(*fromFlag, max(*seedsFlag, 4), 2, Options{Faults: []string{autoJoinFault, failoverFault}}, nil)
	for _, f := range failures {
		t.Error(f)
	}
	if sum.Faults[autoJoinFault] != 3*sum.Seeds || sum.Writes == 0 {
		t.Errorf("%d lost disks and %d writes in %d seeds", sum.Faults[autoJoinFault], sum.Writes, sum.Seeds)
	}
}
