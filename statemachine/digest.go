package statemachine

import (
	"math"

	"github.com/zeebo/xxh3"

	"github.com/raftkv/raftkv/statemachine/internal/codec"
	"github.com/raftkv/raftkv/statemachine/internal/collection"
)

// chunkBytes cuts values for hashing, so that APPEND hashes what it adds and
// not the whole value again.
const chunkBytes = 4096

// hashedAt returns content in the form that a level stores.
func hashedAt(level uint32, c collection.Content) collection.Content {
	if level >= longStringLevel && c.Kind == collection.KindString {
		return c.WithSum()
	}
	return c
}

// sum is the sum of all elements of the key.
func (it *item) sum() codec.Sum {
	k := xxh3.HashString128(it.key())
	s := it.head(k)
	s.Add(it.chunks(k, 0))
	return s
}

// head is the element that changes with every write to the key.
func (it *item) head(k xxh3.Uint128) codec.Sum {
	if it.kind() != collection.KindString {
		c := it.content()
		what := uint64(c.Kind)
		if c.Large != nil {
			what |= collection.LargeBit
		}
		in := c.Sum()
		return codec.Element([8]uint64{codec.TagCollection, k.Hi, k.Lo, it.version, uint64(it.deadline), what, in.Hi, in.Lo})
	}
	return codec.Element([8]uint64{codec.TagKey, k.Hi, k.Lo, it.version, uint64(it.deadline), uint64(it.size())})
}

// chunks is the sum of the elements of the value from this chunk on.
func (it *item) chunks(k xxh3.Uint128, first int) codec.Sum {
	return it.chunksIn(k, first, math.MaxInt)
}

// chunksIn is the sum of the elements of these chunks, as far as they exist. See also longStringLevel.
func (it *item) chunksIn(k xxh3.Uint128, first, last int) codec.Sum {
	var s codec.Sum
	if it.kind() != collection.KindString {
		return s // its head has it all
	}
	if l := it.long(); l != nil && l.HasSum() {
		return codec.Element([8]uint64{codec.TagLongString, k.Hi, k.Lo, l.Sum().Hi, l.Sum().Lo})
	}
	value, size := it.content(), int(it.size())
	for i, at := first, first*chunkBytes; at < size && i <= last; i, at = i+1, at+chunkBytes {
		h := xxh3.Hash128(value.Slice(at, at+chunkBytes))
		s.Add(codec.Element([8]uint64{codec.TagChunk, k.Hi, k.Lo, uint64(i), h.Hi, h.Lo}))
	}
	return s
}

// head is the element that changes with every use of the session.
func (s *session) head() codec.Sum {
	return codec.Element([8]uint64{codec.TagSession, s.id, s.last, s.used, uint64(s.usedAt)})
}

// keptSum is the element of the i-th kept result.
func (s *session) keptSum(i int) codec.Sum {
	k := &s.kept[i]
	r := xxh3.HashString128(k.result)
	return codec.Element([8]uint64{codec.TagKept, s.id, s.first() + uint64(i), k.request.Hi, k.request.Lo, r.Hi, r.Lo})
}

// sum is the sum of all elements of the session.
func (s *session) sum() codec.Sum {
	t := s.head()
	for i := range s.kept {
		t.Add(s.keptSum(i))
	}
	return t
}

// sum is the sum of all settings.
func (l *Limits) sum() codec.Sum {
	var t codec.Sum
	for _, s := range l.table() {
		n := xxh3.HashString128(s.Name)
		t.Add(codec.Element([8]uint64{codec.TagSetting, n.Hi, n.Lo, uint64(*s.at)}))
	}
	return t
}

// hash completes the running sum with what changes at every entry.
func (s *state) hash() [16]byte {
	t := s.lasting
	for _, ks := range s.databases {
		t.Add(ks.digest())
	}
	t.Add(s.birthSum)
	if s.waits != nil {
		t.Add(s.waits.total)
	}
	t.Add(s.settings)
	t.Add(s.budgets.sum())
	t.Add(s.memory.sum())
	if s.offset != 0 {
		t.Add(codec.Element([8]uint64{tagClock, uint64(s.offset)}))
	}
	t.Add(codec.Element([8]uint64{codec.TagInstant, uint64(s.applied.Index), uint64(s.applied.Term), uint64(s.now), uint64(s.level)}))
	return t.Bytes()
}

// recompute is hash from what is stored, without the running sums.
func (s *state) recompute() [16]byte {
	fresh := state{applied: s.applied, now: s.now, offset: s.offset, level: s.level, settings: s.limits.sum(), budgets: s.budgets, memory: s.memory}
	for bucket, index := range s.births {
		fresh.birthSum.Add(birth(bucket, index))
	}
	for _, ks := range s.databases {
		db := &keyspace{number: ks.number, swapped: ks.swapped}
		fresh.databases = append(fresh.databases, db)
		ks.tree.Scan(func(it *item) bool {
			if c := it.content(); c.Large != nil && c.Large.Recompute() != c.Large.Sum() {
				db.running.Add(codec.Sum{Lo: 1}) // so it can't be right
			}
			db.running.Add(it.sum())
			return true
		})
	}
	s.sessions.Scan(func(_ uint64, e *session) bool {
		fresh.lasting.Add(e.sum())
		return true
	})
	for i := range s.users {
		fresh.lasting.Add(s.users[i].sum())
	}
	fresh.lasting.Add(librariesSum(s.libraries))
	for i := range s.scripts {
		fresh.lasting.Add(s.scripts[i].sum())
	}
	if s.waits != nil {
		fresh.waits = &waits{total: s.waits.recompute()}
	}
	return fresh.hash()
}
