package rdb

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"slices"
)

// Layout is what must be known about a file before its first byte is sent.
type Layout struct {
	Version int // the oldest that holds the data, but at least 9 (Redis 5)
	Bytes   int64
	Keys    int64
}

// OldestServer returns the first release that reads the file.
func (l Layout) OldestServer() string {
	return map[int]string{versionRedis5: "Redis 5", versionRedis70: "Redis 7.0", versionRedis74: "Redis 7.4", versionValkey9: "Valkey 9"}[l.Version]
}

// Measure returns the layout of the file that Write makes of src.
func Measure(src Source) (Layout, error) { return write(io.Discard, versionRedis5, src) }

// MeasureValkey is Measure for Valkey, which does not read Redis's encoding of hash field TTLs.
func MeasureValkey(src Source) (Layout, error) {
	l, err := Measure(src)
	if err == nil && l.Version >= versionRedis74 {
		return write(io.Discard, versionValkey9, src)
	}
	return l, err
}

// Write writes an RDB file with the layout that Measure returned. The records
// must hold whole values, not parts.
func Write(w io.Writer, l Layout, src Source) error {
	got, err := write(w, l.Version, src)
	if err == nil && got != l {
		return fmt.Errorf("the data changed while it was written: %+v, expected %+v", got, l)
	}
	return err
}

func write(w io.Writer, version int, src Source) (Layout, error) {
	l, db, sum := Layout{Version: version}, -1, uint64(0)
	buf := fmt.Appendf(nil, "REDIS%04d", version)
	if version == versionValkey9 {
		buf = fmt.Appendf(nil, "VALKEY%03d", version)
	}
	flush := func() error {
		_, err := w.Write(buf)
		l.Bytes += int64(len(buf))
		sum, buf = checksum(sum, buf), buf[:0]
		return err
	}
	err := src(func(r *Record) error {
		encoding, needs := r.encoding()
		if encoding == typeHashTTL && version == versionValkey9 {
			encoding = typeHashValkeyTTL
		}
		if encoding == typeStreamActive { // active times are not worth a file that Redis 7.0 refuses
			encoding, needs = typeStreamCounters, versionRedis70
		}
		l.Version = max(l.Version, needs)
		if r.Kind == Function {
			buf = appendString(append(buf, encoding), r.Elements[0])
			return nil
		}
		l.Keys++
		if r.DB != db {
			buf, db = appendLength(append(buf, opDatabase), r.DB), r.DB
		}
		if r.ExpireAt != 0 {
			buf = appendTime(append(buf, opExpireMillis), r.ExpireAt)
		}
		buf = r.appendBody(appendString(append(buf, encoding), r.Key), encoding)
		if len(buf) < blockBytes {
			return nil
		}
		return flush()
	})
	if err != nil {
		return l, err
	}
	buf = append(buf, opEnd)
	buf = binary.LittleEndian.AppendUint64(buf, checksum(sum, buf))
	err = flush()
	return l, err
}

// Payload encodes a whole value as DUMP does, in the oldest version that holds it.
// The elements of a String are concatenated.
func (v *Value) Payload() []byte {
	encoding, version := v.encoding()
	b := make([]byte, 0, v.payloadBound())
	return seal(v.appendBody(append(b, encoding), encoding), version)
}

// FallbackPayload converts a Payload that some servers refuse: a hash with field TTLs to the encoding of Valkey 9,
// a stream with active times to that of Redis 7.0. It returns nil for any other payload.
func FallbackPayload(payload []byte) []byte {
	if len(payload) == 0 || payload[0] != typeHashTTL && payload[0] != typeStreamActive {
		return nil
	}
	v, err := ParsePayload(payload, maxString)
	if err == nil && v.State != nil {
		v.State.DropActiveTimes()
		return v.Payload()
	}
	if err != nil || v.FieldExpiry == nil {
		return nil
	}
	b := append(make([]byte, 0, v.payloadBound()), typeHashValkeyTTL)
	return seal(v.appendBody(b, typeHashValkeyTTL), versionValkey9)
}

