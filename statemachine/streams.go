package statemachine

import (
	"strconv"

	"github.com/raftkv/raftkv/statemachine/internal/codec"
	"github.com/raftkv/raftkv/statemachine/internal/collection"
	"github.com/raftkv/raftkv/statemachine/internal/store"
	"github.com/raftkv/raftkv/statemachine/internal/stream"
)

// Operations on streams. Names of entries are text, as clients write them.
const (
	OpXAdd          Op = 168 // (key, id, bound, name, value...): the id, which may be * or ms-*; FlagXX: only if the key is there; the rest as OpXTrim
	OpXDel          Op = 169 // (key, id...)
	OpXTrim         Op = 170 // (key, bound); FlagMaxLen or FlagMinID say what the bound is, FlagWhole, Seq is the limit
	OpXSetID        Op = 171 // (key, last id, highest removed id, or ""); num is how many were added, or -1
	OpXGroupCreate  Op = 172 // (key, group, id or $); num is how many were read, or -1; FlagMake
	OpXGroupSetID   Op = 173 // (key, group, id or $); num as OpXGroupCreate's
	OpXGroupDestroy Op = 174 // (key, group)
	OpXGroupJoin    Op = 175 // (key, group, consumer)
	OpXGroupLeave   Op = 176 // (key, group, consumer)
	OpXReadGroup    Op = 177 // (group, consumer, key..., id...); num is the count, 0: all; FlagNoAck
	OpXAck          Op = 178 // (key, group, id...)
	OpXClaim        Op = 179 // (key, group, consumer, option...): see claim
	OpXAutoClaim    Op = 180 // (key, group, consumer, from); num is the idle time, Seq the count; FlagJustID

	OpXLen        Op = 232 // (key)
	OpXRange      Op = 233 // (key, from, to); num is the count, -1: all; FlagReverse
	OpXRead       Op = 234 // (key..., id...); num is the count, 0: all
	OpXPending    Op = 235 // (key, group)
	OpXDeliveries Op = 236 // (key, group, from, to, now, consumer or none); num is the count, Seq the idle time
	OpXInfo       Op = 237 // (key)
	OpXInfoFull   Op = 238 // (key); num is the count, 0: all
	OpXGroups     Op = 239 // (key)
	OpXConsumers  Op = 240 // (key, group, now)
)

// Flags of commands on streams.
const (
	FlagReverse Flags = 1 << iota // from the end
	FlagMaxLen                    // the bound is a number of entries
	FlagMinID                     // the bound is an id
	FlagWhole                     // remove only as much as costs little: Redis's ~
	FlagMake                      // make the stream if it is missing
	FlagNoAck                     // what is delivered needs no XACK
	FlagJustID                    // answer ids alone, and don't count it as a delivery
	FlagLook                      // only if the key is there
)

// FlagLastEntry lets OpXRead take the ID "+", which reads from the last entry on.
const FlagLastEntry Flags = 1

func init() {
	const trims = FlagMaxLen | FlagMinID | FlagWhole
	register([]operation{
		{op: OpXAdd, name: "xadd", level: collectionLevel, class: classWrite, flags: trims | FlagLook, least: 5, most: unbounded, key: streamKey,
			edits: firstKey, growth: addsArguments, undo: undoEnds, run: (*executor).xadd},
		{op: OpXDel, name: "xdel", level: collectionLevel, class: classWrite, least: 2, most: unbounded, key: streamKey, frees: true,
			edits: firstKey, growth: addsNothing, undo: undoXDel, traits: neverRefused, run: (*executor).xdel},
		{op: OpXTrim, name: "xtrim", level: collectionLevel, class: classWrite, flags: trims, least: 2, most: 2, key: streamKey, frees: true,
			edits: firstKey, growth: addsNothing, undo: undoEnds, traits: neverRefused, run: (*executor).xtrim},
		{op: OpXLen, name: "xlen", level: collectionLevel, class: classRead, least: 1, most: 1, key: streamKey,
			traits: neverRefused | countsElements, run: (*executor).xlen},
		{op: OpXRange, name: "xrange", level: collectionLevel, class: classRead, flags: FlagReverse, least: 3, most: 3, key: streamKey, run: (*executor).xrange},
		{op: OpXRead, name: "xread", level: collectionLevel, class: classRead, least: 2, most: unbounded, step: 2, flags: FlagLastEntry, needs: flagNeeds(FlagLastEntry, 5),
			wait: waitForEntries, run: (*executor).xread},
	})
}

