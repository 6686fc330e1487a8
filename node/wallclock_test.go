package node

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/raftkv/raftkv/raft"
)

const (
	year     = 365 * 24 * time.Hour
	testTick = 10 * time.Millisecond
)

// ClockOffset returns the argument of the last "offset" command.
func (m *machine) ClockOffset() (offset raft.Time) {
	for _, cmd := range m.list {
		if strings.HasPrefix(cmd, "offset ") {
			fmt.Sscanf(cmd, "offset %d", &offset)
		}
	}
	return offset
}

// clockCluster is a cluster whose nodes exchange clocks. cluster.wall is true time.
type clockCluster struct {
	*cluster
	skew map[raft.NodeID]time.Duration
	old  map[raft.NodeID]bool // nodes that run a binary of level 1, without the exchange
	log  bytes.Buffer
}

func newClockCluster(t *testing.T, n int, old ...raft.NodeID) *clockCluster {
	c := &clockCluster{skew: map[raft.NodeID]time.Duration{}, old: map[raft.NodeID]bool{}}
	for _, id := range old {
		c.old[id] = true
	}
	c.cluster = newCluster(t, n, c.configure)
	c.wall = raft.Time(50 * year)
	return c
}

func (c *clockCluster) configure(cfg *Config) {
	if c.old[cfg.Raft.ID] {
		return
	}
	cfg.Logger = slog.New(slog.NewTextHandler(&c.log, nil))
	cfg.MaxLevel = 2
	cfg.Level = func(n uint32) []byte { return fmt.Appendf(nil, "level %d", n) }
	cfg.ClockOffset = func(d raft.Time) []byte { return fmt.Appendf(nil, "offset %d", d) }
	cfg.Needs = func(cmd []byte) uint32 { return 1 + uint32(bytes.Count(cmd, []byte("offset"))) }
	cfg.PeerLevel = func(id raft.NodeID) uint32 {
		switch {
		case c.host(id).down:
			return 0
		case c.old[id]:
			return 1
		}
		return 2
	}
}

func (c *clockCluster) pass(d time.Duration) {
	for range d / testTick {
		c.wall += raft.Time(testTick)
		for _, h := range c.hosts {
			if !h.down {
				h.r.Handle(Tick{Elapsed: testTick, Wall: c.wall + raft.Time(c.skew[h.id])})
			}
		}
		c.settle()
	}
}

func (c *clockCluster) lead(id raft.NodeID) {
	c.t.Helper()
	c.standing = id
	for range 200 {
		if c.host(id).r.leads() {
			return
		}
		for _, h := range c.hosts {
			if !h.down && h.r.leads() {
				h.r.Handle(Transfer{To: id, Done: func(error) {}})
			}
		}
		c.pass(testTick)
	}
	c.t.Fatalf("node %v is not elected", id)
}

func (c *clockCluster) stepAll(d time.Duration) {
	for _, h := range c.hosts {
		c.skew[h.id] = d
	}
}

// write makes a node the leader, writes through it, and returns how far log time and cluster time were ahead of true time.
func (c *clockCluster) write(id raft.NodeID) (log, cluster time.Duration) {
	c.t.Helper()
	c.lead(id)
	h := c.host(id)
	k := h.client()
	k.submit("w")
	for c.settle(); len(k.replies) == 0; {
		c.pass(testTick)
	}
	k.want("ok w")
	log = time.Duration(h.m.now - c.wall)
	return log, log + time.Duration(h.m.ClockOffset())
}

func (c *clockCluster) wantAhead(id raft.NodeID, wantLog, wantCluster time.Duration) {
	c.t.Helper()
	const tolerance = 30 * time.Millisecond
	if log, cluster := c.write(id); (log-wantLog).Abs() > tolerance || (cluster-wantCluster).Abs() > tolerance {
		c.t.Fatalf("log time is %v ahead and cluster time %v, want %v and %v", log, cluster, wantLog, wantCluster)
	}
}

func (c *clockCluster) restartAll(downtime time.Duration) {
	c.pass(time.Second)
	c.wall += raft.Time(downtime)
	for _, h := range c.hosts {
		h.restart()
	}
}

func TestMinorityOfWrongClocksHasNoEffect(t *testing.T) {
	for _, n := range []int{3, 4, 5} {
		for _, skew := range []time.Duration{year, -year, 3 * time.Second, -50 * year, 200 * year} {
			t.Run(fmt.Sprint(n, " ", skew), func(t *testing.T) {
				c := newClockCluster(t, n)
				for id := range (n - 1) / 2 {
					c.skew[raft.NodeID(id+1)] = skew
				}
				for _, leader := range []raft.NodeID{1, 3, 1} {
					c.wantAhead(leader, 0, 0)
					c.pass(3 * time.Second)
				}
				c.restartAll(time.Hour)
				c.wantAhead(1, 0, 0)
			})
		}
	}
}

