package statemachine

import (
	"fmt"
	"slices"

	"github.com/raftkv/raftkv/statemachine/internal/collection"
	"github.com/raftkv/raftkv/statemachine/internal/store"
	"github.com/raftkv/raftkv/statemachine/internal/stream"
)

func init() {
	register([]operation{
		{op: OpXSetID, name: "xsetid", level: collectionLevel, class: classWrite, least: 3, most: 3, key: streamKey,
			edits: noKeys, growth: addsArguments, undo: undoKey, run: (*executor).xsetID},
		{op: OpXGroupCreate, name: "xgroup|create", level: collectionLevel, class: classWrite, flags: FlagMake, least: 3, most: 3, key: streamKey,
			edits: noKeys, growth: addsArguments, undo: undoKey, run: (*executor).groupCreate},
		{op: OpXGroupSetID, name: "xgroup|setid", level: collectionLevel, class: classWrite, least: 3, most: 3, key: streamKey,
			edits: noKeys, growth: addsNothing, undo: undoKey, run: (*executor).groupSetID},
		{op: OpXGroupDestroy, name: "xgroup|destroy", level: collectionLevel, class: classWrite, least: 2, most: 2, key: streamKey, frees: true,
			edits: noKeys, growth: addsNothing, undo: undoKey, traits: neverRefused, run: (*executor).groupDestroy},
		{op: OpXGroupJoin, name: "xgroup|createconsumer", level: collectionLevel, class: classWrite, least: 3, most: 3, key: streamKey,
			edits: noKeys, growth: addsArguments, undo: undoKey, run: (*executor).groupJoin},
		{op: OpXGroupLeave, name: "xgroup|delconsumer", level: collectionLevel, class: classWrite, least: 3, most: 3, key: streamKey, frees: true,
			edits: firstKey, growth: addsNothing, undo: undoDeliveries(consumerPending), traits: neverRefused, run: (*executor).groupLeave},
		{op: OpXReadGroup, name: "xreadgroup", level: collectionLevel, class: classWrite, flags: FlagNoAck, least: 4, most: unbounded, step: 2,
			edits: groupStreams, growth: addsPending, undo: undoDeliveries(reread), wait: waitForGroup, run: (*executor).xreadGroup},
		{op: OpXAck, name: "xack", level: collectionLevel, class: classWrite, least: 3, most: unbounded, key: streamKey, frees: true,
			edits: firstKey, growth: addsNothing, undo: undoXAck, traits: neverRefused, run: (*executor).xack},
		{op: OpXClaim, name: "xclaim", level: collectionLevel, class: classWrite, least: 5, most: unbounded, key: streamKey,
			edits: firstKey, growth: addsLittle, undo: undoArguments, run: (*executor).xclaim},
		{op: OpXAutoClaim, name: "xautoclaim", level: collectionLevel, class: classWrite, flags: FlagJustID, least: 4, most: 4, key: streamKey,
			edits: firstKey, growth: addsLittle, undo: undoDeliveries(autoClaimed), run: (*executor).xautoClaim},
		{op: OpXPending, name: "xpending", level: collectionLevel, class: classRead, least: 2, most: 2, key: streamKey, run: (*executor).xpending},
		{op: OpXDeliveries, name: "xpending", level: collectionLevel, class: classRead, least: 5, most: 6, key: streamKey,
			traits: searchesElements, run: (*executor).xdeliveries},
		{op: OpXInfo, name: "xinfo|stream", level: collectionLevel, class: classRead, least: 1, most: 1, key: streamKey, run: (*executor).xinfo},
		{op: OpXInfoFull, name: "xinfo|stream", level: collectionLevel, class: classRead, least: 1, most: 1, key: streamKey, run: (*executor).xinfoFull},
		{op: OpXGroups, name: "xinfo|groups", level: collectionLevel, class: classRead, least: 1, most: 1, key: streamKey, run: (*executor).xgroups},
		{op: OpXConsumers, name: "xinfo|consumers", level: collectionLevel, class: classRead, least: 3, most: 3, key: streamKey, run: (*executor).xconsumers},
	})
}

const errNoStream = "ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use the MKSTREAM option to create an empty stream automatically."

// appendNoGroup is Redis's error for a group that is missing.
func appendNoGroup(dst, key, name []byte) []byte {
	return appendErrorf(dst, "NOGROUP No such consumer group '%s' for key name '%s'", text(name), text(key))
}

func appendNoGroupToRead(dst, key, name []byte) []byte {
	return appendErrorf(dst, "NOGROUP No such key '%s' or consumer group '%s' in XREADGROUP with GROUP option", text(key), text(name))
}

