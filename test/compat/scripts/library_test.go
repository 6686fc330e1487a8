package scripts

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/server/script"
	"github.com/raftkv/raftkv/test/compat/redistest"
)

// some joins up to most random parts.
func (m maker) some(most int, parts ...string) string {
	var b strings.Builder
	for range m.IntN(most + 1) {
		b.WriteString(m.pick(parts...))
	}
	return b.String()
}

func (m maker) patternScript() string {
	subject := m.some(10, "a", "a", "b", "(", ")", "1", " ", "]", "-", "^", "Z", `\0`, `\200`)
	pattern := m.some(5, strings.Fields(`a b . . * + - ? ( ) () (.-) (a*) (.) %1 %2 %0 %b() %baa %b %f[%w] %f[%z] %f
		[ ] [^ ^ $ % %a %S %p %c %X %u [a-z] [^a] []] [%]-] [a-%%] [1-\255] .* .?`)...)
	return fmt.Sprintf("local s, p = '%s', '%s' ", subject, pattern) + m.pick(
		"return {s:find(p)}", "return {s:match(p, 2)}", "return {s:gsub(p, '<%1>')}", "return {s:gsub(p, '%0%2', 2)}",
		"return {s:gsub(p, function(a, b) return b or (tostring(a):gsub('.-', '_')) end)}",
		"local r = {} for a, b in s:gmatch(p) do r[#r+1] = {a, b} end return r")
}

func (m maker) tableScript() string {
	// Collection changes where Redis puts a key that was deleted and is set again.
	s := "collectgarbage() local r, t = {}, {" + m.some(6, "1,", "nil,") + "} "
	for range m.IntN(60) {
		key := fmt.Sprintf(m.pick("%d", "%d", "%d", "'k%d'", "%d.5"), m.IntN(1+m.IntN(40)))
		s += "t[" + key + "] = " + m.pick("1", "1", "nil") + " r[#r+1] = #t "
	}
	return s + "for k in pairs(t) do r[#r+1] = tostring(k) end return r"
}

func (m maker) sortScript() string {
	return "local keys, t, calls = {" + m.some(30, "1,", "2,", "3,", "4,") + "}, {}, {} for i in ipairs(keys) do t[i] = i end " +
		"table.sort(t, function(a, b) calls[#calls+1] = 100*a+b return keys[a] < keys[b] end) return {t, calls}"
}

func (m maker) structScript() string {
	format := m.some(5, strings.Fields("b B h H i I3 i5 I9 i33 l T f d x c c2 Bc0 s < > ! !2 !3 y ?")...)
	return fmt.Sprintf(m.pick("return struct.size('%s')", "return struct.pack('%s', 1, -20, 300, '70000', 5.5)",
		"return {struct.unpack('%s', '"+m.some(40, `\0`, `\1`, `\2`, `\200`)+"', 2)}"), format)
}

func (m maker) jsonScript() string {
	return "return cjson.encode(cjson.decode('" + m.pick("", "[", `{"k":`) +
		m.some(5, strings.Fields(`[ ] { } , , : "a" "b": 1 [] {} [1,[2]] {"x":{},"y":null} true +1 01 Inf x`)...) + m.pick("", "]", "}") + "'))"
}

func (m maker) operatorScript() string {
	s := "local a, b = 2, 4 local function f() return 1, 2 end return {"
	for range m.IntN(5) {
		s += m.pick("a", "b", "a", "b", "- a", "not b", "#'x'", "true", "a^-a^a") + m.pick(" + ", " - ", " * ", " .. ", " < ", " == ", " and ", " or ")
	}
	return s + "f()}"
}

func evaluate(t *testing.T, engine *script.Engine, source string) resp.Value {
	t.Helper()
	s, err := script.Compile([]byte(source))
	if err != nil {
		t.Fatalf("%s: %v", source, err)
	}
	return engine.Run(s, script.Run{}, nil)
}

// These cover what the Lua manual leaves open: iteration order, borders, ties in sorting, which error comes first.
func TestRandomLibraryCallsMatchRedis(t *testing.T) {
	theirs := dial(t, redistest.Start(t))
	var engine script.Engine
	for name, generate := range map[string]func(maker) string{
		"pattern": maker.patternScript, "table": maker.tableScript, "sort": maker.sortScript,
		"struct": maker.structScript, "json": maker.jsonScript, "operator": maker.operatorScript,
	} {
		t.Run(name, func(t *testing.T) {
			m := maker{rand.New(rand.NewPCG(*seed, 0))}
			for i := range *many / 5 {
				if i%50 == 0 {
					theirs.Do("SCRIPT", "FLUSH") // keeps collection cheap
				}
				source := generate(m)
				theirs.Do("EVAL", source, "0")
				var w resp.Writer
				w.Value(evaluate(t, &engine, source))
				if got, want := string(w.Bytes()), theirs.Raw.String(); got != want {
					t.Fatalf("-seed %d\n%s\n got %q\nwant %q", *seed, source, got, want)
				}
			}
		})
	}
}

// The C library under Redis does not always round correctly, so some inexact results may differ by one bit.
func TestPowersAndLogarithmsMatchRedis(t *testing.T) {
	theirs := dial(t, redistest.Start(t))
	var engine script.Engine
	for _, tc := range []struct {
		expr         string
		n, mayDiffer int
	}{
		{"(i^3)^(1/3)", 200, 0},
		{"math.floor(math.pow(i^5, 0.2))", 1000, 0},
		{"math.log10('1e' .. i - 300)", 600, 0},
		{"math.floor(math.log10(10^i - 1))", 20, 0},
		{"math.log(2^i) / math.log(2)", 1000, 0},
		{"2^(i - 1100)", 2200, 0},
		{"special[i % 12 + 1]^special[math.ceil(i / 12)]", 144, 0},
		{"math.log10(special[i])", 12, 0},
		{"math.log(special[i])", 12, 0},
		{"math.exp(special[i])", 12, 0},
		{"10^(i - 300)", 600, 3},
		{"(i / 7)^(i % 97 / 3 - 16)", 5000, 15},
		{"(-1.001)^i", 5000, 15},
		{"math.exp(i / 4 - 600)", 5000, 15},
		{"math.log(i / 7)", 5000, 15},
		{"math.log10(i / 7)", 5000, 500},
	} {
		source := fmt.Sprintf(`local r, special = {}, {0, tonumber('-0'), 1, -1, 0.5, -0.5, 2, -3, 1e308, -1e308, math.huge, -math.huge}
			for i = 1, %d do r[i] = string.format('%%.17g', %s) end return r`, tc.n, tc.expr)
		got, want := evaluate(t, &engine, source).Array, theirs.Do("EVAL", source, "0").Array
		if len(got) != tc.n || len(want) != tc.n {
			t.Fatalf("%s: %d results, %d from Redis, want %d", tc.expr, len(got), len(want), tc.n)
		}
		differ := 0
		for i := range got {
			a, b := string(got[i].Bytes), string(want[i].Bytes)
			if a == b || strings.HasSuffix(a, "nan") && strings.HasSuffix(b, "nan") { // the sign of NaN depends on the C library
				continue
			}
			x, _ := strconv.ParseFloat(a, 64)
			y, _ := strconv.ParseFloat(b, 64)
			if differ++; differ > tc.mayDiffer || math.Nextafter(x, y) != y {
				t.Errorf("%s with i = %d: got %s, want %s (difference number %d)", tc.expr, i+1, a, b, differ)
				break
			}
		}
		t.Logf("%s: %d of %d differ", tc.expr, differ, tc.n)
	}
}
