package statemachine

import (
	"slices"

	"github.com/raftkv/raftkv/statemachine/internal/stream"
)

// xsetID moves the last id, and the numbers that XINFO tells.
func (ex *executor) xsetID(c *Command, it *item, dst []byte) []byte {
	last, ok := stream.ParseID(c.Args[1], 0)
	var removed stream.ID
	if len(c.Args[2]) > 0 && ok {
		removed, ok = stream.ParseID(c.Args[2], 0)
	}
	switch {
	case !ok:
		return appendError(dst, errStreamID)
	case it == nil:
		return appendError(dst, errNoKey)
	case ex.st.level >= redis74Level && last.Less(it.Stream().Removed):
		return appendError(dst, "ERR The ID specified in XSETID is smaller than current max_deleted_entry_id")
	}
	if it.Stream().Length > 0 {
		if it.Stream().HasAbove(last) {
			return appendError(dst, "ERR The ID specified in XSETID is smaller than the target stream top item")
		}
		if c.Num >= 0 && c.Num < int64(it.Stream().Length) {
			return appendError(dst, "ERR The entries_added specified in XSETID is smaller than the target stream length")
		}
	}
	ex.editGroups(it, c.Args[0], "xsetid", func(s *stream.Stream) {
		s.Last = last
		if c.Num >= 0 {
			s.Added = c.Num
		}
		if removed != stream.MinID {
			s.Removed = removed
		}
	})
	return appendOK(dst)
}

// info begins a list of names with values: so many.
type info struct{ b []byte }

func (i *info) int(name string, v int64)     { i.b = appendInt(appendBytes(i.b, name), v) }
func (i *info) id(name string, id stream.ID) { i.b = appendID(appendBytes(i.b, name), id) }
func (i *info) name(name string)             { i.b = appendBytes(i.b, name) }
func (i *info) list(name string, n int)      { i.b = appendArray(appendBytes(i.b, name), n) }

// numbers are what both forms of XINFO STREAM begin with: 14 values.
func (i *info) numbers(s *stream.Stream) {
	i.int("length", int64(s.Length))
	i.int("radix-tree-keys", int64(s.ChunkCount()))
	i.int("radix-tree-nodes", s.RadixNodes())
	i.id("last-generated-id", s.Last)
	i.id("max-deleted-entry-id", s.Removed)
	i.int("entries-added", s.Added)
	i.id("recorded-first-entry-id", s.FirstID())
}

func (ex *executor) xinfo(_ *Command, it *item, dst []byte) []byte {
	if it == nil {
		return appendError(dst, errNoKey)
	}
	s := it.Stream()
	i := info{appendArray(dst, 20)}
	i.numbers(s)
	i.int("groups", int64(s.GroupCount()))
	for n, name := range []string{"first-entry", "last-entry"} {
		i.name(name)
		if e, any := s.Edge(n == 1); any {
			i.b = appendEntry(i.b, &e)
		} else {
			i.b = appendNil(i.b)
		}
	}
	return i.b
}

// xinfoFull answers all that is known, of each list the first ones.
func (ex *executor) xinfoFull(c *Command, it *item, dst []byte) []byte {
	if it == nil {
		return appendError(dst, errNoKey)
	}
	s, start := it.Stream(), len(dst)
	groups := groupsInfo{st: ex.st, of: s, count: c.Num, most: ex.maxReply(), sizing: true}
	groups.all()
	i := info{appendArray(dst, 18)}
	i.numbers(s)
	p := ex.newPage(c.Num)
	p.trailing = min(groups.size(), groups.most)
	p.fill(func() { s.Ascend(stream.MinID, p.add) })
	i.name("entries")
	i.b = p.append(i.b)
	i.list("groups", s.GroupCount())
	if s.HadGroups() && p.full || s.GroupCount() > 0 && len(i.b)-start+groups.size() > ex.maxReply() {
		return ex.refuse(i.b[:start], "ERR this is more than %d bytes; use COUNT", ex.maxReply())
	}
	if groups.dropped == 0 {
		return append(i.b, groups.b...)
	}
	groups.b, groups.sizing = slices.Grow(i.b, groups.size()), false
	groups.all()
	return groups.b
}

// groupsInfo writes the groups of XINFO STREAM FULL. Like page.fill, it measures a large result before writing it.
type groupsInfo struct {
	info
	st    *state
	of    *stream.Stream
	count int64 // of each list of pending entries; below 1 there is no limit
	most  int   // bytes at which measuring stops

	sizing  bool
	dropped int // bytes that were measured and not kept
}

func (i *groupsInfo) size() int { return i.dropped + len(i.b) }