func (ex *executor) xlen(_ *Command, it *item, dst []byte) []byte {
	if it == nil {
		return appendInt(dst, 0)
	}
	return appendInt(dst, int64(it.Stream().Length))
}

// Redis's words.
const (
	errStreamID  = "ERR Invalid stream ID specified as stream command argument"
	errSmallerID = "ERR The ID specified in XADD is equal or smaller than the target stream top item"
	errNoKey     = "ERR no such key"
)

// nextID is the name of an entry that comes: as text says, or as the time does. fault is an error reply.
func (ex *executor) nextID(last stream.ID, text []byte) (id stream.ID, fault string) {
	if last == stream.MaxID {
		return id, "ERR The stream has exhausted the last possible ID, unable to add more items"
	}
	if string(text) == "*" {
		if id.MS = uint64(ex.st.wallMillis()); id.MS <= last.MS {
			id, _ = last.Next()
		}
		return id, ""
	}
	if ms, open := openID(text); open {
		id, ok := stream.ParseID(ms, 0)
		if !ok {
			return id, errStreamID
		}
		if id.MS == last.MS {
			id.Seq = last.Seq + 1
		}
		if !last.Less(id) {
			return id, errSmallerID
		}
		return id, ""
	}
	id, ok := stream.ParseID(text, 0)
	switch {
	case !ok:
		return id, errStreamID
	case !last.Less(id):
		return id, errSmallerID
	}
	return id, ""
}

// StreamIDText tells whether OpXAdd takes the text as an id.
func StreamIDText(text []byte) bool {
	ms, _ := openID(text)
	_, ok := stream.ParseID(ms, 0)
	return ok
}

// openID cuts the star off an id whose number is left to us.
func openID(text []byte) (ms []byte, open bool) {
	n := len(text)
	if n < 2 || n > stream.MaxIDBytes || string(text[n-2:]) != "-*" {
		return text, false
	}
	return text[:n-2], true
}

// trimOf reads what OpXAdd and OpXTrim say of trimming.
func trimOf(c *Command, bound []byte) (t stream.Trim, ok bool) {
	t = stream.Trim{Whole: c.Flags&FlagWhole != 0, Limit: int64(c.Seq), References: referencesOf(c.Flags)}
	switch c.Flags & (FlagMaxLen | FlagMinID) {
	case 0:
		return t, true
	case FlagMaxLen:
		t.By = stream.ByMaxLen
		t.Len, ok = codec.ParseInteger(bound)
		return t, ok && t.Len >= 0 && t.Limit >= 0
	case FlagMinID:
		t.By = stream.ByMinID
		t.From, ok = stream.ParseID(bound, 0)
		return t, ok && t.Limit >= 0
	}
	return t, false
}

// editStream is edit for a stream, which f may make. Without an event nobody is told who looks at values alone.
func (ex *executor) editStream(it *item, key []byte, event string, f func(s *stream.Stream)) *item {
	return ex.st.Edit(it, key, collection.KindStream, event, store.OfStreams, func(c *collection.Content) {
		if c.Large == nil {
			c.Large = stream.New()
		}
		f(c.Large.(*stream.Stream))
	})
}

func (ex *executor) xadd(c *Command, it *item, dst []byte) []byte {
	pairs := c.Args[3:]
	t, ok := trimOf(c, c.Args[2])
	if len(pairs)%2 != 0 || !ok {
		return appendError(dst, "ERR wrong number of arguments for 'xadd' command")
	}
	if it == nil && c.Flags&FlagLook != 0 {
		return appendNil(dst)
	}
	var last stream.ID
	if it != nil {
		last = it.Stream().Last
	}
	id, fault := ex.nextID(last, c.Args[1])
	if fault != "" {
		return appendError(dst, fault)
	}
	if dst, bad := ex.elementTooLarge(it, c.Args[0], pairs, dst); bad {
		return dst
	}
	gone := int64(0)
	it = ex.editStream(it, c.Args[0], "xadd", func(s *stream.Stream) {
		s.Add(id, pairs)
		gone = s.Trim(&t)
	})
	if gone > 0 {
		ex.st.noted(it, "xtrim", store.OfStreams)
	}
	return appendID(dst, id)
}

