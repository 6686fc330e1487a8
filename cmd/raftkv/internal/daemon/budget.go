package daemon

import (
	"log/slog"
	"math"
	"slices"
	"strings"

	"github.com/raftkv/raftkv/config"
)

// budget is the memory that a node may use, in bytes. Its methods divide it.
//
// Data, log, snapshots and feed can always use their shares. The pool of clients
// shrinks under pressure. See docs/decisions/0013-memory.md.
type budget int64

// maxBudget stands in on systems that don't report their memory.
const maxBudget = 1 << 50

// budgetOf returns memory.budget, or else the memory that the system gives the process.
func budgetOf(c config.Memory, system uint64) budget {
	if c.Budget > 0 {
		return budget(c.Budget)
	}
	return budget(min(max(system, config.MinBudget), maxBudget))
}

// budget returns the current budget. It follows a cgroup limit that changes at run time.
func (d *daemon) budget() budget {
	b := budgetOf(d.cfg.Memory, processMemory())
	d.budgetBytes.Store(int64(b))
	return b
}

// lastBudget is budget without reading files. The collector's tuning and the data limit keep it recent.
func (d *daemon) lastBudget() budget { return budget(d.budgetBytes.Load()) }

// usableMemory is the bound for the garbage collector, which must also respect a cgroup below memory.budget.
func (d *daemon) usableMemory() uint64 { return min(uint64(d.budget()), processMemory()) }

// capacity is the share of the data: two thirds, and what the log leaves of a twelfth.
func (b budget) capacity() int64 {
	return int64(b - b/3 - min(b/2, 96<<20) + max(b/12-budget(b.log()), 0))
}

// log is the share of the Raft log in memory. It holds four of the largest requests, up to their default limit.
func (b budget) log() config.Bytes {
	return config.Bytes(max(b/24, min(b/15, 4*48<<20), min(b/5, longLogMemory))) &^ (1<<20 - 1)
}

// oldValues is the share of the values that a snapshot holds for keys that are written meanwhile.
func (b budget) oldValues() config.Bytes { return max(config.Bytes(b/24), b.log()/2) }

// command is the size of the largest request. Four must fit the log (see retainedBytes), and a node
// holds about ten copies of one between socket, peers, disk and reply.
func (b budget) command() config.Bytes { return config.Bytes(max(b/60, min(b/24, 9<<20))) }

// share returns a fraction of the budget that fits an int on every system.
func (b budget) share(divisor budget) int { return int(min(b/divisor, 1<<30)) }

func (b budget) requestBytes() int { return b.share(64) }
func (b budget) inboxBytes() int   { return b.share(32) }
func (b budget) scriptBytes() int  { return min(b.share(16), 64<<20) }

// conversionBytes bounds the conversion of results to JSON, and to Lua values.
func (b budget) conversionBytes() int { return int(min(b/6, math.MaxInt)) }

// connectionBytes is about what an idle connection takes: goroutines, buffers and the socket.
const connectionBytes = 32 << 10

// clientLimits returns the limits of the pool for client memory, which borrows from the capacity that the data leaves free.
// The gap between them holds the largest reply; without pressure also the largest request, or the largest conversion.
func (b budget) clientLimits(used int64, pressure bool) (soft, hard int64) {
	soft, gap := int64(b/12)+max(b.capacity()-used, 0)/2, b/6
	if pressure {
		soft, gap = int64(b/32), b/12
	}
	return soft, soft + int64(max(gap, 8<<20))
}

// pressureHeap is the live memory at which pressure begins. The rest is for the running request and for garbage.
func (b budget) pressureHeap() int64 {
	limit := heapLimit(uint64(b))
	return limit - max(limit/12, min(limit/3, 48<<20))
}

// pressureConnections is how many Redis connections a node under pressure accepts.
func (b budget) pressureConnections() int { return b.share(16) / connectionBytes }

// sheddingHeap is the live memory from which a node closes the connections above pressureConnections.
// The pool does not count their stacks and queues.
func (b budget) sheddingHeap() int64 { return (b.pressureHeap() + heapLimit(uint64(b))) / 2 }

// criticalHeap is the live heap above which too little is left for the garbage collector.
// Data above the capacity raises it, so that such a node can still write a snapshot.
func (b budget) criticalHeap(used int64) int64 {
	return min(int64(b-b/6), heapLimit(uint64(b))) + max(used-b.capacity()*9/8, 0)
}

// fit lowers every size of c that exceeds its share. It leaves peer.frame_bytes, because a
// node must accept the entries of a leader with a larger budget.
func (b budget) fit(c config.Config) config.Config {
	lower := func(size *config.Bytes, share config.Bytes) { *size = min(*size, share) }
	all, log, command := config.Bytes(b), b.log(), b.command()
	lower(&c.Raft.RetainedBytes, log)
	lower(&c.Raft.UncommittedBytes, command)
	lower(&c.Raft.InflightBytes, max(log/4, c.Raft.AppendBytes))
	lower(&c.Raft.WriteBytes, log/16)
	if !keepsLongLog(c) {
		lower(&c.Snapshot.LogBytes, log/2)
	}
	lower(&c.Snapshot.OverlayBytes, b.oldValues())
	lower(&c.Limits.ApplyBytes, log/8)
	lower(&c.Limits.CommandBytes, command)
	lower(&c.Limits.ValueBytes, command-c.Limits.KeyBytes-1024)
	lower(&c.Backup.ArchiveBufferBytes, b.oldValues())
	lower(&c.Feed.Bytes, all/64)
	lower(&c.Redis.OutputBytes, all/16)
	lower(&c.HTTP.BodyBytes, max(all/32, 2*c.Limits.CommandBytes))
	c.Redis.Clients = min(c.Redis.Clients, int(min(b/4/connectionBytes, math.MaxInt32)))
	c.HTTP.Connections = min(c.HTTP.Connections, int(min(b/8/connectionBytes, math.MaxInt32)))
	return c
}

// fitAndWarn is fit, with a warning if it lowers a setting that the operator changed from its default.
func (b budget) fitAndWarn(c config.Config, log *slog.Logger) config.Config {
	fitted, changed := b.fit(c), config.Default().Differences(c)
	overridden := slices.DeleteFunc(c.Differences(fitted), func(key string) bool { return !slices.Contains(changed, key) })
	if len(overridden) > 0 {
		log.Warn("configured limits do not fit the memory budget and were lowered; give the node more memory or remove them",
			"keys", strings.Join(overridden, " "), "budget", int64(b))
	}
	return fitted
}
