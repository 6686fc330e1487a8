package lua

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"unsafe"
)

// Function is a function of Lua or of Go.
type Function struct {
	proto    *proto
	up       []*cell
	native   Native
	id, seen uint32
}

// Native is a function of Go. args are valid until it returns, and the result until
// the next call of anything.
type Native func(t *Thread, args []Value) []Value

// cell holds a variable that functions share.
type cell struct {
	v    Value
	seen uint32
}

// NewFunction makes a function of Go.
func (s *State) NewFunction(f Native) *Function {
	s.Alloc(functionBytes)
	s.ids++
	return &Function{native: f, id: s.ids}
}

// closure makes a Go function that captures values, which count as memory while it can be reached.
func (s *State) closure(f Native, captured ...Value) Value {
	fn := s.NewFunction(f)
	for _, v := range captured {
		fn.up = append(fn.up, s.cell(v).ref.(*cell))
	}
	return Of(fn)
}

// Thread is a stack of calls: that of the run, or a coroutine.
type Thread struct {
	*State
	frames []*frame
	depth  int // of frames that are in use
	tail   []Value
	co     *coroutine // nil for that of the run

	nativeStack int    // see Recurse
	unwinding   bool   // a panic that Catch does not stop is under way
	seen        uint32 // see marker
}

// frame is one call under way.
type frame struct {
	t    *Thread
	fn   *Function
	regs []Value // local variables, then what expressions hold for a while
	va   []Value // arguments without a name
	out  []Value // what it returns
	next Value   // the function of a tail call, whose arguments are in out
	site *site   // where it is
	buf  []Value // behind regs

	stack int // the largest proto.stack of this run
}

// site is a place in a source, and what stands there.
type site struct {
	line int
	a, b naming // the operands; a is what is called
}

// naming says how a source calls a value: "local", "x".
type naming struct{ kind, name string }

const maxDepth = 16000

// Error is an error of a script. It is a panic until pcall or the end of the run.
type Error struct {
	Value Value
	// Source and Line are where the function was that raised it: the name of its
	// source, or "=[C]" and -1 in a function of Go.
	Source string
	Line   int
}

// Throw raises v as an error.
func (t *Thread) Throw(v Value) {
	e := &Error{Value: v, Source: "=[C]", Line: -1}
	i := t.depth - 1
	if i >= 0 && t.frames[i].fn.native != nil {
		i--
	}
	if i < 0 {
		e.Source = ""
	} else if fr := t.frames[i]; fr.fn.native == nil {
		e.Source, e.Line = fr.fn.proto.source, fr.line()
	}
	panic(e)
}

func (fr *frame) line() int {
	if fr.site == nil {
		return fr.fn.proto.line
	}
	return fr.site.line
}

// where says at which line the function is that stands level calls above the present one.
func (t *Thread) where(level int) string {
	i := t.depth - 1 - level
	if i < 0 || t.frames[i].fn.native != nil {
		return ""
	}
	return fmt.Sprintf("%s:%d: ", t.frames[i].fn.proto.chunk, t.frames[i].line())
}

// Errorf raises an error of a function of Go, with the place that called it.
func (t *Thread) Errorf(format string, args ...any) {
	t.Throw(t.String(t.where(1) + fmt.Sprintf(format, args...)))
}

// fail raises an error of an operation at a place.
func (fr *frame) fail(at *site, format string, args ...any) {
	fr.site = at
	fr.t.Throw(fr.t.String(fr.t.where(0) + fmt.Sprintf(format, args...)))
}

// typeError complains about the type of an operand.
func (fr *frame) typeError(at *site, verb string, n naming, v Value) {
	if n.kind == "" {
		fr.fail(at, "attempt to %s a %s value", verb, v.Type())
	}
	fr.fail(at, "attempt to %s %s '%s' (a %s value)", verb, n.kind, n.name, v.Type())
}

func (t *Thread) push(f *Function) *frame {
	if t.depth == len(t.frames) {
		if t.depth >= maxDepth {
			t.depth--
			t.Spend(maxDepth) // a script that catches this error and recurses again must not take long to run out of steps
			t.Throw(t.String(t.where(0) + "stack overflow"))
		}
		t.Alloc(frameBytes)
		t.frames = append(t.frames, &frame{t: t})
	}
	fr := t.frames[t.depth]
	t.depth++
	fr.fn, fr.site, fr.va, fr.out, fr.regs = f, nil, nil, nil, nil
	return fr
}

