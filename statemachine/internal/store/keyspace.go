package store

import (
	"sort"
	"strings"

	"github.com/tidwall/btree"

	"github.com/raftkv/raftkv/statemachine/internal/codec"
	"github.com/raftkv/raftkv/statemachine/internal/collection"
)

// Keyspace holds a set of keys with their expiry index, size and hash.
//
// Invariants (Store.Check verifies them):
//
//	keys and tree hold the same items, under their keys
//	timers holds the items with a deadline, each under its present one
//	bytes and running are the sums over all items, except in an overlay, where they hold the change
type Keyspace struct {
	number  uint16
	swapped uint64 // index of the last SWAPDB that involved it

	keys      table
	tree      *btree.BTreeG[*Item] // by key; touched only when a key is made or removed
	timers    *btree.BTreeG[*Item] // by deadline, then key
	bytes     int64                // of keys and values
	footprint int64                // accounted size, see footprint.go; in an overlay the change
	mixed     bool                 // a key may hold something else than a string
	running   codec.Sum            // hash of all keys

	hint, timerHint btree.PathHint // where tree and timers last changed: the next change is often nearby

	fieldTimers *btree.BTreeG[fieldTimer] // hashes with field TTLs; account keeps it current

	pagedBytes int64 // the part of bytes in paged strings; differs between nodes

	over *over // nil unless this keyspace is an overlay: see overlay.go
}

func newKeyspace() *Keyspace {
	ks := new(Keyspace)
	ks.clear()
	return ks
}

// clear drops all keys. It leaves the old trees intact, since a frozen view may still read them.
func (ks *Keyspace) clear() {
	ks.keys = newTable(0)
	ks.tree = btree.NewBTreeGOptions(byKey, btree.Options{NoLocks: true})
	ks.fieldTimers = btree.NewBTreeGOptions(byFieldDeadline, btree.Options{NoLocks: true})
	ks.timers = btree.NewBTreeGOptions(byDeadline, btree.Options{NoLocks: true})
	ks.bytes, ks.footprint, ks.running, ks.mixed = 0, 0, codec.Sum{}, false
	ks.pagedBytes = 0
	if ks.over != nil {
		ks.over.wiped = true
	}
}

// insert indexes an item whose key is missing.
func (ks *Keyspace) insert(it *Item) {
	ks.keys.add(it)
	ks.tree.SetHint(it, &ks.hint)
}

// unindex is the inverse of insert. It also clears the deadline.
func (ks *Keyspace) unindex(it *Item) {
	ks.keys.remove(it)
	ks.tree.DeleteHint(it, &ks.hint)
	ks.schedule(it, 0)
}

// revert puts an item back as the journal saved it.
func (ks *Keyspace) revert(old *undoStep) {
	it := old.it
	if ks.keys.get(codec.BytesOf(it.Key())) == it {
		ks.running.Sub(it.sum())
		ks.account(it, -1)
		ks.unindex(it)
	}
	it.setContent(old.content)
	if it.version = old.version; it.version == 0 {
		return
	}
	ks.reinsert(it, old.deadline)
}

// reinsert stores an item that was removed.
func (ks *Keyspace) reinsert(it *Item, deadline int64) {
	ks.insert(it)
	ks.schedule(it, deadline)
	ks.running.Add(it.sum())
	ks.account(it, 1)
}

// revertFields undoes the changes to the collection of a stored item.
func (ks *Keyspace) revertFields(it *Item, edits *collection.Edits) {
	ks.running.Sub(it.sum())
	ks.account(it, -1)
	edits.Undo()
	ks.running.Add(it.sum())
	ks.account(it, 1)
}

// account adds an item to the size accounting (sign 1) or takes it out (sign -1).
func (ks *Keyspace) account(it *Item, sign int64) {
	ks.bytes += sign * (int64(len(it.Key())) + it.Size())
	ks.footprint += sign * it.Footprint()
	if it.Paged() {
		ks.pagedBytes += sign * it.Size()
	}
	ks.mixed = ks.mixed || it.Kind() != collection.KindString
	if t := (fieldTimer{it.FieldDeadline(), it}); t.deadline != 0 && sign > 0 {
		ks.fieldTimers.Set(t)
	} else if t.deadline != 0 {
		ks.fieldTimers.Delete(t)
	}
}

