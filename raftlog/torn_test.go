package raftlog_test

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/internal/testenv"
	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/raftlog"
	"github.com/raftkv/raftkv/raftlog/raftlogtest"
)

var (
	cuts     = flag.Int("cuts", 300, "how many power cuts TestTornTransactions and its variants make")
	tornSeed = flag.Uint64("torn", 0, "seed of TestTornTransactions; 0: from TEST_SEED, or a new one")
)

// The power goes in one Write after the other, each time with any part of the sectors that no sync had covered
// on the disk, and the log goes on from what that leaves. It is the state before the
// Write or after it, and after it once the sync has returned; no fence goes up. Files are used again,
// entries are cut off and overwritten. Now and then a bit of what was confirmed flips: then the log
// is as it was, or refused, or fenced.
func TestTornTransactions(t *testing.T) {
	testenv.NotShort(t)
	t.Parallel()
	master := *tornSeed
	if master == 0 {
		master = testenv.Rand(t).Uint64()
	}
	s := &tornWalk{}
	s.walks(t, master, *cuts)
	// Some outcomes are rare: continue until each has occurred.
	for !t.Failed() && min(s.once, s.dropped, s.after, s.before, s.rotated, s.fenced, s.refused) == 0 {
		if s.cuts >= *cuts+3000 {
			t.Fatalf("too little was tried: %+v", s.tornCounts)
		}
		s.walk(t, master+uint64(s.cuts))
	}
}

// A power cut leaves all pages of an attempt but the meta page, so the next start does not see it. The power goes again in
// the next attempt, and leaves its meta page only: the first attempt must not come back by it.
func TestAttemptBeforeAStartDoesNotComeBack(t *testing.T) {
	testenv.NotShort(t)
	t.Parallel()
	s := &tornWalk{}
	s.how = func() tearing { return []tearing{allButMeta, onlyMeta, noSector}[s.cuts%3] }
	s.walks(t, testenv.Rand(t).Uint64(), *cuts)
}

// A page of the last transaction was not written and shows the entries that stood there before, under the same numbers.
func TestOlderPageIsNotTakenForANewOne(t *testing.T) {
	testenv.NotShort(t)
	t.Parallel()
	s := &tornWalk{how: func() tearing { return allButOnePage }}
	s.walks(t, testenv.Rand(t).Uint64(), *cuts*2/3)
}

// tearing is which sectors of the last transaction have not been written.
type tearing int

const (
	anySectors tearing = iota
	allButMeta
	onlyMeta
	allButOnePage
	anyButMeta
	noSector
	tearings
)

// tornCounts is what a tornWalk has seen.
type tornCounts struct {
	cuts, once, before, after, dropped, rotated int
	flips, fenced, refused, harmless            int
}

// tornWalk is a log that the power goes from again and again.
type tornWalk struct {
	tornCounts
	how func() tearing // nil: any
	rng *rand.Rand
	dir string
	m   raftlogtest.Model // what the log holds
	all []raft.Durable    // what it held after each Write

	again   raft.Index // so many entries are written again and again
	upgrade int        // from this cut of a hundred on new segments have the newest format
}

// walks cuts the power so often, of one log after the other.
func (s *tornWalk) walks(t *testing.T, seed uint64, cuts int) {
	t.Helper()
	for run := uint64(0); s.cuts < cuts && !t.Failed(); run++ {
		s.walk(t, seed+run)
	}
	t.Logf("%+v", s.tornCounts)
}

// walk makes a log and cuts its power a hundred times.
func (s *tornWalk) walk(t *testing.T, seed uint64) {
	t.Helper()
	s.rng, s.dir, s.m = rand.New(rand.NewPCG(seed, 4)), filepath.Join(testenv.MemoryDir(t), "log"), raftlogtest.Model{}
	s.all, s.upgrade = []raft.Durable{{}}, s.rng.IntN(60)
	defer os.RemoveAll(s.dir)
	for range 100 {
		if err := s.cut(t); err != nil {
			t.Errorf("-torn %d, cut %d: %v", seed, s.cuts, err)
			return
		}
		s.cuts++
		if s.how == nil && s.rng.IntN(4) == 0 {
			if err := s.flip(t); err != nil {
				t.Errorf("-torn %d, after cut %d: %v", seed, s.cuts, err)
				return
			}
		}
	}
}