// text is a name as Redis puts it into errors: up to the first zero byte.
func text(name []byte) string {
	for i, b := range name {
		if b == 0 {
			name = name[:i]
			break
		}
	}
	return string(name)
}

// editGroups is editStream for what doesn't change the entries: neither WATCHers of values nor caches are told, but the event is.
func (ex *executor) editGroups(it *item, key []byte, event string, f func(s *stream.Stream)) *item {
	it = ex.editStream(it, key, "", f)
	if event != "" {
		ex.st.noted(it, event, store.OfStreams)
	}
	return it
}

// groupStart reads where a group begins. $ is the end.
func groupStart(it *item, arg []byte) (id stream.ID, ok bool) {
	if string(arg) == "$" {
		if it != nil {
			id = it.Stream().Last
		}
		return id, true
	}
	return stream.ParseID(arg, 0)
}

func (ex *executor) groupCreate(c *Command, it *item, dst []byte) []byte {
	if it == nil && c.Flags&FlagMake == 0 {
		return appendError(dst, errNoStream)
	}
	last, ok := groupStart(it, c.Args[2])
	if !ok {
		return appendError(dst, errStreamID)
	}
	if dst, bad := ex.elementTooLarge(it, c.Args[0], c.Args[1:2], dst); bad {
		return dst
	}
	add := func(s *stream.Stream) { s.NewGroup(c.Args[1], last, max(c.Num, -1)) }
	if it == nil {
		ex.editStream(nil, c.Args[0], "xgroup-create", add)
		return appendOK(dst)
	}
	if _, there := it.Stream().Group(c.Args[1]); there {
		return appendError(dst, "BUSYGROUP Consumer Group name already exists")
	}
	ex.editGroups(it, c.Args[0], "xgroup-create", add)
	return appendOK(dst)
}

// inGroup runs f for a group, which must be there.
func (ex *executor) inGroup(c *Command, it *item, dst []byte, f func(s *stream.Stream, g stream.Group) []byte) []byte {
	if it == nil {
		return appendError(dst, errNoStream)
	}
	g, there := it.Stream().Group(c.Args[1])
	if !there {
		return appendNoGroup(dst, c.Args[0], c.Args[1])
	}
	return f(it.Stream(), g)
}

func (ex *executor) groupSetID(c *Command, it *item, dst []byte) []byte {
	return ex.inGroup(c, it, dst, func(_ *stream.Stream, g stream.Group) []byte {
		var ok bool
		switch {
		case string(c.Args[2]) == "-":
			g.Last = stream.MinID
		case string(c.Args[2]) == "+":
			g.Last = stream.MaxID
		default:
			if g.Last, ok = groupStart(it, c.Args[2]); !ok {
				return appendError(dst, errStreamID)
			}
		}
		g.Read = max(c.Num, -1)
		ex.editGroups(it, c.Args[0], "xgroup-setid", func(s *stream.Stream) { s.SetGroup(g) })
		return appendOK(dst)
	})
}

func (ex *executor) groupDestroy(c *Command, it *item, dst []byte) []byte {
	if it == nil {
		return appendError(dst, errNoStream)
	}
	g, there := it.Stream().Group(c.Args[1])
	if there {
		ex.editGroups(it, c.Args[0], "xgroup-destroy", func(s *stream.Stream) { s.RemoveGroup(g) })
	}
	return appendBool(dst, there)
}

func (ex *executor) groupJoin(c *Command, it *item, dst []byte) []byte {
	return ex.inGroup(c, it, dst, func(s *stream.Stream, g stream.Group) []byte {
		if _, there := s.Consumer(&g, c.Args[2]); there {
			return appendInt(dst, 0)
		}
		if dst, bad := ex.elementTooLarge(it, c.Args[0], c.Args[2:], dst); bad {
			return dst
		}
		ex.editGroups(it, c.Args[0], "xgroup-createconsumer", func(s *stream.Stream) { ex.st.seeConsumer(s, &g, c.Args[2], false) })
		return appendInt(dst, 1)
	})
}

func (ex *executor) groupLeave(c *Command, it *item, dst []byte) []byte {
	return ex.inGroup(c, it, dst, func(s *stream.Stream, g stream.Group) []byte {
		x, there := s.Consumer(&g, c.Args[2])
		if there {
			ex.editGroups(it, c.Args[0], "xgroup-delconsumer", func(s *stream.Stream) { s.RemoveConsumer(&g, x) })
		}
		return appendInt(dst, int64(x.Pending))
	})
}

