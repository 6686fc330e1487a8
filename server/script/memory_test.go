package script

import (
	"runtime"
	"strings"
	"testing"
)

// meter is a Host that measures the process when a limit ends the script, while all its memory is still in use.
type meter struct {
	store
	inUse int
}

func (m *meter) Ended(string) { m.inUse = memoryInUse() }

// memoryInUse returns the bytes of all stacks, before a collection shrinks them, and of the live heap.
func memoryInUse() int {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	runtime.GC()
	runtime.ReadMemStats(&after)
	return int(before.StackInuse + after.HeapAlloc)
}

// Each script grows without end in a place that it cannot name: Go's stack, arguments in flight, or a closure of Go.
func TestMemoryLimitCoversWhatAScriptHoldsIndirectly(t *testing.T) {
	const limit = 4 << 20
	recursion := func(before, after string, n int) string {
		return "local function f(x) local y = " + strings.Repeat(before, n) + "f(x)" + strings.Repeat(after, n) + " end f(1)"
	}
	statements := func(before, after string) string {
		return "local function f(x) " + strings.Repeat(before, 40) + " f(x) " + strings.Repeat(after, 40) + " end f(1)"
	}
	const (
		many = "local t = {} for i = 1, 3000 do t[i] = i end "
		deep = "local d = {} for i = 1, 990 do d = {d} end "
		keep = "local kept = {} while true do local s = string.rep('x', 1e5) kept[#kept + 1] = "
	)
	suspended := func(work string) string {
		return "while true do coroutine.wrap(function() " + work + " coroutine.yield() end)() end"
	}
	for name, source := range map[string]string{
		"plain recursion":     recursion("", "", 0),
		"sum":                 recursion("", " + 1", 200),
		"quotient":            recursion("", " / x", 4000),
		"comparison":          recursion("", " == x", 200),
		"or":                  recursion("", " or x", 200),
		"field":               recursion("", ".a", 200),
		"index":               recursion("", "[x + 1]", 200),
		"call of a result":    recursion("", "(1)", 200),
		"method":              recursion("", ":m()", 200),
		"argument":            recursion("x(", ")", 90),
		"negation":            recursion("- ", "", 150),
		"concatenation":       recursion("x .. (", ")", 60),
		"table":               recursion("{a = ", "}", 90),
		"condition":           "local function f(x) if f(x)" + strings.Repeat(" and x", 500) + " then end end f(1)",
		"for":                 statements("for i = 1, 2 do ", "end "),
		"iterator":            "local t = {1} " + statements("for k in pairs(t) do ", "end "),
		"if":                  statements("if x then ", "end "),
		"pcall":               "local function f() pcall(f) end f()",
		"gsub":                "local function f() ('a'):gsub('.', f) end f()",
		"sort":                "local function f() table.sort({1, 2}, f) end f()",
		"metamethod":          "local t = setmetatable({}, {__index = function(t, k) return t[k] end}) return t.x",
		"varargs":             many + "local function f(...) f(...) end f(unpack(t))",
		"varargs, tail call":  many + "local f local function g(...) f(...) end f = function(...) return g(...) end f(unpack(t))",
		"arguments of Go":     many + "local function f() table.sort({1, 2}, f, unpack(t)) end f()",
		"arguments of resume": many + "while true do coroutine.wrap(function() coroutine.yield() end)(unpack(t)) end",
		"results of yield":    many + "while true do coroutine.wrap(function() coroutine.yield(unpack(t)) end)() end",
		"new coroutine":       keep + "coroutine.create(function() return s end) end",
		"wrapped coroutine":   keep + "coroutine.wrap(function() return s end) end",
		"dead coroutine":      keep + "coroutine.create(function() return s end) coroutine.resume(kept[#kept]) end",
		"gmatch":              keep + "s:gmatch('x') end",
		"substring":           keep + "{s:sub(1, 5000), s:match('xx')} end",
		"stack of cjson":      deep + suspended("cjson.encode(d)"),
		"stack of cmsgpack":   suspended("cmsgpack.unpack(string.rep('\\145', 2000) .. '\\1')"),
		"stack of loadstring": suspended("loadstring('return x' .. string.rep('+x', 1000))"),
	} {
		var e Engine
		m := new(meter)
		runtime.GC()
		before := memoryInUse()
		got := eval(&e, source, Run{Limits: Limits{Memory: limit}}, m)
		// Go doubles a stack when it grows, and the race detector makes frames larger.
		if used := m.inUse - before; !strings.Contains(got, tooMuchMemory) || used > 3*limit {
			t.Errorf("%s: %d KiB in use with a limit of %d KiB, reply %.100q", name, used>>10, limit>>10, got)
		}
	}
}

// The compiler recurses as deep as the syntax tree is, whatever the limit of a run.
func TestSyntaxTreeHasABoundedDepth(t *testing.T) {
	chain := strings.Repeat("+x", 4000)
	if _, err := Compile([]byte("return (x" + chain + ")")); err != nil {
		t.Error(err)
	}
	for _, source := range []string{
		"return ((x" + chain + ")" + chain + ")",
		"return (function() return x" + chain + " end)()" + chain,
		"function x" + strings.Repeat(".x", 8000) + "() end",
	} {
		if _, err := Compile([]byte(source)); err == nil || !strings.Contains(err.Error(), "too many syntax levels") {
			t.Errorf("%.30s: %v", source, err)
		}
	}
}

// Each stack overflow costs as many steps as there are calls on the stack, so that catching it again and again soon ends the script.
func TestRecursivePcallOverACycleEndsSoon(t *testing.T) {
	const source = `local a = {} a.prev, a.next = a, a
		local function size(t) for _, v in pairs(t) do if not pcall(size, v) then redis.log(0, 'caught') end end end
		size(a)`
	var e Engine
	host := new(store)
	if got := eval(&e, source, Run{}, host); !strings.Contains(got, tooManySteps) || len(host.log) > 1000 {
		t.Errorf("%d errors were caught before %.100q", len(host.log), got)
	}
}

// A pcall that recovers from the end of the run and panics again makes unwinding quadratic in the depth.
func TestEndOfARunPassesNestedPcallsAtOnce(t *testing.T) {
	var e Engine
	host := new(panicCounter)
	eval(&e, `local function f(n) if n < 500 then pcall(f, n + 1) end while true do end end f(0)`, Run{Limits: Limits{Steps: 100_000}}, host)
	if host.panics < 1 || host.panics > 2 {
		t.Errorf("%d panics were on the stack", host.panics)
	}
}

type panicCounter struct {
	store
	panics int
}

func (p *panicCounter) Ended(string) {
	callers := make([]uintptr, 1<<15)
	frames := runtime.CallersFrames(callers[:runtime.Callers(0, callers)])
	for more := true; more; {
		var f runtime.Frame
		if f, more = frames.Next(); f.Function == "runtime.gopanic" {
			p.panics++
		}
	}
}
