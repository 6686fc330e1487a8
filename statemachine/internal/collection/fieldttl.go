package collection

import (
	"github.com/tidwall/btree"
	"github.com/zeebo/xxh3"

	"github.com/raftkv/raftkv/statemachine/internal/codec"
)

// formTTL is set in the form byte of a snapshot if each field is preceded by its deadline.
const formTTL = 0x80

// fieldTTL is the deadline of one hash field, in milliseconds of log time.
type fieldTTL struct {
	name     string
	deadline int64
}

// bytes includes the entries in both trees.
func (f fieldTTL) bytes() int64 { return int64(len(f.name)) + 64 }

func (f fieldTTL) sum() codec.Sum {
	n := xxh3.HashString128(f.name)
	return codec.Element([8]uint64{codec.TagFieldTTL, n.Hi, n.Lo, uint64(f.deadline)})
}

// fieldTTLs indexes the fields that have a TTL. It is nil if there are none.
type fieldTTLs struct{ byName, byDeadline *btree.BTreeG[fieldTTL] }

func newFieldTTLs() *fieldTTLs {
	return &fieldTTLs{
		btree.NewBTreeGOptions(func(a, b fieldTTL) bool { return a.name < b.name }, btree.Options{NoLocks: true}),
		btree.NewBTreeGOptions(func(a, b fieldTTL) bool {
			return a.deadline < b.deadline || a.deadline == b.deadline && a.name < b.name
		}, btree.Options{NoLocks: true}),
	}
}

func (x *fieldTTLs) clone() *fieldTTLs {
	if x == nil {
		return nil
	}
	return &fieldTTLs{x.byName.Copy(), x.byDeadline.Copy()}
}

func (x *fieldTTLs) deadline(name string) int64 {
	if x == nil {
		return 0
	}
	f, _ := x.byName.Get(fieldTTL{name: name})
	return f.deadline
}

func (x *fieldTTLs) recompute() (s codec.Sum) {
	if x != nil {
		x.byDeadline.Scan(func(f fieldTTL) bool {
			s.Add(f.sum())
			return true
		})
	}
	return s
}

func (t *Fields) setDeadline(name []byte, deadline int64) {
	old := fieldTTL{codec.StringOf(name), t.ttls.deadline(codec.StringOf(name))}
	if t.edits != nil && old.deadline != deadline {
		t.edits.deadlines.Add(fieldTTL{string(name), old.deadline})
	}
	if old.deadline != 0 {
		t.ttls.byName.Delete(old)
		t.ttls.byDeadline.Delete(old)
		t.size -= old.bytes()
		t.total.Sub(old.sum())
		if deadline == 0 && t.ttls.byName.Len() == 0 {
			t.ttls = nil
		}
	}
	if deadline == 0 {
		return
	}
	if t.ttls == nil {
		t.ttls = newFieldTTLs()
	}
	f := fieldTTL{string(name), deadline}
	t.ttls.byName.Set(f)
	t.ttls.byDeadline.Set(f)
	t.size += f.bytes()
	t.total.Add(f.sum())
}

func (d Dict) ttls() *fieldTTLs {
	if t, ok := d.Large.(*Fields); ok {
		return t.ttls
	}
	return nil
}

// Deadline returns when a field expires, or 0 if it has no TTL.
func (d Dict) Deadline(name []byte) int64 { return d.ttls().deadline(codec.StringOf(name)) }

// SetDeadline sets when an existing field expires; 0 removes its TTL. A TTL makes a flat hash large.
func (d Dict) SetDeadline(name []byte, deadline int64) {
	if d.Large == nil {
		if deadline == 0 {
			return
		}
		d.grow()
	}
	d.Large.(*Fields).setDeadline(name, deadline)
}

// FirstDeadline returns when the next field expires, or 0 if none has a TTL.
func (d Dict) FirstDeadline() int64 {
	if d.ttls() == nil {
		return 0
	}
	f, _ := d.ttls().byDeadline.Min()
	return f.deadline
}

// AllExpired reports whether every field has a deadline of at most now.
func (d Dict) AllExpired(now int64) bool {
	if d.ttls() == nil || d.ttls().byName.Len() < d.Len() {
		return false
	}
	last, _ := d.ttls().byDeadline.Max()
	return last.deadline <= now
}

// RemoveExpired removes the fields whose deadline is at most now, and returns their number.
func (d Dict) RemoveExpired(now int64) (n int) {
	for ; d.ttls() != nil && d.FirstDeadline() <= now; n++ {
		f, _ := d.ttls().byDeadline.Min()
		d.Remove(codec.BytesOf(f.name))
	}
	return n
}
