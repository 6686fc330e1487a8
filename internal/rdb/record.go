// Package rdb reads and writes Redis's serialization format: RDB files and the
// payloads of DUMP and RESTORE. docs/formats/rdb.md describes the bytes.
//
// The package is deterministic, so the state machine may use it. It allocates in
// proportion to the bytes it has read, never to a length that the input claims.
//
// Read Record first, then Read and Write.
package rdb

import (
	"cmp"
	"slices"
)

// Kind is the type of a value.
type Kind uint8

// The kinds, with the layout of Value.Elements.
const (
	String      Kind = iota // the value
	List                    // elements, from left to right
	Set                     // members
	Hash                    // field, value, ...
	ZSet                    // score, member, ...; a score is a big-endian IEEE 754 double
	Stream                  // none: see Value.Entries and Value.State
	Function                // the source of a function library, which has no key
	Unsupported             // none: see Value.Feature
)

func (k Kind) String() string {
	return [...]string{"string", "list", "set", "hash", "zset", "stream", "function", "unsupported"}[k]
}

// Width returns how many of Value.Elements make one member.
func (k Kind) Width() int {
	if k == Hash || k == ZSet {
		return 2
	}
	return 1
}

// Value is the content of a key, independent of its encoding.
type Value struct {
	Kind     Kind
	Elements [][]byte
	// FieldExpiry has one Unix time in milliseconds per hash field, 0 for a field
	// without a TTL. It is nil if no field has a TTL.
	FieldExpiry []int64
	Entries     []Entry      // of a stream, ascending
	State       *StreamState // of a stream; only its last part has it
	// Feature names something in the input that Value cannot represent, such as a
	// module type. Storing such a value would lose data.
	Feature string
}

// Size returns the total length of the value's elements and stream entries.
func (v *Value) Size() int {
	n := totalLen(v.Elements)
	for _, e := range v.Entries {
		n += totalLen(e.Fields)
	}
	return n
}

func totalLen(list [][]byte) (n int) {
	for _, b := range list {
		n += len(b)
	}
	return n
}

// Record is a key with its value, or with one of several consecutive parts of it.
type Record struct {
	DB       int
	Key      []byte
	ExpireAt int64 // Unix milliseconds; 0 means no TTL
	Value
	Continued bool // an earlier part precedes this one
	More      bool // another part follows
}

// Source calls yield for each record of a data set and stops at the first error.
// A record is read-only and valid until yield returns. Each call starts over.
type Source func(yield func(*Record) error) error

// ID identifies a stream entry.
type ID struct{ MS, Seq uint64 }

// Compare orders IDs as a stream does.
func (a ID) Compare(b ID) int { return cmp.Or(cmp.Compare(a.MS, b.MS), cmp.Compare(a.Seq, b.Seq)) }

// Entry is a stream entry.
type Entry struct {
	ID     ID
	Fields [][]byte // name, value, ...
}

// StreamState is everything about a stream except its entries.
type StreamState struct {
	Last       ID
	MaxDeleted ID
	Added      int64 // entries ever added
	Groups     []Group
}

// Group is a consumer group.
type Group struct {
	Name      []byte
	Last      ID    // last delivered
	Read      int64 // entries read; -1 if unknown
	Consumers []Consumer
}

// Consumer is a member of a consumer group.
type Consumer struct {
	Name []byte
	Seen int64 // Unix milliseconds
	// ActiveAgo is the milliseconds from the last successful read or claim to Seen, or NeverActive.
	// Encodings from before Redis 7.2 lack it, and mean 0.
	ActiveAgo int64
	Pending   []Pending
}

// NeverActive is the ActiveAgo of a consumer without a successful read or claim.
const NeverActive = -1

// DropActiveTimes leaves what the encoding of Redis 7.0 holds.
func (s *StreamState) DropActiveTimes() {
	for _, g := range s.Groups {
		for i := range g.Consumers {
			g.Consumers[i].ActiveAgo = 0
		}
	}
}

func (s *StreamState) hasActiveTimes() bool {
	return slices.ContainsFunc(s.Groups, func(g Group) bool {
		return slices.ContainsFunc(g.Consumers, func(c Consumer) bool { return c.ActiveAgo != 0 })
	})
}

// Pending is a delivery that was not acknowledged. Its entry may have been deleted.
type Pending struct {
	ID    ID
	At    int64 // Unix milliseconds of the last delivery
	Count int64
}
