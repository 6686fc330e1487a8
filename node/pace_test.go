package node

import (
	"cmp"
	"errors"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/raft"
)

// meteredMachine has a frozen view that holds 100 bytes for each entry, until it is encoded.
type meteredMachine struct {
	machine
	held, peak int64
	each, data int64 // instead of 100 and longState
	tooDear    bool
}

const viewLimit = 10_000

func (m *meteredMachine) Apply(e raft.Entry, dst []byte) []byte {
	if len(m.frozen) > 0 {
		m.held += cmp.Or(m.each, 100)
		m.peak = max(m.peak, m.held)
	}
	return m.machine.Apply(e, dst)
}

func (m *meteredMachine) ViewBytes() (held, limit int64) { return m.held, viewLimit }
func (m *meteredMachine) DataBytes() int64               { return cmp.Or(m.data, longState) }

func TestWritesWaitForTheSnapshotInsteadOfAbortingIt(t *testing.T) {
	h := newCluster(t, 1, nil).host(1)
	m := &meteredMachine{machine: machine{list: []string{strings.Repeat("v", longState)}}}
	a := NewApplier(m, raft.SnapshotMeta{}, h, h.metrics, nil)
	a.pacer.meter, a.pacer.stepBytes = m, 500
	a.Do(&Job{freeze: true})
	if a.Do(noops(1000)); a.Freezing() || m.peak > viewLimit || m.peak < viewLimit/2 {
		t.Errorf("the view held up to %d bytes of %d; still frozen: %t", m.peak, viewLimit, a.Freezing())
	}
}

// A snapshot file that hangs delays one entry, not each of them.
func TestWritesDoNotWaitForAHungSnapshot(t *testing.T) {
	h := newCluster(t, 1, nil).host(1)
	m := &meteredMachine{machine: machine{list: []string{strings.Repeat("v", longState)}}}
	a, waits := NewApplier(m, raft.SnapshotMeta{}, h, h.metrics, nil), 0
	a.pacer = pacer{meter: m, stepBytes: 500, await: func() bool { waits++; return false }}
	a.Do(&Job{freeze: true})
	h.badSave = true
	if a.Do(noops(1000)); waits != 1 {
		t.Errorf("waited %d times for the file, want 1", waits)
	}
}

func noops(n raft.Index) *Job {
	job := &Job{}
	for i := range n {
		job.entries = append(job.entries, raft.Entry{EntryID: raft.EntryID{Term: 1, Index: i + 1}, Type: raft.EntryNoop})
	}
	return job
}

// One large overwrite must not stop a node for as long as most of its snapshot takes. A series of them must not prevent snapshots.
func TestOnlyARetriedSnapshotCausesLongPauses(t *testing.T) {
	h := newCluster(t, 1, nil).host(1)
	m := &meteredMachine{machine: machine{list: []string{strings.Repeat("v", longState)}}, each: viewLimit / 2, data: 10 * maxDebt}
	a := NewApplier(m, raft.SnapshotMeta{}, h, h.metrics, nil)
	a.pacer.meter, a.pacer.stepBytes = m, 500
	overwrite := func(when string, pauses bool) {
		t.Helper()
		m.held = 0
		a.Do(&Job{freeze: true, entries: []raft.Entry{{EntryID: raft.EntryID{Term: 1, Index: a.applied.Index + 1}, Type: raft.EntryNoop}}})
		a.Do(&Job{entries: []raft.Entry{{EntryID: raft.EntryID{Term: 1, Index: a.applied.Index + 1}, Type: raft.EntryNoop}}})
		if paused := a.pacer.encoded > 0; paused != pauses {
			t.Errorf("%s: paused is %t", when, paused)
		}
	}
	overwrite("at first", false)
	m.tooDear = true
	a.Step(500)
	m.tooDear = false
	overwrite("after an abort", true)
	overwrite("while such writes continue", true)
	m.each = 1
	overwrite("a small write", false)
	for a.Step(500) {
	}
	m.each = viewLimit / 2
	overwrite("after they have ended", false)
}

func (m *meteredMachine) Step(dst []byte, max int) ([]byte, bool, error) {
	if m.tooDear {
		return dst, false, errors.New("the view holds too much")
	}
	return m.machine.Step(dst, max)
}
