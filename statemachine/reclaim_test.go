package statemachine

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/internal/rdb"
)

// dailySets returns a machine with 30 sorted sets and 30 sets of the same 400 members, and their names.
func dailySets(t *testing.T) (r *rig, zsets, sets []string) {
	r = levelled(t)
	for day := range 30 {
		z, s := []string{fmt.Sprint("z", day)}, []string{fmt.Sprint("s", day)}
		for user := range 400 {
			z, s = append(z, string(scored(1)), fmt.Sprint("user", user)), append(s, fmt.Sprint("user", user))
		}
		r.do(cmd(OpZAdd, z...))
		r.do(cmd(OpSAdd, s...))
		zsets, sets = append(zsets, z[0]), append(sets, s[0])
	}
	return r, zsets, sets
}

// fullCache returns a cache of 1 MiB that is at its limit, with keys of 1,000 bytes.
func fullCache(t *testing.T, policy Policy) *rig {
	r := levelled(t)
	r.do(capacityOf(1 << 20))
	r.do(policyOf(policy))
	for i := 0; r.m.Memory().Used < r.m.Memory().Limit(); i++ {
		r.do(cmd(OpSet, fmt.Sprint("key", i), strings.Repeat("v", 1000)).with(1e6+int64(i), FlagIn))
	}
	return r
}

func (r *rig) expectPrefix(c Command, want string) {
	r.t.Helper()
	if got := r.any(c); !strings.HasPrefix(got, want) {
		r.t.Errorf("%v: %.200s, want %s", c.Op, got, want)
	}
}

func TestStoreIsChargedItsResult(t *testing.T) {
	for _, policy := range []Policy{NoEviction, AllKeysLRU} {
		r, zsets, sets := dailySets(t)
		r.do(capacityOf(r.m.Memory().Used * 9 / 8))
		r.do(policyOf(policy))
		for _, c := range []Command{cmd(OpZCombineStore, append([]string{"month"}, zsets...)...).with(30), cmd(OpSUnionStore, append([]string{"all"}, sets...)...)} {
			r.expectPrefix(c, "400")
			r.expectPrefix(block(OpBlock, nil, c), "[400]")
			if entry, got := r.script(r.inPlaceView(), c); got != "400" || r.raw(entry)[0] == '-' {
				t.Errorf("%v in a script: %s", c.Op, got)
			}
		}
		if got := r.query(cmd(OpZScore, "month", "user7")); got != fmt.Sprintf("%q", scored(30)) || r.m.Memory().Evicted > 0 {
			t.Errorf("%v: the sum is %s, and %d keys were evicted", policy, got, r.m.Memory().Evicted)
		}
	}
}

func TestWriteNeverEvictsItsKeys(t *testing.T) {
	for policy := AllKeysLRU; policy <= VolatileTTL; policy++ {
		// The sources are the coldest keys by every measure.
		r, sources := fullCache(t, policy), []string{"to"}
		for i := range 600 {
			sources = append(sources, fmt.Sprint("key", i))
		}
		r.do(cmd(OpSetRange, "key0", "v").with(50_000))
		r.expectPrefix(cmd(OpBitOp, sources...).with(BitOr), "50001")
		before := r.m.Memory().Evicted
		tokens, _ := DecodeResult(r.result(cmd(OpWatch, "key599")))
		watched := []condition{{"key599", tokens.Array[0].Int}}
		r.expectPrefix(block(OpBlock, watched, cmd(OpSetRange, "new", "v").with(120_000), cmd(OpExists, sources[:600]...)), "[120001 600]")
		if got, all := r.query(cmd(OpExists, sources...)), r.m.Memory().Evicted; got != "601" || before == 0 || all == before {
			t.Errorf("%v: %s named keys are left after %d and %d evictions", policy, got, before, all-before)
		}
	}
}

func TestOOMIfOnlyNamedKeysRemain(t *testing.T) {
	r, zsets, _ := dailySets(t)
	for day := range 30 {
		r.do(cmd(OpDel, fmt.Sprint("s", day)))
	}
	r.do(capacityOf(r.m.Memory().Used))
	r.do(policyOf(AllKeysLRU))
	r.expectPrefix(cmd(OpZCombineStore, append([]string{"month"}, zsets...)...).with(30), "-OOM")
	r.expectPrefix(cmd(OpDBSize), "30")

	// Another key makes room, and the sum is still right.
	r.do(capacityOf(r.m.Memory().Used + 200_000))
	r.do(cmd(OpSetRange, "other", "v").with(180_000))
	r.expectPrefix(cmd(OpZCombineStore, append([]string{"month"}, zsets...)...).with(30), "400")
	r.expectPrefix(cmd(OpZScore, "month", "user7"), fmt.Sprintf("%q", scored(30)))
	r.expectPrefix(cmd(OpExists, "other"), "0")
}

