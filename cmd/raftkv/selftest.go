package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftkv/raftkv/selftest"
)

// selfTest is one run of the self test.
type selfTest struct {
	run      selftest.Run
	failover selftest.Failover
	autoJoin bool
	keep     bool // the directory stays, whatever the verdict is
}

func newSelfTest() *cobra.Command {
	var s selfTest
	c := &cobra.Command{
		Use:   "selftest",
		Short: "Inject faults into a temporary local cluster and check that nothing is lost",
		Long: "Starts a cluster on loopback and runs clients against it while it kills nodes (one, several or all), pauses\n" +
			"them, partitions the network, drops replies, transfers leadership and replaces members. It also takes backups\n" +
			"and restores one into a new cluster. It needs no root and touches no other cluster.\n\n" +
			"It checks that no acknowledged write is lost, no append took effect twice, client histories are linearizable,\n" +
			"every backup has all previously acknowledged writes and no invented ones, no term had two leaders, and all\n" +
			"nodes hold the same state. On failure it exits with status 1 and leaves logs, data and a visualization of the\n" +
			"history in the directory.\n\n" +
			"With 3 or 5 nodes a failover test follows. Clients without retries send INCR, pipelines, MULTI, EVAL and BRPOP\n" +
			"while leaders are killed or frozen and nodes restart gracefully. Clients of the other nodes must see no error,\n" +
			"counters must be exact, and no job may be lost. Under the same clients, each of three nodes then loses its disk in\n" +
			"turn and the cluster grows to five, with cluster.auto_join and no command.",
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if err := s.check(); err != nil {
				return usageError(err)
			}
			ctx, stop := signal.NotifyContext(c.Context(), syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
			defer stop()
			return s.do(ctx, c.OutOrStdout(), c.ErrOrStderr())
		},
	}
	f := c.Flags()
	durationVar(f, &s.run.Duration, "duration", time.Minute, "how long to inject faults")
	f.IntVar(&s.run.Voters, "nodes", 3, "how many nodes: 1, 3 or 5")
	f.Uint64Var(&s.run.Seed, "seed", 0, "seed for faults and workload; default random. Runs still differ in timing")
	f.StringVar(&s.run.Dir, "dir", "", "`directory` of the cluster, empty or missing; default: a new one in the temporary directory")
	f.IntVar(&s.failover.Kills, "kills", 2, "leader kills in the failover test")
	f.IntVar(&s.failover.Freezes, "freezes", 1, "leader freezes in the failover test")
	f.IntVar(&s.failover.Restarts, "restarts", 2, "graceful restarts in the failover test")
	f.BoolVar(&s.autoJoin, "auto-join", true, "run the test of automatic joining")
	f.BoolVar(&s.keep, "keep", false, "keep the directory even if the test passes")
	return c
}

func (s *selfTest) check() error {
	if s.run.Duration <= 0 {
		return fmt.Errorf("duration %v is not positive", s.run.Duration)
	}
	if f := s.failover; min(f.Kills, f.Freezes, f.Restarts) < 0 {
		return errors.New("--kills, --freezes and --restarts cannot be negative")
	}
	if n := s.run.Voters; n != 1 && n != 3 && n != 5 {
		return fmt.Errorf("nodes %d is not 1, 3 or 5", n)
	}
	if s.run.Dir == "" {
		return nil
	}
	files, err := os.ReadDir(s.run.Dir)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	if len(files) > 0 {
		return fmt.Errorf("directory %s is not empty; choose an empty or new one", s.run.Dir)
	}
	return nil
}

// selfTestYAML makes snapshots and compaction part of the test.
const selfTestYAML = `
snapshot: {log_entries: 1000, log_bytes: 1MiB, keep_entries: 100}
`

