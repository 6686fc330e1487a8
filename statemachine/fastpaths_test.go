package statemachine

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/raftkv/raftkv/statemachine/internal/collection"
)

func zaddOne(key string, score int, member string) Command {
	return cmd(OpZAdd, key, string(collection.AppendScore(nil, collection.Score(score))), member)
}

// withLargeCollections returns a machine with members m0 to m399 in hash h and sorted set z, and m300 to m699 in set s.
func withLargeCollections(t *testing.T) *rig {
	r := levelled(t)
	for i := range 400 {
		r.do(cmd(OpHSet, "h", fmt.Sprint("m", i), "1"))
		r.do(zaddOne("z", i, fmt.Sprint("m", i)))
		r.do(cmd(OpSAdd, "s", fmt.Sprint("m", 300+i)))
	}
	return r
}

func TestRollbackRestoresFieldsOfLargeCollections(t *testing.T) {
	r, same, random := withLargeCollections(t), withLargeCollections(t), rand.New(rand.NewPCG(1, 2))
	for round := range 300 {
		var list []Command
		for range random.IntN(1 + round/3) {
			m, key := fmt.Sprint("m", 298+100*random.IntN(2)+random.IntN(4)), string("hzs"[random.IntN(3)])
			choices := []Command{
				cmd(OpHSet, "h", m, fmt.Sprintf("%0*d", random.IntN(80), 1)), cmd(OpHDel, "h", m), cmd(OpHIncrBy, "h", m).with(1),
				cmd(OpSAdd, "s", m), cmd(OpSRem, "s", m), zaddOne("z", random.IntN(400), m), cmd(OpZRem, "z", m),
			}
			if random.IntN(10) == 0 {
				choices = []Command{
					cmd(OpDel, key), cmd(OpRename, key, "h"), cmd(OpCopy, key, "copy"), cmd(OpZPop, "z").with(3),
					cmd(OpExpire, key).with(5000, FlagIn), cmd(OpFlush), cmd(OpSwapDB).with(1),
				}
			}
			list = append(list, choices[random.IntN(len(choices))])
		}
		r.do(block(OpBlock, nil, append(list, cmd(OpSetRange, "never", "x").with(400<<20))...))
		same.do(cmd(OpTick))
		if r.m.st.check(t); r.m.Hash() != same.m.Hash() || r.m.Recompute() != same.m.Hash() {
			t.Fatalf("round %d left a trace", round)
		}
	}
}

func TestIntersectionOfLargeSetsIsCounted(t *testing.T) {
	r := withLargeCollections(t)
	c := cmd(OpZCombine, "z", "s").with(2, FlagInter, FlagTally)
	for limit, want := range map[uint64]int64{0: 100, 7: 7, 101: 100} {
		if c.Seq = limit; r.query(c) != show(t, appendInt(nil, want)) {
			t.Errorf("limit %d: got %s, want %d", limit, r.query(c), want)
		}
	}
	r.do(cmd(OpLimit, "request-elements").with(799))
	if c.Seq = 0; ResultKind(r.m.Query(AppendCommand(nil, c), nil)[0]) != ResultError {
		t.Errorf("above the budget: %s", r.query(c))
	}
}

func TestPrefetchTakesAnyBytesAndChangesNothing(t *testing.T) {
	r := withLargeCollections(t)
	for i := range 4096 { // smaller databases are not prefetched
		r.do(cmd(OpSet, fmt.Sprint(i), string(make([]byte, i%3*i))))
	}
	before := r.m.Hash()
	for i, key := range []string{"h", "z", "0", "1", "4094", "missing"} {
		for _, c := range []Command{cmd(OpGet, key).In(DB(i)), cmd(OpSet, key, "v").with(1 << 40)} {
			b := AppendCommand(nil, c)
			if db, op, arg := firstArgument(b); db != c.DB || op != c.Op || string(arg) != key {
				t.Errorf("%v: database %d, %v, %q", c, db, op, arg)
			}
			for n := range b {
				r.m.Prefetch([][]byte{b[:n], b[n:]})
			}
		}
	}
	if r.m.Hash() != before || r.m.Recompute() != before {
		t.Error("the state changed")
	}
}

func TestPipelineCarriesOnlyPlainCommands(t *testing.T) {
	for _, tc := range []struct {
		kinds string
		inner Command
		valid bool
	}{
		{"\x01", cmd(OpLMPop, "q"), true},
		{"\x00", cmd(OpHLen, "h"), true},
		{"\x01", cmd(OpHLen, "h"), false},
		{"", cmd(OpLMPop, "q"), false},
		{"\x00", cmd(OpLevel), false},
		{"\x00", block(OpBlock, nil), false},
		{"\x00", cmd(OpEval, "user", "return 1"), false},
	} {
		if err := Check(AppendCommand(nil, cmd(OpPipeline, "id", tc.kinds, string(AppendCommand(nil, tc.inner))))); (err == nil) != tc.valid {
			t.Errorf("%v of kind %q: %v", tc.inner.Op, tc.kinds, err)
		}
	}
}
