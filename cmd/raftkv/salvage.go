package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/raftkv/raftkv/cmd/raftkv/internal/daemon"
	"github.com/raftkv/raftkv/internal/backup"
	"github.com/raftkv/raftkv/internal/identity"
	"github.com/raftkv/raftkv/internal/sys"
	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/raftlog"
	"github.com/raftkv/raftkv/snapshot"
	"github.com/raftkv/raftkv/statemachine"
)

func newSalvage() *cobra.Command {
	var dir string
	var skip skipEntries
	c := &cobra.Command{
		Use:   "salvage --dir DIR FILE",
		Short: "Turn the data directory of a stopped or halted node into a backup",
		Long: "salvage replays the snapshot and the whole log of a stopped or halted node, and writes the result to FILE as a\n" +
			"backup for raftkv restore. FILE - is standard output. It does not change the directory, and needs about as much\n" +
			"memory as the node.\n\n" +
			"It stops before an entry that it cannot apply and says what it left out; --skip-entry continues past that entry.\n" +
			"Try the previous or a fixed binary on the nodes first: that loses nothing.\n\n" +
			"Damage in entries that the snapshot covers loses nothing. At other damage it stops, and says what it left out.\n\n" +
			"One node may have fewer entries than another. Choose the directory with the highest last entry, first by term,\n" +
			"then by index; salvage and raftkv data check print it.",
		Example: "  raftkv data salvage --dir /var/lib/raftkv salvaged.rkvbackup\n  raftkv data salvage --dir /var/lib/raftkv --skip-entry 48211 salvaged.rkvbackup",
		Args:    cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			run := func(w io.Writer) error { return salvage(dir, skip, w, c.ErrOrStderr()) }
			file := args[0]
			switch {
			case file == "-":
				return run(c.OutOrStdout())
			case isInside(file, dir):
				return usageError(fmt.Errorf("%s is inside the data directory, which a restore needs empty: choose another place", file))
			}
			if err := sys.NewFile(file, func(f *os.File) error { return run(f) }); err != nil {
				return notWritten(err, file)
			}
			_, err := fmt.Fprintf(c.ErrOrStderr(), "wrote     %s; raftkv restore creates a new cluster from it\n", file)
			return err
		},
	}
	c.Flags().StringVar(&dir, "dir", "", "data `directory` of the node, which must be stopped or halted")
	if err := c.MarkFlagRequired("dir"); err != nil {
		panic(err)
	}
	skip.add(c)
	return c
}

// isInside reports whether a new file would lie in dir or below it.
func isInside(file, dir string) bool {
	target, err := os.Stat(dir)
	if err != nil {
		return false
	}
	at, _ := filepath.Abs(filepath.Dir(file))
	at, _ = filepath.EvalSymlinks(at) // creating the file reports a directory that is missing
	for ; at != filepath.Dir(at); at = filepath.Dir(at) {
		if info, err := os.Stat(at); err == nil && os.SameFile(info, target) {
			return true
		}
	}
	return false
}

// skipEntries is the flag --skip-entry.
type skipEntries []raft.Index

func (s *skipEntries) add(c *cobra.Command) {
	c.Flags().Var(s, "skip-entry", "leave out the log entry with this `index` if it cannot be applied, and continue; can be repeated")
}

func (s *skipEntries) Type() string   { return "uint" }
func (s *skipEntries) String() string { return strings.Trim(fmt.Sprint(*s), "[]") }

func (s *skipEntries) Set(text string) error {
	var i indexFlag
	if err := i.Set(text); err != nil {
		return err
	}
	*s = append(*s, raft.Index(i))
	return nil
}

