package statemachine

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"slices"
	"sort"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/internal/testenv"
)

// A log of a released level must replay with the results that it had, refusals included: the memory
// estimates decide which writes happen. A line that changes in a golden file needs a new level.
func TestResultsOfLevel5(t *testing.T) {
	testenv.NotShort(t)
	g := &recorder{t: t, level: 5, commands: level5Examples(), seen: make(map[Op]bool)}
	g.recordCommon()
	g.compare()
}

// recorder records results on machines at a released level.
type recorder struct {
	t        *testing.T
	level    uint32
	commands []Command // the examples
	out      bytes.Buffer
	seen     map[Op]bool
}

func (g *recorder) recordCommon() {
	g.examples()
	g.memoryEstimates()
	g.controlOperations()
	g.eviction()
	g.fullNode()
}

// compare checks that every operation of the level was recorded, and compares the record with the golden file.
func (g *recorder) compare() {
	for op := range Op(255) {
		if op++; op.known() && op.info().level <= g.level && !g.seen[op] {
			g.t.Errorf("operation %d (%v) is not covered", op, op)
		}
	}
	compareGolden(g.t, fmt.Sprintf("testdata/level%d.golden", g.level), g.out.Bytes())
}

func (g *recorder) printf(format string, args ...any) { fmt.Fprintf(&g.out, format+"\n", args...) }

func (g *recorder) rig(commands ...Command) *rig {
	r := rigAt(g.t, int64(g.level))
	for _, c := range commands {
		if got := r.do(c); got[0] == '-' {
			g.t.Fatalf("%v: %s", c.Op, got)
		}
	}
	return r
}

// copier returns a function that restores copies of a rig.
func (r *rig) copier() func() *rig {
	at, content := meta(r.m), encode(r.t, r.m)
	return func() *rig {
		m := New(DefaultLimits())
		if err := m.Restore(at, bytes.NewReader(content)); err != nil {
			r.t.Fatal(err)
		}
		return &rig{t: r.t, m: m, now: r.now}
	}
}

// evaluate runs commands as a script. Its reply holds their results.
func evaluate(v *View, commands ...Command) (entry, result []byte) {
	return v.Run(AppendCommand(nil, evalOf("any")), func(*Command) (reply []byte) {
		for _, c := range commands {
			reply = v.Do(&c, reply)
		}
		return reply
	})
}

// result returns the encoded result of a read or a write.
func (r *rig) result(c Command) []byte {
	if c.Op.ReadOnly() {
		return r.m.Query(AppendCommand(nil, c), nil)
	}
	return r.m.Apply(r.entry(AppendCommand(nil, c)), nil)
}

// scriptResult evaluates a script, applies its effects and returns its result.
func (r *rig) scriptResult(commands ...Command) []byte {
	entry, result := evaluate(r.inPlaceView(), commands...)
	if entry != nil {
		return r.m.Apply(r.entry(entry), nil)
	}
	return result
}

func capacityOf(bytes int64) Command { return cmd(OpCapacity).with(bytes) }

func policyOf(p Policy) Command { return cmd(OpMaxMemory).with(0, FlagPolicy).seq(int64(p)) }

// examples runs each example on each key: alone, in a transaction and in a script, on five kinds of node.
func (g *recorder) examples() {
	base := g.rig(fixture(200)...)
	used := base.m.Memory().Used - 70*100 // about what is left once the early keys have expired
	var nodes []func() *rig
	for _, settings := range [][]Command{
		nil,
		{capacityOf(used + 500)},
		{capacityOf(used * 3 / 4)},
		{capacityOf(used), policyOf(AllKeysLRU)},
		{cmd(OpLimit, "request-elements").with(50), cmd(OpLimit, "value-bytes").with(8), cmd(OpLimit, "key-bytes").with(3), cmd(OpLimit, "script-bytes").with(2000)},
	} {
		r := base.copier()()
		for _, c := range settings {
			r.do(c)
		}
		r.now += 1000 * millisecond
		nodes = append(nodes, r.copier())
	}
	before, after := cmd(OpDel, "cold0"), cmd(OpIncrBy, "n").with(1)
	g.printf("# Digests of results, state hashes and sizes: without a limit, nearly full, above the hard limit, evicting, with low settings.")
	readers := make([]*rig, len(nodes))
	for _, example := range g.commands {
		g.seen[example.Op] = true
		line := fmt.Sprintf("%d %v", example.Op, example.Op)
		for i, node := range nodes {
			sum := sha256.New()
			for _, run := range []func(*rig, Command) []byte{
				(*rig).result,
				func(r *rig, c Command) []byte { return r.result(block(OpBlock, nil, before, c, after)) },
				func(r *rig, c Command) []byte { return r.scriptResult(before, c, after) },
			} {
				if readers[i] == nil {
					readers[i] = node()
				}
				r := readers[i]
				if !example.Op.ReadOnly() {
					r = node()
				}
				for _, key := range fixtureKeys {
					sum.Write(run(r, example.on(key)))
					fmt.Fprint(sum, r.m.Hash(), r.m.Memory().Used)
				}
			}
			line += fmt.Sprintf(" %.3x", sum.Sum(nil))
		}
		g.printf("%s", line)
	}
}

