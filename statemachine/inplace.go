package statemachine

import "github.com/raftkv/raftkv/statemachine/internal/collection"

// A view clones the collections that a script changes, and removing 2 % of a large one then copies most of its index.
// A script that lacks the memory for this changes hashes, sets and sorted sets in place instead.
// The changes are undone when it ends, and the machine must not be queried meanwhile.

// inPlace holds the changes that a view has made to the collections of the state below it.
type inPlace struct{ edits []*collection.Edits }

// AllowInPlace lets scripts of this view change the machine temporarily, if they would otherwise be refused
// for lack of memory. The caller must not query the machine while InPlace reports true.
func (v *View) AllowInPlace() { v.allowInPlace = true }

// InPlace reports whether the running script has changed the machine temporarily.
func (v *View) InPlace() bool { return v.m.st.inPlace != nil }

// take returns content of the state below for the view to change.
func (s *state) take(c collection.Content) collection.Content {
	if s.inPlace == nil || c.Fields() == nil {
		return c.Clone()
	}
	s.inPlace.edits = append(s.inPlace.edits, c.Record())
	return c
}

// dispatch runs a command of a script.
func (v *View) dispatch(c *Command, dst []byte) []byte {
	from, u := len(dst), &v.m.admission.undo
	if dst = v.m.dispatchRevocably(c, dst); u.exceeded && u.clonedFields && v.allowInPlace && !v.started {
		v.redoInPlace()
		dst = v.m.dispatchRevocably(c, dst[:from])
	}
	return dst
}

// redoInPlace drops the overlay and its copies, and repeats the writes of the running script, the view's first.
func (v *View) redoInPlace() {
	m, s := v.m, v.m.st
	work, changed := s.work, v.changed
	v.reset(s.now)
	s.inPlace = new(inPlace)
	m.admission.growth, m.admission.undo, m.steps, m.refused = 0, undoCost{}, 0, ""
	for _, b := range v.commands {
		if c := new(Command); c.Decode(b) == nil { // Do has encoded it
			m.dispatchRevocably(c, nil)
		}
	}
	if s.work, v.changed = work, changed; m.refused != "" {
		v.fault = m.refused + "; the script did nothing"
	}
}

// giveBack undoes the changes in place. The overlay is then no longer exact.
func (v *View) giveBack() {
	s := v.m.st
	if s.inPlace == nil {
		return
	}
	for _, e := range s.inPlace.edits {
		e.Undo()
	}
	s.inPlace, v.ended = nil, true
}
