package statemachine

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/internal/testenv"
	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/statemachine/internal/store"
)

// withLargeZSet returns a nearly full machine, and a removal of n members from its sorted set "z".
func withLargeZSet(t *testing.T, members int, n uint64) (*rig, Command) {
	r := levelled(t)
	for from := 0; from < members; from += 1000 {
		add := []string{"z"}
		for i := from; i < from+1000; i++ {
			add = append(add, string(scored(float64(i))), fmt.Sprint(i))
		}
		r.quick(cmd(OpZAdd, add...))
	}
	r.fill()
	removal := cmd(OpZRemRange, "z")
	removal.Seq = n - 1
	return r, removal
}

// script runs commands as the next script of a view. The replies are empty if the view left it out.
func (r *rig) script(v *View, commands ...Command) (entry []byte, replies string) {
	var list []string
	entry, result := v.Run(AppendCommand(nil, evalOf("any")), func(*Command) []byte {
		for _, c := range commands {
			list = append(list, show(r.t, v.Do(&c, nil)))
		}
		return nil
	})
	if entry == nil && result == nil {
		return nil, ""
	}
	return entry, strings.Join(list, " ")
}

// inPlaceView returns a view as the server makes it.
func (r *rig) inPlaceView() *View {
	v := r.m.View(r.now)
	v.AllowInPlace()
	return v
}

func TestScriptRemovesAnyNumberOfMembers(t *testing.T) {
	r, removal := withLargeZSet(t, 250_000, 5000)
	commands := []Command{cmd(OpZAdd, "z", string(scored(1e9)), "new"), removal, cmd(OpZRem, "z", "0", "5000"), cmd(OpZCard, "z")}
	if entry, got := r.script(r.m.View(r.now), commands...); entry != nil || !strings.Contains(got, "for a rollback") {
		t.Errorf("a view that must leave the machine unchanged: %s", got)
	}

	v, hash, heap, grew := r.inPlaceView(), r.m.Hash(), liveHeap(), int64(0)
	v.m.onLookup = func(bool) { grew = liveHeap() - heap }
	entry, got := r.script(v, commands...)
	if got != "1 5000 1 245000" || grew > 1<<20 {
		t.Fatalf("replies %s; the heap grew by %d bytes", got, grew)
	}
	if r.m.st.check(t); v.InPlace() || r.m.Hash() != hash || r.query(cmd(OpZCard, "z")) != "250000" {
		t.Fatal("the script changed the machine")
	}
	if _, got := r.script(v, cmd(OpZCard, "z")); got != "" {
		t.Errorf("a script ran on the stale view: %s", got)
	}
	if r.raw(entry); r.query(cmd(OpZCard, "z")) != "245000" {
		t.Error("the effects lack the removal")
	}

	var singly []Command
	for i := range 10_000 {
		singly = append(singly, cmd(OpZRem, "z", fmt.Sprint(5001+i)))
	}
	if _, got := r.script(r.inPlaceView(), append(singly, singly[9999], cmd(OpZCard, "z"))...); !strings.HasSuffix(got, " 1 0 235000") {
		t.Errorf("one member per command: %s", got[len(got)-200:])
	}
}

func TestScriptsOfOneViewShareTheRollbackMemory(t *testing.T) {
	const keys = 40
	r := levelled(t)
	for i := range keys {
		r.quick(cmd(OpSetRange, fmt.Sprint(i), "v").with(1 << 20))
	}
	r.fill()
	for done := 0; done < keys; {
		v, entries := r.m.View(r.now), [][]byte(nil)
		for ; done < keys; done++ {
			entry, got := r.script(v, slices.Repeat([]Command{cmd(OpSetBit, fmt.Sprint(done)).with(1, FlagOne)}, 2)...)
			if got == "" && entries != nil {
				break
			} else if got != "0 1" {
				t.Fatalf("script %d: %q", done, got)
			}
			entries = append(entries, entry)
		}
		if most := int(r.m.st.scratchLimit(r.m.st.used()) >> 20); len(entries) > most {
			t.Fatalf("one view copied %d MiB, at most %d are allowed", len(entries), most)
		}
		for _, entry := range entries {
			r.raw(entry)
		}
	}
}

