package statemachine

// over makes a keyspace one that lies over another: it answers for the keys that it took
// or made, and the one below, which never changes meanwhile, for the rest.
//
//	taken   a b c        keys that could be seen below, and were about to be written
//	own     a'  c'  x    what became of them, and new ones; b was removed
//	below   a b c d      d is seen through
type over struct {
	below *keyspace
	taken map[string]struct{}
	wiped bool // FLUSHALL: nothing is seen through
}

// get returns what is below and neither taken nor wiped. It may be due.
func (o *over) get(key []byte) *item {
	if o.wiped {
		return nil
	}
	if _, taken := o.taken[string(key)]; taken {
		return nil
	}
	return o.below.keys.get(key)
}

// overlay returns an empty keyspace that lies over ks.
func (ks *keyspace) overlay() *keyspace {
	o := newKeyspace()
	o.mixed, o.over = ks.mixed, &over{below: ks, taken: make(map[string]struct{})}
	o.swapped = ks.swapped
	return o
}

// lieOver makes s an empty state over another one, as that is now.
func (s *state) lieOver(below *state) {
	*s = state{
		applied: below.applied, now: below.now, offset: below.offset, level: below.level, limits: below.limits, budgets: below.budgets, memory: below.memory,
		scripts: below.scripts, scriptBytes: below.scriptBytes, libraries: below.libraries,
		waits: below.waits.clone(),
		below: below,
	}
	s.keyspace = s.database(0)
}

// raised is current for a state that lies over another: it takes the key from there.
func (s *state) raised(key []byte) *item {
	if it := s.keys.get(key); it != nil {
		if s.due(it) {
			s.expire(it)
			return nil
		}
		return it
	}
	below := s.over.get(key)
	if below == nil || s.due(below) {
		return nil
	}
	it := newItem(key)
	it.setContent(s.take(below.content())) // without the room behind it, which is not ours
	it.version = below.version
	s.over.taken[it.key()] = struct{}{}
	s.insert(it)
	s.schedule(it, below.deadline)
	return it
}

// size is the number of keys that can be seen.
func (s *state) size() int {
	n := s.tree.Len() - s.dueCount(s.nowMillis()) - s.emptyHashes(s.keyspace, nil)
	if o := s.over; o != nil && !o.wiped {
		n += o.below.tree.Len() - o.below.dueCount(s.nowMillis()) - len(o.taken) - s.emptyHashes(o.below, o.taken)
	}
	return n
}

// ascend calls f with the items from pivot on, in the order of their keys, until it says
// false. Some may be due.
func (s *state) ascend(pivot *item, f func(*item) bool) {
	o := s.over
	if o == nil || o.wiped {
		s.tree.Ascend(pivot, f)
		return
	}
	own := s.tree.Iter()
	defer own.Release()
	left, more := own.Seek(pivot), true
	// upTo calls f with the own items before the key.
	upTo := func(key string, all bool) {
		for ; left && more && (all || own.Item().key() < key); left = own.Next() {
			more = f(own.Item())
		}
	}
	o.below.tree.Ascend(pivot, func(it *item) bool {
		if _, taken := o.taken[it.key()]; taken || s.due(it) {
			return true
		}
		if upTo(it.key(), false); more {
			more = f(it)
		}
		return more
	})
	upTo("", true)
}

// at is the i-th item of both states, in any order. It may be due, or taken.
func (s *state) at(i int) *item {
	if i < s.tree.Len() {
		it, _ := s.tree.GetAt(i)
		return it
	}
	it, _ := s.over.below.tree.GetAt(i - s.tree.Len())
	return it
}

// stored is the number of items that at knows.
func (s *state) stored() int {
	if s.over == nil || s.over.wiped {
		return s.tree.Len()
	}
	return s.tree.Len() + s.over.below.tree.Len()
}

// lentSession copies a session from the state below.
func (s *state) lentSession(id uint64) *session {
	below, ok := s.below.sessions.Get(id)
	if !ok {
		return nil
	}
	e := below.clone()
	s.sessions.Set(e.id, e)
	s.link(e)
	return e
}
