package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftkv/raftkv/cmd/raftkv/internal/daemon"
	"github.com/raftkv/raftkv/internal/backup"
	"github.com/raftkv/raftkv/internal/identity"
	"github.com/raftkv/raftkv/internal/smallfile"
	"github.com/raftkv/raftkv/internal/sys"
	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/statemachine"
)

func newRestore() *cobra.Command {
	var dir string
	var floor minIndex
	source := backupSource{restores: true}
	c := &cobra.Command{
		Use:   "restore BACKUP --dir DIR",
		Short: "Create a new cluster from a backup",
		Long: "restore copies a backup into the empty data directory of a stopped node. When the configured nodes start, they\n" +
			"bootstrap a new cluster with the state in the backup. Restore the same backup on every node, or on just one,\n" +
			"from which the others fetch it. BACKUP - is standard input.\n\n" +
			"The new cluster has a new UUID. If another cluster runs at the configured addresses, the node refuses to start\n" +
			"and leaves that cluster unchanged. If restore is interrupted, run it again.\n\n" +
			"If an archived entry cannot be applied, restore stops before it and says what it left out; see --skip-entry.\n\n" + backupSourceHelp,
		Example: "  raftkv restore today.rkvbackup --dir /var/lib/raftkv\n  raftkv restore /mnt/backups/raftkv --to-time 2026-12-24T09:30:00Z --dir /var/lib/raftkv",
		Args:    cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			file, err := source.open(c, args[0])
			if err != nil {
				return err
			}
			defer file.Close()
			in, err := backup.WithMinIndex(file, raft.Index(floor))
			if err != nil {
				return unsound(args[0], err)
			}
			m := newMeter(c.ErrOrStderr())
			expired, now := 0, time.Now().UnixMilli()
			b, err := restore(dir, in, m, func(k statemachine.Seen) {
				if k.Deadline != 0 && k.Deadline <= now {
					expired++
				}
			})
			m.clear()
			if err != nil {
				return unsound(args[0], err)
			}
			if expired > 0 {
				fmt.Fprintf(c.ErrOrStderr(), "%s will expire as soon as the cluster starts\n", plural(expired, "key"))
			}
			_, err = fmt.Fprintf(c.OutOrStdout(), "%s is staged in %s: the state at entry %d. Start the node, and the others of its configuration\n", args[0], dir, b.Meta.Last.Index)
			return err
		},
	}
	c.Flags().StringVar(&dir, "dir", "", "data `directory` of the node; created if missing")
	if err := c.MarkFlagRequired("dir"); err != nil {
		panic(err)
	}
	floor.add(c)
	source.add(c)
	return c
}

// minIndex is the flag --min-index.
type minIndex raft.Index

func (i *minIndex) add(c *cobra.Command) {
	c.Flags().Var(i, "min-index", "continue the log at this `index` or above; needed only if this or an earlier recovery ran with a wrong clock")
}

func (i *minIndex) String() string { return strconv.FormatUint(uint64(*i), 10) }
func (i *minIndex) Type() string   { return "uint" }

func (i *minIndex) Set(s string) error {
	n, err := strconv.ParseUint(s, 10, 64)
	if err != nil || n > identity.MaxMinIndex {
		return fmt.Errorf("want a number up to %d", uint64(identity.MaxMinIndex))
	}
	*i = minIndex(n)
	return nil
}

// restore puts a backup into a data directory: it is sound and on the disk there, or not there.
func restore(dir string, in io.Reader, m *meter, see func(statemachine.Seen)) (*backup.Reader, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	lock, err := sys.LockDir(dir)
	if errors.Is(err, sys.ErrLocked) {
		return nil, exitWith(exitTaken, fmt.Errorf("%s is in use by another process: stop the node first", dir))
	}
	if err != nil {
		return nil, err
	}
	defer lock.Close()
	part := filepath.Join(dir, daemon.RestorePart)
	if err := emptyFor(dir, nil); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(part, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	b, err := backup.Open(io.TeeReader(in, f))
	if err == nil {
		defer b.Close()
		_, err = b.Survey(func(k statemachine.Seen) bool {
			see(k)
			m.show(int64(b.Done()), int64(b.Bytes))
			return false
		})
	}
	for _, step := range []func() error{f.Sync, func() error { return sys.OwnAs(f, lock) }} {
		if err == nil {
			err = step()
		}
	}
	if e := f.Close(); err == nil {
		err = e
	}
	if err == nil {
		err = emptyFor(dir, b)
	}
	if err == nil {
		err = os.Rename(part, filepath.Join(dir, daemon.RestoreFile))
	}
	if err != nil {
		return nil, errors.Join(err, os.Remove(part))
	}
	return b, smallfile.SyncDir(dir)
}

// emptyFor refuses a directory with data: it is another state than that of the backup. One whose node has
// founded the cluster of this very backup and not read it yet may be given it again; b is nil before it is known.
func emptyFor(dir string, b *backup.Reader) error {
	rec, err := identity.Read(dir)
	foreign := errors.Is(err, fs.ErrNotExist)
	if err != nil && !foreign {
		return exitWith(daemon.IdentityCode(err), err)
	}
	if rec.Birth != nil && b != nil {
		o, err := daemon.OriginOf(b)
		if err != nil {
			return err
		}
		if rec.Birth.Origin == nil || *rec.Birth.Origin != *o {
			return exitWith(exitCondition, fmt.Errorf("%s belongs to cluster %v: restore creates a new cluster; empty the directory first, or use another one", dir, rec.Birth.Cluster))
		}
	}
	files, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, f := range files {
		if !slices.Contains([]string{identity.FileName, identity.FileName + smallfile.TempSuffix, daemon.RestoreFile, daemon.RestorePart, daemon.SnapshotDir, sys.LockName, "lost+found"}, f.Name()) {
			if foreign { // it may be the backup directory: never advise emptying that
				return exitWith(exitCondition, fmt.Errorf("%s has data (%s) and is not the data directory of a node; --dir must be node.data_dir", dir, f.Name()))
			}
			return exitWith(exitCondition, fmt.Errorf("%s has data (%s): restore creates a new cluster; empty the directory first, or use another one", dir, f.Name()))
		}
	}
	if have, _ := filepath.Glob(filepath.Join(dir, daemon.SnapshotDir, "*.snap")); len(have) > 0 {
		return exitWith(exitCondition, fmt.Errorf("%s has data (%s): restore creates a new cluster; empty the directory first, or use another one", dir, have[0]))
	}
	return nil
}
