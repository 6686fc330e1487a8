package statemachine

import (
	"encoding/binary"
	"fmt"
	"slices"
)

// ResultKind is the first byte of an encoded result. The numbers are in snapshots
// (kept session results) and on the wire (forwarded requests).
type ResultKind uint8

// The kinds of results.
const (
	ResultNil    ResultKind = 1 // nothing there, or a condition not met
	ResultOK     ResultKind = 2 // done, nothing to tell
	ResultInt    ResultKind = 3
	ResultBytes  ResultKind = 4
	ResultArray  ResultKind = 5
	ResultError  ResultKind = 6 // Bytes is a Redis error: PREFIX, blank, text
	ResultStatus ResultKind = 7 // Bytes is a Redis simple string
)

// Result is what a command answers. The protocols of the servers are made from it.
type Result struct {
	Kind  ResultKind
	Int   int64
	Bytes []byte
	Array []Result
}

// AppendResult appends the encoding of r to dst.
func AppendResult(dst []byte, r Result) []byte {
	dst = append(dst, byte(r.Kind))
	switch r.Kind {
	case ResultInt:
		dst = binary.AppendVarint(dst, r.Int)
	case ResultBytes, ResultError, ResultStatus:
		dst = binary.AppendUvarint(dst, uint64(len(r.Bytes)))
		dst = append(dst, r.Bytes...)
	case ResultArray:
		dst = binary.AppendUvarint(dst, uint64(len(r.Array)))
		for _, e := range r.Array {
			dst = AppendResult(dst, e)
		}
	}
	return dst
}

// AppendArray starts an array. So many results must follow.
func AppendArray(dst []byte, count int) []byte { return appendArray(dst, count) }

// maxResultDepth bounds arrays in arrays. OpWhole of a stream in a transaction is the deepest.
const maxResultDepth = 9

// DecodeResult is the inverse of AppendResult. The result aliases b. The error wraps ErrMalformed.
func DecodeResult(b []byte) (r Result, err error) {
	err = r.decodeAll(b, 0, new([]Result))
	return r, err
}

// ResultDecoder decodes one result after the other, small ones without allocating.
type ResultDecoder struct {
	results [128]Result
	used    int
}

// Decode is DecodeResult. The result is valid until the next call of Decode or Reset.
func (d *ResultDecoder) Decode(b []byte) (*Result, error) {
	d.Reset()
	r, spare := &d.results[0], d.results[1:]
	err := r.decodeAll(b, 0, &spare)
	d.used = len(d.results) - len(spare)
	return r, err
}

// Reset drops the references to the last result.
func (d *ResultDecoder) Reset() {
	clear(d.results[:d.used])
	d.used = 0
}

// CutResult decodes the first of several results, and returns the bytes after it.
func CutResult(b []byte) (r Result, rest []byte, err error) {
	rest, err = r.decode(b, 0, new([]Result))
	return r, rest, err
}

// SkipResult returns the bytes after the first of several results, without allocating.
func SkipResult(b []byte) (rest []byte) {
	for left := 1; left > 0 && len(b) > 0; left-- {
		if count, elements, isArray := CutArray(b); isArray {
			left, b = left+count, elements
		} else {
			_, b, _ = CutResult(b) // nothing is left after an error
		}
	}
	return b
}

// CutArray returns the length of the array that b starts with, and the bytes from its first element on.
// ok is false if b starts with something else.
func CutArray(b []byte) (count int, rest []byte, ok bool) {
	if len(b) == 0 || ResultKind(b[0]) != ResultArray {
		return 0, nil, false
	}
	v, n := binary.Uvarint(b[1:])
	if n <= 0 || v > uint64(len(b)) {
		return 0, nil, false
	}
	return int(v), b[1+n:], true
}

// CountResults returns how many Results decoding b would make, without allocating them.
func CountResults(b []byte) (n int) {
	for ; len(b) > 0; n++ {
		if _, elements, isArray := CutArray(b); isArray {
			b = elements
		} else {
			_, b, _ = CutResult(b) // nothing is left after an error
		}
	}
	return n
}

func (r *Result) decodeAll(b []byte, depth int, spare *[]Result) error {
	rest, err := r.decode(b, depth, spare)
	if err == nil && len(rest) > 0 {
		err = fmt.Errorf("decode result: %d bytes left over: %w", len(rest), ErrMalformed)
	}
	return err
}

