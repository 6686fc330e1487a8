package statemachine

import (
	"encoding/binary"
	"slices"

	"github.com/zeebo/xxh3"

	"github.com/raftkv/raftkv/statemachine/internal/codec"
)

// WATCH asks for a token of each key, and the block that comes later carries it
// back: it runs only if nobody changed the key in between.
//
// A key that is there has its version for a token; every change moves that, and
// so does removing and making it anew. A key that is missing has none, and "still
// missing" would not do: somebody may have made it, the client may have read it,
// and somebody may have removed it again. So the state remembers when a key was
// last made, for keys in birthBuckets groups by their hash: another key of the
// same group may end a block in vain, but none runs that shouldn't.
//
//	version           the key is there
//	-1 - birth index  it is missing
//
// In a condition 0 is a token too: the key is missing, whatever happened before.

func init() {
	register([]operation{
		{op: OpWatch, name: "watch", level: 1, class: classRead, least: 1, most: unbounded,
			traits: noTouch, run: (*executor).watch},
	})
}

// bucket differs between databases, which often hold keys of the same name.
func (s *state) bucket(k xxh3.Uint128) int { return int((k.Lo + uint64(s.Number())) % birthBuckets) }

// birth is the element of a bucket in the state's hash.
func birth(bucket int, index uint64) codec.Sum {
	if index == 0 {
		return codec.Sum{}
	}
	return codec.Element([8]uint64{codec.TagBirth, uint64(bucket), index})
}

// born notes that this entry made a key that was missing.
func (s *state) born(k xxh3.Uint128) {
	b := s.bucket(k)
	if s.births[b] == uint64(s.Applied.Index) {
		return
	}
	save(s, &s.births[b])
	save(s, &s.birthSum)
	s.birthSum.Sub(birth(b, s.births[b]))
	s.births[b] = uint64(s.Applied.Index)
	s.birthSum.Add(birth(b, s.births[b]))
}

// watchToken is what WATCH answers for a key.
func (s *state) watchToken(key []byte) int64 {
	if it, live := s.Find(key); live {
		return int64(s.VersionOf(it))
	}
	b := s.bucket(xxh3.Hash128(key))
	if s.below != nil {
		return -1 - int64(max(s.births[b], s.below.births[b], s.Swapped()))
	}
	return -1 - int64(max(s.births[b], s.Swapped()))
}

// holds tells whether the condition is met.
func (s *state) holds(key, encodedToken []byte) bool {
	want, db, _ := token(encodedToken)
	if db != 0 {
		defer s.use(s.use(db))
	}
	if want != 0 {
		return s.watchToken(key) == want
	}
	_, live := s.Find(key)
	return !live
}

// watch answers the tokens of the keys.
func (ex *executor) watch(c *Command, _ *item, dst []byte) []byte {
	dst = appendArray(dst, len(c.Args))
	for _, key := range c.Args {
		dst = appendInt(dst, ex.st.watchToken(key))
	}
	return dst
}

// AppendToken appends the second half of a condition of OpBlock.
func AppendToken(dst []byte, token int64) []byte { return binary.AppendVarint(dst, token) }

// AppendTokenIn is AppendToken for a key in a database; 0 means that of the block.
func AppendTokenIn(dst []byte, token int64, db DB) []byte {
	if dst = AppendToken(dst, token); db != 0 {
		dst = binary.AppendUvarint(dst, uint64(db))
	}
	return dst
}

// token reads what AppendTokenIn wrote.
func token(b []byte) (t int64, db DB, ok bool) {
	t, n := binary.Varint(b)
	if n <= 0 || n == len(b) {
		return t, 0, n > 0
	}
	number, size := binary.Uvarint(b[n:])
	return t, DB(number), n+size == len(b) && number > 0 && number < MaxDatabases
}

// watchesDatabases reports whether a condition of a block names a database.
func watchesDatabases(block *Command) bool {
	for i := range min(block.Num, int64(len(block.Args)/2)) {
		if _, db, _ := token(block.Args[2*i+1]); db != 0 {
			return true
		}
	}
	return false
}

// appendBirths appends the buckets that are not empty to a snapshot.
func (v *view) appendBirths(dst []byte) []byte {
	count := 0
	for _, index := range v.births {
		if index != 0 {
			count++
		}
	}
	dst = slices.Grow(dst, 4+count*8) // about: a bucket takes two bytes, an index a few
	dst = append(dst, sectionBirths)
	dst = binary.AppendUvarint(dst, uint64(count))
	for b, index := range v.births {
		if index != 0 {
			dst = binary.AppendUvarint(dst, uint64(b))
			dst = binary.AppendUvarint(dst, index)
		}
	}
	return dst
}

// births reads what appendBirths wrote: buckets ascend.
func (r *source) births(s *state) {
	next := uint64(0)
	for range r.Bounded(birthBuckets, "number of buckets") {
		b, index := r.Uvarint(), r.Uvarint()
		if r.Err != nil {
			return
		}
		if b < next || b >= birthBuckets || index == 0 || index > uint64(s.Applied.Index) {
			r.Fail(codec.Malformed("bucket %d: order, or index %d", b, index))
			return
		}
		s.births[b], next = index, b+1
		s.birthSum.Add(birth(int(b), index))
	}
}
