package statemachine

import (
	"github.com/raftkv/raftkv/statemachine/internal/codec"
	"github.com/raftkv/raftkv/statemachine/internal/collection"
)

// Searches whose rules are the server's: what lies around a place. Their sines and roots are not the same on all
// processors. So nothing that the log makes of an entry may rest on them: a search runs where its
// answer is wanted, or, if it is to be stored, at the leader as scripts do, and the log gets its result.
const (
	OpZStore  Op = 162 // (to, score, member, ...): what a search found, in place of what was there; FlagRadius
	OpZSearch Op = 225 // (key, question...): see OnSearch; not in a block of the log
)

// FlagRadius says that the members of OpZStore come from GEORADIUS, whose event has another name.
const FlagRadius Flags = 1

func init() {
	register([]operation{
		{op: OpZStore, name: "geosearchstore", level: collectionLevel, class: classWrite, flags: FlagRadius, least: 1, most: unbounded,
			edits: noKeys, growth: addsArguments, undo: undoKey, run: (*executor).storeFound},
		{op: OpZSearch, name: "geosearch", level: collectionLevel, class: classRead, least: 1, most: unbounded, key: zsetKey,
			traits: variesByCPU, run: (*executor).search},
	})
}

// OnSearch makes f answer searches. It appends a result to dst, and keeps nothing of what it was given.
func (m *Machine) OnSearch(f func(s Scores, question [][]byte, dst []byte) []byte) { m.searcher = f }

func (ex *executor) search(c *Command, it *item, dst []byte) []byte {
	if ex.searcher == nil {
		return appendError(dst, "ERR nobody searches here")
	}
	z, fault := it.ZSet(), ""
	begin, before := len(dst), ex.steps
	dst = ex.searcher(Scores{ex, &z, it != nil, &fault}, c.Args[1:], dst)
	if fault != "" {
		ex.steps = before
		return appendError(dst[:begin], fault)
	}
	if len(dst)-begin > ex.maxReply() {
		return ex.refuse(dst[:begin], "ERR these members are more than %d bytes; use COUNT", ex.maxReply())
	}
	return dst
}

// storeFound stores what a search found.
func (ex *executor) storeFound(c *Command, _ *item, dst []byte) []byte {
	pairs := c.Args[1:]
	if len(pairs)%2 != 0 {
		return appendError(dst, errSyntax)
	}
	list := make([]collection.Member, 0, len(pairs)/2)
	seen := make(map[string]struct{}, len(pairs)/2)
	for ; len(pairs) > 0; pairs = pairs[2:] {
		if !collection.ValidScore(pairs[0]) {
			return appendError(dst, errFloat)
		}
		name := codec.StringOf(pairs[1])
		if _, again := seen[name]; again {
			return appendError(dst, errSyntax)
		}
		seen[name] = struct{}{}
		list = append(list, collection.Member{Score: collection.ReadScore(pairs[0]), Name: name})
	}
	event := "geosearchstore"
	if c.Flags&FlagRadius != 0 {
		event = "georadiusstore"
	}
	return ex.zstore(c.Args[0], list, event, dst)
}
