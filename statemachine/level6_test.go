package statemachine

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// The commands in this file are the input of testdata/level6.golden: do not change them.

func TestResultsOfLevel6(t *testing.T) {
	g := &recorder{t: t, level: 6, commands: append(level5Examples(), level6Examples()...), seen: make(map[Op]bool)}
	g.recordCommon()
	g.reclaiming()
	g.uncheckedGrowth()
	g.compare()
}

// level6Examples returns at least one valid command of each read, write and flag that level 6 added.
func level6Examples() []Command {
	const k = anyName
	m1, m2 := fixtureMember(1), fixtureMember(2)
	return []Command{
		cmd(OpSet, k, "v", "12").with(0, FlagEq, FlagNot), cmd(OpSet, k, "v", "0000000000000000").with(0, FlagEq, FlagNot, FlagDigest),
		cmd(OpMSetEx, k, "1", "new", "2").with(5000, FlagIn), cmd(OpDelEx, k, "12"), cmd(OpDigest, k), cmd(OpBitCompare, "to", k, "s", "P").with(5),
		cmd(OpHGetDel, k, m1, "none"), cmd(OpHGetEx, k, m1, m2).with(5000, FlagIn), cmd(OpHSetEx, k, m1, "v", "new", "w").with(5000, FlagIn),
		cmd(OpXDelEx, k, "1-0", "150-0").with(0, FlagDelRef), cmd(OpXAckDel, k, "g", "1-0", "150-0").with(0, FlagAcked),
		cmd(OpXAddRefs, k, "5000-*", "2", "f", "v").with(0, FlagMaxLen, FlagDelRef), cmd(OpXTrimRefs, k, "120").with(0, FlagMinID, FlagAcked),
	}
}

// reclaiming records what a cache evicts for requests that fit in the end, and for some that never do.
func (g *recorder) reclaiming() {
	g.printf("# Eviction for transactions.")
	r := g.rig(append(fixture(200), cmd(OpSetRange, "bits", "v").with(50_000))...)
	for i := range 300 {
		r.do(cmd(OpSet, fmt.Sprint("page", i), strings.Repeat("p", 1000)))
	}
	r.do(capacityOf(r.m.Memory().Used))
	r.do(policyOf(AllKeysLRU))
	node := r.copier()
	not := cmd(OpBitOp, "to", "bits").with(BitNot)
	for _, c := range []Command{
		cmd(OpReclaim, "page0").with(100_000), not, block(OpBlock, nil, not, not), block(OpBlock, nil, slices.Repeat([]Command{not}, 40)...),
		block(OpBlock, nil, cmd(OpSetRange, "huge", "v").with(1<<20)), cmd(OpSetRange, "huge", "v").with(1 << 20),
	} {
		g.record(node(), c)
	}
}

// uncheckedGrowth records writes that level 6 admits above the hard limit.
func (g *recorder) uncheckedGrowth() {
	g.printf("# Growth above the hard limit.")
	r := g.rig(append(fixture(600), cmd(OpXGroupCreate, "X", "late", "0").with(-1), cmd(OpXGroupCreate, "X", "blocked", "$").with(-1))...)
	long := strings.Repeat("n", 5000)
	g.record(r, cmd(OpWait, "one", string(AppendCommand(nil, cmd(OpXReadGroup, "blocked", long, "X", ">")))))
	r.do(capacityOf(r.m.Memory().Used + 500))
	g.record(r, cmd(OpXAdd, "X", "*", "", "f", "v"), cmd(OpXReadGroup, "late", "ann", "X", ">"), cmd(OpXReadGroup, "late", "bob", "X", ">"),
		cmd(OpRename, "s", long), cmd(OpSMove, "E", long+"set", fixtureMember(1)), cmd(OpXAutoClaim, "X", "g", long, "0").seq(3),
		cmd(OpXClaim, "X", "g", long+"2", "0", "1-0", "500-0", "FORCE"), cmd(OpExpire, "S").with(5000, FlagIn), cmd(OpGetEx, "P").with(5000, FlagIn),
		cmd(OpMove, "H").with(2), cmd(OpScriptLoad, long), cmd(OpXGroupSetID, "X", "g", "0").with(-1), cmd(OpXReadGroup, "g", "cy", "X", ">").with(400))
}
