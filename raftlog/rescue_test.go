package raftlog

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"syscall"
	"testing"

	"github.com/raftkv/raftkv/internal/testenv"
	"github.com/raftkv/raftkv/raft"
)

// threeSegments returns a closed log of committed entries, ten per Write, with several Writes in its active segment.
func threeSegments(t *testing.T, f format, entryBytes int) (dir string, all []raft.Entry, activeFrom raft.Index) {
	dir = filepath.Join(testenv.MemoryDir(t), "log")
	b, _ := open(t, dir, small)
	b.raise(f)
	for more := 7; more > 0; {
		at := b.shape.last.Index
		entries := entriesOf(raft.Term(b.active.number), at+1, at+10, entryBytes)
		write(t, b, &raft.Write{Seq: b.shape.seq + 1, State: raft.HardState{Term: 9, Vote: 7, Commit: at}, Entries: entries})
		waitNext(t, b)
		if all = append(all, entries...); b.active.number == 3 {
			more--
		}
	}
	if err := b.Close(); err != nil || b.active.number != 3 {
		t.Fatalf("segment %d is active: %v", b.active.number, err)
	}
	return dir, all, b.active.from
}

var entryText = regexp.MustCompile(`entry (\d+);`)

// entriesIn returns the indexes of the entries whose data a page shows, ascending.
func entriesIn(page []byte) (indexes []raft.Index) {
	for _, m := range entryText.FindAllSubmatch(page, -1) {
		i, _ := strconv.Atoi(string(m[1]))
		indexes = append(indexes, raft.Index(i))
	}
	slices.Sort(indexes)
	return indexes
}

// eachBadBlock calls f with a copy of a log for each page in use, in which that page is overwritten.
func eachBadBlock(t *testing.T, dir string, f func(dir string, number uint64, page int, held []raft.Index)) {
	for number := uint64(1); number <= 3; number++ {
		s, err := readSegment(segmentPath(dir, number), number, nil, false)
		if err != nil {
			t.Fatal(err)
		}
		// Mark the pages of the trees again, without the free ones.
		if s, err = s.pages.head(number); err != nil || s.each(func(_, _ []byte) error { return nil }) != nil {
			t.Fatal(err)
		}
		for page, used := range s.pages.used {
			if !used {
				continue
			}
			broken := dir + "-broken"
			if err := errors.Join(os.RemoveAll(broken), os.CopyFS(broken, os.DirFS(dir))); err != nil {
				t.Fatal(err)
			}
			file := bytes.Clone(s.buf)
			copy(file[page*pageSize:], bytes.Repeat([]byte{0xa5}, pageSize))
			if err := os.WriteFile(segmentPath(broken, number), file, 0o600); err != nil {
				t.Fatal(err)
			}
			f(broken, number, page, entriesIn(s.buf[page*pageSize:][:pageSize]))
		}
	}
}

func forEachLayout(t *testing.T, test func(t *testing.T, dir string, all []raft.Entry, activeFrom raft.Index)) {
	for _, l := range []struct {
		format     format
		entryBytes int
	}{{plain, 200}, {apart, 150}, {apart, 400}} {
		t.Run(fmt.Sprintf("format=%d,bytes=%d", l.format, l.entryBytes), func(t *testing.T) {
			dir, all, activeFrom := threeSegments(t, l.format, l.entryBytes)
			test(t, dir, all, activeFrom)
		})
	}
}

