package statemachine

import (
	"fmt"

	"github.com/raftkv/raftkv/statemachine/internal/collection"
)

// A script's effects are applied in place, so only its view has to copy what a removal changes. If that needs
// too much memory, the view defers the removal: it computes the reply, records the command in the effects
// and leaves the elements where they are. The key's existence, type, TTL and version stay exact.
// state.find and state.current report each later lookup of the key, and View.dispatch refuses commands that need its elements.

// deferredNameBytes estimates an entry of deferredRemoval.names, without the name.
const deferredNameBytes = 64

// deferredRemoval describes the elements that an item of a view still holds although a script removed them.
type deferredRemoval struct {
	elements int64
	names    map[string]struct{} // nil if the elements were not removed by name
}

// removesByName reports whether a command lists the elements that it removes.
func (c *Command) removesByName() bool {
	return c.Op == OpZRem || c.Op == OpHDel || c.Op == OpSRem || c.Op == OpXDel || c.Op == OpXAck
}

// planDeferral decides whether a view defers a command. If so, it replaces the command's copies
// in the estimate, which was at before, with the memory for its names.
func (u *undoCost) planDeferral(s *state, c *Command, tooLarge bool, before int64) {
	if !c.removesByName() && c.Op != OpZRemRange && c.Op != OpLRem {
		return
	}
	if u.deferring = tooLarge || s.deferred != nil && s.deferred[s.keys.get(c.Args[0])] != nil; !u.deferring {
		return
	}
	if s.deferred == nil {
		s.deferred = make(map[*item]*deferredRemoval)
	}
	delete(u.shared, keyInDB{s.number, string(c.Args[0])})
	if u.copied = before; c.removesByName() {
		u.copied += int64(len(c.Args)-1)*deferredNameBytes + int64(EncodedSize(*c))
	}
}

// noteLookup records that the running command looked up an item with a deferred removal.
func (s *state) noteLookup(it *item) {
	if s.deferred != nil && s.deferred[it] != nil {
		s.stale = s.deferred[it]
	}
}

// deferRemoval replaces the handler of a removal from an existing key of the right type.
func (m *Machine) deferRemoval(c *Command, it *item, dst []byte) []byte {
	s, d := m.st, m.st.deferred[it]
	first := d == nil
	if first {
		d = new(deferredRemoval)
	} else if d.names == nil || !c.removesByName() {
		return appendNil(dst) // View.dispatch refuses it
	}
	s.stale = nil
	n, valid := d.count(c, it)
	if !valid || first && n == 0 {
		return c.Op.info().run(m, c, it, dst) // changes nothing
	}
	if c.Op != OpXAck {
		d.elements += n
	}
	switch {
	case n == 0:
	case it.kind() != collection.KindStream && d.elements == it.length():
		s.emptied(it, "", ofAny)
	default:
		s.deferred[it] = d
		s.reschedule(it, it.deadline) // sets the version
		s.noted(it, "", ofAny)
	}
	return appendInt(dst, n)
}

// length returns the number of elements of a list, set, sorted set or hash.
func (it *item) length() int64 {
	switch it.kind() {
	case collection.KindList:
		return int64(it.list().Len())
	case collection.KindSet:
		return int64(it.set().Len())
	}
	return int64(it.dict().Len())
}

// count returns how many elements a command removes, and adds their names to d. It reports false
// if the command's handler would return before it looks at any element.
func (d *deferredRemoval) count(c *Command, it *item) (n int64, valid bool) {
	switch c.Op {
	case OpZRemRange:
		z := it.zset()
		from, to, fault := c.zspan(&z, c.Args[1:])
		return int64(to - from), fault == ""
	case OpLRem:
		return countEqual(it.list(), c.Args[1], c.Num), true
	}
	if d.names == nil {
		d.names = make(map[string]struct{})
	}
	before := len(d.names)
	switch c.Op {
	case OpXDel:
		ids, ok := streamIDs(c.Args[1:])
		for _, id := range ids {
			if _, _, there := it.stream().Find(id); there {
				d.names[id.String()] = struct{}{}
			}
		}
		valid = ok
	case OpXAck:
		g, known := it.stream().Group(c.Args[1])
		ids, ok := streamIDs(c.Args[2:])
		for _, id := range ids {
			if _, there := it.stream().Delivery(g.Number, id); there && known {
				d.names[fmt.Sprint(g.Number, " ", id)] = struct{}{}
			}
		}
		valid = ok
	default:
		has := func(name []byte) bool { _, there := it.dict().Get(name); return there }
		if c.Op == OpSRem {
			has = it.set().Has
		}
		for _, name := range c.Args[1:] {
			if has(name) {
				d.names[string(name)] = struct{}{}
			}
		}
		valid = true
	}
	return int64(len(d.names) - before), valid
}

// dispatch runs a command of a script. It refuses one whose result may depend on a deferred removal.
func (v *View) dispatch(c *Command, dst []byte) []byte {
	m, from := v.m, len(dst)
	dst = m.dispatch(c, dst)
	d := m.st.stale
	if m.st.stale, m.admission.undo.deferring = nil, false; d == nil {
		return dst
	}
	switch c.Op {
	case OpExists, OpTTL, OpDeadline, OpExpire, OpPersist, OpDel, OpRandomKey:
		return dst
	case OpZCard, OpHLen, OpSCard, OpLLen, OpXLen:
		if res, _ := DecodeResult(dst[from:]); res.Kind == ResultInt {
			return appendInt(dst[:from], res.Int-d.elements)
		}
		return dst
	}
	return appendError(dst[:from], m.refuseUndo())
}