// salvage writes the state in a data directory to w as a backup, and describes it in report.
func salvage(dir string, skip skipEntries, w, report io.Writer) error {
	id, err := identity.Take(dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%s is not a data directory: %w", dir, err)
	case errors.Is(err, identity.ErrInUse):
		return exitWith(exitTaken, fmt.Errorf("%w: stop the node first, or use raftkv backup if it serves", err))
	case err != nil:
		return exitWith(daemon.IdentityCode(err), err)
	}
	defer id.Close()
	rec := id.Record()
	daemon.LimitHeap()
	s, err := readRemains(dir, rec, report)
	if err != nil {
		return err
	}
	fmt.Fprintf(report, "node      %s of cluster %v\n", rec.Name, rec.Birth.Cluster)
	fmt.Fprintf(report, "has       entries up to index %d of term %d, recorded as committed up to %d; later ones may have been acknowledged too\n",
		s.last.Index, s.last.Term, s.commit)
	fmt.Fprintln(report, "compare   with the other nodes: only the highest last entry, by term and then by index, ensures every acknowledged write")
	if s.fenced {
		fmt.Fprintln(report, "WARNING   this node is fenced: its disk may have lost acknowledged entries")
	}

	m, r := newMeter(report), backup.Recovery{Skip: skip}
	p, err := r.Salvage(s.load, s.entries, s.snapshot.Config, func(applied raft.Index) {
		m.show(int64(applied-s.snapshot.Last.Index), int64(s.intact()-s.snapshot.Last.Index))
	})
	m.clear()
	if err != nil {
		return err
	}
	printLeftOut(report, &r, s.intact())
	printDamage(report, s.damaged)
	if p.Machine.Applied().Index == 0 {
		return exitWith(exitDamaged, errors.New("no entry could be applied"))
	}
	p.Cluster, p.Node, p.Program = rec.Birth.Cluster.String(), rec.Name, versionLine()
	keys, err := writeVerified(p, w, m)
	m.clear()
	if err != nil {
		return err
	}
	fmt.Fprintf(report, "salvaged  %s at entry %d, written at %s\n", plural(keys, "key"), p.Machine.Applied().Index, p.Taken.Format(backup.TimeFormat))
	return nil
}

// writeVerified writes p to w, checks that those bytes can be restored, and returns the number of keys.
func writeVerified(p *backup.Point, w io.Writer, m *meter) (keys int, err error) {
	file := p.Open()
	defer file.Close()
	b, err := backup.Open(io.TeeReader(file, w))
	if err != nil {
		return 0, withBackupCode(err)
	}
	defer b.Close()
	_, err = b.Survey(func(statemachine.Seen) bool {
		keys++
		m.show(int64(b.Done()), int64(b.Bytes))
		return false
	})
	return keys, withBackupCode(err)
}

// printLeftOut reports the entries up to last that a recovery did not apply.
func printLeftOut(w io.Writer, r *backup.Recovery, last raft.Index) {
	for _, e := range r.Skipped {
		fmt.Fprintf(w, "SKIPPED   %v\n", e)
	}
	if len(r.Skipped) > 0 {
		fmt.Fprintln(w, "          clients may have seen the effects of a skipped entry, and later writes may be based on them")
	}
	for _, index := range r.Skip {
		reached := r.Stopped == nil || index < r.Stopped.Index
		if reached && !slices.ContainsFunc(r.Skipped, func(e *backup.EntryError) bool { return e.Index == index }) {
			fmt.Fprintf(w, "note      --skip-entry %d had no effect: no entry with that index failed\n", index)
		}
	}
	e := r.Stopped
	if e == nil {
		return
	}
	fmt.Fprintf(w, "STOPPED   %v\n", e)
	if e.Index == last {
		fmt.Fprintf(w, "LEFT OUT  entry %d, the last one; another binary may have applied and acknowledged it\n", last)
		return
	}
	fmt.Fprintf(w, "LEFT OUT  entries %d to %d; another binary may have applied and acknowledged them\n", e.Index, last)
	if slices.Contains(r.Skip, e.Index) {
		fmt.Fprintln(w, "          the entry fails even without its writes, so it cannot be skipped; use the previous or a fixed binary")
	} else {
		fmt.Fprintf(w, "          to keep the later ones, run the command again and add --skip-entry %d\n", e.Index)
	}
}

// printDamage reports the entries that a damaged log has lost. log is nil if it is sound.
func printDamage(w io.Writer, log *raftlog.Remains) {
	if log == nil {
		return
	}
	if log.Gap != nil {
		fmt.Fprintf(w, "LEFT OUT  entries %d to %d, which may have been acknowledged: %v\n", log.Intact.Index+1, log.Last.Index, log.Gap)
	}
	if log.LostEnd != nil {
		fmt.Fprintf(w, "LEFT OUT  any entries after %d, which may have been acknowledged: %v\n", log.Last.Index, log.LostEnd)
	}
	if log.Gap != nil || log.LostEnd != nil {
		fmt.Fprintln(w, "          another node, or a backup with its log archive, may have them")
	}
}

