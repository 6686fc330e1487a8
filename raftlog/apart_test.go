package raftlog

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/bbolt"

	"github.com/raftkv/raftkv/internal/testenv"
	"github.com/raftkv/raftkv/raft"
)

// Each large value reaches the disk once: a Write brings its pages and a handful more, whatever stands before it.
func TestLargeValuesAreWrittenOnce(t *testing.T) {
	testenv.NotShort(t)
	const size = 16 << 10
	dir := filepath.Join(t.TempDir(), "log")
	b, _ := open(t, dir, Options{SegmentBytes: 4 << 20})
	b.WriteOnce()
	seq, last := uint64(0), raft.Index(0)
	put := func() {
		seq, last = seq+1, last+1
		write(t, b, &raft.Write{Seq: seq, State: raft.HardState{Term: 1}, Entries: entriesOf(1, last, last, size)})
	}
	for range 20 {
		put()
	}
	path, _ := b.Active()
	for range 150 { // the newest ones move to the others once
		before, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		put()
		after, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		changed := 0
		for at := 0; at < len(after); at += pageSize {
			if !bytes.Equal(before[at:at+pageSize], after[at:at+pageSize]) {
				changed++
			}
		}
		if most := size/pageSize + 6; changed > most {
			t.Errorf("%d pages for a value of %d, want at most %d", changed, size/pageSize, most)
		}
	}
}

// bbolt itself finds no fault with what a random walk of appends, truncations, resets and starts leaves.
func TestBoltFindsLargeChunksSound(t *testing.T) {
	dir, r := filepath.Join(t.TempDir(), "log"), rand.New(rand.NewPCG(3, 3))
	o := small
	o.SegmentBytes = 1 << 20
	b, d := open(t, dir, o)
	cut, own, recent := 0, 0, 0
	for step := range 400 {
		b.WriteOnce()
		first := d.Base.Index + 1
		if n := len(d.Entries); n > 0 {
			first = d.Entries[n-1].Index + 1
			if r.IntN(3) == 0 {
				first -= raft.Index(r.IntN(min(n, 30) + 1))
			}
		}
		w := &raft.Write{Seq: d.Seq + 1, State: raft.HardState{Term: d.State.Term + 1}}
		for i := range raft.Index(r.IntN(12)) {
			w.Entries = append(w.Entries, entriesOf(w.State.Term, first+i, first+i, r.IntN([]int{40, 1500, 9000}[r.IntN(3)]))...)
		}
		if len(w.Entries) > 0 && len(d.Entries) > 0 && first <= d.Entries[len(d.Entries)-1].Index {
			cut++
		}
		write(t, b, w)
		if len(w.Entries) > 0 {
			d.Entries = append(slices.DeleteFunc(slices.Clone(d.Entries), func(e raft.Entry) bool { return e.Index >= first }), w.Entries...)
		}
		d.Seq, d.State = w.Seq, w.State
		if step%20 != 19 {
			continue
		}
		path, _ := b.Active()
		if err := b.Close(); err != nil {
			t.Fatal(err)
		}
		inLog, beside := checkBolt(t, path)
		own, recent = own+inLog, recent+beside
		var found raft.Durable
		if b, found = open(t, dir, o); !same(found, d) {
			t.Fatalf("step %d: %d entries, seq %d, want %d and %d", step, len(found.Entries), found.Seq, len(d.Entries), d.Seq)
		}
	}
	if cut < 50 || own < 50 || recent < 20 {
		t.Errorf("only %d truncations, %d chunks with pages of their own, %d newest ones", cut, own, recent)
	}
}

// checkBolt lets bbolt check a segment and counts the chunks with pages of their own, and the newest ones.
func checkBolt(t *testing.T, path string) (own, newest int) {
	t.Helper()
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{ReadOnly: true})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	err = db.View(func(tx *bbolt.Tx) error {
		var faults []string
		for err := range tx.Check() {
			faults = append(faults, err.Error())
		}
		if len(faults) > 0 {
			return fmt.Errorf("%s: %s", path, strings.Join(faults[:min(len(faults), 5)], "; "))
		}
		newest = len(recent(tx))
		return tx.Bucket(logBucket).ForEachBucket(func([]byte) error { own++; return nil })
	})
	if err != nil {
		t.Error(err)
	}
	return own, newest
}
