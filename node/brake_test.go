package node

import (
	"errors"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/internal/testenv"
	"github.com/raftkv/raftkv/raft"
)

// Writes for which the log has no room wait, in their order.
func TestBusyWritesWait(t *testing.T) {
	c := newCluster(t, 3, func(cfg *Config) { cfg.Raft.MaxUncommittedBytes = 400 })
	h := c.elect(1)
	k := h.client()
	for _, o := range c.hosts {
		o.hungDisk = true
	}
	big := strings.Repeat("x", 200)
	k.submit("a", big, big, "b", "r")
	c.settle()
	k.want("-|-|-|-|-")
	if n := h.r.tickets.len(); n != 2 {
		t.Errorf("%d writes are open, want 2", n)
	}
	for _, o := range c.hosts {
		o.hungDisk = false
	}
	c.tick(3)
	all := "a," + big + "," + big + ",b"
	k.want("ok a|ok " + big + "|ok " + big + "|ok b|" + all)
	c.wantAll(all)
}

// Where too much waits, what comes is refused at once, with all that waits behind it, and nothing
// of the connection is submitted before the open ones have ended.
func TestOverload(t *testing.T) {
	c := newCluster(t, 3, func(cfg *Config) { cfg.Raft.MaxUncommittedBytes = 400 })
	h := c.elect(1)
	k := h.client()
	for _, o := range c.hosts {
		o.hungDisk = true
	}
	big := strings.Repeat("x", 200)
	k.submit("a", big, big, "b"+big, "r")
	c.settle()
	k.want("-|-|not applied|not applied|-")
	if !errors.Is(k.err(3), raft.ErrBusy) {
		t.Errorf("error %v, want busy", k.err(3))
	}
	k.submit("c")
	c.settle()
	if n := h.r.tickets.len(); n != 2 {
		t.Errorf("%d writes are open, want 2: c must wait", n)
	}
	for _, o := range c.hosts {
		o.hungDisk = false
	}
	c.tick(3)
	k.want("ok a|ok " + big + "|not applied|not applied|a," + big + "|ok c")
}

// Where too much waits, a new write is refused, not one that has waited.
func TestOverloadRefusesWhoComes(t *testing.T) {
	c := newCluster(t, 3, func(cfg *Config) { cfg.Raft.MaxUncommittedBytes = 1000 })
	h := c.elect(1)
	for _, o := range c.hosts {
		o.hungDisk = true
	}
	open, waits, comes := h.client(), h.client(), h.client()
	open.submit(strings.Repeat("o", 900))
	c.settle()
	waits.submit(strings.Repeat("w", 300))
	c.settle()
	comes.submit(strings.Repeat("c", 800))
	c.tick(1)
	waits.want("-")
	comes.want("not applied")
}

// While the snapshot of a large state is written, the log grows towards its bound. Clients then
// write more slowly, through every node, and none of them hears an error.
func TestWritesSlowDownBeforeTheBound(t *testing.T) {
	const bound, clients = 40_000, 6
	c := newCluster(t, 3, func(cfg *Config) { cfg.SnapshotBytes, cfg.Raft.MaxRetainedBytes = bound/8, bound })
	h := c.elect(1)
	var all []*client
	for i := range clients {
		all = append(all, c.host(raft.NodeID(1+i%3)).client())
	}
	value := strings.Repeat("v", 100)
	frozen, writes := map[*host]int{}, 0
	for took := 20; took < 300; took = took * 5 / 4 { // ticks of a snapshot: longer each time, as the state grows
		until := h.metrics.Snapshots.Load() + 1
		for h.metrics.Snapshots.Load() < until {
			for _, k := range all {
				if len(k.replies) == int(k.next) {
					k.submit(value)
				}
			}
			for _, o := range c.hosts {
				if frozen[o]++; !o.a.Freezing() {
					frozen[o] = 0
				}
				o.part, o.badSave = 1<<20, frozen[o] < took
			}
			c.tick(1)
			if n := h.r.core.LogBytes(); n > bound {
				t.Fatalf("the log has %d bytes", n)
			}
		}
	}
	for i, k := range all {
		for _, p := range k.replies {
			if p.Outcome != Applied {
				t.Fatalf("client %d: %v, %v", i, p.Outcome, p.Err)
			}
			writes++
		}
	}
	t.Logf("%d writes, %d snapshots", writes, h.metrics.Snapshots.Load())
}

