package statemachine

import (
	"cmp"
	"encoding/binary"

	"github.com/raftkv/raftkv/statemachine/internal/codec"
)

// Nothing else is applied while a request runs, so budgets bound its work.

const (
	sectionBudgets = 8  // of a snapshot; present only if a budget was set
	tagBudgets     = 21 // of the state hash, likewise
)

// budgets are cluster settings like Limits. Zero stands for the default.
type budgets struct{ elements, scriptBytes, scriptSteps int64 }

const (
	oldElements        = 1 << 20 // below budgetLevel
	defaultElements    = 4 << 20
	defaultScriptBytes = 1 << 30
	defaultScriptSteps = 10_000_000

	// elementMemory is about what sorting or combining allocates per element.
	elementMemory = 128
)

func (b *budgets) table() [3]limit {
	return [...]limit{
		{Setting{"request-elements", "elements", defaultElements, 1, 1 << 30, "sorted, searched or combined by one command, transaction or script"}, &b.elements},
		{Setting{"script-bytes", "bytes", defaultScriptBytes, 1 << 10, 1 << 40, "read or written by the commands of one script"}, &b.scriptBytes},
		{Setting{"script-steps", "steps", defaultScriptSteps, 1000, 1 << 30, "Lua instructions of one script"}, &b.scriptSteps},
	}
}

// budget returns the budgets in force.
func (s *state) budget() budgets {
	elements := int64(defaultElements)
	switch {
	case s.level < budgetLevel:
		elements = oldElements
	case s.memory.Capacity > 0:
		elements = min(elements, max(oldElements, s.memory.Capacity/2/elementMemory))
	}
	b := s.budgets
	return budgets{cmp.Or(b.elements, elements), cmp.Or(b.scriptBytes, defaultScriptBytes), cmp.Or(b.scriptSteps, defaultScriptSteps)}
}

// goThrough counts elements that a command sorts, searches or combines. If the request would exceed
// its budget, it counts none and returns the refusal.
func (ex *executor) goThrough(elements int64) (fault string) {
	switch most := ex.st.budget().elements; {
	case elements <= most-ex.steps:
		ex.steps += elements
		return ""
	case ex.st.level < budgetLevel: // sessions keep results, so the text is part of the state
		return ex.refusal("ERR this goes through more than %d elements; ask for fewer at once", most)
	default:
		return ex.refusal("ERR this goes through more than %d elements (request-elements); ask for fewer at once", most)
	}
}

// goThroughRemoved is goThrough for elements that are removed, which are free from budgetLevel on.
func (ex *executor) goThroughRemoved(elements int64) (fault string) {
	if ex.st.level >= budgetLevel {
		return ""
	}
	return ex.goThrough(elements)
}

func (b budgets) sum() codec.Sum {
	if b == (budgets{}) {
		return codec.Sum{}
	}
	return codec.Element([8]uint64{tagBudgets, uint64(b.elements), uint64(b.scriptBytes), uint64(b.scriptSteps)})
}

func (b budgets) append(dst []byte) []byte {
	if b == (budgets{}) {
		return dst
	}
	dst = append(dst, sectionBudgets)
	for _, l := range b.table() {
		dst = binary.AppendUvarint(dst, uint64(*l.at))
	}
	return dst
}

// budgets reads the section that append wrote, if it is there.
func (r *source) budgets(s *state) {
	if next, _ := r.R.Peek(1); s.level < budgetLevel || len(next) == 0 || next[0] != sectionBudgets {
		return
	}
	r.section(sectionBudgets)
	for _, l := range s.budgets.table() {
		*l.at = int64(r.Bounded(uint64(l.Max), l.Name))
	}
}
