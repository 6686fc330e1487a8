package statemachine

import (
	"github.com/raftkv/raftkv/statemachine/internal/codec"
	"github.com/raftkv/raftkv/statemachine/internal/collection"
)

// Bounds of one page of OpScan: the applier does nothing else meanwhile.
const (
	scanDefault = 10     // keys looked at, if the command says 0
	scanMax     = 10_000 // keys looked at
)

func init() {
	register([]operation{
		{op: OpScan, name: "scan", level: 1, class: classRead, least: 1, most: 2, run: (*Machine).scan},
		{op: OpKeys, name: "keys", level: 1, class: classRead, least: 1, most: 1, run: (*Machine).keys},
		{op: OpRandomKey, name: "randomkey", level: 1, class: classRead,
			traits: ignoresElements | seedInNum, run: (*Machine).randomKey},
		{op: OpScanType, name: "scan", level: collectionLevel, class: classRead, least: 3, most: 3, run: (*Machine).scan},
	})
}

// keys answers all keys that match, in ascending order.
func (m *Machine) keys(c *Command, _ *item, dst []byte) []byte {
	pattern, size := c.Args[0], 0
	every := string(pattern) == "*"
	m.found = m.found[:0]
	m.st.ascend(newItem(nil), func(it *item) bool {
		m.st.charge(visitCost + int64(len(it.key())))
		if !m.st.expired(it) && (every || MatchGlob(pattern, it.key())) {
			m.found = append(m.found, it.key())
			size += len(it.key())
		}
		return size <= m.maxReply()
	})
	if size > m.maxReply() {
		dst = m.refuse(dst, "ERR the keys are more than %d bytes; use SCAN", m.maxReply())
	} else {
		dst = appendArray(reserveFor(dst, m.found), len(m.found))
		for _, key := range m.found {
			dst = appendBytes(dst, key)
		}
	}
	m.found = nil // it may be far larger than a page of scan
	return dst
}

// randomKey answers a key that the seed chooses. Those that are due are not
// answered, however many there are: it draws again, and in the end takes the first that can be seen.
func (m *Machine) randomKey(c *Command, _ *item, dst []byte) []byte {
	s, seed := m.st, uint64(c.Num)
	if s.size() == 0 {
		return appendNil(dst)
	}
	for range 100 {
		it := s.at(int(seed % uint64(s.stored())))
		if now, live := s.find(codec.BytesOf(it.key())); live && (now == it || s.fieldsDue(it)) {
			return appendBytes(dst, it.key())
		}
		seed = seed*6364136223846793005 + 1442695040888963407 // Knuth's MMIX
	}
	var first *item
	s.ascend(newItem(nil), func(it *item) bool {
		if s.charge(visitCost); !s.expired(it) {
			first = it
		}
		return first == nil
	})
	if first == nil {
		return appendNil(dst)
	}
	return appendBytes(dst, first.key())
}

// scan answers a page of keys in ascending order of their bytes: an array of
// the key to go on after (empty: that was the last page) and the keys that match.
//
// An empty after starts at the beginning, so no page ends at the empty key. The
// count bounds the keys looked at, matching or not (Redis's COUNT); a page
// also ends after scanBytes of keys. A key that is there during the whole scan
// is answered exactly once; one that comes or goes meanwhile at most once.
// An empty or missing pattern takes every key.
func (m *Machine) scan(c *Command, _ *item, dst []byte) []byte {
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
	m.found = m.found[:0]
	m.st.ascend(newItem(after), func(it *item) bool {
		if len(after) > 0 && it.key() == string(after) {
			return true
		}
		if (count <= 0 || size >= collection.ScanBytes) && next != "" {
			done = false
			return false
		}
		next = it.key()
		count--
		m.st.charge(visitCost + int64(len(it.key())))
		if !m.st.expired(it) && (only == "" || it.kind().String() == only) && (len(pattern) == 0 || MatchGlob(pattern, it.key())) {
			m.found = append(m.found, it.key())
			size += len(it.key())
		}
		return true
	})
	if done {
		next = ""
	}
	dst = appendArray(dst, 1+len(m.found))
	dst = appendBytes(dst, next)
	for _, key := range m.found {
		dst = appendBytes(dst, key)
	}
	clear(m.found)
	return dst
}

// page answers a part of a collection: the next cursor, then names and values that match. Seq is the cursor,
// Num about how many are looked at.
func (m *Machine) page(c *Command, l lot, dst []byte) []byte {
	var pattern []byte
	if len(c.Args) > 1 {
		pattern = c.Args[1]
	}
	var found [][]byte
	next := l.Scan(c.Seq, int(min(max(c.Num, 1), scanMax)), func(name, value []byte) {
		m.st.charge(visitCost + int64(len(name)))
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