// groupRead is what XREADGROUP asks of one stream.
type groupRead struct {
	it    *item
	key   []byte
	fresh bool      // >: what no consumer got yet
	after stream.ID // else what this one has from here on
}

// xreadGroup answers as xread does. More than a reply can have, or than the memory limit allows, stays for the next time.
func (ex *executor) xreadGroup(c *Command, _ *item, dst []byte) []byte {
	name, who := c.Args[0], c.Args[1]
	n := len(c.Args)/2 - 1
	all := make([]groupRead, n)
	for i := range all {
		r := &all[i]
		r.key = c.Args[2+i]
		r.it = ex.st.FindForWrite(r.key)
		there := false
		if r.it != nil {
			if r.it.Kind() != collection.KindStream {
				return appendError(dst, errWrongType)
			}
			_, there = r.it.Stream().Group(name)
		}
		if !there {
			return appendNoGroupToRead(dst, r.key, name)
		}
		switch id := c.Args[2+n+i]; string(id) {
		case "$":
			return appendMeaningless(dst, id)
		case "+":
			if ex.st.level < redis74Level {
				return appendError(dst, errStreamID)
			}
			return appendMeaningless(dst, id)
		case ">":
			r.fresh = true
		default:
			var ok bool
			if r.after, ok = stream.ParseID(id, 0); !ok {
				return appendError(dst, errStreamID)
			}
			r.fresh = r.after == stream.MaxID // as in Redis
		}
	}
	if dst, bad := ex.elementTooLarge(all[0].it, nil, c.Args[1:2], dst); bad {
		return dst
	}
	found, parts, allowance := 0, []byte(nil), ex.allowPending(c, all)
	for _, r := range all {
		s := r.it.Stream()
		g, _ := s.Group(name)
		if r.fresh && !hasUnread(s, &g) {
			// A blocked consumer was seen when it blocked. A change now would make its key ready again, without end.
			if ex.st.level >= redis74Level && !ex.admission.serving && allowance.join(s, &g, who, 0) {
				ex.noteAttempt(r.it, r.key, &g, who)
			}
			continue
		}
		p := &page{count: c.Num, most: ex.maxReply() - len(parts)}
		if p.most <= 0 {
			break
		}
		pending, member, most := r.fresh && c.Flags&FlagNoAck == 0, true, int64(0)
		if !pending {
			member = allowance.join(s, &g, who, 0)
		} else if most = allowance.entries(s, &g, who); most == 0 {
			continue
		} else if p.count <= 0 || p.count > most {
			p.count = most
		}
		event, now := "", ex.st.NowMillis()
		if _, there := s.Consumer(&g, who); !there && member {
			event = "xgroup-createconsumer"
		}
		if member || r.fresh { // a missing consumer has no history
			ex.editGroups(r.it, r.key, event, func(s *stream.Stream) {
				var x stream.Consumer
				if member {
					x = ex.st.seeConsumer(s, &g, who, pending)
				}
				if r.fresh {
					ex.deliverNew(s, &g, x, p, pending)
				} else {
					deliverAgain(s, &g, x, p, now, r.after)
				}
			})
		}
		if pending {
			allowance.delivered(p.n, most)
		}
		found++
		parts = p.append(appendBytes(parts, r.key))
	}
	ex.settlePending(&allowance)
	if found == 0 && allowance.lacking > 0 {
		return ex.refusePending(&allowance, dst)
	}
	if found == 0 {
		return appendNil(dst)
	}
	return joined(appendArray(dst, 2*found), parts)
}

func appendMeaningless(dst, id []byte) []byte {
	return appendErrorf(dst, "ERR The %[1]s ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by specifying a proper ID, "+
		"or use the > ID to get new messages. The %[1]s ID would just return an empty result set.", id)
}

// hasUnread reports whether a stream has entries that were not delivered to a group.
func hasUnread(s *stream.Stream, g *stream.Group) bool {
	if !g.Last.Less(s.Last) {
		return false
	}
	newest, any := s.Edge(true)
	return any && g.Last.Less(newest.ID)
}

// seeConsumer records an attempt to read or claim, which is active if it makes an entry pending. It creates a missing consumer.
func (s *state) seeConsumer(x *stream.Stream, g *stream.Group, name []byte, active bool) stream.Consumer {
	return x.EnsureConsumer(g, name, s.NowMillis(), active || s.level < redis74Level)
}