// do runs the test and tells what came out.
func (s *selfTest) do(ctx context.Context, out, errOut io.Writer) error {
	exe, err := os.Executable()
	if err != nil {
		return fmt.Errorf("locate the raftkv executable: %w", err)
	}
	if s.run.Dir == "" {
		s.run.Dir, err = os.MkdirTemp("", "raftkv-selftest-")
	} else if err = os.MkdirAll(s.run.Dir, 0o700); err == nil {
		s.run.Dir, err = filepath.Abs(s.run.Dir)
	}
	if err != nil {
		return err
	}
	if s.run.Seed == 0 {
		s.run.Seed = rand.Uint64N(1 << 32)
	}
	s.run.Bin, s.run.YAML = exe, selfTestYAML
	if s.run.Host, err = freeHost(max(s.run.Voters, 5)); err != nil {
		return err
	}
	fmt.Fprintf(out, "%s for %v in %s, seed %d\n", plural(s.run.Voters, "node"), s.run.Duration, s.run.Dir, s.run.Seed)
	bar := newBar(errOut)
	s.run.Progress = bar.show
	v, err := s.run.Do(ctx)
	bar.clear()
	printVerdict(out, v)
	if err == nil {
		err = s.testFailover(ctx, out, bar)
	}
	if err == nil {
		err = s.testAutoJoin(ctx, out, bar)
	}
	verdict := "FAIL"
	if ctx.Err() != nil {
		verdict, err = "no verdict", errors.New("interrupted before the end: nothing is proven")
	}
	if err != nil {
		fmt.Fprintf(out, "%s: logs and data are in %s\n", verdict, s.run.Dir)
		if _, missing := os.Stat(v.Picture); v.Picture != "" && missing == nil {
			fmt.Fprintf(out, "      a picture of the history is in %s\n", v.Picture)
		}
		return err
	}
	fmt.Fprintln(out, "PASS: nothing acknowledged was lost, nothing took effect twice, every history was linearizable,\n"+
		"      no term had two leaders, all nodes hold the same state, and every backup was whole")
	if s.keep {
		return nil
	}
	return os.RemoveAll(s.run.Dir)
}

// testFailover runs the failover test on a new cluster and prints its result.
func (s *selfTest) testFailover(ctx context.Context, out io.Writer, bar *bar) error {
	f := s.failover
	if s.run.Voters < 3 || f.Kills+f.Freezes+f.Restarts == 0 {
		return nil
	}
	f.Options = s.run.Options
	f.Dir, f.YAML = filepath.Join(f.Dir, "failover"), selftest.FailoverYAML
	f.Progress = func(done, total int, fault string) {
		bar.line(float64(done)/float64(total), fmt.Sprintf("failover %d of %d: %s", done+1, total, fault))
	}
	if err := os.Mkdir(f.Dir, 0o700); err != nil {
		return err
	}
	res, err := f.Do(ctx)
	bar.clear()
	if err != nil {
		return fmt.Errorf("failover test: %w", err)
	}
	var waits []string
	for _, fault := range slices.Sorted(maps.Keys(res.Longest)) {
		waits = append(waits, fmt.Sprint(fault, " ", res.Longest[fault].Round(time.Millisecond)))
	}
	fmt.Fprintf(out, "%-15s %s, %d replies, %s, no error at a surviving node\n", "failover", plural(res.Faults, "fault"), res.Replies, plural(res.Jobs, "job"))
	fmt.Fprintf(out, "%-15s %s\n", "longest wait", strings.Join(waits, ", "))
	return nil
}

