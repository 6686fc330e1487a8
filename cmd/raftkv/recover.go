package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftkv/raftkv/cmd/raftkv/internal/daemon"
	"github.com/raftkv/raftkv/internal/backup"
	"github.com/raftkv/raftkv/internal/identity"
	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/raftlog"
	"github.com/raftkv/raftkv/snapshot"
	"github.com/raftkv/raftkv/statemachine"
)

// What a majority is for can't be had without one: these commands go on without
// it. They are for a node that is stopped, and say what may be lost before they do anything.

const acceptFlag = "i-accept-data-loss"

func newRecover() *cobra.Command {
	var dir string
	var accept bool
	var floor minIndex
	c := &cobra.Command{
		Use:   "recover-cluster --dir DIR",
		Short: "Create a single-node cluster after a permanent quorum loss; may lose data",
		Long: "When a majority of voters is lost with their disks, the rest cannot continue, because they may lack\n" +
			"acknowledged writes. recover-cluster creates a new cluster with one voter from the data directory of a stopped\n" +
			"node. It keeps everything that this node has. Writes that only the others had are lost.\n\n" +
			"Choose the node with the highest last entry (run raftkv data check DIR on each). Never recover two nodes: they\n" +
			"would form two clusters. The new cluster has a new UUID and permanently rejects members of the old one.\n" +
			"Without --" + acceptFlag + " it only prints the plan, after the same cleanup\nof the directory that a normal start performs.",
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return recoverCluster(c.OutOrStdout(), dir, accept, raft.Index(floor))
		},
	}
	floor.add(c)
	offlineFlags(c, &dir, &accept)
	return c
}

func newLiftFence() *cobra.Command {
	var dir string
	var accept bool
	c := &cobra.Command{
		Use:   "lift-fence --dir DIR",
		Short: "Allow a fenced node to vote again; may lose data",
		Long: "A node is fenced when its disk may have lost a vote or an acknowledged entry. It then neither votes nor\n" +
			"campaigns. The fence is lifted when the node catches up with a leader, or when you remove the node and add it\n" +
			"again. Use lift-fence only if the others cannot elect a leader without this node, or it is the only node: if\n" +
			"its disk did lose data, acknowledged writes may be lost.\n" +
			"Without --" + acceptFlag + " it only prints the plan, after the same cleanup\nof the directory that a normal start performs.",
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return liftFence(c.OutOrStdout(), dir, accept) },
	}
	offlineFlags(c, &dir, &accept)
	return c
}

func offlineFlags(c *cobra.Command, dir *string, accept *bool) {
	c.Flags().StringVar(dir, "dir", "", "data `directory` of the node, which must be stopped")
	c.Flags().BoolVar(accept, acceptFlag, false, "carry out the plan, although acknowledged writes may be lost")
	if err := c.MarkFlagRequired("dir"); err != nil {
		panic(err)
	}
}

// errNotAccepted is the end of a dry run.
var errNotAccepted = exitWith(exitCondition, errors.New("nothing was done; to proceed, add --"+acceptFlag))

// stopped is the data of a node that does not run.
type stopped struct {
	id        *identity.Offline
	log       *raftlog.Bolt
	durable   raft.Durable
	core      raft.Status
	snapshots *snapshot.Dir
}

