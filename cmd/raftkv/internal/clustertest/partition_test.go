package clustertest

import (
	"strings"
	"testing"
	"time"

	"github.com/raftkv/raftkv/selftest"
)

// electionTimeout is the longest one with the default configuration.
const electionTimeout = time.Second

// NP-01, NP-03, NP-04, RD-01: the leader is cut off in both directions or in one. It steps down while it is
// still cut off, another one is elected, and no client reads an old value. Its return causes no election.
func TestLeaderCutOff(t *testing.T) {
	run(t, 3, "", func(t *testing.T, c *cluster) {
		c.underLoad(func(w *selftest.Workload) {
			for _, cut := range []func(leader, other *node){
				c.cut,
				func(leader, other *node) { c.cutOneWay(other, leader) },
				c.cutOneWay,
			} {
				old := c.leader()
				for _, n := range c.others(old) {
					cut(old, n)
				}
				time.Sleep(electionTimeout + electionTimeout/10)
				if role := old.status().Role; role == "leader" || role == "" {
					t.Fatalf("%s has the role %q an election timeout after it was cut off", old.name, role)
				}
				c.leader(old)
				c.withoutElection("the old leader returns", func() {
					c.progress(w)
					c.heal()
					c.ready()
					c.progress(w)
				})
			}
		})
	})
}

// NP-05, NP-19: one follower is cut from the leader only (Cloudflare, 2020-11-02). The term stays.
func TestFollowerCutFromLeaderOnly(t *testing.T) {
	run(t, 3, "", func(t *testing.T, c *cluster) {
		c.underLoad(func(w *selftest.Workload) {
			c.withoutElection("a follower that the leader does not reach", func() {
				f := c.follower()
				c.cut(c.leader(), f)
				c.until(f.name+" to miss the leader", func() bool { return f.status().Leader == "" })
				time.Sleep(6 * electionTimeout)
				c.progress(w)
				c.heal()
				c.ready()
			})
		})
	})
}

// NP-08, NP-14: links are reset with data in flight, or cut for a moment. Clients make progress,
// the leader stays, and neither connections nor goroutines pile up.
func TestFlappingLinks(t *testing.T) {
	run(t, 3, "", func(t *testing.T, c *cluster) {
		c.underLoad(func(w *selftest.Workload) {
			dials := func() (sum int) {
				for _, n := range c.nodes {
					_, dials := c.traffic(n)
					sum += dials
				}
				return sum / 2 // each has two ends
			}
			const flaps = 60
			before, running := dials(), c.goroutines("raftkv/transport.")
			c.withoutElection("flapping links", func() {
				for i := range flaps {
					a, b := c.nodes[i%3], c.nodes[(i+1)%3]
					if i%2 == 0 {
						c.network.reset(a.ip, b.ip)
					} else {
						c.cutOneWay(a, b)
					}
					time.Sleep(electionTimeout / 10)
					c.heal()
				}
				c.ready()
			})
			if n := dials() - before; n < flaps/2 || n > 2*flaps {
				t.Errorf("%d resets caused %d dials", flaps/2, n)
			}
			if n := c.goroutines("raftkv/transport.") - running; n >= flaps/2 {
				t.Errorf("%d resets left %d more goroutines", flaps/2, n)
			}
		})
		for _, n := range c.nodes {
			if open := c.network.open(n.ip, c.clients.ip); open != 2 {
				t.Errorf("%s has %d connections to its 2 peers", n.name, open)
			}
		}
	})
}

// NP-13: a dead node is dialled less and less often, down to about once a second by each peer.
func TestDeadNodeIsDialledSeldom(t *testing.T) {
	run(t, 3, "", func(t *testing.T, c *cluster) {
		dead := c.follower()
		dead.kill()
		seldom := func(port string) {
			time.Sleep(5 * time.Second)
			_, before := c.traffic(dead)
			const seconds, peers = 20, 2
			time.Sleep(seconds * time.Second)
			if _, after := c.traffic(dead); after-before < peers*seconds/2 || after-before > peers*seconds*2 {
				t.Errorf("%d dials by %d peers in %d s to a port that %s", after-before, peers, seconds, port)
			}
		}
		seldom("is closed")

		proxy := &sockets{network: c.network, ip: dead.ip} // as in front of a dead container
		l, err := proxy.Listen(dead.peerAddr())
		c.must(err)
		go func() { // ends when the listener is closed
			for nc, err := l.Accept(); err == nil; nc, err = l.Accept() {
				nc.Close()
			}
		}()
		seldom("accepts and hangs up")
		proxy.kill()

		dead.start()
		c.ready()
		c.sameState()
	})
}

// NP-02, NP-06, NP-07: five nodes, cut in several ways. While the leader reaches a majority it stays.
// While no node does, nothing is acknowledged.
func TestFiveNodesCutInParts(t *testing.T) {
	run(t, 5, "", func(t *testing.T, c *cluster) {
		leaderFirst := func() []*node { return append([]*node{c.leader()}, c.others(c.leader())...) }
		c.underLoad(func(w *selftest.Workload) {
			n := leaderFirst()
			endure := func() {
				time.Sleep(3 * electionTimeout)
				c.progress(w)
				c.heal()
				c.ready()
			}
			c.withoutElection("two nodes at the ends of a chain", func() {
				c.split(n[3:4], []*node{n[0], n[2], n[4]}) // 3 reaches 1 only
				c.split(n[4:5], []*node{n[0], n[1]})       // 4 reaches 2 only
				endure()
			})
			c.withoutElection("two halves with a bridge", func() {
				c.split(n[0:2], n[3:5]) // 2 reaches all
				endure()
			})
			c.withoutElection("the leader has the larger part", func() {
				c.split(n[0:3], n[3:5])
				endure()
			})
			c.split(n[0:2], n[2:5])
			c.leader(n[0], n[1])
			c.progress(w)
			c.heal()
			c.ready()

			n = leaderFirst()
			c.split(n[0:2], n[2:5])
			c.split(n[2:4], n[4:5])
			time.Sleep(electionTimeout / 10) // replies that were on their way
			acked := w.Acked()
			time.Sleep(3 * electionTimeout)
			if now := w.Acked(); now != acked {
				t.Errorf("%d replies while no three nodes are connected", now-acked)
			}
			for _, o := range n {
				if s := o.status(); s.Ready || s.Role == "leader" {
					t.Errorf("without a majority %s is %s, ready: %v", o.name, s.Role, s.Ready)
				}
			}
			c.heal()
		})
	})
}

// The harness can fail: clients that read the local state of a node that is cut off see old values.
func TestHarnessFindsStaleReads(t *testing.T) {
	run(t, 3, "", func(t *testing.T, c *cluster) {
		stale := c.follower()
		w := c.workload(c.nodes)
		w.Stale, w.Clients, w.Fresh = true, 8, time.Hour
		w.Start(t.Context())
		c.progress(w)
		c.isolate(stale)
		time.Sleep(8 * time.Second) // clients of the isolated node give up on it, and write elsewhere
		c.heal()
		c.ready()
		if res, err := w.Stop(""); err == nil || !strings.Contains(err.Error(), "not linearizable") {
			t.Errorf("%v: %v, want a history that is not linearizable", res, err)
		}
	})
}
