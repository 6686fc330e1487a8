package statemachine

import (
	"fmt"
	"strings"

	"github.com/raftkv/raftkv/internal/rdb"
)

// The keys and commands in this file are the input of testdata/level5.golden: do not change them.

// anyName stands for the key that an example is run on.
const anyName = "KEY"

// fixtureKeys are the names that replace anyName. Capitals hold large encodings.
var fixtureKeys = []string{"due", "none", "ttl", "s", "S", "P", "hll", "h", "H", "e", "E", "l", "L", "z", "Z", "x", "X"}

func fixtureMember(i int) string { return fmt.Sprintf("member-%04d", i) }

// fixture returns the commands that create fixtureKeys, with n elements in the large collections.
// Key "due" and 70 keys before it live for a second, more than one entry removes.
func fixture(n int) []Command {
	list := []Command{
		cmd(OpSet, "s", "12"), cmd(OpSet, "ttl", "text").with(1e6, FlagIn), cmd(OpSet, "S", strings.Repeat("long ", 1200)),
		cmd(OpSetRange, "P", "paged").with(9000), cmd(OpSetBit, "P").with(3, FlagOne), cmd(OpPFAdd, "hll", "a", "b"),
		cmd(OpSet, "due", "1").with(1000, FlagIn), cmd(OpSet, "s", "other").In(1),
		cmd(OpScriptLoad, "return 1"), cmd(OpFunctionLoad, "lib", "f g", "source"), cmd(OpUserSet, "al", "on").with(-1),
	}
	for i := range 70 {
		list = append(list, cmd(OpSet, fmt.Sprint("early", i), "").with(999, FlagIn))
	}
	for i := range 20 {
		list = append(list, cmd(OpSet, fmt.Sprint("cold", i), strings.Repeat("c", 50*i)).with(int64(2e6-i), FlagIn))
	}
	for _, size := range []struct {
		n             int
		h, e, l, z, x string
	}{{3, "h", "e", "l", "z", "x"}, {n, "H", "E", "L", "Z", "X"}} {
		h, e, l, z := []string{size.h}, []string{size.e}, []string{size.l}, []string{size.z}
		for i := range size.n {
			m := fixtureMember(i)
			h, e, z = append(h, m, fmt.Sprint(i)), append(e, m), append(z, string(scored(float64(i))), m)
			if i%10 == 9 {
				m = fixtureMember(1)
			}
			l = append(l, m)
			list = append(list, cmd(OpXAdd, size.x, fmt.Sprint(i+1, "-0"), "", "f", m))
		}
		list = append(list, cmd(OpHSet, h...), cmd(OpSAdd, e...), cmd(OpPush, l...).with(0, FlagRight), cmd(OpZAdd, z...))
	}
	return append(list, cmd(OpHExpire, "H", fixtureMember(2)).with(1e6, FlagIn), cmd(OpHExpire, "H", fixtureMember(7)).with(1000, FlagIn),
		cmd(OpXGroupCreate, "X", "g", "0").with(-1), cmd(OpXReadGroup, "g", "ann", "X", ">").with(int64(n/2)))
}

// seq sets the second number of a command.
func (c Command) seq(n int64) Command {
	c.Seq = uint64(n)
	return c
}

// on returns an example for a key.
func (c Command) on(key string) Command {
	args := make([][]byte, len(c.Args))
	for i, a := range c.Args {
		if args[i] = a; string(a) == anyName {
			args[i] = []byte(key)
		}
	}
	c.Args = args
	return c
}

