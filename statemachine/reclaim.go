package statemachine

import (
	"iter"
	"math"

	"github.com/zeebo/xxh3"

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
//
// Evictions cannot be undone. From growthLevel, a request that is sure to end in OOM evicts nothing, and one that
// may still do so evicts at most 1/8 of what it could. That is every script, and a transaction with unknown growth ahead.

const (
	evictionShare = 8 // the divisor of that share

	maxScriptRounds = 4  // of eviction for one script
	maxPutOff       = 64 // scripts whose rounds are remembered
)

// OpReclaim (key...) evicts other keys to make room for num bytes, and answers how many.
// Seq is evictionPlan.start.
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

	// start is the size of the state before the request's first eviction, or 0 if evictionShare does not apply.
	start int64
	cache int64 // bytes that could be evicted then, as far as they were counted
	exact bool  // all were
}

// evictable returns the bytes of the keys that the plan could evict. It may stop counting at enough.
func (p *evictionPlan) evictable(s *state, enough int64) (n int64) {
	if !s.memory.Max.Policy.volatile() {
		n = s.TotalFootprint()
		for it := range p.spared { // a sum, so the order does not matter
			n -= it.Footprint()
		}
		return n
	}
	for _, ks := range s.Databases() {
		timed := ks.Timed()
		for i := 0; i < timed.Len() && n < enough; i++ {
			if it := timed.At(i); !p.spared[it] {
				n += it.Footprint()
			}
		}
	}
	return n
}

// reaches reports whether evicting can shrink the state to size.
func (p *evictionPlan) reaches(s *state, size int64) bool {
	excess := s.used() - size
	return excess <= 0 || p.evictable(s, excess) >= excess
}

// allows reports whether evictionShare lets the state shrink to size.
func (p *evictionPlan) allows(s *state, size int64) bool {
	if p.start == 0 {
		return true
	}
	least := (p.start - size) * evictionShare
	if least > p.cache && !p.exact {
		left := p.evictable(s, 2*least)
		p.cache, p.exact = p.start-s.used()+left, left < 2*least
	}
	return least <= p.cache
}

// limitToShare applies evictionShare to a request that found a state of this size before it evicted anything.
func (p *evictionPlan) limitToShare(s *state, start int64) {
	if s.level >= growthLevel {
		p.start = max(start, s.used())
	}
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
	hard := s.memory.hardLimit()
	if !p.evicts(s) || p.goal+need > hard {
		return false
	}
	return s.level < growthLevel || p.reaches(s, hard-need) && p.allows(s, hard-need)
}

func (ex *executor) carryOut(p *evictionPlan) {
	s := ex.st
	for random := codec.Rand(s.Applied.Index); p.evicts(s); {
		before := s.used()
		victims := s.victims(before-p.goal, codec.Rand(random.Next()), nil, p.spared)
		for _, v := range victims {
			if p.allows(s, s.used()-v.it.Footprint()) {
				ex.evictKey(v.in, v.it)
			}
		}
		if len(victims) > 0 && s.used() == before {
			return // the share is used up
		}
	}
}

// evictFor makes room for a command that adds need bytes, unless it is part of a transaction or script.
// It reports whether the command must be refused because too few keys that it does not name can be evicted.
func (ex *executor) evictFor(need int64, c *Command) (exhausted bool) {
	s := ex.st
	if s.memory.Max.Policy == NoEviction || s.Revocable() {
		return false
	}
	p, check := s.planEviction(need, c), c.Op.info().growth.check(c)
	if s.level >= growthLevel && s.used() > p.goal {
		// A computed result is refused for the limit only if named keys take the memory.
		refusable := check == checkLimit && (ex.admission.storing == nil || len(p.spared) > 0)
		switch hard := s.memory.hardLimit(); {
		case check == checkInside:
			p.limitToShare(s, 0)
		case refusable && !p.reaches(s, max(p.goal, s.memory.Limit())):
			return true
		case p.goal+need > hard || !p.reaches(s, hard-need):
			return false // the hard limit will refuse it
		}
	}
	ex.carryOut(&p)
	ex.admission.start = s.used()
	return check == checkLimit && len(p.spared) > 0 && s.used() > max(p.goal, s.memory.Limit())
}

