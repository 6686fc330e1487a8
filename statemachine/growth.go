package statemachine

import (
	"slices"

	"github.com/raftkv/raftkv/statemachine/internal/collection"
)

// growthRule is the growth column of a write: which memory limit applies, and to how many bytes.
type growthRule struct {
	check func(*Command) memoryCheck
	bytes func(*state, *Command) int64 // estimated before the command runs
}

// memoryCheck is how Machine.admit treats a write.
type memoryCheck uint8

const (
	checkNothing   memoryCheck = iota // it runs at any size
	checkInside                       // keys are evicted for it, and the commands that it carries are checked
	checkHardLimit                    // it runs above maxmemory, but not above the hard limit
	checkLimit                        // it is refused above maxmemory: Redis's denyoom
)

var (
	addsNothing       = &growthRule{check: always(checkNothing)}
	addsArguments     = &growthRule{always(checkLimit), argumentsAsFields}
	addsPending       = &growthRule{checkPending, argumentsAsFields}
	transactionGrowth = &growthRule{always(checkInside), argumentsAsFields}
	pushGrowth        = &growthRule{unlessRequeued, argumentBytes}
	zaddGrowth        = &growthRule{unlessRequeued, argumentsAsFields}
)

// adds returns the rule of a write that can allocate more than its arguments.
func adds(more func(*state, *Command) int64) *growthRule {
	return &growthRule{always(checkLimit), func(s *state, c *Command) int64 { return argumentsAsFields(s, c) + more(s, c) }}
}

func always(check memoryCheck) func(*Command) memoryCheck {
	return func(*Command) memoryCheck { return check }
}

func unlessRequeued(c *Command) memoryCheck {
	if c.Flags&FlagRequeue != 0 {
		return checkNothing
	}
	return checkLimit
}

// checkPending limits an XREADGROUP that delivers new entries which must be acknowledged.
// Consumers must go on at the limit, but those that never acknowledge must stop somewhere.
func checkPending(c *Command) memoryCheck {
	if c.Flags&FlagNoAck == 0 && slices.ContainsFunc(c.Args[len(c.Args)/2+1:], func(id []byte) bool { return string(id) == ">" }) {
		return checkHardLimit
	}
	return checkNothing
}

func argumentBytes(_ *state, c *Command) int64 {
	n := int64(keyFootprint)
	for _, arg := range c.Args {
		n += int64(len(arg))
	}
	return n
}

func argumentsAsFields(s *state, c *Command) int64 {
	return argumentBytes(s, c) + int64(len(c.Args))*fieldFootprint
}

// measureKey returns measure of a key, or 0 if it is missing.
func measureKey(s *state, key []byte, measure func(*item) int64) int64 {
	if it, live := s.find(key); live {
		return measure(it)
	}
	return 0
}

// extension returns by how much a string grows if it is extended to size.
func extension(s *state, key []byte, size int64) int64 {
	if size < 0 || size > s.limits.ValueBytes {
		return 0 // the command gets that limit's error
	}
	return max(size-measureKey(s, key, (*item).size), 0)
}

// rebuiltSize estimates a sorted set with the elements of an item.
func rebuiltSize(it *item) int64 { return it.size() + it.elements()*(fieldFootprint+rankFootprint) }

func rangeGrowth(s *state, c *Command) int64 { return extension(s, c.Args[0], c.Num) }

func bitGrowth(s *state, c *Command) int64 { return extension(s, c.Args[0], c.Num/8) }

func bitFieldGrowth(s *state, c *Command) (n int64) {
	for _, b := range c.Args[1:] {
		if f, ok := decodeField(b); ok && f.Op != FieldGet {
			n = max(n, extension(s, c.Args[0], f.Offset/8))
		}
	}
	return n
}

func longestSource(s *state, c *Command) (n int64) {
	for _, key := range c.Args[1:] {
		n = max(n, measureKey(s, key, (*item).size))
	}
	return n
}

func copyGrowth(s *state, c *Command) int64 { return measureKey(s, c.Args[0], (*item).footprint) }

func sortGrowth(s *state, c *Command) int64 { return measureKey(s, c.Args[1], (*item).size) }

func zrangeGrowth(s *state, c *Command) int64 {
	return measureKey(s, c.Args[1], func(it *item) int64 {
		if it.kind() != collection.KindZSet {
			return 0
		}
		z := it.zset()
		from, to, _ := c.zspan(&z, c.Args[2:])
		return rebuiltSize(it) / max(it.elements(), 1) * int64(to-from)
	})
}

func setGrowth(how Flags) func(*state, *Command) int64 {
	return func(s *state, c *Command) int64 { return combinedSize(s, how, c.Args[1:]) }
}

func zcombineGrowth(s *state, c *Command) int64 {
	keys := c.Args[1:]
	return combinedSize(s, c.Flags, keys[:min(max(c.Num, 0), int64(len(keys)))])
}

// combinedSize estimates the union of keys, or with FlagInter their intersection, or with FlagDiff their difference.
func combinedSize(s *state, how Flags, keys [][]byte) (n int64) {
	for i, key := range keys {
		switch size := measureKey(s, key, rebuiltSize); {
		case i == 0:
			n = size
		case how&FlagInter != 0:
			n = min(n, size)
		case how&FlagDiff == 0:
			n += size
		}
	}
	return n
}
