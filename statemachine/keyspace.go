package statemachine

import (
	"slices"
	"sort"
	"strings"

	"github.com/tidwall/btree"
	"github.com/zeebo/xxh3"

	"github.com/raftkv/raftkv/statemachine/internal/codec"
	"github.com/raftkv/raftkv/statemachine/internal/collection"
)

// keyspace holds a set of keys with their expiry index, size and hash. Only this file changes them.
//
// Invariants (check in the tests verifies them):
//
//	keys and tree hold the same items, under their keys
//	timers holds the items with a deadline, each under its present one
//	bytes and running are the sums over all items, except in an overlay, where they hold the change
type keyspace struct {
	number  DB
	swapped uint64 // index of the last SWAPDB that involved it

	keys      table
	tree      *btree.BTreeG[*item] // by key; touched only when a key is made or removed
	timers    *btree.BTreeG[*item] // by deadline, then key
	bytes     int64                // of keys and values
	footprint int64                // accounted size, see footprint.go; in an overlay the change
	mixed     bool                 // a key may hold something else than a string
	running   codec.Sum            // hash of all keys

	hint, timerHint btree.PathHint // where tree and timers last changed: the next change is often nearby

	fieldTimers *btree.BTreeG[fieldTimer] // hashes with field TTLs; account keeps it current

	pagedBytes int64 // the part of bytes in paged strings; differs between nodes

	over *over // nil unless this keyspace is an overlay: see overlay.go
}

func newKeyspace() *keyspace {
	ks := new(keyspace)
	ks.clear()
	return ks
}

