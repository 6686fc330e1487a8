package statemachine

import (
	"slices"
	"strings"

	"github.com/raftkv/raftkv/statemachine/internal/codec"
	"github.com/raftkv/raftkv/statemachine/internal/store"
	"github.com/raftkv/raftkv/statemachine/internal/stream"
)

// claim is what XCLAIM and XAUTOCLAIM ask for.
type claim struct {
	idle  int64 // milliseconds since the last delivery, at least
	at    int64 // becomes the time of it
	times int64 // becomes the number of deliveries; -1: one more
	force bool  // take what is pending for nobody, too
	ids   bool  // answer ids alone
	last  stream.ID
}

// verdict is what becomes of an entry that is claimed.
type verdict int

const (
	leaveIt  verdict = iota
	forgetIt         // it is pending, and removed
	takeIt
)

func claimVerdict(s *stream.Stream, entries *stream.Finder, g *stream.Group, x *claim, id stream.ID, now int64) (d stream.Delivery, e stream.Entry, v verdict) {
	d, has := s.Delivery(g.Number, id)
	_, e, there := entries.Find(id)
	switch {
	case !there && has:
		return d, e, forgetIt
	case !there || !has && !x.force || has && x.idle > 0 && now-d.At < x.idle:
		return d, e, leaveIt
	case !has:
		d = stream.Delivery{Group: g.Number, ID: id, Times: 1}
	}
	return d, e, takeIt
}

// show puts what is taken into the reply and tells whether it fitted.
func (x *claim) show(p *page, e stream.Entry) bool {
	if x.ids {
		p.id(e.ID)
	} else {
		p.add(e)
	}
	return !p.full
}

// claimEntry gives an entry to a consumer.
func claimEntry(s *stream.Stream, g *stream.Group, x *claim, d stream.Delivery, to stream.Consumer) {
	d.To, d.At = to.Owner, x.at
	switch {
	case x.times >= 0:
		d.Times = x.times
	case !x.ids:
		d.Times++
	}
	s.Deliver(g, d)
}

// appendNoKey is Redis's error for a key or group that is missing.
func appendNoKey(dst, key, name []byte) []byte {
	return appendErrorf(dst, "NOGROUP No such key '%s' or consumer group '%s'", text(key), text(name))
}

// groupOf finds the group that the second argument names.
func groupOf(c *Command, it *item) (g stream.Group, there bool) {
	if it == nil {
		return g, false
	}
	return it.Stream().Group(c.Args[1])
}

// xclaim reads idle time, ids and options of XCLAIM: Redis looks at the key before them.
func (ex *executor) xclaim(c *Command, it *item, dst []byte) []byte {
	g, there := groupOf(c, it)
	if !there {
		return appendNoKey(dst, c.Args[0], c.Args[1])
	}
	now := ex.st.NowMillis()
	ids, x, fault := ex.st.parseClaim(c.Args[3:], now)
	if fault != "" {
		return appendError(dst, fault)
	}
	if dst, bad := ex.elementTooLarge(it, nil, c.Args[2:3], dst); bad {
		return dst
	}
	changes, entries := g.Last.Less(x.last), it.Stream().Finder()
	for i := 0; i < len(ids) && !changes; i++ {
		_, _, v := claimVerdict(it.Stream(), entries, &g, &x, ids[i], now)
		changes = v != leaveIt
	}
	if ex.admission.storing != nil && !ex.charge(claimGrowth(it.Stream(), &g, &x, c.Args[2], ids, now)) {
		return appendError(dst, OutOfMemory)
	}
	if ex.st.level >= redis74Level {
		ex.noteAttempt(it, c.Args[0], &g, c.Args[2])
	}
	if !changes {
		return appendArray(dst, 0)
	}
	p, joined := ex.newPage(0), false
	ex.editGroups(it, c.Args[0], "", func(s *stream.Stream) {
		if g.Last.Less(x.last) {
			g.Last = x.last
			s.SetGroup(g)
		}
		for _, id := range ids {
			switch d, e, v := claimVerdict(s, entries, &g, &x, id, now); v {
			case forgetIt:
				s.Ack(&g, id)
			case takeIt:
				if !x.show(p, e) {
					return
				}
				var to stream.Consumer
				to, joined = claimant(s, &g, c.Args[2], now, joined)
				claimEntry(s, &g, &x, d, to)
			}
		}
	})
	if joined {
		ex.st.noted(it, "xgroup-createconsumer", store.OfStreams)
	}
	return p.append(dst)
}

