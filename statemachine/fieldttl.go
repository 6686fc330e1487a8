package statemachine

import (
	"slices"

	"github.com/raftkv/raftkv/statemachine/internal/collection"
	"github.com/raftkv/raftkv/statemachine/internal/store"
)

// Operations on the TTLs of hash fields. Each answers one number per field.
const (
	OpHExpire  Op = 132 // (key, field...); flags and num as OpExpire's
	OpHPersist Op = 133 // (key, field...)
	OpHTTL     Op = 101 // (key, field...): milliseconds to live, or with FlagAt since the Unix epoch
)

// The numbers that Redis answers for a field.
const (
	fieldMissing   = -2
	fieldHasNoTTL  = -1
	fieldUnchanged = 0
	fieldChanged   = 1
	fieldDeleted   = 2
)

// maxFieldExpiry is the latest expiry that Redis accepts for a field, in Unix milliseconds.
const maxFieldExpiry = 1<<46 - 1

func init() {
	register([]operation{
		{op: OpHExpire, name: "hexpire", level: 5, class: classWrite, flags: FlagIn | FlagAt | FlagNX | FlagXX | FlagGT | FlagLT, least: 2, most: unbounded, key: hashKey,
			edits: firstKey, growth: addsTTLs(always(checkLimit), 1), undo: undoArguments, run: (*executor).hexpire},
		{op: OpHPersist, name: "hpersist", level: 5, class: classWrite, least: 2, most: unbounded, key: hashKey, frees: true,
			edits: firstKey, growth: addsNothing, undo: undoArguments, run: (*executor).hpersist},
		{op: OpHTTL, name: "hpttl", level: 5, class: classRead, flags: FlagAt, least: 2, most: unbounded, key: hashKey, run: (*executor).httl},
	})
}

// addsTTLs returns the rule of a write that may give a TTL to each of its fields, which are step arguments apart.
func addsTTLs(check func(*Command) memoryCheck, step int) *growthRule {
	ttls := func(c *Command) (n int64) {
		const excess = 16 // of a TTL's entries in two indexes, over store.FieldFootprint
		for i := 1; i < len(c.Args) && c.Flags&(FlagIn|FlagAt) != 0; i += step {
			if n += excess; step > 1 { // the name is stored as a field, too
				n += store.DataFootprint(collection.KindHash, int64(len(c.Args[i])))
			}
		}
		return n
	}
	return &growthRule{check: check, beyond: ttls, bytes: func(s *state, c *Command) int64 {
		if s.level < growthLevel {
			return argumentsAsFields(s, c)
		}
		return argumentsAsFields(s, c) + ttls(c)
	}}
}

// fieldDeadline is requestedDeadline for hash fields. passed reports a deadline that deletes them.
func (s *state) fieldDeadline(c *Command) (deadline int64, passed bool, fault string) {
	deadline, passed, fault = s.requestedDeadline(c)
	if fault == "" && s.toWall(deadline) > maxFieldExpiry {
		fault = errExpire
	}
	return deadline, passed || deadline <= s.NowMillis(), fault
}

func (ex *executor) hexpire(c *Command, it *item, dst []byte) []byte {
	deadline, passed, fault := ex.st.fieldDeadline(c)
	if fault != "" {
		return appendError(dst, fault)
	}
	event, success := "hexpire", int64(fieldChanged)
	if passed {
		event, success = "hdel", fieldDeleted
	}
	return ex.setFieldTTLs(c, it, deadline, event, dst, func(old int64) int64 {
		if !allowsDeadline(c.Flags, old, deadline) {
			return fieldUnchanged
		}
		return success
	})
}

func (ex *executor) hpersist(c *Command, it *item, dst []byte) []byte {
	return ex.setFieldTTLs(c, it, 0, "hpersist", dst, func(old int64) int64 {
		if old == 0 {
			return fieldHasNoTTL
		}
		return fieldChanged
	})
}

// setFieldTTLs answers decide(old deadline) for each field of c and acts on it. If no field changes, neither does the key's version.
func (ex *executor) setFieldTTLs(c *Command, it *item, deadline int64, event string, dst []byte, decide func(old int64) int64) []byte {
	outcome := func(d collection.Dict, name []byte) int64 {
		if _, there := d.Get(name); !there {
			return fieldMissing
		}
		return decide(d.Deadline(name))
	}
	names := c.Args[1:]
	dst = appendArray(dst, len(names))
	run := func(x *collection.Content) {
		d := collection.Dict{Content: x}
		for _, name := range names {
			n := outcome(d, name)
			switch n {
			case fieldChanged:
				d.SetDeadline(name, deadline)
			case fieldDeleted:
				d.Remove(name)
			}
			dst = appendInt(dst, n)
		}
	}
	if d := it.Dict(); slices.ContainsFunc(names, func(name []byte) bool { return outcome(d, name) >= fieldChanged }) {
		ex.st.Edit(it, c.Args[0], collection.KindHash, event, store.OfHashes, run)
	} else {
		run(d.Content)
	}
	return dst
}

func (ex *executor) httl(c *Command, it *item, dst []byte) []byte {
	d := it.Dict()
	dst = appendArray(dst, len(c.Args)-1)
	for _, name := range c.Args[1:] {
		n := int64(fieldMissing)
		if _, there := d.Get(name); there {
			n = ex.st.reportTTL(d.Deadline(name), c.Flags&FlagAt != 0)
		}
		dst = appendInt(dst, n)
	}
	return dst
}
