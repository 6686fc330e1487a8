package statemachine

import (
	"slices"

	"github.com/raftkv/raftkv/statemachine/internal/collection"
)

// OpBitCompare (destination, source...) is OpBitOp with the operators below as num.
const OpBitCompare Op = 59

// The operators of OpBitCompare. X is the first source, Y the union of the others.
const (
	BitDiff  = BitNot + 1 + iota // X and not Y
	BitDiff1                     // Y and not X
	BitAndOr                     // X and Y
	BitOne                       // set in exactly one source
)

func init() {
	register([]operation{
		{op: OpBitCompare, name: "bitop", level: 6, class: classWrite, least: 2, most: unbounded, strings: sourceKeys,
			edits: noKeys, growth: adds(longestSource), undo: undoKey, run: (*executor).bitCompare},
	})
}

func (ex *executor) bitCompare(c *Command, _ *item, dst []byte) []byte {
	if c.Num < BitDiff || c.Num > BitOne {
		return appendError(dst, errSyntax)
	}
	return ex.storeBits(c, dst, compareBits)
}

// compareBits works in blocks, so that it needs no second buffer of the size of the result.
func compareBits(op int64, out []byte, sources []collection.Content) {
	const blockBytes = 4096
	scratch := make([]byte, 2*min(len(out), blockBytes))
	for from := 0; from < len(out); from += blockBytes {
		// A short source is visited only in its own blocks.
		others := slices.DeleteFunc(sources[1:], func(v collection.Content) bool { return v.Bytes() <= int64(from) })
		sources = sources[:1+len(others)]
		x := out[from:min(from+blockBytes, len(out))]
		clear(scratch)
		y, twice := scratch[:len(x)], scratch[len(x):][:len(x)] // set in any, and in several, of the others
		for i, v := range sources {
			for at, piece := range v.Pieces(min(from, int(v.Bytes())), min(from+len(x), int(v.Bytes()))) {
				if i == 0 {
					copy(x[at-from:], piece)
					continue
				}
				for j := 0; j < len(piece) && op == BitOne; j++ {
					twice[at-from+j] |= y[at-from+j] & piece[j]
				}
				combineBits(BitOr, y[at-from:], piece)
			}
		}
		switch op {
		case BitDiff: // (x|y)^y
			combineBits(BitOr, x, y)
			combineBits(BitXor, x, y)
		case BitDiff1: // (x&y)^y
			combineBits(BitAnd, x, y)
			combineBits(BitXor, x, y)
		case BitAndOr:
			combineBits(BitAnd, x, y)
		case BitOne: // ((x^y)|twice)^twice
			combineBits(BitXor, x, y)
			combineBits(BitOr, x, twice)
			combineBits(BitXor, x, twice)
		}
	}
}
