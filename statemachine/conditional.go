package statemachine

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/zeebo/xxh3"

	"github.com/raftkv/raftkv/statemachine/internal/collection"
	"github.com/raftkv/raftkv/statemachine/internal/store"
)

// Conditional writes of strings.
const (
	OpMSetEx Op = 57  // (key, value, key, value...): 1, or 0 if FlagNX or FlagXX fails for a key; TTL as OpSet's
	OpDelEx  Op = 58  // (key, value): removes the key if it holds the value; FlagNot, FlagDigest
	OpDigest Op = 103 // (key): the XXH3 of the value in 16 hexadecimal digits
)

// Flags that change the comparison of OpDelEx, and of OpSet with FlagEq.
const (
	FlagNot    Flags = 1 << 12 // the value must differ; a missing key does
	FlagDigest Flags = 1 << 13 // the argument is what OpDigest answers
)

func init() {
	register([]operation{
		{op: OpMSetEx, name: "msetex", level: 6, class: classWrite, flags: FlagIn | FlagAt | FlagKeepTTL | FlagNX | FlagXX, least: 2, most: unbounded, step: 2,
			edits: noKeys, growth: addsArguments, undo: undoKeyPairs, run: (*executor).msetEx},
		{op: OpDelEx, name: "delex", level: 6, class: classWrite, flags: FlagNot | FlagDigest, least: 2, most: 2, key: anyKey, frees: true,
			edits: noKeys, growth: addsNothing, undo: undoKey, run: (*executor).delEx},
		{op: OpDigest, name: "digest", level: 6, class: classRead, least: 1, most: 1, key: stringKey, traits: prefetchValue | searchesBytes, run: (*executor).digest},
	})
}

// allowsPresence reports whether FlagNX and FlagXX allow writing a key or field that is there or not.
func allowsPresence(f Flags, there bool) bool {
	return there && f&FlagNX == 0 || !there && f&FlagXX == 0
}

func (ex *executor) msetEx(c *Command, _ *item, dst []byte) []byte {
	s := ex.st
	deadline, fault := s.newDeadline(c)
	if fault != "" {
		return appendError(dst, fault)
	}
	if dst, bad := ex.pairsTooLarge(c.Args, dst); bad {
		return dst
	}
	for i := 0; i < len(c.Args) && c.Flags&(FlagNX|FlagXX) != 0; i += 2 {
		if _, live := s.Find(c.Args[i]); !allowsPresence(c.Flags, live) {
			return appendInt(dst, 0)
		}
	}
	for pair := range slices.Chunk(c.Args, 2) {
		s.assign(&Command{Flags: c.Flags, Args: pair}, s.FindForWrite(pair[0]), deadline)
	}
	return appendInt(dst, 1)
}

// ErrNotString is the error reply of OpDelEx for a key of another type.
const ErrNotString = "ERR Key should be of string type if conditions are specified"

func (ex *executor) delEx(c *Command, it *item, dst []byte) []byte {
	switch {
	case it == nil:
		return appendInt(dst, 0)
	case it.Kind() != collection.KindString:
		return appendError(dst, ErrNotString)
	}
	met, fault := ex.compare(c.Flags, it, c.Args[1])
	if fault != "" {
		return appendError(dst, fault)
	}
	if met {
		ex.st.Remove(it, "del", store.OfAny)
	}
	return appendBool(dst, met)
}

// compare reports whether a string, or nil for a missing key, meets the condition IFEQ, IFNE, IFDEQ or IFDNE.
func (ex *executor) compare(f Flags, it *item, with []byte) (met bool, fault string) {
	equal := false
	switch {
	case it == nil:
	case f&FlagDigest == 0:
		equal = it.Equals(with)
	case len(with) != digestLen:
		return false, "ERR must be exactly 16 hexadecimal characters"
	default:
		// Hashing counts as a search (searchlimit.go). The trait searchesBytes would also count every plain SET.
		if fault = ex.goThrough(0); fault != "" {
			return false, fault
		}
		ex.steps += it.Size() / searchedBytes
		equal = bytes.EqualFold(ex.st.digestOf(it), with)
	}
	return equal == (f&FlagNot == 0), ""
}

func (ex *executor) digest(_ *Command, it *item, dst []byte) []byte {
	if it == nil {
		return appendNil(dst)
	}
	return appendBytes(dst, ex.st.digestOf(it))
}

const digestLen = 16

func (s *state) digestOf(it *item) []byte {
	s.Charge(it.Size())
	if !it.Paged() {
		return fmt.Appendf(nil, "%016x", xxh3.Hash(it.Value()))
	}
	h := xxh3.New()
	for _, piece := range it.Content().Pieces(0, int(it.Size())) {
		h.Write(piece)
	}
	return fmt.Appendf(nil, "%016x", h.Sum64())
}
