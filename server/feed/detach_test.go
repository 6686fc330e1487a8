package feed

import (
	"runtime"
	"testing"
	"weak"

	"github.com/raftkv/raftkv/raft"
)

func TestDetachReleasesTheLogAndKeepsTheEvents(t *testing.T) {
	h := New(Config{}, 0)
	batch := make([]byte, 1<<20)
	copy(batch, "value")
	c := set(1, "k")
	c.Value = batch[:5]
	h.Observe(c)
	ref := weak.Make(&batch[0])
	h.Detach()
	runtime.GC()
	if ref.Value() != nil {
		t.Error("the feed keeps the whole batch in memory")
	}
	if e := h.at(0); string(e.Key) != "k" || string(e.Value) != "value" {
		t.Errorf("event %q = %q", e.Key, e.Value)
	}
}

func TestDetachInSteps(t *testing.T) {
	const events, size = 10, 100 << 10
	h := New(Config{}, 0)
	var batches []weak.Pointer[byte]
	observe := func() {
		batch := make([]byte, 2*size)
		c := set(raft.Index(len(batches)+1), "k")
		c.Value = batch[:size]
		h.Observe(c)
		batches = append(batches, weak.Make(&batch[0]))
	}
	for range events {
		observe()
	}
	h.BeginDetach()
	for step := 1; step <= events; step++ {
		observe() // its entry is still in the log
		h.ContinueDetach(2 * size)
		runtime.GC()
		for i, batch := range batches {
			if released := batch.Value() == nil; released != (i < min(2*step, events)) {
				t.Fatalf("after step %d, the batch of event %d is released: %t", step, i, released)
			}
		}
	}
	runtime.KeepAlive(h)
}
