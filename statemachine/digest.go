package statemachine

import (
	"github.com/zeebo/xxh3"

	"github.com/raftkv/raftkv/statemachine/internal/codec"
	"github.com/raftkv/raftkv/statemachine/internal/store"
)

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
	for _, ks := range s.Databases() {
		t.Add(ks.Digest())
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
	t.Add(codec.Element([8]uint64{codec.TagInstant, uint64(s.Applied.Index), uint64(s.Applied.Term), uint64(s.Now), uint64(s.level)}))
	return t.Bytes()
}

// recompute is hash from what is stored, without the running sums.
func (s *state) recompute() [16]byte {
	fresh := state{Store: store.Store{Applied: s.Applied, Now: s.Now}, offset: s.offset, level: s.level, settings: s.limits.sum(), budgets: s.budgets, memory: s.memory}
	for bucket, index := range s.births {
		fresh.birthSum.Add(birth(bucket, index))
	}
	for _, ks := range s.Databases() {
		fresh.lasting.Add(ks.Recompute())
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
