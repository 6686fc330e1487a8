package backup

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/snapshot/snapshottest"
	"github.com/raftkv/raftkv/statemachine"
)

// recorded is a random log with the state hash after each entry. Both are indexed by log index.
type recorded struct {
	t       testing.TB
	dir     Dir
	entries []raft.Entry
	hashes  [][16]byte
}

func timeOf(i raft.Index) time.Time { return time.Unix(1e9+10*int64(i), 0).UTC() }

func record(t testing.TB, n raft.Index) *recorded {
	r := &recorded{t, Dir{Path: t.TempDir()}, make([]raft.Entry, 1), make([][16]byte, 1)}
	m, random := statemachine.New(statemachine.DefaultLimits()), rand.New(rand.NewPCG(1, 2))
	for i := raft.Index(1); i <= n; i++ {
		args := [][]byte{{byte(random.IntN(9))}, fmt.Append(nil, i)}
		c := []statemachine.Command{{Op: statemachine.OpSet, Args: args}, {Op: statemachine.OpAppend, Args: args}, {Op: statemachine.OpDel, Args: args}, {Op: statemachine.OpSessionOpen}}[random.IntN(4)]
		e := raft.Entry{EntryID: raft.EntryID{Term: raft.Term(1 + i/7), Index: i}, Type: raft.EntryCommand, Time: raft.Time(timeOf(i).UnixNano()), Data: statemachine.AppendCommand(nil, c)}
		m.Apply(e, nil)
		r.entries, r.hashes = append(r.entries, e), append(r.hashes, m.Hash())
	}
	return r
}

func (r *recorded) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *recorded) backup(index raft.Index) {
	m := statemachine.New(statemachine.DefaultLimits())
	r.must(Replay(m, r.entries[1:index+1]))
	file := snapshottest.Of(r.t, m)
	var b bytes.Buffer
	r.must(Write(&b, About{Cluster: aCluster, Taken: timeOf(index), Bytes: uint64(len(file))}, bytes.NewReader(file)))
	r.must(r.dir.Put(r.t.Context(), Name(aCluster, timeOf(index), index), put(b.Bytes())))
}

func (r *recorded) segment(first, last raft.Index) *Segment {
	return segmentOf(aCluster, []batch{{entries: r.entries[first : last+1], hash: r.hashes[last]}}, 0)
}

func (r *recorded) archive(segments ...*Segment) {
	for _, s := range segments {
		r.must(s.Put(r.t.Context(), r.dir))
	}
}

func (r *recorded) history() *History {
	all, err := Histories(r.t.Context(), r.dir, "")
	r.must(err)
	return all[0]
}

// rebuild checks that a recovery point, encoded as a backup, has the recorded hash.
func (r *recorded) rebuild(index raft.Index) error {
	p, err := r.history().Rebuild(r.t.Context(), index, new(Recovery), func(int64, int64) {})
	if err != nil {
		return err
	}
	f := p.Open()
	defer f.Close()
	b, err := Open(f)
	r.must(err)
	defer b.Close()
	if m, err := b.State(nil); err != nil || m.Hash() != r.hashes[index] {
		r.t.Errorf("index %d: wrong state, %v", index, err)
	}
	return nil
}

// With any backups, overlaps and gaps, exactly the reachable points are listed and rebuilt.
func TestExactlyTheCoveredPointsRebuild(t *testing.T) {
	const n = 24
	for seed := range uint64(8) {
		r, random := record(t, n), rand.New(rand.NewPCG(seed, 0))
		var reachable, archived [n + 2]bool
		for _, i := range random.Perm(n)[:2] {
			r.backup(raft.Index(i + 1))
			reachable[i+1] = true
		}
		for range 10 {
			first := raft.Index(1 + random.IntN(n))
			last := min(n, first+raft.Index(random.IntN(8)))
			r.archive(r.segment(first, last))
			for i := first; i <= last; i++ {
				archived[i] = true
			}
		}
		h := r.history()
		for i := raft.Index(1); i <= n; i++ {
			reachable[i] = reachable[i] || reachable[i-1] && archived[i]
			listed := slices.ContainsFunc(h.Covered(), func(c Range) bool { return c.First <= i && i <= c.Last })
			if err := r.rebuild(i); listed != reachable[i] || listed != (err == nil) {
				t.Errorf("seed %d, index %d: reachable %v, listed %v, %v", seed, i, reachable[i], listed, err)
			}
			got, err := h.IndexAt(t.Context(), timeOf(i).Add(5*time.Second))
			if err == nil && (got != i || !archived[i+1]) || err != nil && reachable[i] && archived[i+1] {
				t.Errorf("seed %d: the time after index %d gives %d, %v", seed, i, got, err)
			}
		}
	}
}

