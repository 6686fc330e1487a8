package collection

import (
	"encoding/binary"
	"slices"

	"github.com/tidwall/btree"
	"github.com/zeebo/xxh3"

	"github.com/raftkv/raftkv/statemachine/internal/codec"
)

// Dict is a map from names to values inside a collection: a hash, or a set, whose values are empty.
//
//	flat     form | name, value | name, value | ...      in the order in which they came
//	fields   a tree, by the hash of the name             from flatBytes on
//
// Names and values are in flat as uvarint length and bytes. form is a byte of the
// owner's, about what Redis would keep it as; it stays with the collection.
type Dict struct{ *Content }

// flatBytes is the size up to which each write makes a small collection anew.
const flatBytes = 2 << 10

// pair is one name with its value.
type pair struct {
	hash  uint64 // of the name
	data  string // name, then value
	named uint32 // bytes of the name
}

func newPair(name, value []byte) pair {
	both := make([]byte, len(name)+len(value))
	copy(both[copy(both, name):], value)
	return pair{xxh3.Hash(name), codec.StringOf(both), uint32(len(name))}
}

func (f *pair) name() string  { return f.data[:f.named] }
func (f *pair) value() string { return f.data[f.named:] }

func byHash(a, b pair) bool {
	return a.hash < b.hash || a.hash == b.hash && a.name() < b.name()
}

// overhead is what a field takes in a snapshot beside its bytes, about.
const FieldOverhead = 4

func (f *pair) bytes() int64 { return int64(len(f.data)) + FieldOverhead }

func (f *pair) sum() codec.Sum {
	n, v := xxh3.HashString128(f.name()), xxh3.HashString128(f.value())
	return codec.Element([8]uint64{codec.TagField, n.Hi, n.Lo, v.Hi, v.Lo})
}

// Fields is a large dict. It meets large.
type Fields struct {
	form  byte
	tree  *btree.BTreeG[pair]
	size  int64
	total codec.Sum
	ttls  *fieldTTLs

	top   uint64         // no field has a higher hash
	hint  btree.PathHint // of the last lookup: most writes look their field up first
	edits *Edits         // see Record
}

func NewFields(form byte) *Fields {
	return &Fields{form: form, tree: btree.NewBTreeGOptions(byHash, btree.Options{NoLocks: true})}
}

func (t *Fields) get(name []byte) (pair, bool) {
	return t.tree.GetHint(pair{xxh3.Hash(name), codec.StringOf(name), uint32(len(name))}, &t.hint)
}

func (t *Fields) put(f pair) (old pair, replaced bool) {
	if f.hash > t.top {
		t.top = f.hash
		old, replaced = t.tree.Load(f) // as Set, and faster for the last one
	} else {
		old, replaced = t.tree.SetHint(f, &t.hint)
	}
	if !replaced {
		t.changed(f, false)
	} else {
		t.changed(old, true)
		t.size -= old.bytes()
		t.total.Sub(old.sum())
	}
	t.size += f.bytes()
	t.total.Add(f.sum())
	return old, replaced
}

// fill adds many at once, in the order of the tree: in any other each would be looked for in memory that no cache has.
func (t *Fields) fill(all []pair) {
	if !slices.IsSortedFunc(all, comparePairs) { // DUMP writes a large hash in this order
		sortPairs(all, 56)
	}
	for _, f := range all {
		t.put(f)
	}
}

func (t *Fields) remove(name []byte) bool {
	f, ok := t.tree.DeleteHint(pair{xxh3.Hash(name), codec.StringOf(name), uint32(len(name))}, &t.hint)
	if ok {
		t.changed(f, true)
		t.size -= f.bytes()
		t.total.Sub(f.sum())
		t.setDeadline(name, 0)
	}
	return ok
}

func (t *Fields) Clone() Large {
	c := *t
	c.tree, c.ttls, c.edits = t.tree.Copy(), t.ttls.clone(), nil
	return &c
}

func (t *Fields) Count() int     { return t.tree.Len() }
func (t *Fields) Empty() bool    { return t.tree.Len() == 0 }
func (t *Fields) Bytes() int64   { return t.size }
func (t *Fields) Sum() codec.Sum { return t.with(t.total) }

func (t *Fields) with(s codec.Sum) codec.Sum {
	s.Add(formSums[t.form])
	return s
}

var formSums = func() (sums [256]codec.Sum) {
	for form := range sums {
		sums[form] = codec.Element([8]uint64{codec.TagField, uint64(form)})
	}
	return sums
}()