// reclaimForRetry evicts keys for a transaction that was rolled back, and reports whether it should run again.
func (m *Machine) reclaimForRetry(c *Command) bool {
	s, need := m.st, m.admission.demand
	if s.level < reclaimLevel || need == 0 {
		return false
	}
	p, before, start := s.planEviction(need, c), s.used(), m.admission.unevicted
	if !m.sureToFit(c, &p) {
		p.limitToShare(s, start)
	}
	if !p.admits(s, need) {
		return false
	}
	if m.carryOut(&p); s.used() == before {
		return false
	}
	m.outOfMemory-- // the client does not see that refusal
	m.beginAdmission()
	m.admission.unevicted = start
	return true
}

// sureToFit reports whether enough can be evicted for a transaction that the hard limit has
// refused, whatever the commands after the refused one add.
func (m *Machine) sureToFit(c *Command, p *evictionPlan) bool {
	s, a := m.st, &m.admission
	if len(a.allowances) > 0 {
		return false // XREADGROUP takes more if there is more
	}
	most := a.demand + conversionBytes
	for _, b := range c.Args[2*c.Num:][a.ran:] {
		if m.nested.Decode(b) != nil {
			continue // inspectBlock has checked it
		}
		bytes, known := growthBound(s, &m.nested)
		if !known {
			return false
		}
		most += bytes
	}
	worst := s.planEviction(most, c)
	return worst.admits(s, most) && p.reaches(s, s.memory.Limit())
}

func (m *Machine) reclaim(c *Command, _ *item, dst []byte) []byte {
	before, p := m.evicted, m.st.planEviction(max(c.Num, 0), c)
	if c.Seq != 0 {
		p.limitToShare(m.st, int64(min(c.Seq, uint64(MaxMemoryBytes)/evictionShare)))
	}
	m.carryOut(&p)
	return appendInt(dst, int64(m.evicted-before))
}

// AllowEviction lets Run put off a request that a cache can make room for, instead of refusing it.
// The caller must ask Eviction whenever Run returns neither an entry nor a result.
func (v *View) AllowEviction() { v.allowEviction = true }

// Eviction returns the data of an entry that makes room for the request that Run has put off, or nil if a new
// view is all that it needs. The request should run again once the entry is applied.
func (v *View) Eviction() []byte { return v.eviction }

// putOff is what a leader remembers of a script that awaits eviction, by the hash of its request.
type putOff struct {
	start  int64 // see evictionPlan
	rounds int
}

// awaitsEviction reports whether the request that just ran should run again with more memory.
func (v *View) awaitsEviction(c *Command, request []byte) (again bool) {
	s, need := v.base.st, v.m.admission.demand
	if need == 0 && len(v.base.putOff) == 0 {
		return false
	}
	id := xxh3.Hash(request)
	defer func() {
		if !again {
			delete(v.base.putOff, id)
		}
	}()
	if !v.allowEviction || need == 0 || s.level < reclaimLevel || s.memory.Max.Policy == NoEviction {
		return false
	}
	if v.started {
		return true // the plan needs the state with the effects of the earlier requests
	}
	v.giveBack()
	p, past := s.planEviction(need, c), v.base.putOff[id]
	if c.Op != OpEval || c.Flags&FlagCommand == 0 { // a single command, such as GEOSEARCHSTORE, needs no more in its next run
		p.limitToShare(s, past.start)
	}
	if !p.admits(s, need) || len(p.names) > MaxArgs || p.start != 0 && past.rounds == maxScriptRounds {
		return false
	}
	if v.base.putOff == nil || len(v.base.putOff) > maxPutOff { // their clients are gone
		v.base.putOff = make(map[uint64]putOff)
	}
	v.base.putOff[id] = putOff{p.start, past.rounds + 1}
	v.eviction = AppendCommand(nil, Command{Op: OpReclaim, Num: need, Seq: uint64(p.start), Args: p.names})
	return true
}
