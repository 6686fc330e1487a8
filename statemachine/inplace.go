package statemachine

// A view clones the collections that a script changes, and removing 2 % of a large one then copies most of its index.
// A script that lacks the memory for this changes hashes, sets and sorted sets in place instead.
// The changes are undone when it ends, and the machine must not be queried meanwhile.

// AllowInPlace lets scripts of this view change the machine temporarily, if they would otherwise be refused
// for lack of memory. The caller must not query the machine while InPlace reports true.
func (v *View) AllowInPlace() { v.allowInPlace = true }

// InPlace reports whether the running script has changed the machine temporarily.
func (v *View) InPlace() bool { return v.m.st.InPlace() || v.rollingBack }

// dispatch runs a command of a script.
func (v *View) dispatch(c *Command, dst []byte) []byte {
	from, u := len(dst), &v.m.admission.undo
	if dst = v.m.dispatchRevocably(c, dst); u.exceeded && u.clonedFields && v.allowInPlace && !v.started {
		v.redoInPlace()
		v.m.admission.replaySeq = 0
		dst = v.m.dispatchRevocably(c, dst[:from])
	}
	return dst
}

// redoInPlace drops the overlay and its copies, and repeats the writes of the running script, the view's first.
func (v *View) redoInPlace() {
	m, s := v.m, v.m.st
	work, changed := s.Work, v.changed
	v.reset(s.Now)
	s.BeginInPlace()
	m.admission.growth, m.admission.undo, m.steps, m.refused = 0, undoCost{}, 0, ""
	for _, b := range v.commands {
		if c := new(Command); c.Decode(b) == nil { // Do has encoded it
			m.dispatchRevocably(c, nil)
		}
	}
	if s.Work, v.changed = work, changed; m.refused != "" {
		v.fault = m.refused + "; the script did nothing"
	}
}

// giveBack undoes the changes in place. The overlay is then no longer exact.
func (v *View) giveBack() {
	if s := v.m.st; s.InPlace() {
		v.rollingBack = true
		s.Rollback()
		v.rollingBack, v.ended = false, true
	}
}