// payloadBound returns an upper bound of the size of Payload, so that a large one is allocated once.
func (v *Value) payloadBound() int {
	const (
		frame     = 64 // type, count, version and checksum, and a few bytes for the caller's own header
		maxLength = 9
	)
	n := frame + maxLength*len(v.FieldExpiry)
	for _, e := range v.Elements {
		if n += len(e) + 2; len(e) >= 1<<14 {
			n += maxLength
		}
	}
	if v.Kind == Stream {
		n += v.streamBound()
	}
	return n
}

// FunctionPayload encodes the sources of function libraries as FUNCTION DUMP does.
func FunctionPayload(sources [][]byte) (b []byte) {
	for _, source := range sources {
		b = appendString(append(b, opFunction), source)
	}
	return seal(b, versionRedis70)
}

func seal(b []byte, version int) []byte {
	b = binary.LittleEndian.AppendUint16(b, uint16(version))
	return binary.LittleEndian.AppendUint64(b, checksum(0, b))
}

// encoding chooses the oldest encoding that loses nothing.
func (v *Value) encoding() (encoding byte, version int) {
	switch s := v.State; {
	case v.Kind == Function:
		return opFunction, versionRedis70
	case v.FieldExpiry != nil:
		return typeHashTTL, versionRedis74
	case s != nil && s.hasActiveTimes():
		return typeStreamActive, versionRedis72
	case s != nil && (s.Added != int64(len(v.Entries)) || s.MaxDeleted != ID{} || len(s.Groups) > 0):
		return typeStreamCounters, versionRedis70
	}
	return [...]byte{String: typeString, List: typeList, Set: typeSet, Hash: typeHash, ZSet: typeZSet, Stream: typeStream}[v.Kind], versionRedis5
}

func (v *Value) appendBody(dst []byte, encoding byte) []byte {
	count := len(v.Elements) / v.Kind.Width()
	switch encoding {
	case typeString:
		dst = appendLength(dst, totalLen(v.Elements))
		for _, piece := range v.Elements {
			dst = append(dst, piece...)
		}
	case typeStream, typeStreamCounters, typeStreamActive:
		return v.appendStream(dst, encoding)
	case typeZSet:
		dst = appendLength(dst, count)
		for m := range slices.Chunk(v.Elements, 2) {
			dst = binary.LittleEndian.AppendUint64(appendString(dst, m[1]), binary.BigEndian.Uint64(m[0]))
		}
	case typeHashValkeyTTL:
		dst = appendLength(dst, count)
		for i, at := range v.FieldExpiry {
			dst = appendTime(appendString(appendString(dst, v.Elements[2*i]), v.Elements[2*i+1]), cmp.Or(at, -1))
		}
	case typeHashTTL:
		earliest := int64(math.MaxInt64)
		for _, at := range v.FieldExpiry {
			if at != 0 {
				earliest = min(earliest, at)
			}
		}
		dst = appendLength(appendTime(dst, earliest), count)
		for i, at := range v.FieldExpiry {
			dst = appendLength(dst, max(0, at-earliest+1))
			dst = appendString(appendString(dst, v.Elements[2*i]), v.Elements[2*i+1])
		}
	default:
		dst = appendLength(dst, count)
		for _, e := range v.Elements {
			dst = appendString(dst, e)
		}
	}
	return dst
}

func appendLength[N int | int64 | uint64](dst []byte, length N) []byte {
	switch n := uint64(length); {
	case n < 1<<6:
		return append(dst, byte(n))
	case n < 1<<14:
		return append(dst, 0x40|byte(n>>8), byte(n))
	case n < 1<<32:
		return binary.BigEndian.AppendUint32(append(dst, 0x80), uint32(n))
	default:
		return binary.BigEndian.AppendUint64(append(dst, 0x81), n)
	}
}

func appendString(dst, b []byte) []byte { return append(appendLength(dst, len(b)), b...) }

func appendTime(dst []byte, millis int64) []byte {
	return binary.LittleEndian.AppendUint64(dst, uint64(millis))
}
