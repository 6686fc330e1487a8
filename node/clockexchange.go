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

func (cl *clocks) exchangesClocks() bool { return cl.cfg.ClockOffset != nil }

// sampleOf returns a member's sample, extrapolated to this turn, if it is fresh.
func (cl *clocks) sampleOf(id raft.NodeID) (clockSample, bool) {
	if id == cl.cfg.Raft.ID {
		return clockSample{clockReading: clockReading{wall: cl.clock.wall()}}, true
	}
	for _, s := range cl.walls.samples {
		if age := cl.sampleAge(s); s.from == id && age <= clockSampleTTL {
			s.wall += raft.Time(age)
			s.now += raft.Time(age)
			return s, true
		}
	}
	return clockSample{}, false
}

func (cl *clocks) sampleAge(s clockSample) time.Duration {
	return cl.clock.mono - s.askedAt - s.roundTrip
}

// askClocks sends this node's clocks to all members and requests theirs.
func (cl *clocks) askClocks() {
	cl.walls.askedAt = cl.clock.mono
	for i := range cl.membership.Members {
		cl.askClock(cl.membership.Members[i].ID)
	}
}

func (cl *clocks) askClock(id raft.NodeID) {
	if cl.exchangesClocks() && id != cl.cfg.Raft.ID && cl.cfg.PeerLevel(id) >= cl.walls.level {
		cl.sendClock(id, cl.cfg.Raft.Boot, clockReading{askedAt: cl.clock.mono})
	}
}

func (cl *clocks) sendClock(to raft.NodeID, boot uint64, p clockReading) {
	c := &cl.clock
	if cl.followLog(); !c.readable() {
		return
	}
	p.running, p.wall, p.now, p.base = c.running, c.wall(), max(c.now, c.base), c.base
	cl.sendControl(to, appendClock(appendPacket(nil, packetClock, boot), p))
}

// onClock handles a packetClock. If that answers a request of this node, it returns the round-trip time.
func (cl *clocks) onClock(from raft.NodeID, boot uint64, d *packetReader) (roundTrip time.Duration, measured bool) {
	p := d.clock()
	if d.err != nil || !cl.clock.readable() {
		return 0, false
	}
	cl.adoptClock(from, p)
	switch w := &cl.walls; {
	case !p.answer:
		cl.sendClock(from, boot, clockReading{answer: true, askedAt: p.askedAt})
	case boot == cl.cfg.Raft.Boot && p.askedAt <= cl.clock.mono:
		w.samples = slices.DeleteFunc(w.samples, func(s clockSample) bool { return s.from == from || cl.sampleAge(s) > clockSampleTTL })
		w.samples = append(w.samples, clockSample{p, from, cl.clock.mono - p.askedAt})
		return cl.clock.mono - p.askedAt, true
	}
	return 0, false
}

// adoptClock continues another node's running log clock, which carries idle time across restarts and elections.
// The invariant of logClock transfers only between nodes whose logs end at the same time.
func (cl *clocks) adoptClock(from raft.NodeID, p clockReading) {
	cl.followLog()
	c, leader := &cl.clock, cl.core.Leader()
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
