package daemon

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"path/filepath"
	"syscall"
	"time"

	"github.com/raftkv/raftkv/config"
	"github.com/raftkv/raftkv/internal/exit"
	"github.com/raftkv/raftkv/internal/identity"
	"github.com/raftkv/raftkv/internal/sys"
	"github.com/raftkv/raftkv/node"
	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/raftlog"
	"github.com/raftkv/raftkv/server/live"
	"github.com/raftkv/raftkv/server/peers"
	"github.com/raftkv/raftkv/server/resp"
	"github.com/raftkv/raftkv/snapshot"
	"github.com/raftkv/raftkv/statemachine"
	"github.com/raftkv/raftkv/transport"
)

// heapToRead is about what log and snapshot will take in memory: somewhat more than on the disk.
func (d *daemon) heapToRead() int {
	n := d.bytesIn(SnapshotDir) * 3 / 2
	// Above half of the memory the heap gets no huge pages at all.
	return int(n + min(int64(d.heapToReplay()), max(int64(d.usableMemory()/2)-gcRoom-n, 0)))
}

// heapToReplay is about what applying the log allocates, up to a bound: each entry is read back, and its value is copied.
func (d *daemon) heapToReplay() int { return int(2 * min(d.bytesIn(LogDir), 256<<20)) }

// openNode reads what the disk holds and makes the node of it.
func (d *daemon) openNode() error {
	dir := d.cfg.Node.DataDir
	var logLevel uint32 // the highest in the entries that stay on disk
	store, err := raftlog.Open(filepath.Join(dir, LogDir), raftlog.Options{
		LockTimeout: d.cfg.Disk.OpenTimeout, Logger: d.log,
		Snapshot: func() raft.EntryID { d.scrub.found.Add(1); return VerifiedSnapshot(dir) },
		Released: func(entries []raft.Entry) {
			for _, e := range entries {
				logLevel = max(logLevel, statemachine.LevelOf(e))
			}
		},
	})
	if err != nil {
		return d.logFault(err)
	}
	d.store = store
	durable, err := store.Load()
	if err != nil {
		return d.logFault(err)
	}
	if durable.Refetch, err = d.divergedAt(); err != nil {
		return err
	}
	d.readFailedEntry(&durable)
	machine := statemachine.New(statemachine.DefaultLimits())
	machine.LimitView(int64(d.cfg.Snapshot.OverlayBytes))
	machine.OnUsers(d.access.Replace)
	machine.ObserveLazily(d.observer(machine))
	boot, err := identity.NextBoot(dir, time.Now())
	if err != nil {
		return err
	}
	nc := d.nodeConfig(boot)
	d.scripts = resp.NewScripts(machine, d.clientConfig())
	nc.Scripts = d.scripts
	hooks := &memoryHooks{d: d, machine: machine}
	nc.Memory = hooks
	machine.OnWork(hooks.awaitCollector)
	d.waits = resp.NewWaits(machine, d.id.ID())
	stated := faulty(&nc, machine)
	load := func(meta raft.SnapshotMeta, r io.Reader) error {
		if err := checkLevel(meta.Level, machine.MaxLevel()); err != nil {
			return exit.With(exit.Damaged, err)
		}
		return stated.Restore(meta, r)
	}
	if durable.Snapshot, err = d.openSnapshots(filepath.Join(dir, SnapshotDir), durable.Refetch > 0, load); err != nil {
		return err
	}
	if durable.SnapshotBytes, err = d.snapshots.Size(); err != nil {
		return err
	}
	if err := d.awaitOrigin(&durable); err != nil {
		return err
	}
	dataLevel := committedLevel(max(logLevel, durable.Snapshot.Level), durable)
	if err := checkLevel(dataLevel, machine.MaxLevel()); err != nil {
		return exit.With(exit.Damaged, err)
	}
	if nc.Applied, err = d.backups.archive.observer(machine, durable); err != nil {
		return d.logFault(err)
	}
	if keepsLongLog(d.cfg) {
		nc.LongLogLevel = statemachine.LongLogLevel
	}
	hooks.publish()
	nc.MaxLevel, nc.HeldLevel = machine.MaxLevel(), uint32(d.cfg.Cluster.MaxVersion)
	// A leader raises the level only as far as every member announces.
	announced := nc.MaxLevel
	if held := max(nc.HeldLevel, dataLevel); nc.HeldLevel != 0 && held < announced {
		announced = held
		d.log.Info("cluster.max_version holds the cluster version", "level", held, "supported", nc.MaxLevel)
	}
	nc.InForce = func(level uint32) {
		switch {
		case level >= statemachine.WriteOnceLevel:
			store.WriteOnce()
		case level >= statemachine.OneSyncLevel:
			store.SyncOnce()
		}
	}
	tap := live.NewTap(d.transport)
	d.node, err = node.New(nc, durable, node.Ports{
		Store: store, Machine: stated, Snapshots: d.snapshots, Network: tap,
	})
	if errors.Is(err, raft.ErrFenced) {
		return exit.With(exit.Damaged, fmt.Errorf("%w: restore the data directory from a backup, or continue with the current data: raftkv data lift-fence --dir %s", err, dir))
	} else if errors.Is(err, raft.ErrNoState) {
		return exit.With(exit.Damaged, fmt.Errorf("%w: its snapshot is missing or damaged in %s. If the cluster has other members, %s."+
			" If it is alone: start a new cluster and raftkv load a dump", err, filepath.Join(dir, SnapshotDir), d.howToReplace()))
	} else if err != nil {
		return err
	}
	entries := uint64(len(durable.Entries))
	if n := len(durable.Spans); n > 0 {
		entries += uint64(durable.Spans[n-1].Last.Index - durable.Base.Index)
	}
	d.warnOfSmallDisk()
	d.log.Info("read", "log_from", uint64(durable.Base.Index)+1, "entries", entries, "snapshot", durable.Snapshot.Last.String(),
		"term", uint64(durable.State.Term), "fence", int(durable.Fence))
	d.peers = peers.New(d.transport, d.others, random())
	d.openLive(tap)
	return d.transport.Start(transport.Hello{
		Cluster: d.id.Cluster(), Node: d.id.Node(), ID: d.id.ID(), Name: d.cfg.Node.Name,
		Boot: nc.Raft.Boot, MinLevel: 1, MaxLevel: announced,
	}, packets{d.node, d.peers, d.waits, backend{d}, d.peerConnected})
}

