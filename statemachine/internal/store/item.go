package store

import (
	"bytes"
	"math/bits"
	"unsafe"

	"github.com/raftkv/raftkv/statemachine/internal/collection"
	"github.com/raftkv/raftkv/statemachine/internal/stream"
)

// Item is one key. There may be a hundred million, so it has no slice and no string:
//
//	data | valueLen | keyLen | version | deadline | the key's bytes      up to 96 of them
//	data | valueLen | keyLen | version | deadline | a string             above, keyFar
//
// data is a box if valueLarge is set.
//
// With a key of up to 16 bytes it takes 48 bytes.
type Item struct {
	data     *byte // of the value; nil if it is empty
	valueLen uint32
	keyLen   uint32 // and the bits below
	version  uint64 // index of the entry that changed it last
	deadline int64  // in milliseconds of log time; 0 is none
}

// Bits of keyLen above the length of any key.
const (
	keyFar     = 1 << 31 // the key is in a string of its own
	valueRoom  = 1 << 30 // the value has room behind it, up to roomFor its length
	valueLarge = 1 << 28 // the value is a large collection or a collection.LongString
	kindShift  = 25      // the kind of the value, 3 bits
	keyBits    = keyFar | valueRoom | valueLarge | 7<<kindShift
)

// NewItem makes an item with its own copy of the key.
func NewItem(key []byte) *Item {
	var it *Item
	switch n := len(key); {
	case n == 0:
		return new(Item) // nothing lies behind it
	case n <= 16:
		it = &new(struct {
			Item
			room [16]byte
		}).Item
	case n <= 32:
		it = &new(struct {
			Item
			room [32]byte
		}).Item
	case n <= 48:
		it = &new(struct {
			Item
			room [48]byte
		}).Item
	case n <= 64:
		it = &new(struct {
			Item
			room [64]byte
		}).Item
	case n <= 96:
		it = &new(struct {
			Item
			room [96]byte
		}).Item
	default:
		far := &farItem{key: string(key)}
		far.keyLen = uint32(n) | keyFar
		return &far.Item
	}
	it.keyLen = uint32(len(key))
	copy(unsafe.Slice(it.room(), len(key)), key)
	return it
}

// farItem is an item with a key that is too long to lie behind it.
type farItem struct {
	Item
	key string
}

// room is where the bytes of a short key begin. NewItem alone writes there.
func (it *Item) room() *byte { return (*byte)(unsafe.Add(unsafe.Pointer(it), unsafe.Sizeof(*it))) }

// Key returns the key. The string keeps the whole item alive.
func (it *Item) Key() string {
	switch {
	case it.keyLen&keyFar != 0:
		return (*farItem)(unsafe.Pointer(it)).key
	case it.keyLen&^keyBits == 0:
		return "" // nothing lies behind it
	}
	return unsafe.String(it.room(), it.keyLen&^keyBits)
}

// Value returns a string, which must not be changed. It is never nil; a nil item has an empty value.
// It copies a paged string: to read a part, use Content.
func (it *Item) Value() []byte {
	switch {
	case it.Long() != nil:
		return it.Content().Slice(0, int(it.Size()))
	case it == nil || it.valueLen == 0:
		return []byte{}
	}
	return unsafe.Slice(it.data, it.valueLen)
}

// Paged reports whether the item holds a string in pages.
func (it *Item) Paged() bool {
	l := it.Long()
	return l != nil && l.Paged()
}

// Long returns the item's LongString, or nil.
func (it *Item) Long() *collection.LongString {
	if it == nil || it.keyLen&valueLarge == 0 {
		return nil
	}
	l, _ := (*box)(unsafe.Pointer(it.data)).Large.(*collection.LongString)
	return l
}

// setValue replaces the value with a string without spare capacity. The item takes ownership of it.
func (it *Item) setValue(value []byte) {
	it.keyLen &^= keyBits &^ keyFar
	it.valueLen = uint32(len(value))
	if it.data = nil; len(value) > 0 {
		it.data = unsafe.SliceData(value)
	}
}

