package statemachine

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
)

// fill lowers the capacity to a little more than the data.
func (r *rig) fill() { r.quick(Command{Op: OpCapacity, Num: r.m.Memory().Used + 2<<20}) }

// runInView runs commands as one script.
func (r *rig) runInView(commands ...Command) (entry, result []byte) {
	v := r.m.View(r.now)
	return v.Run(AppendCommand(nil, evalOf("any")), func(*Command) []byte {
		for _, c := range commands {
			v.Do(&c, nil)
		}
		return nil
	})
}

func TestRollbackMemoryIsBounded(t *testing.T) {
	const refusal = "for a rollback"
	long := strings.Repeat("v", 400)
	for name, tc := range map[string]struct {
		keys         int
		create, edit func(key string) Command
		removes      bool
	}{
		"keys":    {80_000, func(k string) Command { return cmd(OpSet, k, "v") }, func(k string) Command { return cmd(OpExpire, k).with(1e9, FlagIn) }, true},
		"strings": {20, func(k string) Command { return cmd(OpSetRange, k, "v").with(1 << 20) }, func(k string) Command { return cmd(OpSetBit, k).with(1, FlagOne) }, false},
		"lists": {50, func(k string) Command {
			return cmd(OpPush, append([]string{k}, slices.Repeat([]string{long, long, "x"}, 500)...)...)
		}, func(k string) Command { return cmd(OpLRem, k, "x") }, true},
	} {
		t.Run(name, func(t *testing.T) {
			r, marker, deletion := levelled(t), cmd(OpSet, "done", "1"), cmd(OpDel)
			var edits []Command
			for i := range tc.keys {
				r.quick(tc.create(fmt.Sprint(i)))
				edits, deletion.Args = append(edits, tc.edit(fmt.Sprint(i))), append(deletion.Args, fmt.Append(nil, i))
			}
			r.fill()
			if _, result := r.runInView(edits...); bytes.Contains(result, []byte(refusal)) != (name != "lists") { // LREM is deferred
				t.Errorf("script: %.100q", result)
			}
			if entry, result := r.runInView(deletion, marker); entry == nil {
				t.Errorf("script that deletes everything: %.100q", result)
			}
			transaction := func(what string, refused bool, commands ...Command) {
				if got := r.quick(block(OpBlock, nil, commands...)); strings.Contains(got, refusal) != refused || !refused && got[0] != '[' {
					t.Errorf("%s: %.100s", what, got)
				}
			}
			transaction("all keys, then a write", name != "lists", append(edits, marker)...)
			transaction("one key many times", false, append(slices.Repeat(edits[:1], 100), marker)...)
			transaction("a write, then all keys", !tc.removes, append([]Command{marker}, edits...)...)
			transaction("DEL, then a write", false, deletion, marker)
		})
	}
}

// Whether a transaction is refused belongs to MemoryLevel: another verdict needs a new level.
func TestTransactionRemovesAnyNumberOfMembers(t *testing.T) {
	const members, removed = 250_000, 5000
	r, removal := withLargeZSet(t, members, removed)
	r.quick(cmd(OpSet, "probe", "1"))
	add, pop := cmd(OpZAdd, "z", string(scored(1e9)), "new"), cmd(OpZPop, "z").with(removed)
	commands := []Command{cmd(OpExpire, "z").with(1e6, FlagIn), add, removal, pop, cmd(OpZRem, "z", "new"), cmd(OpGet, "probe"), cmd(OpZCard, "z")}

	before := r.m.st.Digest()
	if got := r.quick(block(OpBlock, nil, append(commands, cmd(OpSetRange, "never", "x").with(400<<20))...)); !strings.Contains(got, "value-bytes") {
		t.Fatalf("a transaction that ends with too long a string: %.100s", got)
	}
	if r.m.st.check(t); r.m.st.Digest() != before {
		t.Fatal("the rollback left a trace")
	}

	heap, grew := liveHeap(), int64(0)
	r.m.onLookup = func(bool) { grew = max(grew, liveHeap()-heap) }
	if got := r.quick(block(OpBlock, nil, commands...)); !strings.HasSuffix(got, fmt.Sprint(members-2*removed, "]")) {
		t.Fatalf("%.100s", got)
	}
	if grew == 0 || grew > 2*removed*100 {
		t.Errorf("the heap grew by %d bytes for %d members", grew, 2*removed)
	}
}

// The first run of a transaction must not pass its limits on elements that a deferred removal has left in place.
func TestTransactionThatNeedsADeferredKeyHasNoEffect(t *testing.T) {
	r := levelled(t)
	for range 5 {
		r.quick(cmd(OpPush, append([]string{"l"}, slices.Repeat([]string{strings.Repeat("v", 4000), "x"}, 1000)...)...))
	}
	r.fill()
	removal, before := cmd(OpLRem, "l", "x"), r.m.st.Digest()
	for _, next := range []Command{cmd(OpPop, "l").with(2), cmd(OpLIndex, "l"), cmd(OpRename, "l", "m"), cmd(OpMove, "l").with(1), removal} {
		got := r.quick(block(OpBlock, nil, removal, next, cmd(OpSet, "done", "1")))
		if !strings.Contains(got, "for a rollback") || r.m.st.Digest() != before {
			t.Fatalf("LREM, then %v: %.100s", next.Op, got)
		}
	}
	if got := r.quick(block(OpBlock, nil, removal, cmd(OpLLen, "l"), cmd(OpSet, "done", "1"))); got != "[5000 5000 OK]" {
		t.Errorf("LREM, then LLEN: %.100s", got)
	}
}