// noteAttempt records a read or claim before it has got anything.
func (ex *executor) noteAttempt(it *item, key []byte, g *stream.Group, name []byte) {
	event := ""
	if _, there := it.Stream().Consumer(g, name); !there {
		event = "xgroup-createconsumer"
	}
	ex.editGroups(it, key, event, func(s *stream.Stream) { ex.st.seeConsumer(s, g, name, false) })
}

// deliverNew gives a consumer what the group didn't see yet.
func (ex *executor) deliverNew(s *stream.Stream, g *stream.Group, x stream.Consumer, p *page, pending bool) {
	from, _ := g.Last.Next()
	var ids []stream.ID
	p.fill(func() {
		ids = make([]stream.ID, 0, p.expected)
		s.Ascend(from, func(e stream.Entry) bool {
			more := p.add(e)
			if !p.full && p.skipped == 0 {
				ids = append(ids, e.ID)
			}
			return more
		})
	})
	first, now := s.FirstID(), ex.st.NowMillis()
	for _, id := range ids {
		if ex.st.level >= redis74Level {
			s.Advance(g, first, id)
		} else {
			s.AdvanceAsRedis70(g, first, id)
		}
	}
	s.SetGroup(*g)
	for _, id := range ids {
		if pending {
			s.Deliver(g, stream.Delivery{Group: g.Number, ID: id, To: x.Owner, At: now, Times: 1})
		}
	}
}

// deliverAgain gives a consumer what it has behind an entry.
func deliverAgain(s *stream.Stream, g *stream.Group, x stream.Consumer, p *page, now int64, after stream.ID) {
	from, _ := after.Next()
	var again []stream.Delivery
	entries := s.Finder()
	p.fill(func() {
		again = make([]stream.Delivery, 0, p.expected)
		s.DeliveriesTo(&x, from, func(d stream.Delivery) bool {
			_, e, there := entries.Find(d.ID)
			if !there {
				return p.lost(d.ID)
			}
			more := p.add(e)
			if !p.full && p.skipped == 0 {
				d.At = now
				d.Times++
				again = append(again, d)
			}
			return more
		})
	})
	for _, d := range again {
		s.Deliver(g, d)
	}
}

func (ex *executor) xack(c *Command, it *item, dst []byte) []byte {
	var g stream.Group
	there := false
	if it != nil {
		g, there = it.Stream().Group(c.Args[1])
	}
	if !there {
		return appendInt(dst, 0)
	}
	ids, ok := streamIDs(c.Args[2:])
	if !ok {
		return appendError(dst, errStreamID)
	}
	done := int64(0)
	for i, id := range ids {
		if _, has := it.Stream().Delivery(g.Number, id); has {
			ex.editGroups(it, c.Args[0], "", func(s *stream.Stream) {
				for _, id := range ids[i:] {
					if s.Ack(&g, id) {
						done++
					}
				}
			})
			break
		}
	}
	return appendInt(dst, done)
}

// lost adds an entry to a page that was removed since it was delivered.
func (p *page) lost(id stream.ID) bool {
	p.b = appendNil(appendID(appendArray(p.b, 2), id))
	p.n++
	return p.n != p.count && len(p.b) < p.most
}

func (p *page) id(id stream.ID) bool {
	if p.full = len(p.b) > p.most; p.full {
		return false
	}
	p.b = appendID(p.b, id)
	p.n++
	return p.n != p.count
}

var addsPending = &growthRule{check: checkPending, bytes: argumentsAsFields, computedFrom: growthLevel}

// checkPending applies below growthLevel. It limits an XREADGROUP that delivers new entries which must be acknowledged.
// Consumers must go on at the limit, but those that never acknowledge must stop somewhere.
func checkPending(c *Command) memoryCheck {
	if c.Flags&FlagNoAck == 0 && slices.ContainsFunc(c.Args[len(c.Args)/2+1:], func(id []byte) bool { return string(id) == ">" }) {
		return checkHardLimit
	}
	return checkNothing
}

var undoXAck = &undoRule{positions: perArgument, deferral: &deferral{count: countXAck, named: true}}

func countXAck(d *store.DeferredRemoval, c *Command, it *item) (n int64, valid bool) {
	g, known := it.Stream().Group(c.Args[1])
	if !known {
		return 0, false
	}
	before := len(d.Names)
	ids, valid := streamIDs(c.Args[2:])
	for _, id := range ids {
		if _, there := it.Stream().Delivery(g.Number, id); there {
			d.Names[fmt.Sprint(g.Number, " ", id)] = struct{}{}
		}
	}
	return int64(len(d.Names) - before), valid
}
