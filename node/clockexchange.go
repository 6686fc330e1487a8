package node

import (
	"encoding/binary"
	"math"
	"slices"
	"time"

	"github.com/raftkv/raftkv/raft"
)

const (
	// clockInterval is the pause between two requests for the other members' clocks.
	clockInterval = 500 * time.Millisecond
	// clockSampleTTL is how long an answer counts. It is below offsetDelay: one sample never changes the offset.
	clockSampleTTL = 3 * clockInterval
)

// clockReading is the body of a packetClock: the sender's clocks, as a request or as the answer to one.
type clockReading struct {
	answer    bool
	running   bool
	askedAt   time.Duration // monotonic time of the requester
	wall      raft.Time
	now, base raft.Time // see logClock
}

// clockSample is a member's latest answer. On arrival its wall clock was between wall and wall+roundTrip.
type clockSample struct {
	clockReading
	from      raft.NodeID
	roundTrip time.Duration
}

func (r *Replica) exchangesClocks() bool { return r.cfg.ClockOffset != nil }

// clockOf returns a member's sample, extrapolated to this turn, if it is fresh.
func (r *Replica) clockOf(id raft.NodeID) (clockSample, bool) {
	if id == r.cfg.Raft.ID {
		return clockSample{clockReading: clockReading{wall: r.clock.wall()}}, true
	}
	for _, s := range r.walls.samples {
		if age := r.sampleAge(s); s.from == id && age <= clockSampleTTL {
			s.wall += raft.Time(age)
			s.now += raft.Time(age)
			return s, true
		}
	}
	return clockSample{}, false
}

func (r *Replica) sampleAge(s clockSample) time.Duration {
	return r.clock.mono - s.askedAt - s.roundTrip
}

// askClocks sends this node's clocks to all members and requests theirs.
func (r *Replica) askClocks() {
	r.walls.askedAt = r.clock.mono
	for i := range r.membership.Members {
		r.askClock(r.membership.Members[i].ID)
	}
}

func (r *Replica) askClock(id raft.NodeID) {
	if r.exchangesClocks() && id != r.cfg.Raft.ID && r.cfg.PeerLevel(id) >= r.walls.level {
		r.sendClock(id, r.cfg.Raft.Boot, clockReading{askedAt: r.clock.mono})
	}
}

func (r *Replica) sendClock(to raft.NodeID, boot uint64, p clockReading) {
	c := &r.clock
	if r.followLog(); !c.readable() {
		return
	}
	p.running, p.wall, p.now, p.base = c.running, c.wall(), max(c.now, c.base), c.base
	r.sendControl(to, appendClock(appendPacket(nil, packetClock, boot), p))
}

func (r *Replica) onClock(from raft.NodeID, boot uint64, d *packetReader) {
	p := d.clock()
	if d.err != nil || !r.clock.readable() {
		return
	}
	r.adoptClock(from, p)
	switch w := &r.walls; {
	case !p.answer:
		r.sendClock(from, boot, clockReading{answer: true, askedAt: p.askedAt})
	case boot == r.cfg.Raft.Boot && p.askedAt <= r.clock.mono:
		w.samples = slices.DeleteFunc(w.samples, func(s clockSample) bool { return s.from == from || r.sampleAge(s) > clockSampleTTL })
		w.samples = append(w.samples, clockSample{p, from, r.clock.mono - p.askedAt})
		r.noteRoundTrip(from, r.clock.mono-p.askedAt)
	}
}

// adoptClock continues another node's running log clock, which carries idle time across restarts and elections.
// The invariant of logClock transfers only between nodes whose logs end at the same time.
func (r *Replica) adoptClock(from raft.NodeID, p clockReading) {
	r.followLog()
	c, leader := &r.clock, r.core.Leader()
	switch {
	case !p.running:
	case p.base != c.base:
		c.running = c.running || from == leader // its entries are on their way, and set the clock
	case from == leader:
		c.now, c.running = p.now, true
	case leader == raft.None || !c.running:
		c.now, c.running = max(c.now, p.now), true
	}
}

// Flags of a packetClock.
const (
	clockAnswer = 1 << iota
	clockRunning
)

func appendClock(dst []byte, p clockReading) []byte {
	var flags byte
	if p.answer {
		flags |= clockAnswer
	}
	if p.running {
		flags |= clockRunning
	}
	dst = append(dst, flags)
	for _, t := range [...]raft.Time{raft.Time(p.askedAt), p.wall, p.now, p.base} {
		dst = binary.AppendUvarint(dst, uint64(t))
	}
	return dst
}

func (d *packetReader) clock() clockReading {
	flags := d.byte()
	return clockReading{
		answer: flags&clockAnswer != 0, running: flags&clockRunning != 0,
		askedAt: time.Duration(d.time(maxClock)), wall: d.time(maxClock), now: d.time(math.MaxInt64), base: d.time(math.MaxInt64),
	}
}

func (d *packetReader) time(limit raft.Time) raft.Time {
	t := d.uvarint()
	if t > uint64(limit) {
		d.fault("time")
		return 0
	}
	return raft.Time(t)
}
