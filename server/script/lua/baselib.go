package lua

import (
	"math"
	"strconv"
	"strings"
)

// Libraries returns the functions and tables that Lua's libraries base, string, table,
// math and coroutine consist of, but for those that reach the system. A State uses
// them as global variables. They are frozen and shared.
func Libraries() map[string]Value {
	s := NewState()
	all := map[string]Value{"_VERSION": Constant("Lua 5.1")}
	for name, f := range baseLibrary {
		all[name] = Of(s.Native(f))
	}
	all["next"] = Of(nextFunction)
	all["string"] = Of(stringTable)
	for name, functions := range map[string]map[string]Native{
		"table": tableLibrary, "math": mathLibrary, "coroutine": coroutineLibrary,
	} {
		all[name] = Of(s.Library(functions))
	}
	m := all["math"].Table()
	m.readonly = false
	m.Set(s, Constant("pi"), Number(math.Pi))
	m.Set(s, Constant("huge"), Number(math.Inf(1)))
	m.readonly = true
	return all
}

// Native makes a function of Go that States may share.
func (s *State) Native(f Native) *Function {
	s.ids++
	return &Function{native: f, id: s.ids | shared}
}

// Library makes a frozen table of functions that States may share.
func (s *State) Library(functions map[string]Native) *Table {
	t := s.NewTable(0, len(functions))
	for _, name := range sortedKeys(functions) {
		t.Set(s, Constant(name), Of(s.Native(functions[name])))
	}
	t.Freeze(s)
	t.Share(s)
	return t
}

var nextFunction = &Function{id: shared, native: func(t *Thread, args []Value) []Value {
	k, v, ok := t.TableArg(args, 1).Next(t.State, Arg(args, 2))
	if !ok {
		t.Throw(t.String("invalid key to 'next'")) // as the machine says it: without a place
	}
	if k.IsNil() {
		return t.One(Nil)
	}
	return t.Many(k, v)
}}

var ipairsFunction = &Function{id: shared, native: func(t *Thread, args []Value) []Value {
	i := t.IntArg(args, 2) + 1
	v := t.TableArg(args, 1).Index(t.State, i)
	if v.IsNil() {
		return nil
	}
	return t.Many(Number(float64(i)), v)
}}

var baseLibrary map[string]Native