func (t *Fields) Recompute() codec.Sum {
	s := t.ttls.recompute()
	t.tree.Scan(func(f pair) bool {
		s.Add(f.sum())
		return true
	})
	return t.with(s)
}

// fieldsWalker encodes form and number of fields, then name and value of each, as they are in flat.
type fieldsWalker struct {
	of    *Fields
	iter  btree.IterG[pair]
	begun bool
}

func (t *Fields) Walk() Walker { return &fieldsWalker{of: t, iter: t.tree.Iter()} }

func (w *fieldsWalker) Next(dst []byte) (out, rest []byte, more bool) {
	if !w.begun {
		w.begun = true
		form := w.of.form
		if w.of.ttls != nil {
			form |= formTTL
		}
		dst = binary.AppendUvarint(append(dst, form), uint64(w.of.tree.Len()))
		return dst, nil, w.iter.First()
	}
	f := w.iter.Item()
	if w.of.ttls != nil {
		dst = binary.AppendUvarint(dst, uint64(w.of.ttls.deadline(f.name())))
	}
	dst = codec.AppendPart(dst, f.name())
	dst = binary.AppendUvarint(dst, uint64(len(f.value())))
	return dst, codec.BytesOf(f.value()), w.iter.Next()
}

// ReadFields reads what fieldsWalker wrote.
func ReadFields(r *codec.Reader) *Fields {
	form := r.Fixed(1)[0]
	t := NewFields(form &^ formTTL)
	var last pair
	n := r.Uvarint()
	if r.Err == nil && n == 0 {
		r.Fail(codec.Malformed("a collection without elements"))
	}
	for i := uint64(0); i < n && r.Err == nil; i++ {
		var deadline int64
		if form&formTTL != 0 {
			deadline = int64(r.Bounded(1<<63-1, "deadline of a field"))
		}
		name := r.Bytes(int(r.Bounded(codec.MaxValueBytes, "length of a name")))
		value := r.Bytes(int(r.Bounded(codec.MaxValueBytes, "length of a value")))
		f := newPair(name, value)
		if r.Err == nil && i > 0 && !byHash(last, f) {
			r.Fail(codec.Malformed("fields out of order"))
		}
		t.tree.Load(f)
		t.size += f.bytes()
		t.total.Add(f.sum())
		t.setDeadline(name, deadline)
		last, t.top = f, f.hash
	}
	return t
}

// Form is that of the collection; 0 if it is new.
func (d Dict) Form() byte {
	if d.Large != nil {
		return d.Large.(*Fields).form
	}
	if len(d.Flat) == 0 {
		return 0
	}
	return d.Flat[0]
}

// setForm changes it. The collection must have an element.
func (d Dict) setForm(form byte) {
	if d.Large != nil {
		d.Large.(*Fields).form = form
		return
	}
	d.Flat = slices.Clone(d.Flat)
	d.Flat[0] = form
}

// parts are the names and values of a flat one.
func (d Dict) parts() []byte { return d.Flat[min(len(d.Flat), 1):] }

// Len is the number of names.
func (d Dict) Len() int {
	if d.Large != nil {
		return d.Large.(*Fields).tree.Len()
	}
	n := 0
	for b := d.parts(); len(b) > 0; n++ {
		_, b = codec.CutPart(b)
		_, b = codec.CutPart(b)
	}
	return n
}

// find returns the value of a name, and where both lie in flat.
func (d Dict) find(name []byte) (value []byte, from, end int, ok bool) {
	if d.Large != nil {
		f, ok := d.Large.(*Fields).get(name)
		if !ok {
			return nil, 0, 0, false
		}
		return codec.BytesOf(f.value()), 0, 0, true
	}
	for b := d.parts(); len(b) > 0; {
		from = len(d.Flat) - len(b)
		n, rest := codec.CutPart(b)
		value, b = codec.CutPart(rest)
		if string(n) == string(name) {
			return value, from, len(d.Flat) - len(b), true
		}
	}
	return nil, len(d.Flat), len(d.Flat), false
}

func (d Dict) Get(name []byte) (value []byte, ok bool) {
	value, _, _, ok = d.find(name)
	return value, ok
}

// Has reports whether a name is there.
func (d Dict) Has(name []byte) bool {
	_, ok := d.Get(name)
	return ok
}

