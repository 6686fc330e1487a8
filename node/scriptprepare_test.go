package node

import (
	"slices"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/raft"
)

// preparedScripts asks for the command "room" until it was applied twice.
type preparedScripts struct{ fakeScripts }

func (p *preparedScripts) Run(now raft.Time, requests [][]byte, stop func() bool) (raft.Time, []Ran) {
	if strings.Count(strings.Join(p.h.m.list, " "), "room") < 2 {
		p.seen()
		return max(now, p.h.m.now), []Ran{{Prepare: []byte("room")}}
	}
	return p.fakeScripts.Run(now, requests, stop)
}

// No other write comes between the command that a script asked for and its next run.
func TestScriptRunsAgainAfterItsPreparation(t *testing.T) {
	for _, at := range []raft.NodeID{1, 2} {
		c := newCluster(t, 3, nil)
		for _, h := range c.hosts {
			h.cfg.Scripts = &preparedScripts{fakeScripts{h: h, seen: func() {}}}
			h.r.cfg.Scripts = h.cfg.Scripts
		}
		leader := c.elect(1)
		k, other := c.host(at).client(), leader.client()
		leader.cfg.Scripts.(*preparedScripts).seen = func() {
			if other.next == 0 {
				other.submit("other")
			}
		}
		k.submit("add x", "b")
		c.tick(5)
		if list := leader.m.list; len(list) != 5 || !slices.Equal(list[:3], []string{"room", "room", "x@2"}) {
			t.Errorf("at node %v the log has %v", at, list)
		}
		if k.replies[1].Outcome != Applied || k.replies[2].Outcome != Applied || other.replies[1].Outcome != Applied {
			t.Errorf("at node %v: replies %+v and %+v", at, k.replies, other.replies)
		}
	}
}
