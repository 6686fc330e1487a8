package statemachine

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/tidwall/btree"

	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/statemachine/internal/codec"
	"github.com/raftkv/raftkv/statemachine/internal/collection"
	"github.com/raftkv/raftkv/statemachine/internal/store"
)

// DefaultViewBytes is what a frozen view may hold back, unless LimitView says otherwise.
const DefaultViewBytes = 256 << 20

// Why a view can't be read. In each case Thaw, and Freeze again later.
var (
	ErrViewTooDear = errors.New("writes changed too much of the frozen state; freeze it again later")
	ErrViewGone    = errors.New("the frozen state was replaced by a restore")
	ErrNotFrozen   = errors.New("no view is frozen")
	ErrFrozen      = errors.New("a view is frozen already; thaw it first")
)

// view is the state as it was at one entry, while the state goes on.
//
//	keys in order:   ............ key ............
//	                  encoded      | not yet: a write to one of these first
//	                               | puts what it was into oldKeys
//
// An item whose version is above the frozen index was written since. It is then
// in oldKeys as well, or it is new and no part of the view. So a write costs one
// comparison, freezing costs nothing, and the tree is not copied. Sessions are
// held in the same way, by the index of their last use.
type view struct {
	head  header
	phase phase

	id uint64 // sessions up to this one are encoded

	databases []*frozenDB // not yet fully encoded, in order

	oldSessions btree.Map[uint64, *session]
	bytes       int64 // about what the old ones hold back
	limit       int64
	err         error

	rest []byte            // of the value that is being encoded
	more collection.Walker // the same of a large collection; nil: nothing follows rest

	owners   map[*item]*keptKey // see keptkeys.go
	suspects []*keptKey         // whose owners the running entry has changed
	shared   int64              // see SharedViewBytes
	guessed  int64              // how much of that the view still holds, probably

	users    []User // as they were
	nextUser int

	births *[birthBuckets]uint64 // as they were

	scripts    []Script // as they were
	nextScript int
	libraries  []library

	waits *waits // as they were
}

// frozenDB is one database of a view. It follows its keyspace through SWAPDB, and keeps the number it had.
type frozenDB struct {
	number  DB
	swapped uint64
	count   int // of keys

	key string // keys up to this one are encoded, once begun
	any bool   // a key is encoded: "" is a key too

	tree        store.Index // the keyspace's, until a flush leaves it to the view
	oldKeys     *btree.BTreeG[*keptKey]
	flushedCost int64
}

// freezeDatabases returns database 0 and those that a snapshot must hold.
func (s *state) freezeDatabases() (list []*frozenDB) {
	for _, ks := range s.Databases() {
		if ks.Number() == 0 || ks.Keys().Len() > 0 || ks.Swapped() != 0 {
			list = append(list, &frozenDB{
				number: DB(ks.Number()), swapped: ks.Swapped(), count: ks.Keys().Len(), tree: ks.Keys(),
				oldKeys: btree.NewBTreeGOptions(func(a, b *keptKey) bool { return a.Key < b.Key }, btree.Options{NoLocks: true}),
			})
		}
	}
	return list
}

// appendHead begins a database's section, in which count keys follow.
func (d *frozenDB) appendHead(dst []byte, count int) []byte {
	dst = binary.AppendUvarint(append(dst, sectionDatabase), uint64(d.number))
	return binary.AppendUvarint(binary.AppendUvarint(dst, d.swapped), uint64(count))
}

// pending returns the frozen form of a keyspace, or nil if the view does not need its keys.
func (v *view) pending(ks *store.Keyspace) *frozenDB {
	if v == nil {
		return nil
	}
	for _, d := range v.databases {
		if d.tree == ks.Keys() {
			return d
		}
	}
	return nil
}

// phase is what comes next.
type phase int

const (
	inHeader phase = iota
	inSessions
	inKeys
	inUsers
	inBirths
	inScripts
	inWaits
	inEnd
	atEnd
)

// What an overlay element costs beside its bytes, about.
const (
	oldKeyOverhead     = 96
	oldSessionOverhead = 160
)

// skipCost is what passing over a key that is no part of the view counts for
// in a step, in bytes: a step is bounded whatever was written meanwhile.
const skipCost = 16

// LimitView bounds the bytes that a frozen view may hold back for writes. It
// concerns this node only. It holds from the next Freeze on.
func (m *Machine) LimitView(bytes int64) { m.viewLimit = bytes }

