package script

import (
	"encoding/binary"
	"math"
	"strings"

	"github.com/raftkv/raftkv/server/script/lua"
)

// maxPackDepth is how deep tables are packed; deeper ones become nil.
const maxPackDepth = 16

func msgpackLibrary(s *lua.State) lua.Value {
	t := s.NewTable(0, 8)
	for name, f := range map[string]lua.Native{
		"pack": pack,
		"unpack": func(t *lua.Thread, args []lua.Value) []lua.Value {
			return unpack(t, t.TextArg(args, 1), 0, 0)
		},
		"unpack_one": func(t *lua.Thread, args []lua.Value) []lua.Value {
			return unpack(t, t.TextArg(args, 1), 1, t.IntArgOr(args, 2, 0))
		},
		"unpack_limit": func(t *lua.Thread, args []lua.Value) []lua.Value {
			return unpack(t, t.TextArg(args, 1), t.IntArg(args, 2), t.IntArgOr(args, 3, 0))
		},
	} {
		t.Set(s, lua.Constant(name), lua.Of(s.Native(f)))
	}
	t.Set(s, lua.Constant("_NAME"), lua.Constant("cmsgpack"))
	t.Set(s, lua.Constant("_VERSION"), lua.Constant("lua-cmsgpack 0.4.0"))
	t.Freeze(s)
	t.Share(s)
	return lua.Of(t)
}

func pack(t *lua.Thread, args []lua.Value) []lua.Value {
	if len(args) == 0 {
		t.BadArgument(0, "MessagePack pack needs input.")
	}
	p := packer{t: t}
	for _, v := range args {
		p.value(v, 0)
	}
	return t.One(t.Bytes(p.b))
}

// packer chooses the shortest form for each value, as the library in Redis does.
type packer struct {
	t *lua.Thread
	b []byte
}

// head writes a kind and an integer of size bytes behind it.
func (p *packer) head(kind byte, n uint64, size int) {
	var b [9]byte
	b[0] = kind
	binary.BigEndian.PutUint64(b[1:], n<<(64-8*size))
	p.b = p.t.Append(p.b, string(b[:1+size]))
}

func (p *packer) value(v lua.Value, depth int) {
	p.t.Spend(1)
	if text, ok := v.Text(); ok {
		switch n := len(text); {
		case n < 32:
			p.head(0xa0|byte(n), 0, 0)
		case n <= 0xff:
			p.head(0xd9, uint64(n), 1)
		case n <= 0xffff:
			p.head(0xda, uint64(n), 2)
		default:
			p.head(0xdb, uint64(n), 4)
		}
		p.b = p.t.Append(p.b, text)
		return
	}
	if f, ok := v.Number(); ok {
		p.number(f)
		return
	}
	if t := v.Table(); t != nil && depth < maxPackDepth {
		p.table(t, depth)
		return
	}
	kind := byte(0xc0)
	if v.IsBool() {
		kind = 0xc2
		if v.Truthy() {
			kind = 0xc3
		}
	}
	p.head(kind, 0, 0)
}

func (p *packer) number(f float64) {
	if f != math.Trunc(f) || f < -1<<63 || f >= 1<<63 || f != f {
		if f32 := float32(f); float64(f32) == f {
			p.head(0xca, uint64(math.Float32bits(f32)), 4)
		} else {
			p.head(0xcb, math.Float64bits(f), 8)
		}
		return
	}
	switch n := int64(f); {
	case n >= -32 && n <= 127:
		p.head(byte(n), 0, 0)
	case n >= 0 && n <= 0xff:
		p.head(0xcc, uint64(n), 1)
	case n >= 0 && n <= 0xffff:
		p.head(0xcd, uint64(n), 2)
	case n >= 0 && n <= 0xffffffff:
		p.head(0xce, uint64(n), 4)
	case n >= 0:
		p.head(0xcf, uint64(n), 8)
	case n >= math.MinInt8:
		p.head(0xd0, uint64(n), 1)
	case n >= math.MinInt16:
		p.head(0xd1, uint64(n), 2)
	case n >= math.MinInt32:
		p.head(0xd2, uint64(n), 4)
	default:
		p.head(0xd3, uint64(n), 8)
	}
}

// table packs a table whose keys are 1 to n as an array, any other as a map.
func (p *packer) table(t *lua.Table, depth int) {
	n, highest, array := 0, 0.0, true
	for k := range t.All(p.t.State) {
		p.t.Spend(1)
		n++
		f, ok := k.Number()
		array = array && ok && f > 0 && f == math.Trunc(f) && f <= math.MaxInt32
		highest = max(highest, f)
	}
	count := func(short, long byte) {
		switch {
		case n <= 15:
			p.head(short|byte(n), 0, 0)
		case n <= 0xffff:
			p.head(long, uint64(n), 2)
		default:
			p.head(long+1, uint64(n), 4)
		}
	}
	if array && highest == float64(n) {
		count(0x90, 0xdc)
		for i := range n {
			p.value(t.Index(p.t.State, i+1), depth+1)
		}
		return
	}
	count(0x80, 0xde)
	for k, v := range t.All(p.t.State) {
		p.value(k, depth+1)
		p.value(v, depth+1)
	}
}