func init() { // loadstring compiles, which knows of nextFunction
	baseLibrary = map[string]Native{
		"assert": func(t *Thread, args []Value) []Value {
			if !t.anyArg(args, 1).Truthy() {
				message := "assertion failed!"
				if !Arg(args, 2).IsNil() {
					message = t.TextArg(args, 2)
				}
				t.Errorf("%s", message)
			}
			return args
		},
		"collectgarbage": func(t *Thread, args []Value) []Value {
			what := "collect"
			if !Arg(args, 1).IsNil() {
				what = t.TextArg(args, 1)
			}
			switch what {
			case "count":
				return t.One(Number(float64(t.bytes) / 1024))
			case "collect", "stop", "restart", "step", "setpause", "setstepmul":
				return t.One(Number(0))
			}
			t.BadArgument(1, "invalid option '%s'", what)
			return nil
		},
		"error": func(t *Thread, args []Value) []Value {
			v := Arg(args, 1)
			if text, ok := v.ToText(); ok {
				if level := t.int32ArgOr(args, 2, 1); level > 0 {
					v = t.String(t.where(level) + text)
				}
			}
			t.Throw(v)
			return nil
		},
		"gcinfo": func(t *Thread, args []Value) []Value { return t.One(Number(float64(t.bytes / 1024))) },
		"getmetatable": func(t *Thread, args []Value) []Value {
			m := t.metatable(t.anyArg(args, 1))
			if m == nil {
				return t.One(Nil)
			}
			if v := m.getStr(t.State, metaProtect); !v.IsNil() {
				return t.One(v)
			}
			return t.One(Of(m))
		},
		"ipairs": func(t *Thread, args []Value) []Value {
			return t.Many(Of(ipairsFunction), Of(t.TableArg(args, 1)), Number(0))
		},
		"load": func(t *Thread, args []Value) []Value {
			f := t.functionArg(args, 1)
			name := "=(load)"
			if !Arg(args, 2).IsNil() {
				name = t.TextArg(args, 2)
			}
			var b strings.Builder
			for {
				part := first(t.Call(f))
				if part.IsNil() {
					break
				}
				text, ok := part.ToText()
				if !ok {
					t.Errorf("reader function must return a string")
				}
				if text == "" {
					break
				}
				t.Hold(len(text))
				b.WriteString(text)
			}
			t.Release(b.Len())
			return t.loadText(b.String(), name)
		},
		"loadstring": func(t *Thread, args []Value) []Value {
			source := t.TextArg(args, 1)
			name := source
			if !Arg(args, 2).IsNil() {
				name = t.TextArg(args, 2)
			}
			return t.loadText(source, name)
		},
		"pairs": func(t *Thread, args []Value) []Value {
			return t.Many(Of(nextFunction), Of(t.TableArg(args, 1)), Nil)
		},
		"pcall": func(t *Thread, args []Value) []Value {
			t.anyArg(args, 1)
			var out []Value
			if e := t.Catch(func() { out = t.call(args[0], args[1:]) }); e != nil {
				return t.Many(False, e.Value)
			}
			return t.Prepend(True, out)
		},
		"rawequal": func(t *Thread, args []Value) []Value {
			return t.One(Bool(rawEqual(t.anyArg(args, 1), t.anyArg(args, 2))))
		},
		"rawget": func(t *Thread, args []Value) []Value {
			return t.One(t.TableArg(args, 1).Get(t.State, t.anyArg(args, 2)))
		},
		"rawset": func(t *Thread, args []Value) []Value {
			tb, k, v := t.TableArg(args, 1), t.anyArg(args, 2), t.anyArg(args, 3)
			t.writable(tb)
			if k.IsNil() {
				t.Throw(t.String("table index is nil"))
			} else if k.isNumber() && k.num != k.num {
				t.Throw(t.String("table index is NaN"))
			}
			tb.Set(t.State, k, v)
			return args[:1]
		},
		"select": func(t *Thread, args []Value) []Value {
			if text, ok := Arg(args, 1).Text(); ok && strings.HasPrefix(text, "#") {
				return t.One(Number(float64(len(args) - 1)))
			}
			i := t.Int32Arg(args, 1)
			if i < 0 {
				i += len(args)
			} else if i > len(args) {
				i = len(args)
			}
			if i < 1 {
				t.BadArgument(1, "index out of range")
			}
			return args[i:]
		},
		"setmetatable": func(t *Thread, args []Value) []Value {
			tb, m := t.TableArg(args, 1), Arg(args, 2)
			if len(args) < 2 || !m.IsNil() && m.Table() == nil {
				t.BadArgument(2, "nil or table expected")
			}
			if tb.meta != nil && !tb.meta.getStr(t.State, metaProtect).IsNil() {
				t.Errorf("cannot change a protected metatable")
			}
			t.writable(tb)
			t.noteWrite(tb.seen)
			tb.meta = m.Table()
			return args[:1]
		},
		"tonumber": toNumber,
		"tostring": func(t *Thread, args []Value) []Value { return t.One(t.toText(t.anyArg(args, 1))) },
		"type":     func(t *Thread, args []Value) []Value { return t.One(typeNames[t.anyArg(args, 1).Type()]) },
		"unpack": func(t *Thread, args []Value) []Value {
			tb, from := t.TableArg(args, 1), t.int32ArgOr(args, 2, 1)
			to := 0
			if Arg(args, 3).IsNil() {
				to = tb.Len(t.State)
			} else {
				to = t.Int32Arg(args, 3)
			}
			if from > to {
				return nil
			}
			if n := uint(to) - uint(from); n >= uint(maxValues-len(args)) {
				t.Errorf("too many results to unpack")
			}
			t.Spend((to - from) / 4)
			if n := to - from + 1; cap(t.many) < n {
				t.Alloc(n * valueBytes)
				t.many = make([]Value, n)
			}
			t.many = t.many[:0]
			for i := from; i <= to; i++ {
				t.many = append(t.many, tb.Index(t.State, i))
			}
			return t.many
		},
		"xpcall": func(t *Thread, args []Value) []Value {
			handler := t.anyArg(args, 2)
			var out []Value
			if e := t.Catch(func() { out = t.Call(args[0]) }); e != nil {
				return t.Prepend(False, t.Call(handler, e.Value))
			}
			return t.Prepend(True, out)
		},
	}
}

// maxValues is how many arguments and results the stack of Lua in C takes.
const maxValues = 8000

var typeNames = func() map[string]Value {
	m := map[string]Value{}
	for _, n := range []string{"nil", "boolean", "number", "string", "table", "function", "thread", "userdata"} {
		m[n] = Constant(n)
	}
	return m
}()

func (t *Thread) loadText(source, name string) []Value {
	t.Spend(len(source))
	t.Hold(100 * len(source)) // to the end of the run: who uses it isn't followed
	t.Recurse(min(len(source)/2, maxTreeDepth))
	c, err := Compile(source, name)
	if err != nil {
		return t.Many(Nil, t.String(err.Error()))
	}
	return t.One(t.Load(c))
}

// toText is tostring.
func (t *Thread) toText(v Value) Value {
	if h := t.meta(v, metaToText); !h.IsNil() {
		return first(t.Call(h, v))
	}
	if _, ok := v.ref.(*str); ok {
		return v
	}
	return t.String(v.String())
}

func toNumber(t *Thread, args []Value) []Value {
	base := t.int32ArgOr(args, 2, 10)
	if base == 10 {
		if f, ok := t.anyArg(args, 1).ToNumber(); ok {
			return t.One(Number(f))
		}
		return t.One(Nil)
	}
	text := strings.Trim(cString(t.TextArg(args, 1)), " \t\n\v\f\r")
	if base < 2 || base > 36 {
		t.BadArgument(2, "base out of range")
	}
	negative := strings.HasPrefix(text, "-")
	digits := strings.TrimPrefix(strings.TrimPrefix(text, "-"), "+")
	if base == 16 && len(digits) > 2 && digits[0] == '0' && digits[1]|0x20 == 'x' {
		digits = digits[2:]
	}
	if digits == "" || digits[0] == '+' || digits[0] == '-' || strings.Contains(digits, "_") {
		return t.One(Nil)
	}
	n, err := strconv.ParseUint(digits, base, 64)
	if e, ok := err.(*strconv.NumError); ok && e.Err != strconv.ErrRange {
		return t.One(Nil)
	}
	if negative {
		n = -n
	}
	return t.One(Number(float64(n)))
}