func TestStoreStaysWithinTemporaryMemory(t *testing.T) {
	shrinkThresholds(t)
	r, _, _ := dailySets(t)
	r.do(capacityOf(r.m.Memory().Used))
	r.do(policyOf(AllKeysLRU))
	scratchShare = 1000
	hash := contentHash(r.m)
	for _, c := range []Command{
		cmd(OpSUnionStore, "to", "s0", "s1"), cmd(OpSInterStore, "to", "s0", "s1"), cmd(OpSDiffStore, "to", "s0", "none"),
		cmd(OpZCombineStore, "to", "z0", "z1").with(2), cmd(OpZCombineStore, "to", "z0", "z1").with(2, FlagInter),
		cmd(OpZRangeStore, "to", "z0").seq(-1), cmd(OpSortStore, "to", "s0", "").with(0, FlagAlpha).seq(-1),
	} {
		if got := r.do(c); !strings.Contains(got, "temporary memory") || contentHash(r.m) != hash {
			t.Errorf("%v: %s", c.Op, got)
		}
	}
}

// growingWrites returns writes that each fit into fullCache, and together take n times 50 KB.
func growingWrites(n int) (list []Command) {
	for i := range n {
		list = append(list, cmd(OpSetRange, fmt.Sprint("new", i), "v").with(49_999))
	}
	return append(list, cmd(OpDBSize))
}

func TestCacheEvictsBeforeATransaction(t *testing.T) {
	r := fullCache(t, AllKeysLRU)
	var events []string
	r.m.ObserveLazily(func(c Change) { events = append(events, c.Event) })
	r.expectPrefix(block(OpBlock, nil, growingWrites(10)...), "[50000 50000 ")
	if first := slices.Index(events, "new"); first < 1 || events[0] != "evicted" || slices.Contains(events[first:], "evicted") {
		t.Errorf("events %q", slices.Compact(events))
	}
	if m := r.m.Memory(); m.Refused > 0 || m.Used < m.Capacity*7/8 {
		t.Errorf("refusals were counted, or too much was evicted: %+v", m)
	}

	// Many writes to one new bitmap need its size once.
	r = fullCache(t, AllKeysLRU)
	r.expectPrefix(block(OpBlock, nil, slices.Repeat([]Command{cmd(OpSetBit, "bits").with(8*150_000, FlagOne)}, 100)...), "[0 1 ")
	if n := r.m.Memory().Evicted; n > 150 {
		t.Errorf("%d keys were evicted", n)
	}
	r.expectPrefix(block(OpBlock, nil, growingWrites(30)...), "-EXECABORT Transaction discarded because of: OOM")
	r.expectPrefix(cmd(OpExists, "new0"), "0")
}

func TestScriptRunsAgainAfterEviction(t *testing.T) {
	r := fullCache(t, AllKeysLRU)
	if got := r.runEvicting(growingWrites(4)...); got != r.query(cmd(OpDBSize)) || r.m.Memory().Refused > 0 {
		t.Errorf("the script saw %s keys: %+v", got, r.m.Memory())
	}
	r.expectPrefix(cmd(OpExists, "key0", "new0", "new3"), "3")
	for _, policy := range []Policy{NoEviction, AllKeysLRU} {
		r := fullCache(t, policy)
		r.do(cmd(OpDel, "key1", "key2"))
		if got := r.runEvicting(growingWrites(30)...); !strings.Contains(got, "OOM") {
			t.Errorf("%v: a script that cannot fit: %s", policy, got)
		}
	}
}

// runEvicting runs commands as a script, with the evictions that it asks for, and returns the last reply or its error.
func (r *rig) runEvicting(commands ...Command) string {
	return r.runEvictingAs(evalOf("any", "key0", "day"), commands...)
}

func (r *rig) runEvictingAs(request Command, commands ...Command) (reply string) {
	for range 20 {
		v := r.inPlaceView()
		v.AllowEviction()
		entry, result := v.Run(AppendCommand(nil, request), func(*Command) []byte {
			for _, c := range commands {
				reply = show(r.t, v.Do(&c, nil))
			}
			return nil
		})
		switch {
		case entry != nil:
			r.raw(entry)
			return reply
		case result != nil:
			return show(r.t, result)
		}
		r.raw(v.Eviction())
	}
	return "too many attempts"
}

