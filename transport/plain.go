package transport

import (
	"bytes"
	"encoding/binary"
	"math"
)

// Heartbeats, acknowledgements and the rounds of reads have no entries. A lone linearizable read encodes and
// decodes two of them, and the codec's reflection took a tenth of its time. This file handles that one form,
// byte for byte as the codec does, and leaves everything else to it.

// Markers of msgpack.
const (
	plainHead = "\xdc\x00\x15" // an array of the 21 fields of wireMessage
	plainTail = "\xc0\xc0"     // no snapshot and no entries

	markUint8  = 0xcc
	markUint16 = 0xcd
	markUint32 = 0xce
	markUint64 = 0xcf
)

// numbers returns the fields between Flags and Snapshot.
func (w *wireMessage) numbers() [17]*uint64 {
	return [...]*uint64{
		&w.Term, &w.Boot, &w.Seq, &w.PrevTerm, &w.PrevIndex, &w.Commit, &w.Round, &w.LastTerm, &w.LastIndex,
		&w.ToBoot, &w.Match, &w.Have, &w.HintTerm, &w.HintIndex, &w.SnapTerm, &w.SnapIndex, &w.Fetched,
	}
}

// appendPlain appends a message without snapshot and entries.
func (w *wireMessage) appendPlain(dst []byte) []byte {
	dst = appendUint(appendUint(append(dst, plainHead...), uint64(w.Kind)), uint64(w.Flags))
	for _, n := range w.numbers() {
		dst = appendUint(dst, *n)
	}
	return append(dst, plainTail...)
}

func appendUint(dst []byte, n uint64) []byte {
	switch {
	case n <= math.MaxInt8:
		return append(dst, byte(n))
	case n <= math.MaxUint8:
		return append(dst, markUint8, byte(n))
	case n <= math.MaxUint16:
		return binary.BigEndian.AppendUint16(append(dst, markUint16), uint16(n))
	case n <= math.MaxUint32:
		return binary.BigEndian.AppendUint32(append(dst, markUint32), uint32(n))
	}
	return binary.BigEndian.AppendUint64(append(dst, markUint64), n)
}

// cutPlain decodes the message at the start of b. If that has another form, ok is false and w holds nothing useful.
func (w *wireMessage) cutPlain(b []byte) (rest []byte, ok bool) {
	if b, ok = bytes.CutPrefix(b, []byte(plainHead)); !ok || len(b) < 2 || b[0]|b[1] > math.MaxInt8 {
		return nil, false
	}
	*w = wireMessage{Kind: b[0], Flags: uint32(b[1])}
	b = b[2:]
	for _, n := range w.numbers() {
		if *n, b, ok = cutUint(b); !ok {
			return nil, false
		}
	}
	return bytes.CutPrefix(b, []byte(plainTail))
}

func cutUint(b []byte) (n uint64, rest []byte, ok bool) {
	switch {
	case len(b) > 0 && b[0] <= math.MaxInt8:
		return uint64(b[0]), b[1:], true
	case len(b) == 0 || b[0] < markUint8 || b[0] > markUint64:
		return 0, nil, false
	}
	end := 1 + 1<<(b[0]-markUint8)
	if len(b) < end {
		return 0, nil, false
	}
	for _, digit := range b[1:end] {
		n = n<<8 | uint64(digit)
	}
	return n, b[end:], true
}
