package statemachine

import (
	"github.com/raftkv/raftkv/statemachine/internal/codec"
	"github.com/raftkv/raftkv/statemachine/internal/collection"
	"github.com/raftkv/raftkv/statemachine/internal/store"
)

// growthRule is the growth column of a write: which memory limit applies, and to how many bytes.
type growthRule struct {
	check func(*Command) memoryCheck
	bytes func(*state, *Command) int64 // estimated before the command runs

	// computedFrom is the level from which the handler charges what it adds, in place of the estimate, or 0.
	// It calls executor.charge, or builds a value within executor.resultLimit and passes it to executor.replace.
	computedFrom uint32

	// beyond bounds what the write adds beyond its arguments, in any state. It is nil if there is no such bound.
	beyond func(*Command) int64
}

func (r *growthRule) computed(level uint32) bool {
	return r.computedFrom != 0 && level >= r.computedFrom
}

// conversionBytes bounds the growth that estimates leave out: a small collection turns into a tree, or a HyperLogLog becomes dense.
const conversionBytes = 64 << 10

// growthBound returns the most that a command can add in any state, and false if that is not known.
func growthBound(s *state, c *Command) (bytes int64, known bool) {
	o := c.Op.info()
	switch {
	case o.class != classWrite:
		return 0, true
	case o.growth.beyond == nil:
		return 0, false
	case o.key != noKey && o.growth != addsNothing:
		bytes = conversionBytes
	}
	return bytes + argumentsAsFields(s, c) + o.growth.beyond(c), true
}

func nothingMore(*Command) int64 { return 0 }

// memoryCheck is how Machine.admit treats a write.
type memoryCheck uint8

const (
	checkNothing   memoryCheck = iota // it runs at any size
	checkInside                       // keys are evicted for it, and the commands that it carries are checked
	checkHardLimit                    // it runs above maxmemory, but not above the hard limit
	checkLimit                        // it is refused above maxmemory: Redis's denyoom
)

var (
	addsNothing       = &growthRule{check: always(checkNothing), beyond: nothingMore}
	addsArguments     = &growthRule{check: always(checkLimit), bytes: argumentsAsFields, beyond: nothingMore}
	transactionGrowth = &growthRule{check: always(checkInside), bytes: argumentsAsFields}
	pushGrowth        = &growthRule{check: unlessRequeued, bytes: argumentBytes, beyond: nothingMore}
	zaddGrowth        = &growthRule{check: unlessRequeued, bytes: argumentsAsFields, beyond: nothingMore}

	// addsLittle is for a write that mostly adds nothing, and so runs at any size unless its handler charges something.
	addsLittle = &growthRule{check: always(checkNothing), computedFrom: growthLevel}
)

// adds returns the rule of a write that can allocate more than its arguments.
func adds(more func(*state, *Command) int64) *growthRule {
	return &growthRule{check: always(checkLimit), bytes: func(s *state, c *Command) int64 { return argumentsAsFields(s, c) + more(s, c) }}
}

// stores returns the rule of a STORE command. estimate applies below reclaimLevel.
func stores(estimate func(*state, *Command) int64) *growthRule {
	rule := adds(estimate)
	rule.computedFrom = reclaimLevel
	return rule
}

// extends returns the rule of a write that pads a string up to a size.
func extends(size func(*Command) int64) *growthRule {
	rule := adds(func(s *state, c *Command) int64 { return extension(s, c.Args[0], size(c)) })
	rule.beyond = func(c *Command) int64 { return min(max(size(c), 0), codec.MaxValueBytes) }
	return rule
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

// argumentBytes returns the size of a new key and the arguments; from growthLevel as they are accounted once stored.
func argumentBytes(s *state, c *Command) int64 {
	n, kind, header := int64(store.KeyFootprint), collection.KindString, 0
	if key := c.Op.info().key; key > stringKey && key != anyKey {
		kind, header = collection.Kind(key-1), collection.FieldOverhead
	}
	for _, arg := range c.Args {
		if s.level < growthLevel {
			n += int64(len(arg))
		} else {
			n += store.DataFootprint(kind, int64(len(arg)+header))
		}
	}
	return n
}

func argumentsAsFields(s *state, c *Command) int64 {
	return argumentBytes(s, c) + int64(len(c.Args))*store.FieldFootprint
}

// measureKey returns measure of a key, or 0 if it is missing.
func measureKey(s *state, key []byte, measure func(*item) int64) int64 {
	if it, live := s.Find(key); live {
		return measure(it)
	}
	return 0
}

// extension returns by how much a string grows if it is extended to size.
func extension(s *state, key []byte, size int64) int64 {
	if size < 0 || size > s.limits.ValueBytes {
		return 0 // the command gets that limit's error
	}
	return max(size-measureKey(s, key, (*item).Size), 0)
}

func byteOffset(c *Command) int64 { return c.Num }

func bitOffset(c *Command) int64 { return c.Num / 8 }

func longestSource(s *state, c *Command) (n int64) {
	for _, key := range c.Args[1:] {
		n = max(n, measureKey(s, key, (*item).Size))
	}
	return n
}

func copyGrowth(s *state, c *Command) int64 { return measureKey(s, c.Args[0], (*item).Footprint) }

func sortGrowth(s *state, c *Command) int64 { return measureKey(s, c.Args[1], (*item).Size) }
