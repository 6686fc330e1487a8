package statemachine

import (
	"github.com/raftkv/raftkv/statemachine/internal/collection"
	"github.com/raftkv/raftkv/statemachine/internal/stream"
)

// Operations that remove stream entries with regard to consumer groups. Each takes FlagDelRef or FlagAcked.
const (
	OpXDelEx    Op = 181 // (key, id...): a number per ID
	OpXAckDel   Op = 182 // (key, group, id...): a number per ID
	OpXAddRefs  Op = 183 // as OpXAdd
	OpXTrimRefs Op = 184 // as OpXTrim
)

// Without one of these flags a removed entry stays pending, which Redis calls KEEPREF.
const (
	FlagDelRef Flags = 1 << 8 // also remove the entry from the pending entries of all groups
	FlagAcked  Flags = 1 << 9 // remove it only if all groups have read and acknowledged it
)

// The numbers that Redis answers for an ID.
const (
	entryMissing    = -1
	entryDeleted    = 1
	entryReferenced = 2
)

func init() {
	const refs, trims = FlagDelRef | FlagAcked, FlagMaxLen | FlagMinID | FlagWhole
	undoDelete := &undoRule{positions: deletedReferences, innerChunks: true}
	register([]operation{
		{op: OpXDelEx, name: "xdelex", level: 6, class: classWrite, flags: refs, least: 2, most: unbounded, key: streamKey, frees: true,
			edits: firstKey, growth: addsNothing, undo: undoDelete, run: (*executor).xdelEx},
		{op: OpXAckDel, name: "xackdel", level: 6, class: classWrite, flags: refs, least: 3, most: unbounded, key: streamKey, frees: true,
			edits: firstKey, growth: addsNothing, undo: undoDelete, run: (*executor).xackDel},
		{op: OpXAddRefs, name: "xadd", level: 6, class: classWrite, flags: refs | trims | FlagLook, least: 5, most: unbounded, key: streamKey,
			edits: firstKey, growth: addsArguments, undo: undoTrim(2), run: (*executor).xaddRefs},
		{op: OpXTrimRefs, name: "xtrim", level: 6, class: classWrite, flags: refs | trims, least: 2, most: 2, key: streamKey, frees: true,
			edits: firstKey, growth: addsNothing, undo: undoTrim(1), run: (*executor).xtrimRefs},
	})
}

func referencesOf(f Flags) stream.References {
	switch {
	case f&FlagAcked != 0:
		return stream.Acked
	case f&FlagDelRef != 0:
		return stream.DelRef
	}
	return stream.KeepRef
}

// deletedReferences bounds the entries and pending entries that XDELEX or XACKDEL removes.
func deletedReferences(c *Command, it *item) int64 {
	ids := perArgument(c, it)
	if it.Kind() != collection.KindStream {
		return ids
	}
	groups := int64(1)
	if referencesOf(c.Flags) == stream.DelRef {
		groups = int64(it.Stream().GroupCount())
	}
	return ids + min(ids*groups, int64(it.Stream().Rows()))
}

// undoTrim returns the rule of a trim whose bound is this argument.
func undoTrim(bound int) *undoRule {
	return &undoRule{innerChunks: true, positions: func(c *Command, it *item) int64 {
		t, ok := trimOf(c, c.Args[bound])
		if !ok || t.By == 0 || it.Kind() != collection.KindStream {
			return 0
		}
		t.Len = max(t.Len-1, 0) // XADD adds an entry first
		p := t.Plan(it.Stream(), defaultElements)
		if p.Steps > defaultElements {
			return p.Steps
		}
		return p.Changes
	}}
}

func (ex *executor) xdelEx(c *Command, it *item, dst []byte) []byte {
	return ex.deleteEntries(c, it, nil, c.Args[1:], dst)
}

func (ex *executor) xackDel(c *Command, it *item, dst []byte) []byte {
	if it != nil {
		if _, there := it.Stream().Group(c.Args[1]); !there {
			it = nil
		}
	}
	return ex.deleteEntries(c, it, &c.Args[1], c.Args[2:], dst)
}