// enter puts arguments into the variables of p.
func (fr *frame) enter(p *proto, args []Value) {
	if cap(fr.buf) < p.slots {
		fr.t.Alloc(p.slots * valueBytes)
		fr.buf = make([]Value, p.slots+8)
	}
	if p.stack > fr.stack {
		fr.t.Alloc(p.stack - fr.stack)
		fr.stack = p.stack
	}
	regs := fr.buf[:p.slots]
	n := copy(regs[:len(p.params)], args)
	clear(regs[n:])
	fr.regs, fr.va = regs, nil
	if p.vararg && len(args) > len(p.params) {
		fr.va = args[len(p.params):]
	}
	for i, captured := range p.params {
		if captured {
			regs[i] = fr.t.cell(regs[i])
		}
	}
	if p.hasArg {
		list := fr.t.NewTable(len(fr.va), 1)
		for i, v := range fr.va {
			list.SetIndex(fr.t.State, i+1, v)
		}
		list.Set(fr.t.State, nameN, Number(float64(len(fr.va))))
		regs[len(p.params)] = Of(list)
		if p.argCaptured {
			regs[len(p.params)] = fr.t.cell(Of(list))
		}
	}
}

var nameN = Constant("n")

func (s *State) cell(v Value) Value {
	s.Alloc(cellBytes)
	return Value{ref: &cell{v: v}}
}

// Append adds text to b, whose growth is paid for.
func (t *Thread) Append(b []byte, text string) []byte {
	if n := len(b) + len(text); n > cap(b) {
		n += n/2 + 16
		t.Alloc(n)
		t.Spend(len(b) / 64)
		b = append(make([]byte, 0, n), b...)
	}
	if len(text) > 64 {
		t.Spend(len(text) / 64)
	}
	return append(b, text...)
}

// Bytes makes a string of b, which nobody changes any more.
func (t *Thread) Bytes(b []byte) Value { return t.String(unsafe.String(unsafe.SliceData(b), len(b))) }

// Place returns the innermost function of Lua that runs in the run's own thread, as
// in Error.
func (s *State) Place() (source string, line int) {
	for i := s.main.depth - 1; i >= 0; i-- {
		if fr := s.main.frames[i]; fr.fn.native == nil {
			return fr.fn.proto.source, fr.line()
		}
	}
	return "", 0
}

// Call calls f, which may be anything that can be called.
func (t *Thread) Call(f Value, args ...Value) []Value { return t.call(f, args) }

func (t *Thread) call(fv Value, args []Value) []Value {
	f, ok := fv.ref.(*Function)
	if !ok {
		f, args = t.callable(fv, args)
	}
	fr := t.push(f)
	if f.native != nil {
		t.Spend(4)
		fr.va = args // to count them
		out := f.native(t, args)
		t.depth--
		return out
	}
	for {
		fr.enter(f.proto, args)
		if f.proto.run(fr) != tailCall {
			t.depth--
			return fr.out
		}
		next, args2 := fr.next, fr.out
		if f, ok = next.ref.(*Function); !ok {
			f, args2 = t.callable(next, args2)
		}
		if f.native != nil { // the frame stays: errors name its line
			out := t.call(next, fr.out)
			t.depth--
			return out
		}
		t.tail = append(t.tail[:0], args2...)
		args = t.tail
		if f.proto.vararg {
			args = t.clone(args)
		}
		fr.fn, fr.site = f, nil
	}
}

// callable finds the function that is called in the place of v.
func (t *Thread) callable(v Value, args []Value) (*Function, []Value) {
	if f := t.meta(v, metaCall).Function(); f != nil {
		t.Alloc(len(args) * valueBytes)
		return f, append([]Value{v}, args...)
	}
	if i := t.depth - 1; i >= 0 && t.frames[i].fn.native == nil && t.frames[i].site != nil {
		t.frames[i].typeError(t.frames[i].site, "call", t.frames[i].site.a, v)
	}
	t.Throw(t.String("attempt to call a " + v.Type() + " value"))
	return nil, nil
}

// clone returns a copy of list, whose memory is charged.
func (s *State) clone(list []Value) []Value {
	s.Alloc(len(list) * valueBytes)
	return slices.Clone(list)
}

func first(list []Value) Value {
	if len(list) == 0 {
		return Nil
	}
	return list[0]
}

// One is the result of a function with one value.
func (s *State) One(v Value) []Value {
	s.one[0] = v
	return s.one[:]
}

// Many is the result of a function with several values.
func (s *State) Many(list ...Value) []Value {
	s.many = append(s.many[:0], list...)
	return s.many
}

// Prepend returns list behind v, as the result of a function.
func (s *State) Prepend(v Value, list []Value) []Value {
	n := len(list)
	if cap(s.many) <= n {
		s.Alloc(2 * n * valueBytes)
		s.many = make([]Value, 2*n+8)
	}
	s.many = s.many[:n+1]
	copy(s.many[1:], list) // which may be many itself
	s.many[0] = v
	return s.many
}

