package script

import (
	"math"
	"regexp"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/raftkv/raftkv/server/script/lua"
)

// jsonConfig is what scripts can choose. A choice ends with the script.
type jsonConfig struct {
	sparseConvert             bool
	sparseRatio, sparseSafe   int
	encodeDepth, decodeDepth  int
	precision                 int
	encodeInvalid             int // 0: an error, 1: as they are, 2: null
	decodeInvalid, keepBuffer bool
}

var jsonDefaults = jsonConfig{
	sparseRatio: 2, sparseSafe: 10, encodeDepth: 1000, decodeDepth: 1000, precision: 14, decodeInvalid: true, keepBuffer: true,
}

// jsonNull stands for null: a table can't hold nil.
var jsonNull = lua.Of(lua.NewLight("NULL"))

func jsonLibrary(s *lua.State) lua.Value {
	t := jsonModule(s, s.Native, func(t *lua.Thread) *jsonConfig { return &t.Host.(*run).json })
	t.Freeze(s)
	t.Share(s)
	return lua.Of(t)
}

// jsonModule makes the table cjson; config finds what its functions go by.
func jsonModule(s *lua.State, function func(lua.Native) *lua.Function, config func(t *lua.Thread) *jsonConfig) *lua.Table {
	m := s.NewTable(0, 16)
	functions := jsonOptions(config)
	functions["encode"] = func(t *lua.Thread, args []lua.Value) []lua.Value {
		if len(args) != 1 {
			t.BadArgument(1, "expected 1 argument")
		}
		e := jsonEncoder{t: t, config: config(t)}
		e.value(args[0], 0)
		return t.One(t.Bytes(e.b))
	}
	functions["decode"] = func(t *lua.Thread, args []lua.Value) []lua.Value {
		if len(args) != 1 {
			t.BadArgument(1, "expected 1 argument")
		}
		d := jsonDecoder{t: t, config: config(t), data: t.TextArg(args, 1)}
		return t.One(d.all())
	}
	functions["new"] = func(t *lua.Thread, _ []lua.Value) []lua.Value {
		own := jsonDefaults
		return t.One(lua.Of(jsonModule(t.State, t.NewFunction, func(*lua.Thread) *jsonConfig { return &own })))
	}
	for _, name := range sortedKeys(functions) {
		m.Set(s, lua.Constant(name), lua.Of(function(functions[name])))
	}
	m.Set(s, lua.Constant("null"), jsonNull)
	m.Set(s, lua.Constant("_NAME"), lua.Constant("cjson"))
	m.Set(s, lua.Constant("_VERSION"), lua.Constant("2.1.0"))
	return m
}

// jsonOptions are the functions that set a choice, if they have an argument, and return it.
func jsonOptions(config func(t *lua.Thread) *jsonConfig) map[string]lua.Native {
	few := func(t *lua.Thread, args []lua.Value, n int) {
		if len(args) > n {
			t.BadArgument(n+1, "found too many arguments")
		}
	}
	integer := func(t *lua.Thread, args []lua.Value, n int, setting *int, low, high int) lua.Value {
		if !lua.Arg(args, n).IsNil() {
			v := t.IntArg(args, n)
			if v < low || v > high {
				t.BadArgument(1, "expected integer between %d and %d", low, high)
			}
			*setting = v
		}
		return lua.Number(float64(*setting))
	}
	onOff := func(t *lua.Thread, args []lua.Value, n int, setting *bool) lua.Value {
		if v := lua.Arg(args, n); v.IsBool() {
			*setting = v.Truthy()
		} else if !v.IsNil() {
			switch text := t.TextArg(args, n); text {
			case "on", "off":
				*setting = text == "on"
			default:
				t.BadArgument(n, "invalid option '%s'", text)
			}
		}
		return lua.Bool(*setting)
	}
	one := func(f func(t *lua.Thread, args []lua.Value, c *jsonConfig) lua.Value) lua.Native {
		return func(t *lua.Thread, args []lua.Value) []lua.Value {
			few(t, args, 1)
			return t.One(f(t, args, config(t)))
		}
	}
	return map[string]lua.Native{
		"encode_sparse_array": func(t *lua.Thread, args []lua.Value) []lua.Value {
			few(t, args, 3)
			c := config(t)
			return t.Many(onOff(t, args, 1, &c.sparseConvert), integer(t, args, 2, &c.sparseRatio, 0, math.MaxInt32), integer(t, args, 3, &c.sparseSafe, 0, math.MaxInt32))
		},
		"encode_max_depth": one(func(t *lua.Thread, args []lua.Value, c *jsonConfig) lua.Value {
			return integer(t, args, 1, &c.encodeDepth, 1, math.MaxInt32)
		}),
		"decode_max_depth": one(func(t *lua.Thread, args []lua.Value, c *jsonConfig) lua.Value {
			return integer(t, args, 1, &c.decodeDepth, 1, math.MaxInt32)
		}),
		"encode_number_precision": one(func(t *lua.Thread, args []lua.Value, c *jsonConfig) lua.Value {
			return integer(t, args, 1, &c.precision, 1, 14)
		}),
		"encode_keep_buffer": one(func(t *lua.Thread, args []lua.Value, c *jsonConfig) lua.Value {
			return onOff(t, args, 1, &c.keepBuffer)
		}),
		"decode_invalid_numbers": one(func(t *lua.Thread, args []lua.Value, c *jsonConfig) lua.Value {
			return onOff(t, args, 1, &c.decodeInvalid)
		}),
		"encode_invalid_numbers": one(func(t *lua.Thread, args []lua.Value, c *jsonConfig) lua.Value {
			if text, ok := lua.Arg(args, 1).Text(); ok && text == "null" {
				c.encodeInvalid = 2
			} else {
				on := c.encodeInvalid == 1
				if onOff(t, args, 1, &on); !lua.Arg(args, 1).IsNil() {
					c.encodeInvalid = 0
					if on {
						c.encodeInvalid = 1
					}
				}
			}
			if c.encodeInvalid == 2 {
				return lua.Constant("null")
			}
			return lua.Bool(c.encodeInvalid == 1)
		}),
	}
}

