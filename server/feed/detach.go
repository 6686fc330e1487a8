package feed

import (
	"bytes"
	"math"
)

// Detach gives the kept events their own copies of keys and values. Until then a small value
// can keep a whole batch of log entries in memory, and a key a flushed collection. Call it
// when the log was compacted, from the goroutine that calls Observe. Each event is copied once.
func (h *Hub) Detach() {
	h.BeginDetach()
	h.ContinueDetach(math.MaxInt64)
}

// BeginDetach is Detach without the copying, which ContinueDetach does in steps.
func (h *Hub) BeginDetach() { h.detachTo, h.block = h.head.Load(), nil }

// ContinueDetach copies about so many bytes of the events from before the last BeginDetach, if any are left.
func (h *Hub) ContinueDetach(most int64) {
	for h.detached = max(h.detached, h.tail.Load()); h.detached < h.detachTo && most > 0; h.detached++ {
		slot := &h.slots[h.detached&uint64(len(h.slots)-1)]
		e := *slot.Load()
		e.Key, e.Value = bytes.Clone(e.Key), bytes.Clone(e.Value)
		slot.Store(&e)
		most -= int64(len(e.Key)+len(e.Value)) + eventOverhead
	}
}
