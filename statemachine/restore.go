package statemachine

import (
	"encoding/binary"
	"fmt"
	"io"
	"slices"

	"github.com/zeebo/xxh3"

	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/statemachine/internal/codec"
)

// Restore replaces the state by what Step had encoded, after it was read to the
// end, counted, and hashed anew: its hash must be meta.Hash, its index, term,
// time and level those of meta. On an error the old state stays; the error wraps
// ErrMalformed if the content is at fault, else it is the reader's. It needs
// the memory of both states. A frozen view ends with ErrViewGone. A machine that had
// stopped goes on.
func (m *Machine) Restore(meta raft.SnapshotMeta, r io.Reader) error {
	s, err := restore(meta, r, m.known, nil)
	if err != nil {
		return fmt.Errorf("restore state at entry %v: %w", meta.Last, err)
	}
	if m.st.view != nil {
		m.gone = ErrViewGone
	}
	s.observe = m.st.observe
	if m.waitsJumped != nil {
		m.waitsJumped(s.Applied.Index, s.waits.has)
	}
	m.st, m.over, m.err = s, nil, nil
	m.usersChanged()
	if s.observe != nil {
		s.observe(Change{Kind: ChangeRestore, Index: s.Applied.Index, Time: s.Now})
	}
	return nil
}

// Discard drops the state, so that the Restore that must follow does not need memory for two.
// Until that has succeeded, the machine must not be used for anything else.
func (m *Machine) Discard() {
	if m.st.view != nil {
		m.gone = ErrViewGone
	}
	empty := newState(m.st.limits)
	empty.observe = m.st.observe
	m.st, m.over = empty, nil
}

// restore makes a state of those keys that keep wants, of all if it is nil. All of them are checked.
func restore(meta raft.SnapshotMeta, r io.Reader, known uint32, keep func(*state, *item) bool) (*state, error) {
	if meta.Level == 0 || meta.Level > known {
		return nil, fmt.Errorf("it is of level %d, this binary knows level %d; start a newer binary", meta.Level, known)
	}
	src := &source{Reader: codec.NewReader(r), keep: keep}
	h := src.header()
	if src.Err != nil {
		return nil, src.Err
	}
	switch {
	case h.applied != meta.Last || h.now != meta.Time || h.level != meta.Level:
		return nil, codec.Malformed("content is of entry %v at time %d, level %d; the snapshot says time %d, level %d",
			h.applied, h.now, h.level, meta.Time, meta.Level)
	case h.hash != meta.Hash:
		return nil, codec.Malformed("content says hash %x, the snapshot %x", h.hash, meta.Hash)
	case h.now < 0:
		return nil, codec.Malformed("time %d", h.now)
	}
	if err := h.limits.Validate(); err != nil {
		return nil, codec.Malformed("%v", err)
	}
	s := newState(h.limits)
	s.Applied, s.Now = h.applied, h.now
	s.setLevel(h.level)
	src.budgets(s)
	src.clockOffset(s)
	src.memorySettings(s)
	src.section(sectionSessions)
	src.sessions(s, h.sessions)
	src.section(sectionKeys)
	src.keys(s, h.keys)
	if s.level >= DatabaseLevel {
		src.databases(s)
	}
	src.section(sectionUsers)
	src.users(s)
	src.section(sectionBirths)
	src.births(s)
	if s.level >= scriptLevel {
		src.section(sectionScripts)
		src.scripts(s)
	}
	if s.level >= collectionLevel {
		src.section(sectionWaits)
		src.waits(s)
	}
	src.libraries(s)
	src.section(sectionEnd)
	src.End()
	if src.Err != nil {
		return nil, src.Err
	}
	if got := s.hash(); got != meta.Hash {
		return nil, codec.Malformed("hash of what was read is %x, want %x", got, meta.Hash)
	}
	return s, nil
}

// source reads the sections of a snapshot.
type source struct {
	*codec.Reader
	keep func(*state, *item) bool // nil: every key
}

func (r *source) section(want byte) {
	if got := r.Fixed(1)[0]; r.Err == nil && got != want {
		r.Fail(codec.Malformed("section %d, want %d", got, want))
	}
}