// maxJSONDepth is where Lua's stack ends in Redis, whatever a script chooses.
const maxJSONDepth = 2600

type jsonEncoder struct {
	t      *lua.Thread
	config *jsonConfig
	b      []byte
}

func (e *jsonEncoder) add(s string) { e.b = e.t.Append(e.b, s) }

func (e *jsonEncoder) fail(v lua.Value, why string) {
	e.t.Errorf("Cannot serialise %s: %s", v.Type(), why)
}

func (e *jsonEncoder) value(v lua.Value, depth int) {
	e.t.Spend(1)
	if text, ok := v.Text(); ok {
		e.text(text)
		return
	}
	if _, ok := v.Number(); ok {
		e.number(v)
		return
	}
	if t := v.Table(); t != nil {
		if depth++; depth > min(e.config.encodeDepth, maxJSONDepth) {
			e.t.Errorf("Cannot serialise, excessive nesting (%d)", depth)
		}
		e.t.Recurse(depth)
		if n := e.arrayLen(t); n > 0 {
			for i := range n {
				e.add("[,"[min(i, 1) : min(i, 1)+1])
				e.value(t.Index(e.t.State, i+1), depth)
			}
			e.add("]")
		} else {
			e.object(t, depth)
		}
		return
	}
	switch {
	case v.IsBool() && v.Truthy():
		e.add("true")
	case v.IsBool():
		e.add("false")
	case v.IsNil() || v == jsonNull:
		e.add("null")
	default:
		e.fail(v, "type not supported")
	}
}

func (e *jsonEncoder) object(t *lua.Table, depth int) {
	e.add("{")
	first := true
	for k, v := range t.All(e.t.State) {
		if !first {
			e.add(",")
		}
		first = false
		if text, ok := k.Text(); ok {
			e.text(text)
		} else if _, ok := k.Number(); ok {
			e.add(`"`)
			e.number(k)
			e.add(`"`)
		} else {
			e.fail(k, "table key must be a number or string")
		}
		e.add(":")
		e.value(v, depth)
	}
	e.add("}")
}

// arrayLen returns the highest index if all keys are indexes, or -1.
func (e *jsonEncoder) arrayLen(t *lua.Table) int {
	highest, items := 0.0, 0
	for k := range t.All(e.t.State) {
		e.t.Spend(1)
		f, ok := k.Number()
		if !ok || f < 1 || f != math.Floor(f) {
			return -1
		}
		highest = max(highest, f)
		items++
	}
	c := e.config
	if c.sparseRatio > 0 && highest > float64(items)*float64(c.sparseRatio) && highest > float64(c.sparseSafe) {
		if !c.sparseConvert {
			e.fail(lua.Of(t), "excessively sparse array")
		}
		return -1
	}
	return int(min(highest, math.MaxInt32))
}

func (e *jsonEncoder) number(v lua.Value) {
	f, _ := v.Number()
	if math.IsNaN(f) || math.IsInf(f, 0) {
		switch {
		case e.config.encodeInvalid == 0:
			e.fail(v, "must not be NaN or Inf")
		case e.config.encodeInvalid == 2:
			e.add("null")
			return
		case math.IsNaN(f):
			e.add("nan")
			return
		}
	}
	e.add(lua.FormatNumber(f, e.config.precision))
}

