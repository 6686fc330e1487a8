package daemon

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/google/uuid"

	"github.com/raftkv/raftkv/config"
	"github.com/raftkv/raftkv/internal/identity"
)

func TestOnlyAMajorityWithThisMemberDisplaces(t *testing.T) {
	self, other := config.Voter{Name: "n1", Peer: "h1:1"}, uuid.UUID{1}
	answer := func(cluster uuid.UUID, namesakeAt string) contact {
		return contact{listed: true, info: identity.Info{Cluster: cluster, NamesakeAt: namesakeAt}}
	}
	witness := answer(other, self.Peer)
	for _, tc := range []struct {
		name     string
		listed   int
		contacts []contact
		want     bool
	}{
		{"two of three", 3, []contact{witness, witness}, true},
		{"three of five", 5, []contact{witness, witness, witness}, true},
		{"one of two", 2, []contact{witness}, false},
		{"one is down", 3, []contact{witness, {listed: true, err: errors.New("refused")}}, false},
		{"growing from one node", 3, []contact{answer(uuid.Nil, ""), answer(uuid.Nil, "")}, false},
		{"two different clusters", 3, []contact{witness, answer(uuid.UUID{2}, self.Peer)}, false},
		{"no member of this name", 3, []contact{answer(other, ""), answer(other, "")}, false},
		{"its member is elsewhere", 3, []contact{answer(other, "h9:1"), answer(other, "h9:1")}, false},
		{"not listed", 3, []contact{witness, {info: witness.info}}, false},
	} {
		if got := displaces(self, tc.listed, other, tc.contacts); got != tc.want {
			t.Errorf("%s: %v, want %v", tc.name, got, tc.want)
		}
	}
}

func TestVolumeIsUnmounted(t *testing.T) {
	for _, tc := range []struct {
		recorded, now string
		want          bool
	}{
		{"/srv/data", "/srv/data", false},
		{"/srv/data", "", true},
		{"/srv/data", "/srv", true},
		{"/srv/data", "/srv/data2", false},
		{"/srv", "/srv/data", false},
		{"", "", false},
		{"", "/srv/data", false},
	} {
		if got := (guard{Volume: filepath.FromSlash(tc.recorded)}).unmounted(filepath.FromSlash(tc.now)); got != tc.want {
			t.Errorf("recorded %q, now %q: %v, want %v", tc.recorded, tc.now, got, tc.want)
		}
	}
}