// SharedViewBytes returns the size of the large collections and paged strings whose content changed while the frozen view
// needed them. LimitView does not count those: the view holds anything from a few of their nodes to all.
func (m *Machine) SharedViewBytes() int64 {
	if m.st.view == nil {
		return 0
	}
	return m.st.view.shared
}

// AbandonView frees what the frozen view holds. Step then returns ErrViewTooDear.
func (m *Machine) AbandonView() {
	if v := m.st.view; v != nil {
		*v = view{err: fmt.Errorf("memory is short: %w", ErrViewTooDear)}
	}
}

// Freeze fixes a view of the state at Applied, in no time. The view's meta data
// are what Applied, Now, Level and Hash say at this moment. There is one view at a
// time: ErrFrozen. A machine that has stopped has none: its Err.
func (m *Machine) Freeze() error {
	switch {
	case m.err != nil:
		return m.err
	case m.st.view != nil || m.gone != nil:
		return ErrFrozen
	}
	s := m.st
	s.view = &view{
		head: header{
			level: s.level, applied: s.Applied, now: s.Now, offset: s.offset, hash: s.hash(), limits: s.limits, budgets: s.budgets, memory: s.memory,
			sessions: uint64(s.sessions.Len()), keys: uint64(s.Keys().Len()),
		},
		databases: s.freezeDatabases(),
		limit:     m.viewLimit,
		users:     s.users,
		scripts:   s.scripts,
		libraries: s.libraries,
		waits:     s.waits.clone(),
		births:    m.births,
	}
	if m.births = nil; s.view.births == nil {
		s.view.births = new([birthBuckets]uint64)
	}
	*s.view.births = s.births
	return nil
}

// Step appends the next part of the view's encoding to dst: at most max bytes
// and one record's header and key more. done tells that it was the last part.
// After ErrViewTooDear or ErrViewGone the view holds nothing back any more.
func (m *Machine) Step(dst []byte, max int) (out []byte, done bool, err error) {
	if m.gone != nil {
		return dst, false, m.gone
	}
	v := m.st.view
	switch {
	case v == nil:
		return dst, false, ErrNotFrozen
	case v.err != nil:
		return dst, false, v.err
	}
	dst, done = v.step(m.st, dst, max)
	return dst, done, nil
}

// Thaw ends the view, finished or not. Without one it does nothing.
func (m *Machine) Thaw() {
	if v := m.st.view; v != nil {
		m.births = v.births
	}
	m.st.view, m.gone = nil, nil
}

// keepSession is keepKey for a session.
func (v *view) keepSession(e *session) {
	if v == nil || v.err != nil || v.phase > inSessions || e.used > uint64(v.head.applied.Index) || e.id <= v.id {
		return
	}
	v.oldSessions.Set(e.id, e.clone())
	v.hold(e.cost())
}

// keepAll is keepKey for all keys at once: the view goes on with the tree itself.
func (v *view) keepAll(ks *store.Keyspace) {
	if d := v.pending(ks); d != nil && d.flushedCost == 0 {
		d.flushedCost = ks.Bytes() + int64(ks.Keys().Len())*oldKeyOverhead
		v.hold(d.flushedCost)
	}
}

func (s *session) cost() int64 { return s.bytes + oldSessionOverhead }

// hold counts what is put aside and gives the view up when it is too much: a
// snapshot can be taken later, memory can't.
func (v *view) hold(bytes int64) {
	v.bytes += bytes
	if v.bytes > v.limit {
		*v = view{err: fmt.Errorf("view at entry %v holds back %d bytes, limit %d: %w", v.head.applied, v.bytes, v.limit, ErrViewTooDear)}
	}
}

func (v *view) step(s *state, dst []byte, max int) (out []byte, done bool) {
	limit := len(dst) + max
	if v.phase == inHeader {
		dst = v.head.append(dst)
		v.phase = inSessions
	}
	if v.phase == inSessions {
		dst = v.stepSessions(s, dst, limit)
	}
	for more := true; more && v.phase == inKeys; {
		dst, more = v.stepKeys(v.databases[0], dst, limit)
	}
	if v.phase == inUsers {
		dst = v.stepUsers(dst, limit)
	}
	if v.phase == inBirths {
		dst = v.appendBirths(dst)
		if v.phase = inEnd; v.head.level >= scriptLevel { // older binaries read what is of level 1
			v.phase = inScripts
		}
	}
	if v.phase == inScripts {
		dst = v.stepScripts(dst, limit)
	}
	if v.phase == inWaits {
		dst = v.waits.append(append(dst, sectionWaits))
		v.phase = inEnd
	}
	if v.phase == inEnd {
		dst = append(appendLibraries(dst, v.libraries), sectionEnd)
		v.phase = atEnd
	}
	return dst, v.phase == atEnd
}

