package statemachine

import (
	"encoding/binary"
	"math"

	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/statemachine/internal/codec"
)

// The state stores all times as log time, which measures durations and never steps. Clients see cluster time:
// log time plus state.offset. Every Unix time in a command or a result goes through toLog or toWall.

// OpClock sets the offset from log time to cluster time to num milliseconds. It has no arguments.
const OpClock Op = 16

const (
	sectionClock = 10 // of a snapshot; present only if the offset is not 0
	tagClock     = 40 // of the state hash: the offset, if it is not 0

	maxOffsetMillis = math.MaxInt64 / millisecond // fits a raft.Time
)

func init() {
	register([]operation{
		{op: OpClock, name: "clock", level: clockLevel, class: classPlain, control: (*Machine).setOffset},
	})
}

// ClockCommand returns the command that sets the offset, in whole milliseconds.
func ClockCommand(offset raft.Time) []byte {
	return AppendCommand(nil, Command{Op: OpClock, Num: int64(offset) / millisecond})
}

// ClockOffset returns cluster time minus log time.
func (m *Machine) ClockOffset() raft.Time { return raft.Time(m.st.offset * millisecond) }

// Wall returns the cluster time at Applied, in nanoseconds since the Unix epoch. Unlike Now, it can step back.
func (m *Machine) Wall() raft.Time {
	return raft.Time(shift(int64(m.st.Now), int64(m.ClockOffset())))
}

// Wall returns the cluster time that the scripts see.
func (v *View) Wall() raft.Time { return v.m.Wall() }

// QueryAt is Query with the current log time, so that TTLs count down between
// entries. Which keys exist still depends on the applied entries alone.
func (m *Machine) QueryAt(now raft.Time, cmd, dst []byte) []byte {
	m.st.readAt = now
	defer func() { m.st.readAt = 0 }() // also after a panic: Apply must never see it
	return m.Query(cmd, dst)
}

func (m *Machine) setOffset(c *Command, _ *item, dst []byte) []byte {
	if !validOffset(c.Num) {
		return appendErrorf(dst, "ERR clock offset of %d ms is out of range", c.Num)
	}
	m.st.offset = c.Num
	return appendOK(dst)
}

func validOffset(ms int64) bool { return -maxOffsetMillis <= ms && ms <= maxOffsetMillis }

// toLog converts Unix milliseconds to log time.
func (s *state) toLog(unixMillis int64) int64 { return shift(unixMillis, -s.offset) }

// toWall converts milliseconds of log time to Unix time.
func (s *state) toWall(logMillis int64) int64 { return shift(logMillis, s.offset) }

// wallMillis returns cluster time in Unix milliseconds.
func (s *state) wallMillis() int64 { return s.toWall(s.NowMillis()) }

// shift adds by to a time without overflow. Times up to 0 mean "none" or "invalid": they
// are left alone, and no other time becomes one.
func shift(t, by int64) int64 {
	switch {
	case t <= 0:
		return t
	case by > math.MaxInt64-t:
		return math.MaxInt64
	}
	return max(t+by, 1)
}

func appendOffset(dst []byte, offset int64) []byte {
	if offset == 0 {
		return dst
	}
	return binary.AppendVarint(append(dst, sectionClock), offset)
}

// clockOffset reads the section that appendOffset wrote, if it is there.
func (r *source) clockOffset(s *state) {
	if next, _ := r.R.Peek(1); s.level < clockLevel || len(next) == 0 || next[0] != sectionClock {
		return
	}
	r.section(sectionClock)
	if s.offset = r.Varint(); s.offset == 0 || !validOffset(s.offset) {
		r.Fail(codec.Malformed("clock offset %d", s.offset))
	}
}
