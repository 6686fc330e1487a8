package statemachine

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/statemachine/internal/collection"
)

// stepped is a machine where a request may go through 100 elements, with two sets and two sorted sets of 30 each.
func stepped(t *testing.T) *rig {
	r := levelled(t)
	r.m.st.budgets.elements = 100
	for _, key := range []string{"a", "b"} {
		s, z := cmd(OpSAdd, "s"+key), cmd(OpZAdd, "z"+key)
		for i := range 30 {
			name := []byte(benchMember(i))
			s.Args, z.Args = append(s.Args, name), append(z.Args, scored(float64(i)), name)
		}
		r.do(s)
		r.do(z)
	}
	return r
}

// One request must not keep all others waiting for long.
func TestARequestGoesThroughSoManyElements(t *testing.T) {
	many := func(f func(keys ...string) Command) (fits, tooMuch Command) {
		return f("a", "b", "none"), f("a", "b", "a", "b")
	}
	for _, f := range []func(keys ...string) Command{
		func(keys ...string) Command { return cmd(OpZCombineStore, append([]string{"to"}, keys...)...) },
		func(keys ...string) Command {
			return cmd(OpZCombineStore, append([]string{"to"}, keys...)...).with(0, FlagInter)
		},
		func(keys ...string) Command { return cmd(OpZCombine, keys...) },
		func(keys ...string) Command { return cmd(OpZCombine, keys...).with(0, FlagInter, FlagTally) },
	} {
		fits, tooMuch := many(f)
		for _, c := range []*Command{&fits, &tooMuch} {
			keys := c.Args
			if c.Op == OpZCombineStore {
				keys = keys[1:]
			}
			c.Num = int64(len(keys))
			for i := range keys {
				keys[i] = append([]byte("z"), keys[i]...)
			}
		}
		r := stepped(t)
		if got := r.any(fits); got[0] == '-' {
			t.Errorf("%v, flags %b: %s", fits.Op, fits.Flags, got)
		}
		refuses(t, r, tooMuch)
	}
	r := stepped(t)
	r.do(cmd(OpCopy, "sa", "sc"))
	r.do(cmd(OpCopy, "sa", "sd"))
	for _, c := range []Command{
		cmd(OpSUnionStore, "to", "sa", "sb", "sc", "sd"), cmd(OpSInterStore, "to", "sa", "sb", "sc", "sd"), cmd(OpSDiffStore, "to", "sa", "sb", "sc", "sd"),
		cmd(OpSUnion, "sa", "sb", "sc", "sd"), cmd(OpSInter, "sa", "sb", "sc", "sd"), cmd(OpSInter, "sa", "sb", "sc", "sd").with(0, FlagCount), cmd(OpSDiff, "sa", "sb", "sc", "sd"),
		sortOf(cmd(OpSort, "za", "nosort", "#", "#", "#", "#").with(0, FlagBy)),
	} {
		refuses(t, r, c)
	}
	// What goes through few is good, however large the sets are.
	if got := r.query(cmd(OpSInter, "sa", "sb", "sc", "sd").with(25, FlagCount)); got != "25" {
		t.Errorf("SINTERCARD with a limit: %s", got)
	}
}

func refuses(t *testing.T, r *rig, c Command) {
	t.Helper()
	if got := r.any(c); !strings.HasPrefix(got, "-ERR this goes through more than 100 elements") {
		t.Errorf("%v, flags %b: %s", c.Op, c.Flags, got)
	}
}

// The commands of a block share what one may go through; those of a script, too, and its entry does the same again.
func TestCommandsOfARequestShareTheirSteps(t *testing.T) {
	for _, c := range []Command{
		sortOf(cmd(OpSortStore, "to", "sa", "").with(0, FlagAlpha)), sortOf(cmd(OpZRangeStore, "to", "za")),
	} {
		r := stepped(t)
		got := r.do(block(OpBlock, nil, c, c, c, c))
		if strings.Count(got, "this goes through") != 1 || !strings.Contains(got, "(request-elements); ask for fewer at once") {
			t.Errorf("%v four times: %s", c.Op, got)
		}
	}
	r := stepped(t)
	wants(t, r.run(evalOf("store ranges", "za")), "-ERR this goes through more than 100 elements (request-elements); ask for fewer at once; the script did nothing")
	r.do(cmd(OpZPop, "za").with(25))
	wants(t, r.run(evalOf("store ranges", "za"), evalOf("store ranges", "za")), `7: "20"`, `8: "20"`)
	if got := r.query(cmd(OpZCard, "to19")); got != "5" {
		t.Errorf("the entry of a script stored %s members", got)
	}
}

