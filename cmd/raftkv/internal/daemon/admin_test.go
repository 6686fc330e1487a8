package daemon

import (
	"testing"

	"github.com/raftkv/raftkv/node"
)

// While a node is replaced, member remove must not guess which of the two is meant.
func TestSharedNameNeedsAnID(t *testing.T) {
	members := []node.MemberStatus{{ID: "a", Name: "n1"}, {ID: "b", Name: "n2"}, {ID: "c", Name: "n2", Learner: true}}
	if m, err := findMember(members, "n2"); err == nil {
		t.Errorf("n2 is taken for %v", m.ID)
	}
	for name, want := range map[string]string{"n1": "a", "b": "b", "c": "c"} {
		if m, err := findMember(members, name); err != nil || m.ID.String() != want {
			t.Errorf("%s is %v, %v; want %s", name, m.ID, err, want)
		}
	}
}