// claimGrowth returns what an XCLAIM adds: the consumer, and the entries that FORCE makes pending.
func claimGrowth(s *stream.Stream, g *stream.Group, x *claim, consumer []byte, ids []stream.ID, now int64) (bytes int64) {
	bytes = joinBytes(s, g, consumer)
	if !x.force {
		return bytes
	}
	entries := s.Finder()
	for _, id := range ids {
		if d, _, v := claimVerdict(s, entries, g, x, id, now); v == takeIt && d.To == nil {
			bytes += pendingBytes
		}
	}
	return bytes
}

// claimant is enlist, and tells whether it made a consumer now or before.
func claimant(s *stream.Stream, g *stream.Group, name []byte, now int64, before bool) (x stream.Consumer, joined bool) {
	_, there := s.Consumer(g, name)
	return s.EnsureConsumer(g, name, now, true), before || !there
}

// parseClaim reads min-idle-time, ids and options.
func (s *state) parseClaim(args [][]byte, now int64) (ids []stream.ID, x claim, fault string) {
	var ok bool
	if x.idle, ok = codec.ParseInteger(args[0]); !ok {
		return nil, x, "ERR Invalid min-idle-time argument for XCLAIM"
	}
	args = args[1:]
	for len(args) > 0 {
		id, ok := stream.ParseID(args[0], 0)
		if !ok {
			break
		}
		ids, args = append(ids, id), args[1:]
	}
	x.at, x.times = -1, -1
	for len(args) > 0 {
		word, more := strings.ToUpper(string(args[0])), len(args) > 1
		option := args[0]
		args = args[1:]
		switch {
		case word == "FORCE":
			x.force = true
			continue
		case word == "JUSTID":
			x.ids = true
			continue
		case word == "IDLE" && more:
			if x.at, ok = codec.ParseInteger(args[0]); ok {
				x.at = now - x.at
			}
		case word == "TIME" && more:
			x.at, ok = codec.ParseInteger(args[0])
			x.at = s.toLog(x.at)
		case word == "RETRYCOUNT" && more:
			x.times, ok = codec.ParseInteger(args[0])
		case word == "LASTID" && more:
			if x.last, ok = stream.ParseID(args[0], 0); !ok {
				return nil, x, errStreamID
			}
		default:
			return nil, x, "ERR Unrecognized XCLAIM option '" + text(option) + "'"
		}
		if !ok {
			return nil, x, "ERR Invalid " + word + " option argument for XCLAIM"
		}
		args = args[1:]
	}
	if x.at < 0 || x.at > now {
		x.at = now
	}
	return ids, x, ""
}

// xautoClaim answers where to go on, what was claimed, and the ids that were pending and are removed.
func (ex *executor) xautoClaim(c *Command, it *item, dst []byte) []byte {
	from, ok := stream.ParseID(c.Args[3], 0)
	if !ok {
		return appendError(dst, errStreamID)
	}
	g, there := groupOf(c, it)
	if !there {
		return appendNoKey(dst, c.Args[0], c.Args[1])
	}
	if dst, bad := ex.elementTooLarge(it, nil, c.Args[2:3], dst); bad {
		return dst
	}
	now, s := ex.st.NowMillis(), it.Stream()
	x := claim{idle: c.Num, at: now, times: -1, ids: c.Flags&FlagJustID != 0}
	var next stream.ID
	var taken []stream.Delivery
	p, gone := ex.newPage(0), ex.newPage(0)
	var lost []stream.ID
	entries := s.Finder()
	p.fill(func() {
		count, tries := c.Seq, 10*min(c.Seq, 1<<60)
		next, taken, lost, *gone = stream.ID{}, make([]stream.Delivery, 0, p.expected), lost[:0], page{most: gone.most}
		s.Deliveries(&g, from, func(d stream.Delivery) bool {
			if tries == 0 || count == 0 {
				next = d.ID
				return false
			}
			tries--
			switch _, e, v := claimVerdict(s, entries, &g, &x, d.ID, now); v {
			case forgetIt:
				gone.id(d.ID)
				lost = append(lost, d.ID)
				count--
			case takeIt:
				if !x.show(p, e) {
					next = d.ID
					return false
				}
				if p.skipped == 0 {
					taken = append(taken, d)
				}
				count--
			}
			return true
		})
	})
	if !ex.charge(joinBytes(s, &g, c.Args[2])) {
		return appendError(dst, OutOfMemory)
	}
	if ex.st.level >= redis74Level {
		ex.noteAttempt(it, c.Args[0], &g, c.Args[2])
	}
	if len(taken)+len(lost) > 0 {
		event := ""
		if _, there := s.Consumer(&g, c.Args[2]); !there && len(taken) > 0 {
			event = "xgroup-createconsumer"
		}
		ex.editGroups(it, c.Args[0], event, func(s *stream.Stream) {
			for _, id := range lost {
				s.Ack(&g, id)
			}
			if len(taken) == 0 {
				return
			}
			to := s.EnsureConsumer(&g, c.Args[2], now, true)
			for _, d := range taken {
				claimEntry(s, &g, &x, d, to)
			}
		})
	}
	dst = appendID(appendArray(dst, 3), next)
	return gone.append(p.append(dst))
}

