package statemachine

import (
	"fmt"

	"github.com/raftkv/raftkv/statemachine/internal/collection"
)

// Lists and streams are copied on write, in chunks, so a removal at many positions copies much of them. If that
// needs too much memory, it is deferred: it computes its reply and leaves the elements where they are.
// They go when the script's effects are applied, or in the second run of the transaction.
// The key's existence, type, TTL and version stay exact. state.find and state.current report each later
// lookup of the key, and dispatchRevocably refuses commands that need its elements.

// deferredNameBytes estimates an entry of deferredRemoval.names, without the name.
const deferredNameBytes = 64

// deferral describes how a removal is deferred.
type deferral struct {
	// count returns how many elements or deliveries the command removes, and adds their names to d.
	// It reports false if the handler would return before it looks at any.
	count    func(d *deferredRemoval, c *Command, it *item) (n int64, valid bool)
	elements bool // it shortens the collection
	named    bool // it names what it removes from a stream, so that another removal may follow
}

// deferredRemoval describes the elements that an item still holds although a transaction or script removed them.
type deferredRemoval struct {
	elements int64
	names    map[string]struct{} // of the entries and deliveries of a stream
}

// planDeferral decides whether a command is deferred. If so, it replaces the command's copies
// in the estimate, which was at before, with the memory for its names.
func (u *undoCost) planDeferral(s *state, c *Command, tooLarge bool, before int64) {
	rule := c.Op.info().undo.deferral
	if rule == nil {
		return
	}
	if u.deferring = tooLarge || s.deferred != nil && s.deferred[s.keys.get(c.Args[0])] != nil; !u.deferring {
		return
	}
	if s.deferred == nil {
		s.deferred = make(map[*item]*deferredRemoval)
	}
	if s.journal.open {
		s.journal.dropChanges()
	}
	delete(u.shared, keyInDB{s.number, string(c.Args[0])})
	u.copied = before
	if rule.named {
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
	s, d, rule := m.st, m.st.deferred[it], c.Op.info().undo.deferral
	first := d == nil
	if first {
		d = &deferredRemoval{names: make(map[string]struct{})}
	} else if !rule.named {
		return appendNil(dst) // dispatchRevocably refuses it
	}
	s.stale = nil
	n, valid := rule.count(d, c, it)
	if !valid || first && n == 0 {
		return c.Op.info().run(m, c, it, dst) // changes nothing
	}
	if rule.elements {
		d.elements += n
	}
	switch {
	case n == 0:
	case it.kind() == collection.KindList && d.elements == int64(it.list().Len()):
		s.emptied(it, "", ofAny)
	default:
		s.deferred[it] = d
		s.reschedule(it, it.deadline) // sets the version
		s.noted(it, "", ofAny)
	}
	return appendInt(dst, n)
}

func countLRem(_ *deferredRemoval, c *Command, it *item) (n int64, valid bool) {
	return countEqual(it.list(), c.Args[1], c.Num), true
}

func countXDel(d *deferredRemoval, c *Command, it *item) (n int64, valid bool) {
	before := len(d.names)
	ids, valid := streamIDs(c.Args[1:])
	for _, id := range ids {
		if _, _, there := it.stream().Find(id); there {
			d.names[id.String()] = struct{}{}
		}
	}
	return int64(len(d.names) - before), valid
}

func countXAck(d *deferredRemoval, c *Command, it *item) (n int64, valid bool) {
	g, known := it.stream().Group(c.Args[1])
	if !known {
		return 0, false
	}
	before := len(d.names)
	ids, valid := streamIDs(c.Args[2:])
	for _, id := range ids {
		if _, there := it.stream().Delivery(g.Number, id); there {
			d.names[fmt.Sprint(g.Number, " ", id)] = struct{}{}
		}
	}
	return int64(len(d.names) - before), valid
}

// dispatchRevocably runs a command of a transaction or script. It refuses one whose result may depend on a deferred removal.
func (m *Machine) dispatchRevocably(c *Command, dst []byte) []byte {
	from := len(dst)
	dst = m.dispatch(c, dst)
	d := m.st.stale
	if m.st.stale, m.admission.undo.deferring = nil, false; d == nil {
		return dst
	}
	switch o := c.Op.info(); {
	case o.has(ignoresElements):
		return dst
	case o.has(countsElements):
		if res, _ := DecodeResult(dst[from:]); res.Kind == ResultInt {
			return appendInt(dst[:from], res.Int-d.elements)
		}
		return dst
	}
	return appendError(dst[:from], m.refuseUndo())
}