// open opens the log and compares it with the states that it may have.
func (s *tornWalk) open(dir string, may ...raft.Durable) (*raftlog.Bolt, raft.Durable, error) {
	b, err := raftlog.Open(dir, childOptions())
	if err != nil {
		return nil, raft.Durable{}, err
	}
	got, err := b.Load()
	if err != nil {
		return b, got, errors.Join(err, b.Close())
	}
	var diffs []error
	for _, want := range may {
		diff := raftlogtest.Diff(got, want)
		if diff == "" {
			b.SyncOnce()
			if s.cuts%100 >= s.upgrade {
				b.WriteOnce()
			}
			return b, got, nil
		}
		diffs = append(diffs, errors.New(diff))
	}
	return b, got, errors.Join(append(diffs, b.Close())...)
}

// write does the next write of a core that starts from what the log holds.
func (s *tornWalk) write(g *raftlogtest.Gen, b *raftlog.Bolt) error {
	next := g.Next
	if s.again > 0 {
		next = func() *raft.Write { return s.overwrite(g) }
	}
	w := next()
	w.Fence, g.D.Fence = raft.FenceNone, raft.FenceNone
	s.all = append(s.all, g.Clone().D)
	return b.Write(w)
}

// overwrite replaces the end of the log by entries of the next term that are as long as those before: a
// page of them that a power cut left looks as it should.
func (s *tornWalk) overwrite(g *raftlogtest.Gen) *raft.Write {
	last := g.Last()
	w := &raft.Write{Seq: g.D.Seq + 1<<36, State: g.D.State}
	w.State.Term, w.State.Vote = w.State.Term+1, raft.None
	first := g.D.Base.Index + 1
	if last.Index >= first+s.again {
		first = last.Index - s.again + 1
	}
	for i := first; i < first+s.again; i++ {
		data := bytes.Repeat([]byte{byte(s.rng.Uint32())}, 700)
		w.Entries = append(w.Entries, raft.Entry{EntryID: raft.EntryID{Term: w.State.Term, Index: i}, Type: raft.EntryCommand, Data: data})
	}
	w.State.Commit = g.D.Base.Index
	g.Apply(w)
	return w
}

// cut does some writes and takes the power away in the last of them.
func (s *tornWalk) cut(t *testing.T) error {
	b, _, err := s.open(s.dir, s.m.D)
	if err != nil {
		return err
	}
	g := raftlogtest.NewGen(s.rng.Uint64())
	g.Model, g.MaxData = *s.m.Clone(), 1+s.rng.IntN(1200)
	tear := tearing(s.rng.IntN(int(tearings)))
	if s.how != nil {
		tear = s.how()
	}
	if tear == allButOnePage {
		s.again = 20
	}
	defer func() { s.again = 0 }()
	atOpen := files(t, s.dir)
	writes := s.rng.IntN(8)
	if tear == allButMeta || tear == onlyMeta {
		writes = 0 // the first transaction after a start
	}
	for range writes {
		if err := s.write(g, b); err != nil {
			return err
		}
	}
	before, was := files(t, s.dir), *g.Clone()
	active, _ := b.Active()
	if err := s.write(g, b); err != nil {
		return err
	}
	path, once := b.Active()
	if path != active {
		s.rotated++
	}
	if once {
		s.once++
	}
	if err := b.Close(); err != nil {
		return err
	}
	after := files(t, s.dir)

	whole := true // the disk has all of the segment
	if old, ok := before[path]; ok {
		var mix []byte
		if mix, whole = s.mix(old, after[path], once, tear); !whole {
			// Nothing that comes after the sync has happened: files beside it, and the end of old segments.
			restore(t, before)
		}
		put(t, path, mix)
	}
	// This file is a second old at most.
	if s.rng.IntN(2) == 0 {
		for name, old := range atOpen {
			if filepath.Base(name) == "confirmed" {
				put(t, name, old)
			}
		}
	}
	may := []raft.Durable{g.D}
	if !whole {
		may = append(may, was.D)
	}
	b, got, err := s.open(s.dir, may...)
	if err != nil {
		return fmt.Errorf("one sync %v, whole %v: %w", once, whole, err)
	}
	if got.Seq == g.D.Seq {
		s.after++
	} else {
		s.before++
	}
	if got.Dropped > was.D.Seq {
		s.dropped++
	}
	s.m.D = got
	return b.Close()
}

