package rafttest

import "slices"

// This file drives released entries as node/longlog.go does: one read at a time, and a compaction after a failed one.

// release releases entries, and reads what the core misses.
func (c *Cluster) release(n *Node) {
	last, d := n.App.Last.Index, &n.Disk.Durable
	n.Core.Release(last - min(last, c.Tail))
	if n.Unreadable != 0 && n.Unreadable <= n.Core.Status().Base.Index {
		n.Unreadable = 0
	}
	for n.Loading == nil && n.Unreadable == 0 {
		from, to, ok := n.Core.Missing()
		if !ok {
			break
		}
		check(from > d.Base.Index && to <= n.Disk.Last().Index, "node %v misses entries %d to %d, which its disk lacks", n.ID, from, to)
		n.Loading = slices.Clone(d.Entries[from-d.Base.Index-1 : to-d.Base.Index])
		if !n.HoldLoads {
			c.Loaded(n)
		}
	}
	c.verify(n)
}

// Loaded ends the read under way, and gives its entries to the core.
func (c *Cluster) Loaded(n *Node) {
	err := n.Core.Loaded(n.Loading)
	check(err == nil, "node %v: %v", n.ID, err)
	n.Loading = nil
	c.verify(n)
}

// Replaying reports whether the read under way is for the node's own state. If such a read fails, a node exits.
func (n *Node) Replaying() bool {
	return n.Loading != nil && n.Loading[0].Index > n.Core.Status().Handed
}

// FailLoad ends a read for a follower with an I/O error or, if wrong is set, with entries of another term,
// which the core must refuse. Only a Snapshot lets the follower go on.
func (c *Cluster) FailLoad(n *Node, wrong bool) {
	check(!n.Replaying(), "node %v cannot go on without entry %v", n.ID, n.Loading[0].EntryID)
	read, s := slices.Clone(n.Loading), n.Core.Status()
	compacted := read[0].Index <= s.Base.Index
	if wrong {
		read[len(read)-1].Term++
		check(n.Core.Loaded(read) != nil || compacted, "node %v takes entry %v from its disk, which is not in its log", n.ID, read[len(read)-1].EntryID)
	}
	n.Loading = nil
	if head, _ := n.Core.Released(); !compacted {
		n.Unreadable = min(head, s.Handed)
	}
	c.did(n, "load failed")
}
