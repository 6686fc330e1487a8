package statemachine

import (
	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/statemachine/internal/codec"
	"github.com/raftkv/raftkv/statemachine/internal/collection"
)

// ChangeKind says what a Change is about.
type ChangeKind uint8

// The kinds of changes.
const (
	// ChangeKey: one key has another value, deadline or version than before, or is gone.
	ChangeKey ChangeKind = iota + 1
	// ChangeNote is one more event of the change that stands beside it, which
	// keyspace notifications need and nobody else: "new" before the change that
	// makes a key, "expire" behind a SET that sets a deadline.
	ChangeNote
	// ChangeMessage: a message was published. Key is the channel, Value the message.
	ChangeMessage
	// ChangeFlush: all keys of a database are gone at once.
	ChangeFlush
	// ChangeRestore: the state was replaced by a snapshot of entry Index.
	// Everything may have changed, and what happened in between is not told.
	ChangeRestore
	// ChangeSwap: SWAPDB replaced the keys of a database. It is reported for both.
	ChangeSwap
	// ChangeShardMessage is ChangeMessage for a shard channel.
	ChangeShardMessage
)

// Change is what Machine.Observe tells.
type Change struct {
	Kind    ChangeKind
	Deleted bool // the key is gone
	Type    kind // of the value; String tells it as TYPE does

	// Event is Redis's name of a keyspace event: set, append, del, expired,
	// incrby, expire, persist, rename_from, rename_to and so on. Class is the
	// letter of notify-keyspace-events that it belongs to: $ of strings, g of any
	// key, x expired, n new.
	Class byte
	DB    DB // 0 for messages, which belong to no database
	Event string

	Index raft.Index // of the entry that made it
	Time  raft.Time  // log time at that entry

	// Key and Value are part of the state: they never change, must not be written
	// to, and may be kept; a kept key may keep its last value in memory.
	// Value is nil when Deleted, and of what is no string.
	Key      []byte
	Value    []byte
	Version  uint64 // index of this entry; of a deleted key too
	Deadline int64  // in milliseconds since the Unix epoch; 0 is none

	pages *changedPages // nil unless paged strings are involved
}

type changedPages struct {
	value   collection.Large // instead of Change.Value; may be nil
	retired int64            // see Store.TakeRetired
}

// pagesOf returns the pages of the next Change, which is about an item or nil.
func (s *state) pagesOf(it *item) *changedPages {
	retired := s.TakeRetired()
	if !it.Paged() && retired == 0 {
		return nil
	}
	p := &changedPages{retired: retired}
	if it.Paged() {
		p.value = it.Content().Large
	}
	return p
}

// Lazy reports whether ObserveLazily left the value out.
func (c *Change) Lazy() bool { return c.pages != nil && c.pages.value != nil }

// LoadValue returns the value, also if ObserveLazily left it out. Any goroutine may call it.
func (c *Change) LoadValue() []byte {
	if !c.Lazy() {
		return c.Value
	}
	return collection.Content{Large: c.pages.value}.Slice(0, int(c.pages.value.Bytes()))
}

// ValueBytes returns the length of LoadValue without copying it.
func (c *Change) ValueBytes() int64 {
	if c.Lazy() {
		return c.pages.value.Bytes()
	}
	return int64(len(c.Value))
}

// RetainedBytes returns the change's share of the memory that a history of consecutive changes keeps alive.
func (c *Change) RetainedBytes() int64 {
	n := int64(len(c.Key) + len(c.Value))
	if c.pages != nil {
		n += c.pages.retired
	}
	return n
}

func init() {
	register([]operation{
		{op: OpPublish, name: "publish", level: 1, class: classWrite, least: 2, most: 2,
			edits: noKeys, growth: addsNothing, undo: undoKey, traits: keyless, run: (*executor).publish},
		{op: OpShardPublish, name: "spublish", level: 5, class: classWrite, least: 2, most: 2,
			edits: noKeys, growth: addsNothing, undo: undoKey, traits: keyless, run: (*executor).shardPublish},
	})
}

// kind is the type of a value in the public API.
type kind collection.Kind

// String returns the name that TYPE answers.
func (k kind) String() string { return collection.Kind(k).String() }

// Observe makes the machine call tell for every visible change, in the order of
// the log, from within Apply and Restore. nil ends it. A key that expires is told
// when an entry removes it or makes it anew; it may have been invisible before that.
//
// tell runs on the goroutine that applies. It must not block, since nothing is
// applied meanwhile, must not call the machine, and must not panic.
func (m *Machine) Observe(tell func(Change)) {
	if m.st.observe = nil; tell != nil {
		m.st.observe = func(c Change) {
			c.Value, c.pages = c.LoadValue(), nil
			tell(c)
		}
	}
}

// ObserveLazily is Observe without copying a large bitmap at every change: Value is nil
// then, and Change.LoadValue returns it.
func (m *Machine) ObserveLazily(tell func(Change)) { m.st.observe = tell }

// changed tells of a key that was written. Without an event it changed in a way that nobody sees who looks at its value.
func (s *state) changed(it *item, event string, class byte) {
	if event == "" {
		s.noted(it, event, class)
		return
	}
	if s.observe != nil {
		s.observe(s.change(ChangeKey, it, event, class))
	}
}

// noted tells of one more event of a change.
func (s *state) noted(it *item, event string, class byte) {
	if s.observe != nil {
		s.observe(s.change(ChangeNote, it, event, class))
	}
}

func (s *state) change(what ChangeKind, it *item, event string, class byte) Change {
	c := Change{
		Kind: what, DB: s.selected(), Index: s.Applied.Index, Time: s.Now, Event: event, Class: class,
		Key: codec.BytesOf(it.Key()), Type: kind(it.Kind()),
		pages: s.pagesOf(it), Version: s.VersionOf(it), Deadline: s.toWall(it.Deadline()),
	}
	if it.Kind() == collection.KindString && !it.Paged() {
		c.Value = it.Value() // nobody may append to it: what lies behind may become another value's
	}
	return c
}

// gone tells of a key that was removed. Its deadline is 0 by then.
func (s *state) gone(key, event string, class byte) {
	if s.observe != nil {
		s.observe(Change{
			Kind: ChangeKey, DB: s.selected(), Index: s.Applied.Index, Time: s.Now, Event: event, Class: class,
			Key: codec.BytesOf(key), Deleted: true, pages: s.pagesOf(nil), Version: uint64(s.Applied.Index),
		})
	}
}

func (ex *executor) publish(c *Command, _ *item, dst []byte) []byte {
	ex.st.published(ChangeMessage, c.Args[0], c.Args[1])
	return appendOK(dst)
}

func (ex *executor) shardPublish(c *Command, _ *item, dst []byte) []byte {
	ex.st.published(ChangeShardMessage, c.Args[0], c.Args[1])
	return appendOK(dst)
}

// published tells of a message. The entry's bytes are the log's: it gets its own.
func (s *state) published(kind ChangeKind, channel, message []byte) {
	if s.observe != nil {
		both := make([]byte, len(channel)+len(message))
		n := copy(both, channel)
		copy(both[n:], message)
		s.observe(Change{Kind: kind, Index: s.Applied.Index, Time: s.Now, Key: both[:n:n], Value: both[n:]})
	}
}
