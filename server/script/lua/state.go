package lua

import "math"

// Limits bound a run. All are above zero.
type Limits struct {
	Steps  int // about one for each operation of a script
	Memory int // bytes of all values that can be reached at a time
}

// State is what one run after another works on: the globals, the stacks and what
// is left of the limits. One goroutine uses it at a time.
type State struct {
	// Host belongs to whoever made the State.
	Host any
	// Globals is the table of global variables.
	Globals *Table

	steps  int // left until refill is due
	left   int // steps beyond those
	stop   func() bool
	bytes  int // an upper bound of what is in use: that of the last count, and all that came since
	limits Limits
	held   int // bytes that functions of Go hold while they call Lua
	ids    uint32
	epoch  uint32
	main   *Thread
	others []*Thread // that were started and have not ended
	depth  int       // of threads that wait for one another
	random uint64
	one    [1]Value
	many   []Value

	kept      Value // see Keep
	keptIDs   uint32
	keptBytes int
	dirty     bool

	patterns map[string]*pattern // compiled, by source
	choices  []choice            // the backtracking stack, shared because matching never calls Lua
}

// NewState makes a State whose globals the caller sets.
func NewState() *State {
	s := &State{epoch: 1}
	s.unlimited()
	s.Globals = s.NewTable(0, 0)
	s.main = &Thread{State: s}
	return s
}

func (s *State) unlimited() {
	const plenty = math.MaxInt / 8
	s.steps, s.left, s.limits = plenty, 0, Limits{plenty, plenty}
}

// Main returns the thread of the run.
func (s *State) Main() *Thread { return s.main }

// Begin starts a run with fresh limits. stop is asked every few thousand steps
// whether to end it; it may be nil.
func (s *State) Begin(l Limits, stop func() bool) {
	s.limits, s.stop = l, stop
	s.steps, s.left, s.bytes, s.held, s.depth = 0, l.Steps, max(threadBytes, s.keptBytes), 0, 0
}

// Clean ends a run: it ends threads that wait, and forgets what is on the stacks. It
// reports whether the State is good for another run; a big one isn't worth keeping.
func (s *State) Clean() bool {
	s.stop = nil
	s.unlimited()
	for len(s.others) > 0 {
		s.others[0].kill()
	}
	clear(s.many[:cap(s.many)])
	s.one[0] = Nil
	s.ids = s.keptIDs
	t := s.main
	t.depth, t.nativeStack = 0, 0
	for _, fr := range t.frames {
		*fr = frame{t: t, buf: fr.buf}
		clear(fr.buf[:cap(fr.buf)])
	}
	clear(t.tail[:cap(t.tail)])
	return len(t.frames) <= 64 && cap(s.many) <= 1024 && cap(t.tail) <= 1024
}

// Abort ends a run without the script having a say: pcall doesn't catch it.
type Abort struct{ Text string }

// The texts of an Abort that a State raises.
const (
	OutOfSteps  = "out of steps"
	OutOfMemory = "out of memory"
	Stopped     = "stopped"
)

// Spend takes n steps.
func (s *State) Spend(n int) {
	s.steps -= n
	if s.steps < 0 {
		s.refill()
	}
}

// slice is how many steps lie between questions whether to stop.
const slice = 4096

func (s *State) refill() {
	left := s.left + s.steps
	if left < 0 {
		s.left = 0
		panic(&Abort{OutOfSteps})
	}
	if s.stop != nil && s.stop() {
		panic(&Abort{Stopped})
	}
	s.steps = min(left, slice)
	s.left = left - s.steps
}

// Alloc takes n bytes of memory. When they seem to be used up it counts what can
// still be reached.
func (s *State) Alloc(n int) {
	s.bytes += n
	if s.bytes <= s.limits.Memory {
		return
	}
	s.bytes = s.reachable() + s.held + n
	if s.bytes > s.limits.Memory {
		panic(&Abort{OutOfMemory})
	}
}

// Hold takes n bytes that the script can't reach and that live while a function of Go
// calls Lua; Release gives them back.
func (s *State) Hold(n int) {
	s.held += n
	s.Alloc(n)
}

// Release gives back what Hold took.
func (s *State) Release(n int) { s.held -= n }

// What else costs memory, in bytes.
const (
	strBytes      = 40
	functionBytes = 80
	cellBytes     = 32
	frameBytes    = 2048 // with what Go's stack needs for a call
	threadBytes   = 16 << 10
)

// String makes a string.
func (s *State) String(text string) Value {
	if len(text) == 1 {
		return bytesOf[text[0]]
	}
	s.Alloc(strBytes + len(text))
	return Value{ref: &str{s: text}}
}

// bytesOf holds the strings of one byte.
var bytesOf = func() (all [256]Value) {
	for i := range all {
		all[i] = Constant(string([]byte{byte(i)}))
	}
	return all
}()

