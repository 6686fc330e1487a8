package statemachine

import (
	"bytes"
	"encoding/binary"
	"math"
	"math/bits"

	"github.com/raftkv/raftkv/statemachine/internal/codec"
	"github.com/raftkv/raftkv/statemachine/internal/collection"
	"github.com/raftkv/raftkv/statemachine/internal/store"
)

// Bits are counted from the most significant one of the first byte, as in Redis.

// maxBit is the first offset that no value can reach.
const maxBit = codec.MaxValueBytes * 8

func init() {
	register([]operation{
		{op: OpSetBit, name: "setbit", level: 1, class: classWrite, flags: FlagOne, least: 1, most: 1, strings: firstKey,
			edits: firstKey, growth: extends(bitOffset), undo: undoArguments, run: (*executor).setBit},
		{op: OpBitOp, name: "bitop", level: 1, class: classWrite, least: 2, most: unbounded, strings: sourceKeys,
			edits: noKeys, growth: adds(longestSource), undo: undoKey, run: (*executor).bitOp},
		{op: OpBitField, name: "bitfield", level: 1, class: classWrite, least: 1, most: unbounded, strings: firstKey,
			edits: firstKey, growth: adds(bitFieldGrowth), undo: undoArguments, run: (*executor).bitField},
		{op: OpGetBit, name: "getbit", level: 1, class: classRead, least: 1, most: 1, key: stringKey, run: (*executor).getBit},
		{op: OpBitCount, name: "bitcount", level: 1, class: classRead, flags: FlagFrom | FlagBits, least: 1, most: 1, key: stringKey,
			traits: searchesBytes, run: (*executor).bitCount},
		{op: OpBitPos, name: "bitpos", level: 1, class: classRead, flags: FlagOne | FlagFrom | FlagTo | FlagBits, least: 1, most: 1, key: stringKey,
			traits: searchesBytes, run: (*executor).bitPos},
		{op: OpReadField, name: "bitfield_ro", level: 1, class: classRead, least: 1, most: unbounded, key: stringKey, run: (*executor).readField},
	})
}

func (ex *executor) getBit(c *Command, it *item, dst []byte) []byte {
	if c.Num < 0 || c.Num >= maxBit {
		return appendInt(dst, 0)
	}
	return appendInt(dst, Field{Bits: 1, Offset: c.Num}.get(it.Content()))
}

// setBit sets a bit and answers what it was.
func (ex *executor) setBit(c *Command, _ *item, dst []byte) []byte {
	if c.Num < 0 || c.Num >= maxBit {
		return appendError(dst, "ERR bit offset is not an integer or out of range")
	}
	it := ex.st.FindForWrite(c.Args[0])
	f := Field{Bits: 1, Offset: c.Num}
	if dst, bad := ex.cannotGrow(it, c.Args[0], f.bytes().End, dst); bad {
		return dst
	}
	was, bit := f.get(it.Content()), int64(0)
	if c.Flags&FlagOne != 0 {
		bit = 1
	}
	ex.st.Overwrite(it, c.Args[0], f.put(it.Content(), bit), "setbit", f.bytes())
	return appendInt(dst, was)
}

// bitSpan is the range of bits that a command asks for in a value of n bytes, half-open.
func bitSpan(c *Command, n int64, to bool) (from, end int64) {
	start, stop := int64(0), int64(-1)
	if c.Flags&FlagFrom != 0 {
		start = c.Num
	}
	if to {
		stop = int64(c.Seq)
	}
	if c.Flags&FlagBits != 0 {
		return clamp(start, stop, 8*n)
	}
	from, end = clamp(start, stop, n)
	return 8 * from, 8 * end
}

func (ex *executor) bitCount(c *Command, it *item, dst []byte) []byte {
	from, end := bitSpan(c, it.Size(), c.Flags&FlagFrom != 0)
	if from >= end || c.Num < 0 && int64(c.Seq) < 0 && c.Num > int64(c.Seq) { // as GETRANGE, and unlike BITPOS
		return appendInt(dst, 0)
	}
	value, n := it.Content(), int64(0)
	for _, piece := range value.Pieces(int(from>>3), int((end+7)>>3)) {
		n += countOnes(piece)
	}
	ex.st.Charge((end - from) / 8)
	// The bits of the first and the last byte that are outside.
	for _, f := range []Field{{Offset: from &^ 7, Bits: uint8(from & 7)}, {Offset: end, Bits: uint8(-end & 7)}} {
		n -= int64(bits.OnesCount8(uint8(f.get(value))))
	}
	return appendInt(dst, n)
}

func countOnes(b []byte) (n int64) {
	for ; len(b) >= 8; b = b[8:] {
		n += int64(bits.OnesCount64(binary.NativeEndian.Uint64(b)))
	}
	for _, x := range b {
		n += int64(bits.OnesCount8(x))
	}
	return n
}

