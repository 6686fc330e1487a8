package raftlog

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/raftkv/raftkv/internal/smallfile"
	"github.com/raftkv/raftkv/internal/testenv"
	"github.com/raftkv/raftkv/raft"
)

// A small Write changes two pages, the root's leaf and a meta page. Some move the newest chunks into the log's tree.
func TestSmallWritesTakeTwoPages(t *testing.T) {
	testenv.NotShort(t)
	dir := filepath.Join(t.TempDir(), "log")
	b, _ := open(t, dir, Options{SegmentBytes: 1 << 20})
	b.WriteOnce()
	const writes = 1000 // the tree has three levels by then
	two, pages := 0, 0
	var before []byte
	for i := range uint64(writes) {
		write(t, b, &raft.Write{Seq: i + 1, State: raft.HardState{Term: 1}, Entries: entriesOf(1, raft.Index(i+1), raft.Index(i+1), 250)})
		path, _ := b.Active()
		after, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		changed := 0
		for at := 0; at < len(before); at += pageSize {
			if !bytes.Equal(before[at:at+pageSize], after[at:at+pageSize]) {
				changed++
			}
		}
		if before = after; changed == 2 {
			two++
		}
		pages += changed
	}
	if two < writes*8/10 || pages > writes*3 {
		t.Errorf("%d of %d writes changed two pages, all together %d", two, writes, pages)
	}
}

// Programs that don't know such segments would call them damaged, and advise to empty the directory. They read the
// vote file first.
func TestOlderProgramsRefuseByVersion(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "log")
	vote := filepath.Join(dir, voteFile)
	b, _ := open(t, dir, small)
	state := raft.HardState{Term: 1, Vote: 2}
	write(t, b, &raft.Write{Seq: 1, State: state, Entries: entriesOf(1, 1, 1, 10)})
	if _, err := smallfile.Read(vote, voteKind); err != nil {
		t.Errorf("an older program can't read the vote: %v", err)
	}
	b.WriteOnce()
	write(t, b, &raft.Write{Seq: 2, State: state, Entries: entriesOf(1, 2, 2, 10)})
	waitNext(t, b)
	write(t, b, &raft.Write{Seq: 3, State: state, Entries: entriesOf(1, 3, 3, 10)})
	for range 2 {
		if _, err := smallfile.Read(vote, voteKind); !errors.Is(err, smallfile.ErrVersion) {
			t.Errorf("an older program reads the vote: %v", err)
		}
		if err := b.Close(); err != nil {
			t.Fatal(err)
		}
		if err := os.Remove(vote); err != nil { // it is made again, of the same version
			t.Fatal(err)
		}
		b, _ = open(t, dir, small)
	}
}

// A start does not know the level of the cluster at once, so a segment of an older format can follow those that
// older programs would call damaged.
func TestOlderProgramsRefuseByVersionBehindAnOlderFormat(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "log")
	vote := filepath.Join(dir, voteFile)
	b, _ := open(t, dir, small)
	b.WriteOnce()
	fillSegments(t, b, 1, 2)
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
	b, _ = open(t, dir, small)
	fillSegments(t, b, 1, 3)
	if b.active.format != plain || len(b.sealed) == 0 {
		t.Fatalf("the active segment has format %d behind %d", b.active.format, len(b.sealed))
	}
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(vote); err != nil {
		t.Fatal(err)
	}
	b, _ = open(t, dir, small)
	if _, err := smallfile.Read(vote, voteKind); !errors.Is(err, smallfile.ErrVersion) {
		t.Errorf("an older program reads the vote: %v", err)
	}
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
}
