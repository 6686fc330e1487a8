package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/raftkv/raftkv/client"
	"github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/server/live"
)

// topEvery is the pause between two looks.
const topEvery = time.Second

func newTop() *cobra.Command {
	var f clientFlags
	var count int
	c := &cobra.Command{
		Use:   "top",
		Short: "Monitor the cluster: roles, logs, rates, latencies, disk, memory and advice",
		Long: "Shows the whole cluster, refreshed every second. Press q to quit.\n" +
			"Without a terminal it prints one line per node every second, followed by any problems. -o plain separates\n" +
			"fields with tabs, and -o json prints one object per second.\n\n" +
			"WRITES and READS are the requests that the node received. Latencies are p99: WRITE and READ for requests, DISK\n" +
			"for log writes including fsync, and QUORUM for replication to a majority.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if count < 0 {
				return usageError(fmt.Errorf("count %d is negative", count))
			}
			return f.stream(cmd, func(ctx context.Context, c *client.Client) error {
				t := &top{c: c, out: cmd.OutOrStdout(), output: f.output, count: count, timeout: f.timeout}
				return t.run(ctx, cmd.InOrStdin())
			})
		},
	}
	c.Flags().IntVarP(&count, "count", "n", 0, "exit after this many updates; 0: no limit")
	return f.add(c)
}

// top is one run of the command.
type top struct {
	c       *client.Client
	out     io.Writer
	output  string
	count   int
	timeout time.Duration

	lines func(width int) []string // that the screen shows
	drawn screenSize               // of the screen at that time
}

// run looks once a second until ctx ends or somebody types q.
func (t *top) run(ctx context.Context, in io.Reader) error {
	ctx, quit := context.WithCancel(ctx)
	defer quit()
	screen := t.output != outJSON && t.output != outPlain && isTerminal(t.out)
	if f, ok := in.(*os.File); ok && screen && isTerminal(in) {
		was, err := term.MakeRaw(int(f.Fd())) // keys come without Enter
		if err != nil {
			return fmt.Errorf("read keys from the terminal: %w", err)
		}
		defer func() { _ = term.Restore(int(f.Fd()), was) }() // nothing else can be done about it
		// Ends with the process at the latest: nobody can take a read from a terminal back.
		go func() {
			for keys := bufio.NewReader(f); ; {
				if k, err := keys.ReadByte(); err != nil || k == 'q' || k == 'Q' || k == 3 || k == 4 {
					quit()
					return
				}
			}
		}()
	}
	if screen {
		fmt.Fprint(t.out, "\x1b[?1049h\x1b[?25l")       // a screen of its own, without a cursor
		defer fmt.Fprint(t.out, "\x1b[?25h\x1b[?1049l") // and back
	}
	tick := time.NewTicker(topEvery)
	defer tick.Stop()
	resized := time.NewTicker(topEvery / 10) // signals for that differ between systems
	defer resized.Stop()
	for n := 1; ; n++ {
		v, err := fetchView(ctx, t.c, t.timeout)
		if ctx.Err() != nil {
			return nil // that was asked for
		}
		switch {
		case err != nil && (!screen || isReply(err)):
			return err
		case err != nil:
			t.draw(func(width int) []string {
				return append([]string{"unavailable: no node answers; retrying. q quits", ""}, strings.Split(wrap(err.Error(), width), "\n")...)
			})
		default:
			if err := t.show(v, screen); err != nil {
				return err
			}
		}
		if n == t.count {
			return nil
		}
		for waits := true; waits; {
			select {
			case <-tick.C:
				waits = false
			case <-resized.C:
				if screen && t.size() != t.drawn {
					t.draw(t.lines)
				}
			case <-ctx.Done():
				return nil
			}
		}
	}
}

// isReply tells whether a node answered with an error: it will do so again.
func isReply(err error) bool {
	e, ok := errors.AsType[*client.ReplyError](err)
	return ok && e.Code() != "TRYAGAIN"
}