// jsonEscapes are the bytes that don't stand for themselves in a string.
var jsonEscapes = func() (m [256]string) {
	for c := range 32 {
		m[c] = `\u00` + string("01"[c>>4]) + string("0123456789abcdef"[c&15])
	}
	m['\b'], m['\t'], m['\n'], m['\f'], m['\r'] = `\b`, `\t`, `\n`, `\f`, `\r`
	m['"'], m['/'], m['\\'], m[127] = `\"`, `\/`, `\\`, `\u007f`
	return m
}()

func (e *jsonEncoder) text(s string) {
	e.add(`"`)
	from := 0
	for i := range len(s) {
		if escape := jsonEscapes[s[i]]; escape != "" {
			e.add(s[from:i])
			e.add(escape)
			from = i + 1
		}
	}
	e.add(s[from:])
	e.add(`"`)
}

// jsonToken is what stands next in a text; its names are those of the library's errors.
type jsonToken string

const (
	jsonObject   jsonToken = "T_OBJ_BEGIN"
	jsonObjEnd   jsonToken = "T_OBJ_END"
	jsonArray    jsonToken = "T_ARR_BEGIN"
	jsonArrayEnd jsonToken = "T_ARR_END"
	jsonText     jsonToken = "T_STRING"
	jsonNumber   jsonToken = "T_NUMBER"
	jsonBool     jsonToken = "T_BOOLEAN"
	jsonNil      jsonToken = "T_NULL"
	jsonColon    jsonToken = "T_COLON"
	jsonComma    jsonToken = "T_COMMA"
	jsonEnd      jsonToken = "T_END"
)

var jsonSigns = [256]jsonToken{'{': jsonObject, '}': jsonObjEnd, '[': jsonArray, ']': jsonArrayEnd, ':': jsonColon, ',': jsonComma}

type jsonDecoder struct {
	t      *lua.Thread
	config *jsonConfig
	data   string
	pos    int
	at     int       // where the token begins
	token  jsonToken // or what is wrong with it
	value  lua.Value // of a string, number or boolean
}

func (d *jsonDecoder) all() lua.Value {
	if len(d.data) >= 2 && (d.data[0] == 0 || d.data[1] == 0) {
		d.t.Errorf("JSON parser does not support UTF-16 or UTF-32")
	}
	return d.document()
}

func (d *jsonDecoder) expected(what string) {
	d.t.Errorf("Expected %s but found %s at character %d", what, string(d.token), d.at+1)
}

func (d *jsonDecoder) peek(n int) byte {
	if d.pos+n < len(d.data) {
		return d.data[d.pos+n]
	}
	return 0
}

func (d *jsonDecoder) next() {
	for strings.IndexByte(" \t\r\n", d.peek(0)) >= 0 && d.pos < len(d.data) {
		d.pos++
	}
	d.t.Spend(1)
	d.at = d.pos
	rest := d.data[d.pos:]
	switch c := d.peek(0); {
	case c == 0:
		d.token = jsonEnd
	case jsonSigns[c] != "":
		d.token = jsonSigns[c]
		d.pos++
	case c == '"':
		d.text()
	case c == '-' || c >= '0' && c <= '9':
		if !d.config.decodeInvalid && strangeNumber(rest) {
			d.token = "invalid number"
			return
		}
		d.number()
	case strings.HasPrefix(rest, "true"):
		d.token, d.value, d.pos = jsonBool, lua.True, d.pos+4
	case strings.HasPrefix(rest, "false"):
		d.token, d.value, d.pos = jsonBool, lua.False, d.pos+5
	case strings.HasPrefix(rest, "null"):
		d.token, d.pos = jsonNil, d.pos+4
	case d.config.decodeInvalid && strangeNumber(rest):
		d.number()
	default:
		d.token = "invalid token"
	}
}

// strangeNumber reports whether s begins like a number that C reads and JSON doesn't know.
func strangeNumber(s string) bool { return strangePrefix.MatchString(s[:min(len(s), len("-inf"))]) }

var strangePrefix = regexp.MustCompile(`(?i)^(\+|-?(0[0-9x]|inf|nan))`)

func (d *jsonDecoder) number() {
	n := lua.NumberLen(d.data[d.pos:])
	if n == 0 {
		d.token = "invalid number"
		return
	}
	f, _ := lua.ParseNumber(d.data[d.pos : d.pos+n])
	d.token, d.value = jsonNumber, lua.Number(f)
	d.pos += n
}

