package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftkv/raftkv/internal/backup"
	"github.com/raftkv/raftkv/raft"
)

const backupSourceHelp = "BACKUP is a backup file, or the directory or s3:// URL in backup.to. The latter stands for its latest recovery point;\n" +
	"--to-time or --to-index selects an earlier one. Rebuilding a point from the log archive takes as much memory as the data."

// backupSource holds the flags that select a backup or a recovery point.
type backupSource struct {
	toTime  timeFlag
	toIndex indexFlag
	cluster string
	s3      backup.S3Config
	skip    skipEntries

	// restores is set by restore. That accepts the state before an entry that cannot be applied, instead of
	// the selected one, and may use all memory, because no node runs.
	restores bool

	replayedBytes int64 // size of the state that resolve holds in memory; 0 if it streams a file
}

func (s *backupSource) add(cmd *cobra.Command) {
	f := cmd.Flags()
	f.Var(&s.toTime, "to-time", "recover the state at this `time`, such as 2026-12-24T09:30:00Z")
	f.Var(&s.toIndex, "to-index", "recover the state after the log entry with this `index`")
	f.StringVar(&s.cluster, "cluster", "", "`UUID` of the cluster (8 digits suffice), if BACKUP holds several")
	f.StringVar(&s.s3.Endpoint, "s3-endpoint", "", "`URL` of the S3 service; default Amazon S3")
	f.StringVar(&s.s3.Region, "s3-region", "", "`region` of the bucket")
	f.StringVar(&s.s3.Credentials, "s3-credentials", "", "AWS credentials `file`; default AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
	s.skip.add(cmd)
	cmd.MarkFlagsMutuallyExclusive("to-time", "to-index")
}

// timeFlag is a time with an explicit zone: guessing one could put a recovery hours off.
type timeFlag struct{ at *time.Time }

func (t *timeFlag) Type() string { return "time" }

func (t *timeFlag) String() string {
	if t.at == nil {
		return ""
	}
	return t.at.Format(backup.TimeFormat)
}

func (t *timeFlag) Set(s string) error {
	// Besides RFC 3339: the forms that journalctl, git and date print.
	for _, zone := range []string{"Z07:00", "Z0700", " Z07:00", " Z0700", " UTC"} {
		if at, err := time.Parse(time.DateTime+zone, isoSeparator.ReplaceAllString(s, "$1 ")); err == nil {
			t.at = &at
			return nil
		}
	}
	return errors.New("want RFC 3339 with a time zone, such as 2026-12-24T09:30:00Z or 2026-12-24T10:30:00.250+01:00")
}

var isoSeparator = regexp.MustCompile(`^(.{10})T`)

// indexFlag is a log index, or 0 if the flag is absent.
type indexFlag raft.Index

func (i *indexFlag) Type() string   { return "uint" }
func (i *indexFlag) String() string { return strconv.FormatUint(uint64(*i), 10) }

func (i *indexFlag) Set(s string) error {
	n, err := strconv.ParseUint(s, 10, 64)
	if err != nil || n == 0 {
		return errors.New("want a log index, from 1")
	}
	*i = indexFlag(n)
	return nil
}

func (s *backupSource) hasTarget() bool { return s.toTime.at != nil || s.toIndex != 0 }

// isBackupStore reports whether arg names a directory or bucket, not one file.
func isBackupStore(arg string) bool {
	if backup.IsS3(arg) {
		return !strings.HasSuffix(arg, backup.Ext)
	}
	info, err := os.Stat(arg)
	return err == nil && info.IsDir()
}

// locate splits arg into a store and the name of a file in it, which is empty if arg is the store itself.
func (s *backupSource) locate(arg string) (store backup.Store, name string, err error) {
	if !isBackupStore(arg) {
		arg, name = filepath.Split(arg)
	}
	if !backup.IsS3(arg) {
		return backup.Dir{Path: cmp.Or(arg, ".")}, name, nil
	}
	s.s3.To = arg
	store, err = backup.NewS3(s.s3)
	return store, name, err
}

// histories lists the clusters in a store; at least one. With a name, replay starts from that backup only.
func (s *backupSource) histories(ctx context.Context, store backup.Store, name string) ([]*backup.History, error) {
	named, scheduled := backup.ParseName(name)
	if name != "" && !scheduled {
		return nil, usageError(errors.New("not a directory, bucket or scheduled backup, which --to-time and --to-index need"))
	}
	cluster := cmp.Or(named.Cluster, s.cluster)
	all, err := backup.Histories(ctx, store, cluster)
	switch {
	case err != nil:
		return nil, err
	case len(all) == 0 && cluster != "":
		return nil, exitWith(exitNotFound, fmt.Errorf("no scheduled backups of cluster %s found", cluster))
	case len(all) == 0:
		return nil, exitWith(exitNotFound, errors.New("no scheduled backups found; name the directory or bucket in backup.to"))
	case scheduled:
		all[0].Backups = []backup.Info{named}
	}
	return all, nil
}

// resolve returns a function that opens the selected state as a backup file. It can be called repeatedly,
// unless arg is standard input or a pipe.
func (s *backupSource) resolve(ctx context.Context, cmd *cobra.Command, arg string) (open func() (io.ReadCloser, error), err error) {
	store, name, err := s.locate(arg)
	switch {
	case err != nil:
		return nil, err
	case arg == "-" && !s.hasTarget():
		return func() (io.ReadCloser, error) { return io.NopCloser(cmd.InOrStdin()), nil }, nil
	case name != "" && !s.hasTarget():
		return func() (io.ReadCloser, error) { return store.Open(ctx, name) }, nil
	}
	if arg != "-" && !backup.IsS3(arg) {
		if _, err := os.Stat(arg); err != nil {
			return nil, err
		}
	}
	if open, err = s.selectPoint(ctx, store, name, cmd.ErrOrStderr()); err != nil {
		return nil, unsound(arg, err)
	}
	return open, nil
}

// open is resolve for one reading.
func (s *backupSource) open(cmd *cobra.Command, arg string) (io.ReadCloser, error) {
	open, err := s.resolve(cmd.Context(), cmd, arg)
	if err != nil {
		return nil, err
	}
	return open()
}

// selectPoint is resolve for a recovery point in a store.
func (s *backupSource) selectPoint(ctx context.Context, store backup.Store, name string, stderr io.Writer) (func() (io.ReadCloser, error), error) {
	all, err := s.histories(ctx, store, name)
	if err != nil {
		return nil, err
	}
	if len(all) > 1 {
		var clusters []string
		for _, h := range all {
			clusters = append(clusters, fmt.Sprintf("%s (last backup %s)", h.Cluster, h.Backups[0].Taken.Format(time.RFC3339)))
		}
		return nil, usageError(fmt.Errorf("backups of several clusters; choose one with --cluster: %s", strings.Join(clusters, ", ")))
	}
	h := all[0]
	target := cmp.Or(raft.Index(s.toIndex), h.End())
	if s.toTime.at != nil {
		if target, err = h.IndexAt(ctx, *s.toTime.at); err != nil {
			return nil, withCoverage(err, h)
		}
	}
	base, err := h.Base(target)
	if err != nil {
		return nil, withCoverage(err, h)
	}
	r := backup.Recovery{Skip: s.skip}
	var p recoveryPoint
	if base.Index == target {
		p, err = streamedPoint(ctx, h, base)
	} else {
		p, err = s.replayedPoint(ctx, h, base, target, &r, newMeter(stderr))
	}
	if err != nil {
		return nil, withCoverage(err, h)
	}
	if e := r.Stopped; e != nil && !s.restores {
		return nil, exitWith(exitDamaged, fmt.Errorf("%w; use another binary, stop before it with --to-index %d, or leave it out with --skip-entry %d",
			e, e.Index-1, e.Index))
	}
	printLeftOut(stderr, &r, target)
	fmt.Fprintf(stderr, "recovery point: index %d at %s, from %s\n", p.index, p.taken.Format(backup.TimeFormat), p.base.Name)
	if !s.hasTarget() && r.Stopped == nil {
		fmt.Fprintln(stderr, "this is the latest point; --to-time or --to-index selects an earlier one")
	}
	if p.empty {
		fmt.Fprintln(stderr, "warning: there are no keys at this point; to undo a flush, choose the index before it")
	}
	return p.open, nil
}

// withCoverage adds the first and last recovery point to the error for a target outside them.
func withCoverage(err error, h *backup.History) error {
	if !errors.Is(err, backup.ErrNotCovered) {
		return err
	}
	if len(h.Segments) == 0 {
		return fmt.Errorf("%w; there is no log archive (backup.archive_log), so name one of the backup files", err)
	}
	covered := h.Covered()
	first, last := covered[0], covered[len(covered)-1]
	return fmt.Errorf("%w; recovery points range from %s (index %d) to %s (index %d)", err,
		first.From.Format(backup.TimeFormat), first.First, last.To.Format(backup.TimeFormat), last.Last)
}

// coverage is the output of backup show for one cluster in a store.
type coverage struct {
	Cluster  string         `json:"cluster"`
	Backups  []backup.Info  `json:"backups"`
	Segments int            `json:"log_segments"`
	Covered  []backup.Range `json:"covered"`
	End      raft.Index     `json:"last_index"` // above the last covered one if a gap follows the newest backup
}

// showCoverage lists the backups and recovery points in a store.
func (s *backupSource) showCoverage(cmd *cobra.Command, arg string, inJSON bool) error {
	store, _, err := s.locate(arg)
	if err != nil {
		return err
	}
	histories, err := s.histories(cmd.Context(), store, "")
	if err != nil {
		return unsound(arg, err)
	}
	var all []coverage
	var texts []string
	for _, h := range histories {
		c := coverage{h.Cluster, h.Backups, len(h.Segments), h.Covered(), h.End()}
		all, texts = append(all, c), append(texts, c.String())
	}
	if inJSON {
		return printJSON(cmd.OutOrStdout(), all)
	}
	_, err = io.WriteString(cmd.OutOrStdout(), strings.Join(texts, "\n"))
	return err
}

func (c coverage) String() string {
	var out strings.Builder
	fmt.Fprintf(&out, "cluster  %s: %s, %s\n", c.Cluster, plural(len(c.Backups), "backup"), plural(c.Segments, "log segment"))
	for _, b := range slices.Backward(c.Backups) {
		fmt.Fprintf(&out, "backup   %s\n", b.Name)
	}
	if c.Segments == 0 {
		return out.String()
	}
	for i, r := range c.Covered {
		fmt.Fprintf(&out, "covered  index %d to %d, %s to %s\n", r.First, r.Last, r.From.Format(backup.TimeFormat), r.To.Format(backup.TimeFormat))
		gapEnd := c.End
		if i+1 < len(c.Covered) {
			gapEnd = c.Covered[i+1].First - 1
		}
		if gapEnd > r.Last {
			fmt.Fprintf(&out, "GAP      index %d to %d\n", r.Last+1, gapEnd)
		}
	}
	return out.String()
}