// fetchView asks a node for the cluster. The client goes on with another node when that one is gone.
func fetchView(ctx context.Context, c *client.Client, timeout time.Duration) (*live.View, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for {
		r, err := c.Do(ctx, "RAFT", "VIEW")
		if err == nil && r.Kind == resp.KindError {
			err = &client.ReplyError{Text: r.Text()}
		}
		if err == nil {
			v := new(live.View)
			if err := json.Unmarshal(r.Bytes, v); err != nil {
				return nil, fmt.Errorf("read what the node answered: %w", err)
			}
			return v, nil
		}
		if isReply(err) || ctx.Err() != nil {
			return nil, err
		}
		select { // an answer was lost with its node, or that is about to end
		case <-time.After(topEvery / 10):
		case <-ctx.Done():
			return nil, err
		}
	}
}

func (t *top) show(v *live.View, screen bool) error {
	switch {
	case t.output == outJSON:
		return json.NewEncoder(t.out).Encode(v)
	case t.output == outPlain:
		return printRows(t.out, true, nil, topRows(v))
	case screen:
		t.draw(func(width int) []string { return topScreen(v, width) })
		return nil
	}
	at := time.Now().Format(time.TimeOnly)
	for _, r := range topRows(v) {
		if _, err := fmt.Fprintf(t.out, "%s %s %s term=%s last=%s behind=%s writes=%s reads=%s write=%sms read=%sms disk=%sms quorum=%sms free=%s memory=%s clients=%s\n",
			at, r[0], r[1], r[2], r[3], r[4], r[5], r[6], r[7], r[8], r[9], r[10], r[11], r[12], r[13]); err != nil {
			return err
		}
	}
	if v.Data != nil {
		if _, err := fmt.Fprintln(t.out, at, dataText(v.Data)); err != nil {
			return err
		}
	}
	for _, a := range v.Advice {
		if _, err := fmt.Fprintf(t.out, "%s %s: %s\n", at, a.Level, a.Line()); err != nil {
			return err
		}
	}
	return nil
}

// draw replaces what the terminal shows by the lines that fit. It clears line by line: a screen that is
// cleared first flickers.
func (t *top) draw(lines func(width int) []string) {
	t.lines, t.drawn = lines, t.size()
	all := lines(t.drawn.width)
	fmt.Fprint(t.out, "\x1b[H"+strings.Join(all[:min(len(all), t.drawn.height)], "\x1b[K\r\n")+"\x1b[K\x1b[J")
}

// size returns that of the terminal.
func (t *top) size() screenSize {
	if f, ok := t.out.(*os.File); ok {
		if w, h, err := term.GetSize(int(f.Fd())); err == nil && w > 0 && h > 0 {
			return screenSize{w, h}
		}
	}
	return screenSize{80, 24}
}

type screenSize struct{ width, height int }

var topHead = []string{"NODE", "ROLE", "TERM", "LAST", "BEHIND", "WRITES/s", "READS/s", "WRITE ms", "READ ms", "DISK ms", "QUORUM ms", "FREE", "MEMORY", "CLIENTS"}

// topRows has a row for each node, in the order of topHead.
func topRows(v *live.View) [][]string {
	commit := uint64(0)
	for _, n := range v.Nodes {
		commit = max(commit, n.Commit)
	}
	number := func(n uint64) string { return strconv.FormatUint(n, 10) }
	some := func(ms float64) string {
		if ms == 0 {
			return "-"
		}
		return strconv.FormatFloat(ms, 'f', 1, 64)
	}
	size := func(n uint64) string {
		if n == 0 {
			return "-"
		}
		return bytesText(int64(min(n, 1<<62)))
	}
	rows := [][]string{}
	for _, n := range v.Nodes {
		role := n.Role
		switch {
		case n.Absence != nil:
			role = n.Absence.Role
		case n.Silent > 0:
			role = "silent"
		case !n.Known && n.Role == "":
			role = "unknown"
		case n.Learner:
			role = "learner"
		}
		if n.Silent > 0 || !n.Known {
			rows = append(rows, []string{n.Name, role, "-", "-", "-", "-", "-", "-", "-", "-", "-", "-", "-", "-"})
			continue
		}
		rows = append(rows, []string{n.Name, role, number(n.Term), number(n.Last), number(commit - min(commit, n.Applied)),
			strconv.FormatFloat(n.Writes, 'f', 0, 64), strconv.FormatFloat(n.Reads, 'f', 0, 64),
			some(n.Write.P99), some(n.Read.P99), some(n.Disk.P99), some(n.Quorum.P99),
			size(n.DiskFree), size(n.MemoryUsed), strconv.Itoa(n.Clients)})
	}
	return rows
}