// memoryEstimates finds, to the byte, the capacity from which each write is no longer refused.
func (g *recorder) memoryEstimates() {
	small := g.rig(fixture(600)...)
	// Changing the ballast takes all the temporary memory that a full node has, and 1 MiB of free capacity.
	large := g.rig(append(fixture(600), cmd(OpSetRange, "ballast", "v").with(17<<20-1), cmd(OpLimit, "key-bytes").with(20))...)
	useUp, abort := cmd(OpSetBit, "ballast").with(1, FlagOne), cmd(OpSet, strings.Repeat("k", 21), "")
	least := func(r *rig, from int64, refusal string, try func() []byte) int {
		return sort.Search(1<<19, func(n int) bool {
			r.do(capacityOf(from + int64(n)))
			return !bytes.Contains(try(), []byte(refusal))
		})
	}
	script := func(v *View, commands ...Command) []byte {
		entry, result := evaluate(v, commands...)
		return append(entry, result...)
	}
	g.printf("# Free bytes needed, for each key that differs from a missing one: growth/rollback of a transaction/of a script/of a script in place.")
	for _, example := range g.commands {
		if example.Op.ReadOnly() {
			continue
		}
		line, missing := fmt.Sprintf("%d %v", example.Op, example.Op), ""
		for _, key := range append([]string{"none"}, keysFor(example.Op)...) {
			c := example.on(key)
			growth := least(small, small.m.Memory().Used*16/17-1, "OOM", func() []byte {
				v := small.m.View(small.now)
				entry, result := v.Run(AppendCommand(nil, evalOf("any")), func(*Command) []byte {
					v.Admit(true)
					return v.Do(&c, nil)
				})
				return append(entry, result...)
			})
			// MEMORY USAGE needs the elements, so it is refused after a deferred removal.
			commands, from := []Command{useUp, c, cmd(OpMemory, key), abort}, large.m.Memory().Used+1<<20
			needs := fmt.Sprint(growth,
				"/", least(large, from, "rollback", func() []byte { return large.result(block(OpBlock, nil, commands...)) }),
				"/", least(large, from, "rollback", func() []byte { return script(large.m.View(large.now), commands...) }),
				"/", least(large, from, "rollback", func() []byte { return script(large.inPlaceView(), commands...) }))
			if key == "none" {
				line, missing = line+" "+needs, needs
			} else if needs != missing {
				line += " " + key + "=" + needs
			}
		}
		g.printf("%s", line)
	}
}

// keysFor returns the fixture's keys of the type that a write is about.
func keysFor(op Op) []string {
	switch {
	case op == OpPFAdd || op == OpPFMerge:
		return []string{"hll"}
	case op < OpHSet:
		return []string{"S", "P", "H"}
	case op < OpSAdd:
		return []string{"H"}
	case op < OpPush:
		return []string{"E"}
	case op < OpZAdd || op == OpSortStore:
		return []string{"L"}
	case op < OpXAdd:
		return []string{"Z"}
	}
	return []string{"X"}
}

// record runs commands and prints their results.
func (g *recorder) record(r *rig, commands ...Command) {
	for _, c := range commands {
		g.seen[c.Op] = true
		g.state(r, c.Op.String(), r.result(c))
	}
}

func (g *recorder) state(r *rig, what string, result []byte) {
	g.printf("%s: %.160s; result %.3x hash %.4x used %d", what, show(g.t, result), sha256.Sum256(result), r.m.Hash(), r.m.Memory().Used)
}