// more is called between elements, and reports whether to continue.
func (i *groupsInfo) more() bool {
	if i.sizing && len(i.b) >= largeResultBytes {
		i.b, i.dropped = i.b[:0], i.size()
	}
	return !i.sizing || i.size() <= i.most
}

// pending begins a list of pending entries, and returns how many of them must follow.
func (i *groupsInfo) pending(n int) int {
	i.int("pel-count", int64(n))
	if i.count > 0 {
		n = int(min(int64(n), i.count))
	}
	i.list("pending", n)
	return n
}

func (i *groupsInfo) all() {
	i.of.EachGroup(func(g stream.Group) bool {
		i.group(&g)
		return i.more()
	})
}

func (i *groupsInfo) group(g *stream.Group) {
	i.b = appendArray(i.b, 14)
	i.name("name")
	i.b = appendBytes(i.b, g.Name)
	i.id("last-delivered-id", g.Last)
	i.progress(i.of, g, i.st.level)
	left := i.pending(g.Pending)
	i.of.Deliveries(g, stream.MinID, func(d stream.Delivery) bool {
		i.b = appendBytes(appendID(appendArray(i.b, 4), d.ID), d.To.Consumer)
		i.b = appendInt(appendInt(i.b, i.st.toWall(d.At)), d.Times)
		left--
		return left > 0 && i.more()
	})
	members := i.of.Members(g)
	i.list("consumers", len(members))
	for _, x := range members {
		if !i.more() {
			return
		}
		i.consumer(x.Name, 4, i.st.level)
		i.int("seen-time", i.st.toWall(x.Seen))
		i.activity("active-time", &x, i.st.toWall(x.Seen)-x.ActiveAgo, i.st.level)
		left := i.pending(x.Pending)
		i.of.DeliveriesTo(&x, stream.MinID, func(d stream.Delivery) bool {
			i.b = appendInt(appendInt(appendID(appendArray(i.b, 3), d.ID), i.st.toWall(d.At)), d.Times)
			left--
			return left > 0 && i.more()
		})
	}
}

// consumer begins a consumer with so many fields, not counting the one that activity writes.
func (i *info) consumer(name string, fields int, level uint32) {
	if level >= redis74Level {
		fields++
	}
	i.b = appendArray(i.b, 2*fields)
	i.name("name")
	i.b = appendBytes(i.b, name)
}

// activity writes when a consumer was last active, or -1 if it never was.
func (i *info) activity(name string, x *stream.Consumer, millis int64, level uint32) {
	if x.ActiveAgo == stream.NeverActive {
		millis = -1
	}
	if level >= redis74Level {
		i.int(name, millis)
	}
}

// progress is how far a group is: 4 values.
func (i *info) progress(s *stream.Stream, g *stream.Group, level uint32) {
	i.name("entries-read")
	if g.Read == -1 {
		i.b = appendNil(i.b)
	} else {
		i.b = appendInt(i.b, g.Read)
	}
	i.name("lag")
	lag := s.Lag
	if level < redis74Level {
		lag = s.LagAsRedis70
	}
	if n, known := lag(g); known {
		i.b = appendInt(i.b, n)
	} else {
		i.b = appendNil(i.b)
	}
}

func (ex *executor) xgroups(c *Command, it *item, dst []byte) []byte {
	if it == nil {
		return appendError(dst, errNoKey)
	}
	s := it.Stream()
	i := info{appendArray(dst, s.GroupCount())}
	s.EachGroup(func(g stream.Group) bool {
		i.b = appendArray(i.b, 12)
		i.name("name")
		i.b = appendBytes(i.b, g.Name)
		i.int("consumers", int64(g.Consumers))
		i.int("pending", int64(g.Pending))
		i.id("last-delivered-id", g.Last)
		i.progress(s, &g, ex.st.level)
		return !ex.exceedsReply(len(i.b) - len(dst))
	})
	if ex.exceedsReply(len(i.b) - len(dst)) {
		return ex.refuseReply(c, dst)
	}
	return i.b
}

func (ex *executor) xconsumers(c *Command, it *item, dst []byte) []byte {
	if it == nil {
		return appendError(dst, errNoKey)
	}
	g, there := groupOf(c, it)
	if !there {
		return appendNoGroup(dst, c.Args[0], c.Args[1])
	}
	members, now := it.Stream().Members(&g), ex.clock(c.Args[2])
	i := info{appendArray(dst, len(members))}
	for _, x := range members {
		i.consumer(x.Name, 3, ex.st.level)
		i.int("pending", int64(x.Pending))
		i.int("idle", max(now-x.Seen, 0))
		i.activity("inactive", &x, max(now-x.Seen+x.ActiveAgo, 0), ex.st.level)
		if ex.exceedsReply(len(i.b) - len(dst)) {
			return ex.refuseReply(c, dst)
		}
	}
	return i.b
}
