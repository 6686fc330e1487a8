package statemachine

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
)

// commandSource makes random commands for every row of the operation table. It mutates examples,
// and finds examples for a row that has none by trying arguments until the handler accepts some.
type commandSource struct {
	*rand.Rand
	rows       []*operation // all of a level
	data       []*operation // the reads and writes among them, except transactions
	deferrable []*operation
	examples   map[Op][]Command
}

// exploreFixture extends fixture by a large stream without groups, a set of integers and a dense HyperLogLog.
var exploreFixture = sync.OnceValue(func() []Command {
	list := append(fixture(exploreElements), cmd(OpSAdd, "i", "1", "2", "70000"), cmd(OpCopy, "X", "Y"), cmd(OpXGroupDestroy, "Y", "g"))
	dense := []string{"HLL"}
	for i := range 2000 {
		dense = append(dense, fmt.Sprint(i))
	}
	for i := range exploreElements {
		list = append(list, cmd(OpXAdd, "W", fmt.Sprint(i+1, "-0"), "", "f", strings.Repeat("w", 100)))
	}
	return slices.Clip(append(list, cmd(OpPFAdd, dense...)))
})

// exploreExamples returns examples of the rows whose arguments are too particular to be guessed, and of rare options.
func exploreExamples(t *testing.T) []Command {
	list := append(level5Examples(),
		cmd(OpXClaim, anyName, "g", "bob", "0", "1-0", "IDLE", "5", "RETRYCOUNT", "3", "LASTID", "120-0", "JUSTID"),
		cmd(OpXDeliveries, anyName, "g", "0", "99", "0", "ann").with(50).seq(1), cmd(OpSPop, anyName).with(150),
		cmd(OpSort, "i", "cold*", "cold*", "#").with(0, FlagAlpha, FlagBy).seq(-1), cmd(OpBitOp, "to", anyName).with(BitNot),
		cmd(OpBitOp, "to", anyName, "P").with(BitAnd), cmd(OpIncrByFloat, anyName, "0x1.8p-3"), cmd(OpLPos, anyName, fixtureMember(1)).with(-1))
	r := rigAt(t, 5)
	for _, c := range fixture(exploreElements) {
		r.do(c)
	}
	for _, key := range fixtureKeys {
		if dump, _ := DecodeResult(r.result(cmd(OpDump, key))); dump.Kind == ResultBytes {
			list = append(list, cmd(OpRestore, anyName, string(dump.Bytes)).with(0, FlagReplace))
		}
	}
	return list
}

const exploreElements = 160 // enough for the large encodings

var (
	keysByType = map[keyType][]string{
		stringKey: {"s", "S", "P", "ttl", "hll", "HLL"}, hashKey: {"h", "H"}, setKey: {"e", "E", "i"},
		listKey: {"l", "L"}, zsetKey: {"z", "Z"}, streamKey: {"x", "X", "X", "Y", "W"},
	}
	exploreKeys = append([]string{"to", "new", "", "i", "Y", "W", "HLL", "cold1"}, fixtureKeys...)

	exploreNumbers = []int64{0, 0, 0, 1, 1, -1, -1, 2, 3, -2, 7, 50, 150, -150, 1000, 5000, 20_000, 100_000, 1 << 32, math.MaxInt64, math.MinInt64}
	exploreScores  = []float64{0, 1, 2, 2.5, -1, 100, 1e300, math.Inf(1), math.Inf(-1)}
	exploreWords   = []string{"", "*", "$", ">", "+", "-", "#", "m*", "[m", "(member-0100", "H*->f", "5000-*", "1.5", "hash", "FORCE", "JUSTID", "IDLE", "TIME", "RETRYCOUNT", "LASTID"}
)

func oneOf[T any](r *rand.Rand, list ...T) T { return list[r.IntN(len(list))] }

func (g *commandSource) chance(in int) bool { return g.IntN(in) == 0 }

