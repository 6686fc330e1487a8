package statemachine

import (
	"github.com/raftkv/raftkv/statemachine/internal/codec"
	"github.com/raftkv/raftkv/statemachine/internal/collection"
	"github.com/raftkv/raftkv/statemachine/internal/store"
)

// Bounds of one page of OpScan: the applier does nothing else meanwhile.
const (
	scanDefault = 10     // keys looked at, if the command says 0
	scanMax     = 10_000 // keys looked at
)

func init() {
	register([]operation{
		{op: OpScan, name: "scan", level: 1, class: classRead, least: 1, most: 2,
			traits: searchesElements, run: (*executor).scan},
		{op: OpKeys, name: "keys", level: 1, class: classRead, least: 1, most: 1,
			traits: searchesElements, run: (*executor).keys},
		{op: OpRandomKey, name: "randomkey", level: 1, class: classRead,
			traits: searchesElements | ignoresElements | seedInNum, run: (*executor).randomKey},
		{op: OpScanType, name: "scan", level: collectionLevel, class: classRead, least: 3, most: 3,
			traits: searchesElements, run: (*executor).scan},
	})
}

// keys answers all keys that match, in ascending order.
func (ex *executor) keys(c *Command, _ *item, dst []byte) []byte {
	pattern, found := c.Args[0], listing{}
	every := string(pattern) == "*"
	matches := func(it *item) bool { return !ex.st.Expired(it) && (every || MatchGlob(pattern, it.Key())) }
	ex.st.Ascend(store.NewItem(nil), func(it *item) bool {
		if ex.st.Charge(store.VisitCost + int64(len(it.Key()))); matches(it) {
			found.add(codec.BytesOf(it.Key()))
		}
		return found.size <= ex.maxReply()
	})
	if found.size > ex.maxReply() {
		return ex.refuse(dst, "ERR the keys are more than %d bytes; use SCAN", ex.maxReply())
	}
	return found.append(dst, func(yield func([]byte)) {
		ex.st.Ascend(store.NewItem(nil), func(it *item) bool {
			if matches(it) {
				yield(codec.BytesOf(it.Key()))
			}
			return true
		})
	})
}

// randomKey answers a key that the seed chooses. Those that are due are not
// answered, however many there are: it draws again, and in the end takes the first that can be seen.
func (ex *executor) randomKey(c *Command, _ *item, dst []byte) []byte {
	s, seed := ex.st, uint64(c.Num)
	if s.Count() == 0 {
		return appendNil(dst)
	}
	for range 100 {
		it := s.At(int(seed % uint64(s.Stored())))
		if now, live := s.Find(codec.BytesOf(it.Key())); live && (now == it || s.FieldsDue(it)) {
			return appendBytes(dst, it.Key())
		}
		seed = seed*6364136223846793005 + 1442695040888963407 // Knuth's MMIX
	}
	var first *item
	s.Ascend(store.NewItem(nil), func(it *item) bool {
		if s.Charge(store.VisitCost); !s.Expired(it) {
			first = it
		}
		return first == nil
	})
	if first == nil {
		return appendNil(dst)
	}
	return appendBytes(dst, first.Key())
}

// scan answers a page of keys in ascending order of their bytes: an array of
// the key to go on after (empty: that was the last page) and the keys that match.
//
// An empty after starts at the beginning, so no page ends at the empty key. The
// count bounds the keys looked at, matching or not (Redis's COUNT); a page
// also ends after scanBytes of keys. A key that is there during the whole scan
// is answered exactly once; one that comes or goes meanwhile at most once.
// An empty or missing pattern takes every key.
func (ex *executor) scan(c *Command, _ *item, dst []byte) []byte {
	after, pattern := c.Args[0], []byte(nil)
	if len(c.Args) > 1 {
		pattern = c.Args[1]
	}
	var only string // type
	if len(c.Args) > 2 {
		only = string(c.Args[2])
	}
	count := c.Num
	switch {
	case count < 0:
		return appendError(dst, errSyntax)
	case count == 0:
		count = scanDefault
	}
	count = min(count, scanMax)

	var next string // the last key looked at
	size, done := 0, true
	ex.found = ex.found[:0]
	ex.st.Ascend(store.NewItem(after), func(it *item) bool {
		if len(after) > 0 && it.Key() == string(after) {
			return true
		}
		if (count <= 0 || size >= collection.ScanBytes) && next != "" {
			done = false
			return false
		}
		next = it.Key()
		count--
		ex.st.Charge(store.VisitCost + int64(len(it.Key())))
		if !ex.st.Expired(it) && (only == "" || it.Kind().String() == only) && (len(pattern) == 0 || MatchGlob(pattern, it.Key())) {
			ex.found = append(ex.found, it.Key())
			size += len(it.Key())
		}
		return true
	})
	if done {
		next = ""
	}
	dst = appendArray(dst, 1+len(ex.found))
	dst = appendBytes(dst, next)
	for _, key := range ex.found {
		dst = appendBytes(dst, key)
	}
	clear(ex.found)
	return dst
}

// page answers a part of a collection: the next cursor, then names and values that match. Seq is the cursor,
// Num about how many are looked at.
func (ex *executor) page(c *Command, l lot, dst []byte) []byte {
	var pattern []byte
	if len(c.Args) > 1 {
		pattern = c.Args[1]
	}
	var found [][]byte
	next := l.Scan(c.Seq, int(min(max(c.Num, 1), scanMax)), func(name, value []byte) {
		ex.st.Charge(store.VisitCost + int64(len(name)))
		if len(pattern) == 0 || MatchGlob(pattern, codec.StringOf(name)) {
			found = append(found, name, value)
		}
	})
	dst = appendArray(dst, 1+len(found))
	dst = appendInt(dst, int64(next))
	for _, b := range found {
		dst = appendBytes(dst, b)
	}
	return dst
}
