package statemachine

import (
	"math"

	"github.com/raftkv/raftkv/statemachine/internal/store"
)

func init() {
	register([]operation{
		{op: OpExpire, name: "expire", level: 1, class: classWrite, flags: FlagIn | FlagAt | FlagNX | FlagXX | FlagGT | FlagLT, least: 1, most: 1, frees: true,
			edits: noKeys, growth: addsNothing, undo: undoKey, traits: neverRefused | ignoresElements, run: (*executor).expire},
		{op: OpPersist, name: "persist", level: 1, class: classWrite, least: 1, most: 1,
			edits: noKeys, growth: addsNothing, undo: undoKey, traits: ignoresElements, run: (*executor).persist},
		{op: OpTTL, name: "pttl", level: 1, class: classRead, least: 1, most: 1, key: anyKey,
			traits: ignoresElements | noTouch, run: (*executor).ttl},
		{op: OpDeadline, name: "pexpiretime", level: 1, class: classRead, least: 1, most: 1, key: anyKey,
			traits: ignoresElements | noTouch, run: (*executor).expireTime},
	})
}

// expire sets a deadline if the key is there and the condition allows it.
func (ex *executor) expire(c *Command, _ *item, dst []byte) []byte {
	s := ex.st
	deadline, passed, fault := s.requestedDeadline(c)
	if fault != "" {
		return appendError(dst, fault)
	}
	it := s.FindForWrite(c.Args[0])
	if it == nil || !allowsDeadline(c.Flags, it.Deadline(), deadline) {
		return appendInt(dst, 0)
	}
	if passed {
		deadline = math.MinInt64
	}
	s.limitLife(it, deadline)
	return appendInt(dst, 1)
}

// requestedDeadline returns the deadline of an EXPIRE in log time. passed reports a TTL that is not positive.
func (s *state) requestedDeadline(c *Command) (deadline int64, passed bool, fault string) {
	switch c.Flags & (FlagIn | FlagAt) {
	case FlagAt:
		return s.toLog(c.Num), false, ""
	case FlagIn:
		if c.Num > math.MaxInt64-s.nextMillis() {
			return 0, false, errExpire
		}
		return s.nextMillis() + c.Num, c.Num <= 0, ""
	}
	return 0, false, errSyntax
}

// allowsDeadline reports whether NX, XX, GT and LT allow replacing a deadline; 0 is none.
func allowsDeadline(f Flags, old, deadline int64) bool {
	if old == 0 {
		return f&(FlagXX|FlagGT) == 0
	}
	return f&FlagNX == 0 && (f&FlagGT == 0 || deadline > old) && (f&FlagLT == 0 || deadline < old)
}

// persist takes the deadline away.
func (ex *executor) persist(c *Command, _ *item, dst []byte) []byte {
	it := ex.st.FindForWrite(c.Args[0])
	if it != nil && ex.st.lift(it) {
		return appendInt(dst, 1)
	}
	return appendInt(dst, 0)
}

func (ex *executor) ttl(_ *Command, it *item, dst []byte) []byte {
	return appendInt(dst, ex.st.keyTTL(it, false))
}

func (ex *executor) expireTime(_ *Command, it *item, dst []byte) []byte {
	return appendInt(dst, ex.st.keyTTL(it, true))
}

// keyTTL is reportTTL for a key, or -2 if it is missing.
func (s *state) keyTTL(it *item, absolute bool) int64 {
	if it == nil {
		return -2
	}
	return s.reportTTL(it.Deadline(), absolute)
}

// reportTTL returns a deadline as Unix time or as a TTL, in milliseconds, or -1 if there is none.
func (s *state) reportTTL(deadline int64, absolute bool) int64 {
	switch {
	case deadline == 0:
		return -1
	case absolute:
		return s.toWall(deadline)
	}
	// Rounded as the deadline was: never more than was asked for.
	return max(deadline-max(s.nextMillis(), int64(s.readAt)/millisecond), 0)
}

// newDeadline is the deadline that a command asks for, in milliseconds; 0 is
// none. The texts name 'set'; servers put the name of the command there that a client sent.
func (s *state) newDeadline(c *Command) (deadline int64, fault string) {
	switch c.Flags & (FlagIn | FlagAt | FlagKeepTTL | FlagPersist) {
	case 0, FlagKeepTTL, FlagPersist:
		return 0, ""
	case FlagAt:
		if c.Num <= 0 {
			return 0, errExpire
		}
		return s.toLog(c.Num), ""
	case FlagIn:
		if c.Num <= 0 || c.Num > math.MaxInt64-s.nextMillis() {
			return 0, errExpire
		}
		return s.nextMillis() + c.Num, ""
	}
	return 0, errSyntax
}

// nextMillis is log time rounded up: a key lives at least as long as was asked for.
func (s *state) nextMillis() int64 {
	now := s.NowMillis()
	if int64(s.Now)%millisecond != 0 {
		now++
	}
	return now
}

// limitLife gives a stored key a deadline; one that has passed removes it.
func (s *state) limitLife(it *item, deadline int64) {
	if deadline <= s.NowMillis() {
		s.Remove(it, "del", store.OfAny)
		return
	}
	s.SetDeadline(it, deadline)
	s.changed(it, "expire", store.OfAny)
}

// lift takes the deadline of a stored key away and tells whether it had one.
func (s *state) lift(it *item) bool {
	if it.Deadline() == 0 {
		return false
	}
	s.SetDeadline(it, 0)
	s.changed(it, "persist", store.OfAny)
	return true
}