// bitPos answers the offset of the first bit that is as asked for, or -1. A missing key, and a
// value if no end was given, go on with zeros.
func (ex *executor) bitPos(c *Command, it *item, dst []byte) []byte {
	one := c.Flags&FlagOne != 0
	from, end := bitSpan(c, it.Size(), c.Flags&FlagTo != 0)
	if from >= end && it != nil {
		return appendInt(dst, -1)
	}
	pos := firstBit(it.Content(), from, end, one)
	ex.st.Charge((pos - from) / 8)
	if pos == end && (one || it != nil && c.Flags&FlagTo != 0) {
		pos = -1
	}
	return appendInt(dst, pos)
}

var pageOfOnes = bytes.Repeat([]byte{0xff}, collection.PageBytes)

// firstBit returns the offset of the first one, or zero, in a range of bits, or end.
func firstBit(value collection.Content, from, end int64, one bool) int64 {
	skip, page := uint64(math.MaxUint64), pageOfOnes
	if one {
		skip, page = 0, collection.ZeroPage()
	}
	mask := byte(0xff) >> (from & 7) // of the first byte
	for at, piece := range value.Pieces(int(from>>3), int((end+7)>>3)) {
		rest := piece
		for ; bytes.HasPrefix(rest, page); mask = 0xff {
			rest = rest[len(page):]
		}
		for ; len(rest) > 0; mask = 0xff {
			if b := (rest[0] ^ byte(skip)) & mask; b != 0 {
				return min(8*int64(at+len(piece)-len(rest))+int64(bits.LeadingZeros8(b)), end)
			}
			for rest = rest[1:]; len(rest) >= 8 && binary.NativeEndian.Uint64(rest) == skip; {
				rest = rest[8:]
			}
		}
	}
	return end
}

// The operations of OpBitOp.
const (
	BitAnd = 1 + iota
	BitOr
	BitXor
	BitNot
)

// bitOp stores a combination of values; shorter ones go on with zeros. An empty
// result removes the destination.
func (ex *executor) bitOp(c *Command, _ *item, dst []byte) []byte {
	if c.Num < BitAnd || c.Num > BitNot {
		return appendError(dst, errSyntax)
	}
	if c.Num == BitNot && len(c.Args) != 2 {
		return appendError(dst, "ERR BITOP NOT must be called with a single source key.")
	}
	return ex.storeBits(c, dst, foldBits)
}

func foldBits(op int64, out []byte, sources []collection.Content) {
	shortest := int64(len(out))
	for i, v := range sources {
		for at, piece := range v.Pieces(0, int(v.Bytes())) {
			if i == 0 && op != BitNot {
				copy(out[at:], piece)
			} else {
				combineBits(op, out[at:], piece)
			}
		}
		shortest = min(shortest, v.Bytes())
	}
	if op == BitAnd {
		clear(out[shortest:])
	}
}

// storeBits stores what combine writes into out, which is zero and as long as the longest source.
func (ex *executor) storeBits(c *Command, dst []byte, combine func(op int64, out []byte, sources []collection.Content)) []byte {
	s, key := ex.st, c.Args[0]
	var sources []collection.Content
	var repeated []*item
	size, repeats := 0, map[*item]int{}
	for _, k := range c.Args[1:] {
		var v collection.Content
		if it, live := s.Find(k); live {
			v = it.Content()
			s.Charge(v.Bytes())
			if repeats[it]++; repeats[it] == 3 {
				repeated = append(repeated, it)
			}
			if repeats[it] > 2 {
				continue
			}
		}
		sources = append(sources, v)
		size = max(size, int(v.Bytes()))
	}
	// No operator tells four copies of a source from two, or five from three. That bounds the work by the size of the data.
	for _, it := range repeated {
		if repeats[it]%2 == 1 {
			sources = append(sources, it.Content())
		}
	}
	it := s.FindForWrite(key)
	if size == 0 {
		if it != nil {
			s.Remove(it, "del", store.OfAny)
		}
		return appendInt(dst, 0)
	}
	if it == nil {
		if dst, bad := ex.tooLarge(key, 0, dst); bad {
			return dst
		}
	}
	out := make([]byte, size)
	combine(c.Num, out, sources)
	s.SetString(it, key, out, 0, "set")
	return appendInt(dst, int64(size))
}

// combineBits applies an operation of OpBitOp to out and in, which is not longer.
func combineBits(op int64, out, in []byte) {
	// All four are sums of the terms a, b, a&b and 1, which the masks select.
	var linear, product, constant uint64
	switch op {
	case BitAnd:
		product = math.MaxUint64
	case BitOr:
		linear, product = math.MaxUint64, math.MaxUint64
	case BitXor:
		linear = math.MaxUint64
	case BitNot: // out is zero
		linear, constant = math.MaxUint64, math.MaxUint64
	}
	f := func(a, b uint64) uint64 { return (a^b)&linear ^ a&b&product ^ constant }
	for ; len(in) >= 8 && len(out) >= 8; out, in = out[8:], in[8:] {
		binary.NativeEndian.PutUint64(out, f(binary.NativeEndian.Uint64(out), binary.NativeEndian.Uint64(in)))
	}
	for i, b := range in {
		out[i] = byte(f(uint64(out[i]), uint64(b)))
	}
}