// rehashLongStrings converts the stored strings for Store.SumLongStrings.
func (ks *Keyspace) rehashLongStrings() {
	ks.tree.Scan(func(it *Item) bool {
		if it.Kind() == collection.KindString && it.Size() > collection.ShortString {
			ks.running.Sub(it.sum())
			it.setContent(it.Content().WithSum())
			ks.running.Add(it.sum())
		}
		return true
	})
}

// schedule sets the deadline of a stored item.
func (ks *Keyspace) schedule(it *Item, deadline int64) {
	if it.deadline == deadline {
		return
	}
	if it.deadline != 0 {
		ks.timers.DeleteHint(it, &ks.timerHint)
	}
	it.deadline = deadline
	if deadline != 0 {
		ks.timers.SetHint(it, &ks.timerHint)
	}
}

// DueCount returns the number of keys that have expired at a time in milliseconds and are still stored.
func (ks *Keyspace) DueCount(now int64) int {
	if first, ok := ks.timers.Min(); !ok || first.deadline > now {
		return 0
	}
	return sort.Search(ks.timers.Len(), func(i int) bool {
		it, _ := ks.timers.GetAt(i)
		return it.deadline > now
	})
}

func byKey(a, b *Item) bool { return a.Key() < b.Key() }

func byDeadline(a, b *Item) bool { return compareDeadline(a, b) < 0 }

func compareDeadline(a, b *Item) int {
	switch {
	case a.deadline < b.deadline:
		return -1
	case a.deadline > b.deadline:
		return 1
	}
	return strings.Compare(a.Key(), b.Key())
}

// VersionOf returns the version that clients see. One entry can give a key the same stored version in
// two databases, so without the swap index WATCH and SETV would miss a SWAPDB.
func (ks *Keyspace) VersionOf(it *Item) uint64 { return max(it.version, ks.swapped) }

// Number returns the number of the database.
func (ks *Keyspace) Number() uint16 { return ks.number }

// Swapped returns the index of the last SWAPDB that involved the database, or 0.
func (ks *Keyspace) Swapped() uint64 { return ks.swapped }

// Mixed reports whether a key may hold another type than string.
func (ks *Keyspace) Mixed() bool { return ks.mixed }

// Bytes returns the size of the keys and values.
func (ks *Keyspace) Bytes() int64 { return ks.bytes }

// Footprint returns the accounted size of the keys. In an overlay it is the change.
func (ks *Keyspace) Footprint() int64 { return ks.footprint }

// Get returns the stored item or nil. Unlike Store.Find it ignores expiry and the store below, and reports nothing.
func (ks *Keyspace) Get(key []byte) *Item { return ks.keys.get(key) }

// Keys returns the stored items, ordered by key.
func (ks *Keyspace) Keys() Index { return Index{ks.tree} }

// Timed returns the stored items that have a TTL, ordered by expiry.
func (ks *Keyspace) Timed() Index { return Index{ks.timers} }

// Index is read access to ordered items. It follows later changes, except that a flush leaves it as it was
// and gives the keyspace a new one, which compares unequal.
type Index struct{ tree *btree.BTreeG[*Item] }

// Len returns the number of items.
func (x Index) Len() int { return x.tree.Len() }

// At returns the item of a rank, or nil.
func (x Index) At(rank int) *Item {
	it, _ := x.tree.GetAt(rank)
	return it
}

// Scan calls f with each item until it returns false.
func (x Index) Scan(f func(*Item) bool) { x.tree.Scan(f) }

// Ascend is Scan from pivot on.
func (x Index) Ascend(pivot *Item, f func(*Item) bool) { x.tree.Ascend(pivot, f) }