// xpending answers how much is pending, from where to where, and for whom.
func (ex *executor) xpending(c *Command, it *item, dst []byte) []byte {
	g, there := groupOf(c, it)
	if !there {
		return appendNoKey(dst, c.Args[0], c.Args[1])
	}
	start := len(dst)
	dst = appendInt(appendArray(dst, 4), int64(g.Pending))
	if g.Pending == 0 {
		return appendNil(appendNil(appendNil(dst)))
	}
	s := it.Stream()
	s.Deliveries(&g, stream.MinID, func(d stream.Delivery) bool {
		dst = appendID(dst, d.ID)
		return false
	})
	dst = appendID(dst, s.LastPending(&g))
	busy := slices.DeleteFunc(s.Members(&g), func(x stream.Consumer) bool { return x.Pending == 0 })
	dst = appendArray(dst, len(busy))
	for _, x := range busy {
		dst = appendCount(appendBytes(appendArray(dst, 2), x.Name), x.Pending)
		if ex.exceedsReply(len(dst) - start) {
			return ex.refuseReply(c, dst[:start])
		}
	}
	return dst
}

// clock is the time that a read was asked at, in milliseconds: that of the log stands still while nobody writes.
func (ex *executor) clock(now []byte) int64 {
	n, _ := codec.ParseInteger(now)
	return max(ex.st.toLog(n), ex.st.NowMillis())
}

// xdeliveries answers what is pending between two ids: each with consumer, idle time and number of deliveries.
func (ex *executor) xdeliveries(c *Command, it *item, dst []byte) []byte {
	from, ok := stream.ParseID(c.Args[2], 0)
	to, fine := stream.ParseID(c.Args[3], 0)
	if !ok || !fine {
		return appendError(dst, errStreamID)
	}
	g, there := groupOf(c, it)
	if !there {
		return appendNoKey(dst, c.Args[0], c.Args[1])
	}
	s, now := it.Stream(), ex.clock(c.Args[4])
	p := ex.newPage(c.Num)
	show := func(d stream.Delivery) bool {
		idle := now - d.At
		if to.Less(d.ID) || c.Num <= 0 {
			return false
		}
		if least := int64(c.Seq); least != 0 && idle < least {
			ex.st.Charge(store.VisitCost)
			return true
		}
		if p.measuring() {
			return p.skip(len(d.To.Consumer) + 4*elementHead)
		}
		if p.full = len(p.b) > p.most; p.full {
			return false
		}
		p.b = appendBytes(appendID(appendArray(p.b, 4), d.ID), d.To.Consumer)
		p.b = appendInt(appendInt(p.b, max(idle, 0)), d.Times)
		p.n++
		return p.n != p.count
	}
	if len(c.Args) < 6 {
		p.fill(func() { s.Deliveries(&g, from, show) })
	} else if x, there := s.Consumer(&g, c.Args[5]); there {
		p.fill(func() { s.DeliveriesTo(&x, from, show) })
	}
	if p.full {
		return ex.refuse(dst, "ERR what is pending there is more than %d bytes; use a smaller count", ex.maxReply())
	}
	return p.append(dst)
}
