package statemachine

import (
	"github.com/raftkv/raftkv/statemachine/internal/collection"
	"github.com/raftkv/raftkv/statemachine/internal/stream"
)

var (
	waitForSource = &waitRule{kind: collection.KindList, keys: firstKey, narrow: func(c *Command, _ []byte) [][]byte { return c.Args }}

	waitForEntries = &waitRule{
		kind: collection.KindStream, keys: readStreams, narrow: oneStream(readStreams), bind: bindLastID,
		line: func(c *Command, key int) []byte { return c.Args[len(c.Args)/2+key] },
	}

	waitForGroup = &waitRule{
		kind: collection.KindStream, keys: groupStreams, narrow: oneStream(groupStreams),
		line:    func(c *Command, _ int) []byte { return c.Args[0] },
		keyGone: streamGone,
	}
)

// streamGone returns the error that ends a blocked XREADGROUP.
func streamGone(s *state, c *Command, key string, replaced bool) []byte {
	switch {
	case s.level < redis74Level:
		return appendError(nil, "UNBLOCKED the stream key no longer exists")
	case replaced:
		return appendError(nil, errWrongType)
	}
	return appendNoGroupToRead(nil, []byte(key), c.Args[0])
}

func waitForAny(kind collection.Kind) *waitRule {
	return &waitRule{kind: kind, keys: allKeys, narrow: func(_ *Command, key []byte) [][]byte { return [][]byte{key} }}
}

func readStreams(c *Command) [][]byte { return c.Args[:len(c.Args)/2] }

func groupStreams(c *Command) [][]byte { return c.Args[2 : len(c.Args)/2+1] }

// oneStream returns waitRule.narrow for a command whose arguments end with keys and as many IDs.
func oneStream(streams func(*Command) [][]byte) func(*Command, []byte) [][]byte {
	return func(c *Command, key []byte) [][]byte {
		keys := streams(c)
		before := len(c.Args) - 2*len(keys)
		for i, k := range keys {
			if string(k) == string(key) {
				return append(c.Args[:before:before], key, c.Args[before+len(keys)+i])
			}
		}
		return c.Args
	}
}

// bindLastID replaces $ and + in an XREAD with the IDs that they stand for now.
func bindLastID(s *state, c *Command) {
	defer s.use(s.use(c.DB))
	keys := readStreams(c)
	for i, id := range c.Args[len(keys):] {
		lastEntry := string(id) == "+" && c.Flags&FlagLastEntry != 0
		if string(id) != "$" && !lastEntry {
			continue
		}
		last := stream.ID{}
		if it, live := s.Find(keys[i]); live && it.Kind() == collection.KindStream {
			if last = it.Stream().Last; lastEntry {
				last = beforeLastEntry(it.Stream())
			}
		}
		c.Args[len(keys)+i] = []byte(last.String())
	}
}
