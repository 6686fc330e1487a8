package resp

import (
	"maps"
	"math"
	"sync"
	"sync/atomic"

	"github.com/raftkv/raftkv/internal/memory"
	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/server/resp/internal/command"
)

// A key is tracked before its read is submitted, and until a change that the read cannot have seen. The
// invalidation follows the reply of that read: a client that got it first would cache the old value forever.
// See docs/decisions/0029-invalidations.md.

// Bounds of the keys that are tracked for one connection. Above one of them its whole cache is invalidated.
const (
	maxTracked      = 100_000
	maxTrackedBytes = 16 << 20
)

// trackedKeyBytes is about the memory of a tracked key without its name: a trackedKey, its request and two map slots.
const trackedKeyBytes = 200

// tracked holds the keys and prefixes that connections track. Its users hold hub.mu, and if only for reading, mu too.
type tracked struct {
	mu         sync.Mutex
	clients    map[*conn]*tracker
	byKey      map[string]*trackedKey // the first of a list
	peak       int                    // of byKey, see compact
	byPrefix   map[string]*trackedPrefix
	prefixPeak int
	batch      prefixBatch
}

func (t *tracked) idle() bool { return len(t.clients) == 0 }

// tracker is the hub's record of a connection with tracking.
type tracker struct {
	conn     *conn
	redirect *conn // may be nil
	keys     map[string]*trackedKey
	peak     int    // of keys, see compact
	keyBytes int    // of their names
	behind   uint64 // invalidations are sent after the replies before this slot
}

// trackedKey is one key of one connection.
type trackedKey struct {
	name       string
	owner      *tracker
	prev, next *trackedKey     // the same key of other connections
	last       *trackedRequest // the newest that read it
	reread     bool            // an earlier request read it too
	noLoop     bool            // see noloop.go
}

// trackedRequest is a request of a connection with tracking that reads keys or writes.
type trackedRequest struct {
	writes bool
	popped bool          // the writer has taken its reply; guarded by the ring's mutex
	seen   atomic.Uint64 // its reply reflects all entries up to this index
	upTo   atomic.Uint64 // and none after this one; the maximum until it is answered
}

// answered records the index of the node's reply, which is 0 if the request failed.
func (q *trackedRequest) answered(index raft.Index) {
	seen := uint64(index)
	if q.writes && seen > 0 {
		seen-- // it may have read a key before it changed it
	}
	q.seen.Store(max(q.seen.Load(), seen))
	q.upTo.Store(uint64(index))
}

// newTrackedRequest returns the record of a request that is not submitted yet.
func (c *conn) newTrackedRequest(writes bool) *trackedRequest {
	q := &trackedRequest{writes: writes}
	seen := c.srv.cfg.Feed.Newest().Index
	if !c.stale {
		seen = c.srv.hub.committed()
	}
	q.seen.Store(uint64(seen))
	q.upTo.Store(math.MaxUint64)
	return q
}

// trackAnswer is called for a slot that the reader answers itself, perhaps after it waited for the node.
func (c *conn) trackAnswer(s *slot) {
	if s.tracked, c.noted = c.noted, nil; s.tracked != nil {
		s.tracked.upTo.Store(uint64(c.srv.hub.committed()))
	}
}

// noteKeys tracks the keys of a request, or of the commands of a transaction, that is about to get the next slot.
// A script runs on the leader, so all keys that it declares count as read.
func (c *conn) noteKeys(list ...queued) {
	var flags command.Flags
	for _, q := range list {
		flags |= q.cmd.Flags
	}
	c.noted = c.newTrackedRequest(flags&command.Write != 0)
	opts := &c.track
	caching := opts.caching
	opts.caching = 0
	if opts.bcast || opts.optIn && caching != 1 || opts.optOut && caching == -1 {
		return
	}
	each := func(f func(key []byte, mayWrite bool)) {
		for _, q := range list {
			if q.cmd.Name == "once" {
				q.args = q.args[3:]
				q.cmd, _ = c.srv.table.lookup(q.args) // parseOnce has checked it
			}
			if q.cmd.Flags&(command.Read|command.Script) == 0 {
				continue
			}
			q.cmd.EachKey(q.args, func(i int, _ command.KeyUse) bool {
				f(q.args[i], q.cmd.Flags&command.Write != 0)
				return true
			})
		}
	}
	h := c.srv.hub
	defer h.lockTracked()()
	t := h.tracked.clients[c]
	reads, count, size := false, 0, 0
	each(func(key []byte, _ bool) {
		if reads = true; t.keys[string(key)] == nil {
			count, size = count+1, size+len(key)
		}
	})
	if !reads {
		return
	}
	slot := c.next + uint64(len(c.slots))
	if len(t.keys) > 0 && (len(t.keys)+count > maxTracked || t.keyBytes+size > maxTrackedBytes) {
		h.forgetAll(t)
	}
	fits := count == 0 || h.makeRoom(trackedBytes(count, size))
	if t.behind = slot + 1; flags&command.Blocking != 0 {
		t.behind = slot // invalidations of other keys must not wait for it
	}
	if !fits {
		h.forgetAll(t)
		return
	}
	each(func(name []byte, mayWrite bool) {
		noLoop := mayWrite && opts.noLoop && opts.redirect == nil
		k := t.keys[string(name)]
		if k == nil {
			k = h.tracked.add(t, name)
		} else {
			k.reread, noLoop = k.reread || k.last != c.noted, noLoop && k.noLoop
		}
		if k.last, k.noLoop = c.noted, noLoop; noLoop {
			c.ring.noteScript(slot, name)
		}
	})
	t.charge()
}

