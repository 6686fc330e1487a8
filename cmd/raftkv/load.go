package main

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftkv/raftkv/client"
	"github.com/raftkv/raftkv/internal/backup"
	"github.com/raftkv/raftkv/internal/rdb"
)

var errSkipFormat = usageError(errors.New("--skip applies only to JSON lines"))

const skipUnsupportedHelp = "leave out and list keys whose values the cluster cannot hold, such as module types"

func newLoad() *cobra.Command {
	var f clientFlags
	var skip int64
	var o loadOptions
	var source backupSource
	cmd := &cobra.Command{
		Use:   "load [FILE | BACKUP]",
		Short: "Load keys from a backup, a Redis RDB file or JSON lines",
		Long: "load writes the keys of FILE or standard input into the cluster, each atomically and exactly once. Existing keys are\n" +
			"overwritten and expired keys are left out. Collections may have any size. The format is detected.\n\n" +
			"A backup or an RDB file of Redis or Valkey is checked first: if it is damaged or the cluster cannot hold it, nothing is\n" +
			"written. An append-only file is refused, with the commands that convert it.\n\n" +
			"JSON lines, as dump writes them, have these fields:\n\n" +
			"  key, value                  text; other bytes in base64 as key_base64, value_base64\n" +
			"  db                          the database; without it, that of --db\n" +
			"  type                        hash, set, list, zset or stream, with a value as dump writes it; a string without it\n" +
			"  expires                     expiry as a Unix time in milliseconds\n" +
			"  ttl                         or a TTL from now, such as \"10s\"\n\n" +
			"After an invalid line or an interrupt, load stops and prints the --skip value to resume with.\n" +
			"It is also safe to start over.\n\n" + backupSourceHelp,
		Example: "  raftkv load dump.rdb --dry-run\n  raftkv load /mnt/backups/raftkv --to-time 2026-12-24T09:30:00Z --missing\n  raftkv load keys.jsonl\n  zcat users.jsonl.gz | raftkv load --skip 120000",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if skip < 0 {
				return usageError(fmt.Errorf("skip %d is negative", skip))
			}
			if err := refuseAOFPath(cmd.Flags().Arg(0)); err != nil {
				return err
			}
			if arg := cmp.Or(cmd.Flags().Arg(0), "-"); source.selects(arg) {
				if skip != 0 {
					return errSkipFormat
				}
				return f.stream(cmd, func(ctx context.Context, _ *client.Client) error { return source.load(ctx, cmd, &f, arg, o) })
			}
			in, size, name := cmd.InOrStdin(), int64(0), ""
			var regular *os.File
			if len(args) == 1 && args[0] != "-" {
				file, err := os.Open(args[0])
				if err != nil {
					return err
				}
				defer file.Close()
				if info, err := file.Stat(); err == nil && info.Mode().IsRegular() {
					regular, size = file, info.Size()
				}
				in, name = file, args[0]
			}
			return f.stream(cmd, func(ctx context.Context, c *client.Client) error {
				in := interruptible(ctx, in)
				head, _ := in.Peek(rdb.HeaderBytes) // the next read reports an error again
				switch {
				case (rdb.IsFile(head) || backup.IsFile(head)) && skip != 0:
					return errSkipFormat
				case rdb.IsFile(head):
					return loadFile(ctx, cmd, &f, in, regular, rdbReader(cmd.ErrOrStderr(), name), o)
				case isCommandLog(head):
					return aofOf(name).refusal()
				case backup.IsFile(head), strings.HasSuffix(name, backup.Ext) && !bytes.HasPrefix(head, []byte("{")):
					return loadFile(ctx, cmd, &f, in, regular, readBackup, o)
				case strings.HasSuffix(name, ".rdb") && !bytes.HasPrefix(head, []byte("{")):
					return fmt.Errorf("%s is not an RDB file: it is empty, compressed or damaged", name)
				case o != loadOptions{}:
					return usageError(errors.New("--dry-run, --match, --missing and --skip-unsupported do not apply to JSON lines"))
				}
				l := loader{clients: newDBClients(*f.config), name: name, size: size, meter: newMeter(cmd.ErrOrStderr())}
				defer l.clients.close()
				return l.run(ctx, in, skip)
			})
		},
	}
	cmd.Flags().Int64Var(&skip, "skip", 0, "number of JSON lines to skip")
	cmd.Flags().BoolVar(&o.dryRun, "dry-run", false, "only check the file and report what it holds")
	cmd.Flags().BoolVar(&o.missing, "missing", false, "leave existing keys alone")
	cmd.Flags().BoolVar(&o.skipUnsupported, "skip-unsupported", false, skipUnsupportedHelp)
	cmd.Flags().StringVar(&o.match, "match", "", "only keys that match this `glob`")
	source.add(cmd)
	return f.add(cmd)
}

const (
	loadWorkers = 32            // keys that are set at a time
	loadLineMax = math.MaxInt32 // bytes of a line, more than dump can write
)

// loader sets the keys of one file.
type loader struct {
	clients *dbClients
	name    string // of the file; empty: standard input
	size    int64  // of the file; 0: nobody knows
	meter   *meter

	set, expired atomic.Int64 // lines that are done

	staging sync.Mutex // held while a collection above aloneBytes is written

	mu   sync.Mutex
	busy map[string]chan struct{} // keys that are being set; closed when they are
}

