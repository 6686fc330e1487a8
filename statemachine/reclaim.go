package statemachine

import (
	"iter"
	"math"

	"github.com/raftkv/raftkv/statemachine/internal/codec"
)

// A cache makes room for a write that would take it well above its limit. Keys are evicted before
// the request and never inside a transaction or script, which must not see keys vanish:
//
//	command      for its estimate, or for its computed result before that is stored
//	transaction  for its arguments; if the hard limit still refuses it, for what it needed, and it runs again
//	script       if the hard limit refuses it, by an OpReclaim in the log, after which the leader runs it again
//
// Each repetition leaves the request at least 1/16 of the capacity more, or twice what it needed, so there are few.

// OpReclaim (key...) evicts other keys to make room for num bytes, and answers how many.
const OpReclaim Op = 19

func init() {
	register([]operation{
		{op: OpReclaim, name: "reclaim", level: reclaimLevel, class: classPlain, most: unbounded, frees: true, control: (*Machine).reclaim},
	})
}

// namedKeys yields the arguments that may name keys, including those of the commands that c carries.
// Where the row does not say which they are, it yields all.
func (c *Command) namedKeys() iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		o, lists := c.Op.info(), [][][]byte{c.Args}
		switch {
		case o.block:
			lists = nil
			for i := range c.Num {
				lists = append(lists, c.Args[2*i:][:1])
			}
			var inner Command
			for _, b := range c.Args[2*c.Num:] {
				if inner.Decode(b) != nil {
					continue // inspectBlock has checked it
				}
				for key := range inner.namedKeys() {
					if !yield(key) {
						return
					}
				}
			}
		case o.key != noKey:
			lists = [][][]byte{firstKey(c)}
			for _, more := range []func(*Command) [][]byte{o.edits, o.strings} {
				if more != nil {
					lists = append(lists, more(c))
				}
			}
		}
		for _, list := range lists {
			for _, key := range list {
				if !yield(key) {
					return
				}
			}
		}
	}
}

// evictionPlan says what to evict for a request.
type evictionPlan struct {
	goal   int64          // size of the state to reach; MaxInt64 if evicting is of no use
	spared map[*item]bool // the candidates that the request names, in any database
	names  [][]byte       // their keys
}

// planEviction plans for a request that adds need bytes.
func (s *state) planEviction(need int64, c *Command) evictionPlan {
	limit, policy := s.memory.Limit(), s.memory.Max.Policy
	ceiling := limit + max(limit/8, 4<<20)
	if s.memory.Capacity > 0 {
		ceiling = min(ceiling, s.memory.Capacity)
	}
	if limit == 0 || policy == NoEviction || need > ceiling-emptyFootprint {
		return evictionPlan{goal: math.MaxInt64} // emptying the store would not help
	}
	// The cost stays proportional to the write. A larger excess is left to the leader, which knows the reads.
	p := evictionPlan{goal: max(ceiling-need, s.used()-2*need)}
	if s.level < reclaimLevel || s.used() <= p.goal {
		return p
	}
	p.spared = make(map[*item]bool)
	kept := int64(emptyFootprint)
	for key := range c.namedKeys() {
		before := len(p.spared)
		for _, ks := range s.Databases() {
			if it := ks.Get(key); it != nil && !p.spared[it] && (it.Deadline() != 0 || !policy.volatile()) {
				p.spared[it] = true
				kept += it.Footprint()
			}
		}
		if len(p.spared) > before {
			p.names = append(p.names, key)
		}
	}
	if kept+need > s.memory.hardLimit() {
		p.goal = math.MaxInt64
	}
	return p
}

// evicts reports whether the plan has keys left to evict.
func (p *evictionPlan) evicts(s *state) bool {
	return s.used() > p.goal && s.candidates() > len(p.spared)
}

// admits reports whether the plan evicts keys and aims low enough for need bytes to pass the hard limit.
func (p *evictionPlan) admits(s *state, need int64) bool {
	return p.evicts(s) && p.goal+need <= s.memory.hardLimit()
}

func (ex *executor) carryOut(p *evictionPlan) {
	s := ex.st
	for random := codec.Rand(s.Applied.Index); p.evicts(s); {
		for _, v := range s.victims(s.used()-p.goal, codec.Rand(random.Next()), nil, p.spared) {
			ex.evictKey(v.in, v.it)
		}
	}
}

// evictFor makes room for a command that adds need bytes, unless it is part of a transaction or script.
// It reports whether the data is still above its limit because only keys that the command names are left.
func (ex *executor) evictFor(need int64, c *Command) (exhausted bool) {
	s := ex.st
	if s.memory.Max.Policy == NoEviction || s.Revocable() {
		return false
	}
	p := s.planEviction(need, c)
	ex.carryOut(&p)
	ex.admission.start = s.used()
	return len(p.spared) > 0 && s.used() > max(p.goal, s.memory.Limit())
}

// reclaimForRetry evicts keys for a transaction that was rolled back, and reports whether it should run again.
func (m *Machine) reclaimForRetry(c *Command) bool {
	s, need := m.st, m.admission.demand
	if s.level < reclaimLevel || need == 0 {
		return false
	}
	p := s.planEviction(need, c)
	if !p.admits(s, need) {
		return false
	}
	m.carryOut(&p)
	m.outOfMemory-- // the client does not see that refusal
	m.beginAdmission()
	return true
}

func (m *Machine) reclaim(c *Command, _ *item, dst []byte) []byte {
	before, p := m.evicted, m.st.planEviction(max(c.Num, 0), c)
	m.carryOut(&p)
	return appendInt(dst, int64(m.evicted-before))
}

// AllowEviction lets Run put off a request that a cache can make room for, instead of refusing it.
// The caller must ask Eviction whenever Run returns neither an entry nor a result.
func (v *View) AllowEviction() { v.allowEviction = true }

// Eviction returns the data of an entry that makes room for the request that Run has put off, or nil if a new
// view is all that it needs. The request should run again once the entry is applied.
func (v *View) Eviction() []byte { return v.eviction }

// awaitsEviction reports whether the request that just ran should run again with more memory.
func (v *View) awaitsEviction(c *Command) bool {
	s, need := v.base.st, v.m.admission.demand
	if !v.allowEviction || need == 0 || s.level < reclaimLevel || s.memory.Max.Policy == NoEviction {
		return false
	}
	if v.started {
		return true // the plan needs the state with the effects of the earlier requests
	}
	v.giveBack()
	p := s.planEviction(need, c)
	if p.admits(s, need) && len(p.names) <= MaxArgs {
		v.eviction = AppendCommand(nil, Command{Op: OpReclaim, Num: need, Args: p.names})
	}
	return v.eviction != nil
}