func (ex *executor) xtrim(c *Command, it *item, dst []byte) []byte {
	t, ok := trimOf(c, c.Args[1])
	if !ok || t.By == 0 {
		return appendError(dst, "ERR syntax error")
	}
	if it == nil || !t.Changes(it.Stream()) {
		return appendInt(dst, 0)
	}
	gone := int64(0)
	ex.editStream(it, c.Args[0], "xtrim", func(s *stream.Stream) { gone = s.Trim(&t) })
	return appendInt(dst, gone)
}

// streamIDs reads all of them, or none.
func streamIDs(args [][]byte) (ids []stream.ID, ok bool) {
	ids = make([]stream.ID, len(args))
	for i, a := range args {
		if ids[i], ok = stream.ParseID(a, 0); !ok {
			return nil, false
		}
	}
	return ids, true
}

func (ex *executor) xdel(c *Command, it *item, dst []byte) []byte {
	if it == nil {
		return appendInt(dst, 0)
	}
	ids, ok := streamIDs(c.Args[1:])
	if !ok {
		return appendError(dst, errStreamID)
	}
	for len(ids) > 0 {
		if _, _, there := it.Stream().Find(ids[0]); there {
			break
		}
		ids = ids[1:]
	}
	if len(ids) == 0 {
		return appendInt(dst, 0)
	}
	gone := int64(0)
	ex.editStream(it, c.Args[0], "xdel", func(s *stream.Stream) {
		for _, id := range ids {
			if s.Remove(id) {
				gone++
			}
		}
	})
	return appendInt(dst, gone)
}

func (ex *executor) xrange(c *Command, it *item, dst []byte) []byte {
	from, ok := stream.ParseID(c.Args[1], 0)
	to, fine := stream.ParseID(c.Args[2], 0)
	switch {
	case !ok || !fine:
		return appendError(dst, errStreamID)
	case it == nil:
		return appendArray(dst, 0)
	case c.Num == 0:
		return appendNil(dst)
	}
	p := ex.newPage(c.Num)
	take := func(e stream.Entry) bool {
		if e.Less(from) || to.Less(e.ID) {
			return false
		}
		return p.add(e)
	}
	if c.Flags&FlagReverse != 0 {
		p.fill(func() { it.Stream().Descend(to, take) })
	} else {
		p.fill(func() { it.Stream().Ascend(from, take) })
	}
	if p.full {
		return ex.refuse(dst, "ERR these entries are more than %d bytes; use COUNT", ex.maxReply())
	}
	return p.append(dst)
}

// page is a list of entries whose length is known in the end.
type page struct {
	b     []byte
	n     int64
	count int64 // at most; below 1 there is no limit
	most  int   // bytes
	full  bool  // one more would not have fitted

	trailing int  // bytes that the caller will append to a large page
	sizing   bool // in the first walk of fill
	skipped  int  // estimated bytes that this walk left out
	expected int  // entries, in the second walk
}

func (ex *executor) newPage(count int64) *page { return &page{count: count, most: ex.maxReply()} }

// fill calls walk, which adds the entries. If they turn out to be large, the first call only measures
// them, and a second one writes them into a buffer of that size. So walk must be repeatable.
func (p *page) fill(walk func()) {
	p.sizing = true
	walk()
	if p.sizing = false; p.skipped > 0 {
		const enclosing = 1 << 10 // for the rest of the reply, see joined
		*p = page{b: make([]byte, 0, len(p.b)+p.skipped+p.trailing+enclosing), count: p.count, most: p.most, expected: int(p.n)}
		walk()
	}
}

// measuring reports whether entries are to be passed to skip instead of being written.
func (p *page) measuring() bool { return p.sizing && len(p.b) >= largeResultBytes }

