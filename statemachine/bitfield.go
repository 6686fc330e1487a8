package statemachine

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/raftkv/raftkv/statemachine/internal/collection"
	"github.com/raftkv/raftkv/statemachine/internal/store"
)

// FieldOp is what a Field does.
type FieldOp uint8

// The operations on a field.
const (
	FieldGet FieldOp = iota
	FieldSet
	FieldIncr
)

// Overflow is what becomes of a number that its field can't hold.
type Overflow uint8

// The ways to overflow, Redis's.
const (
	OverflowWrap Overflow = iota
	OverflowSat
	OverflowFail
)

// Field is one operation of BITFIELD on an integer inside a value.
type Field struct {
	Op       FieldOp
	Signed   bool
	Bits     uint8 // 1 to 64, at most 63 if unsigned
	Overflow Overflow
	Offset   int64 // in bits
	Value    int64 // to set or add
}

const fieldBytes = 20

// AppendField appends the encoding of f: an argument of OpBitField and OpReadField.
func AppendField(dst []byte, f Field) []byte {
	signed := byte(0)
	if f.Signed {
		signed = 1
	}
	dst = append(slices.Grow(dst, fieldBytes), byte(f.Op), signed, f.Bits, byte(f.Overflow))
	dst = binary.BigEndian.AppendUint64(dst, uint64(f.Offset))
	return binary.BigEndian.AppendUint64(dst, uint64(f.Value))
}

func decodeField(b []byte) (f Field, ok bool) {
	if len(b) != fieldBytes {
		return f, false
	}
	f = Field{FieldOp(b[0]), b[1] == 1, b[2], Overflow(b[3]), int64(binary.BigEndian.Uint64(b[4:])), int64(binary.BigEndian.Uint64(b[12:]))}
	most := uint8(63)
	if f.Signed {
		most = 64
	}
	ok = f.Op <= FieldIncr && b[1] <= 1 && f.Bits >= 1 && f.Bits <= most && f.Overflow <= OverflowFail &&
		f.Offset >= 0 && f.Offset <= maxBit-int64(f.Bits)
	return f, ok
}

const errField = "ERR malformed field of 'bitfield' command"

// readField answers the fields of a value.
func (ex *executor) readField(c *Command, it *item, dst []byte) []byte {
	start, value := len(dst), it.Content()
	dst = appendArray(dst, len(c.Args)-1)
	for _, b := range c.Args[1:] {
		f, ok := decodeField(b)
		if !ok || f.Op != FieldGet {
			return appendError(dst[:start], errField)
		}
		dst = appendInt(dst, f.get(value))
	}
	return dst
}

// bitField reads and writes fields, one after the other, and answers an array.
func (ex *executor) bitField(c *Command, _ *item, dst []byte) []byte {
	key, size := c.Args[0], 0
	for _, b := range c.Args[1:] {
		f, ok := decodeField(b)
		if !ok {
			return appendError(dst, errField)
		}
		if f.Op != FieldGet {
			size = max(size, f.bytes().End)
		}
	}
	it := ex.st.FindForWrite(key)
	if size == 0 {
		return ex.readField(c, it, dst)
	}
	if dst, bad := ex.cannotGrow(it, key, size, dst); bad {
		return dst
	}
	value := it.Content()
	if int64(size) > it.Size() {
		value = value.Patched(size, nil)
	}
	dst = appendArray(dst, len(c.Args)-1)
	var changed []store.ByteRange
	for _, b := range c.Args[1:] {
		f, _ := decodeField(b)
		old := f.get(value)
		if f.Op == FieldGet {
			dst = appendInt(dst, old)
			continue
		}
		answer := old
		var written int64
		var over bool
		if f.Op == FieldSet {
			written, over = f.fit(f.Value, 0)
		} else {
			written, over = f.fit(old, f.Value)
			answer = written
		}
		if over && f.Overflow == OverflowFail {
			dst = appendNil(dst)
			continue
		}
		value, changed = f.put(value, written), append(changed, f.bytes())
		dst = appendInt(dst, answer)
	}
	// Redis makes the value longer even if every field then failed.
	if len(changed) > 0 || value.Bytes() > it.Size() {
		ex.st.Overwrite(it, key, value, "setbit", changed...)
	}
	return dst
}

// bytes returns the bytes that hold the field.
func (f Field) bytes() store.ByteRange {
	return store.ByteRange{From: int(f.Offset >> 3), End: int((f.Offset + int64(f.Bits) + 7) >> 3)}
}

// get reads the field; behind the end of the value all bits are 0.
func (f Field) get(value collection.Content) int64 {
	r := f.bytes()
	window, v := value.Slice(r.From, r.End), uint64(0)
	for i := range int64(f.Bits) {
		v = v<<1 | uint64(bitAt(window, f.Offset&7+i))
	}
	if f.Signed && f.Bits < 64 && v>>(f.Bits-1) == 1 {
		v |= math.MaxUint64 << f.Bits
	}
	return int64(v)
}

// bitAt is a bit of the value; behind its end all are 0.
func bitAt(value []byte, offset int64) int64 {
	if offset>>3 >= int64(len(value)) {
		return 0
	}
	return int64(value[offset>>3] >> (7 - offset&7) & 1)
}

// put returns the value with the low bits of v in the field.
func (f Field) put(value collection.Content, v int64) collection.Content {
	var window [9]byte
	r := f.bytes()
	copy(window[:], value.Slice(r.From, r.End))
	for i := range int64(f.Bits) {
		at := f.Offset&7 + i
		mask := byte(1) << (7 - at&7)
		window[at>>3] &^= mask
		if uint64(v)>>(int64(f.Bits)-1-i)&1 == 1 {
			window[at>>3] |= mask
		}
	}
	return value.Patched(r.From, window[:r.End-r.From])
}

// fit adds and makes the sum fit into the field as Overflow says. over tells that
// it did not fit as it was.
func (f Field) fit(v, add int64) (sum int64, over bool) {
	sum = v + add
	if f.Signed {
		top := int64(math.MaxInt64)
		if f.Bits < 64 {
			top = 1<<(f.Bits-1) - 1
		}
		low := -top - 1
		switch {
		// Both parts may lie outside the field already, so sum alone doesn't tell.
		case v > top || add > 0 && (sum < v || sum > top):
			over = true
			if f.Overflow == OverflowSat {
				return top, true
			}
		case v < low || add < 0 && (sum > v || sum < low):
			over = true
			if f.Overflow == OverflowSat {
				return low, true
			}
		}
		if over && f.Bits < 64 {
			sum = sum << (64 - f.Bits) >> (64 - f.Bits) // wrapped, with the sign
		}
		return sum, over
	}
	// Redis takes the number to set for unsigned: a negative one is far too large.
	top := uint64(1)<<f.Bits - 1
	switch u := uint64(v); {
	case u > top || add > 0 && uint64(add) > top-u:
		over = true
		if f.Overflow == OverflowSat {
			return int64(top), true
		}
	case add < 0 && uint64(-(add+1)) >= u:
		over = true
		if f.Overflow == OverflowSat {
			return 0, true
		}
	}
	if over {
		sum = int64(uint64(sum) & top)
	}
	return sum, over
}

func bitFieldGrowth(s *state, c *Command) (n int64) {
	for _, b := range c.Args[1:] {
		if f, ok := decodeField(b); ok && f.Op != FieldGet {
			n = max(n, extension(s, c.Args[0], f.Offset/8))
		}
	}
	return n
}