// topScreen is what a terminal of so many columns shows. Columns that don't fit are left out, the
// least useful first.
func topScreen(v *live.View, width int) []string {
	leader, writes, reads := (*live.Node)(nil), 0.0, 0.0
	for i := range v.Nodes {
		n := &v.Nodes[i]
		if n.Silent > 0 {
			continue
		}
		writes, reads = writes+n.Writes, reads+n.Reads
		if n.Role == "leader" && (leader == nil || n.Term > leader.Term) {
			leader = n
		}
	}
	first := "No leader"
	if leader != nil {
		first = fmt.Sprintf("%s leads, for %v", leader.Name, (time.Duration(leader.LeaderSeconds) * time.Second))
	}
	lines := strings.Split(wrap(live.Judge(v).String(), width), "\n")
	lines = append(lines, fmt.Sprintf("%s   %.0f writes/s   %.0f reads/s", first, writes, reads))
	if v.Data != nil {
		lines = append(lines, strings.Split(strings.TrimRight(wrap(dataText(v.Data), width), "\n"), "\n")...)
	}
	lines = append(lines, "")
	table := append([][]string{topHead}, topRows(v)...)
	wide := make([]int, len(topHead))
	for _, r := range table {
		for i, cell := range r {
			wide[i] = max(wide[i], utf8.RuneCountInString(cell))
		}
	}
	shown, left := make([]bool, len(topHead)), width
	for _, i := range []int{0, 1, 4, 5, 6, 7, 9, 11, 12, 3, 10, 8, 13, 2} {
		if need := wide[i] + len(columnGap); i <= 1 || need <= left {
			shown[i] = true
			left -= need
		}
	}
	for k, r := range table {
		var b strings.Builder
		for i, cell := range r {
			if !shown[i] {
				continue
			}
			if gap := strings.Repeat(" ", wide[i]-utf8.RuneCountInString(cell)); i <= 1 {
				b.WriteString(cell + gap + columnGap)
			} else {
				b.WriteString(gap + cell + columnGap)
			}
		}
		line := cut(strings.TrimRight(b.String(), " "), width)
		switch {
		case k == 0:
			line = "\x1b[2m" + line + "\x1b[0m"
		case r[1] == "leader":
			line = "\x1b[1m" + line + "\x1b[0m"
		case v.Nodes[k-1].Silent > 0:
			line = "\x1b[31m" + line + "\x1b[0m"
		}
		lines = append(lines, line)
	}
	lines = append(lines, "")
	for _, a := range v.Advice {
		lines = append(lines, strings.Split(strings.TrimRight(wrap(a.Line(), width), "\n"), "\n")...)
	}
	return append(lines, "", cut(fmt.Sprintf("as %s sees it; q quits", v.From), width))
}

// dataText is one line about the data, its backups and the cluster version.
func dataText(d *live.Data) string {
	size := bytesText(d.Bytes)
	if d.LimitBytes > 0 {
		size += fmt.Sprintf(" of %s (%d%%)", bytesText(d.LimitBytes), 100*d.Bytes/d.LimitBytes)
	}
	backup := "no scheduled backups"
	if b := d.Backups; b.Taken != 0 {
		backup = fmt.Sprintf("newest backup %v old", time.Duration(b.AgeSeconds)*time.Second)
	} else if b.EverySeconds > 0 {
		backup = "no backup yet"
	}
	return fmt.Sprintf("data %s, %s, %s, cluster version %d", size, plural(d.Keys, "key"), backup, d.Level)
}

// cut shortens a line to a width: a longer one would wrap and move all below it.
func cut(s string, width int) string {
	if r := []rune(s); len(r) > width {
		return string(r[:width])
	}
	return s
}