// extend appends to the value, in its spare capacity or in a larger copy.
func (it *Item) extend(added []byte) {
	old := it.Value()
	size := len(old) + len(added)
	if it.keyLen&valueRoom == 0 || size > roomFor(len(old)) {
		larger := make([]byte, size, roomFor(size))
		copy(larger, old)
		copy(larger[len(old):], added)
		it.setValue(larger)
		it.keyLen |= valueRoom
		return
	}
	copy(unsafe.Slice(it.data, size)[len(old):], added)
	it.valueLen = uint32(size)
}

// roomFor returns the capacity of a value that APPEND made this long: the next of four steps between
// powers of two. The item need not store it, because it is the same for all lengths that fit.
func roomFor(size int) int {
	unit := 1 << max(bits.Len(uint(size))-3, 3)
	return (size + unit - 1) / unit * unit
}

// Record is a copy of a key that later changes do not affect.
type Record struct {
	Key string
	collection.Content
	Version  uint64
	Deadline int64
}

// Record copies the item. A large collection is copied on write.
func (it *Item) Record() Record {
	return Record{it.Key(), it.Content().Clone(), it.version, it.deadline}
}

// box holds the interface value that the item of a large collection points to.
type box struct{ collection.Large }

// Kind returns the type of the value.
func (it *Item) Kind() collection.Kind { return collection.Kind(it.keyLen >> kindShift & 7) }

// Content returns the value for reading. A nil item has an empty string.
func (it *Item) Content() collection.Content {
	if it == nil {
		return collection.Content{}
	}
	c := collection.Content{Kind: it.Kind()}
	if it.keyLen&valueLarge != 0 {
		c.Large = (*box)(unsafe.Pointer(it.data)).Large
	} else {
		c.Flat = unsafe.Slice(it.data, it.valueLen)
	}
	return c
}

// setContent replaces the value. The item takes ownership of c.
func (it *Item) setContent(c collection.Content) {
	it.setValue(c.Flat)
	it.keyLen |= uint32(c.Kind) << kindShift
	if c.Large != nil {
		it.data = (*byte)(unsafe.Pointer(&box{c.Large}))
		it.keyLen |= valueLarge
	}
}

// Size returns the length of a string, or about the bytes of a collection. It is 0 for a nil item.
func (it *Item) Size() int64 {
	if it == nil {
		return 0
	}
	if it.keyLen&valueLarge != 0 {
		return (*box)(unsafe.Pointer(it.data)).Bytes()
	}
	return int64(it.valueLen)
}

// Dict returns a hash, set or sorted set for reading. It is empty for a nil item.
func (it *Item) Dict() collection.Dict {
	c := it.dictContent()
	return collection.Dict{Content: &c}
}

// dictContent keeps Dict small enough to be inlined, so that the content stays on the stack.
//
//go:noinline
func (it *Item) dictContent() collection.Content {
	c := it.Content()
	if r, ok := c.Large.(*collection.Ranked); ok {
		c.Large = &r.Fields // of a sorted set, names and scores
	}
	return c
}

// List returns a list for reading. It is empty for a nil item.
func (it *Item) List() collection.List {
	if it == nil {
		return collection.List{Content: new(collection.Content)}
	}
	c := it.Content()
	return collection.List{Content: &c}
}

// Set returns a set for reading. It is empty for a nil item.
func (it *Item) Set() collection.Set { return collection.Set{Content: it.Dict().Content} }

// Stream returns a stream for reading.
func (it *Item) Stream() *stream.Stream { return it.Content().Large.(*stream.Stream) }

// Equals reports whether a string item has this value.
func (it *Item) Equals(value []byte) bool {
	return it.Size() == int64(len(value)) && bytes.Equal(it.Value(), value)
}

// ZSet returns a sorted set for reading. It is empty for a nil item.
func (it *Item) ZSet() collection.ZSet {
	if it == nil {
		return collection.ZSet{}
	}
	c := it.Content()
	return c.ZSet()
}

// Version returns the index of the entry that last changed the item. Clients see Keyspace.VersionOf.
func (it *Item) Version() uint64 { return it.version }

// Deadline returns the expiry in milliseconds of log time, or 0.
func (it *Item) Deadline() int64 { return it.deadline }