func TestTwoClocksThatDisagreeMoveNothing(t *testing.T) {
	for _, skew := range []time.Duration{-50 * year, year} {
		c := newClockCluster(t, 3)
		c.write(1)
		c.pass(time.Second)
		c.host(3).down, c.skew[2] = true, skew
		for _, leader := range []raft.NodeID{1, 2} {
			c.lead(leader)
			c.pass(5 * time.Second)
			c.wantAhead(leader, 0, 0)
		}
	}
}

func TestNoCorrectionWithoutAQuorumOfClocks(t *testing.T) {
	c := newClockCluster(t, 3)
	c.write(1)
	c.hold, c.skew[1] = true, year
	c.pass(10 * time.Second)
	c.wantAhead(1, 0, 0)
}

func TestDelayedClockAnswersAreNoSkew(t *testing.T) {
	c := newClockCluster(t, 3)
	c.write(1)
	c.hold = true
	var queue [][]packet
	for range 1000 {
		c.pass(testTick)
		queue, c.packets = append(queue, c.packets), nil
		if len(queue) > 200 {
			for _, p := range queue[0] {
				c.deliver(p)
			}
			queue = queue[1:]
		}
	}
	c.wantAhead(1, 0, 0)
	if strings.Contains(c.log.String(), "WARN") {
		t.Error(&c.log)
	}
}

func TestStepOfAllClocksChangesOnlyTheOffset(t *testing.T) {
	for _, n := range []int{1, 3} {
		c := newClockCluster(t, n)
		c.write(1)
		was := time.Duration(0)
		for i, step := range []time.Duration{year, -year, 5 * time.Second, 0} {
			leader := raft.NodeID(i%n + 1)
			c.pass(time.Second)
			c.stepAll(step)
			c.pass(time.Second)
			c.wantAhead(leader, 0, was)
			c.pass(3 * time.Second)
			c.wantAhead(leader, 0, step)
			was = step
		}
		if offset := c.host(1).m.ClockOffset(); offset != 0 {
			t.Errorf("offset %v after the clocks were corrected", offset)
		}
	}
}

func TestSmallClockErrorIsSlewed(t *testing.T) {
	for _, sign := range []time.Duration{1, -1} {
		c := newClockCluster(t, 3)
		c.write(1)
		c.pass(time.Second)
		c.stepAll(sign * 900 * time.Millisecond)
		c.pass(30 * time.Second)
		if log, cluster := c.write(1); log != cluster || sign*log > 30*time.Millisecond || sign*log < 25*time.Millisecond {
			t.Errorf("in 30 s log time gained %v and cluster time %v, want 0.1 %%", log, cluster)
		}
	}
}

// The wall clocks are stepped, so the idle time can only come from a running log clock.
func TestIdleTimeSurvivesARollingRestart(t *testing.T) {
	c := newClockCluster(t, 3)
	c.write(1)
	c.pass(time.Minute)
	c.stepAll(year)
	for _, id := range []raft.NodeID{2, 3, 1} {
		c.host(id).restart()
		c.pass(5 * testTick)
	}
	c.wantAhead(1, 0, 0)
}

func TestRunningClockBoundsTheDowntimeOfALongerLog(t *testing.T) {
	c := newClockCluster(t, 3)
	c.write(1)
	c.cut = func(from, to raft.NodeID) bool { return to == 3 }
	c.pass(time.Second)
	c.write(1)
	c.host(1).down, c.host(2).down, c.cut = true, true, nil
	c.pass(10 * time.Second)
	c.stepAll(year)
	c.host(1).down = false
	c.host(1).restart()
	c.wantAhead(1, 0, year)
}

func TestTruncatedEntriesDoNotMoveLogTime(t *testing.T) {
	c := newClockCluster(t, 3)
	c.write(1)
	c.cut = func(from, to raft.NodeID) bool { return from == 1 || to == 1 }
	if _, err := c.host(1).r.core.Propose([]byte("lost"), c.wall+raft.Time(year)); err != nil {
		t.Fatal(err)
	}
	c.standing = 2
	c.pass(time.Second)
	c.cut, c.hold = nil, true
	c.write(2)
	c.pass(time.Second)
	c.wantAhead(1, 0, 0)
}

// A leader whose machine was frozen has lost time. Its successor must not add that time to TTLs that began since.
func TestFailoverDoesNotCatchUpLostTime(t *testing.T) {
	c := newClockCluster(t, 3)
	c.write(1)
	c.pass(time.Second)
	const lost = 800 * time.Millisecond
	c.host(1).r.clocks.clock.now -= raft.Time(lost)
	c.cut = func(from, to raft.NodeID) bool { return from == 1 && to == 3 }
	c.write(1)
	c.host(1).down = true
	c.wantAhead(2, -lost, -lost)
}