func TestReadingPendingEntriesAgainIsCharged(t *testing.T) {
	r := levelled(t)
	for i := range 160_000 {
		r.quick(cmd(OpXAdd, "x", fmt.Sprint(i+1, "-0"), "", "f", "v"))
	}
	r.quick(cmd(OpXGroupCreate, "x", "g", "0").with(-1))
	r.quick(cmd(OpXReadGroup, "g", "ann", "x", ">"))
	r.fill()
	claim := cmd(OpXAutoClaim, "x", "g", "bob", "0").with(0, FlagJustID)
	claim.Seq = 10_000
	for _, tc := range []struct {
		c       Command
		refused bool
	}{
		{cmd(OpXReadGroup, "g", "ann", "x", "0").with(10_000), true},
		{cmd(OpXReadGroup, "g", "ann", "x", "0").with(100), false},
		{cmd(OpXReadGroup, "g", "ann", "x", ">"), false},
		{claim, true},
		{cmd(OpXGroupLeave, "x", "g", "ann"), true},
		{cmd(OpXGroupLeave, "x", "g", "bob"), false},
	} {
		if got := r.quick(block(OpBlock, nil, tc.c, cmd(OpSet, "done", "1"))); strings.Contains(got, "for a rollback") != tc.refused {
			t.Errorf("%v %q: %.100s", tc.c.Op, tc.c.Args, got)
		}
	}
	if got := r.quick(block(OpBlock, nil, cmd(OpSet, "done", "1"), cmd(OpXGroupLeave, "x", "g", "ann"))); got != "[OK 160000]" {
		t.Errorf("DELCONSUMER at the end: %.100s", got)
	}
}

// Each event refers to another version of the bitmap.
func TestTransactionDoesNotBufferAllEvents(t *testing.T) {
	r, events, held := levelled(t), 0, int64(0)
	r.quick(Command{Op: OpCapacity, Num: 16 << 20})
	flips := slices.Repeat([]Command{cmd(OpSetBit, "bits").with(32_000, FlagOne), cmd(OpSetBit, "bits").with(32_000)}, 5000)
	r.quick(flips[1])
	before := liveHeap()
	r.m.ObserveLazily(func(Change) {
		if events++; events == 1 {
			held = liveHeap() - before
		}
	})
	if r.quick(block(OpBlock, nil, flips...)); events != len(flips) || held > 16<<20 {
		t.Errorf("%d events of %d; %d bytes were held at the first", events, len(flips), held)
	}
}

func TestOverlayIsReleasedBeforeItsEffectsAreApplied(t *testing.T) {
	r := levelled(t)
	r.quick(cmd(OpSet, "from", strings.Repeat("v", 8<<20)))
	before := liveHeap()
	entry, _ := r.runInView(cmd(OpSetBit, "from").with(0, FlagOne))
	r.raw(entry)
	if grew := liveHeap() - before; grew > 6<<20 || r.query(cmd(OpGetBit, "from")) != "1" {
		t.Errorf("the heap grew by %d bytes, or the bit is not set", grew)
	}
}

func TestWorkIsReportedInsideTransactionsAndScripts(t *testing.T) {
	r, calls := levelled(t), 0
	r.quick(cmd(OpSetRange, "k", "v").with(1 << 20))
	r.m.OnWork(func() { calls++ })
	reads := slices.Repeat([]Command{cmd(OpGet, "k")}, 3)
	r.runInView(reads...)
	if r.m.Query(AppendCommand(nil, block(OpReadBlock, nil, reads...)), nil); calls < 6 {
		t.Errorf("%d calls for 6 MiB", calls)
	}
}

func TestAcknowledgingWithoutGroupsAfterADeferredRemoval(t *testing.T) {
	for _, inScript := range []bool{false, true} {
		r, removal := levelled(t), cmd(OpXDel, "events")
		for i := range 17_000 {
			r.quick(cmd(OpXAdd, "events", fmt.Sprint(i+1, "-1"), "", "f", strings.Repeat("x", 1000)))
			if i%3 == 0 && i < 15_000 {
				removal.Args = append(removal.Args, fmt.Append(nil, i+1, "-1"))
			}
		}
		r.fill()
		commands := []Command{removal, cmd(OpXAck, "events", "workers", "1-1"), cmd(OpSet, "done", "1")}
		var got string
		if inScript {
			entry, replies := r.script(r.inPlaceView(), commands...)
			r.raw(entry)
			got = "[" + replies + "]"
		} else {
			got = r.quick(block(OpBlock, nil, commands...))
		}
		if length := r.query(cmd(OpXLen, "events")); got != "[5000 0 OK]" || length != "12000" {
			t.Errorf("in a script: %t; replies %.100s, length %s", inScript, got, length)
		}
	}
}