// testAutoJoin runs the test of automatic joining on a new cluster and prints its result.
func (s *selfTest) testAutoJoin(ctx context.Context, out io.Writer, bar *bar) error {
	if s.run.Voters < 3 || !s.autoJoin {
		return nil
	}
	a := selftest.AutoJoin{Options: s.run.Options}
	a.Dir, a.Voters, a.YAML = filepath.Join(a.Dir, "auto-join"), 3, selfTestYAML+selftest.FailoverYAML
	a.Progress = func(done, total int, step string) {
		bar.line(float64(done)/float64(total), fmt.Sprintf("automatic joining %d of %d: %s", done+1, total, step))
	}
	if err := os.Mkdir(a.Dir, 0o700); err != nil {
		return err
	}
	res, err := a.Do(ctx)
	bar.clear()
	if err != nil {
		return fmt.Errorf("test of automatic joining: %w", err)
	}
	fmt.Fprintf(out, "%-15s %d lost disks and two new nodes, %d replies, no error at a surviving node; slowest join %v\n",
		"auto-join", a.Voters, res.Replies, res.Slowest.Round(100*time.Millisecond))
	return nil
}

// printVerdict tells how much was tested.
func printVerdict(w io.Writer, v selftest.Verdict) {
	counts := func(m map[string]int) (sum int, list string) {
		var parts []string
		for _, name := range slices.Sorted(maps.Keys(m)) {
			sum += m[name]
			parts = append(parts, fmt.Sprintf("%s %d", name, m[name]))
		}
		return sum, strings.Join(parts, ", ")
	}
	sum, list := counts(v.Faults)
	_, events := counts(v.Events)
	rows := [][]string{
		{"operations", fmt.Sprintf("%d, %d of them with an unknown outcome, in %s", v.Operations, v.Unknown, plural(v.Rounds, "round"))},
		{"appended", fmt.Sprintf("%s, %d acknowledged", plural(v.Tokens, "token"), v.Acked)},
		{"faults", fmt.Sprintf("%d: %s", sum, list)},
		{"made of", events},
		{"backups", fmt.Sprintf("%d made meanwhile and checked", v.Backups)},
		{"newest term", fmt.Sprint(v.Term)},
		{"looks at nodes", fmt.Sprint(v.Looks)},
	}
	for _, r := range rows {
		fmt.Fprintf(w, "%-15s %s\n", r[0], r[1])
	}
}

// freeHost finds a loopback address on which nobody listens on the ports that
// the nodes will use. A cluster of its own address disturbs no other one.
func freeHost(nodes int) (string, error) {
	var last error
	for range 20 {
		host := fmt.Sprintf("127.%d.%d.1", 216+rand.IntN(38), 1+rand.IntN(254))
		if last = portsFreeAt(host, nodes); last == nil {
			return host, nil
		}
	}
	return "", fmt.Errorf("find free ports on loopback: %w", last)
}

func portsFreeAt(host string, nodes int) error {
	for i := 1; i <= nodes; i++ {
		for _, base := range []int{5000, 5100, 5200} {
			ln, err := net.Listen("tcp", fmt.Sprintf("%s:%d", host, base+i))
			if err != nil {
				return err
			}
			ln.Close() // it was only a look
		}
	}
	return nil
}

// bar is a line on a terminal that tells how far something is; elsewhere it is quiet.
type bar struct {
	w  io.Writer
	on bool
}

func newBar(w io.Writer) *bar { return &bar{w: w, on: isTerminal(w)} }

// barWidth is the length of the bar, in characters.
const barWidth = 24

func (b *bar) show(p selftest.Progress) {
	full := 0.0
	if p.Duration > 0 {
		full = float64(p.Elapsed) / float64(p.Duration)
	}
	b.line(full, fmt.Sprintf("%v of %v, %d answers, %s: %s", p.Elapsed.Round(time.Second), p.Duration, p.Acked, plural(p.Faults, "fault"), p.Doing))
}

// line shows how far something is, from 0 to 1, and a text behind it.
func (b *bar) line(part float64, text string) {
	if !b.on {
		return
	}
	full := int(min(1, part) * barWidth)
	fmt.Fprintf(b.w, "\r\x1b[K[%s%s] %s", strings.Repeat("=", full), strings.Repeat(" ", barWidth-full), text)
}

func (b *bar) clear() {
	if b.on {
		fmt.Fprint(b.w, "\r\x1b[K")
	}
}
