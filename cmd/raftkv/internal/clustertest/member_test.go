package clustertest

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftkv/raftkv/internal/exit"
	"github.com/raftkv/raftkv/selftest"
)

// awaitAdvice waits until /readyz of a node contains a text.
func (n *node) awaitAdvice(text string) {
	n.c.t.Helper()
	n.c.until(n.name+" to say "+text, func() bool {
		_, body := n.get("/readyz")
		return strings.Contains(body, text)
	})
}

// join makes a waiting node a learner and then a voter.
func (c *cluster) join(n *node) {
	c.t.Helper()
	c.leader().do("RAFT", "MEMBER", "ADD", n.name, n.peerAddr())
	c.ready()
	c.caughtUp(n)
	c.leader().do("RAFT", "MEMBER", "PROMOTE", n.name)
}

// wantVoters checks that the leader's members are exactly these nodes, and that all vote.
func (c *cluster) wantVoters(nodes ...*node) {
	c.t.Helper()
	var got, want []string
	for _, m := range c.leader().status().Members {
		if got = append(got, m.Name); m.Learner {
			c.t.Errorf("%s is a learner", m.Name)
		}
	}
	for _, n := range nodes {
		want = append(want, n.name)
	}
	slices.Sort(got)
	if slices.Sort(want); !slices.Equal(got, want) {
		c.t.Errorf("members %v, want %v", got, want)
	}
}

// DE-17, MB-08, MB-12: a voter that lost its disk never comes back under its old
// identity. It waits, is added as a new learner, and is promoted.
func TestWipedNodeIsReplaced(t *testing.T) {
	run(t, 3, shortLog, func(t *testing.T, c *cluster) {
		leader, wiped := c.leader(), c.follower()
		leader.fill("k", 300, 100)
		oldID := wiped.status().ID
		wiped.kill()
		wiped.wait()
		c.must(os.RemoveAll(wiped.dataDir()))
		c.withoutElection("a replacement", func() {
			wiped.start()
			wiped.awaitAdvice("raftkv member remove " + wiped.name)
			wiped.awaitAdvice("then raftkv member add " + wiped.name)
			leader.do("RAFT", "MEMBER", "REMOVE", wiped.name)
			c.join(wiped)
		})
		if wiped.status().ID == oldID {
			t.Errorf("%s came back under its old identity %s", wiped.name, oldID)
		}
		leader.kill() // the other two form a quorum only if the new node votes
		if got := c.leader().do("DBSIZE"); got != "300" {
			t.Errorf("%s keys, want 300", got)
		}
		wiped.do("SET", "after", "1")
	})
}

// MB-03, MB-05: under load, a fourth node joins, and then the leader and a follower are removed. Both exit.
func TestNodeJoinsAndOldLeaderLeaves(t *testing.T) {
	run(t, 3, "", func(t *testing.T, c *cluster) {
		c.underLoad(func(w *selftest.Workload) {
			n4 := c.add()
			c.withoutElection("a node joins", func() {
				n4.start()
				n4.awaitAdvice("raftkv member add")
				c.join(n4)
			})
			c.wantVoters(c.nodes...)
			remove := func(n *node) {
				n.expectExit()
				c.leader().do("RAFT", "MEMBER", "REMOVE", n.name)
				if code := n.wait(); code != exit.Identity {
					t.Errorf("the removed node %s exited with status %d, want %d", n.name, code, exit.Identity)
				}
				c.ready()
				c.progress(w)
			}
			remove(c.leader())
			// A removed follower may never see the entry that removes it: the others tell it.
			c.withoutElection("a follower is removed", func() { remove(c.others(c.leader(), n4)[0]) })
			c.wantVoters(c.others()...)
		})
	})
}

// An unsafe change is refused with a reason, and a dry run changes nothing.
func TestUnsafeChangesAreRefused(t *testing.T) {
	run(t, 3, "", func(t *testing.T, c *cluster) {
		leader, dead := c.leader(), c.follower()
		if got := leader.do("RAFT", "MEMBER", "REMOVE", dead.name, "DRYRUN"); !strings.Contains(got, "would remove") {
			t.Errorf("the dry run replied %q", got)
		}
		dead.kill()
		time.Sleep(2 * electionTimeout)
		if _, err := leader.try("RAFT", "MEMBER", "REMOVE", c.follower().name); err == nil || !strings.Contains(err.Error(), "reachable") {
			t.Errorf("removing a live voter while another one is dead: %v, want a refusal", err)
		}
		c.wantVoters(c.nodes...)
	})
}

// member is an element of the reply to RAFT MEMBERS.
type member struct{ Name, Peer, Client, HTTP string }

// All nodes move to other addresses, and later back: each time the log has only addresses where nobody listens.
func TestClusterMovesAndComesBack(t *testing.T) {
	for _, voters := range []int{1, 3} {
		t.Run(fmt.Sprint(voters, " voters"), func(t *testing.T) {
			run(t, voters, "", func(t *testing.T, c *cluster) {
				c.leader().fill("k", 10, 100)
				for _, subnet := range []int{1, 0} {
					var want []member
					for i, n := range c.nodes {
						n.kill()
						n.ip = fmt.Sprintf("127.0.%d.%d", subnet, i+1)
						want = append(want, member{n.name, n.peerAddr(), n.clientAddr(), n.httpAddr()})
					}
					for _, n := range c.nodes {
						n.start()
					}
					c.ready()
					c.until("the log to have the new addresses", func() bool {
						var got []member
						c.must(json.Unmarshal([]byte(c.leader().do("RAFT", "MEMBERS")), &got))
						return len(got) == voters && !slices.ContainsFunc(got, func(m member) bool { return !slices.Contains(want, m) })
					})
					if got := c.leader().do("DBSIZE"); got != "10" {
						t.Errorf("%s keys, want 10", got)
					}
				}
			})
		})
	}
}