// controlOperations covers the operations that cannot be part of a transaction.
func (g *recorder) controlOperations() {
	g.printf("# Sessions, users, blocking commands and settings.")
	r := g.rig(fixture(200)...)
	text := func(c Command) string { return string(AppendCommand(nil, c)) }
	session := int64(r.m.Applied().Index + 1)
	incr, pop := cmd(OpIncrBy, "n").with(1), cmd(OpLMPop, "queue").with(1)
	g.record(r,
		cmd(OpSessionOpen), once(session, 1, incr), once(session, 1, incr), once(session, 3, incr), once(session, 2, block(OpBlock, nil, incr, cmd(OpHGet, "h", "f"))),
		cmd(OpSessionKeep).with(session), cmd(OpTick), cmd(OpClock).with(5000), cmd(OpDeadline, "ttl"), cmd(OpLevel).with(5),
		cmd(OpUserSet, "bo", "off").with(0), cmd(OpUserGuard, text(cmd(OpUserDel, "al")), "bo", "1"), cmd(OpUserGuard, text(cmd(OpUserDel, "al")), "cy", "0"), cmd(OpUserDel, "bo"),
		cmd(OpWait, "one", text(pop)), cmd(OpWait, "two", text(cmd(OpXReadGroup, "g", "bob", "x", ">"))), cmd(OpWait, "three", text(pop)), cmd(OpPush, "queue", "job"), cmd(OpUnwait, "t"),
		cmd(OpPipeline, "four", "\x00\x01\x01\x00", text(cmd(OpPush, "queue", "job")), text(pop), text(pop), text(incr)),
		block(OpReadBlock, nil, cmd(OpGet, "n"), cmd(OpLLen, "L")), block(OpBlock, []condition{{"n", 1}}, incr),
		cmd(OpEffects, "", "\x02", text(incr)), evalOf("any"), capacityOf(1<<30), cmd(OpMaxMemory).with(1, FlagBytes, FlagConfigured), once(session, 3, incr))
	for i, request := range []Command{evalOf("any"), block(OpEvalBlock, nil, cmd(OpDel, "s"), evalOf("any"))} {
		g.seen[request.Op] = true
		v := r.m.View(r.now)
		entry, _ := v.Run(AppendCommand(nil, once(session, uint64(4+i), request)), func(*Command) []byte { return v.Do(&incr, nil) })
		g.state(r, "script above maxmemory", r.m.Apply(r.entry(entry), nil))
	}
	g.state(r, "tagged", r.m.Apply(r.entry(AppendCommand(Tags{}.Append(nil, []byte("tag")), cmd(OpDel, "n"))), nil))
	g.record(r, cmd(OpSessionClose).with(session), cmd(OpVerify))
	g.printf("snapshot %.8x", sha256.Sum256(encode(g.t, r.m)))
}

// eviction records the victims of each policy, picked by the leader and by a write.
func (g *recorder) eviction() {
	g.printf("# Eviction.")
	node := g.rig(fixture(200)...).copier()
	for p := AllKeysLRU; p <= VolatileTTL; p++ {
		r := node()
		r.do(capacityOf(r.m.Memory().Used))
		r.do(policyOf(p))
		var evict Command
		victims, _ := DecodeResult(r.result(cmd(OpVictims).with(7)))
		if err := evict.Decode(victims.Bytes); err != nil {
			g.t.Fatal(err)
		}
		g.printf("%v", p)
		grow := cmd(OpSetRange, "new", "v").with(30_000)
		g.record(r, evict, block(OpBlock, nil, grow), grow, cmd(OpZCombineStore, "to", "Z", "E", "z").with(3))
	}
}

// fullNode records the limits that need megabytes: temporary memory, replies and deferred removals.
func (g *recorder) fullNode() {
	g.printf("# A full node.")
	r := g.rig(append(fixture(600), cmd(OpSetRange, "ballast", "v").with(16<<20))...)
	r.do(capacityOf(r.m.Memory().Used + 20_000))
	times := func(n int, s string) []string { return slices.Repeat([]string{s}, n) }
	sorted := append([]string{"to", "L", ""}, times(600, "#")...)
	g.record(r,
		cmd(OpZCombine, times(300, "Z")...).with(300), cmd(OpSUnion, times(500, "E")...), cmd(OpSort, sorted[1:]...).with(0, FlagAlpha).seq(-1),
		cmd(OpSortStore, sorted...).with(0, FlagAlpha).seq(-1), cmd(OpZCombineStore, append([]string{"to"}, times(300, "Z")...)...).with(300),
		cmd(OpMGet, "ballast", "ballast"), cmd(OpDump, "ballast"), block(OpBlock, nil, cmd(OpGetRange, "ballast").seq(9<<20), cmd(OpIncrBy, "n")))

	useUp, last := cmd(OpSetBit, "ballast").with(1, FlagOne), cmd(OpIncrBy, "n").with(1)
	ids := func(op Op, args ...string) Command {
		for i := range 100 {
			args = append(args, fmt.Sprint(1+5*i))
		}
		return cmd(op, args...)
	}
	lrem, xdel := cmd(OpLRem, "L", fixtureMember(1)), ids(OpXDel, "X")
	r.do(cmd(OpXGroupCreate, "x", "other", "0").with(-1))
	r.do(capacityOf(r.m.Memory().Used + 6000))
	node := r.copier()
	for _, commands := range [][]Command{
		{lrem, cmd(OpLLen, "L"), last}, {lrem, cmd(OpLIndex, "L"), last}, {lrem, lrem, last}, {lrem, lrem},
		{xdel, ids(OpXAck, "X", "g"), cmd(OpXLen, "X"), cmd(OpExpire, "X").with(5000, FlagIn), last},
		{xdel, cmd(OpXAck, "X", "none", "1"), last}, {xdel, cmd(OpXRange, "X", "0", "9").with(-1), last},
		{cmd(OpZRemRange, "Z").seq(100), cmd(OpZCard, "Z"), last},
	} {
		commands = append([]Command{useUp}, commands...)
		r = node()
		g.record(r, block(OpBlock, nil, commands...))
		r = node()
		g.state(r, "script", r.scriptResult(commands...))
	}
	r.now += 10_000 * millisecond
	g.record(r, cmd(OpTick))
}
