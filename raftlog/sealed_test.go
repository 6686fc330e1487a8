package raftlog

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"runtime/debug"
	"slices"
	"testing"

	"github.com/raftkv/raftkv/internal/testenv"
	"github.com/raftkv/raftkv/raft"
)

// Random writes, truncations, compactions and restarts: spans and Read always agree with the whole log.
func TestSealedSegmentsAreReadBack(t *testing.T) {
	rnd, dir, model := testenv.Rand(t), testenv.MemoryDir(t), NewMem()
	released, spans, reads := 0, 0, 0
	configs := 0
	opts := Options{SegmentBytes: minSegmentBytes, Released: func(es []raft.Entry) {
		released += len(es)
		for _, e := range es {
			if e.Type == raft.EntryConfig {
				configs++
			}
		}
	}}
	state, seq := raft.HardState{Term: 1}, uint64(0)
	for round := range 8 {
		released, configs = 0, 0
		b, err := Open(dir, opts)
		if err != nil {
			t.Fatal(err)
		}
		if round >= 4 {
			b.WriteOnce()
		}
		got, err := b.Load()
		want, _ := model.Load()
		if n := len(got.Spans); n > 0 {
			spans += n
			want.Release(got.Spans[n-1].Last.Index, spanBytes)
			if head := got.Spans[n-1].Last; head != want.Spans[len(want.Spans)-1].Last || released != int(head.Index-got.Base.Index) {
				t.Fatalf("%d entries were released, from %v to %v; want spans %v", released, got.Base, head, want.Spans)
			}
		}
		if err != nil || !equalEntries(got.Entries, want.Entries) || !equalEntries(got.SpanConfigs, want.SpanConfigs) || len(got.SpanConfigs) != configs {
			t.Fatalf("round %d: %v; loaded %d entries and %d configurations, want %d and %d", round, err,
				len(got.Entries), len(got.SpanConfigs), len(want.Entries), configs)
		}
		for range 150 {
			log, _ := model.Load()
			base, last := model.Ends()
			next := last.Index + 1
			if rnd.IntN(10) == 0 {
				state.Term, next = state.Term+1, state.Commit+1+raft.Index(rnd.Uint64N(uint64(next-state.Commit)))
			}
			seq++
			w := &raft.Write{Seq: seq}
			if rnd.IntN(100) == 0 && state.Commit > base.Index {
				w.Base = log.Entries[rnd.Uint64N(uint64(state.Commit-base.Index))].EntryID
			}
			for i := range raft.Index(1 + rnd.IntN(4)) {
				e := raft.Entry{EntryID: raft.EntryID{Term: state.Term, Index: next + i}, Type: raft.EntryCommand + raft.EntryType(rnd.IntN(20)/19)}
				e.Data = bytes.Repeat([]byte{byte(seq)}, 1+rnd.IntN(5000))
				w.Entries = append(w.Entries, e)
			}
			if rnd.IntN(8) == 0 {
				state.Commit = next - 1
			}
			w.State = state
			if err := errors.Join(b.Write(w), model.Write(w)); err != nil {
				t.Fatal(err)
			}
			log, _ = model.Load()
			if top := min(b.Sealed(), state.Commit); top > log.Base.Index {
				from := log.Base.Index + 1 + raft.Index(rnd.Uint64N(uint64(top-log.Base.Index)))
				to := min(top, from+raft.Index(rnd.IntN(50)))
				got, err := b.Read(from, to)
				if n := len(got); err != nil || n == 0 || got[n-1].Index > to || !equalEntries(got, log.Entries[from-log.Base.Index-1:][:n]) {
					t.Fatalf("read %d to %d: %d entries, %v", from, to, n, err)
				}
				reads++
			}
		}
		if err := b.Close(); err != nil {
			t.Fatal(err)
		}
		stored, read, err := Read(dir)
		if err != nil {
			t.Fatal(err)
		}
		want, _ = model.Load()
		skip := rnd.IntN(len(want.Entries))
		var streamed []raft.Entry
		for batch, err := range Batches(stored, read, want.Entries[skip].Index) {
			if streamed = append(streamed, batch...); err != nil {
				t.Fatal(err)
			}
		}
		id := want.Entries[skip].EntryID
		if !equalEntries(streamed, want.Entries[skip:]) || !Holds(stored, id) || Holds(stored, raft.EntryID{Term: id.Term + 1, Index: id.Index}) {
			t.Fatalf("round %d: %d entries were streamed from %v, want %d", round, len(streamed), id, len(want.Entries)-skip)
		}
	}
	if spans == 0 || reads < 100 {
		t.Errorf("only %d spans and %d reads", spans, reads)
	}
}