// argKind is a sort of argument. Mutations mostly stay within one.
type argKind int

const (
	argKey argKind = iota
	argMember
	argID
	argInteger
	argScore
	argName // of a group or consumer
	argWord
	argValue
	argField // of BITFIELD
	argKinds
)

func kindOfArg(a []byte) argKind {
	var ms, seq int
	switch n, _ := fmt.Sscanf(string(a[:min(len(a), 20)]), "%d-%d", &ms, &seq); {
	case len(a) > 0 && slices.Contains(exploreKeys, string(a)):
		return argKey
	case bytes.HasPrefix(a, []byte("member-")):
		return argMember
	case slices.Contains([]string{"g", "ann", "bob"}, string(a)):
		return argName
	case slices.Contains(exploreWords, string(a)):
		return argWord
	case n == 2:
		return argID
	case n == 1:
		return argInteger
	case len(a) == len(scored(0)):
		return argScore
	case len(a) == len(AppendField(nil, Field{})):
		return argField
	}
	return argValue
}

func (g *commandSource) arg(kind argKind) []byte {
	element := g.IntN(oneOf(g.Rand, 3, 10, exploreElements+10))
	switch kind {
	case argKey:
		return []byte(oneOf(g.Rand, exploreKeys...))
	case argMember:
		return []byte(fixtureMember(element))
	case argID:
		return fmt.Append(nil, element+oneOf(g.Rand, 1, 1, 1, 9000), "-0")
	case argInteger:
		return fmt.Append(nil, oneOf(g.Rand, int64(element), g.number()))
	case argScore:
		return scored(oneOf(g.Rand, float64(element), oneOf(g.Rand, exploreScores...)))
	case argName:
		return []byte(oneOf(g.Rand, "g", "g", "ann", "bob"))
	case argWord:
		return []byte(oneOf(g.Rand, exploreWords...))
	case argField:
		return AppendField(nil, Field{FieldOp(g.IntN(3)), g.chance(2), uint8(1 + g.IntN(64)), Overflow(g.IntN(3)), g.number(), g.number()})
	}
	return bytes.Repeat([]byte{byte('a' + g.IntN(3))}, oneOf(g.Rand, 1, 1, 5, 70, 70, 600, 5000))
}

func (g *commandSource) number() int64 { return oneOf(g.Rand, exploreNumbers...) }

// flag returns one of a row's flags, or 0.
func (g *commandSource) flag(o *operation) Flags {
	for range 32 {
		if f := Flags(1) << g.IntN(16) & o.flags; f != 0 {
			return f
		}
	}
	return 0
}

// keyFor returns a key, mostly of the type that a row expects.
func (g *commandSource) keyFor(o *operation) string {
	if keys := keysByType[keyTypeOf(o)]; keys != nil && !g.chance(4) {
		return oneOf(g.Rand, keys...)
	}
	return oneOf(g.Rand, exploreKeys...)
}

func keyTypeOf(o *operation) keyType {
	if o.strings != nil {
		return stringKey
	}
	return o.key
}

// guess makes a command from a row alone.
func (g *commandSource) guess(o *operation) Command {
	c := Command{Op: o.op}
	for g.chance(2) {
		c.Flags |= g.flag(o)
	}
	if g.chance(2) {
		c.Num = g.number()
	}
	if g.chance(2) {
		c.Seq = uint64(g.number())
	}
	for n := min(o.least+max(g.IntN(6)-2, 0)*max(o.step, 1), o.most); len(c.Args) < n; {
		c.Args = append(c.Args, g.arg(argKind(g.IntN(int(argKinds)))))
	}
	if len(c.Args) > 0 && (o.key != noKey || !g.chance(4)) {
		c.Args[0] = []byte(anyName)
	}
	return c
}

