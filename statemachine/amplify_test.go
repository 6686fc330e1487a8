package statemachine

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"unsafe"

	"github.com/raftkv/raftkv/internal/testenv"
)

// heavyKey is a key of exploreFixture that has grown to most of the data.
type heavyKey struct {
	name, key string
	kind      keyType
	grow      func() []Command
}

const (
	heavyValue    = 256 << 10
	heavyElements = 30_000
)

// repeated returns a command with n groups of further arguments.
func repeated(c Command, n int, args func(i int) []string) []Command {
	for i := range n {
		c.Args = append(c.Args, cmd(0, args(i)...).Args...)
	}
	return []Command{c}
}

func commandSeries(n int, c func(i int) Command) (list []Command) {
	for i := range n {
		list = append(list, c(i))
	}
	return list
}

func heavyKeys() []heavyKey {
	longText := strings.Repeat("v", 32<<10)
	long := func(i int) string { return fmt.Sprint(longText, i) }
	short := func(i int) []string { return []string{fmt.Sprint("m", i)} }
	entries := func(n int, value string) []Command {
		return commandSeries(n, func(int) Command { return cmd(OpXAdd, "X", "*", "", "f", value) })
	}
	return []heavyKey{
		{"long string", "P", stringKey, func() []Command {
			return append(commandSeries(64, func(int) Command { return cmd(OpAppend, "P", strings.Repeat("1", heavyValue/64)) }), cmd(OpSet, "S", strings.Repeat("ab", 25)))
		}},
		{"two strings", "S", stringKey, func() []Command { return []Command{cmd(OpSet, "S", strings.Repeat("ab", 1000))} }},
		{"many keys", "s", anyKey, func() []Command {
			return repeated(cmd(OpMSet), heavyElements/2, func(i int) []string { return append(short(i), "") })
		}},
		{"short fields", "H", hashKey, func() []Command {
			return repeated(cmd(OpHSet, "H"), heavyElements, func(i int) []string { return append(short(i), "") })
		}},
		{"long fields", "H", hashKey, func() []Command {
			return repeated(cmd(OpHSet, "H"), 40, func(i int) []string { return []string{fixtureMember(i), long(i)} })
		}},
		{"short members", "E", setKey, func() []Command { return repeated(cmd(OpSAdd, "E"), heavyElements, short) }},
		{"long members", "E", setKey, func() []Command {
			return repeated(cmd(OpSAdd, "E"), 40, func(i int) []string { return []string{long(i)} })
		}},
		{"short scored members", "Z", zsetKey, func() []Command {
			return repeated(cmd(OpZAdd, "Z"), heavyElements/2, func(i int) []string { return append([]string{string(scored(1))}, short(i)...) })
		}},
		{"long scored members", "Z", zsetKey, func() []Command {
			return repeated(cmd(OpZAdd, "Z"), 40, func(i int) []string { return []string{string(scored(1)), long(i)} })
		}},
		{"short elements", "L", listKey, func() []Command {
			return repeated(cmd(OpPush, "L").with(0, FlagRight), 2*heavyElements, func(int) []string { return []string{"a", "b", "b", "b", "b"} })
		}},
		{"long elements", "L", listKey, func() []Command {
			return repeated(cmd(OpPush, "L").with(0, FlagRight), 40, func(i int) []string { return []string{fixtureMember(1), long(i)} })
		}},
		{"unread entries", "X", streamKey, func() []Command { return entries(2*heavyElements, "v") }},
		{"long entries", "X", streamKey, func() []Command { return entries(40, long(0)) }},
		{"pending entries", "X", streamKey, func() []Command {
			return append(entries(heavyElements/3, "v"), cmd(OpXReadGroup, "g", "ann", "X", ">"))
		}},
		{"long names", "X", streamKey, func() []Command {
			return slices.Concat(commandSeries(20, func(i int) Command { return cmd(OpXGroupCreate, "X", long(i), "0").with(-1) }),
				commandSeries(20, func(i int) Command { return cmd(OpXReadGroup, "g", long(i), "X", ">").with(1) }))
		}},
	}
}

