package node

import (
	"strconv"
	"testing"
	"time"

	"github.com/raftkv/raftkv/raft"
)

func TestLogClock(t *testing.T) {
	const ms = time.Millisecond
	for _, tc := range []struct {
		name             string
		mono, wall, want time.Duration // how far each clock moves
	}{
		{"in step", 10 * ms, 10 * ms, 10 * ms},
		{"wall clock steps forward", 10 * ms, time.Hour, 10 * ms},
		{"wall clock steps back", 10 * ms, -time.Hour, 10 * ms},
		{"paused process", time.Hour, time.Hour, time.Hour},
		{"pause and step", time.Minute, time.Hour, time.Minute},
		{"monotonic clock steps forward", time.Hour, 10 * ms, 10 * ms},
		{"monotonic clock steps back", -time.Hour, 10 * ms, 0},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c := logClock{maxStep: 500 * ms}
			c.tick(Tick{Wall: raft.Time(year)})
			c.tick(Tick{Elapsed: tc.mono, Wall: raft.Time(year + tc.wall)})
			if got := time.Duration(c.now); got != tc.want {
				t.Errorf("log time moved by %v, want %v", got, tc.want)
			}
		})
	}
}

// Even without the clock exchange, log time ignores a step of the leader's wall
// clock, and a new leader goes on where the old one was (CK-01, CK-06).
func TestWallClockJumps(t *testing.T) {
	c := newCluster(t, 3, nil)
	h := c.elect(1)
	k := h.client()
	k.submit("a")
	c.tick(5)
	was := h.m.now
	c.wall += raft.Time(1000 * time.Hour)
	c.tick(50)
	k.submit("b")
	c.tick(2)
	if d := h.m.now - was; d > raft.Time(800*time.Millisecond) || d < raft.Time(400*time.Millisecond) {
		t.Errorf("log time moved by %v in about 57 ticks of 10ms", time.Duration(d))
	}
	was = h.m.now
	c.wall -= raft.Time(2000 * time.Hour)
	n := c.elect(2)
	k = n.client()
	k.submit("c")
	c.tick(5)
	if n.m.now < was {
		t.Errorf("log time went back by %v at the election", time.Duration(was-n.m.now))
	}
	was = n.m.now
	c.tick(50)
	k.submit("d")
	c.tick(2)
	if n.m.now <= was {
		t.Error("log time stands still under a wall clock in the past")
	}
}

// When something is due the leader lets time pass, at most ten times a second,
// and not at all while nothing is.
func TestTimeEntries(t *testing.T) {
	c := newCluster(t, 3, nil)
	h := c.elect(1)
	k := h.client()
	c.tick(100)
	if got := h.metrics.TimeEntries.Load(); got != 0 {
		t.Fatalf("%d time entries with nothing due", got)
	}
	due := int64(c.wall) + int64(300*time.Millisecond)
	k.submit("due " + itoa(due))
	c.tick(20)
	if h.metrics.TimeEntries.Load() != 0 || h.m.due == 0 {
		t.Fatalf("%d time entries before their time, due %d", h.metrics.TimeEntries.Load(), h.m.due)
	}
	c.tick(20)
	if got := h.metrics.TimeEntries.Load(); got != 1 || h.m.due != 0 {
		t.Errorf("%d time entries, want 1; due %d", got, h.m.due)
	}

	// Something new is due at every tick.
	was := h.metrics.TimeEntries.Load()
	for range 100 {
		h.r.deadline, h.r.hasDeadline = h.r.clocks.clock.now+1, true
		c.tick(1)
	}
	if got := h.metrics.TimeEntries.Load() - was; got < 5 || got > 11 {
		t.Errorf("%d time entries in a second, want about 10", got)
	}

	// Something stays due, as when a million keys expire together.
	was = h.metrics.TimeEntries.Load()
	for range 10 {
		h.r.deadline, h.r.hasDeadline = 1, true
		c.tick(1)
	}
	if got := h.metrics.TimeEntries.Load() - was; got != 10*backlogEntries {
		t.Errorf("%d time entries in 10 ticks with a backlog, want no pause", got)
	}
}

func itoa(n int64) string { return strconv.FormatInt(n, 10) }