func TestFullRestartCountsDowntimeAndKeepsTheOffset(t *testing.T) {
	c := newClockCluster(t, 3)
	c.write(1)
	c.stepAll(year)
	c.pass(4 * time.Second)
	c.restartAll(time.Hour)
	c.wantAhead(2, 0, year)
}

func TestNoReadSeesWhatExpiredDuringDowntime(t *testing.T) {
	for _, at := range []raft.NodeID{1, 2} { // the leader, a follower
		c := newClockCluster(t, 3)
		c.write(1)
		due := c.wall + raft.Time(time.Minute)
		c.host(1).client().submit("due " + itoa(int64(due)))
		c.pass(time.Second)
		c.restartAll(time.Hour)
		k := c.host(at).client()
		k.submit("r")
		c.lead(1)
		c.pass(300 * time.Millisecond)
		if len(k.replies) != 1 || k.err(1) != nil || c.host(at).m.readAt < due {
			t.Errorf("node %v: replies %v, read %v after the expiry", at, k.replies, time.Duration(c.host(at).m.readAt-due))
		}
	}
}

func TestUpgradeRepairsLogTimeInTheFuture(t *testing.T) {
	c := newClockCluster(t, 3, 1, 2, 3)
	c.skew[1] = year
	c.wantAhead(1, year, year)
	c.skew[1] = 0
	for _, h := range c.hosts {
		c.old[h.id] = false
		c.configure(&h.cfg)
		h.restart()
		c.write(h.id) // a mixed cluster keeps serving
		c.pass(4 * time.Second)
	}
	if log, cluster := c.write(1); log < year-time.Second || cluster.Abs() > 30*time.Millisecond {
		t.Errorf("log time is %v ahead and cluster time %v, want a year and 0", log, cluster)
	}
}

func TestOffsetWaitsForScripts(t *testing.T) {
	c := newClockCluster(t, 1)
	c.write(1)
	c.pass(time.Second)
	r := c.host(1).r
	last := r.core.Last()
	r.gate.closed, r.scripts.running = true, &scriptRun{}
	c.stepAll(year)
	c.pass(5 * time.Second)
	if r.core.Last() != last {
		t.Error("an entry was proposed while a script ran")
	}
	r.scripts.running = nil
	c.wantAhead(1, 0, year)
}

// Requests are handled before the tick of the same turn, and must not get the time from before a pause.
func TestWriteAfterAPauseGetsTheCurrentTime(t *testing.T) {
	for _, pause := range []time.Duration{50 * time.Millisecond, time.Minute} {
		c := newClockCluster(t, 1)
		c.write(1)
		h := c.host(1)
		at := h.r.clocks.clock.mono
		h.r.Handle(Tick{At: at, Wall: c.wall})
		h.r.beginTurn(at + pause)
		h.client().submit("w")
		c.settle()
		h.r.Handle(Tick{At: at + pause, Wall: c.wall + raft.Time(pause)})
		c.settle()
		if got := time.Duration(h.m.now - c.wall); got != pause {
			t.Errorf("log time moved by %v in a pause of %v", got, pause)
		}
	}
}

func TestClockSkewIsReported(t *testing.T) {
	c := newClockCluster(t, 3)
	c.write(1)
	c.skew[2] = -90 * time.Second
	c.pass(3 * time.Second)
	const warning = "the system clock is 1m30s behind the cluster"
	if s := c.host(2).r.Status(); s.ClockSkewSeconds != -90 || !strings.Contains(fmt.Sprint(s.Warnings), warning) {
		t.Errorf("the wrong node reports %v s and %q", s.ClockSkewSeconds, s.Warnings)
	}
	if s := c.host(1).r.Status(); s.ClockSkewSeconds != 0 || len(s.Warnings) > 0 || s.Members[1].ClockSkewSeconds != -90 {
		t.Errorf("the leader reports %+v", s)
	}
	c.skew[2] = 0
	c.pass(time.Second)
	if log := c.log.String(); strings.Count(log, warning) != 1 || strings.Count(log, "agrees with the cluster again") != 1 {
		t.Error(log)
	}
}

func FuzzClockPacket(f *testing.F) {
	f.Add(appendClock(nil, clockReading{answer: true, running: true, askedAt: 1, wall: maxClock, now: 3, base: 2}))
	f.Add(appendClock(nil, clockReading{wall: -1}))
	f.Add([]byte{1, 2})
	f.Fuzz(func(t *testing.T, b []byte) {
		d := packetReader{b: b}
		p := d.clock()
		again := packetReader{b: appendClock(nil, p)}
		if got := again.clock(); got != p || again.err != nil || min(p.wall, p.now, p.base) < 0 {
			t.Errorf("%+v became %+v, %v", p, got, again.err)
		}
	})
}
