package resp

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/raftkv/raftkv/raft"
	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/server/feed"
	"github.com/raftkv/raftkv/statemachine"
)

// invalidateChannel is the channel on which a RESP2 connection receives redirected invalidations.
const invalidateChannel = "__redis__:invalidate"

// invalidation names the keys that clients must drop from their caches.
type invalidation struct {
	keys    [][]byte    // nil: all
	index   raft.Index  // of the entry that changed them; 0 if none did
	encoded [4]*message // by protocol version
}

// in returns the message in RESP2 or RESP3. All receivers share it.
func (v *invalidation) in(proto int) *message {
	if v.encoded[proto] != nil {
		return v.encoded[proto]
	}
	w := wire.Writer{Proto: proto}
	if proto == 3 {
		w.Push(2)
		w.BulkString("invalidate")
	} else {
		w.Push(3)
		w.BulkString("message")
		w.BulkString(invalidateChannel)
	}
	if v.keys == nil {
		w.Null()
	} else {
		w.Array(len(v.keys))
	}
	for _, key := range v.keys {
		w.Bulk(key)
	}
	v.encoded[proto] = &message{b: w.Bytes()}
	return v.encoded[proto]
}

// doubt lets the writer drop an invalidation, which it can decide only once the replies before it are known.
type doubt struct {
	keyChange
	reader *trackedRequest // the only one that read the key; if nil, NOLOOP applies
}

// needless reports whether the client has seen the change that p announces.
func (r *ring) needless(p push) bool {
	switch d := p.doubt; {
	case d == nil:
		return false
	case d.reader == nil:
		return r.sawChange(d.keyChange)
	default:
		return d.reader.seen.Load() >= uint64(d.index) || r.overtakes(p, d.reader)
	}
}

// overtakes reports whether p follows a write of the connection at or after its entry, and q was sent after that write.
func (r *ring) overtakes(p push, q *trackedRequest) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return p.index != 0 && p.index <= r.written && !q.popped
}

// sendInvalidation sends v to a connection, or to the one that it redirects to. d may be nil.
func (h *hub) sendInvalidation(t *tracker, v *invalidation, d *doubt) {
	c := t.conn
	switch to := cmp.Or(t.redirect, c); {
	case to.gone():
		if to != c && c.shared.proto.Load() == 3 {
			w := wire.Writer{Proto: 3}
			w.Push(2)
			w.BulkString("tracking-redir-broken")
			w.Int(int64(to.id))
			c.push(c.ring.due(), &message{b: w.Bytes()})
		}
	case to.shared.proto.Load() != 3:
		if s, subscribed := h.subs[plainChannel][invalidateChannel][to]; subscribed {
			to.push(s.slot, v.in(2))
		}
	case to != c:
		to.push(to.ring.due(), v.in(3))
	default:
		p := push{from: max(t.behind, c.ring.due()), index: v.index, message: v.in(3)}
		if c.shared.stale.Load() {
			p.index = 0 // a later read need not see the connection's own write
		}
		if d != nil {
			p.message = &message{b: p.b, doubt: d}
		}
		c.enqueue(p)
	}
}

// gone reports whether a connection has ended, or only lingers after QUIT.
func (c *conn) gone() bool { return c.left.Load() || c.ctx.Err() != nil }

// due returns the slot after all replies that are due.
func (r *ring) due() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.tail
}

// invalidate notifies the connections that track a changed key. The caller holds mu for reading.
func (h *hub) invalidate(e *feed.Event) {
	all := &h.tracked
	if all.idle() || e.Kind == statemachine.ChangeNote {
		return
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	if e.Kind != statemachine.ChangeKey || e.Index != all.batch.index {
		h.sendBatch()
	}
	v := invalidation{index: e.Index}
	switch e.Kind {
	case statemachine.ChangeFlush, statemachine.ChangeSwap:
		for _, t := range all.clients {
			for _, k := range t.keys {
				all.forgetBefore(k, e.Index)
			}
			h.sendInvalidation(t, &v, nil)
		}
	case statemachine.ChangeKey:
		v.keys = [][]byte{e.Key}
		for k := all.byKey[string(e.Key)]; k != nil; k = k.next {
			var d *doubt
			switch {
			case k.noLoop:
				d = &doubt{keyChange: keyChange{hashKey(e.Key), e.Index}}
			case k.reread:
			case k.last.seen.Load() >= uint64(e.Index):
				continue
			case k.last.upTo.Load() >= uint64(e.Index):
				d = &doubt{keyChange{index: e.Index}, k.last}
			}
			if !k.noLoop || k.last.upTo.Load() > 0 { // after a failed script, NOLOOP may hide the change of an earlier one
				all.forgetBefore(k, e.Index)
			}
			h.sendInvalidation(k.owner, &v, d)
		}
		h.addToBatch(e)
	}
}

// trackedPrefix is a prefix of BCAST.
type trackedPrefix struct {
	clients map[*tracker]struct{}
	changed [][]byte // keys of the batch
}

// prefixBatch collects the keys that one entry changes, so that each prefix gets one message.
type prefixBatch struct {
	index    raft.Index
	prefixes []*trackedPrefix // with changed keys
	bytes    int
}

// maxBatchBytes is the memory of a prefixBatch from which it is sent before its entry has ended.
const maxBatchBytes = 256 << 10

func (h *hub) addToBatch(e *feed.Event) {
	b := &h.tracked.batch
	for prefix, p := range h.tracked.byPrefix {
		if len(e.Key) < len(prefix) || string(e.Key[:len(prefix)]) != prefix {
			continue
		}
		if len(p.changed) == 0 {
			b.prefixes = append(b.prefixes, p)
		}
		p.changed = append(p.changed, e.Key)
		b.index, b.bytes = e.Index, b.bytes+len(e.Key)+argumentBytes
	}
	if b.bytes >= maxBatchBytes {
		h.sendBatch()
	}
}

func (h *hub) sendBatch() {
	b := &h.tracked.batch
	for _, p := range b.prefixes {
		slices.SortFunc(p.changed, bytes.Compare)
		v := invalidation{keys: slices.CompactFunc(p.changed, bytes.Equal), index: b.index}
		for t := range p.clients {
			h.sendInvalidation(t, &v, nil)
		}
		p.changed = nil
	}
	*b = prefixBatch{}
}