func TestWrongSegmentIsRefusedByName(t *testing.T) {
	for want, spoil := range map[string]func(*Segment){
		"state hash":         func(s *Segment) { s.Hash[0]++ },
		"disagree":           func(s *Segment) { s.Entries[0].Data = nil },
		"belongs to cluster": func(s *Segment) { s.Cluster += "0" },
		"newer format":       func(s *Segment) { s.Entries[2].Type = 99 },
	} {
		r := record(t, 9)
		r.backup(1)
		s := r.segment(5, 9)
		spoil(s)
		r.archive(r.segment(1, 5), s)
		if err := r.rebuild(9); err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), s.Info().Name) {
			t.Errorf("%s: %v", want, err)
		}
		r.must(r.rebuild(4))
	}
}

func TestAmbiguousTimeIsRefused(t *testing.T) {
	r := record(t, 20)
	r.backup(1)
	s := r.segment(1, 20)
	for i := 10; i < 20; i++ {
		s.Wall[i] -= 35_000
	}
	r.archive(s)
	if _, err := r.history().IndexAt(t.Context(), timeOf(9)); !errors.Is(err, ErrNotCovered) || !strings.Contains(err.Error(), "at index 9 and again at index 12") {
		t.Error(err)
	}
	if got, err := r.history().IndexAt(t.Context(), timeOf(12)); got != 15 {
		t.Errorf("index %d, %v", got, err)
	}
}

func TestPruneKeepsTheLogOfRetainedBackups(t *testing.T) {
	r := record(t, 20)
	r.archive(r.segment(1, 5), r.segment(6, 10), r.segment(11, 20))
	for _, i := range []raft.Index{2, 8, 15} {
		r.backup(i)
	}
	r.must(Prune(t.Context(), r.dir, r.history().Backups[0], 2, 0))
	h := r.history()
	if c := h.Covered(); len(h.Segments) != 2 || len(c) != 1 || c[0].First != 8 || c[0].Last != 20 {
		t.Errorf("segments %v cover %v", h.Segments, c)
	}
}

// The stored segment decodes, and no truncation or changed byte of it does.
func TestSegmentOfVersion1(t *testing.T) {
	r := record(t, 9)
	file, err := os.ReadFile(filepath.Join("testdata", "v1"+segmentExt))
	r.must(err)
	if s, err := decodeSegment(file); err != nil || !reflect.DeepEqual(s, r.segment(2, 9)) {
		t.Fatalf("%+v, %v", s, err)
	}
	for i := range file {
		changed := bytes.Clone(file)
		changed[i] ^= 4
		for _, b := range [][]byte{changed, file[:i]} {
			if _, err := decodeSegment(b); !errors.Is(err, ErrDamaged) {
				t.Errorf("byte %d: %v", i, err)
			}
		}
	}
}

func FuzzSegmentBody(f *testing.F) {
	body := func(s *Segment) []byte {
		var b bytes.Buffer
		_ = s.writeBody(&b) // a Buffer never fails
		return b.Bytes()
	}
	f.Add(body(record(f, 9).segment(2, 9)))
	f.Fuzz(func(t *testing.T, b []byte) {
		if s, err := decodeSegmentBody(b); err == nil {
			if again, err := decodeSegmentBody(body(s)); !reflect.DeepEqual(s, again) {
				t.Errorf("%+v became %+v, %v", s, again, err)
			}
		}
	})
}