// command returns a command of a row, on a key.
func (g *commandSource) command(o *operation, key string) Command {
	if len(g.examples[o.op]) == 0 || g.chance(10) {
		return g.guess(o).on(key)
	}
	example := oneOf(g.Rand, g.examples[o.op]...)
	c := example.on(key)
	for i, a := range example.Args {
		switch {
		case string(a) == anyName:
		case g.chance(30):
			c.Args[i] = g.arg(argKind(g.IntN(int(argKinds))))
		case g.chance(3):
			c.Args[i] = g.arg(kindOfArg(a))
		}
	}
	if g.chance(4) {
		c.Flags ^= g.flag(o)
	}
	if g.chance(4) {
		c.Num = g.number()
	}
	if g.chance(4) {
		c.Seq = uint64(g.number())
	}
	if n := len(c.Args); o.most == unbounded && n >= 2 && g.chance(3) {
		kinds := []argKind{kindOfArg(c.Args[n-2]), kindOfArg(c.Args[n-1])}[g.IntN(2):]
		for range oneOf(g.Rand, 2, 2, 20, 60) {
			for _, kind := range kinds {
				c.Args = append(c.Args, g.arg(kind))
			}
		}
	}
	return c
}

// newCommandSource returns a source for the rows of a level, and the rows for which it has no example.
// What it learns does not depend on the seed of the test.
func newCommandSource(t *testing.T, level uint32, examples []Command) (g *commandSource, unlearned []*operation) {
	g = &commandSource{Rand: rand.New(rand.NewPCG(1, 2)), examples: make(map[Op][]Command)}
	for _, c := range examples {
		g.examples[c.Op] = append(g.examples[c.Op], c)
	}
	r := rigAt(t, int64(level))
	for _, c := range exploreFixture() {
		r.do(c)
	}
	r.do(cmd(OpLimit, "value-bytes").with(exploreValueBytes))
	r.do(capacityOf(1 << 20))
	fresh := r.copier()
	for i := range operations {
		o := &operations[i]
		if o.class == classNone || o.level > level {
			continue
		}
		if g.rows = append(g.rows, o); o.block || o.class != classRead && o.class != classWrite {
			continue
		}
		if o.undo != nil && o.undo.deferral != nil {
			g.deferrable = append(g.deferrable, o)
		}
		if g.data = append(g.data, o); g.examples[o.op] == nil && !g.learn(o, fresh) {
			unlearned = append(unlearned, o)
		}
	}
	return g, unlearned
}

// learn collects guesses that succeed, a few for each combination of flags. A write must also change the state.
func (g *commandSource) learn(o *operation, fresh func() *rig) bool {
	const guesses, wanted, perFlags = 20_000, 12, 4
	g.Rand = rand.New(rand.NewPCG(1, uint64(o.op))) // a new row must not change the guesses for the others
	r, found := fresh(), make(map[Flags]int)
	for i := 0; i < guesses && len(g.examples[o.op]) < wanted; i++ {
		c, hash := g.guess(o), contentHash(r.m)
		if found[c.Flags] == perFlags {
			i += 20 // a row without flags is done soon
			continue
		}
		result := r.result(c.on(g.keyFor(o)))
		changed := contentHash(r.m) != hash
		if ResultKind(result[0]) != ResultError && (changed || o.class == classRead) {
			g.examples[o.op] = append(g.examples[o.op], c)
			found[c.Flags]++
		}
		if changed {
			r = fresh()
		}
	}
	return len(g.examples[o.op]) > 0
}

// A new row needs no example, unless its arguments are as particular as these.
func TestExplorerLearnsRowsWithoutExamples(t *testing.T) {
	shrinkThresholds(t)
	particular := []Op{OpRestore, OpXState, OpXReadGroup, OpLimit, OpFunctionDelete, OpPublish, OpShardPublish, OpZSearch, OpSession}
	_, unlearned := newCommandSource(t, level, nil)
	for _, o := range unlearned {
		if !slices.Contains(particular, o.op) {
			t.Errorf("found no valid command of %d (%v)", o.op, o.op)
		}
	}
}