// amplify returns a command of a row that is likely to ask for much with little: one value named many
// times, by arguments or by a pattern, the largest counts, or long arguments.
func (g *commandSource) amplify(o *operation, key string) Command {
	c := oneOf(g.Rand, g.examples[o.op]...).on(key)
	if g.chance(4) {
		c = g.command(o, key)
	}
	if g.chance(2) {
		c.Num = oneOf[int64](g.Rand, 0, 0, -1, 1<<30, heavyElements/7, heavyElements/2, -heavyElements/7)
	}
	if g.chance(2) {
		c.Seq = uint64(oneOf[int64](g.Rand, -1, -1, -2, 0, 1<<30))
	}
	for g.chance(2) {
		c.Flags ^= g.flag(o)
	}
	if o.op == OpZCombine && c.Flags&FlagDiff != 0 {
		c.Flags &^= FlagInter // no command has both
	}
	for len(c.Args) > 0 && g.chance(2) {
		c.Args[g.IntN(len(c.Args))] = []byte(oneOf(g.Rand, key, key, "names", "names", "*", "*", "a", "+", strings.Repeat("n", 20_000)))
	}
	switch common := oneOf(g.Rand, "a", "b"); g.IntN(4) {
	case 0: // the elements of a list name the key
		for i, arg := range c.Args {
			if string(arg) == key {
				c.Args[i] = []byte("names")
			} else if kindOfArg(arg) != argKey {
				c.Args[i] = []byte("*")
			}
		}
	case 1: // most elements match
		for i, arg := range c.Args {
			if kindOfArg(arg) == argMember {
				c.Args[i] = []byte(common)
			}
		}
	}
	if n := len(c.Args); o.most == unbounded && n > 0 && g.chance(2) {
		from, times := n-1-g.IntN(min(n, 2)), 200
		tail, how := slices.Clone(c.Args[from:]), g.IntN(3)
		c.Args = c.Args[:from]
		for i := range times * len(tail) {
			switch arg := tail[i%len(tail)]; how {
			case 0:
				c.Args = append(c.Args, arg)
			case 1:
				c.Args = append(c.Args, tail[i/times]) // as XREAD has keys and IDs
			default:
				if kind := kindOfArg(arg); kind == argMember {
					arg = fmt.Append(nil, "m", i)
				} else if kind != argScore {
					arg = fmt.Append(bytes.Clone(arg[:min(len(arg), 1000)]), i)
				}
				c.Args = append(c.Args, arg)
			}
		}
	}
	return c
}

// heavyNode returns a function that makes a nearly full node with a heavy key. The list "names" names that key many times.
func heavyNode(t *testing.T, level int64, h heavyKey) func() *rig {
	r := rigAt(t, level)
	for _, c := range slices.Concat(exploreFixture(), h.grow(), repeated(cmd(OpPush, "names"), 200, func(int) []string { return []string{h.key} })) {
		if result := r.result(c); ResultKind(result[0]) == ResultError {
			t.Fatalf("%v: %s", c.Op, result)
		}
	}
	r.do(capacityOf(r.m.Memory().Used * 33 / 32))
	restore := r.copier()
	return func() *rig {
		r := restore()
		r.result(cmd(OpSetBit, "P").with(0, FlagOne)) // a restored string is not in pages
		return r
	}
}

// amplifyRows runs amplified commands of all rows on a heavy key, and returns the first fault of each row.
func amplifyRows(t *testing.T, g *commandSource, level int64, h heavyKey, rounds int) (faults []string) {
	fresh := heavyNode(t, level, h)
	r := fresh()
	used := r.m.Memory().Used
	for _, o := range g.data {
		if kind := keyTypeOf(o); kind != noKey && kind != anyKey && kind != h.kind {
			continue
		}
		g.Rand = rand.New(rand.NewPCG(uint64(rounds), uint64(o.op))) // a new row must not change the commands of the others
		restores := rounds
		if keyTypeOf(o) != h.kind {
			restores = rounds / 6 // DEL and its like change every heavy key, each time
		}
		for i := 0; i < rounds*(1+min(int(o.flags), 2)) && restores > 0; i++ {
			c, key := g.amplify(o, h.key), r.m.st.Get([]byte(h.key))
			request, version, longest := AppendCommand(nil, c), key.Version(), int64(32<<10)
			if Check(request) != nil && !c.Op.ReadOnly() {
				continue
			}
			if h.kind == stringKey {
				longest = max(longest, key.Size())
			}
			x := startMeter(r.m, request, longest)
			var result []byte
			if c.Op.ReadOnly() {
				result = r.m.Query(request, nil)
			} else {
				result = r.m.Apply(r.entry(request), nil)
			}
			verdicts := x.stop(result, 0)
			now := r.m.Memory().Used
			if after := r.m.st.Get([]byte(h.key)); after == nil || after.Version() != version || max(now-used, used-now) > used/64 || c.Op == OpLimit {
				r, restores = fresh(), restores-1
			}
			if len(verdicts) > 0 {
				faults = append(faults, fmt.Sprintf("%s: %s: %s; it answered %.60q", h.name, describe(c), verdicts[0], result))
				break
			}
		}
	}
	return faults
}

// No read or write takes more memory than its row and the limits say, on a key that is most of a nearly full node.
func TestAmplifiedCommandsStayWithinTheirCharge(t *testing.T) {
	testenv.NotShort(t)
	shrinkThresholds(t)
	rounds := 12
	if testenv.Full() {
		rounds = 100
	}
	g, _ := newCommandSource(t, level, append(exploreExamples(t), heavyExamples(t)...))
	for _, h := range heavyKeys() {
		for _, fault := range amplifyRows(t, g, level, h, rounds) {
			t.Error(fault)
		}
	}
}