// committedLevel returns the level of the data. found is the level of all but the entries in durable.
func committedLevel(found uint32, durable raft.Durable) uint32 {
	for _, e := range durable.Entries {
		if e.Index <= durable.State.Commit {
			found = max(found, statemachine.LevelOf(e))
		}
	}
	return found
}

// checkLevel refuses data that a newer binary has brought to a level that this one
// doesn't know, before anything is changed.
func checkLevel(found, known uint32) error {
	if found > known {
		return fmt.Errorf("the data has cluster version %d, this binary supports up to %d: start the newer binary again; nothing was changed", found, known)
	}
	return nil
}

// howToReplace returns the steps that give this node a new copy of the data.
func (d *daemon) howToReplace() string {
	n := d.cfg.Node
	if !d.joiner.joinsItself(n.Name) {
		return fmt.Sprintf("replace this one: raftkv member remove %s on one of them, empty %s, start this node, raftkv member add and promote it", n.Name, n.DataDir)
	}
	return fmt.Sprintf("replace this one: empty %s, delete node.guard_file if there is one, and start this node, which joins by itself", n.DataDir)
}

// logFault gives an error of the log its code, and says what to do about damage.
func (d *daemon) logFault(err error) error {
	code := LogCode(err)
	if errors.Is(err, raftlog.ErrCorrupt) {
		err = fmt.Errorf("%w: nothing was changed; if the other nodes have a quorum, %s; if it is alone, restore a backup, or "+
			"save what precedes the damage with raftkv data salvage (raftkv data check %s shows details)", err, d.howToReplace(), d.cfg.Node.DataDir)
	}
	return exit.With(code, err)
}

// LogCode is the exit code for an error of package raftlog.
func LogCode(err error) exit.Code {
	switch {
	case errors.Is(err, raftlog.ErrCorrupt), errors.Is(err, raftlog.ErrVersion):
		return exit.Damaged
	case errors.Is(err, raftlog.ErrLocked), errors.Is(err, sys.EMFILE), errors.Is(err, syscall.ENFILE):
		return exit.Taken
	case errors.Is(err, fs.ErrPermission):
		return exit.Permission
	case errors.Is(err, raftlog.ErrDisk):
		return exit.Disk
	}
	return exit.OfDaemon(err)
}