// collections creates one key of each type with n elements, in two databases.
func (r *rig) collections(n int) {
	for db := range DB(2) {
		for i := range n {
			e := fmt.Sprint(i + 1)
			for _, c := range []Command{
				cmd(OpZAdd, "z", string(scored(float64(i))), e), cmd(OpHSet, "h", e, e), cmd(OpSAdd, "s", e),
				cmd(OpPush, "l", fmt.Sprint(1+i%2*int(db))), cmd(OpXAdd, "x", e+"-0", "", "f", "v"),
			} {
				r.quick(c.In(db))
			}
		}
		for _, group := range []string{"g", "other"} {
			r.quick(cmd(OpXGroupCreate, "x", group, "0").with(-1).In(db))
			r.quick(cmd(OpXReadGroup, group, "ann", "x", ">").In(db))
		}
		r.quick(cmd(OpHExpire, "h", "1").with(1, FlagIn).In(db))
	}
	r.quick(Command{Op: OpCapacity, Num: 1 << 30})
}

// drawAroundRemovals returns a removal from the keys of collections, or a command that could notice one.
func drawAroundRemovals(rnd *rand.Rand, n int) Command {
	pick := func(list ...string) string { return list[rnd.IntN(len(list))] }
	key := func() string { return pick("z", "h", "s", "l", "x", "new") }
	named := func(op Op, args ...string) Command {
		for range 1 + rnd.IntN(3*n) {
			args = append(args, fmt.Sprint(rnd.IntN(n+2)))
		}
		if rnd.IntN(10) == 0 {
			args = append(args, "no-id")
		}
		return cmd(op, args...)
	}
	span := cmd(OpZRemRange, "z").with(int64(rnd.IntN(2)))
	span.Seq = uint64(rnd.IntN(n + 2))
	list := []Command{
		span, sortOf(cmd(OpZRemRange, "z", pick("-inf", "(1", "bad"), pick("2", "+inf")).with(0, FlagByScore)),
		named(OpZRem, "z"), named(OpHDel, "h"), named(OpSRem, "s"), named(OpSRem, key()), named(OpXDel, "x"),
		named(OpXAck, "x", pick("g", "other", "none")), cmd(OpLRem, "l", pick("1", "2")).with(int64(rnd.IntN(5) - 2)),
		cmd(OpZCard, "z"), cmd(OpHLen, "h"), cmd(OpSCard, "s"), cmd(OpLLen, "l"), cmd(OpXLen, "x"), cmd(OpLLen, key()),
	}
	if rnd.IntN(3) == 0 {
		list = []Command{
			cmd(OpExists, key(), key()), cmd(OpEncoding, key()), cmd(OpDeadline, key()), cmd(OpTTL, key()), cmd(OpExpire, key()).with(int64(rnd.IntN(2))*1e6, FlagIn),
			cmd(OpPersist, key()), cmd(OpDel, key()), cmd(OpSet, key(), "v"), cmd(OpRename, key(), key()), cmd(OpCopy, key(), "new"),
			cmd(OpMove, key()).with(1), cmd(OpSwapDB).with(1), cmd(OpFlush), cmd(OpDBSize), cmd(OpKeys, "*"), cmd(OpScan, ""),
			cmd(OpRandomKey).with(rnd.Int64()), cmd(OpDump, key()), cmd(OpWatch, key()), cmd(OpXPending, "x", "g"), cmd(OpSAdd, "s", "1"),
			sortOf(cmd(OpSort, "l", "", "*->1")), sortOf(cmd(OpSort, "s", "", "h*->2")), cmd(OpSUnionStore, "new", "s"), cmd(OpHTTL, "h", "1", "2"),
		}
	}
	return list[rnd.IntN(len(list))].In(DB(rnd.IntN(4) / 3))
}