func TestRemovingIsNeverRefusedForItsSize(t *testing.T) {
	for _, c := range []Command{cmd(OpSPop, "sa").with(29), cmd(OpZPop, "za").with(29), sortOf(cmd(OpZRemRange, "za").with(1))} {
		for _, at := range []uint32{budgetLevel - 1, budgetLevel} {
			r := stepped(t)
			r.m.st.setLevel(at)
			r.m.st.budgets.elements = 10
			if got := r.do(c); (got == "-ERR this goes through more than 10 elements; ask for fewer at once") != (at < budgetLevel) || at == budgetLevel && got[0] == '-' {
				t.Errorf("%v at level %d: %s", c.Op, at, got)
			}
		}
	}
}

func TestLimitsRiseWithTheLevelAndSurviveARestore(t *testing.T) {
	r := rigAt(t, budgetLevel-1)
	bit, steps := cmd(OpSetBit, "k").with(100_000_000), cmd(OpLimit, "script-steps").with(5000)
	if got := r.do(bit) + r.do(steps); strings.Count(got, "-ERR") != 2 || Needs(AppendCommand(nil, steps)) != budgetLevel {
		t.Errorf("below the level: %s", got)
	}
	r.do(Command{Op: OpLevel, Num: budgetLevel})
	wants(t, []string{r.do(bit), r.do(steps), r.do(cmd(OpDel, "k"))}, "0", "OK", "1")
	restored := newRig(t)
	if err := restored.m.Restore(meta(r.m), bytes.NewReader(encode(t, r.m))); err != nil {
		t.Fatal(err)
	}
	if got := restored.query(cmd(OpLimits)); !strings.Contains(got, `"value-bytes" 33554432`) || restored.m.View(0).Steps() != 5000 {
		t.Errorf("restored: %s", got)
	}
	if restored.m.st.budgets.scriptSteps++; restored.m.Hash() == r.m.Hash() {
		t.Error("the hash does not cover the budgets")
	}
}

func TestScriptsAreChargedForTheWorkDone(t *testing.T) {
	r := levelled(t)
	for i := range 2000 {
		r.do(cmd(OpSet, benchMember(i), "v"))
		r.do(cmd(OpPush, "list", "same"))
	}
	r.do(cmd(OpSetBit, "bits").with(1 << 20))
	r.do(cmd(OpLimit, "script-bytes").with(1 << 20))
	for _, pair := range [][2]Command{
		{cmd(OpScan, "", "none"), cmd(OpScan, "", "none").with(2000)},
		{cmd(OpLRem, "list", "same").with(1), cmd(OpLRem, "list", "other").with(1)},
		{cmd(OpSetBit, "bits").with(7, FlagOne), cmd(OpBitCount, "bits")},
		{cmd(OpCopy, "bits", "to").with(0, FlagReplace), cmd(OpBitOp, "to", "bits").with(BitOr)},
	} {
		for i, c := range pair {
			got := r.run(block(OpEvalBlock, nil, slices.Repeat([]Command{c}, 100)...))[0]
			if strings.Contains(got, "(script-bytes)") != (i == 1) {
				t.Errorf("100 times %v %q: %.80s", c.Op, c.Args, got)
			}
		}
	}
}

// Without the bound, one command could keep every node busy for hours, and again at each replay.
func TestBitOpReadsARepeatedSourceAtMostThreeTimes(t *testing.T) {
	r := levelled(t)
	r.do(cmd(OpSet, "a", "\x0f\x0f"))
	r.do(cmd(OpSet, "b", "\x33"))
	read := 0
	c := cmd(OpBitOp, append([]string{"to"}, slices.Repeat([]string{"a", "b", "missing"}, 1000)...)...)
	r.m.storeBits(&c, nil, func(_ int64, _ []byte, sources []collection.Content) {
		for _, v := range sources {
			read += int(v.Bytes())
		}
	})
	if read > 3*3 {
		t.Errorf("it reads %d bytes of sources that have 3", read)
	}
}

func TestBitOpCountsEachRepetitionOfASource(t *testing.T) {
	r := levelled(t)
	r.do(cmd(OpSet, "a", "\x0f\x0f"))
	r.do(cmd(OpSet, "b", "\x33"))
	for n := 1; n <= 7; n++ {
		copies := []string{"to", "a", "b"} // distinct keys with the same values
		for i := range n {
			copies = append(copies, benchMember(i))
			r.do(cmd(OpSet, benchMember(i), "\x0f\x0f"))
		}
		repeated := append(copies[:3:3], slices.Repeat([]string{"a"}, n)...)
		for operator, op := range map[int64]Op{BitAnd: OpBitOp, BitOr: OpBitOp, BitXor: OpBitOp,
			BitDiff: OpBitCompare, BitDiff1: OpBitCompare, BitAndOr: OpBitCompare, BitOne: OpBitCompare} {
			r.do(cmd(op, copies...).with(operator))
			want := r.query(cmd(OpGet, "to"))
			r.do(cmd(op, repeated...).with(operator))
			r.expect(want, cmd(OpGet, "to"))
		}
	}
}
