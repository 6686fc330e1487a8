package sim

import (
	"github.com/raftkv/raftkv/node"
	"github.com/raftkv/raftkv/raft"
)

// longLog reports whether the nodes of this run release entries from memory, and how many of the newest they keep.
func (w *world) longLog() (tail raft.Index, on bool) {
	return raft.Index(w.opt.Seed / 3 % 4), w.opt.Seed%3 == 0
}

// Sealed implements node.LogDriver.
func (h *host) Sealed() raft.Index {
	tail, _ := h.w.longLog()
	_, last := h.disk.Ends()
	return last.Index - min(last.Index, tail)
}

// ReadLog implements node.LogDriver. A read takes time, may return only the first entries, and may fail.
func (h *host) ReadLog(from, to raft.Index) {
	w := h.w
	h.after(w.upTo(5*milli), func() {
		var read node.LogRead
		switch d, _ := h.disk.Load(); {
		case from <= d.Base.Index:
			read.Err = errDisk
		case !w.calm && !w.plan.failover && w.chance(30): // a snapshot would hide the outcomes that a failover run demands
			w.count.Seen["log-read-error"]++
			read.Err = errDisk
		default:
			w.count.Seen["log-read"]++
			read.Entries = d.Entries[from-d.Base.Index-1 : to-d.Base.Index]
			if w.chance(4) {
				read.Entries = read.Entries[:1+w.rand.IntN(len(read.Entries))]
			}
		}
		h.input(func() { h.loop.Post(read) })
	})
}
