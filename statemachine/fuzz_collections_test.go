package statemachine

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/statemachine/internal/collection"
	"github.com/raftkv/raftkv/statemachine/internal/store"
)

// seedWaits are commands that wait: for each type one, in vain, and one that ends them.
func seedWaits() []Command {
	list := []Command{cmd(OpXGroupCreate, "quiet", "g", "$").with(-1, FlagMake)}
	for i, c := range []Command{
		cmd(OpLMPop, "none", "nothing").with(1), cmd(OpListMove, "none", "to"), cmd(OpZPop, "none").with(1, FlagRev),
		cmd(OpXRead, "quiet", "none", "$", "0"), cmd(OpXReadGroup, "g", "ann", "quiet", ">"), cmd(OpZPop, "none").with(1),
	} {
		list = append(list, cmd(OpWait, fmt.Sprint("client", i), string(AppendCommand(nil, c))))
	}
	return append(list, cmd(OpUnwait, "client5"))
}

// collected makes a machine with keys of all types, small and large, and clients that wait, and the commands that made them.
func collected(tb testing.TB) (*rig, []Command) {
	r := levelled(tb)
	all := slices.Concat(seedHashes(), seedSets(), seedZSets(), seedLists(), seedStreams(), seedWaits())
	for _, c := range all {
		if !c.Op.ReadOnly() {
			r.do(c)
		}
	}
	return r, all
}

// FuzzApply for operations on collections: no bytes make a machine panic, or two of them differ.
func FuzzApplyCollections(f *testing.F) {
	r, all := collected(f)
	for _, c := range all {
		f.Add(AppendCommand(nil, c))
	}
	at, content := meta(r.m), encode(f, r.m)
	f.Fuzz(func(t *testing.T, b []byte) {
		if len(b) == 0 || Op(b[0]).info().level < collectionLevel {
			return // FuzzApply has them
		}
		a, other := New(DefaultLimits()), New(DefaultLimits())
		for _, m := range []*Machine{a, other} {
			if err := m.Restore(at, bytes.NewReader(content)); err != nil {
				t.Fatal(err)
			}
		}
		e := raft.Entry{EntryID: at.Last, Type: raft.EntryCommand, Time: at.Time, Data: b}
		for range 2 {
			e.Index++
			x, stop := apply(a, e)
			y, otherStop := apply(other, e)
			if show(t, a.Query(b, nil)); !bytes.Equal(x, y) || (stop == nil) != (otherStop == nil) {
				t.Fatalf("%x and %x, %v and %v", x, y, stop, otherStop)
			}
			if stop != nil {
				return
			}
			show(t, x)
		}
		if a.st.check(t); a.Hash() != other.Hash() || a.Hash() != a.Recompute() {
			t.Fatal("the hash is wrong")
		}
		if err := other.Restore(meta(a), bytes.NewReader(encode(t, a))); err != nil {
			t.Fatal(err)
		}
	})
}

// Whatever a snapshot may hold as a small collection can be read by all operations.
func FuzzCollection(f *testing.F) {
	r, _ := collected(f)
	r.m.st.Keys().Scan(func(it *item) bool {
		if c := it.Content(); c.Large == nil {
			f.Add(byte(c.Kind), c.Flat)
		}
		return true
	})
	f.Fuzz(func(t *testing.T, k byte, flat []byte) {
		c := collection.Content{Kind: collection.Kind(k % 8), Flat: flat}
		if c.Kind == collection.KindString || !c.Valid() {
			return
		}
		m := newLevelled()
		m.st.Put(nil, []byte("k"), c, 0, "set", store.OfAny)
		for _, all := range [][]Command{seedHashes(), seedSets(), seedZSets(), seedLists()} {
			for _, x := range all {
				x.Args = slices.Clone(x.Args)
				x.Args[0] = []byte("k")
				if x.Op.ReadOnly() {
					show(t, m.Query(AppendCommand(nil, x), nil))
				}
			}
		}
	})
}