func (r *source) header() header {
	if magic := r.Fixed(len(contentMagic)); r.Err == nil && string(magic) != contentMagic {
		r.Fail(codec.Malformed("no state: starts with %q", magic))
	}
	if v := r.Fixed(1)[0]; r.Err == nil && v != contentVersion {
		r.Fail(codec.Malformed("content of version %d, this binary reads %d", v, contentVersion))
	}
	var h header
	h.level = binary.LittleEndian.Uint32(r.Fixed(4))
	h.applied.Index = raft.Index(r.Uint64())
	h.applied.Term = raft.Term(r.Uint64())
	h.now = raft.Time(r.Uint64())
	copy(h.hash[:], r.Fixed(len(h.hash)))
	settings := r.Uint64()
	h.sessions = r.Uint64()
	h.keys = r.Uint64()
	table := h.limits.table()
	if r.Err == nil && settings != uint64(len(table)) {
		r.Fail(codec.Malformed("%d settings, want %d", settings, len(table)))
	}
	if r.Err == nil && h.sessions > maxSessions {
		r.Fail(codec.Malformed("%d sessions", h.sessions))
	}
	r.section(sectionSettings)
	for _, s := range table {
		if name := r.Bytes(int(r.Bounded(64, "length of a name"))); r.Err == nil && string(name) != s.Name {
			r.Fail(codec.Malformed("setting %q, want %q", name, s.Name))
		}
		*s.at = int64(r.Uvarint())
	}
	return h
}

// sessions reads the sessions, which ascend by id, and lists them by last use.
func (r *source) sessions(s *state, count uint64) {
	var all []*session
	before := uint64(0)
	for range count {
		e := r.session()
		if r.Err != nil {
			return
		}
		if e.id <= before || e.used < e.id || e.used > uint64(s.Applied.Index) || e.usedAt < 0 || e.usedAt > s.Now {
			r.Fail(codec.Malformed("session %d after %d, used by entry %d", e.id, before, e.used))
			return
		}
		before = e.id
		s.sessions.Load(e.id, e)
		s.sessionBytes += sessionFootprint + e.bytes
		s.lasting.Add(e.sum())
		all = append(all, e)
	}
	slices.SortFunc(all, func(a, b *session) int {
		if a.used < b.used {
			return -1
		}
		return 1
	})
	for i, e := range all {
		if i > 0 && (all[i-1].used == e.used || all[i-1].usedAt > e.usedAt) {
			r.Fail(codec.Malformed("sessions %d and %d: last uses out of order", all[i-1].id, e.id))
			return
		}
		s.link(e)
	}
}

func (r *source) session() *session {
	e := &session{id: r.Uvarint(), last: r.Uvarint(), used: r.Uvarint(), usedAt: raft.Time(r.Uvarint())}
	n := r.Bounded(maxKept, "number of results")
	if r.Err == nil && n > e.last {
		r.Fail(codec.Malformed("session %d: %d results of %d writes", e.id, n, e.last))
	}
	for range n {
		k := kept{request: xxh3.Uint128{Hi: r.Uint64(), Lo: r.Uint64()}}
		k.result = string(r.Bytes(int(r.Bounded(maxKeptBytes, "length of a result"))))
		if r.Err != nil {
			return e
		}
		e.kept = append(e.kept, k)
		e.bytes += int64(len(k.result)) + resultOverhead
	}
	return e
}

// keys reads the keys, which ascend, and then builds the table and the index of
// deadlines, whose sizes are known by then: counts that came true, not a field's word.
func (r *source) keys(s *state, count uint64) {
	var last string
	for i := range count {
		it := s.ReadItem(r.Reader, s.level >= collectionLevel)
		if r.Err != nil {
			return
		}
		key := it.Key()
		if i > 0 && last >= key || it.Version() == 0 || it.Version() > uint64(s.Applied.Index) || it.Deadline() < 0 {
			r.Fail(codec.Malformed("key %.64q: order, version %d or deadline %d", key, it.Version(), it.Deadline()))
			return
		}
		last = key
		s.Load(it, r.keep == nil || r.keep(s, it))
	}
	s.FinishLoad()
}

// databases reads the sections that frozenDB.appendHead begins.
func (r *source) databases(s *state) {
	defer s.use(0)
	for next := DB(0); r.optionalSection(sectionDatabase); next = s.selected() + 1 {
		s.use(DB(r.Bounded(MaxDatabases-1, "database")))
		s.LoadSwapped(r.Bounded(uint64(s.Applied.Index), "index of a swap"))
		switch count := r.Uvarint(); {
		case s.selected() < next || s.selected() == 0 && count > 0 || s.Swapped() == 0 && count == 0:
			r.Fail(codec.Malformed("database %d with %d keys is out of place", s.selected(), count))
		case count > 0:
			r.keys(s, count)
		}
	}
}

// optionalSection reads the start of a section if it comes next, and reports whether it did.
func (r *source) optionalSection(want byte) bool {
	if b, err := r.R.Peek(1); err != nil {
		r.Fail(err)
	} else if b[0] != want {
		return false
	}
	r.section(want)
	return r.Err == nil
}