// clear drops all keys. It leaves the old trees intact, since a frozen view may still read them.
func (ks *keyspace) clear() {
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
func (ks *keyspace) insert(it *item) {
	ks.keys.add(it)
	ks.tree.SetHint(it, &ks.hint)
}

// unindex is the inverse of insert. It also clears the deadline.
func (ks *keyspace) unindex(it *item) {
	ks.keys.remove(it)
	ks.tree.DeleteHint(it, &ks.hint)
	ks.schedule(it, 0)
}

// revert puts an item back as the journal saved it.
func (ks *keyspace) revert(old *undoStep) {
	it := old.it
	if ks.keys.get(codec.BytesOf(it.key())) == it {
		ks.running.Sub(it.sum())
		ks.account(it, -1)
		ks.unindex(it)
	}
	it.setContent(old.content)
	if it.version = old.version; it.version == 0 {
		return
	}
	if old.lent {
		it.keyLen |= valueLent
	}
	ks.reinsert(it, old.deadline)
}

// reinsert stores an item that was removed.
func (ks *keyspace) reinsert(it *item, deadline int64) {
	ks.insert(it)
	ks.schedule(it, deadline)
	ks.running.Add(it.sum())
	ks.account(it, 1)
}

// revertFields undoes the changes to the collection of a stored item.
func (ks *keyspace) revertFields(it *item, edits *collection.Edits) {
	ks.running.Sub(it.sum())
	ks.account(it, -1)
	edits.Undo()
	ks.running.Add(it.sum())
	ks.account(it, 1)
}

// account adds an item to the size accounting (sign 1) or takes it out (sign -1).
func (ks *keyspace) account(it *item, sign int64) {
	ks.bytes += sign * (int64(len(it.key())) + it.size())
	ks.footprint += sign * it.footprint()
	if it.paged() {
		ks.pagedBytes += sign * it.size()
	}
	ks.mixed = ks.mixed || it.kind() != collection.KindString
	if t := (fieldTimer{it.fieldDeadline(), it}); t.deadline != 0 && sign > 0 {
		ks.fieldTimers.Set(t)
	} else if t.deadline != 0 {
		ks.fieldTimers.Delete(t)
	}
}

// load appends an item of a snapshot. Keys must ascend, and finishLoad must follow the last one.
// An item that is not kept only counts for the hash.
func (ks *keyspace) load(it *item, keep bool) {
	ks.running.Add(it.sum())
	if keep {
		ks.account(it, 1)
		ks.tree.Load(it)
	}
}

// finishLoad builds the hash table and the expiry index, now that their sizes are known.
func (ks *keyspace) finishLoad() {
	var timed []*item
	ks.keys = newTable(ks.tree.Len())
	ks.tree.Scan(func(it *item) bool {
		ks.keys.add(it)
		if it.deadline != 0 {
			timed = append(timed, it)
		}
		return true
	})
	slices.SortFunc(timed, compareDeadline)
	for _, it := range timed {
		ks.timers.Load(it)
	}
}

// rehashLongStrings converts the stored strings to the hash of longStringLevel.
func (ks *keyspace) rehashLongStrings() {
	ks.tree.Scan(func(it *item) bool {
		if it.kind() == collection.KindString && it.size() > collection.ShortString {
			lent := it.keyLen & valueLent
			ks.running.Sub(it.sum())
			it.setContent(it.content().WithSum())
			it.keyLen |= lent
			ks.running.Add(it.sum())
		}
		return true
	})
}

// schedule sets the deadline of a stored item.
func (ks *keyspace) schedule(it *item, deadline int64) {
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

// dueCount is the number of keys here whose deadline has passed at a time in milliseconds.
func (ks *keyspace) dueCount(now int64) int {
	if first, ok := ks.timers.Min(); !ok || first.deadline > now {
		return 0
	}
	return sort.Search(ks.timers.Len(), func(i int) bool {
		it, _ := ks.timers.GetAt(i)
		return it.deadline > now
	})
}

func byKey(a, b *item) bool { return a.key() < b.key() }

func byDeadline(a, b *item) bool { return compareDeadline(a, b) < 0 }

func compareDeadline(a, b *item) int {
	switch {
	case a.deadline < b.deadline:
		return -1
	case a.deadline > b.deadline:
		return 1
	}
	return strings.Compare(a.key(), b.key())
}

// find returns what is stored under the key, and whether it can be seen.
func (s *state) find(key []byte) (it *item, live bool) {
	it = s.keys.get(key)
	if it == nil && s.over != nil {
		it = s.over.get(key)
	}
	s.noteLookup(it)
	if t := s.tracking; t.to != nil && it != nil {
		t.to.Touch(usageKey(s.number, it), s.applied.Index, t.replicated)
	}
	if live = it != nil && !s.due(it); live && s.fieldsDue(it) {
		return s.withoutExpiredFields(it)
	}
	return it, live
}

// current is find for a write: what is due goes first, as it does in Redis.
func (s *state) current(key []byte) *item {
	var it *item
	if s.over != nil {
		it = s.raised(key)
	} else if it = s.keys.get(key); it != nil && s.due(it) {
		s.expire(it)
		return nil
	}
	if s.noteLookup(it); it != nil && s.fieldsDue(it) {
		it, _ = s.expireFields(it)
	}
	return it
}

// beginChange takes a stored item out of the accounting and its head out of the hash, and returns
// the hash of its key. Every change to a stored item starts here. The caller rehashes the chunks
// of a string that it changes.
func (s *state) beginChange(it *item) xxh3.Uint128 {
	s.saveItem(it)
	return s.beginSavedChange(it)
}

// beginSavedChange is beginChange for a caller that writes the journal itself.
func (s *state) beginSavedChange(it *item) xxh3.Uint128 {
	s.view.keepKey(s.keyspace, it)
	k := xxh3.HashString128(it.key())
	s.running.Sub(it.head(k))
	s.account(it, -1)
	return k
}

// endChange gives the item this entry's version and reverses beginChange.
func (s *state) endChange(it *item, k xxh3.Uint128) {
	it.version = uint64(s.applied.Index)
	s.running.Add(it.head(k))
	s.account(it, 1)
}

// store gives the key a value, which the state owns from now on. it is what
// current returned. The event, one of strings, is what observers are told.
func (s *state) store(it *item, key, value []byte, deadline int64, event string) *item {
	return s.put(it, key, collection.Content{Flat: value}, deadline, event, ofStrings)
}

// borrow is store for a value that is a part of the present entry. The log keeps the entry
// anyway until a snapshot covers it, so that until then the value is in memory once, not
// twice. The walk of a frozen view comes by every such item and settles it: a small
// value would else keep all that came with it. Nothing but memory depends on that.
func (s *state) borrow(it *item, key, value []byte, deadline int64, event string) *item {
	it = s.store(it, key, value, deadline, event)
	it.keyLen |= valueLent
	return it
}

// put is store for any content, with an event of any class.
func (s *state) put(it *item, key []byte, c collection.Content, deadline int64, event string, class byte) *item {
	fresh := it == nil
	var k xxh3.Uint128
	if fresh {
		it, k = newItem(key), xxh3.Hash128(key)
		s.saveItem(it)
		s.insert(it)
	} else {
		k = s.beginChange(it)
		s.dropValue(it, k)
	}
	it.setContent(hashedAt(s.level, c))
	s.schedule(it, deadline)
	s.running.Add(it.chunks(k, 0))
	if c.Kind == collection.KindString && (c.Large == nil || c.Large != it.content().Large || s.level < longStringLevel) {
		s.charge(it.size()) // it was hashed
	}
	s.endChange(it, k)
	if fresh {
		s.born(k)
	}
	s.touched(it)
	if s.observe != nil {
		if fresh {
			s.noted(it, "new", ofNew)
		}
		s.changed(it, event, class)
	}
	return it
}

// extend appends to a stored string.
func (s *state) extend(it *item, added []byte) {
	if it.paged() || s.level >= longStringLevel && int(it.size())+len(added) > collection.ShortString {
		s.overwrite(it, nil, it.content().Patched(int(it.size()), added), "append")
		return
	}
	k := s.beginChange(it)
	full := len(it.value()) / chunkBytes // chunks that stay as they are
	s.running.Sub(it.chunks(k, full))
	it.extend(added)
	s.running.Add(it.chunks(k, full))
	s.endChange(it, k)
	s.changed(it, "append", ofStrings)
}

// byteRange is a half-open range of a string.
type byteRange struct{ from, end int }

// overwrite is store for a value that differs from the old one only in some ranges, and in its
// length if it is longer. The deadline stays. Only the chunks that differ are hashed.
func (s *state) overwrite(it *item, key []byte, value collection.Content, event string, changed ...byteRange) {
	if it == nil {
		s.put(nil, key, value, 0, event, ofStrings)
		return
	}
	if value.Bytes() > it.size() {
		changed = append(changed, byteRange{int(it.size()), int(value.Bytes())})
	}
	chunks, copied := append(make([]int, 0, 8), 0), int64(0) // from longStringLevel on, a value is one element
	for _, r := range changed {
		copied += collection.PatchBytes(r.end - r.from)
		for i := r.from / chunkBytes; s.level < longStringLevel && i*chunkBytes < r.end; i++ {
			chunks = append(chunks, i)
		}
	}
	slices.Sort(chunks)
	chunks = slices.Compact(chunks)
	if it.paged() {
		s.retired += copied
		s.charge(copied)
	} else {
		s.charge(value.Bytes())
	}
	k := s.beginChange(it)
	for _, i := range chunks {
		s.running.Sub(it.chunksIn(k, i, i))
	}
	it.setContent(hashedAt(s.level, value))
	for _, i := range chunks {
		s.running.Add(it.chunksIn(k, i, i))
	}
	s.endChange(it, k)
	s.changed(it, event, ofStrings)
}

// dropValue takes the value of an item out of the hash, after beginChange.
func (s *state) dropValue(it *item, k xxh3.Uint128) {
	s.running.Sub(it.chunks(k, 0))
	if it.paged() {
		s.retired += it.size()
	}
}

// edit changes a collection, or makes one if it is nil: it is what current returned for the key, of this
// kind. f must change something. What is empty then is removed, and the key
// keeps its deadline otherwise. The event is what observers are told.
func (s *state) edit(it *item, key []byte, k collection.Kind, event string, class byte, f func(c *collection.Content)) *item {
	if it == nil {
		c := collection.Content{Kind: k}
		if f(&c); c.Empty() {
			return nil
		}
		return s.put(nil, key, c, 0, event, class)
	}
	c := s.spareContent
	if c == nil {
		c = new(collection.Content)
	}
	*c, s.spareContent = it.content(), nil
	defer func() { *c, s.spareContent = collection.Content{}, c }()
	if c.Large == nil {
		if f(c); !c.Empty() {
			return s.put(it, key, *c, it.deadline, event, class)
		}
	} else {
		hash := s.beginChange(it)
		f(c)
		if s.endChange(it, hash); !c.Empty() {
			s.touched(it)
			s.changed(it, event, class)
			return it
		}
	}
	s.emptied(it, event, class)
	return nil
}

// emptied removes a key whose last element went by this event.
func (s *state) emptied(it *item, event string, class byte) {
	s.noted(it, event, class)
	s.remove(it, "del", ofAny)
}

// reschedule is schedule for a change that is only of the deadline.
func (s *state) reschedule(it *item, deadline int64) {
	k := s.beginChange(it)
	it.settle()
	s.schedule(it, deadline)
	s.endChange(it, k)
}

// expire removes a key whose deadline has passed.
func (s *state) expire(it *item) { s.remove(it, "expired", ofExpiry) }

// remove takes a stored key away. The event is what observers are told.
func (s *state) remove(it *item, event string, class byte) {
	s.saveItem(it)
	s.removeSaved(it, event, class)
}

// removeSaved is remove for a caller that writes the journal itself.
func (s *state) removeSaved(it *item, event string, class byte) {
	s.touched(it)
	k := s.beginSavedChange(it)
	s.dropValue(it, k)
	s.unindex(it)
	// The tree's nodes share arrays and may hold on to the item for a while.
	it.setValue(nil)
	s.gone(it.key(), event, class)
}

// flush removes all keys in no time, however many there are: the maps are left to
// the garbage collector, or to the frozen view, which goes on with them.
func (s *state) flush() {
	if s.stored() == 0 {
		return
	}
	s.flushed()
	s.view.keepAll(s.keyspace)
	save(s, s.keyspace)
	s.retired += s.pagedBytes
	s.clear()
	if s.observe != nil {
		s.observe(Change{Kind: ChangeFlush, pages: s.pagesOf(nil), DB: s.number, Index: s.applied.Index, Time: s.now})
	}
}