func equalEntries(a, b []raft.Entry) bool { return len(a)+len(b) == 0 || reflect.DeepEqual(a, b) }

// withSealed returns a store with at least n sealed segments, and its last write.
func withSealed(t *testing.T, n int) (*Bolt, *raft.Write) {
	b, err := Open(testenv.MemoryDir(t), Options{SegmentBytes: minSegmentBytes, Spares: 10})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { b.Close() })
	if _, err := b.Load(); err != nil {
		t.Fatal(err)
	}
	w := &raft.Write{State: raft.HardState{Term: 1}}
	for len(b.sealed) < n {
		w.Seq++
		id := raft.EntryID{Term: 1, Index: raft.Index(w.Seq)}
		w.Entries = []raft.Entry{{EntryID: id, Type: raft.EntryCommand, Data: bytes.Repeat([]byte("data"), 500)}}
		if err := b.Write(w); err != nil {
			t.Fatal(err)
		}
		testenv.Eventually(t, "the next segment", func() bool { b.hand(); return b.take() == nil && !b.wanted })
	}
	return b, w
}

func TestReadFindsDamage(t *testing.T) {
	b, _ := withSealed(t, 1)
	path := filepath.Join(b.dir, segmentName(b.sealed[0].number))
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, bytes.ReplaceAll(content, []byte("datadata"), []byte("datadate")), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := b.Read(1, 1); !errors.Is(err, ErrCorrupt) {
		t.Errorf("got %v", err)
	}
}

func TestSparesAreReleased(t *testing.T) {
	b, w := withSealed(t, 6)
	spares := func() int {
		names, _ := filepath.Glob(filepath.Join(b.dir, sparePrefix+"*"))
		return len(names)
	}
	w.Base, w.Entries = w.Entries[0].EntryID, nil
	w.Seq++
	if err := b.Write(w); err != nil {
		t.Fatal(err)
	}
	testenv.Eventually(t, "spares", func() bool { b.hand(); return spares() >= 4 })
	b.LimitSpares(0)
	testenv.Eventually(t, "the spares to be deleted", func() bool { return spares() == 0 })
}

// Followers that catch up in different segments must not make each other load a segment again.
func TestTwoReadersKeepTheirSegments(t *testing.T) {
	b, _ := withSealed(t, 5)
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // a collection empties the cache
	// read reads one entry. It deletes the file, so that a second load of the segment fails.
	read := func(index raft.Index) {
		t.Helper()
		if got, err := b.Read(index, index); err != nil || got[0].Index != index {
			t.Fatalf("entry %d: %v", index, err)
		}
		if k := slices.IndexFunc(b.sealed, func(s sealed) bool { return s.from == index }); k >= 0 {
			if err := os.Remove(filepath.Join(b.dir, segmentName(b.sealed[k].number))); err != nil {
				t.Fatal(err)
			}
		}
	}
	for slow, fast := b.sealed[0].from, b.sealed[2].from; slow < b.sealed[2].from && fast <= b.Sealed(); slow, fast = slow+1, fast+1 {
		read(slow)
		read(fast)
	}
}

func TestOneReaderHoldsOneSegment(t *testing.T) {
	b, _ := withSealed(t, 3)
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	for index := raft.Index(1); index <= b.Sealed(); index++ {
		if _, err := b.Read(index, index); err != nil {
			t.Fatal(err)
		}
	}
	if b.reader.cache[1].image.Value() != nil {
		t.Error("a second segment is in memory")
	}
}
