package rdb

import (
	"encoding/binary"
	"fmt"
	"io"
	"strconv"
)

const (
	blockBytes = 256 << 10 // read from a file at a time
	maxString  = 1 << 30   // twice Redis's default limit; a greater length is taken for damage
)

// input reads the primitives of the format. After the first error it returns zeros.
// Returned slices stay valid, because a buffer is never reused.
type input struct {
	src   io.Reader // nil if buf is the whole input
	buf   []byte
	pos   int
	base  int64  // offset of buf in the input
	sum   uint64 // checksum of the bytes before buf
	limit int    // longest decompressed string
	err   error
}

func (in *input) fail(err error) {
	if in.err == nil {
		in.err = err
	}
}

func (in *input) damaged(format string, args ...any) {
	if in.err == nil {
		in.err = fmt.Errorf("%w: %s", ErrDamaged, fmt.Sprintf(format, args...))
	}
}

// has reports whether n more bytes exist, and buffers them.
func (in *input) has(n int) bool {
	for in.err == nil && in.src != nil && len(in.buf)-in.pos < n {
		rest := in.buf[in.pos:]
		in.sum = checksum(in.sum, in.buf[:in.pos])
		in.base += int64(in.pos)
		next := make([]byte, max(blockBytes, min(n, 4*len(rest))))
		got, err := io.ReadFull(in.src, next[copy(next, rest):])
		in.buf, in.pos = next[:len(rest)+got], 0
		if err == io.EOF || err == io.ErrUnexpectedEOF {
			in.src = nil
		} else {
			in.err = err
		}
	}
	return in.err == nil && len(in.buf)-in.pos >= n
}

func (in *input) take(n uint64) []byte {
	if n > maxString {
		in.damaged("a string of %d bytes", n)
	}
	if !in.has(int(n)) {
		in.damaged("truncated")
		return nil
	}
	from := in.pos
	in.pos += int(n)
	return in.buf[from:in.pos:in.pos]
}

// little reads an unsigned little-endian integer of n bytes.
func (in *input) little(n uint64) uint64 {
	var b [8]byte
	copy(b[:], in.take(n))
	return binary.LittleEndian.Uint64(b[:])
}

// big reads an unsigned big-endian integer of n bytes.
func (in *input) big(n uint64) uint64 {
	var b [8]byte
	copy(b[8-n:], in.take(n))
	return binary.BigEndian.Uint64(b[:])
}

// signed reads a signed little-endian integer of n bytes.
func (in *input) signed(n uint64) int64 { return int64(in.little(n)<<(64-8*n)) >> (64 - 8*n) }

func (in *input) byte() uint64 { return in.little(1) }

func (in *input) length() uint64 { return in.lengthFrom(in.byte()) }

func (in *input) lengthFrom(first uint64) uint64 {
	switch {
	case first < 0x40:
		return first
	case first < 0x80:
		return first&0x3f<<8 | in.byte()
	case first == 0x80:
		return in.big(4)
	case first == 0x81:
		return in.big(8)
	}
	in.damaged("length prefix %#x", first)
	return 0
}

func (in *input) skipLengths(n uint64) { in.repeat(n, func() { in.length() }) }

// repeat calls f n times, or until an error. f must consume input.
func (in *input) repeat(n uint64, f func()) {
	for ; n > 0 && in.err == nil; n-- {
		f()
	}
}

// each reads a count and calls f that often.
func (in *input) each(f func()) { in.repeat(in.length(), f) }

func (in *input) string() []byte {
	// Most strings are short and already buffered.
	if b := in.buf[in.pos:]; in.err == nil && len(b) > 0x40 && b[0] < 0x40 {
		end := 1 + int(b[0])
		in.pos += end
		return b[1:end:end]
	}
	switch first := in.byte(); first {
	case 0xc0, 0xc1, 0xc2:
		return decimal(in.signed(1 << (first & 3)))
	case 0xc3:
		stored, size := in.length(), in.length()
		return in.expand(in.take(stored), size)
	default:
		return in.take(in.lengthFrom(first))
	}
}

// expand decompresses LZF data.
func (in *input) expand(data []byte, size uint64) []byte {
	const maxRatio = 88 // a reference of 3 bytes yields at most 264
	if size > maxRatio*uint64(len(data)) {
		in.damaged("%d compressed bytes cannot hold %d", len(data), size)
	} else if size > uint64(in.limit) {
		in.fail(ErrTooLarge)
	}
	if in.err != nil {
		return nil
	}
	out := make([]byte, 0, size)
	z := input{buf: data}
	for z.has(1) && uint64(len(out)) <= size {
		control := z.byte()
		n := int(control >> 5)
		if n == 0 {
			out = append(out, z.take(control+1)...)
			continue
		}
		if n == 7 {
			n += int(z.byte())
		}
		from := len(out) - 1 - int(control&0x1f<<8|z.byte())
		if from < 0 {
			z.damaged("reference before the start")
			break
		}
		for end := len(out) + n + 2; len(out) < end; { // the ranges may overlap
			out = append(out, out[from:min(len(out), from+end-len(out))]...)
		}
	}
	if z.err != nil || uint64(len(out)) != size {
		in.damaged("invalid LZF data")
	}
	return out
}

func decimal(n int64) []byte { return strconv.AppendInt(nil, n, 10) }

// integer parses an element of a listpack.
func (in *input) integer(b []byte) int64 {
	n, err := strconv.ParseInt(string(b), 10, 64)
	if err != nil {
		in.damaged("%.20q is not an integer", b)
	}
	return n
}
