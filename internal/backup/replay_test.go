package backup

import (
	"bytes"
	"errors"
	"iter"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/statemachine"
)

// poisonWhere makes Apply panic after it has applied a matching entry. The test must not be parallel.
func poisonWhere(t *testing.T, match func(raft.Entry) bool) {
	apply := Apply
	t.Cleanup(func() { Apply = apply })
	Apply = func(m *statemachine.Machine, e raft.Entry, dst []byte) []byte {
		if dst = apply(m, e, dst); match(e) {
			panic("a bug")
		}
		return dst
	}
}

func emptyState() (*statemachine.Machine, error) {
	return statemachine.New(statemachine.DefaultLimits()), nil
}

func noProgress(int64, int64) {}

func indexes(list []*EntryError) (out []raft.Index) {
	for _, e := range list {
		out = append(out, e.Index)
	}
	return out
}

// With any failing entries and any --skip-entry, salvage and the archive both give the state of the
// entries that they report as applied, without a trace of the others.
func TestRecoveryLeavesOutExactlyWhatItReports(t *testing.T) {
	const n = 24
	rec := record(t, n)
	rec.backup(1)
	rec.archive(rec.segment(2, 9), rec.segment(7, 16), rec.segment(17, n))
	var bad []raft.Index
	poisonWhere(t, func(e raft.Entry) bool { return e.Type == raft.EntryCommand && slices.Contains(bad, e.Index) })
	for seed := range uint64(40) {
		random := rand.New(rand.NewPCG(seed, 0))
		var skip, skipped []raft.Index
		var stopped raft.Index
		bad = nil
		want, _ := emptyState()
		for _, e := range rec.entries[1:] {
			fails := e.Index > 1 && random.IntN(8) == 0
			named := random.IntN(4) > 0
			if fails {
				bad = append(bad, e.Index)
			}
			if named {
				skip = append(skip, e.Index)
			}
			switch {
			case stopped != 0:
			case fails && !named:
				stopped = e.Index
			case fails:
				skipped = append(skipped, e.Index)
				want.Apply(raft.Entry{EntryID: e.EntryID, Type: raft.EntryNoop, Time: e.Time}, nil)
			default:
				want.Apply(e, nil)
			}
		}
		for _, source := range []string{"directory", "archive"} {
			r := &Recovery{Skip: skip}
			var p *Point
			var err error
			if source == "archive" {
				p, err = rec.history().Rebuild(t.Context(), n, r, noProgress)
			} else {
				p, err = r.Salvage(emptyState, oneBatch(rec.entries[1:]), raft.Configuration{}, func(raft.Index) {})
			}
			if err != nil {
				t.Fatalf("seed %d, %s: %v", seed, source, err)
			}
			if p.Machine.Applied() != want.Applied() || p.Machine.Hash() != want.Hash() {
				t.Errorf("seed %d, %s: wrong state at %v, want that at %v", seed, source, p.Machine.Applied(), want.Applied())
			}
			if !slices.Equal(indexes(r.Skipped), skipped) || (r.Stopped == nil) != (stopped == 0) || stopped != 0 && r.Stopped.Index != stopped {
				t.Errorf("seed %d, %s: skipped %v and stopped at %v, want %v and %d", seed, source, indexes(r.Skipped), r.Stopped, skipped, stopped)
			}
		}
	}
}

func encoded(op statemachine.Op, args ...string) []byte {
	c := statemachine.Command{Op: op}
	for _, a := range args {
		c.Args = append(c.Args, []byte(a))
	}
	return statemachine.AppendCommand(nil, c)
}

func inSession(session int64, seq uint64, cmd []byte) []byte {
	return statemachine.AppendCommand(nil, statemachine.Command{Op: statemachine.OpOnce, Num: session, Seq: seq, Args: [][]byte{cmd}})
}

func logOf(commands ...[]byte) (entries []raft.Entry) {
	for i, b := range commands {
		entries = append(entries, raft.Entry{EntryID: raft.EntryID{Term: 1, Index: raft.Index(i + 1)}, Type: raft.EntryCommand, Time: 1, Data: b})
	}
	return entries
}

func TestSkippedWriteKeepsTheLaterWritesOfItsSession(t *testing.T) {
	const session = 2 // the index of the entry that opens it
	poisonWhere(t, func(e raft.Entry) bool { return bytes.Contains(e.Data, []byte("poison")) })
	for _, kind := range []string{"command", "script"} {
		m, _ := emptyState()
		entries := logOf(statemachine.LevelCommand(nil, m.MaxLevel()), encoded(statemachine.OpSessionOpen),
			inSession(session, 1, encoded(statemachine.OpSet, "bad", "poison")), inSession(session, 2, encoded(statemachine.OpSet, "later", "v")))
		if kind == "script" {
			if err := Replay(m, entries[:2]); err != nil {
				t.Fatal(err)
			}
			view := m.View(1)
			entries[2].Data, _ = view.Run(inSession(session, 1, encoded(statemachine.OpEval, "user", "source")), func(*statemachine.Command) []byte {
				return view.Do(&statemachine.Command{Op: statemachine.OpSet, Args: [][]byte{[]byte("bad"), []byte("poison")}}, nil)
			})
		}
		r := &Recovery{Skip: []raft.Index{3}}
		p, err := r.Salvage(emptyState, oneBatch(entries), raft.Configuration{}, func(raft.Index) {})
		if err != nil || len(r.Skipped) != 1 || r.Stopped != nil {
			t.Fatalf("%s: %v, skipped %v, stopped %v", kind, err, r.Skipped, r.Stopped)
		}
		for key, want := range map[string]string{"bad": "", "later": "v"} {
			if got, _ := statemachine.DecodeResult(p.Machine.Query(encoded(statemachine.OpGet, key), nil)); string(got.Bytes) != want {
				t.Errorf("%s: %s is %q, want %q", kind, key, got.Bytes, want)
			}
		}
	}
}

// A bug in expiry, for example, fails whichever entry comes next.
func TestRecoveryStopsAtAnEntryThatFailsWithoutItsWrites(t *testing.T) {
	entries := record(t, 5).entries[1:]
	poisonWhere(t, func(e raft.Entry) bool { return e.Index == 3 })
	r := &Recovery{Skip: []raft.Index{3}}
	p, err := r.Salvage(emptyState, oneBatch(entries), raft.Configuration{}, func(raft.Index) {})
	if err != nil || p.Machine.Applied().Index != 2 || r.Stopped == nil || len(r.Skipped) != 0 {
		t.Errorf("%v, skipped %v, stopped %v", err, r.Skipped, r.Stopped)
	}
	m, _ := emptyState()
	if e, ok := errors.AsType[*EntryError](Replay(m, entries)); !ok || e.Index != 3 {
		t.Errorf("Replay: %v", e)
	}
}

func TestOperationNamesNoValues(t *testing.T) {
	set, del := encoded(statemachine.OpSet, "secret", "secret"), encoded(statemachine.OpDel, "secret")
	block := encoded(statemachine.OpBlock, string(set), string(del), string(set))
	for want, data := range map[string][]byte{
		"set":            inSession(1, 1, set),
		"exec: set, del": inSession(1, 1, block),
		"script: del":    encoded(statemachine.OpEffects, "", "secret", string(del)),
		"unknown":        nil,
	} {
		if got := Operation(raft.Entry{Type: raft.EntryCommand, Data: data}); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func oneBatch(entries []raft.Entry) iter.Seq2[[]raft.Entry, error] {
	return func(yield func([]raft.Entry, error) bool) { yield(entries, nil) }
}
