package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftkv/raftkv/cmd/raftkv/internal/bulk"
	"github.com/raftkv/raftkv/internal/rdb"
)

// loadOptions are the flags of load for inputs other than JSON lines.
type loadOptions struct {
	dryRun, missing, skipUnsupported bool
	match                            string
}

// loadFile loads a file in the format of read. in reads it from its start; file is nil unless it is a regular file.
func loadFile(ctx context.Context, cmd *cobra.Command, f *clientFlags, in io.Reader, file *os.File, read func(io.Reader, func(*rdb.Record) error) error, o loadOptions) error {
	if file == nil { // it is read twice
		temp, err := bulk.NewTempFile()
		if err != nil {
			return err
		}
		defer temp.Close()
		if _, err := io.Copy(temp, in); err != nil {
			return err
		}
		file = temp.File
	}
	info, err := file.Stat()
	if err != nil {
		return err
	}
	return loadRecords(ctx, cmd, f, func(yield func(*rdb.Record) error) error {
		return read(io.NewSectionReader(file, 0, info.Size()), yield)
	}, o)
}

// rdbReader returns rdb.Read with a warning, after the first pass, about data that is left out.
func rdbReader(warnings io.Writer, path string) func(io.Reader, func(*rdb.Record) error) error {
	warned := false
	return func(in io.Reader, yield func(*rdb.Record) error) error {
		var meta rdb.Metadata
		err := meta.Read(in, yield)
		if errors.Is(err, rdb.ErrAOF) {
			return aofOf(path).refusal()
		}
		if text := meta.Warning(); err == nil && text != "" && !warned {
			newMeter(warnings).clear()
			fmt.Fprintln(warnings, "warning:", text)
			warned = true
		}
		return err
	}
}

// interruptible returns a reader of in that fails once ctx ends, even if in is a silent pipe.
func interruptible(ctx context.Context, in io.Reader) *bufio.Reader {
	r, w := io.Pipe()
	// Ends with the input, or with the first read that returns after ctx has ended.
	go func() {
		_, err := io.Copy(w, in)
		w.CloseWithError(err)
	}()
	context.AfterFunc(ctx, func() { w.CloseWithError(ctx.Err()) })
	return bufio.NewReader(r)
}

// loadRecords reads src twice: to check that it is intact and fits, and to write it.
func loadRecords(ctx context.Context, cmd *cobra.Command, f *clientFlags, src rdb.Source, o loadOptions) error {
	cluster := bulk.NewCluster(ctx, *f.config)
	defer cluster.Close()
	s := selection{ctx: ctx, src: src, keys: f.selection(o.match), now: time.Now().UnixMilli(), meter: newMeter(cmd.ErrOrStderr())}
	plan, err := bulk.Check(cluster, s.records, bulk.Options{DryRun: o.dryRun, Missing: o.missing, SkipUnsupported: o.skipUnsupported})
	if err != nil {
		return loadFailed(ctx, err, "nothing was written")
	}
	report := &plan.Report
	result := loadResult{Report: report, Expired: s.expired, Kept: plan.Existing}
	if !o.dryRun && report.Err() == nil {
		s.total = report.Keys
		kept, err := writeRecords(ctx, cluster, plan.Writes(s.records), o.missing)
		if err != nil {
			return fmt.Errorf("%w; only some keys are loaded; it is safe to run the command again", err)
		}
		result.Kept += kept
		result.Loaded = report.Keys - result.Kept
	}
	switch {
	case f.output == outJSON:
		err = printJSON(cmd.OutOrStdout(), result)
	case o.dryRun:
		result.describe(cmd.OutOrStdout())
	case report.Err() == nil:
		s.meter.end("loaded", result.Loaded)
		result.notes(cmd.ErrOrStderr())
	}
	return errors.Join(report.Err(), err)
}

// writeRecords returns how many keys it left alone because of missing. It deletes an unfinished value, also after an interrupt.
func writeRecords(ctx context.Context, cluster *bulk.Cluster, src rdb.Source, missing bool) (kept int64, err error) {
	var cleanup error
	w, err := bulk.NewWriter(cluster)
	if err == nil {
		w.Missing = missing
		if err = src(w.Put); err == nil {
			err = w.Flush()
		}
		cleanup = w.Close()
		kept = w.Kept
	}
	if err != nil && ctx.Err() != nil {
		err = exitWith(exitInterrupted, errors.New("interrupted"))
	}
	if cleanup != nil {
		err = fmt.Errorf("%w; %v", err, cleanup)
	}
	return kept, err
}

func loadFailed(ctx context.Context, err error, state string) error {
	if ctx.Err() != nil {
		return exitWith(exitInterrupted, errors.New("interrupted; "+state))
	}
	if errors.As(err, new(aofError)) { // its last line is a command
		return err
	}
	return fmt.Errorf("%w; %s", err, state)
}

// selection is the part of a source that is loaded.
type selection struct {
	ctx     context.Context
	src     rdb.Source
	keys    bulk.Selection
	now     int64 // Unix milliseconds; fixed, so that both passes select the same keys
	meter   *meter
	total   int64 // selected keys; 0 during the first pass
	expired int64
}

func (s *selection) records(yield func(*rdb.Record) error) error {
	defer s.meter.clear()
	keys := int64(0)
	s.expired = 0
	return s.src(func(r *rdb.Record) error {
		switch {
		case s.ctx.Err() != nil:
			return s.ctx.Err()
		case !s.keys.HasRecord(r):
			return nil
		case r.ExpireAt != 0 && r.ExpireAt <= s.now:
			if !r.More {
				s.expired++
			}
			return nil
		case !r.More:
			keys++
			s.meter.show(keys, s.total)
		}
		return yield(r)
	})
}

// selection returns the keys that --db and a glob choose.
func (f *clientFlags) selection(match string) bulk.Selection {
	db := f.database()
	return bulk.Selection{OneDB: db.given, DB: db.number, Match: match}
}

// excludes reports whether a database was chosen and the record is not one of its keys.
func (f dbFlag) excludes(r *rdb.Record) bool {
	return f.given && (r.DB != f.number || r.Kind == rdb.Function)
}

type loadResult struct {
	*bulk.Report
	Loaded  int64 `json:"loaded"`
	Kept    int64 `json:"kept"`
	Expired int64 `json:"expired"`
}

func (r loadResult) describe(w io.Writer) {
	fmt.Fprintf(w, "%s, %d with a TTL, %s of data, about %s in memory\n", plural(int(r.Keys), "key"), r.WithTTL, bytesText(r.Bytes), bytesText(r.Memory))
	for _, kind := range slices.Sorted(maps.Keys(r.Types)) {
		fmt.Fprintf(w, "  %-12s %d\n", kind, r.Types[kind])
	}
	for _, db := range slices.Sorted(maps.Keys(r.Databases)) {
		fmt.Fprintf(w, "  database %-3d %d\n", db, r.Databases[db])
	}
	if r.notes(w); r.Err() == nil {
		fmt.Fprintln(w, "no problems found; nothing was written")
	}
}

func (r loadResult) notes(w io.Writer) {
	for _, key := range r.Skipped {
		fmt.Fprintln(w, key)
	}
	if r.Functions > 0 {
		fmt.Fprintf(w, "function libraries: %d\n", r.Functions)
	}
	if r.Kept > 0 {
		fmt.Fprintf(w, "kept %s that already existed\n", plural(int(r.Kept), "key"))
	}
	if r.Expired > 0 {
		fmt.Fprintf(w, "left out %s that had expired\n", plural(int(r.Expired), "key"))
	}
}
