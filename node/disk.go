package node

import (
	"slices"

	"github.com/raftkv/raftkv/raft"
)

func (r *Replica) onWrite(w *raft.Write) {
	if len(r.writing) >= r.cfg.Raft.MaxWrites {
		assert(false, "write %d while %d are under way", w.Seq, len(r.writing))
	}
	r.writing = append(r.writing, w.Seq)
	bytes, config := 0, w.Reset
	for i := range w.Entries {
		e := &w.Entries[i]
		bytes += len(e.Data)
		config = config || e.Type == raft.EntryConfig
	}
	r.batcher.onDiskWrite(r.now, r.tick, w.Entries, bytes, r.leads())
	if n := len(w.Entries); n > 0 && r.leads() {
		r.commits.began(uint64(w.Entries[0].Index), uint64(w.Entries[n-1].Index), uint64(r.handed), r.now)
	}
	r.metrics.Writes.Add(1)
	r.metrics.WriteEntries.Add(uint64(len(w.Entries)))
	r.metrics.WriteBytes.Add(uint64(bytes))
	r.d.WriteLog(w)
	if config {
		r.setMembers(r.core.Status().Config)
	}
}

func (r *Replica) onWrote(ev Wrote) {
	r.writing = slices.DeleteFunc(r.writing, func(seq uint64) bool { return seq <= ev.Seq })
	r.wrote = max(r.wrote, ev.Seq)
	r.metrics.WriteNanos.Add(uint64(max(ev.Took, 0)))
	r.metrics.WriteTime.Observe(ev.Took, 1)
	r.batcher.onWrote(ev.Took)
	r.core.Wrote(ev.Seq)
}

func (r *Replica) onHeard(ev Heard) {
	unused := r.dropped <= ev.Seq && ev.Seq < r.resumed // by this disk, after the write that it dropped
	if ev.Seq <= r.fencedFor || ev.Seq <= max(r.wrote, r.forgiven) && !unused {
		return
	}
	r.fencedFor = ev.Seq
	if unused && ev.Seq == r.dropped {
		r.core.SetFence(raft.FenceOneBack)
		r.log.Error("the disk damaged a write that was already acknowledged to a peer; this node does not vote until it has caught up",
			"peer", ev.Peer.String(), "seq", ev.Seq)
		return
	}
	r.core.SetFence(raft.FenceForever)
	r.log.Error("this disk is an older copy: a peer heard of a later write; remove this node from the cluster and let it rejoin with an empty directory",
		"peer", ev.Peer.String(), "heard", ev.Seq, "disk", r.wrote)
}