func TestRefusedRequestEvictsAtMostAnEighth(t *testing.T) {
	merges := slices.Repeat([]Command{cmd(OpBitOp, "seen", "seen", "day").with(BitOr)}, 40)
	for policy := AllKeysLRU; policy <= VolatileTTL; policy++ {
		for name, run := range map[string]func(*rig) string{
			"merges":        func(r *rig) string { return r.do(block(OpBlock, nil, merges...)) },
			"new keys":      func(r *rig) string { return r.do(block(OpBlock, nil, growingWrites(30)...)) },
			"merges in Lua": func(r *rig) string { return r.runEvicting(merges...) },
			"keys in Lua":   func(r *rig) string { return r.runEvicting(growingWrites(30)...) },
			"large arguments": func(r *rig) string {
				return r.do(block(OpBlock, nil, append([]Command{cmd(OpSet, "large", strings.Repeat("v", 400_000))}, merges...)...))
			},
			"command": func(r *rig) string {
				if !policy.volatile() {
					return r.do(cmd(OpSetRange, "new", "v").with(2 << 20))
				}
				for i := range 500 {
					r.do(cmd(OpPersist, fmt.Sprint("key", 100+i)))
				}
				return r.do(cmd(OpSetRange, "new", "v").with(600_000))
			},
		} {
			r := fullCache(t, policy)
			r.do(cmd(OpSetRange, "day", "v").with(40_000))
			keys := r.m.Stats().Keys
			if got, left := run(r), r.m.Stats().Keys; !strings.Contains(got, "OOM") || left < keys-keys/8-1 {
				t.Errorf("%v, %s: %.60s, and %d of %d keys are left", policy, name, got, left, keys)
			}
		}
	}
}

// Writes that Redis allows above maxmemory stop at the hard limit, and evict in a cache.
func TestEveryGrowingWriteMeetsTheHardLimit(t *testing.T) {
	long := strings.Repeat("n", 20_000)
	list := rdb.Value{Kind: rdb.List, Elements: slices.Repeat([][]byte{[]byte(long[:100])}, 200)}
	for name, write := range map[string]func(n string) Command{
		"RENAME":     func(n string) Command { return cmd(OpRename, "from", long+n) },
		"SMOVE":      func(n string) Command { return cmd(OpSMove, "set", long+n, "m") },
		"XCLAIM":     func(n string) Command { return cmd(OpXClaim, "x", "g", long+n, "0", "1-0") },
		"XAUTOCLAIM": func(n string) Command { return cmd(OpXAutoClaim, "x", "g", long+n, "0").seq(1) },
		"XREADGROUP": func(n string) Command { return cmd(OpXReadGroup, "g", long+n, "x", "0") },
		"RESTORE":    func(n string) Command { return cmd(OpRestore, n, string(list.Payload())) },
	} {
		for _, policy := range []Policy{NoEviction, AllKeysLRU} {
			r, refused := fullCache(t, policy), 0
			for i := range 10 {
				limit := r.m.Memory().Capacity
				r.do(capacityOf(2 * limit))
				r.do(block(OpBlock, nil, cmd(OpSet, "from", "v"), cmd(OpSAdd, "set", "m", "other"), cmd(OpXAdd, "x", "1-0", "", "f", "v"),
					cmd(OpXGroupCreate, "x", "g", "0").with(-1), cmd(OpXReadGroup, "g", "c", "x", ">")))
				r.do(capacityOf(limit))
				if got := r.do(write(fmt.Sprint(i))); strings.Contains(got, "OOM") {
					refused++
				}
			}
			m := r.m.Memory()
			if m.Used > m.hardLimit() || policy == AllKeysLRU && (refused > 0 || m.Evicted == 0) {
				t.Errorf("%s, %v: %d were refused: %+v", name, policy, refused, m)
			}
		}
	}
}

// GEOSEARCHSTORE runs on the leader like a script, but evicts for itself as other single commands do.
func TestCommandThatRunsLikeAScriptMayEvictMoreThanAnEighth(t *testing.T) {
	r, request := fullCache(t, AllKeysLRU), evalOf("any", "key0")
	request.Flags |= FlagCommand
	if got := r.runEvictingAs(request, cmd(OpSetRange, "new", "v").with(400_000)); got != "400001" {
		t.Errorf("got %.60s", got)
	}
}

func TestXReadGroupEvictsOnlyForUnreadEntries(t *testing.T) {
	r := fullCache(t, AllKeysLRU)
	for i := range 3000 {
		r.do(cmd(OpXAdd, "stream", fmt.Sprint(i+1, "-0"), "", "f", "v"))
	}
	r.do(cmd(OpXGroupCreate, "stream", "g", "2999-0").with(-1))
	keys := r.m.Stats().Keys
	r.expectPrefix(cmd(OpXReadGroup, "g", "c", "stream", ">"), `["stream" [["3000-0"`)
	if left := r.m.Stats().Keys; left < keys-2 {
		t.Errorf("%d of %d keys are left", left, keys)
	}
}