// openStopped takes a data directory and reads what the node would start from.
func openStopped(dir string) (_ *stopped, err error) {
	s := &stopped{}
	s.id, err = identity.Take(dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("%s is not a data directory: %w", dir, err)
	case err != nil:
		return nil, exitWith(daemon.IdentityCode(err), err)
	}
	defer func() {
		if err != nil {
			s.Close()
		}
	}()
	rec := s.id.Record()
	if rec.Birth == nil {
		return nil, fmt.Errorf("%s belongs to no cluster yet: there is nothing to recover", dir)
	}
	if err := refuseDiverged(dir); err != nil {
		return nil, err
	}
	if s.log, err = raftlog.Open(filepath.Join(dir, daemon.LogDir), raftlog.Options{
		Released: func([]raft.Entry) {}, Snapshot: func() raft.EntryID { return daemon.VerifiedSnapshot(dir) },
	}); err != nil {
		return nil, exitWith(daemon.LogCode(err), err)
	}
	if s.durable, err = s.log.Load(); err != nil {
		return nil, exitWith(daemon.LogCode(err), err)
	}
	s.snapshots, err = snapshot.OpenDir(snapshot.OS(), filepath.Join(dir, daemon.SnapshotDir), snapshot.Options{})
	if err != nil {
		return nil, err
	}
	switch meta, err := s.snapshots.Newest(); {
	case err == nil:
		s.durable.Snapshot = meta
	case errors.Is(err, snapshot.ErrNotFound), errors.Is(err, snapshot.ErrDamaged):
		s.durable.Snapshot = raft.SnapshotMeta{Config: rec.Birth.Configuration()}
	default:
		return nil, err
	}
	// The core fits log and snapshot together, as at a start.
	free := s.durable
	free.Fence = raft.FenceNone
	cfg := raft.DefaultConfig()
	cfg.ID, cfg.Boot = identity.NodeIDOf(rec.Node), 1
	core, err := raft.New(cfg, free)
	if err != nil {
		return nil, exitWith(exitDamaged, err)
	}
	s.core = core.Status()
	return s, nil
}

// refuseDiverged returns an error if the state in a data directory is known to be wrong.
func refuseDiverged(dir string) error {
	if _, err := os.Stat(filepath.Join(dir, daemon.DivergedFile)); err == nil {
		return exitWith(exitDamaged, fmt.Errorf("%s has a file %q: the state of this node is known to be wrong; use another node", dir, daemon.DivergedFile))
	}
	return nil
}

// replay builds the state at the end of the log, committed or not.
func (s *stopped) replay() (*statemachine.Machine, error) {
	m := statemachine.New(statemachine.DefaultLimits())
	if s.durable.Snapshot.Last.Index > 0 {
		if _, err := s.snapshots.Restore(m.Restore); err != nil {
			return nil, err
		}
	}
	if m.Applied() == s.core.Last { // any later entries on disk conflict with the snapshot
		return m, nil
	}
	for batch, err := range raftlog.Batches(s.durable, s.log.Read, m.Applied().Index+1) {
		if err == nil {
			err = backup.Replay(m, batch)
		}
		if err != nil {
			return nil, err
		}
	}
	return m, nil
}

// Close gives the directory free.
func (s *stopped) Close() error {
	var err error
	if s.log != nil {
		err = s.log.Close()
	}
	return errors.Join(err, s.id.Close())
}