// lockTracked locks h.tracked for a change of its keys.
func (h *hub) lockTracked() (unlock func()) {
	h.mu.RLock()
	h.tracked.mu.Lock()
	return func() {
		h.tracked.mu.Unlock()
		h.mu.RUnlock()
	}
}

func (t *tracked) add(owner *tracker, name []byte) *trackedKey {
	k := &trackedKey{owner: owner, next: t.byKey[string(name)]}
	if k.next == nil {
		k.name = string(name)
	} else {
		k.name, k.next.prev = k.next.name, k
	}
	if owner.keys == nil {
		owner.keys = make(map[string]*trackedKey)
	}
	t.byKey[k.name], owner.keys[k.name] = k, k
	owner.keyBytes += len(name)
	return k
}

// unlink removes k from the list of its key.
func (t *tracked) unlink(k *trackedKey) {
	if k.next != nil {
		k.next.prev = k.prev
	}
	switch {
	case k.prev != nil:
		k.prev.next = k.next
	case k.next != nil:
		t.byKey[k.name] = k.next
	default:
		delete(t.byKey, k.name)
		t.byKey = compact(t.byKey, &t.peak)
	}
}

// forgetBefore stops tracking k if its last read was answered from a state before an entry.
func (t *tracked) forgetBefore(k *trackedKey, index raft.Index) {
	if k.last.upTo.Load() >= uint64(index) {
		return
	}
	t.unlink(k)
	o := k.owner
	delete(o.keys, k.name)
	o.keys, o.keyBytes = compact(o.keys, &o.peak), o.keyBytes-len(k.name)
	o.charge()
}

// clear stops tracking all keys of a connection.
func (t *tracked) clear(owner *tracker) {
	for _, k := range owner.keys {
		t.unlink(k)
	}
	owner.keys, owner.peak, owner.keyBytes = nil, 0, 0
	owner.charge()
}

// forgetAll invalidates the whole cache of a client, and frees its keys.
func (h *hub) forgetAll(t *tracker) {
	h.tracked.clear(t)
	h.sendInvalidation(t, new(invalidation), nil)
}

// trackedBytes returns the memory of count keys whose names have size bytes.
func trackedBytes(count, size int) int { return count*trackedKeyBytes + size + size/8 }

func (t *tracker) bytes() int { return trackedBytes(len(t.keys), t.keyBytes) }

func (t *tracker) charge() { t.conn.ring.account.Set(memory.Tracked, t.bytes()) }

// makeRoom invalidates the largest caches until the pool can take need more bytes of keys. It reports whether it can.
func (h *hub) makeRoom(need int) bool {
	pool := h.srv.cfg.Pool
	limit := pool.TrackedLimit() - int64(need)
	for limit >= 0 && pool.Used(memory.Tracked) > limit {
		var largest *tracker
		for _, t := range h.tracked.clients {
			if len(t.keys) > 0 && (largest == nil || t.bytes() > largest.bytes()) {
				largest = t
			}
		}
		if largest == nil {
			return false
		}
		h.forgetAll(largest)
	}
	return limit >= 0
}

// trimTracked follows a pool that has shrunk.
func (h *hub) trimTracked() {
	defer h.lockTracked()()
	h.makeRoom(0)
}

// trackingCounts describe client-side caching. An item is a key tracked for one client.
type trackingCounts struct{ clients, keys, items, prefixes int }

// trackingSize counts the connections that use tracking, and the keys tracked for them.
func (h *hub) trackingSize() trackingCounts {
	defer h.lockTracked()()
	t, items := &h.tracked, 0
	for _, client := range t.clients {
		items += len(client.keys)
	}
	return trackingCounts{len(t.clients), len(t.byKey), items, len(t.byPrefix)}
}

// compact returns m, or a copy once it has shrunk to half of its peak: a Go map never frees its slots.
// Call it after each deletion.
func compact[M ~map[K]V, K comparable, V any](m M, peak *int) M {
	const smallMap = 8
	if *peak = max(*peak, len(m)+1); *peak <= smallMap || len(m) > *peak/2 {
		return m
	}
	*peak = len(m)
	smaller := make(M, len(m))
	maps.Copy(smaller, m)
	return smaller
}