// heavyExamples returns commands whose one argument holds many elements.
func heavyExamples(t *testing.T) (list []Command) {
	for _, h := range heavyKeys() {
		if !slices.Contains([]string{"short elements", "short members", "unread entries", "pending entries"}, h.name) {
			continue
		}
		r := levelled(t)
		for _, c := range slices.Concat(exploreFixture(), h.grow()) {
			r.result(c)
		}
		if h.name == "short elements" {
			r.result(cmd(OpLTrim, h.key).seq(3 * heavyElements))
		}
		dump := func() string { res, _ := DecodeResult(r.result(cmd(OpDump, h.key))); return string(res.Bytes) }
		list = append(list, cmd(OpRestore, "to", dump()).with(0, FlagReplace))
		if h.name == "pending entries" {
			r.result(cmd(OpXTrim, h.key, "0").with(0, FlagMaxLen))
			list = append(list, cmd(OpXState, "to", dump()))
		}
	}
	return list
}

// The check finds what level 6 got wrong.
func TestAmplifierFindsUnchargedGrowth(t *testing.T) {
	shrinkThresholds(t)
	g, _ := newCommandSource(t, 6, exploreExamples(t))
	g.data = []*operation{OpXReadGroup.info(), OpRename.info(), OpXAutoClaim.info()}
	keys := heavyKeys()
	faults := amplifyRows(t, g, 6, keys[slices.IndexFunc(keys, func(h heavyKey) bool { return h.name == "unread entries" })], 60)
	if len(faults) != len(g.data) {
		t.Errorf("found only %q", faults)
	}
}

// One write serves many blocked commands of every row that can block.
func TestServingBlockedCommandsStaysWithinLimits(t *testing.T) {
	const readers = 100
	value := strings.Repeat("v", heavyValue)
	cases := map[Op]struct {
		wait  func(i string) Command
		write Command
	}{
		OpXRead:      {func(string) Command { return cmd(OpXRead, "x", "$") }, cmd(OpXAdd, "x", "*", "", "f", value)},
		OpXReadGroup: {func(i string) Command { return cmd(OpXReadGroup, i, "c", "x", ">") }, block(OpBlock, nil, commandSeries(500, func(int) Command { return cmd(OpXAdd, "x", "*", "", "f", "v") })...)},
		OpListMove:   {func(i string) Command { return cmd(OpListMove, "q"+i, "q"+i+"+") }, cmd(OpPush, "q", value)},
		OpLMPop:      {func(string) Command { return cmd(OpLMPop, "q").with(1 << 30) }, cmd(OpPush, "q", value)},
		OpZPop:       {func(string) Command { return cmd(OpZPop, "q").with(1 << 30) }, cmd(OpZAdd, "q", string(scored(1)), value)},
	}
	for i := range operations {
		o := &operations[i]
		if o.wait == nil {
			continue
		}
		tc, ok := cases[o.op]
		if !ok {
			t.Fatalf("%v can block, and needs a case", o.op)
		}
		r, kept, served := limited(t, NoEviction), make(map[*byte]int), int64(0)
		for i := range readers {
			name := strings.Repeat("+", i)
			r.do(cmd(OpXGroupCreate, "x", name, "$").with(-1, FlagMake))
			r.expectPrefix(cmd(OpWait, fmt.Sprint(i), string(AppendCommand(nil, tc.wait(name)))), "OK")
		}
		r.m.OnWaits(func(_, result []byte) { // a node keeps a result until its client has read it
			kept[unsafe.SliceData(result)] = len(result)
			served += int64(len(result))
		}, nil)
		request := AppendCommand(nil, tc.write)
		x := startMeter(r.m, request, heavyValue)
		result := r.m.Apply(r.entry(request), nil)
		all := 0
		for _, n := range kept {
			all += n
		}
		if verdicts := x.stop(result, served); len(verdicts) > 0 || ResultKind(result[0]) == ResultError || served == 0 || all > 2*heavyValue {
			t.Errorf("%v: %q; the write answered %.40q, and the results take %d bytes", o.op, verdicts, result, all)
		}
	}
}

func TestBlockedCommandsHaveAShareOfAFullNode(t *testing.T) {
	r := limited(t, NoEviction)
	r.do(cmd(OpSetRange, "big", "x").with(testCapacity))
	wait := func(id int, keys int) Command {
		pop := repeated(cmd(OpLMPop).with(1), keys, func(i int) []string { return []string{fmt.Sprint(i)} })
		return cmd(OpWait, fmt.Sprint(id), string(AppendCommand(nil, pop[0])))
	}
	r.wantOOM(true, wait(0, 5000))
	for i := range 200 {
		r.wantOOM(false, wait(i, 1))
	}
}
