package daemon

import (
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/raftkv/raftkv/statemachine"
)

// memoryHooks connects the applier to the budget. It implements node.Memory; the applier owns it.
type memoryHooks struct {
	d         *daemon
	machine   *statemachine.Machine
	snapshots uint64 // saved when the feed was last detached
	usage     *keyUsage
	appliedAt time.Time
	defrag    defragmenter

	checked   time.Time // the heap, by awaitCollector
	allocated uint64    // bytes, at the last collection that it forced
}

// After a snapshot, each job copies detachBytes of the feed: all at once would pause requests for up to 0.3 s.
// Where jobs are rare, each copies as much for every detachEvery since the last.
const (
	detachBytes = 512 << 10
	detachEvery = 50 * time.Millisecond
)

func (h *memoryHooks) Applied() {
	h.d.feed.Advance(h.machine.Applied().Index)
	h.pollCollector()
	if n := h.d.node.Metrics().Snapshots.Load(); n != h.snapshots {
		h.snapshots = n
		h.d.feed.BeginDetach()
	}
	now := time.Now()
	h.d.feed.ContinueDetach(detachBytes * int64(1+now.Sub(h.appliedAt)/detachEvery))
	h.appliedAt = now
	// Writes to a large collection copy the parts that a snapshot in progress shares. Only the heap shows how much.
	if m := h.publish(); h.machine.SharedViewBytes() > int64(h.d.cfg.Snapshot.OverlayBytes) {
		live := []metrics.Sample{{Name: gcLiveMetric}}
		metrics.Read(live)
		if int64(live[0].Value.Uint64()) > h.d.lastBudget().criticalHeap(m.Used) {
			h.machine.AbandonView()
		}
	}
}

// publish hands the size of the data to the other goroutines, and tracks usage while the policy needs it.
func (h *memoryHooks) publish() statemachine.Memory {
	m := h.machine.Memory()
	switch policy, sets := m.Max.Policy, usageSets(m.Limit()); {
	case !policy.ByRecency() && !policy.ByFrequency():
		h.usage = nil
		h.machine.TrackUsage(nil)
	case h.usage == nil || h.usage.byFrequency != policy.ByFrequency() || sets > 2*len(h.usage.sets):
		h.usage = newKeyUsage(sets, policy.ByFrequency())
		h.machine.TrackUsage(h.usage)
		fallthrough
	default:
		h.usage.setTime(h.machine.Now())
	}
	h.d.limit.publish(dataState{m, h.machine.Applied().Index, h.machine.Level() >= statemachine.MemoryLevel, h.usage})
	return m
}

func (h *memoryHooks) Discard() {
	h.machine.Discard()
	h.d.feed.Detach()
}

func (h *memoryHooks) ReplyBytes() int64 { return h.d.pool.Free() }

const heapCheckEvery = 5 * time.Millisecond

// pollCollector defragments the heap if that is due, and calls awaitCollector. It is cheap enough for frequent callers.
func (h *memoryHooks) pollCollector() {
	if time.Since(h.checked) >= heapCheckEvery {
		h.defrag.poll(h.machine, sampleHeap(), heapLimit(uint64(h.d.lastBudget())), time.Now)
		h.awaitCollector()
	}
}

// awaitCollector pauses the applier for a collection if the heap is well above Go's memory limit. That limit
// is soft: once the collector takes half of the CPU, Go lets the heap grow until the kernel kills the process.
func (h *memoryHooks) awaitCollector() {
	h.checked = time.Now()
	if heap := h.d.lastBudget().readHeap(); heap.overdue(h.allocated) {
		debug.FreeOSMemory()
		h.allocated = heap.allocated
	}
}
