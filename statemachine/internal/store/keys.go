package store

import (
	"slices"

	"github.com/zeebo/xxh3"

	"github.com/raftkv/raftkv/statemachine/internal/codec"
	"github.com/raftkv/raftkv/statemachine/internal/collection"
)

// Find returns the item stored under key, and whether it is visible, which an expired one is not.
func (s *Store) Find(key []byte) (it *Item, live bool) {
	it = s.keys.get(key)
	if it == nil && s.over != nil {
		it = s.over.get(key)
	}
	s.noteLookup(it)
	if s.Tracking && it != nil {
		s.listener.Used(it)
	}
	if live = it != nil && !s.Due(it); live && s.FieldsDue(it) {
		return s.withoutExpiredFields(it)
	}
	return it, live
}

// Peek is Get that also looks below an overlay.
func (s *Store) Peek(key []byte) *Item {
	if it := s.keys.get(key); it != nil || s.over == nil {
		return it
	}
	return s.over.get(key)
}

// FindForWrite returns the item that a write may change, or nil. Like Redis, it first removes what has expired.
// The methods below take its result as it.
func (s *Store) FindForWrite(key []byte) *Item {
	var it *Item
	if s.over != nil {
		it = s.raised(key)
	} else if it = s.keys.get(key); it != nil && s.Due(it) {
		s.Expire(it)
		return nil
	}
	if s.noteLookup(it); it != nil && s.FieldsDue(it) {
		it, _ = s.expireFields(it)
	}
	return it
}

// beginChange takes a stored item out of the accounting and its head out of the hash, and returns
// the hash of its key. Every change to a stored item starts here. The caller rehashes the chunks
// of a string that it changes.
func (s *Store) beginChange(it *Item) xxh3.Uint128 {
	s.saveItem(it)
	return s.beginSavedChange(it)
}

// beginSavedChange is beginChange for a caller that writes the journal itself.
func (s *Store) beginSavedChange(it *Item) xxh3.Uint128 {
	s.listener.BeforeChange(s.selected, it)
	k := xxh3.HashString128(it.Key())
	s.running.Sub(it.head(k))
	s.account(it, -1)
	return k
}

// endChange gives the item this entry's version and reverses beginChange.
func (s *Store) endChange(it *Item, k xxh3.Uint128) {
	it.version = uint64(s.Applied.Index)
	s.running.Add(it.head(k))
	s.account(it, 1)
}

// SetString stores a string and takes ownership of value.
func (s *Store) SetString(it *Item, key, value []byte, deadline int64, event string) *Item {
	return s.Put(it, key, collection.Content{Flat: value}, deadline, event, OfStrings)
}

// CopyString is SetString for a value that is part of the running entry. It copies the value.
func (s *Store) CopyString(it *Item, key, value []byte, deadline int64, event string) *Item {
	return s.SetString(it, key, codec.Clone(value), deadline, event)
}

// Put stores a value of any type.
func (s *Store) Put(it *Item, key []byte, c collection.Content, deadline int64, event string, class byte) *Item {
	fresh := it == nil
	var k xxh3.Uint128
	if fresh {
		it, k = NewItem(key), xxh3.Hash128(key)
		s.saveItem(it)
		s.insert(it)
	} else {
		k = s.beginChange(it)
		s.dropValue(it, k)
	}
	it.setContent(s.hashable(c))
	s.schedule(it, deadline)
	s.running.Add(it.chunks(k, 0))
	if c.Kind == collection.KindString && (c.Large == nil || c.Large != it.Content().Large || !s.longStrings) {
		s.Charge(it.Size()) // it was hashed
	}
	s.endChange(it, k)
	if fresh {
		s.listener.Created(k)
	}
	s.listener.Touched(it)
	if fresh {
		s.listener.Noted(it, "new", OfNew)
	}
	s.listener.Changed(it, event, class)
	return it
}

// Append appends to a stored string.
func (s *Store) Append(it *Item, added []byte) {
	if it.Paged() || s.longStrings && int(it.Size())+len(added) > collection.ShortString {
		s.Overwrite(it, nil, it.Content().Patched(int(it.Size()), added), "append")
		return
	}
	k := s.beginChange(it)
	full := len(it.Value()) / ChunkBytes // chunks that stay as they are
	s.running.Sub(it.chunks(k, full))
	it.extend(added)
	s.running.Add(it.chunks(k, full))
	s.endChange(it, k)
	s.listener.Changed(it, "append", OfStrings)
}

// SplitIntoPages converts a long string to the form that patches share. Its content and version stay the same.
func (s *Store) SplitIntoPages(it *Item) {
	s.account(it, -1)
	it.setContent(it.Content().Patched(0, nil))
	s.account(it, 1)
}

