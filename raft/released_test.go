package raft

import (
	"math/rand/v2"
	"testing"
)

// A log that releases entries gives the same answers about terms as one that keeps them.
// Its sizes are exact where all entries are equally large.
func TestReleasedLogAgainstWholeLog(t *testing.T) {
	for seed := range uint64(50) {
		rnd := rand.New(rand.NewPCG(seed, 0))
		var whole, cut raftLog
		term := Term(1)
		between := func(lo, hi Index) Index { return lo + Index(rnd.Uint64N(uint64(hi-lo+1))) }
		for range 100 {
			last := whole.last().Index
			switch op := rnd.IntN(6); {
			case op == 0 && cut.head().Index < last:
				cut.release(between(cut.head().Index+1, last), 1+rnd.IntN(2000))
			case op == 1 && whole.base.Index < last:
				id := whole.at(between(whole.base.Index+1, last)).EntryID
				whole.compact(id)
				cut.compact(id)
			case op == 2 && cut.head().Index < last:
				i := between(cut.head().Index+1, last)
				whole.truncate(i)
				cut.truncate(i)
			default:
				term += Term(rnd.IntN(2))
				for i := range Index(rnd.IntN(40)) {
					e := Entry{EntryID: EntryID{term, last + 1 + i}, Type: EntryCommand, Time: Time(last + 1 + i), Data: []byte("data")}
					whole.append(e)
					cut.append(e)
				}
			}
			i, bytes := between(whole.base.Index, whole.last().Index), rnd.IntN(5000)
			answers := func(l *raftLog) [7]any {
				t, _ := l.term(i)
				return [7]any{l.last(), l.lastTime(), t, l.agreeing(EntryID{term / 2, i}), l.bytes + l.spanBytes, l.bytesAbove(i), l.within(i, bytes)}
			}
			if got, want := answers(&cut), answers(&whole); got != want {
				t.Fatalf("seed %d, index %d: got %v, want %v", seed, i, got, want)
			}
		}
	}
}

func TestLoadedRefusesOtherEntries(t *testing.T) {
	cfg := DefaultConfig()
	cfg.ID, cfg.Boot = 1, 1
	entries := []Entry{{EntryID: EntryID{1, 1}, Type: EntryNoop}, {EntryID: EntryID{2, 2}, Type: EntryNoop}}
	d := Durable{State: HardState{Term: 2, Commit: 2}, Entries: entries}
	d.Release(2, 1000)
	r, err := New(cfg, d)
	if err != nil {
		t.Fatal(err)
	}
	if err := r.Loaded([]Entry{entries[0], {EntryID: EntryID{1, 2}, Type: EntryNoop}}); err == nil {
		t.Error("an entry of another term was accepted")
	}
	if out := r.Output(Room{Apply: 1000}); len(out.Committed) > 0 {
		t.Errorf("committed %v", out.Committed)
	}
	if from, to, ok := r.Missing(); !ok || from != 1 || to != 1 {
		t.Errorf("missing %d to %d, %t", from, to, ok)
	}
}