// set gives a name a value and tells whether the name is new.
func (d Dict) set(name, value []byte) bool {
	if d.Large != nil {
		_, replaced := d.Large.(*Fields).put(newPair(name, value))
		return !replaced
	}
	_, from, end, found := d.find(name)
	if len(d.Flat)-(end-from)+len(name)+len(value)+FieldOverhead > flatBytes {
		d.grow()
		return d.set(name, value)
	}
	b := make([]byte, 0, max(len(d.Flat), 1)-(end-from)+codec.UvarintLen(uint64(len(name)))+len(name)+codec.UvarintLen(uint64(len(value)))+len(value))
	if b = append(b, d.Flat[:from]...); from == 0 {
		b = append(b, 0)
	}
	b = codec.AppendPart(codec.AppendPart(b, name), value)
	d.Flat = append(b, d.Flat[end:]...)
	return !found
}

// Remove takes a name out and tells whether it was there. The last one leaves nothing.
func (d Dict) Remove(name []byte) bool {
	if d.Large != nil {
		return d.Large.(*Fields).remove(name)
	}
	_, from, end, ok := d.find(name)
	switch {
	case !ok:
	case from == 1 && end == len(d.Flat):
		d.Flat = nil
	default:
		d.Flat = slices.Concat(d.Flat[:from], d.Flat[end:])
	}
	return ok
}

// grow makes a tree of a flat one.
func (d Dict) grow() {
	t := NewFields(d.Form())
	d.Each(func(name, value []byte) bool {
		t.put(newPair(name, value))
		return true
	})
	d.Flat, d.Large = nil, t
}

// Each calls f with names and values, in no order that means anything, until f says false.
// They are part of the state: immutable, and to be kept only as long as it stays as it is.
func (d Dict) Each(f func(name, value []byte) bool) {
	if d.Large != nil {
		d.Large.(*Fields).tree.Scan(func(x pair) bool { return f(codec.BytesOf(x.name()), codec.BytesOf(x.value())) })
		return
	}
	for b, more := d.parts(), true; len(b) > 0 && more; {
		var name, value []byte
		name, b = codec.CutPart(b)
		value, b = codec.CutPart(b)
		more = f(name, value)
	}
}

// At is the i-th name with its value.
func (d Dict) At(i int) (name, value []byte) {
	if d.Large != nil {
		f, _ := d.Large.(*Fields).tree.GetAt(i)
		return codec.BytesOf(f.name()), codec.BytesOf(f.value())
	}
	d.Each(func(n, v []byte) bool {
		name, value = n, v
		i--
		return i >= 0
	})
	return name, value
}

// ScanBytes is the size at which a page of a scan ends early.
const ScanBytes = 1 << 20

// Cursors of HSCAN and its like are the upper bits of a name's hash: they need no memory, any
// node goes on with them, and what is there during the whole scan comes exactly once. They
// are small enough for clients that hold numbers as doubles.
const placeShift = 12

// Scan calls f with the elements from a cursor on, about count of them, and returns the next
// cursor; 0 is the end. A flat one comes at once.
func (d Dict) Scan(cursor uint64, count int, f func(name, value []byte)) (next uint64) {
	if d.Large == nil {
		if cursor == 0 {
			d.Each(func(name, value []byte) bool { f(name, value); return true })
		}
		return 0
	}
	last, size := uint64(0), 0
	d.Large.(*Fields).tree.Ascend(pair{hash: cursor << placeShift}, func(x pair) bool {
		at := x.hash >> placeShift
		if (count <= 0 || size >= ScanBytes) && at != last {
			next = at
			return false
		}
		f(codec.BytesOf(x.name()), codec.BytesOf(x.value()))
		last, count, size = at, count-1, size+len(x.data)
		return true
	})
	return next
}

// sound tells whether the bytes of a flat one are names with values.
func (d Dict) sound() bool {
	if len(d.Flat) < 2 {
		return false
	}
	for b := d.parts(); len(b) > 0; {
		for range 2 {
			p, rest := codec.CutPart(b)
			if p == nil {
				return false
			}
			b = rest
		}
	}
	return true
}

// What Redis keeps as a listpack: so many fields of so many bytes at most. Beyond, it stays a hashtable.
const (
	packedFields = 512
	PackedBytes  = 64

	FormPacked = 0
	formTable  = 1
)

// Fill sets fields and tells how many of them are new.
func (d Dict) Fill(pairs [][]byte) (added int64) {
	if d.build(pairs) {
		return int64(len(pairs) / 2)
	}
	form := d.Form()
	for i := 0; i < len(pairs); i += 2 {
		if d.set(pairs[i], pairs[i+1]) {
			added++
		}
		if len(pairs[i]) > PackedBytes || len(pairs[i+1]) > PackedBytes {
			form = formTable
		}
	}
	if form == FormPacked && added > 0 && d.Len() > packedFields {
		form = formTable
	}
	if form != d.Form() {
		d.setForm(form)
	}
	return added
}