func recoverCluster(w io.Writer, dir string, accept bool, minIndex raft.Index) (err error) {
	s, err := openStopped(dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	rec, st := s.id.Record(), s.core
	self, member := st.Config.Find(st.ID)
	switch {
	case st.Refetch:
		return exitWith(exitDamaged, fmt.Errorf("%s has a log from entry %d on and no usable snapshot of the earlier entries; use another node",
			dir, st.Base.Index+1))
	case !member:
		return fmt.Errorf("node %s (%v) is not in its own newest configuration (%v): it was removed, or is too far behind; use another node", rec.Name, st.ID, st.Config)
	}
	fmt.Fprintf(w, "node      %s (%v) of cluster %v\n", rec.Name, st.ID, rec.Birth.Cluster)
	fmt.Fprintf(w, "has       entries up to %v, committed for certain up to %d\n", st.Last, st.Commit)
	fmt.Fprintln(w, "keeps     all of them, those that were never acknowledged too")
	fmt.Fprintf(w, "LOSES     whatever was acknowledged by others without this node, if anything; nobody can tell from here\n")
	gone := slices.Clone(st.Config.Removed)
	for _, m := range st.Config.Members {
		if m.ID == st.ID {
			continue
		}
		gone = append(gone, m.ID)
		fmt.Fprintf(w, "expels    %s (%v) at %s: it can come back with an empty data directory only\n", m.Name, m.ID, m.Peer)
	}
	slices.Sort(gone)
	if !accept {
		return errNotAccepted
	}
	daemon.LimitHeap()
	state, err := s.replay()
	if _, ok := errors.AsType[*backup.EntryError](err); ok {
		return exitWith(exitDamaged, fmt.Errorf("%w; nothing was changed. Use the previous or a fixed binary, or turn the directory "+
			"into a backup and restore that: raftkv data salvage --dir %s FILE", err, dir))
	}
	if err != nil {
		return exitWith(exitDamaged, fmt.Errorf("%w; nothing was changed", err))
	}
	base := raft.EntryID{Term: st.Term + 1, Index: identity.ChooseBase(st.Last.Index, minIndex, time.Now())}
	if err := state.Rebase(base); err != nil {
		return err
	}
	if err := daemon.MarkRecovered(dir); err != nil {
		return exitWith(exitDisk, err)
	}
	// First the identity. Were the process to end in between, this node would be
	// refused by the old members and would not start without a state at base: safe, and the command can be
	// given again. The other way round it would lead a cluster of one under the old UUID.
	cluster, err := s.id.Refound(identity.Place{Name: rec.Name, Peer: self.Peer, Client: self.Client, HTTP: self.HTTP}, base.Index)
	if err != nil {
		return err
	}
	self.Learner = false
	err = backup.SaveSnapshot(s.snapshots, state, raft.Configuration{Members: []raft.Member{self}, Removed: slices.Compact(gone)})
	if err == nil {
		err = s.log.Write(&raft.Write{Seq: s.durable.Seq + 1, State: raft.HardState{Term: base.Term}, Reset: true, Base: base})
	}
	if err != nil {
		return exitWith(exitDisk, fmt.Errorf("%w; run the command again", err))
	}
	fmt.Fprintf(w, "done      cluster %v of one voter, %s; sessions are closed, and the log continues at index %d\n\n", cluster, rec.Name, base.Index)
	fmt.Fprintf(w, "Start it (raftkv serve), look at the data, then start nodes with empty data directories. With cluster.auto_join they join by themselves.\n"+
		"Otherwise set cluster.join: true, and run raftkv member add NAME PEER_ADDRESS, and raftkv member promote NAME once it has caught up.\n")
	return nil
}

// beyondMemory is far above the number of every write that another node may have
// heard of: those that this disk forgot are explained by it.
const beyondMemory = 1 << 40

func liftFence(w io.Writer, dir string, accept bool) (err error) {
	s, err := openStopped(dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	rec := s.id.Record()
	fmt.Fprintf(w, "node      %s (%v), entries up to %v, term %d\n", rec.Name, s.core.ID, s.core.Last, s.core.Term)
	switch s.durable.Fence {
	case raft.FenceNone:
		fmt.Fprintln(w, "fence     none: nothing to do")
		return nil
	case raft.FenceOneBack:
		fmt.Fprintln(w, "fence     one write may be forgotten: a vote, or entries that were acknowledged")
	default:
		fmt.Fprintln(w, "fence     the disk is an older copy: votes and acknowledged entries are forgotten")
	}
	fmt.Fprintln(w, "MAY LOSE  acknowledged writes, if a leader is elected with this node's vote that lacks them")
	if !accept {
		return errNotAccepted
	}
	if err := s.log.Write(&raft.Write{Seq: s.durable.Seq + beyondMemory, State: s.durable.State}); err != nil {
		return exitWith(exitDisk, fmt.Errorf("%w; run the command again", err))
	}
	fmt.Fprintln(w, "done      the fence is lifted")
	return nil
}