// decode fills a zero Result. Arrays are cut from spare while it lasts.
func (r *Result) decode(b []byte, depth int, spare *[]Result) (rest []byte, err error) {
	bad := func(what string) ([]byte, error) {
		*r = Result{}
		return nil, fmt.Errorf("decode result: %s: %w", what, ErrMalformed)
	}
	if len(b) == 0 {
		return bad("empty")
	}
	r.Kind, b = ResultKind(b[0]), b[1:]
	switch r.Kind {
	case ResultNil, ResultOK:
	case ResultInt:
		v, n := binary.Varint(b)
		if n <= 0 {
			return bad("number")
		}
		r.Int, b = v, b[n:]
	case ResultBytes, ResultError, ResultStatus:
		size, n := binary.Uvarint(b)
		if n <= 0 || size > uint64(len(b)-n) {
			return bad("length")
		}
		r.Bytes, b = b[n:n+int(size):n+int(size)], b[n+int(size):]
	case ResultArray:
		count, n := binary.Uvarint(b)
		if n <= 0 || count > uint64(len(b)-n) || depth == maxResultDepth {
			return bad("array")
		}
		b = b[n:]
		if count <= uint64(len(*spare)) {
			r.Array, *spare = (*spare)[:0:count], (*spare)[count:]
		} else {
			r.Array = make([]Result, 0, min(count, 256)) // a count alone must not allocate much
		}
		for i := range count {
			r.Array = append(r.Array, Result{})
			if b, err = r.Array[i].decode(b, depth+1, spare); err != nil {
				*r = Result{}
				return nil, err
			}
		}
	default:
		return bad("kind")
	}
	return b, nil
}

// The append functions write results without building a Result first.

func appendNil(dst []byte) []byte { return append(dst, byte(ResultNil)) }

func appendOK(dst []byte) []byte { return append(dst, byte(ResultOK)) }

func appendInt(dst []byte, v int64) []byte {
	return binary.AppendVarint(append(dst, byte(ResultInt)), v)
}

func appendBytes[B []byte | string](dst []byte, b B) []byte {
	if len(dst) >= largeResultBytes && cap(dst)-len(dst) < len(b)+64 {
		dst = reserve(dst, int64(len(b)))
	}
	dst = binary.AppendUvarint(append(dst, byte(ResultBytes)), uint64(len(b)))
	return append(dst, b...)
}

// largeResultBytes is the size from which growing a result with append leaves too much garbage: four times the result.
const largeResultBytes = 64 << 10

// reserve makes room for about n more bytes of a large result. It at least doubles dst.
func reserve(dst []byte, n int64) []byte {
	size := len(dst) + int(n+n/64) + 128
	if size < largeResultBytes || size <= cap(dst) {
		return dst
	}
	return append(make([]byte, 0, max(size, 2*len(dst))), dst...)
}

// elementHead is about what the encoding adds to an element of a large result.
const elementHead = 3

// reserveFor makes room for the elements of a list.
func reserveFor[B []byte | string](dst []byte, list []B) []byte {
	size := int64(0)
	for _, b := range list {
		size += int64(len(b) + elementHead)
	}
	return reserve(dst, size)
}

// likelyLarge reports whether n of a collection's elements are worth measuring before they are appended.
func likelyLarge(n, elements int, bytes int64) bool {
	return n > 1 && bytes/int64(elements)*int64(n) >= largeResultBytes
}

// joined appends tail to dst, in the memory of tail if that is large and has the capacity.
func joined(dst, tail []byte) []byte {
	if len(tail) >= largeResultBytes && len(dst) <= cap(tail)-len(tail) {
		return slices.Insert(tail, 0, dst...)
	}
	return append(dst, tail...)
}

// appendArray starts an array; its elements follow.
func appendArray(dst []byte, count int) []byte {
	return binary.AppendUvarint(append(dst, byte(ResultArray)), uint64(count))
}

// appendValue appends what a key holds, or nil.
func appendValue(dst []byte, it *item, live bool) []byte {
	if !live {
		return appendNil(dst)
	}
	if it.Paged() {
		return appendSubstring(dst, it, 0, int(it.Size()))
	}
	return appendBytes(dst, it.Value())
}

// appendSubstring appends a range of a string.
func appendSubstring(dst []byte, it *item, from, end int) []byte {
	dst = slices.Grow(binary.AppendUvarint(append(dst, byte(ResultBytes)), uint64(end-from)), end-from)
	for _, piece := range it.Content().Pieces(from, end) {
		dst = append(dst, piece...)
	}
	return dst
}

// appendError appends a Redis error: prefix, blank, text.
func appendError(dst []byte, text string) []byte {
	dst = binary.AppendUvarint(append(dst, byte(ResultError)), uint64(len(text)))
	return append(dst, text...)
}

func appendErrorf(dst []byte, format string, args ...any) []byte {
	return appendError(dst, fmt.Sprintf(format, args...))
}

// Redis's words, which clients know.
const (
	errSyntax   = "ERR syntax error"
	errInteger  = "ERR value is not an integer or out of range"
	errOverflow = "ERR increment or decrement would overflow"
	errExpire   = "ERR invalid expire time in 'set' command"
)

func appendBool(dst []byte, yes bool) []byte {
	if yes {
		return appendInt(dst, 1)
	}
	return appendInt(dst, 0)
}

// maxReply bounds the reply of one read, in bytes: a small request can ask for
// a large value thousands of times.
const maxReply = 256 << 20

// errWrongType is Redis's, word for word.
const errWrongType = "WRONGTYPE Operation against a key holding the wrong kind of value"
