package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/raftkv/raftkv/cmd/raftkv/internal/daemon"
	"github.com/raftkv/raftkv/internal/exit"
	"github.com/raftkv/raftkv/internal/identity"
	"github.com/raftkv/raftkv/raftlog"
	"github.com/raftkv/raftkv/snapshot"
)

// newData looks at the data directory of a node that does not run.
func newData() *cobra.Command {
	c := &cobra.Command{
		Use:   "data",
		Short: "Inspect a stopped node's data directory, salvage it, or recover from quorum loss",
	}
	var o raftlog.DumpOptions
	check := &cobra.Command{
		Use:   "check DIR",
		Short: "Read and verify everything in a data directory; exit 65 if something is damaged",
		Long: "check reads the identity, log and snapshots of a stopped node, verifies every checksum and prints a summary.\n" +
			"It changes nothing.",
		Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error { return checkData(c.OutOrStdout(), args[0], o) },
	}
	check.Flags().BoolVar(&o.Entries, "entries", false, "one line for each entry of the log")
	check.Flags().IntVar(&o.Data, "bytes", 0, "with --entries: number of data bytes to print per entry")
	c.AddCommand(check, newSalvage(), newRecover(), newLiftFence())
	return c
}

// checkData tells what a data directory holds. The error carries the code of the first fault.
func checkData(w io.Writer, dir string, o raftlog.DumpOptions) error {
	if _, err := os.Stat(dir); err != nil {
		return err
	}
	var errs []error
	rec, err := identity.Read(dir)
	if err != nil {
		errs = append(errs, exitWith(daemon.IdentityCode(err), err))
		fmt.Fprintf(w, "identity: FAULT %v\n", err)
	} else {
		fmt.Fprintf(w, "identity: node %s, id %v\n", rec.Name, identity.NodeIDOf(rec.Node))
		if rec.Birth != nil {
			fmt.Fprintf(w, "          cluster %v, joined later: %v\n", rec.Birth.Cluster, rec.Joined)
		}
	}
	fmt.Fprintln(w, "log:")
	if err := raftlog.Dump(filepath.Join(dir, daemon.LogDir), w, o); err != nil {
		errs = append(errs, exitWith(daemon.LogCode(err), err))
		fmt.Fprintf(w, "FAULT %v\n", err)
	}
	errs = append(errs, checkSnapshots(w, filepath.Join(dir, daemon.SnapshotDir)))
	return errors.Join(errs...)
}

// checkSnapshots verifies every complete snapshot, without touching any.
func checkSnapshots(w io.Writer, dir string) error {
	files, err := filepath.Glob(filepath.Join(dir, "*"))
	if err != nil {
		return err
	}
	fmt.Fprintln(w, "snapshots:")
	tw := tabwriter.NewWriter(w, 0, 4, 2, ' ', 0)
	defer tw.Flush()
	var errs []error
	for _, path := range files {
		f, err := os.Open(path)
		if err != nil {
			return exitWith(exit.OfDaemon(err), err)
		}
		info, err := snapshot.Verify(f)
		f.Close() // only read
		if err != nil {
			fmt.Fprintf(tw, "  %s\tFAULT %v\n", filepath.Base(path), err)
			errs = append(errs, exitWith(exitDamaged, fmt.Errorf("%s: %w", path, err)))
			continue
		}
		fmt.Fprintf(tw, "  %s\tup to entry %v\t%d members\t%d bytes\n", filepath.Base(path), info.Meta.Last, len(info.Meta.Config.Members), info.Bytes)
	}
	return errors.Join(errs...)
}