// openSnapshots loads the newest snapshot that verifies; without one the state
// starts at the cluster's birth. aside: none of those that are there may be used.
func (d *daemon) openSnapshots(dir string, aside bool, load func(raft.SnapshotMeta, io.Reader) error) (raft.SnapshotMeta, error) {
	s, err := snapshot.OpenDir(snapshot.OS(), dir, snapshot.Options{})
	if err != nil {
		return raft.SnapshotMeta{}, err
	}
	d.snapshots = s
	if aside {
		if err := setAside(s); err != nil {
			return raft.SnapshotMeta{}, exit.With(exit.Disk, err)
		}
	}
	meta, err := s.RestoreOr(d.id.Birth().Configuration(), load)
	for _, f := range s.Faults() {
		d.log.Error("snapshot", "fault", f)
		if errors.Is(f, snapshot.ErrDamaged) {
			d.scrub.found.Add(1)
		}
	}
	return meta, err
}

// nodeConfig turns the YAML's words into the node's.
func (d *daemon) nodeConfig(boot uint64) node.Config {
	c, nc := d.cfg, node.DefaultConfig()
	nc.Name, nc.Cluster, nc.Version = c.Node.Name, d.id.Cluster().String(), d.version
	nc.Logger = d.log
	nc.Tick = c.Raft.Tick
	nc.Tuning = tuning(c)
	nc.Inbox.Requests = c.Limits.InboxRequests
	nc.Inbox.Messages = c.Limits.InboxMessages
	for _, lane := range []*int{&nc.Inbox.RequestBytes, &nc.Inbox.PacketBytes} {
		*lane = min(*lane, d.shares.inboxBytes())
	}
	nc.StepBytes = int(c.Snapshot.StepBytes)
	nc.Fatal = d.fatal
	nc.InlineTurns = true
	nc.TraceEvents, nc.TraceBytes = traceEvents, traceBytes
	// The servers bound each connection by not reading from it. A second bound here would refuse parts of a pipeline.
	nc.MaxWaiting, nc.MaxWaitingBytes = math.MaxInt, math.MaxInt
	nc.Tags = statemachine.Tags{}
	nc.CancelWaits = statemachine.CancelWaitsCommand
	nc.Committed = d.onCommitted
	nc.Frees, nc.Check = statemachine.Frees, statemachine.Check
	nc.Needs, nc.PeerLevel = statemachine.Needs, d.transport.PeerLevel
	nc.Level = func(n uint32) []byte { return statemachine.LevelCommand(nil, n) }
	nc.HealthLevel, nc.CarriedReadsLevel = statemachine.AutoJoinLevel, statemachine.CarriedReadsLevel
	nc.ClockOffset = statemachine.ClockCommand
	nc.Verify = statemachine.AppendCommand(nil, statemachine.Command{Op: statemachine.OpVerify})
	nc.Raft = raft.Config{
		ID: d.id.ID(), Boot: boot, Seed: random(),
		ElectionTicks: c.Raft.ElectionTicks, HeartbeatTicks: c.Raft.HeartbeatTicks, StartTicks: startBeats * c.Raft.HeartbeatTicks,
		MaxAppendBytes: int(c.Raft.AppendBytes), MaxInflight: c.Raft.InflightMessages, MaxInflightBytes: int(c.Raft.InflightBytes),
		MaxWriteBytes: int(c.Raft.WriteBytes), MaxWrites: 1,
		MaxUncommittedBytes: int(c.Raft.UncommittedBytes), MaxRetainedBytes: int(retainedBytes(c)),
	}
	return nc
}

// startBeats is how many heartbeats a starting node waits for a leader, times its
// place among the voters. A cluster that was started as a whole then need not wait for an
// election timeout. One beat could be over before the connections stand.
const startBeats = 2

// retainedBytes is how much the log in memory may have. A snapshot is due once it is half full, or three quarters while a
// follower fetches one; the largest command must fit above that, or it could be refused as busy for ever.
func retainedBytes(c config.Config) config.Bytes {
	return max(c.Raft.RetainedBytes, 4*c.Limits.CommandBytes)
}