func TestBadBlockThatTheSnapshotCoversLosesNothing(t *testing.T) {
	testenv.NotShort(t)
	forEachLayout(t, func(t *testing.T, dir string, all []raft.Entry, activeFrom raft.Index) {
		for _, covered := range []raft.Index{activeFrom - 41, activeFrom + 39} {
			o, rescued := small, map[uint64]int{}
			o.Snapshot = func() raft.EntryID { return all[covered-1].EntryID }
			o.Released = func([]raft.Entry) {}
			eachBadBlock(t, dir, func(dir string, number uint64, page int, held []raft.Index) {
				what := fmt.Sprintf("snapshot at %d, page %d of segment %d", covered, page, number)
				before := snapshotDir(t, dir)
				b, err := Open(dir, o)
				if err != nil {
					harmless := number == 1 || number == 2 && covered >= activeFrom || len(held) > 0 && held[len(held)-1] <= covered
					if harmless || !errors.Is(err, ErrCorrupt) || snapshotDir(t, dir) != before {
						t.Errorf("%s: refused, or changed the files: %v", what, err)
					}
					return
				}
				first, _ := b.Load()
				if err := b.Close(); err != nil {
					t.Fatal(err)
				}
				b, d := open(t, dir, small) // without the snapshot: the log is sound again
				defer b.Close()
				if d.Base != first.Base || LastOf(d) != LastOf(first) || d.Seq != first.Seq {
					t.Errorf("%s: the second start finds %v to %v, the first %v to %v", what, d.Base, LastOf(d), first.Base, LastOf(first))
				}
				want := all[d.Base.Index:]
				if d.Fence != raft.FenceNone && number == 3 && len(d.Entries) < len(want) {
					want = want[:len(want)-10] // the last transaction was hit
				}
				if d.Base.Index > covered || !equalEntries(d.Entries, want) || d.State.Term != 9 || d.State.Vote != 7 {
					t.Errorf("%s: %+v, %d entries after %v", what, d.State, len(d.Entries), d.Base)
				}
				if d.Base.Index == covered {
					rescued[number]++
					if aside, _ := filepath.Glob(filepath.Join(dir, "*.db.damaged")); len(aside) != 1 || d.Fence != raft.FenceNone {
						t.Errorf("%s: set aside %q, fence %d", what, aside, d.Fence)
					}
				}
				last := LastOf(d).Index
				write(t, b, &raft.Write{Seq: d.Seq + 1, State: d.State, Entries: entriesOf(9, last, last+1, 100)})
			})
			if rescued[1] == 0 || rescued[2] == 0 || covered > activeFrom && rescued[3] == 0 {
				t.Errorf("snapshot at %d: rescued per segment: %v", covered, rescued)
			}
		}
	})
}

func TestMissingSegmentsAndTheSnapshot(t *testing.T) {
	dir, all, activeFrom := threeSegments(t, apart, 150)
	if err := errors.Join(os.Remove(segmentPath(dir, 1)), os.Remove(segmentPath(dir, 2))); err != nil {
		t.Fatal(err)
	}
	o := small
	for _, snapshot := range []raft.EntryID{{}, all[activeFrom-3].EntryID, {Term: 8, Index: all[len(all)-2].Index}} {
		o.Snapshot = func() raft.EntryID { return snapshot }
		if _, err := Open(dir, o); !errors.Is(err, ErrCorrupt) {
			t.Fatalf("snapshot %v: %v", snapshot, err)
		}
	}
	o.Snapshot = func() raft.EntryID { return all[activeFrom-2].EntryID }
	if _, d := open(t, dir, o); !equalEntries(d.Entries, all[activeFrom-1:]) {
		t.Errorf("%d entries after %v", len(d.Entries), d.Base)
	}
}

func TestSalvageReturnsWhatPrecedesABadBlock(t *testing.T) {
	testenv.NotShort(t)
	forEachLayout(t, func(t *testing.T, dir string, all []raft.Entry, _ raft.Index) {
		const covered = 20
		eachBadBlock(t, dir, func(dir string, number uint64, page int, held []raft.Index) {
			r, err := Salvage(dir, all[covered-1].EntryID)
			if err != nil {
				t.Fatal(err)
			}
			var got []raft.Entry
			for batch, err := range r.Entries {
				if err != nil {
					t.Fatal(err)
				}
				got = append(got, batch...)
			}
			what := fmt.Sprintf("page %d of segment %d: %+v", page, number, r)
			if !equalEntries(got, all[covered:r.Intact.Index]) || (r.Gap == nil) != (r.Intact == r.Last) {
				t.Errorf("%s: %d entries", what, len(got))
			}
			if r.LostEnd == nil && r.Last != all[len(all)-1].EntryID {
				t.Errorf("%s: entries are left out silently", what)
			}
			if len(held) > 0 && r.Intact.Index+20 < held[0] {
				t.Errorf("%s: the page starts with entry %d", what, held[0])
			}
		})
	})
}