// ByteRange is a half-open range of a string.
type ByteRange struct{ From, End int }

// Overwrite stores a string that differs from the old one only in some ranges, and in its length
// if it is longer. It keeps the TTL, and hashes only the chunks that differ.
func (s *Store) Overwrite(it *Item, key []byte, value collection.Content, event string, changed ...ByteRange) {
	if it == nil {
		s.Put(nil, key, value, 0, event, OfStrings)
		return
	}
	if value.Bytes() > it.Size() {
		changed = append(changed, ByteRange{int(it.Size()), int(value.Bytes())})
	}
	chunks, copied := append(make([]int, 0, 8), 0), int64(0) // with longStrings, a value is one element
	for _, r := range changed {
		copied += collection.PatchBytes(r.End - r.From)
		for i := r.From / ChunkBytes; !s.longStrings && i*ChunkBytes < r.End; i++ {
			chunks = append(chunks, i)
		}
	}
	slices.Sort(chunks)
	chunks = slices.Compact(chunks)
	if it.Paged() {
		s.retired += copied
		s.Charge(copied)
	} else {
		s.Charge(value.Bytes())
	}
	k := s.beginChange(it)
	for _, i := range chunks {
		s.running.Sub(it.chunksIn(k, i, i))
	}
	it.setContent(s.hashable(value))
	for _, i := range chunks {
		s.running.Add(it.chunksIn(k, i, i))
	}
	s.endChange(it, k)
	s.listener.Changed(it, event, OfStrings)
}

// dropValue takes the value of an item out of the hash, after beginChange.
func (s *Store) dropValue(it *Item, k xxh3.Uint128) {
	s.running.Sub(it.chunks(k, 0))
	if it.Paged() {
		s.retired += it.Size()
	}
}

// Edit lets f change a collection of kind k, or create one if it is nil. f must change something.
// Edit removes a collection that is empty afterwards and returns nil; otherwise the key keeps its TTL.
func (s *Store) Edit(it *Item, key []byte, k collection.Kind, event string, class byte, f func(c *collection.Content)) *Item {
	if it == nil {
		c := collection.Content{Kind: k}
		if f(&c); c.Empty() {
			return nil
		}
		return s.Put(nil, key, c, 0, event, class)
	}
	c := s.spareContent
	if c == nil {
		c = new(collection.Content)
	}
	*c, s.spareContent = it.Content(), nil
	defer func() { *c, s.spareContent = collection.Content{}, c }()
	if c.Large == nil {
		if f(c); !c.Empty() {
			return s.Put(it, key, *c, it.deadline, event, class)
		}
	} else {
		hash := s.beginChange(it)
		f(c)
		if s.endChange(it, hash); !c.Empty() {
			s.listener.Touched(it)
			s.listener.Changed(it, event, class)
			return it
		}
	}
	s.RemoveEmptied(it, event, class)
	return nil
}

// RemoveEmptied removes a key that lost its last element through event.
func (s *Store) RemoveEmptied(it *Item, event string, class byte) {
	s.listener.Noted(it, event, class)
	s.Remove(it, "del", OfAny)
}

// SetDeadline changes the expiry of a key; 0 is none. It reports no event.
func (s *Store) SetDeadline(it *Item, deadline int64) {
	k := s.beginChange(it)
	s.schedule(it, deadline)
	s.endChange(it, k)
}

// Expire removes a key whose deadline has passed.
func (s *Store) Expire(it *Item) { s.Remove(it, "expired", OfExpiry) }

// Remove removes a stored key.
func (s *Store) Remove(it *Item, event string, class byte) {
	s.saveItem(it)
	s.removeSaved(it, event, class)
}

// Delete is Remove for a key whose value the caller does not use again. It needs less memory for a rollback.
func (s *Store) Delete(it *Item) {
	s.saveDeleted(it)
	s.removeSaved(it, "del", OfAny)
}

// removeSaved is Remove for a caller that writes the journal itself.
func (s *Store) removeSaved(it *Item, event string, class byte) {
	s.listener.Touched(it)
	k := s.beginSavedChange(it)
	s.dropValue(it, k)
	s.unindex(it)
	// The tree's nodes share arrays and may hold on to the item for a while.
	it.setValue(nil)
	s.listener.Removed(it.Key(), event, class)
}

// Flush removes all keys of the selected database in constant time. The old indexes are left
// to the garbage collector, or to a snapshot in progress.
func (s *Store) Flush() {
	if s.Stored() == 0 {
		return
	}
	s.listener.BeforeFlush(s.selected)
	Save(s, s.selected)
	s.retired += s.pagedBytes
	s.clear()
	s.listener.Flushed()
}
