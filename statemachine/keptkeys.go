package statemachine

import (
	"unsafe"

	"github.com/raftkv/raftkv/statemachine/internal/collection"
	"github.com/raftkv/raftkv/statemachine/internal/store"
)

// A frozen view keeps the old record of a key that changes before it is encoded. The record's value costs
// memory only once the state no longer has it, which after EXPIRE or RENAME it still does. So the view
// follows the item that holds the same value, and looks at it after each entry that changed it:
//
//	the same value                          nothing is charged
//	a string or small collection, replaced  its size is charged against LimitView
//	a large collection or paged string      SharedViewBytes: the view holds between a few nodes and all of it.
//	                                        ViewBytes counts one node after an edit, and up to maxGuess after a removal

// keptKey is a key as it was when the view was frozen.
type keptKey struct {
	store.Record
	footprint int64
	cost      int64 // its part of view.bytes
	guess     int64 // its part of view.guessed
	owner     *item // holds the same value, or did before the running entry; nil once that has ended
}

// followedBytes is the size from which following a value is worth more than it costs.
const followedBytes = 256

// maxGuess bounds what ViewBytes counts for one large collection, so that deleting a huge one does not pause the node.
const maxGuess = 1 << 20

// keepKey puts a key aside that is about to change, if the view still needs it.
func (v *view) keepKey(ks *store.Keyspace, it *item) {
	if v == nil {
		return
	}
	if k := v.owners[it]; k != nil {
		v.suspect(k)
		return
	}
	d := v.needs(ks, it)
	if d == nil {
		if d = v.pending(ks); d != nil && v.more != nil && it.Key() == d.key && it.Version() <= uint64(v.head.applied.Index) {
			v.shared += it.Footprint() // it is being encoded
		}
		return
	}
	k := &keptKey{Record: it.Record(), footprint: it.Footprint(), cost: int64(len(it.Key())) + oldKeyOverhead}
	if old, again := d.oldKeys.Set(k); again { // after a rollback
		v.drop(old)
	}
	if k.Bytes() >= followedBytes {
		v.follow(k, it)
		v.suspect(k)
	} else {
		k.cost += k.Bytes()
	}
	v.hold(k.cost)
}

// needs returns the frozen database in which an item is still to be encoded as it is now, or nil.
func (v *view) needs(ks *store.Keyspace, it *item) *frozenDB {
	d := v.pending(ks)
	if d == nil || it.Version() > uint64(v.head.applied.Index) || d.any && it.Key() <= d.key {
		return nil
	}
	return d
}

func (v *view) follow(k *keptKey, owner *item) {
	if v.owners == nil {
		v.owners = make(map[*item]*keptKey)
	}
	delete(v.owners, k.owner)
	if k.owner = owner; owner != nil {
		v.owners[owner] = k
	}
}

func (v *view) suspect(k *keptKey) {
	if n := len(v.suspects); n == 0 || v.suspects[n-1] != k {
		v.suspects = append(v.suspects, k)
	}
}

// drop ends the charge for a kept key.
func (v *view) drop(k *keptKey) {
	v.bytes, v.guessed = v.bytes-k.cost, v.guessed-k.guess
	v.follow(k, nil)
}

// stored notices a value that RENAME or MOVE has just given to another item. They change at most two keys.
// An item that is unchanged since the freeze never takes a value over: keepKey must still put it aside.
func (v *view) stored(it *item) {
	if v == nil || it.Version() <= uint64(v.head.applied.Index) {
		return
	}
	for _, k := range v.suspects[max(len(v.suspects)-2, 0):] {
		if k.owner != nil && k.owner != it && !k.heldBy(k.owner) && k.heldBy(it) {
			if replaced := v.owners[it]; replaced != nil {
				v.follow(replaced, k.owner) // it holds nothing, so that value is charged
				v.owners[it], k.owner = k, it
			} else {
				v.follow(k, it)
			}
			return
		}
	}
}

// heldBy reports whether an item has the kept value, in the same memory.
func (k *keptKey) heldBy(it *item) bool {
	c := it.Content()
	switch {
	case k.Large == nil || c.Large == nil:
		return k.Large == c.Large && unsafe.SliceData(k.Flat) == unsafe.SliceData(c.Flat)
	case k.Kind == collection.KindString:
		return k.Large == c.Large
	}
	return k.Large.Sum() == c.Large.Sum() // the record has a clone
}

// chargeReplaced charges the kept values that the last entry has replaced or removed.
func (v *view) chargeReplaced() {
	if v == nil || len(v.suspects) == 0 {
		return
	}
	bytes := int64(0)
	for _, k := range v.suspects {
		if k.owner == nil || k.heldBy(k.owner) {
			continue
		}
		edited := sharesParts(k.owner.Content())
		if v.follow(k, nil); sharesParts(k.Content) {
			if k.guess = min(k.footprint, maxGuess); edited {
				k.guess = min(k.guess, undoNodeBytes)
			}
			v.shared, v.guessed = v.shared+k.footprint, v.guessed+k.guess
		} else {
			k.cost += k.Bytes()
			bytes += k.Bytes()
		}
	}
	clear(v.suspects)
	v.suspects = v.suspects[:0]
	v.hold(bytes)
}

// sharesParts reports whether the next version of the content may share memory with it.
func sharesParts(c collection.Content) bool {
	if l, ok := c.Large.(*collection.LongString); ok {
		return l.Paged()
	}
	return c.Large != nil
}

// beforeEdit splits long strings into pages before a write patches them, which would do so anyway.
// The view then shares those pages, instead of keeping the whole old string.
func (v *view) beforeEdit(s *state, keys [][]byte) {
	for _, key := range keys {
		it := s.Get(key)
		if it.Long() == nil || it.Paged() {
			continue
		}
		if k := v.owners[it]; k != nil && k.heldBy(it) {
			s.SplitIntoPages(it)
			k.Content = it.Content()
		} else if v.needs(s.database(s.selected()), it) != nil {
			s.SplitIntoPages(it)
		}
	}
}