func (d *jsonDecoder) text() {
	d.pos++
	fail := func(why jsonToken) { d.token, d.at = why, d.pos }
	var b []byte
	from := d.pos
	for {
		switch c := d.peek(0); c {
		case 0:
			fail("unexpected end of string")
			return
		case '"':
			d.token = jsonText
			if b == nil {
				d.value = d.t.String(strings.Clone(d.data[from:d.pos]))
			} else {
				d.value = d.t.Bytes(d.t.Append(b, d.data[from:d.pos]))
			}
			d.t.Spend((d.pos - from) / 64)
			d.pos++
			return
		case '\\':
			b = d.t.Append(b, d.data[from:d.pos])
			if d.peek(1) == 'u' {
				r, n := d.escape()
				if n == 0 {
					fail("invalid unicode escape code")
					return
				}
				b = d.t.Append(b, string(utf8.AppendRune(nil, r)))
				d.pos += n
			} else {
				i := strings.IndexByte(`"\/btnfr`, d.peek(1))
				if i < 0 || d.peek(1) == 0 {
					fail("invalid escape code")
					return
				}
				b = d.t.Append(b, "\"\\/\b\t\n\f\r"[i:i+1])
				d.pos += 2
			}
			from = d.pos
		default:
			d.pos++
		}
	}
}

// escape reads the \uXXXX at pos, or two that belong together, and how long it is; 0 is a fault.
func (d *jsonDecoder) escape() (rune, int) {
	hex := func(from int) rune {
		r := rune(0)
		for i := range 4 {
			digit := strings.IndexByte("0123456789abcdef", d.peek(from+i)|0x20)
			if c := d.peek(from + i); c < '0' || digit < 0 {
				return -1
			}
			r = r<<4 | rune(digit)
		}
		return r
	}
	r := hex(2)
	if r < 0 {
		return 0, 0
	}
	if !utf16.IsSurrogate(r) {
		return r, 6
	}
	if d.peek(6) != '\\' || d.peek(7) != 'u' {
		return 0, 0
	}
	if r = utf16.DecodeRune(r, hex(8)); r == utf8.RuneError {
		return 0, 0
	}
	return r, 12
}

// jsonContainer is an array or object whose end has not been read.
type jsonContainer struct {
	table *lua.Table
	end   jsonToken
	count int // of members so far
}

// document reads one JSON value and the end of the text. Each iteration stores one value in the
// innermost open container; a container is stored when it opens. Error texts are those of Lua CJSON.
func (d *jsonDecoder) document() (root lua.Value) {
	open := make([]jsonContainer, 0, 8)
	for d.next(); ; {
		var v lua.Value
		if len(open) == 0 {
			v = d.startValue()
			root = v
		} else {
			parent := &open[len(open)-1]
			key := d.memberKey(parent)
			v = d.startValue()
			parent.table.Set(d.t.State, key, v)
		}
		switch d.token {
		case jsonArray:
			open = append(open, jsonContainer{table: v.Table(), end: jsonArrayEnd})
		case jsonObject:
			open = append(open, jsonContainer{table: v.Table(), end: jsonObjEnd})
		}
		if len(open) > min(d.config.decodeDepth, maxJSONDepth) {
			d.t.Errorf("Found too many nested data structures (%d) at character %d", len(open), d.pos)
		}
		for d.next(); len(open) > 0 && d.token == open[len(open)-1].end; d.next() {
			open = open[:len(open)-1]
		}
		if len(open) == 0 {
			d.consume(jsonEnd, "the end")
			return root
		}
	}
}

// memberKey reads up to the next value of c and returns its key or index.
func (d *jsonDecoder) memberKey(c *jsonContainer) lua.Value {
	c.count++
	if c.end == jsonArrayEnd {
		if c.count > 1 {
			d.consume(jsonComma, "comma or array end")
		}
		return lua.Number(float64(c.count))
	}
	if c.count > 1 {
		d.consume(jsonComma, "comma or object end")
	}
	key := d.value
	d.consume(jsonText, "object key string")
	d.consume(jsonColon, "colon")
	return key
}

// startValue returns the value that the current token starts. A table is still empty.
func (d *jsonDecoder) startValue() lua.Value {
	switch d.token {
	case jsonText, jsonNumber, jsonBool:
		return d.value
	case jsonArray, jsonObject:
		return lua.Of(d.t.NewTable(0, 0))
	case jsonNil:
		return jsonNull
	}
	d.expected("value")
	return lua.Nil
}

func (d *jsonDecoder) consume(token jsonToken, description string) {
	if d.token != token {
		d.expected(description)
	}
	d.next()
}