// skip counts an entry with so many bytes apart from its ID, and reports whether there may be more.
func (p *page) skip(bytes int) bool {
	const idBytes = 26 // of a generated ID, with the array headers
	p.skipped += idBytes + bytes
	p.n++
	return p.n != p.count && p.skipped < p.most
}

// add adds an entry and tells whether there may be more.
func (p *page) add(e stream.Entry) bool {
	if p.measuring() {
		return p.skip(e.Size() + 2*e.Pairs)
	}
	if p.full = p.n > 0 && len(p.b)+e.Size() > p.most; p.full {
		return false
	}
	p.b = appendEntry(p.b, &e)
	p.n++
	return p.n != p.count
}

func (p *page) append(dst []byte) []byte { return joined(appendArray(dst, int(p.n)), p.b) }

// xread answers keys, each followed by its entries. More than a reply can have stay for the next time.
func (ex *executor) xread(c *Command, _ *item, dst []byte) []byte {
	n := len(c.Args) / 2
	streams, after := make([]*stream.Stream, n), make([]stream.ID, n)
	for i := range n {
		it, live := ex.findCounted(c.Args[i])
		if live && it.Kind() != collection.KindStream {
			return appendError(dst, errWrongType)
		}
		if live {
			streams[i] = it.Stream()
		}
		var ok bool
		switch text := c.Args[n+i]; {
		case string(text) == "$":
			if after[i] = stream.MaxID; live {
				after[i] = streams[i].Last
			}
		case string(text) == "+" && c.Flags&FlagLastEntry != 0:
			if live {
				after[i] = beforeLastEntry(streams[i])
			}
		case string(text) == ">":
			return appendError(dst, "ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.")
		default:
			if after[i], ok = stream.ParseID(text, 0); !ok {
				return appendError(dst, errStreamID)
			}
		}
	}
	found, parts, room := 0, [][]byte(nil), ex.maxReply()
	for i, s := range streams {
		from, more := after[i].Next()
		if s == nil || !more || room <= 0 {
			continue
		}
		p := &page{count: c.Num, most: room}
		p.fill(func() { s.Ascend(from, p.add) })
		if p.n > 0 {
			found++
			head := appendArray(appendBytes(nil, c.Args[i]), int(p.n))
			parts = append(parts, head, p.b)
			room -= len(head) + len(p.b)
		}
	}
	if found == 0 {
		return appendNil(dst)
	}
	if found == 1 {
		return joined(append(appendArray(dst, 2), parts[0]...), parts[1])
	}
	dst = appendArray(reserve(dst, int64(ex.maxReply()-room)), 2*found)
	for _, part := range parts {
		dst = append(dst, part...)
	}
	return dst
}

func appendCount(dst []byte, n int) []byte { return appendBytes(dst, strconv.Itoa(n)) }

// appendID appends it as a result.
func appendID(dst []byte, id stream.ID) []byte {
	var room [48]byte
	return appendBytes(dst, id.Append(room[:0]))
}

// appendEntry appends a stream entry as a result: its ID, then fields and values.
func appendEntry(dst []byte, e *stream.Entry) []byte {
	dst = appendArray(appendID(appendArray(dst, 2), e.ID), 2*e.Pairs)
	for name, value := range e.Fields {
		dst = appendBytes(appendBytes(dst, name), value)
	}
	return dst
}

// beforeLastEntry returns the ID after which a read starts with the last entry.
func beforeLastEntry(s *stream.Stream) stream.ID {
	last, ok := s.Edge(true)
	if !ok {
		return s.Last
	}
	id, _ := last.Before()
	return id
}

var undoXDel = &undoRule{positions: perArgument, innerChunks: true, deferral: &deferral{count: countXDel, elements: true, named: true}}

func countXDel(d *store.DeferredRemoval, c *Command, it *item) (n int64, valid bool) {
	before := len(d.Names)
	ids, valid := streamIDs(c.Args[1:])
	for _, id := range ids {
		if _, _, there := it.Stream().Find(id); there {
			d.Names[id.String()] = struct{}{}
		}
	}
	return int64(len(d.Names) - before), valid
}
