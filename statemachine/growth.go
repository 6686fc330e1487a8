package statemachine

import "github.com/raftkv/raftkv/statemachine/internal/store"

// growthRule is the growth column of a write: which memory limit applies, and to how many bytes.
type growthRule struct {
	check func(*Command) memoryCheck
	bytes func(*state, *Command) int64 // estimated before the command runs

	// computed replaces the estimate from reclaimLevel on: the handler builds a value within
	// executor.resultLimit and passes it to executor.replace, which charges it.
	computed bool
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
	addsArguments     = &growthRule{check: always(checkLimit), bytes: argumentsAsFields}
	transactionGrowth = &growthRule{check: always(checkInside), bytes: argumentsAsFields}
	pushGrowth        = &growthRule{check: unlessRequeued, bytes: argumentBytes}
	zaddGrowth        = &growthRule{check: unlessRequeued, bytes: argumentsAsFields}
)

// adds returns the rule of a write that can allocate more than its arguments.
func adds(more func(*state, *Command) int64) *growthRule {
	return &growthRule{check: always(checkLimit), bytes: func(s *state, c *Command) int64 { return argumentsAsFields(s, c) + more(s, c) }}
}

// stores returns the rule of a STORE command. estimate applies below reclaimLevel.
func stores(estimate func(*state, *Command) int64) *growthRule {
	rule := adds(estimate)
	rule.computed = true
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

func argumentBytes(_ *state, c *Command) int64 {
	n := int64(store.KeyFootprint)
	for _, arg := range c.Args {
		n += int64(len(arg))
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

func rangeGrowth(s *state, c *Command) int64 { return extension(s, c.Args[0], c.Num) }

func bitGrowth(s *state, c *Command) int64 { return extension(s, c.Args[0], c.Num/8) }

func longestSource(s *state, c *Command) (n int64) {
	for _, key := range c.Args[1:] {
		n = max(n, measureKey(s, key, (*item).Size))
	}
	return n
}

func copyGrowth(s *state, c *Command) int64 { return measureKey(s, c.Args[0], (*item).Footprint) }

func sortGrowth(s *state, c *Command) int64 { return measureKey(s, c.Args[1], (*item).Size) }
