package resp

import (
	"math"
	"sync"
	"time"

	"github.com/raftkv/raftkv/node"
	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/statemachine"
)

// Messages and invalidations come from this node's feed, and replies need not: a follower relays the leader's reply
// before it has applied the entry. So some replies of subscribers and tracking clients wait for the feed. A node
// whose feed has stopped closes these connections. See docs/decisions/0029-invalidations.md.

const errCutOff = "CLUSTERDOWN this node is cut off from the leader and receives no messages or invalidations; try another node"

// pingWait bounds how long PING waits for earlier messages: it must be answered even if the node hangs.
const pingWait = 250 * time.Millisecond

// delivery tracks up to which entry all messages and invalidations are queued at their connections.
// No other lock is taken while its mutex is held.
type delivery struct {
	mu      sync.Mutex
	through raft.Index // everything while the feed is not read, or does not report its progress
	waiting map[chan struct{}]deliveryWait
}

const everything = raft.Index(math.MaxUint64)

type deliveryWait struct {
	conn  *conn
	index raft.Index
	since time.Time
}

// reached reports whether an entry is delivered. If not, wake is notified when it is.
func (d *delivery) reached(index raft.Index, c *conn, wake chan struct{}) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if index <= d.through {
		return true
	}
	if _, waits := d.waiting[wake]; !waits {
		d.waiting[wake] = deliveryWait{c, index, time.Now()}
	}
	return false
}

func (d *delivery) advance(through raft.Index) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.through = through
	for wake, w := range d.waiting {
		if w.index <= through {
			delete(d.waiting, wake)
			notify(wake)
		}
	}
}

func (d *delivery) cancel(wake chan struct{}) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.waiting, wake)
}

// overdue ends the waits that have lasted for limit, and returns their connections.
func (d *delivery) overdue(limit time.Duration) (conns []*conn) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for wake, w := range d.waiting {
		if time.Since(w.since) >= limit {
			delete(d.waiting, wake)
			conns = append(conns, w.conn)
		}
	}
	return conns
}

// delivered is delivery.reached for a connection. The leader sends a new commit index only with its next message or
// tick, and a linearizable read makes it send one at once.
func (c *conn) delivered(index raft.Index, wake chan struct{}) bool {
	s := c.srv
	if s.hub.delivery.reached(index, c, wake) {
		return true
	}
	if applied, _ := s.cfg.Feed.Applied(); applied < index && !s.hub.hurrying.Swap(true) {
		// Ends with the reply or with the connection. Shutdown waits for it.
		s.all.Go(func() {
			defer s.hub.hurrying.Store(false)
			s.ask(c.ctx, node.Read, statemachine.Command{Op: statemachine.OpDBSize})
		})
	}
	return false
}

// noteReply records the index of a reply before a client can see it.
func (h *hub) noteReply(index raft.Index) {
	for was := h.replied.Load(); was < uint64(index) && !h.replied.CompareAndSwap(was, uint64(index)); {
		was = h.replied.Load()
	}
}

// committed returns the newest entry that a client of this node can know of.
func (h *hub) committed() raft.Index {
	return max(raft.Index(h.replied.Load()), h.srv.cfg.Feed.Newest().Index)
}

// awaitDelivery waits until the connection's outbox has the messages and invalidations of all requests that this
// node has answered, or for timeout if that is not 0.
func (c *conn) awaitDelivery(timeout time.Duration) {
	h, wake := c.srv.hub, make(chan struct{}, 1)
	if c.delivered(h.committed(), wake) {
		return
	}
	defer h.delivery.cancel(wake)
	c.flush() // earlier requests need not wait; if the connection is over, the reader will see
	var expired <-chan time.Time
	if timeout > 0 {
		expired = time.After(timeout)
	}
	select {
	case <-wake:
	case <-expired:
	case <-c.ctx.Done():
	}
}

// awaitMessages is called before subscriptions end. It includes the connection's own pipelined PUBLISH commands.
func (c *conn) awaitMessages() {
	if c.subscribed() == 0 {
		return
	}
	if len(c.batch) > 0 || c.ring.pendingBytes() > 0 {
		c.ask(node.Read, statemachine.AppendCommand(nil, statemachine.Command{Op: statemachine.OpDBSize})) // answered after them
	}
	c.awaitDelivery(0)
}

// cutOff reports whether the node has had no leader for longer than any ordinary election takes.
// The Sentinel port needs no feed.
func (s *Server) cutOff() bool {
	return s.cfg.Presentation != AsSentinel && s.backend.Status().SilenceSeconds >= s.cfg.CutOffAfter.Seconds()
}

// closeUninformed closes the connections that miss messages or invalidations because this node is cut off or
// far behind. Clients understand no other signal: they then drop their caches and connect again.
func (s *Server) closeUninformed() {
	if late := s.hub.delivery.overdue(s.cfg.CutOffAfter); len(late) > 0 {
		s.cfg.Log.Warn("this node is too far behind the leader; closed subscribers and tracking clients that waited for it", "closed", len(late))
		for _, c := range late {
			c.kill()
		}
	}
	s.hub.mu.RLock()
	r := s.hub.reading
	s.hub.mu.RUnlock()
	if r != nil && s.cutOff() {
		s.cfg.Log.Warn("this node is cut off from the leader; subscribers and tracking clients are disconnected")
		s.hub.cutAll(r)
	}
}