func TestVerifyFindsEachBadBlock(t *testing.T) {
	forEachLayout(t, func(t *testing.T, dir string, _ []raft.Entry, activeFrom raft.Index) {
		b, _ := open(t, dir, small)
		segments, paced := b.Segments(), 0
		pace := func(n int) error { paced += n; return nil }
		if len(segments) != 2 || segments[0].Last != activeFrom-1 || b.Verify(segments[0], pace) != nil || b.Verify(segments[1], pace) != nil || paced == 0 {
			t.Fatalf("sound segments: %v, %d bytes", segments, paced)
		}
		eachBadBlock(t, dir, func(broken string, number uint64, page int, _ []raft.Index) {
			if number == 3 {
				return
			}
			s := segments[2-number]
			s.Path = segmentPath(broken, number)
			if err := b.Verify(s, pace); !errors.Is(err, ErrCorrupt) {
				t.Errorf("page %d of segment %d: %v", page, number, err)
			}
		})
	})
}

func TestDamagedSegmentsAreNotRecycled(t *testing.T) {
	b, w := withSealed(t, 5)
	segments, pace := b.Segments(), func(int) error { return nil }
	if err := b.Verify(segments[0], func(int) error { return io.ErrClosedPipe }); err != io.ErrClosedPipe {
		t.Errorf("an interrupted Verify: %v", err)
	}
	if err := os.Remove(segments[1].Path); err != nil {
		t.Fatal(err)
	}
	for _, s := range segments[2:] {
		flip(t, s.Path, pageHeader, 1)
	}
	for _, s := range segments[1:] {
		if err := b.Verify(s, pace); !errors.Is(err, ErrCorrupt) {
			t.Errorf("%s: %v", s.Path, err)
		}
	}
	write(t, b, &raft.Write{Seq: w.Seq + 1, State: w.State, Base: w.Entries[0].EntryID})
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
	for _, s := range segments {
		if err := b.Verify(s, pace); err != nil {
			t.Errorf("the compacted %s: %v", s.Path, err)
		}
	}
	aside, _ := filepath.Glob(filepath.Join(b.dir, "*"+damagedSuffix))
	if len(aside) != keptDamaged {
		t.Errorf("set aside %q", aside)
	}
}

// badBlock fails the reads that touch its second page.
type badBlock struct{ *bytes.Reader }

func (r badBlock) ReadAt(b []byte, at int64) (int, error) {
	if at < 2*pageSize && at+int64(len(b)) > pageSize {
		return 0, &os.PathError{Op: "read", Err: syscall.EIO}
	}
	return r.Reader.ReadAt(b, at)
}

func TestUnreadableBlockIsDamageOfOnePage(t *testing.T) {
	want := bytes.Repeat([]byte{1}, 3*pageSize)
	disk, got := badBlock{bytes.NewReader(bytes.Clone(want))}, bytes.Repeat([]byte{2}, 3*pageSize)
	if _, err := disk.ReadAt(got, 0); !isDamage(diskError(err)) {
		t.Errorf("%v is no damage", err)
	}
	clear(want[pageSize : 2*pageSize])
	if _, err := (skipBad{disk}).ReadAt(got, 0); err != nil || !bytes.Equal(got, want) {
		t.Errorf("wrong bytes, %v", err)
	}
}