// Scripts and transactions without memory for copies give the replies and effects of those that have it, or have no effect.
func TestRemovalsWithoutMemoryAgainstThoseWithIt(t *testing.T) {
	testenv.NotShort(t)
	deferred, inPlace, refused := 0, 0, 0
	for _, rule := range []*deferral{undoLRem.deferral, undoXDel.deferral, undoXAck.deferral} {
		count := rule.count
		t.Cleanup(func() { rule.count = count })
		rule.count = func(d *store.DeferredRemoval, c *Command, it *item) (int64, bool) {
			n, valid := count(d, c, it)
			deferred += int(min(n, 1))
			return n, valid
		}
	}
	for seed := range uint64(600) {
		rnd, n := rand.New(rand.NewPCG(seed, 0)), 3
		if seed%10 < 2 {
			n = 150
		}
		plain, forced := levelled(t), levelled(t)
		plain.collections(n)
		forced.collections(n)
		var wantEvents, gotEvents []string
		plain.m.Observe(func(c Change) { wantEvents = append(wantEvents, fmt.Sprint(c.Kind, c.DB, c.Key, c.Event)) })
		forced.m.Observe(func(c Change) { gotEvents = append(gotEvents, fmt.Sprint(c.Kind, c.DB, c.Key, c.Event)) })
		for range 4 {
			commands := []Command{cmd(OpExists, "z")}
			for range 1 + rnd.IntN(8) {
				commands = append(commands, drawAroundRemovals(rnd, n))
			}
			plain.now += raft.Time(rnd.IntN(2)) * millisecond
			forced.now = plain.now
			// The first lookup uses up the memory. With the second share, only large copies are refused.
			var starved *Machine
			forced.m.onLookup = func(bool) {
				if s := forced.m.st; starved != nil {
					starved.st.StartDeferring()
					starved.admission.undo.copied = s.scratchLimit(s.used()) + 1<<20
					starved.admission.start, starved = s.memory.Capacity, nil
				}
			}

			if seed%2 == 0 {
				starved = forced.m
				commands = append(commands, cmd(OpSet, "last", "1"))
				got := forced.quick(block(OpBlock, nil, commands...))
				if strings.Contains(got, "keeping the old values") {
					refused++
					plain.quick(cmd(OpDel, "missing"))
				} else if want := plain.quick(block(OpBlock, nil, commands...)); got != want {
					t.Fatalf("seed %d: replies\n%s, want\n%s", seed, got, want)
				}
				continue
			}

			wantEntry, want := plain.script(plain.m.View(plain.now), commands...)
			v := forced.inPlaceView()
			starved, v.m.onLookup = v.m, forced.m.onLookup
			if redoAt := rnd.IntN(2 * len(commands)); redoAt > 0 {
				v.m.onLookup = func(hit bool) {
					if forced.m.onLookup(hit); !v.InPlace() && len(v.commands) >= redoAt/2 {
						v.m.admission.undo.exceeded, v.m.admission.undo.clonedFields = true, true
						inPlace++
					}
				}
			}
			entry, got := forced.script(v, commands...)
			if seen, _, cut := strings.Cut(got, "-ERR keeping the old values"); cut {
				if refused++; entry != nil || !strings.HasPrefix(want, seen) {
					t.Fatalf("seed %d: refused with effects %q after replies\n%s, want\n%s", seed, entry, seen, want)
				}
				continue
			}
			if got != want || !bytes.Equal(entry, wantEntry) {
				t.Fatalf("seed %d: replies and effects\n%s %q, want\n%s %q", seed, got, entry, want, wantEntry)
			}
			if entry != nil {
				plain.raw(wantEntry)
				forced.raw(entry)
			}
		}
		if forced.m.st.check(t); forced.m.Hash() != plain.m.Hash() || !slices.Equal(gotEvents, wantEvents) {
			t.Fatalf("seed %d: the hashes differ, or the events:\n%q, want\n%q", seed, gotEvents, wantEvents)
		}
	}
	if deferred < 300 || inPlace < 300 || refused < 20 {
		t.Errorf("only %d removals were deferred, %d scripts ran in place and %d requests were refused", deferred, inPlace, refused)
	}
}
