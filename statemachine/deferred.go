package statemachine

import (
	"github.com/raftkv/raftkv/statemachine/internal/collection"
	"github.com/raftkv/raftkv/statemachine/internal/store"
)

// Lists and streams are copied on write, in chunks, so a removal at many positions copies much of them. If that
// needs too much memory, it is deferred: it computes its reply and leaves the elements where they are.
// They go when the script's effects are applied, or in the second run of the transaction.
// The key's existence, type, TTL and version stay exact. The store reports each later
// lookup of the key, and dispatchRevocably refuses commands that need its elements.

// deferredNameBytes estimates an entry of DeferredRemoval.Names, without the name.
const deferredNameBytes = 64

// deferral describes how a removal is deferred.
type deferral struct {
	// count returns how many elements or deliveries the command removes, and adds their names to d.
	// It reports false if the handler would return before it looks at any.
	count    func(d *store.DeferredRemoval, c *Command, it *item) (n int64, valid bool)
	elements bool // it shortens the collection
	named    bool // it names what it removes from a stream, so that another removal may follow
}

// planDeferral decides whether a command is deferred. If so, it replaces the command's copies
// in the estimate, which was at before, with the memory for its names.
func (u *undoCost) planDeferral(s *state, c *Command, tooLarge bool, before int64) {
	rule := c.Op.info().undo.deferral
	if rule == nil {
		return
	}
	u.deferring = tooLarge || s.Deferring() && s.Deferred(s.Get(c.Args[0])) != nil
	if !u.deferring {
		return
	}
	s.StartDeferring()
	if s.InTransaction() {
		s.held.drop()
	}
	delete(u.shared, keyInDB{s.selected(), string(c.Args[0])})
	u.copied = before
	if rule.named {
		u.copied += int64(len(c.Args)-1)*deferredNameBytes + int64(EncodedSize(*c))
	}
}

// deferRemoval replaces the handler of a removal from an existing key of the right type.
func (ex *executor) deferRemoval(c *Command, it *item, dst []byte) []byte {
	s, d, rule := ex.st, ex.st.Deferred(it), c.Op.info().undo.deferral
	first := d == nil
	if first {
		d = &store.DeferredRemoval{Names: make(map[string]struct{})}
	} else if !rule.named {
		return appendNil(dst) // dispatchRevocably refuses it
	}
	s.TakeStale() // its own lookup
	n, valid := rule.count(d, c, it)
	if !valid || first && n == 0 {
		return c.Op.info().run(ex, c, it, dst) // changes nothing
	}
	if rule.elements {
		d.Elements += n
	}
	switch {
	case n == 0:
	case it.Kind() == collection.KindList && d.Elements == int64(it.List().Len()):
		s.RemoveEmptied(it, "", store.OfAny)
	default:
		s.Defer(it, d)
	}
	return appendInt(dst, n)
}

func countLRem(_ *store.DeferredRemoval, c *Command, it *item) (n int64, valid bool) {
	return countEqual(it.List(), c.Args[1], c.Num), true
}

// dispatchRevocably runs a command of a transaction or script. It refuses one whose result may depend on a deferred removal.
func (m *Machine) dispatchRevocably(c *Command, dst []byte) []byte {
	from := len(dst)
	dst = m.dispatch(c, dst)
	m.admission.undo.deferring = false
	d := m.st.TakeStale()
	if d == nil {
		return dst
	}
	switch o := c.Op.info(); {
	case o.has(ignoresElements):
		return dst
	case o.has(countsElements):
		if res, _ := DecodeResult(dst[from:]); res.Kind == ResultInt {
			return appendInt(dst[:from], res.Int-d.Elements)
		}
		return dst
	}
	return appendError(dst[:from], m.refuseUndo())
}
