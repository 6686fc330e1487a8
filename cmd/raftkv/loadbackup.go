package main

import (
	"context"
	"fmt"
	"io"
	"runtime/debug"

	"github.com/spf13/cobra"

	"github.com/raftkv/raftkv/cmd/raftkv/internal/bulk"
	"github.com/raftkv/raftkv/internal/backup"
	"github.com/raftkv/raftkv/internal/rdb"
)

// readBackup is rdb.Read for a backup file.
func readBackup(in io.Reader, yield func(*rdb.Record) error) error {
	b, err := backup.Open(in)
	if err != nil {
		return withBackupCode(err)
	}
	defer b.Close()
	return withBackupCode(b.Export(yield))
}

// selects reports whether the argument of load needs s, or is just a local file.
func (s *backupSource) selects(arg string) bool {
	return s.hasTarget() || backup.IsS3(arg) || isBackupStore(arg)
}

// load writes the keys of the selected backup or recovery point into the cluster.
func (s *backupSource) load(ctx context.Context, cmd *cobra.Command, f *clientFlags, arg string, o loadOptions) error {
	open, err := s.resolve(ctx, cmd, arg)
	if err != nil {
		return loadFailed(ctx, err, "nothing was written")
	}
	// The node that receives the keys may share this memory, and needs it for them and for its garbage.
	if s.replayedBytes > 0 && freeMemory() < 2*s.replayedBytes+256<<20 {
		file, err := spool(ctx, open)
		if err != nil {
			return loadFailed(ctx, fmt.Errorf("move the recovery point to a temporary file, to free memory: %w", err), "nothing was written")
		}
		defer file.Close()
		debug.FreeOSMemory() // open held the last reference to the state
		return loadFile(ctx, cmd, f, nil, file.File, readBackup, o)
	}
	return loadRecords(ctx, cmd, f, func(yield func(*rdb.Record) error) error {
		in, err := open()
		if err != nil {
			return err
		}
		defer in.Close()
		return readBackup(in, yield)
	}, o)
}

// spool copies a backup to a temporary file.
func spool(ctx context.Context, open func() (io.ReadCloser, error)) (*bulk.TempFile, error) {
	in, err := open()
	if err != nil {
		return nil, err
	}
	defer in.Close()
	file, err := bulk.NewTempFile()
	if err != nil {
		return nil, err
	}
	if _, err := io.Copy(file, interruptible(ctx, in)); err != nil {
		file.Close()
		return nil, err
	}
	return file, nil
}