// deleteEntries removes entries. With the name of a group it removes only those that it acknowledges there.
func (ex *executor) deleteEntries(c *Command, it *item, group *[]byte, args [][]byte, dst []byte) []byte {
	if it == nil {
		dst = appendArray(dst, len(args))
		for range args {
			dst = appendInt(dst, entryMissing)
		}
		return dst
	}
	ids, ok := streamIDs(args)
	if !ok {
		return appendError(dst, errStreamID)
	}
	d := deletion{references: referencesOf(c.Flags)}
	if d.references != stream.KeepRef {
		if fault := ex.goThrough(int64(len(ids)) * int64(it.Stream().GroupCount())); fault != "" {
			return appendError(dst, fault)
		}
		d.read = it.Stream().ReadByAll()
	}
	if group != nil {
		d.group, _ = it.Stream().Group(*group)
	}
	changes, removes := false, false
	for i := 0; i < len(ids) && !removes; i++ {
		_, acks, remove := d.decide(it.Stream(), ids[i])
		changes, removes = changes || acks, remove
	}
	dst = appendArray(dst, len(ids))
	run := func(s *stream.Stream) {
		for _, id := range ids {
			dst = appendInt(dst, d.apply(s, id))
		}
	}
	switch {
	case removes:
		ex.editStream(it, c.Args[0], "xdel", run)
	case changes:
		ex.editGroups(it, c.Args[0], "", run)
	default:
		run(it.Stream())
	}
	return dst
}

// deletion holds the options of an XDELEX or XACKDEL.
type deletion struct {
	references stream.References
	group      stream.Group // of XACKDEL; else its number is 0
	read       stream.ID    // by all groups
}

// decide returns the answer for an ID, and whether the command removes pending entries and the entry itself.
func (d *deletion) decide(s *stream.Stream, id stream.ID) (answer int64, acks, removes bool) {
	if d.group.Number != 0 {
		if _, acks = s.Delivery(d.group.Number, id); !acks {
			return entryMissing, false, false
		}
	}
	if d.references == stream.Acked && (d.read.Less(id) || s.PendingElsewhere(id, d.group.Number)) {
		return entryReferenced, acks, false
	}
	if _, _, removes = s.Find(id); removes || acks {
		return entryDeleted, acks, removes
	}
	return entryMissing, d.references == stream.DelRef && s.PendingElsewhere(id, 0), false
}

func (d *deletion) apply(s *stream.Stream, id stream.ID) (answer int64) {
	answer, acks, removes := d.decide(s, id)
	switch {
	case d.references == stream.DelRef && (acks || removes):
		s.AckEverywhere(id)
	case acks:
		s.Ack(&d.group, id)
	}
	if removes {
		s.Remove(id)
	}
	return answer
}

// planTrim charges the work of a trim, which grows with the groups and the pending entries that it passes.
func (ex *executor) planTrim(t *stream.Trim, it *item) (entries int64, fault string) {
	if it == nil || t.By == 0 {
		return 0, ""
	}
	p := t.Plan(it.Stream(), ex.st.budget().elements)
	return p.Entries, ex.goThrough(p.Steps)
}

func (ex *executor) xaddRefs(c *Command, it *item, dst []byte) []byte {
	if t, ok := trimOf(c, c.Args[2]); ok {
		t.Len = max(t.Len-1, 0) // the new entry is not there yet
		if _, fault := ex.planTrim(&t, it); fault != "" {
			return appendError(dst, fault)
		}
	}
	return ex.xadd(c, it, dst)
}

func (ex *executor) xtrimRefs(c *Command, it *item, dst []byte) []byte {
	t, ok := trimOf(c, c.Args[1])
	if !ok || t.By == 0 || t.References == stream.KeepRef {
		return appendError(dst, errSyntax)
	}
	gone, fault := ex.planTrim(&t, it)
	if fault != "" {
		return appendError(dst, fault)
	}
	if gone > 0 {
		ex.editStream(it, c.Args[0], "xtrim", func(s *stream.Stream) { s.Trim(&t) })
	}
	return appendInt(dst, gone)
}
