package statemachine

import (
	"github.com/raftkv/raftkv/statemachine/internal/codec"
)

// Elements are drawn by a seed that the command carries, so that all nodes draw alike.

// Draw gives a command that draws something its seed, and does nothing to others. A server that may
// have to send a command again takes the same one: another would be another request.
func (c *Command) Draw(seed uint64) {
	switch o := c.Op.info(); {
	case o.has(seedInNum):
		c.Num = int64(seed)
	case o.has(seedInSeq):
		c.Seq = seed
	}
}

// lot is a collection of names, each with a value, from which some can be drawn.
type lot interface {
	Len() int
	Bytes() int64
	At(i int) (name, value []byte)
	Each(f func(name, value []byte) bool)
	// Scan is that of dict.
	Scan(cursor uint64, count int, f func(name, value []byte)) (next uint64)
}

// draw calls f with names and values that it draws, see places.
func draw(l lot, seed *codec.Rand, count int64, f func(name, value []byte)) {
	n := l.Len()
	if count >= int64(n) {
		l.Each(func(name, value []byte) bool { f(name, value); return true })
		return
	}
	if max(count, -count) < int64(n/8) || n > maxListed {
		seed.Indexes(n, count, func(i int) { f(l.At(i)) })
		return
	}
	all := make([][2][]byte, 0, n) // most of them, or few anyway
	l.Each(func(name, value []byte) bool { all = append(all, [2][]byte{name, value}); return true })
	seed.Indexes(n, count, func(i int) { f(all[i][0], all[i][1]) })
}

// maxDrawn bounds how many elements are drawn of a few: a small request could ask for gigabytes.
const maxDrawn = 1 << 20

// random answers names, with FlagValues each followed by its value: count different ones, or, if it is below
// 0, as many of all. Seq is the seed.
func (ex *executor) random(c *Command, l lot, dst []byte) []byte {
	n := l.Len()
	count := c.Num
	if count >= 0 {
		count = min(count, int64(n))
	}
	if count < -maxDrawn {
		return ex.refuse(dst, "ERR at most %d elements can be drawn with repetitions", maxDrawn)
	}
	// Bounded first, so that the product can't overflow.
	if wanted := max(count, -count); wanted < 0 || wanted > int64(ex.maxReply()) || n > 0 && (l.Bytes()/int64(n)+1)*wanted > int64(ex.maxReply()) {
		return ex.refuse(dst, "ERR so many elements are more than %d bytes", ex.maxReply())
	}
	if n == 0 {
		count = 0
	}
	each := 1
	if c.Flags&FlagValues != 0 {
		each = 2
	}
	dst = appendArray(dst, each*int(max(count, -count)))
	if drawn := int(max(count, -count)); likelyLarge(drawn, n, l.Bytes()) && (each == 2 || c.Op.info().key != hashKey) {
		dst = reserve(dst, (l.Bytes()/int64(n)+elementHead)*int64(drawn))
	}
	seed := codec.Rand(c.Seq)
	draw(l, &seed, count, func(name, value []byte) {
		if dst = appendBytes(dst, name); each == 2 {
			dst = appendBytes(dst, value)
		}
	})
	return dst
}
