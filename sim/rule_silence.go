package sim

import (
	"encoding/binary"
	"slices"

	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/statemachine"
)

// cancelWaits is node.Config.CancelWaits. Clients send the same command, so it counts as an attempt.
func (w *world) cancelWaits(id raft.NodeID) []byte {
	cmd := statemachine.CancelWaitsCommand(id)
	if w.truth.tries[string(cmd)] == nil {
		w.truth.tries[string(cmd)] = &tally{}
	}
	w.truth.tries[string(cmd)].sent++
	return cmd
}

// silentNodesTakeNothing: an entry that a leader appends after a node has not answered for an election timeout
// gives no element to a client that is blocked at that node, even if the connection is open. Time is the leader's ticks.
// Exceptions are a script, which may have started earlier, and a leader that is shutting down.
func silentNodesTakeNothing(w *world) *rule {
	r := &rule{name: "a silent node takes no elements", source: "decisions/0005-waiting"}
	type leadership struct {
		since int // tick at which it began to lead
		heard map[raft.NodeID]int
	}
	leaders := map[*host]*leadership{}
	silent := map[raft.EntryID][]raft.NodeID{} // when the entry was appended
	r.started = func(h *host) { leaders[h] = &leadership{heard: map[raft.NodeID]int{}} }
	r.received = func(h *host, m *raft.Message) {
		if m.Kind == raft.MsgAppendReply {
			leaders[h].heard[m.From] = h.clock.ticks
		}
	}
	r.step = func(h *host) {
		v, e := &h.view, leaders[h]
		if v.role != raft.Leader || v.was.role != raft.Leader || v.was.term != v.term {
			e.since = h.clock.ticks
			return
		}
		if len(v.fresh) == 0 || h.stopping == h.run {
			return
		}
		var nodes []raft.NodeID
		for _, o := range w.hosts {
			if o != h && h.clock.ticks-max(e.since, e.heard[o.id]) > w.plan.electionTicks {
				nodes = append(nodes, o.id)
			}
		}
		for i := 0; nodes != nil && i < len(v.fresh); i++ {
			silent[v.fresh[i].EntryID] = nodes
		}
	}
	r.applied = func(h *host, _ *fact, e *raft.Entry, _ []byte) {
		if e.Type != raft.EntryCommand || len(e.Data) == 0 {
			return
		}
		op := statemachine.Op(e.Data[0])
		for _, x := range h.told {
			o := w.truth.sleepers[x.id]
			switch {
			case o == nil || !o.takes:
			case op == statemachine.OpUnwait && o.c.h != nil && o.c.h.paused:
				w.count.Seen["silent-wait"]++
			case x.result == "" || op == statemachine.OpEffects || slices.Equal(e.Data, o.cmd):
			case slices.Contains(silent[e.EntryID], raft.NodeID(binary.BigEndian.Uint64([]byte(x.id)))):
				r.broken(w, "%v gives %q to %v, whose node was silent", e.EntryID, x.result, o)
			}
		}
	}
	return r
}