// level5Examples returns at least one valid command of each read and write of level 5, except transactions.
func level5Examples() []Command {
	const k = anyName
	m0, m1, m2 := fixtureMember(0), fixtureMember(1), fixtureMember(2)
	score := func(f float64) string { return string(scored(f)) }
	payload := func(v rdb.Value) string { return string(v.Payload()) }
	hash := payload(rdb.Value{Kind: rdb.Hash, Elements: [][]byte{[]byte("f"), []byte(strings.Repeat("v", 300))}})
	counters := payload(rdb.Value{Kind: rdb.Stream, State: &rdb.StreamState{Last: rdb.ID{MS: 9000}}})
	incr := Field{Op: FieldIncr, Signed: true, Bits: 5, Overflow: OverflowSat, Offset: 90_000, Value: 17}
	return []Command{
		cmd(OpSet, k, "value"), cmd(OpSet, k, "a longer value").with(5000, FlagIn, FlagGet, FlagXX), cmd(OpSet, k, "v", "12").with(0, FlagEq),
		cmd(OpAppend, k, "tail"), cmd(OpDel, k, "cold1"), cmd(OpMSet, k, "1", "new", "2"), cmd(OpMSetNX, k, "1", "new", "2"),
		cmd(OpIncrBy, k).with(-3), cmd(OpIncrByFloat, k, "1.5"), cmd(OpGetDel, k), cmd(OpGetEx, k).with(5000, FlagIn),
		cmd(OpSetRange, k, "v").with(3), cmd(OpSetRange, k, "v").with(20_000), cmd(OpSetBit, k).with(9, FlagOne), cmd(OpSetBit, k).with(100_000, FlagOne),
		cmd(OpBitOp, "to", k, "s").with(BitXor), field(OpBitField, k, incr, Field{Bits: 4, Offset: 1}),
		cmd(OpRename, k, "to"), cmd(OpRename, k, "s").with(0, FlagNX), cmd(OpCopy, k, "to").with(0, FlagReplace), cmd(OpCopy, k, k).with(1, FlagToDB),
		cmd(OpExpire, k).with(5000, FlagIn), cmd(OpExpire, k).with(1, FlagAt, FlagLT), cmd(OpPersist, k), cmd(OpFlush), cmd(OpFlush).with(FlushAll),
		cmd(OpDelIfEq, k, "12"), cmd(OpSetV, k, "v"), cmd(OpDelV, k).seq(2), cmd(OpMove, k).with(1), cmd(OpSwapDB).with(1),
		cmd(OpRestore, k, hash).with(5000, FlagReplace, FlagIn), cmd(OpXState, k, counters), cmd(OpPFAdd, k, "c"), cmd(OpPFMerge, k, "hll"),
		cmd(OpPublish, "channel", "m"), cmd(OpShardPublish, "channel", "m"), cmd(OpLimit, "request-elements").with(1000), cmd(OpLimit, "sessions").with(1),
		cmd(OpScriptLoad, "return 2"), cmd(OpScriptLoad, "return 3").with(0, FlagSpare), cmd(OpScriptFlush),
		cmd(OpFunctionLoad, "other", "h", "source").with(0, FlagReplace), cmd(OpFunctionDelete, "lib"),

		cmd(OpHSet, k, m1, "v", "new", "a longer value"), cmd(OpHDel, k, m0, m1, m2), cmd(OpHIncrBy, k, m1).with(7), cmd(OpHIncrByFloat, k, m1, "0.5"),
		cmd(OpHExpire, k, m1, "none").with(5000, FlagIn), cmd(OpHPersist, k, m2),
		cmd(OpSAdd, k, m1, "new"), cmd(OpSRem, k, m0, m1), cmd(OpSPop, k).with(3).seq(77), cmd(OpSMove, k, "e", fixtureMember(5)), cmd(OpSMove, "e", k, m1),
		cmd(OpSInterStore, "to", k, "E"), cmd(OpSUnionStore, "to", k, "e"), cmd(OpSUnionStore, k, k, "E"), cmd(OpSDiffStore, "to", k, "e"),
		cmd(OpPush, k, "a", "b"), cmd(OpPush, k, "a").with(0, FlagRight, FlagRequeue), cmd(OpPop, k), cmd(OpPop, k).with(5, FlagMany, FlagRight),
		cmd(OpListMove, k, "l").with(0, FlagToRight), cmd(OpLSet, k, "set").with(-2), cmd(OpLInsert, k, fixtureMember(150), "inserted"),
		cmd(OpLRem, k, m1), cmd(OpLRem, k, m1).with(-1), cmd(OpLTrim, k).with(1).seq(-2), cmd(OpLMPop, "none", k).with(2),
		cmd(OpZAdd, k, score(2.5), m1, score(9), "new"), cmd(OpZAdd, k, score(1), m1).with(0, FlagIncr), cmd(OpZAdd, k, score(1), "back").with(0, FlagRequeue),
		cmd(OpZRem, k, m0, m1), cmd(OpZPop, "none", k).with(2, FlagRev), cmd(OpZRemRange, k).with(1).seq(4),
		cmd(OpZRemRange, k, score(1), score(2)).with(0, FlagByScore).seq(-1), cmd(OpZRangeStore, "to", k).with(1).seq(-1),
		cmd(OpZCombineStore, "to", k, "Z", score(2)+score(-1)).with(2), cmd(OpZCombineStore, "to", k, "z").with(2, FlagInter, FlagLeast),
		cmd(OpZCombineStore, "to", k, "z").with(2, FlagDiff), cmd(OpZStore, k, score(2), "b", score(1), "a"),
		cmd(OpSortStore, "to", k, "").with(0, FlagAlpha).seq(-1), cmd(OpSortStore, "to", k, "H*->f", "#", "s*").with(1, FlagBy, FlagDesc).seq(5),
		cmd(OpXAdd, k, "*", "", "f", "v"), cmd(OpXAdd, k, "5000-*", "2", "f", "v").with(0, FlagMaxLen), cmd(OpXDel, k, "1-0", "2-0", "150-0"),
		cmd(OpXTrim, k, "120").with(0, FlagMinID), cmd(OpXSetID, k, "9000-0", "").with(-1),
		cmd(OpXGroupCreate, k, "new", "$").with(-1, FlagMake), cmd(OpXGroupSetID, k, "g", "0").with(-1), cmd(OpXGroupDestroy, k, "g"),
		cmd(OpXGroupJoin, k, "g", "bob"), cmd(OpXGroupLeave, k, "g", "ann"),
		cmd(OpXReadGroup, "g", "bob", k, ">").with(5), cmd(OpXReadGroup, "g", "ann", k, "0").with(3), cmd(OpXAck, k, "g", "1-0", "2-0", "90-0"),
		cmd(OpXClaim, k, "g", "bob", "0", "1-0", "150-0", "FORCE"), cmd(OpXAutoClaim, k, "g", "bob", "0").seq(3),

		cmd(OpGet, k), cmd(OpStrlen, k), cmd(OpExists, k, "s"), cmd(OpMGet, k, "s"), cmd(OpScan, "", "*").with(5), cmd(OpScanType, "", "*", "hash").with(200),
		cmd(OpDBSize), cmd(OpSession).with(1), cmd(OpDatabases), cmd(OpVictims).with(7), cmd(OpDump, k), cmd(OpGetRange, k).with(1).seq(-2),
		cmd(OpLCS, k, "ttl").with(0, FlagIdx, FlagWithLen), cmd(OpGetBit, k).with(3), cmd(OpBitCount, k), cmd(OpBitPos, k).with(0, FlagOne),
		cmd(OpTTL, k), cmd(OpDeadline, k), cmd(OpRandomKey).with(5), cmd(OpKeys, "?"), cmd(OpEncoding, k), cmd(OpMemory, k), cmd(OpGetV, k),
		cmd(OpWatch, k), field(OpReadField, k, Field{Bits: 63, Offset: 1}), cmd(OpScripts, "e0e1f9fabfc9d4800c877a703b823ac0578ff8db"),
		cmd(OpLimits), cmd(OpPFCount, k, "hll"), cmd(OpFunctions), cmd(OpUsers), cmd(OpWhole, k),
		cmd(OpHGet, k, m1), cmd(OpHMGet, k, m1, "none"), cmd(OpHAll, k).with(0, FlagNames, FlagValues), cmd(OpHLen, k), cmd(OpHStrlen, k, m1),
		cmd(OpHExists, k, m1), cmd(OpHRandom, k).with(2, FlagValues).seq(7), cmd(OpHScan, k, "m*").with(10), cmd(OpHTTL, k, m1, m2),
		cmd(OpSIsMember, k, m1), cmd(OpSMembers, k), cmd(OpSCard, k), cmd(OpSRandom, k).with(-2).seq(7), cmd(OpSScan, k, "m*").with(10),
		cmd(OpSInter, k, "E"), cmd(OpSUnion, k, "e"), cmd(OpSDiff, k, "e"), cmd(OpSort, k, "").with(0, FlagAlpha, FlagDesc).seq(4),
		cmd(OpLLen, k), cmd(OpLRange, k).with(1).seq(-2), cmd(OpLIndex, k).with(2), cmd(OpLPos, k, m1, "0").with(1),
		cmd(OpZScore, k, m1), cmd(OpZMScore, k, m1, "none"), cmd(OpZCard, k), cmd(OpZRank, k, m1).with(0, FlagRev), cmd(OpZRange, k).with(0, FlagValues).seq(3),
		cmd(OpZCount, k, "[m", "+").with(0, FlagByLex).seq(-1), cmd(OpZRandom, k).with(2).seq(7), cmd(OpZScan, k, "m*").with(10),
		cmd(OpZCombine, k, "Z").with(2, FlagValues), cmd(OpZCombine, k, "Z").with(2, FlagInter, FlagTally), cmd(OpZSearch, k, "near"),
		cmd(OpXLen, k), cmd(OpXRange, k, "2", "9").with(-1), cmd(OpXRead, k, "1-0").with(2), cmd(OpXPending, k, "g"),
		cmd(OpXDeliveries, k, "g", "0", "9", "0").with(5), cmd(OpXInfo, k), cmd(OpXInfoFull, k).with(2), cmd(OpXGroups, k), cmd(OpXConsumers, k, "g", "0"),
	}
}