// NewTable makes a table with room for indexes from 1 to array and so many other keys.
func (s *State) NewTable(array, others int) *Table {
	s.Alloc(tableBytes)
	s.ids++
	t := &Table{id: s.ids}
	if array > 0 || others > 0 {
		t.resize(s, array, others)
	}
	return t
}

// SetMetatable gives t a metatable, or takes it with nil.
func (t *Table) SetMetatable(meta *Table) { t.meta = meta }

// Freeze makes every write of a script to t, to the tables in it and to their
// metatables an error.
func (t *Table) Freeze(s *State) {
	if t.readonly {
		return
	}
	t.readonly = true
	for _, v := range t.All(s) {
		if inner := v.Table(); inner != nil {
			inner.Freeze(s)
		}
	}
	if t.meta != nil {
		t.meta.Freeze(s)
	}
}

// Share makes t, and all that is in it, part of any number of States at a time. It
// must be frozen.
func (t *Table) Share(s *State) {
	if t.id&shared != 0 {
		return
	}
	t.id |= shared
	if t.meta != nil {
		t.meta.Share(s)
	}
	for _, v := range t.All(s) {
		switch r := v.ref.(type) {
		case *Table:
			r.Share(s)
		case *Function:
			r.id |= shared
		}
	}
}

// shared marks the id of what no run may change, nor count.
const shared = 1 << 31

// reachable returns the bytes of all that the script can still reach.
func (s *State) reachable() int {
	s.epoch++
	m := marker{s: s, epoch: s.epoch}
	m.value(Of(s.Globals))
	m.value(s.kept)
	m.value(Of(s.main))
	for _, t := range s.others {
		m.value(Of(t))
	}
	for _, v := range s.many {
		m.value(v)
	}
	n := 0 // steps that this count has cost
	for ; len(m.todo) > 0; n++ {
		v := m.todo[len(m.todo)-1]
		m.todo = m.todo[:len(m.todo)-1]
		switch r := v.ref.(type) {
		case *Table:
			m.bytes += tableBytes + len(r.array)*valueBytes + len(r.nodes)*nodeBytes
			if r.meta != nil {
				m.value(Of(r.meta))
			}
			for _, v := range r.array {
				m.value(v)
			}
			for i := range r.nodes {
				m.value(r.nodes[i].key)
				m.value(r.nodes[i].value)
			}
			n += (len(r.array) + len(r.nodes)) / 4
		case *Function:
			m.bytes += functionBytes + len(r.up)*8
			s.dirty = s.dirty || r.native != nil // such as an iterator, which changes its state in Go
			for _, c := range r.up {
				m.value(Value{ref: c})
			}
		case *Thread:
			m.thread(r)
			n += len(r.frames)
		}
		if n > slice {
			s.Spend(n)
			n = 0
		}
	}
	s.Spend(n)
	return m.bytes
}

// marker finds what can be reached. Each thing is seen once in an epoch.
type marker struct {
	s     *State
	epoch uint32
	bytes int
	todo  []Value
}

func (m *marker) value(v Value) {
	switch r := v.ref.(type) {
	case *str:
		if !r.shared && r.seen != m.epoch {
			r.seen = m.epoch
			m.bytes += strBytes + len(r.s)
		}
	case *Table:
		if r.id&shared == 0 && r.seen != m.epoch {
			r.seen = m.epoch
			m.todo = append(m.todo, v)
		}
	case *Function:
		if r.id&shared == 0 && r.seen != m.epoch {
			r.seen = m.epoch
			m.todo = append(m.todo, v)
		}
	case *Thread:
		if r.seen != m.epoch {
			r.seen = m.epoch
			m.todo = append(m.todo, v)
		}
	case *cell:
		if r.seen != m.epoch {
			r.seen = m.epoch
			m.bytes += cellBytes
			m.value(r.v)
		}
	}
}

// thread counts the stack of t. What lies above its top is forgotten.
func (m *marker) thread(t *Thread) {
	m.bytes += threadBytes + t.nativeStack + len(t.frames)*frameBytes
	for i, fr := range t.frames {
		m.bytes += cap(fr.buf)*valueBytes + fr.stack
		if i > t.depth+1 { // the first two may hold what is just being returned
			*fr = frame{t: t, buf: fr.buf, stack: fr.stack}
			clear(fr.buf[:cap(fr.buf)])
			continue
		}
		if fr.fn != nil {
			m.value(Of(fr.fn))
		}
		for _, v := range fr.regs {
			m.value(v)
		}
		m.lists(fr.va, fr.out)
	}
	m.lists(t.tail)
	if co := t.co; co != nil {
		m.value(co.fn)
		m.lists(co.in, co.out)
		if co.err != nil {
			m.value(co.err.Value)
		}
	}
}

// lists counts arguments or results, and their values.
func (m *marker) lists(lists ...[]Value) {
	for _, list := range lists {
		m.bytes += len(list) * valueBytes
		for _, v := range list {
			m.value(v)
		}
	}
}