// unpack returns limit values from offset on and the offset behind them, or -1 at the
// end. Without limit and offset it returns all values.
func unpack(t *lua.Thread, data string, limit, offset int) []lua.Value {
	if offset < 0 || limit < 0 {
		t.Errorf("Invalid request to unpack with offset of %d and limit of %d.", offset, len(data))
	} else if offset > len(data) {
		t.Errorf("Start offset %d greater than input length %d.", offset, len(data))
	}
	u := unpacker{t: t, data: data[offset:]}
	var out []lua.Value
	all := limit == 0 && offset == 0
	if !all {
		out = append(out, lua.Nil)
	}
	for n := 0; u.data != "" && (all || n < limit); n++ {
		if len(out) >= maxResults {
			t.Errorf("stack overflow (too many return values at once; use unpack_one or unpack_limit instead.)")
		}
		out = append(out, u.value(0))
	}
	if !all {
		out[0] = lua.Number(-1)
		if u.data != "" {
			out[0] = lua.Number(float64(len(data) - len(u.data)))
		}
	}
	return out
}

type unpacker struct {
	t    *lua.Thread
	data string
}

func (u *unpacker) take(n int) string {
	if n > len(u.data) {
		u.t.Errorf("Missing bytes in input.")
	}
	b := u.data[:n]
	u.data = u.data[n:]
	return b
}

// integer takes one of size bytes.
func (u *unpacker) integer(size int) uint64 {
	var n uint64
	for _, c := range []byte(u.take(size)) {
		n = n<<8 | uint64(c)
	}
	return n
}

func (u *unpacker) text(n int) lua.Value { return u.t.String(strings.Clone(u.take(n))) }

// maxUnpackDepth is where Lua's stack ends in Redis.
const maxUnpackDepth = 3990

func (u *unpacker) value(depth int) lua.Value {
	if depth > maxUnpackDepth {
		u.t.Errorf("stack overflow (too many return values at once; use unpack_one or unpack_limit instead.)")
	}
	u.t.Spend(1)
	u.t.Recurse(depth)
	switch c := u.take(1)[0]; {
	case c < 0x80:
		return lua.Number(float64(c))
	case c >= 0xe0:
		return lua.Number(float64(int8(c)))
	case c < 0x90:
		return u.mapping(int(c&15), depth)
	case c < 0xa0:
		return u.array(int(c&15), depth)
	case c < 0xc0:
		return u.text(int(c & 31))
	case c == 0xc0:
		return lua.Nil
	case c == 0xc2 || c == 0xc3:
		return lua.Bool(c == 0xc3)
	case c == 0xca:
		return lua.Number(float64(math.Float32frombits(uint32(u.integer(4)))))
	case c == 0xcb:
		return lua.Number(math.Float64frombits(u.integer(8)))
	case c >= 0xcc && c <= 0xcf:
		return lua.Number(float64(u.integer(1 << (c - 0xcc))))
	case c >= 0xd0 && c <= 0xd3:
		size := 1 << (c - 0xd0)
		shift := 64 - 8*size
		return lua.Number(float64(int64(u.integer(size)<<shift) >> shift))
	case c >= 0xd9 && c <= 0xdb:
		return u.text(int(u.integer(1 << (c - 0xd9))))
	case c == 0xdc || c == 0xdd:
		return u.array(int(u.integer(2<<(c-0xdc))), depth)
	case c == 0xde || c == 0xdf:
		return u.mapping(int(u.integer(2<<(c-0xde))), depth)
	}
	u.t.Errorf("Bad data format in input.")
	return lua.Nil
}

func (u *unpacker) array(n, depth int) lua.Value {
	t := u.t.NewTable(0, 0) // which grows as the values come
	for i := range n {
		t.SetIndex(u.t.State, i+1, u.value(depth+1))
	}
	return lua.Of(t)
}

func (u *unpacker) mapping(n, depth int) lua.Value {
	t := u.t.NewTable(0, 0)
	for range n {
		k := u.value(depth + 1)
		v := u.value(depth + 1)
		if f, ok := k.Number(); k.IsNil() || ok && f != f {
			what := "nil"
			if ok {
				what = "NaN"
			}
			u.t.Throw(u.t.String("table index is " + what))
		}
		t.Set(u.t.State, k, v)
	}
	return lua.Of(t)
}
