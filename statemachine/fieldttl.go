package statemachine

import (
	"slices"

	"github.com/raftkv/raftkv/statemachine/internal/codec"
	"github.com/raftkv/raftkv/statemachine/internal/collection"
)

// Handlers never see an expired hash field. Each entry sweeps a bounded number of hashes; for a hash
// that is not swept yet, state.find returns a copy without them and state.current removes them first.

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
			edits: firstKey, growth: addsArguments, undo: undoArguments, run: (*Machine).hexpire},
		{op: OpHPersist, name: "hpersist", level: 5, class: classWrite, least: 2, most: unbounded, key: hashKey, frees: true,
			edits: firstKey, growth: addsNothing, undo: undoArguments, run: (*Machine).hpersist},
		{op: OpHTTL, name: "hpttl", level: 5, class: classRead, flags: FlagAt, least: 2, most: unbounded, key: hashKey, run: (*Machine).httl},
	})
}

func (m *Machine) hexpire(c *Command, it *item, dst []byte) []byte {
	s := m.st
	deadline, passed, fault := s.requestedDeadline(c)
	if fault == "" && s.toWall(deadline) > maxFieldExpiry {
		fault = errExpire
	}
	if fault != "" {
		return appendError(dst, fault)
	}
	event, success := "hexpire", int64(fieldChanged)
	if passed || deadline <= s.nowMillis() {
		event, success = "hdel", fieldDeleted
	}
	return m.setFieldTTLs(c, it, deadline, event, dst, func(old int64) int64 {
		if !allowsDeadline(c.Flags, old, deadline) {
			return fieldUnchanged
		}
		return success
	})
}

func (m *Machine) hpersist(c *Command, it *item, dst []byte) []byte {
	return m.setFieldTTLs(c, it, 0, "hpersist", dst, func(old int64) int64 {
		if old == 0 {
			return fieldHasNoTTL
		}
		return fieldChanged
	})
}

// setFieldTTLs answers decide(old deadline) for each field of c and acts on it. If no field changes, neither does the key's version.
func (m *Machine) setFieldTTLs(c *Command, it *item, deadline int64, event string, dst []byte, decide func(old int64) int64) []byte {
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
	if d := it.dict(); slices.ContainsFunc(names, func(name []byte) bool { return outcome(d, name) >= fieldChanged }) {
		m.st.edit(it, c.Args[0], collection.KindHash, event, ofHashes, run)
	} else {
		run(d.Content)
	}
	return dst
}

func (m *Machine) httl(c *Command, it *item, dst []byte) []byte {
	d := it.dict()
	dst = appendArray(dst, len(c.Args)-1)
	for _, name := range c.Args[1:] {
		n := int64(fieldMissing)
		if _, there := d.Get(name); there {
			n = m.st.reportTTL(d.Deadline(name), c.Flags&FlagAt != 0)
		}
		dst = appendInt(dst, n)
	}
	return dst
}

// fieldTimer is the earliest deadline among the fields of a hash.
type fieldTimer struct {
	deadline int64
	it       *item
}

func byFieldDeadline(a, b fieldTimer) bool {
	return a.deadline < b.deadline || a.deadline == b.deadline && a.it.key() < b.it.key()
}

// fieldDeadline returns when the item's next hash field expires, or 0.
func (it *item) fieldDeadline() int64 {
	if it.kind() != collection.KindHash {
		return 0
	}
	c := it.content()
	return collection.Dict{Content: &c}.FirstDeadline()
}

// fieldsDue reports whether the item is a hash with expired fields.
func (s *state) fieldsDue(it *item) bool {
	deadline := it.fieldDeadline()
	return deadline != 0 && deadline <= s.nowMillis()
}

// expired reports whether the key, or every field of its hash, has expired.
func (s *state) expired(it *item) bool {
	return s.due(it) || s.fieldsDue(it) && it.dict().AllExpired(s.nowMillis())
}

// emptyHashes counts the hashes of ks that are not due but have only expired fields. It skips the keys in taken.
// It looks at no more hashes than one tick removes, so DBSIZE is briefly too high when more expire together.
func (s *state) emptyHashes(ks *keyspace, taken map[string]struct{}) (n int) {
	left := removePerTick
	ks.fieldTimers.Scan(func(t fieldTimer) bool {
		s.charge(visitCost)
		left--
		if _, skip := taken[t.it.key()]; !skip && !s.due(t.it) && s.expired(t.it) {
			n++
		}
		return left > 0 && t.deadline <= s.nowMillis()
	})
	return n
}

// withoutExpiredFields returns what expireFields would leave, as an item that is not stored.
func (s *state) withoutExpiredFields(it *item) (visible *item, live bool) {
	if it.dict().AllExpired(s.nowMillis()) {
		return it, false
	}
	visible = newItem(codec.BytesOf(it.key()))
	visible.setContent(it.content().Clone())
	visible.version, visible.deadline = uint64(s.applied.Index), it.deadline
	visible.dict().RemoveExpired(s.nowMillis())
	return visible, true
}

// expireFields removes the expired fields of a stored hash. It returns nil if none is left, and the work done.
func (s *state) expireFields(it *item) (left *item, work int) {
	if it.dict().AllExpired(s.nowMillis()) {
		s.emptied(it, "hexpired", ofHashes)
		return nil, 1
	}
	left = s.edit(it, codec.BytesOf(it.key()), collection.KindHash, "hexpired", ofHashes, func(x *collection.Content) {
		work = collection.Dict{Content: x}.RemoveExpired(s.nowMillis())
	})
	return left, work
}

// nextFieldExpiry returns the first hash in (deadline, database, key) order; its item is nil if no field has a TTL.
func (s *state) nextFieldExpiry() (first fieldTimer, db DB) {
	for _, ks := range s.databases {
		if t, ok := ks.fieldTimers.Min(); ok && (first.it == nil || t.deadline < first.deadline) {
			first, db = t, ks.number
		}
	}
	return first, db
}

// sweepFields removes expired fields, one hash at a time, until it has removed limit of them.
func (s *state) sweepFields(limit int) {
	for limit > 0 {
		t, db := s.nextFieldExpiry()
		if t.it == nil || t.deadline > s.nowMillis() {
			return
		}
		previous, work := s.use(db), 1
		if s.due(t.it) {
			s.expire(t.it)
		} else {
			_, work = s.expireFields(t.it)
		}
		s.use(previous)
		limit -= work
	}
}
