package statemachine

import (
	"fmt"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/statemachine/internal/hll"
	"github.com/raftkv/raftkv/statemachine/internal/store"
)

// The test damages the value in memory. A command that hashed it again would leave another hash than on a healthy node.
func TestKeyCommandsDoNotReadALongString(t *testing.T) {
	healthy, damaged := levelled(t), levelled(t)
	for i, c := range []Command{
		cmd(OpSet, "a", strings.Repeat("x", 10*store.ChunkBytes)),
		cmd(OpRename, "a", "b"), cmd(OpCopy, "b", "c"), cmd(OpCopy, "b", "d"), cmd(OpExpire, "b").with(1000, FlagIn),
		cmd(OpMove, "b").with(1), cmd(OpAppend, "c", "y"), cmd(OpDel, "c"), cmd(OpSet, "d", "short"),
	} {
		if healthy.do(c) != damaged.do(c) || healthy.m.Hash() != damaged.m.Hash() {
			t.Fatalf("%v read the value", c.Op)
		}
		if healthy.m.st.check(t); i == 0 {
			damaged.m.st.Get([]byte("a")).Value()[store.ChunkBytes]++
		}
	}
	if damaged.m.Recompute() == damaged.m.Hash() {
		t.Error("Recompute missed the damage")
	}
}

func TestUpgradeRehashesLongStrings(t *testing.T) {
	each(t, DefaultLimits(), func(t *testing.T, r *rig, move func()) {
		for _, level := range []int64{longStringLevel - 1, longStringLevel} {
			for _, c := range []Command{
				{Op: OpLevel, Num: level},
				cmd(OpSet, "whole", strings.Repeat("x", store.ChunkBytes+1)),
				cmd(OpAppend, "grown", strings.Repeat("x", store.ChunkBytes)),
				cmd(OpSetRange, "paged", "x").with(level * store.ChunkBytes),
			} {
				r.do(c)
				r.m.st.check(t)
				move()
			}
		}
		r.moved()
	})
}

func TestHashCoversTheBytesOfALongString(t *testing.T) {
	seen := map[[16]byte]bool{}
	for at := range 2*store.ChunkBytes + 1 {
		if at%128 > 0 {
			continue
		}
		r, value := levelled(t), make([]byte, 2*store.ChunkBytes+1)
		value[at] = 1
		if r.do(cmd(OpSet, "k", string(value))); seen[r.m.Hash()] {
			t.Errorf("byte %d does not have a hash of its own", at)
		}
		seen[r.m.Hash()] = true
	}
}

// PFADD edits the sketch in parts and PFCOUNT is cached. Both must agree with decoding it whole.
func TestHyperLogLogShortcuts(t *testing.T) {
	r := levelled(t)
	var elements [][]byte
	for i := range 4000 {
		elements = append(elements, fmt.Append(nil, i))
		if r.do(cmd(OpPFAdd, "k", fmt.Sprint(i))); i%50 != 49 {
			continue
		}
		var got, want hll.Union
		all, err := hll.Add([]byte(hll.Empty), elements)
		if err != nil || want.Merge(all) != nil || got.Merge(r.m.st.Get([]byte("k")).Value()) != nil || got != want {
			t.Fatalf("wrong registers after element %d", i)
		}
		for range 2 {
			if count := r.query(cmd(OpPFCount, "k")); count != fmt.Sprint(want.Count()) {
				t.Fatalf("count %s, want %d", count, want.Count())
			}
		}
	}
	r.moved()
}