// The leader's log keeps the entries that a follower lacks. A follower whose disk is full or hangs still answers, but
// takes no entries: it must not make the log so full that writes stop. Once its disk works it catches up.
func TestAFollowerThatTakesNothingStopsNobody(t *testing.T) {
	for _, hangs := range []bool{false, true} {
		const bound = 40_000
		c := newCluster(t, 3, func(cfg *Config) { cfg.SnapshotBytes, cfg.Raft.MaxRetainedBytes = bound/8, bound })
		for _, o := range c.hosts {
			o.part = 1 << 20
		}
		h := c.elect(1)
		ill := c.host(3)
		if ill.hungDisk = hangs; !hangs {
			ill.r.Handle(Space{Full: true})
		}
		k := h.client()
		for range 400 {
			if len(k.replies) == int(k.next) {
				k.submit(strings.Repeat("v", 100))
			}
			c.tick(1)
		}
		for i, p := range k.replies {
			if p.Outcome != Applied {
				t.Fatalf("hangs %v: write %d: %v, %v", hangs, i, p.Outcome, p.Err)
			}
		}
		if n := len(k.replies); n < 380 {
			t.Errorf("hangs %v: %d writes in 400 ticks", hangs, n)
		}
		ill.hungDisk = false
		ill.r.Handle(Space{})
		c.tick(50)
		c.wantAll(strings.Join(h.m.list, ","))
	}
}

// Scripts that write slow down, too. Otherwise they fill the log, and all writes are refused as busy. Plain writes and
// scripts that only read go on meanwhile.
func TestScriptsSlowDownBeforeTheBound(t *testing.T) {
	const bound = 100_000
	c := withScripts(newCluster(t, 3, func(cfg *Config) { cfg.SnapshotBytes, cfg.Raft.MaxRetainedBytes = bound/8, bound }))
	h := c.elect(1)
	for _, o := range c.hosts {
		o.badSave, o.part = true, 1<<20
	}
	does := []string{"add " + strings.Repeat("v", 500), "add " + strings.Repeat("v", 500), "w", "look"}
	all := []*client{h.client(), c.host(2).client(), h.client(), h.client()}
	for range 200 {
		for i, k := range all {
			if len(k.replies) == int(k.next) {
				k.submit(does[i])
			}
		}
		c.tick(1)
	}
	for i, k := range all {
		for _, p := range k.replies {
			if p.Outcome != Applied {
				t.Fatalf("client %d: %v, %v", i, p.Outcome, p.Err)
			}
		}
		if n := len(k.replies); i >= 2 && n < 190 {
			t.Errorf("client %d has %d answers after 200 ticks", i, n)
		}
	}
}

// While the log is full, refusing one script must not make those of all other clients run again.
func TestBusyScriptsRunSeldom(t *testing.T) {
	const bound, clients, ticks = 100_000, 100, 60
	c := withScripts(newCluster(t, 3, func(cfg *Config) { cfg.Raft.MaxRetainedBytes = bound }))
	h := c.elect(1)
	for _, o := range c.hosts {
		o.badSave = true
	}
	ran := 0
	h.scripts().seen = func() { ran++ }
	var all []*client
	for range clients {
		all = append(all, h.client())
	}
	for range ticks {
		for _, k := range all {
			if len(k.replies) == int(k.next) {
				k.submit("add " + strings.Repeat("v", 100))
			}
		}
		c.tick(1)
	}
	if most := 2*clients*ticks/busyTicks + len(h.m.list); ran > most {
		t.Errorf("%d scripts ran, %d of them took effect; want %d at most", ran, len(h.m.list), most)
	}
}

// The log takes a write of a quarter of its bound, however full it is. The daemon allows no larger ones: a write of
// more than half could wait forever, because no snapshot is due.
func TestTheLargestWriteGetsIn(t *testing.T) {
	const bound = 40_000
	for fill := bound / 4; fill < bound; fill += bound / 8 {
		c := newCluster(t, 3, func(cfg *Config) {
			cfg.SnapshotBytes, cfg.Raft.MaxRetainedBytes, cfg.Raft.MaxUncommittedBytes = bound/2, bound, bound
		})
		h := c.elect(1)
		for _, o := range c.hosts {
			o.part = 1 << 20
		}
		k, o := h.client(), c.host(2).client()
		for n := 0; n < fill; n += 500 {
			k.submit(strings.Repeat("v", 500-entryOverhead))
		}
		c.settle()
		k = h.client()
		k.submit(strings.Repeat("K", bound/4-entryOverhead))
		c.tick(h.cfg.RequestTicks / 2)
		o.submit(strings.Repeat("O", bound/4-entryOverhead))
		c.tick(h.cfg.RequestTicks / 2)
		if k.replies[1].Outcome != Applied || o.replies[1].Outcome != Applied {
			t.Errorf("behind %d bytes: %v, %v", fill, k.replies[1].Err, o.replies[1].Err)
		}
	}
}

