package daemon

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/raftkv/raftkv/node"
)

const (
	// activeQuestion asks a leader which members it hears. The answer repeats it, followed by their ids.
	activeQuestion = "active?"
	// activeTimeout is below the default timeout of a Kubernetes probe.
	activeTimeout = 500 * time.Millisecond
	// reachGrace is how long a missing link is tolerated. It outlasts the usual DNS caches.
	reachGrace = time.Minute
)

// reach decides whether a follower could elect another leader if its leader stopped. Restarted nodes
// with new addresses can follow one leader long before they find each other.
//
// Voters that the leader does not hear either are down, and do not count against the follower:
// otherwise the failure of one node would take the others out of a load balancer.
type reach struct {
	mu    sync.Mutex
	met   bool      // the check has passed since the start
	since time.Time // when it began to fail; zero while it passes
}

// check returns an error if this node reaches no quorum without its leader, although it could.
func (r *reach) check(d *daemon, s node.Status) error {
	missing := missingVoters(s, d.connected)
	known := true
	if len(missing) > 0 {
		var active []string
		if active, known = d.activeAt(s.Leader); known {
			missing = slices.DeleteFunc(missing, func(m node.MemberStatus) bool { return !slices.Contains(active, m.ID) })
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(missing) == 0 {
		r.met, r.since = true, time.Time{}
		return nil
	}
	if r.since.IsZero() {
		r.since = time.Now()
	}
	// After a restart of the other node, that one fails its check, and this one stays in service.
	// If the leader does not tell, as an older version, the missing voters may be down: wait for them only at the start.
	if recent := time.Since(r.since) < reachGrace; recent && r.met || !known && !recent {
		return nil
	}
	return fmt.Errorf("this node has no connection to %s at %s, and could not elect a leader if %s stopped; "+
		"after a restart, wait for DNS caches to expire", missing[0].Name, missing[0].Peer, s.LeaderName)
}

// missingVoters returns the voters that a follower has no connection to, unless it reaches a quorum without them and the leader.
func missingVoters(s node.Status, connected func(id string) bool) (missing []node.MemberStatus) {
	voters, reached := 0, 0
	for _, m := range s.Members {
		if m.Learner {
			continue
		}
		switch voters++; {
		case m.ID == s.Leader:
		case m.ID == s.ID || connected(m.ID):
			reached++
		default:
			missing = append(missing, m)
		}
	}
	if s.Leader == s.ID || reached > voters/2 {
		return nil
	}
	return missing
}

// activeAt returns the ids of the members that a leader hears.
func (d *daemon) activeAt(leader string) (ids []string, ok bool) {
	ctx, cancel := context.WithTimeout(context.Background(), activeTimeout)
	defer cancel()
	for _, id := range d.others() {
		if id.String() == leader {
			answer, ok := strings.CutPrefix(string(d.peers.AskOne(ctx, id, []byte(activeQuestion))), activeQuestion)
			return strings.Fields(answer), ok
		}
	}
	return nil, false
}

// answerActive answers activeQuestion, and returns nil for other questions and at a follower.
func (d *daemon) answerActive(question []byte) []byte {
	if string(question) != activeQuestion {
		return nil
	}
	s := d.node.Status()
	if s.Leader != s.ID {
		return nil
	}
	answer := activeQuestion
	for _, m := range s.Members {
		if m.Active {
			answer += " " + m.ID
		}
	}
	return []byte(answer)
}
