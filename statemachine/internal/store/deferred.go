package store

// DeferredRemoval describes the elements that an item still holds although a transaction or script removed them.
// The caller carries the removal out later, and must not use the item's elements meanwhile.
type DeferredRemoval struct {
	Elements int64
	Names    map[string]struct{} // of the entries and deliveries of a stream
}

// StartDeferring allows Defer until the transaction or overlay ends.
func (s *Store) StartDeferring() {
	if s.deferred == nil {
		s.deferred = make(map[*Item]*DeferredRemoval)
	}
}

// Deferring reports whether StartDeferring is in effect.
func (s *Store) Deferring() bool { return s.deferred != nil }

// Deferred returns the deferred removal of an item, or nil.
func (s *Store) Deferred(it *Item) *DeferredRemoval { return s.deferred[it] }

// Defer records a removal, and gives the item the version that it would have afterwards.
func (s *Store) Defer(it *Item, d *DeferredRemoval) {
	s.deferred[it] = d
	s.SetDeadline(it, it.deadline)
	s.listener.Noted(it, "", OfAny)
}

// TakeStale returns the deferred removal of an item that was looked up since its last call, or nil.
func (s *Store) TakeStale() (d *DeferredRemoval) {
	d, s.stale = s.stale, nil
	return d
}

// noteLookup records that the running command looked up an item with a deferred removal.
func (s *Store) noteLookup(it *Item) {
	if s.deferred != nil && s.deferred[it] != nil {
		s.stale = s.deferred[it]
	}
}
