package lua

import "strings"

func init() { Strings.Set(NewState(), Value{ref: metaIndex}, Of(stringTable)) }

// stringTable is the library, which the methods of strings are.
var stringTable = func() *Table {
	s := NewState()
	t := s.Library(stringLibrary)
	t.Set(s, Constant("gfind"), t.Get(s, Constant("gmatch"))) // its older name
	return t
}()

// span turns two indexes of Lua, which may count from the end, into a range of n bytes.
func span(from, to, n int) (int, int) {
	if from < 0 {
		from = max(from+n+1, 1)
	} else if from == 0 {
		from = 1
	}
	if to < 0 {
		to += n + 1
	} else if to > n {
		to = n
	}
	if from > to {
		return 0, 0
	}
	return from - 1, to
}

func (t *Thread) mapText(args []Value, f func(b []byte)) []Value {
	text := t.TextArg(args, 1)
	t.Spend(len(text) / 16)
	t.Alloc(len(text))
	b := []byte(text)
	f(b)
	return t.One(t.Bytes(b))
}

var stringLibrary = map[string]Native{
	"byte": func(t *Thread, args []Value) []Value {
		text := t.TextArg(args, 1)
		at := t.IntArgOr(args, 2, 1)
		from, to := span(at, t.IntArgOr(args, 3, atOrEnd(at, len(text))), len(text))
		if to-from > maxValues-len(args) {
			t.Errorf("stack overflow (string slice too long)")
		}
		t.Spend((to - from) / 4)
		t.many = t.many[:0]
		for _, c := range []byte(text[from:to]) {
			t.many = append(t.many, Number(float64(c)))
		}
		return t.many
	},
	"char": func(t *Thread, args []Value) []Value {
		b := make([]byte, len(args))
		for i := range args {
			c := t.Int32Arg(args, i+1)
			if c < 0 || c > 255 {
				t.BadArgument(i+1, "invalid value")
			}
			b[i] = byte(c)
		}
		return t.One(t.String(string(b)))
	},
	"dump": func(t *Thread, args []Value) []Value {
		t.functionArg(args, 1)
		return t.One(binaryChunk) // which loadstring refuses, here as in Redis
	},
	"find":   func(t *Thread, args []Value) []Value { return t.find(args, true) },
	"format": format,
	"gfind":  nil, // stringTable sets it
	"gmatch": func(t *Thread, args []Value) []Value {
		src, pat, from := t.TextArg(args, 1), t.TextArg(args, 2), 0
		return t.One(t.closure(func(t *Thread, args []Value) []Value {
			m := matcher{pattern: t.pattern(pat), t: t, src: src, from: from} // ^ is a literal here
			found := m.next()
			if from = m.from; !found {
				return nil
			}
			t.many = m.values(t.many[:0])
			return t.many
		}, args[:2]...))
	},
	"gsub": gsub,
	"len":  func(t *Thread, args []Value) []Value { return t.One(Number(float64(len(t.TextArg(args, 1))))) },
	"lower": func(t *Thread, args []Value) []Value {
		return t.mapText(args, func(b []byte) {
			for i, c := range b {
				if c-'A' < 26 {
					b[i] = c + 32
				}
			}
		})
	},
	"match": func(t *Thread, args []Value) []Value { return t.find(args, false) },
	"rep": func(t *Thread, args []Value) []Value {
		text, n := t.TextArg(args, 1), t.Int32Arg(args, 2)
		if n <= 0 || text == "" {
			return t.One(emptyString)
		}
		if n > t.limits.Memory/len(text) {
			t.Alloc(t.limits.Memory + 1)
		}
		t.Alloc(n * len(text))
		t.Spend(n * len(text) / 64)
		return t.One(t.String(strings.Repeat(text, n)))
	},
	"reverse": func(t *Thread, args []Value) []Value {
		return t.mapText(args, func(b []byte) {
			for i, j := 0, len(b)-1; i < j; i, j = i+1, j-1 {
				b[i], b[j] = b[j], b[i]
			}
		})
	},
	"sub": func(t *Thread, args []Value) []Value {
		text := t.TextArg(args, 1)
		from, to := span(t.IntArg(args, 2), t.IntArgOr(args, 3, -1), len(text))
		t.Spend((to - from) / 64)
		return t.One(t.String(strings.Clone(text[from:to])))
	},
	"upper": func(t *Thread, args []Value) []Value {
		return t.mapText(args, func(b []byte) {
			for i, c := range b {
				if c-'a' < 26 {
					b[i] = c - 32
				}
			}
		})
	},
}