// Catch runs f and returns the error that it raised, or nil. The end of a run passes.
func (t *Thread) Catch(f func()) (e *Error) {
	depth, threads := t.depth, t.State.depth
	t.unwinding = false
	defer func() {
		if t.unwinding { // recovering and panicking again at each level would take quadratic time
			return
		}
		if r := recover(); r != nil {
			var ok bool
			if e, ok = r.(*Error); !ok {
				t.unwinding = true
				panic(r)
			}
			t.depth, t.State.depth = depth, threads
		}
	}()
	f()
	return nil
}

// BadArgument complains about argument n, from 1, of the function that runs.
func (t *Thread) BadArgument(n int, format string, args ...any) {
	name, why := "?", fmt.Sprintf(format, args...)
	if i := t.depth - 2; i >= 0 && t.frames[i].fn.native == nil && t.frames[i].site != nil {
		if a := t.frames[i].site.a; a.kind != "" {
			name = a.name
			if a.kind == "method" {
				if n--; n == 0 {
					t.Errorf("calling '%s' on bad self (%s)", name, why)
				}
			}
		}
	}
	t.Errorf("bad argument #%d to '%s' (%s)", n, name, why)
}

func (t *Thread) badType(args []Value, n int, want string) {
	got := "no value"
	if n <= len(args) {
		got = args[n-1].Type()
	}
	t.BadArgument(n, "%s expected, got %s", want, got)
}

// Arg returns argument n, from 1; nil if there is none.
func Arg(args []Value, n int) Value {
	if n <= len(args) {
		return args[n-1]
	}
	return Nil
}

// TextArg returns argument n, which must be a string or a number.
func (t *Thread) TextArg(args []Value, n int) string {
	s, ok := Arg(args, n).ToText()
	if !ok {
		t.badType(args, n, "string")
	}
	return s
}

// NumberArg returns argument n, which must be a number or a string that says one.
func (t *Thread) NumberArg(args []Value, n int) float64 {
	f, ok := Arg(args, n).ToNumber()
	if !ok {
		t.badType(args, n, "number")
	}
	return f
}

// IntArg returns argument n as C makes an integer of it.
func (t *Thread) IntArg(args []Value, n int) int { return toInt(t.NumberArg(args, n)) }

// IntArgOr is IntArg with a value for an argument that isn't there.
func (t *Thread) IntArgOr(args []Value, n, otherwise int) int {
	if Arg(args, n).IsNil() {
		return otherwise
	}
	return t.IntArg(args, n)
}

// Int32Arg returns argument n where C takes an int: of an integer the last 32 bits.
func (t *Thread) Int32Arg(args []Value, n int) int { return int(int32(t.IntArg(args, n))) }

// int32ArgOr is Int32Arg with a value for an argument that isn't there.
func (t *Thread) int32ArgOr(args []Value, n, otherwise int) int {
	if Arg(args, n).IsNil() {
		return otherwise
	}
	return t.Int32Arg(args, n)
}

// ToUint makes an unsigned integer of f as C does on amd64.
func ToUint(f float64) uint64 {
	if f >= 1<<63 {
		return uint64(toInt(f-1<<63)) ^ 1<<63
	}
	return uint64(toInt(f))
}

// toInt truncates; what doesn't fit becomes the smallest integer, as on amd64.
func toInt(f float64) int {
	if f >= math.MinInt && f < -math.MinInt {
		return int(f)
	}
	return math.MinInt
}

// TableArg returns argument n, which must be a table.
func (t *Thread) TableArg(args []Value, n int) *Table {
	tb := Arg(args, n).Table()
	if tb == nil {
		t.badType(args, n, "table")
	}
	return tb
}

func (t *Thread) functionArg(args []Value, n int) Value {
	v := Arg(args, n)
	if v.Function() == nil {
		t.badType(args, n, "function")
	}
	return v
}

func (t *Thread) anyArg(args []Value, n int) Value {
	if n > len(args) {
		t.BadArgument(n, "value expected")
	}
	return args[n-1]
}

// writable raises the error of a write to a frozen table.
func (t *Thread) writable(tb *Table) {
	if tb.readonly {
		t.Throw(t.String(t.luaWhere() + "Attempt to modify a readonly table"))
	}
}

// luaWhere is the place of the function that runs, if it is one of Lua.
func (t *Thread) luaWhere() string { return t.where(0) }

// chunkName is what messages call a chunk of that name, as Lua shortens it.
func chunkName(name string) string {
	const limit = 60
	switch {
	case name == "":
		return `[string ""]`
	case name[0] == '=':
		return name[1:min(len(name), limit)]
	case name[0] == '@':
		if name = name[1:]; len(name) > limit-8 {
			return "..." + name[len(name)-limit+8:]
		}
		return name
	}
	line := name
	if i := strings.IndexAny(name, "\r\n"); i >= 0 {
		line = name[:i]
	}
	const room = limit - 17
	if len(line) > room || len(line) < len(name) {
		return `[string "` + line[:min(len(line), room)] + `..."]`
	}
	return `[string "` + line + `"]`
}
