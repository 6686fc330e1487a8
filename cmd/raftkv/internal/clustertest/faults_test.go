package clustertest

import (
	"context"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/raftkv/raftkv/selftest"
)

// cutOneWay lets nothing pass from one node to another. No connection is closed, so neither is told.
func (c *cluster) cutOneWay(from, to *node) {
	c.network.edit(from.ip, to.ip, func(r *route) { r.cut = true })
}

func (c *cluster) cut(a, b *node) {
	c.cutOneWay(a, b)
	c.cutOneWay(b, a)
}

// split cuts every node of one side from every node of the other. Nodes on neither side reach both.
func (c *cluster) split(one, other []*node) {
	for _, a := range one {
		for _, b := range other {
			c.cut(a, b)
		}
	}
}

func (c *cluster) isolate(n *node) { c.split([]*node{n}, c.others(n)) }

// routes calls f for both directions between n and each other node.
func (c *cluster) routes(n *node, f func(*route)) {
	for _, o := range c.nodes {
		if o != n {
			c.network.edit(n.ip, o.ip, f)
			c.network.edit(o.ip, n.ip, f)
		}
	}
}

// heal ends all cuts. What was sent meanwhile arrives late.
func (c *cluster) heal() {
	for _, n := range c.nodes {
		c.routes(n, func(r *route) { r.cut = false })
	}
}

// slow adds latency to the routes of some nodes, in each direction, and limits their bytes per second (0: unlimited).
func (c *cluster) slow(delay time.Duration, rate int, nodes ...*node) {
	for _, n := range nodes {
		c.routes(n, func(r *route) { r.delay, r.rate = baseDelay+delay, rate })
	}
}

// traffic returns the bytes and dials between a node and the others so far.
func (c *cluster) traffic(n *node) (bytes, dials int) {
	c.routes(n, func(r *route) { bytes, dials = bytes+r.bytes, dials+r.dials })
	return bytes, dials
}

// workload returns clients of the given nodes.
func (c *cluster) workload(nodes []*node) *selftest.Workload {
	w := &selftest.Workload{Clients: 6, Keys: 8, Seed: 1, Fresh: 2 * time.Second, Pause: 25 * time.Millisecond}
	for _, n := range nodes {
		w.Endpoints = append(w.Endpoints, n.clientAddr())
	}
	w.Dial = func(ctx context.Context, addr string) (*selftest.Conn, error) {
		nc, err := c.clients.Dial(ctx, addr)
		if err != nil {
			return nil, err
		}
		return selftest.NewConn(nc), nil
	}
	return w
}

// underLoad runs faults while clients use every node. Then it checks that their history is linearizable, that each
// acknowledged write took effect once, that all nodes have the same state, and that their status and logs follow selftest.Rules.
func (c *cluster) underLoad(faults func(w *selftest.Workload)) {
	c.t.Helper()
	c.underLoadAt(c.nodes, faults)
}

// underLoadAt is underLoad with clients at some nodes only.
func (c *cluster) underLoadAt(nodes []*node, faults func(w *selftest.Workload)) {
	c.t.Helper()
	c.underWorkload(c.workload(nodes), faults)
}

// underWorkload is underLoad with the clients of w.
func (c *cluster) underWorkload(w *selftest.Workload, faults func(w *selftest.Workload)) {
	c.t.Helper()
	rules := selftest.NewRules()
	ctx, cancel := context.WithCancel(c.t.Context())
	var watchers sync.WaitGroup
	defer watchers.Wait()
	defer cancel()
	for _, n := range c.nodes {
		watchers.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
				p := n.process.Load()
				if s := n.status(); s.ID != "" && n.process.Load() == p {
					rules.Observe(p.number, s)
				}
			}
		})
	}
	w.Start(ctx)
	c.progress(w)
	faults(w)
	c.ready()
	c.progress(w)
	res, err := w.Stop(filepath.Join(os.TempDir(), "raftkv-"+filepath.Base(c.t.Name())+".html"))
	c.must(err)
	c.sameState()
	var logs selftest.Cluster
	for _, n := range c.nodes {
		logs.Nodes = append(logs.Nodes, &selftest.Node{Name: n.name, Log: n.logFile()})
	}
	c.must(logs.CheckLogs(rules))
	c.must(rules.Err())
	c.t.Logf("%v, newest term %d", res, rules.Terms())
}

// progress waits until the clients have got 50 more successful replies.
func (c *cluster) progress(w *selftest.Workload) {
	c.t.Helper()
	from := w.Acked()
	c.until("clients to get replies", func() bool { return w.Acked() >= from+50 })
}