// stepSessions merges the sessions as they are with those put aside, in the order of their ids.
func (v *view) stepSessions(s *state, dst []byte, limit int) []byte {
	frozen := uint64(v.head.applied.Index)
	emit := func(e *session) {
		dst = appendSession(dst, e)
		v.id = e.id
	}
	// old emits what was put aside up to id.
	old := func(id uint64) {
		for len(dst) < limit {
			_, e, ok := v.oldSessions.Min()
			if !ok || e.id > id {
				return
			}
			v.oldSessions.Delete(e.id)
			v.bytes -= e.cost()
			emit(e)
		}
	}
	full := false
	s.sessions.Ascend(v.id+1, func(id uint64, e *session) bool {
		if id > frozen {
			return false // opened since, and so are all behind it
		}
		old(id)
		if full = len(dst) >= limit; full {
			return false
		}
		if e.used <= frozen {
			emit(e)
		}
		return true
	})
	if !full {
		old(frozen)
	}
	if !full && v.oldSessions.Len() == 0 {
		v.phase = inKeys
		dst = append(dst, sectionKeys)
	}
	return dst
}

// stepKeys is stepSessions for the keys of one database, with values cut at the limit.
func (v *view) stepKeys(d *frozenDB, dst []byte, limit int) (out []byte, done bool) {
	frozen := uint64(v.head.applied.Index)
	skipped := 0
	full := func() bool { return len(dst)+skipped*skipCost >= limit }
	value := func() {
		for {
			n := min(len(v.rest), max(limit-len(dst), 0))
			dst = append(dst, v.rest[:n]...)
			if v.rest = v.rest[n:]; v.more == nil || len(v.rest) > 0 || len(dst) >= limit {
				return
			}
			var more bool
			if dst, v.rest, more = v.more.Next(dst); !more {
				v.more = nil
			}
		}
	}
	emit := func(r store.Record) {
		dst = r.AppendHead(dst, v.head.level >= collectionLevel)
		d.key, d.any, v.rest = r.Key, true, r.Flat
		if r.Large != nil {
			v.more = r.Large.Walk()
		}
		value()
	}
	// old emits what was put aside, up to the key if there is one.
	old := func(to *item) {
		for !full() {
			r, ok := d.oldKeys.Min()
			if !ok || to != nil && r.Key > to.Key() {
				return
			}
			d.oldKeys.PopMin()
			v.drop(r)
			emit(r.Record)
		}
	}
	value()
	if len(v.rest) > 0 || v.more != nil {
		return dst, false
	}
	stopped := false
	d.tree.Ascend(store.NewItem(codec.BytesOf(d.key)), func(it *item) bool {
		if d.any && it.Key() <= d.key {
			return true
		}
		old(it)
		if stopped = full(); stopped {
			return false
		}
		if d.any && it.Key() == d.key {
			return true // old emitted it; a rollback may have restored its version since it was put aside
		}
		if it.Version() <= frozen {
			emit(it.Record())
		} else {
			skipped++
			// Passed over: the next step need not look again. What is put aside
			// up to here is encoded, and nothing new comes in below.
			d.key, d.any = it.Key(), true
		}
		return true
	})
	if !stopped {
		old(nil)
	}
	if !stopped && len(v.rest) == 0 && v.more == nil && d.oldKeys.Len() == 0 {
		return v.nextDatabase(dst), true
	}
	return dst, false
}

// nextDatabase ends the database whose keys are encoded, and begins the next.
func (v *view) nextDatabase(dst []byte) []byte {
	d := v.databases[0]
	v.bytes -= d.flushedCost
	if d.number == 0 && d.swapped != 0 {
		dst = d.appendHead(dst, 0) // its keys are in sectionKeys
	}
	if v.databases = slices.Delete(v.databases, 0, 1); len(v.databases) == 0 {
		v.phase = inUsers
		return dst
	}
	return v.databases[0].appendHead(dst, v.databases[0].count)
}

// header is what a snapshot's content starts with.
type header struct {
	level    uint32
	applied  raft.EntryID
	now      raft.Time
	offset   int64
	hash     [16]byte
	limits   Limits
	budgets  budgets
	memory   MemorySettings
	sessions uint64
	keys     uint64
}
