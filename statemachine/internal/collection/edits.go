package collection

import (
	"iter"

	"github.com/raftkv/raftkv/statemachine/internal/codec"
)

// Edits records how to undo changes to a large hash, set or sorted set. A change takes 40 bytes here.
// After a clone it would copy the tree nodes on its path, several KiB.
type Edits struct {
	of        Content
	form      byte
	fields    Log[edit]
	deadlines Log[fieldTTL]
}

// edit is a field as it was before a change. If it did not exist, only its name matters.
type edit struct {
	pair
	existed bool
}

// Fields returns the fields of a large hash, set or sorted set, and otherwise nil.
func (c Content) Fields() *Fields {
	switch l := c.Large.(type) {
	case *Fields:
		return l
	case *Ranked:
		return &l.Fields
	}
	return nil
}

// Record records all further changes of a large hash, set or sorted set, until Keep or Undo.
// It returns nil for other content.
func (c Content) Record() *Edits {
	t := c.Fields()
	if t == nil {
		return nil
	}
	t.edits = &Edits{of: c, form: t.form}
	return t.edits
}

func (t *Fields) changed(old pair, existed bool) {
	if t.edits != nil {
		t.edits.fields.Add(edit{old, existed})
	}
}

// Keep ends the recording.
func (e *Edits) Keep() { e.of.Fields().edits = nil }

// Undo ends the recording and reverts the changes.
func (e *Edits) Undo() {
	e.Keep()
	t := e.of.Fields()
	ranked, _ := e.of.Large.(*Ranked)
	member := func(f pair) Member { return Member{ReadScore(codec.BytesOf(f.value())), f.name()} }
	for old := range e.fields.Backward() {
		name := codec.BytesOf(old.name())
		if now, ok := t.get(name); ok && ranked != nil {
			ranked.order.remove(member(now))
		}
		if !old.existed {
			t.remove(name)
			continue
		}
		if t.put(old.pair); ranked != nil {
			ranked.order.add(member(old.pair))
		}
	}
	for old := range e.deadlines.Backward() {
		t.setDeadline(codec.BytesOf(old.name), old.deadline)
	}
	t.form = e.form
}

// Log is an append-only list that grows without copying more than one chunk.
type Log[T any] struct {
	full [][]T
	last []T
}

const logChunk = 1024

func (l *Log[T]) Add(x T) {
	if len(l.last) >= logChunk && len(l.last) == cap(l.last) {
		l.full, l.last = append(l.full, l.last), make([]T, 0, logChunk)
	}
	l.last = append(l.last, x)
}

// Backward yields the newest element first.
func (l *Log[T]) Backward() iter.Seq[*T] {
	return func(yield func(*T) bool) {
		for chunk, left := l.last, len(l.full); ; left-- {
			for i := len(chunk) - 1; i >= 0; i-- {
				if !yield(&chunk[i]) {
					return
				}
			}
			if left == 0 {
				return
			}
			chunk = l.full[left-1]
		}
	}
}