// remains is the content of a data directory, read without the cleanup that a start performs.
type remains struct {
	file     string // of snapshot; empty if there is none
	snapshot raft.SnapshotMeta
	entries  iter.Seq2[[]raft.Entry, error] // after snapshot
	last     raft.EntryID
	commit   raft.Index
	fenced   bool
	damaged  *raftlog.Remains // nil if the log is sound, not fenced, and reaches the snapshot
}

// intact returns the last entry that can be read.
func (s *remains) intact() raft.Index {
	if s.damaged != nil {
		return s.damaged.Intact.Index
	}
	return s.last.Index
}

// readRemains reads the log, and finds the newest intact snapshot. It reports damaged files.
func readRemains(dir string, rec identity.Record, report io.Writer) (*remains, error) {
	if rec.Birth == nil {
		return nil, fmt.Errorf("%s belongs to no cluster yet: there is nothing to salvage", dir)
	}
	if err := refuseDiverged(dir); err != nil {
		return nil, err
	}
	s := &remains{snapshot: raft.SnapshotMeta{Config: rec.Birth.Configuration()}}
	files, err := os.ReadDir(filepath.Join(dir, daemon.SnapshotDir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, f := range slices.Backward(files) { // names sort by term and index
		if filepath.Ext(f.Name()) != ".snap" {
			continue
		}
		path := filepath.Join(dir, daemon.SnapshotDir, f.Name())
		err := readSnapshot(path, func(meta raft.SnapshotMeta, content io.Reader) error {
			_, err := io.Copy(io.Discard, content)
			if err == nil {
				s.file, s.snapshot = path, meta
			}
			return err
		})
		if err == nil {
			break
		} else if !errors.Is(err, snapshot.ErrDamaged) && !errors.Is(err, syscall.EIO) {
			return nil, err
		}
		fmt.Fprintf(report, "WARNING   %v\n", err)
	}
	s.last = s.snapshot.Last
	log, read, errLog := raftlog.Read(filepath.Join(dir, daemon.LogDir))
	first := max(log.Base.Index, rec.Birth.Base)
	noSnapshot := exitWith(exitDamaged, fmt.Errorf("%s has no usable snapshot of the entries up to %d; use another node", dir, first))
	if s.last.Index < rec.Birth.Base {
		return nil, noSnapshot
	}
	s.fenced = log.Fence != raft.FenceNone
	// A fence may stand for a damaged last write, which Read drops.
	if errLog != nil || s.last.Index < first || s.fenced && raftlog.Holds(log, s.last) {
		d, err := raftlog.Salvage(filepath.Join(dir, daemon.LogDir), s.last)
		switch {
		case err != nil:
			return nil, exitWith(daemon.LogCode(err), fmt.Errorf("%w; use another node", err))
		case d.Intact.Index == 0 && errLog == nil:
			return nil, noSnapshot
		case d.Intact.Index == 0:
			return nil, exitWith(daemon.LogCode(errLog), fmt.Errorf("%w; nothing precedes the damage, use another node", errLog))
		case errLog != nil:
			fmt.Fprintf(report, "WARNING   %s\n", strings.TrimSuffix(errLog.Error(), ": "+raftlog.ErrCorrupt.Error()))
		}
		s.damaged, s.entries, s.last, s.fenced = d, d.Entries, d.Last, s.fenced || d.Fence != raft.FenceNone
		s.commit = max(s.snapshot.Last.Index, min(d.Commit, s.last.Index))
		return s, nil
	}
	// As at a start, a log that does not contain the snapshot's last entry is outdated.
	if !raftlog.Holds(log, s.last) {
		log = raft.Durable{State: log.State, Base: s.last}
	}
	s.entries, s.last = raftlog.Batches(log, read, s.last.Index+1), raftlog.LastOf(log)
	s.commit = max(s.snapshot.Last.Index, min(log.State.Commit, s.last.Index))
	return s, nil
}

// load returns a new machine with the state of the snapshot.
func (s *remains) load() (*statemachine.Machine, error) {
	m := statemachine.New(statemachine.DefaultLimits())
	if s.file == "" {
		return m, nil
	}
	return m, readSnapshot(s.file, m.Restore)
}

func readSnapshot(path string, use func(raft.SnapshotMeta, io.Reader) error) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	meta, content, err := snapshot.Read(bufio.NewReader(f))
	if err == nil {
		err = use(meta, content)
	}
	if err != nil {
		return fmt.Errorf("read %s: %w", path, err)
	}
	return nil
}