// mix is a segment of which any sectors of the last transaction have reached the disk. Where the
// transaction has two syncs the meta page comes only when all others are there.
func (s *tornWalk) mix(old, now []byte, once bool, tear tearing) (mixed []byte, whole bool) {
	old = append(bytes.Clone(old), make([]byte, max(0, len(now)-len(old)))...)
	mixed, whole = bytes.Clone(now), true
	data, meta := s.rng.IntN(11), s.rng.IntN(11) // in ten, how likely a sector has not been written
	missing := -1
	switch tear {
	case allButMeta:
		data, meta = 0, 10
	case onlyMeta:
		data, meta = 10, 0
	case noSector:
		data, meta = 0, 0
	case anyButMeta:
		if meta = 0; !once {
			data = 0
		}
	case allButOnePage:
		if data, meta = 0, 0; once {
			for missing = 2 + s.rng.IntN(len(now)/4096-2); bytes.Equal(old[missing*4096:][:4096], now[missing*4096:][:4096]); {
				missing = 2 + s.rng.IntN(len(now)/4096-2)
			}
		}
	}
	for at := len(now) - sector; at >= 0; at -= sector { // the meta pages come last
		odds := data
		if at < 2*4096 {
			odds = meta
			if !once && !whole {
				odds = 10
			}
		}
		if (s.rng.IntN(10) < odds || at/4096 == missing) && !bytes.Equal(old[at:at+sector], now[at:at+sector]) {
			copy(mixed[at:], old[at:at+sector])
			whole = false
		}
	}
	return mixed, whole
}

// flip changes a bit of the newest segment in a copy of the log, of which all is confirmed.
func (s *tornWalk) flip(t *testing.T) error {
	b, _, err := s.open(s.dir, s.m.D)
	if err != nil {
		return err
	}
	g := raftlogtest.NewGen(s.rng.Uint64())
	g.Model = *s.m.Clone()
	was, before := s.m.D, files(t, s.dir)
	active := ""
	for range 1 + s.rng.IntN(4) {
		was, before = g.Clone().D, files(t, s.dir)
		active, _ = b.Active()
		if err := s.write(g, b); err != nil {
			return err
		}
	}
	path, _ := b.Active()
	if err := b.Close(); err != nil {
		return err
	}
	s.m.D = g.D
	s.flips++
	whole := files(t, s.dir)
	damaged := bytes.Clone(whole[path])
	at := s.rng.IntN(len(damaged))
	if old := before[path]; s.rng.IntN(4) > 0 && len(old) == len(damaged) { // mostly one that the last transaction wrote
		for old[at] == damaged[at] {
			at = (at + 1) % len(damaged)
		}
	}
	damaged[at] ^= 1 << s.rng.IntN(8)
	put(t, path, damaged)
	fenced := []raft.Durable{g.D, was}
	if path != active { // the first transaction of a segment: what it overruled may be gone, and what is older shows
		fenced = append(fenced, s.all...)
	}
	for i := range fenced {
		fenced[i].Fence = max(raft.FenceOneBack, fenced[i].Fence)
		fenced[i].Seq = g.D.Seq
		fenced[i].State.Term, fenced[i].State.Vote = g.D.State.Term, g.D.State.Vote
	}
	b, got, err := s.open(s.dir, append(fenced, g.D)...)
	switch {
	case errors.Is(err, raftlog.ErrCorrupt):
		s.refused++
		restore(t, whole)
		return nil
	case err != nil:
		return fmt.Errorf("byte %d of page %d is damaged: %w", at%4096, at/4096, err)
	case got.Fence != g.D.Fence:
		s.fenced++
	default:
		s.harmless++
	}
	s.m.D = got // and on with the damage
	return b.Close()
}

// files are those of a log, by path.
func files(t *testing.T, dir string) map[string][]byte {
	t.Helper()
	names, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	out := map[string][]byte{}
	for _, name := range names {
		if strings.HasSuffix(name.Name(), ".tmp") {
			continue
		}
		path := filepath.Join(dir, name.Name())
		was, err := os.Stat(path)
		if err != nil {
			continue // the helper was faster
		}
		b, err := os.ReadFile(path)
		// It gives a file another name before it writes over it.
		if now, errNow := os.Stat(path); err == nil && errNow == nil && os.SameFile(was, now) {
			out[path] = b
		}
	}
	return out
}

// restore makes files what they were, and brings those back that are gone.
func restore(t *testing.T, was map[string][]byte) {
	t.Helper()
	for _, path := range slices.Sorted(maps.Keys(was)) {
		put(t, path, was[path])
	}
}

func put(t *testing.T, path string, b []byte) {
	t.Helper()
	if err := os.WriteFile(path, b, 0o600); err != nil {
		t.Fatal(err)
	}
}