// loadLine is one line that is under way.
type loadLine struct {
	n    int64
	item loadItem
	done chan struct{}
}

// run sets what stands behind the first skip lines.
func (l *loader) run(ctx context.Context, in io.Reader, skip int64) error {
	outer := ctx
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	l.busy = map[string]chan struct{}{}
	work := make(chan loadLine)
	done := &marks{next: skip + 1, open: map[int64]bool{}}
	var all sync.WaitGroup
	for range loadWorkers {
		// Sets keys until there are no more lines; awaited below.
		all.Go(func() {
			for line := range work {
				if ctx.Err() == nil {
					if err := l.one(ctx, line.item); err != nil {
						cancel(l.at(line.n, err))
					} else {
						done.mark(line.n)
					}
				}
				l.free(line)
			}
		})
	}
	wrong := l.read(ctx, in, skip, work, done)
	close(work)
	all.Wait()
	l.meter.clear()
	if outer.Err() != nil {
		return exitWith(exitInterrupted, fmt.Errorf("interrupted: lines up to %d are loaded; resume with --skip %d", done.upTo(), done.upTo()))
	}
	if err := cmp.Or(context.Cause(ctx), wrong); err != nil {
		return fmt.Errorf("%w; resume with --skip %d", err, done.upTo())
	}
	l.meter.end("loaded", l.set.Load())
	if n := l.expired.Load(); n > 0 {
		fmt.Fprintf(l.meter.w, "left out %s that had expired\n", plural(int(n), "key"))
	}
	return nil
}

// read hands out the lines of a file. An error is that of the file: what came before it is
// still loaded.
func (l *loader) read(ctx context.Context, in io.Reader, skip int64, work chan<- loadLine, done *marks) error {
	count := &counter{r: interruptible(ctx, in)}
	lines := bufio.NewScanner(count)
	lines.Buffer(nil, loadLineMax)
	n := int64(0)
	for ctx.Err() == nil && lines.Scan() {
		if n++; n <= skip {
			continue
		}
		b := bytes.TrimSpace(bytes.TrimPrefix(lines.Bytes(), []byte("\ufeff")))
		if len(b) == 0 {
			done.mark(n)
			continue
		}
		item, err := parseLoadLine(b)
		if err != nil {
			return l.at(n, err)
		}
		mine, ok := l.claim(ctx, item.key)
		if !ok {
			return nil
		}
		select {
		case work <- loadLine{n, item, mine}:
		case <-ctx.Done():
			return nil
		}
		if n%256 == 0 {
			l.meter.show(count.n, l.size)
		}
	}
	err := lines.Err()
	if errors.Is(err, bufio.ErrTooLong) {
		err = fmt.Errorf("the line is longer than %d MiB", loadLineMax>>20)
	}
	if err != nil {
		return l.at(n+1, err)
	}
	return nil
}

// claim waits while an earlier line sets the same key: the last one of a file counts.
func (l *loader) claim(ctx context.Context, key string) (mine chan struct{}, ok bool) {
	for {
		l.mu.Lock()
		other, taken := l.busy[key]
		if !taken {
			mine = make(chan struct{})
			l.busy[key] = mine
			l.mu.Unlock()
			return mine, true
		}
		l.mu.Unlock()
		select {
		case <-other:
		case <-ctx.Done():
			return nil, false
		}
	}
}

// free lets the next line of the same key go on.
func (l *loader) free(line loadLine) {
	l.mu.Lock()
	delete(l.busy, line.item.key)
	l.mu.Unlock()
	close(line.done)
}

// at names the place of an error.
func (l *loader) at(n int64, err error) error {
	if l.name == "" {
		return fmt.Errorf("line %d: %w", n, err)
	}
	return fmt.Errorf("%s:%d: %w", l.name, n, err)
}

// one sets one key.
func (l *loader) one(ctx context.Context, it loadItem) error {
	var opts []client.PutOption
	switch {
	case it.expires != 0:
		at := time.UnixMilli(it.expires)
		if it.expires < 0 || !at.After(time.Now()) {
			l.expired.Add(1)
			return nil
		}
		opts = append(opts, client.ExpireAt(at))
	case it.ttl != 0:
		opts = append(opts, client.TTL(it.ttl))
	}
	if !it.db.given {
		it.db.number = l.clients.config.DB
	}
	c, err := l.clients.in(it.db.number)
	if err != nil {
		return err
	}
	if it.document != nil {
		if err := l.store(ctx, c, it); err != nil {
			return err
		}
		l.set.Add(1)
		return nil
	}
	if err := c.Put(ctx, it.key, []byte(it.value), opts...); err != nil {
		return err
	}
	l.set.Add(1)
	return nil
}

// marks knows up to where all lines are done, though they end in any order.
type marks struct {
	mu   sync.Mutex
	next int64          // the first line that is not done
	open map[int64]bool // done behind it
}

func (m *marks) mark(n int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.open[n] = true
	for m.open[m.next] {
		delete(m.open, m.next)
		m.next++
	}
}

func (m *marks) upTo() int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.next - 1
}

// counter counts the bytes that were read.
type counter struct {
	r io.Reader
	n int64
}

func (c *counter) Read(b []byte) (int, error) {
	n, err := c.r.Read(b)
	c.n += int64(n)
	return n, err
}
