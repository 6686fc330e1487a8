package statemachine

import (
	"math"

	"github.com/raftkv/raftkv/statemachine/internal/store"
	"github.com/raftkv/raftkv/statemachine/internal/stream"
)

// A pending entry takes ten times the memory of a small stream entry, so one XREADGROUP could double the data.
// Refusing it would keep consumers from draining a full node. From growthLevel it delivers what fits instead:
//
//	pending entries  up to the hard limit, less a reserve for new consumers and for the rest of a script
//	a consumer       up to the hard limit; a read that leaves nothing pending also runs without creating it
//	one entry        at any size, for an existing consumer that has nothing pending
//
// A script's effects and the second run of a transaction are not admitted again, and must deliver the
// same entries. They get the allowance of the first run: in Command.Seq, and in admission.allowances.

// pendingAllowance is the memory that the running XREADGROUP may add, in bytes.
type pendingAllowance struct {
	total, spent int64
	reserve      int64 // the part of total that pending entries leave free
	limited      bool  // the read did less than it was asked to
	lacking      int64 // what a stream that delivered nothing would have needed, or 0
}

var pendingBytes = store.RowFootprint(0)

// allowPending returns the allowance of an XREADGROUP. A cache evicts for it first.
func (ex *executor) allowPending(c *Command, reads []groupRead) pendingAllowance {
	s, a := ex.st, &ex.admission
	p := pendingAllowance{total: math.MaxInt64, reserve: s.memory.Capacity / 64}
	if s.level < growthLevel {
		return p
	}
	switch {
	case a.checked:
		if s.memory.Max.Policy != NoEviction && !s.Revocable() {
			ex.evictForPending(c, reads, p.reserve)
		}
		p.total = max(s.memory.hardLimit()-max(s.used(), a.start+a.growth), 0)
		if s.InTransaction() {
			a.allowances = append(a.allowances, p.total)
		}
	case a.serving:
		p.total = max(s.memory.hardLimit()-s.used(), 0)
	case len(a.allowances) > 0:
		p.total, a.allowances = a.allowances[0], a.allowances[1:]
	}
	if c.Seq != 0 && c.Seq-1 < uint64(p.total) {
		p.total = int64(c.Seq - 1)
	}
	return p
}

// evictForPending evicts for the entries that a read may deliver, but for at most 1/16 of the limit.
func (ex *executor) evictForPending(c *Command, reads []groupRead, reserve int64) {
	s, need := ex.st, int64(0)
	most := s.memory.Limit() / 16
	for _, r := range reads {
		x := r.it.Stream()
		g, _ := x.Group(c.Args[0])
		need += joinBytes(x, &g, c.Args[1])
		if r.fresh && c.Flags&FlagNoAck == 0 && g.Last.Less(x.Last) {
			entries := int64(0)
			x.Ascend(g.Last, func(e stream.Entry) bool {
				if e.ID != g.Last {
					entries, need = entries+1, need+pendingBytes
				}
				return need < most && (c.Num <= 0 || entries < c.Num)
			})
		}
	}
	if need > 0 {
		ex.evictFor(min(need, most)+max(s.used()+reserve-s.memory.hardLimit(), 0), c)
	}
}

// joinBytes returns the memory that creating a consumer adds, or 0 if it exists.
func joinBytes(s *stream.Stream, g *stream.Group, name []byte) int64 {
	if _, there := s.Consumer(g, name); there {
		return 0
	}
	return store.RowFootprint(len(name))
}

// join reports whether a consumer exists or may be created, with room for so many pending entries.
func (p *pendingAllowance) join(s *stream.Stream, g *stream.Group, name []byte, entries int64) bool {
	bytes := joinBytes(s, g, name)
	if bytes > 0 && bytes+entries*pendingBytes > p.total-p.spent {
		p.limited = true
		return false
	}
	p.spent += bytes
	return true
}

// entries returns how many new entries a consumer may get. A missing consumer is charged.
func (p *pendingAllowance) entries(s *stream.Stream, g *stream.Group, name []byte) int64 {
	x, _ := s.Consumer(g, name)
	n := int64(0)
	if p.join(s, g, name, 1) {
		if n = max(p.total-p.spent-p.reserve, 0) / pendingBytes; x.Pending == 0 {
			n = max(n, 1)
		}
	}
	if n == 0 {
		p.limited, p.lacking = true, joinBytes(s, g, name)+pendingBytes+p.reserve
	}
	return n
}

// delivered records that a stream delivered n entries, of the most that entries allowed.
func (p *pendingAllowance) delivered(n, most int64) {
	p.spent += n * pendingBytes
	p.limited = p.limited || n == most
}

// settlePending charges what an XREADGROUP added.
func (ex *executor) settlePending(p *pendingAllowance) {
	if ex.st.level < growthLevel {
		return
	}
	ex.admission.growth += p.spent
	if p.limited {
		ex.admission.replaySeq = uint64(p.total) + 1
	}
}

// refusePending refuses an XREADGROUP that could deliver nothing, and aborts its transaction or script.
func (ex *executor) refusePending(p *pendingAllowance, dst []byte) []byte {
	a := &ex.admission
	ex.outOfMemory++
	a.demand = max(ex.st.used()-a.start, a.growth) + p.lacking
	return ex.refuse(dst, OutOfMemory)
}