var (
	emptyString = Constant("")
	binaryChunk = Constant("\x1bLua")
)

// atOrEnd is the default of string.byte's third argument: the second one, counted from the beginning.
func atOrEnd(at, n int) int {
	if at < 0 {
		return at + n + 1
	}
	return at
}

// find is string.find, and string.match if places aren't wanted.
func (t *Thread) find(args []Value, places bool) []Value {
	src, pat := t.TextArg(args, 1), t.TextArg(args, 2)
	from := t.IntArgOr(args, 3, 1)
	if from < 0 {
		from += len(src) + 1
	}
	from = min(max(from-1, 0), len(src))
	if places && (Arg(args, 4).Truthy() || !strings.ContainsAny(cString(pat), "^$*+?.([%-")) {
		t.Spend((len(src) - from + len(pat)) / 32)
		i := strings.Index(src[from:], pat)
		if i < 0 {
			return t.One(Nil)
		}
		return t.Many(Number(float64(from+i+1)), Number(float64(from+i+len(pat))))
	}
	m := newMatcher(t, src, pat, from)
	if !m.next() {
		return t.One(Nil)
	}
	t.many = t.many[:0]
	if places {
		t.many = append(t.many, Number(float64(m.start+1)), Number(float64(m.end)))
	}
	t.many = m.values(t.many)
	return t.many
}

func gsub(t *Thread, args []Value) []Value {
	src, pat := t.TextArg(args, 1), t.TextArg(args, 2)
	by := Arg(args, 3)
	text, isText := by.ToText()
	if !isText && by.Function() == nil && by.Table() == nil {
		t.BadArgument(3, "string/function/table expected")
	}
	most := t.int32ArgOr(args, 4, len(src)+1)
	m := newMatcher(t, src, pat, 0)
	var b []byte
	held := len(pat) * patternBytes
	t.Hold(held)
	defer func() { t.Release(held) }()
	// add makes room before it writes: what a function holds while it calls Lua counts.
	add := func(s string) {
		if len(b)+len(s) > cap(b) {
			more := cap(b) + len(s) + 16
			t.Hold(more)
			held += more
			b = append(make([]byte, 0, cap(b)+more), b...)
		}
		t.Spend(len(s) / 64)
		b = append(b, s...)
	}
	copied, n := 0, 0
	for ; n < most && m.next(); n++ {
		add(src[copied:m.start])
		if isText {
			m.expand(text, add)
		} else {
			m.replace(by, add)
		}
		copied = m.end
	}
	add(src[copied:])
	return t.Many(t.Bytes(b), Number(float64(n)))
}

// expand adds a replacement, whose %1 stands for a capture.
func (m *matcher) expand(text string, add func(string)) {
	for {
		i := strings.IndexByte(text, '%')
		if i < 0 || i+1 >= len(text) {
			if i >= 0 {
				add(text[:i])
				add("\x00") // C's string ends there
				return
			}
			add(text)
			return
		}
		add(text[:i])
		switch c := text[i+1]; {
		case c == '0':
			add(m.matched())
		case isDigit(c):
			captured, _ := m.value(int(c - '1')).ToText()
			add(captured)
		default:
			add(text[i+1 : i+2])
		}
		text = text[i+2:]
	}
}

// replace adds what a table or function has for a match.
func (m *matcher) replace(by Value, add func(string)) {
	var v Value
	if by.Function() != nil {
		v = first(m.t.call(by, m.values(nil)))
	} else {
		v = m.t.frames[m.t.depth-1].index(by, m.value(0), &site{})
	}
	if !v.Truthy() {
		add(m.matched())
		return
	}
	text, ok := v.ToText()
	if !ok {
		m.t.Errorf("invalid replacement value (a %s)", v.Type())
	}
	add(text)
}