// While a follower fetches a large state, the leader's log keeps the entries that it needs afterwards. Clients then
// write more slowly, and none of them gets an error.
func TestWritesSlowDownWhileAFollowerFetches(t *testing.T) {
	writeDuringFetch(t, fetcher{throttles: true})
}

func TestFollowerThatDiesDuringAFetchStopsNoWrites(t *testing.T) {
	writeDuringFetch(t, fetcher{dies: true})
}

func TestOnlyALearnerThatIsToVoteThrottlesWrites(t *testing.T) {
	testenv.NotShort(t)
	t.Run("standby", func(t *testing.T) { writeDuringFetch(t, fetcher{learner: true}) })
	t.Run("listed as a voter", func(t *testing.T) { writeDuringFetch(t, fetcher{learner: true, listed: true, throttles: true}) })
}

// fetcher describes the node that fetches a snapshot slowly, and whether that should throttle writes.
type fetcher struct{ dies, learner, listed, throttles bool }

func writeDuringFetch(t *testing.T, f fetcher) {
	const bound, took = 200_000, 1000
	c := newCluster(t, 3, func(cfg *Config) { cfg.SnapshotBytes, cfg.Raft.MaxRetainedBytes = bound/8, bound })
	for _, o := range c.hosts {
		o.part = 1 << 20
	}
	h, late, name := c.elect(1), c.host(3), "n3"
	if f.learner {
		late, name = c.empty("n4"), "n4"
		late.part = 1 << 20
		h.r.Handle(ChangeMember{ID: late.id, Member: &raft.Member{ID: late.id, Name: name, Learner: true}, Done: func(error) {}})
	}
	if f.listed {
		h.r.Handle(Roster{ByHand: []string{name}})
	}
	var all []*client
	for range 8 {
		all = append(all, h.client())
	}
	throttled := ""
	write := func() {
		for _, k := range all {
			if len(k.replies) == int(k.next) {
				k.submit(strings.Repeat("v", 200))
			}
		}
		c.tick(1)
		if warnings := h.r.Status().Warnings; throttled == "" && len(warnings) > 0 {
			throttled = warnings[0]
		}
	}
	late.down, late.slowFetch = true, true
	for h.metrics.Snapshots.Load() < 2 {
		write()
	}
	late.down = false
	for late.fetch == nil {
		write()
	}
	size := h.r.snapshots.save.bytes
	for i := range uint64(took) {
		late.events = append(late.events, FetchProgress{Last: late.fetch.Meta.Last, Bytes: 1 + size*i/took})
		write()
		if f.dies && i == 20 {
			late.down = true
			break
		}
	}
	if f.throttles && !strings.HasSuffix(throttled, name+" is fetching a snapshot") || !f.throttles && !f.dies && throttled != "" {
		t.Errorf("the status warns %q", throttled)
	}
	if f.learner && !f.listed { // it starts again with a newer snapshot
		late.slowFetch = false
		c.tick(300)
		if late.r.applied != h.r.applied {
			t.Errorf("the standby has applied %d of %d entries", late.r.applied, h.r.applied)
		}
	}
	if f.dies {
		needed := late.fetch.Meta.Last.Index
		for range took {
			write()
		}
		if base := h.r.core.Status().Base.Index; base <= needed {
			t.Errorf("the log still starts at %d for a follower that is down", base)
		}
	}
	for i, k := range all {
		for _, p := range k.replies {
			if p.Outcome != Applied {
				t.Fatalf("client %d: %v, %v", i, p.Outcome, p.Err)
			}
		}
	}
}

// A client that writes large values doesn't hold up clients that write small ones.
func TestLargeWritesDontHoldUpSmallOnes(t *testing.T) {
	const bound = 1_000_000
	c := newCluster(t, 3, func(cfg *Config) { cfg.SnapshotBytes, cfg.Raft.MaxRetainedBytes = bound/8, bound })
	h := c.elect(1)
	for _, o := range c.hosts {
		o.part = 1 << 20
	}
	h.badSave = true
	large, small := h.client(), h.client()
	for range 250 {
		if len(large.replies) == int(large.next) {
			large.submit(strings.Repeat("L", bound/16))
		}
		if len(small.replies) == int(small.next) {
			small.submit("w")
		}
		c.tick(1)
	}
	if n := len(small.replies); n < 240 {
		t.Errorf("%d small writes in 250 ticks", n)
	}
	for _, p := range small.replies {
		if p.Outcome != Applied {
			t.Fatalf("%v, %v", p.Outcome, p.Err)
		}
	}
}
