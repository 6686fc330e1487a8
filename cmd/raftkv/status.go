package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/raftkv/raftkv/client"
	"github.com/raftkv/raftkv/server/live"
)

func newStatus() *cobra.Command {
	var f clientFlags
	var check bool
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show every node: role, term, indexes, sizes",
		Long: "status queries every node and lists problems below the table. The table has the columns that fit the terminal,\n" +
			"or 80 characters; -o plain and -o json have all of them.\n" +
			"LAG is how many entries a node's state is behind the highest commit index of any node. Reports may be 100 ms\n" +
			"old, so some LAG is normal under load. It is ? if no node that answers hears a leader.\n" +
			"Below the table are the nodes that are joining, and the leader's round-trip times; -o json has those of all nodes.\n" +
			"On a terminal, and with --check, the table follows one line with the verdict: healthy, warning, degraded or unavailable.\n" +
			"Exits with status 4 if no node answers or none knows a leader. With --check the status is 0 only if the cluster is\n" +
			"healthy: 6 for warning and degraded, 4 for unavailable.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return f.run(cmd, func(ctx context.Context, c *client.Client) error {
				return showStatus(ctx, c, *f.config, cmd.OutOrStdout(), f.output, check)
			})
		},
	}
	cmd.Flags().BoolVar(&check, "check", false, "exit with a nonzero status unless the cluster is healthy")
	return f.add(cmd)
}

func showStatus(ctx context.Context, c *client.Client, cfg client.Config, w io.Writer, output string, check bool) error {
	rows, err := c.Status(ctx)
	headline := output != outJSON && output != outPlain && (check || isTerminal(w))
	verdict := assess(ctx, cfg, rows, check || headline)
	if headline {
		fmt.Fprintln(w, wrap(verdict.String(), columnsOf(w)))
	}
	if output == outJSON {
		if e := printJSON(w, rows); e != nil {
			return e
		}
	} else if output == outPlain {
		if e := printRows(w, true, nil, statusRows(rows)); e != nil {
			return e
		}
	} else if e := printStatus(w, columnsOf(w), statusRows(rows)); e != nil {
		return e
	} else {
		for _, line := range clusterNotes(rows) {
			fmt.Fprintln(w, wrap(line, columnsOf(w)))
		}
	}
	if err != nil {
		return noStatus(rows, err)
	}
	if code := checkCode(verdict); check && code != exitOK {
		if headline {
			return exitWith(code, nil)
		}
		return exitWith(code, errors.New(verdict.String()))
	}
	for _, r := range rows {
		if r.Error == "" && r.Role == live.RoleRefusing {
			return exitWith(exitNoLeader, errors.New(r.Name+" refuses clients"))
		}
		if r.Error == "" && r.Leader != "" {
			return nil
		}
	}
	return exitWith(exitNoLeader, errors.New("no node knows a leader at present"+noMajority(rows)))
}

// noMajority says which voters are missing, if too many are for a leader.
func noMajority(rows []client.NodeStatus) string {
	voters := 0
	var down, waiting []string
	newest := client.NodeStatus{}
	for _, r := range rows {
		if r.Error == "" && r.Term >= newest.Term {
			newest = r
		}
	}
	for _, m := range newest.Members {
		if m.Learner {
			continue
		}
		voters++
		if slices.ContainsFunc(rows, func(r client.NodeStatus) bool { return r.Role == live.RoleWaiting && r.ID == m.ID }) {
			waiting = append(waiting, m.Name)
		} else if !slices.ContainsFunc(rows, func(r client.NodeStatus) bool { return r.Error == "" && r.ID == m.ID }) {
			down = append(down, m.Name)
		}
	}
	few := live.TooFew(voters, len(down)+len(waiting))
	if few == "" {
		return ""
	}
	var steps []string
	if len(down) > 0 {
		steps = append(steps, "start "+live.List(down))
	}
	if len(waiting) > 0 {
		steps = append(steps, "bring back the data of "+live.List(waiting))
	}
	return fmt.Sprintf(": %s: %s. If they are permanently lost: raftkv data recover-cluster --help", few, strings.Join(steps, ", and "))
}

// printStatus writes the columns that fit into a width, the most useful ones first, and
// below them what is wrong with a node.
func printStatus(w io.Writer, width int, rows [][]string) error {
	head := []string{"NAME", "ROLE", "LEADER", "TERM", "LAST", "COMMIT", "APPLIED", "LAG", "LOG", "SNAPSHOT", "VERSION", "ENDPOINT"}
	all := append([][]string{head}, rows...)
	shown := make([]bool, len(head))
	left := width + len(columnGap) // there is none behind the last
	for _, i := range []int{0, 1, 11, 7, 3, 5, 8, 2, 9, 10, 4, 6} {
		wide := len(columnGap)
		for _, r := range all {
			wide = max(wide, utf8.RuneCountInString(r[i])+len(columnGap))
		}
		if wide > left && i != 0 && i != 1 && i != 11 {
			break
		}
		left -= wide
		shown[i] = true
	}
	var table [][]string
	var notes strings.Builder
	for _, r := range all {
		var line []string
		for i := range head {
			if shown[i] {
				line = append(line, r[i])
			}
		}
		table = append(table, line)
		if len(r) > len(head) && r[len(head)] != "-" {
			name := r[0]
			if name == "-" {
				name = r[len(head)-1]
			}
			notes.WriteString(wrap(name+": "+r[len(head)], width) + "\n")
		}
	}
	if err := printRows(w, false, table[0], table[1:]); err != nil {
		return err
	}
	_, err := io.WriteString(w, notes.String())
	return err
}

// noStatus adds why the first node didn't answer.
func noStatus(rows []client.NodeStatus, err error) error {
	if len(rows) == 0 {
		return err
	}
	return fmt.Errorf("%w: %s", err, rows[0].Error)
}

func statusRows(nodes []client.NodeStatus) [][]string {
	commit, known := uint64(0), false
	for _, s := range nodes {
		commit = max(commit, s.CommitIndex, s.AppliedIndex+s.Lag)
		known = known || s.Error == "" && !s.LagUnknown
	}
	number := func(n uint64) string { return strconv.FormatUint(n, 10) }
	var rows [][]string
	for _, s := range nodes {
		if s.Error != "" {
			role := cmp.Or(s.Role, "unreachable")
			if isForeign(s) {
				role = live.RoleForeign
			}
			rows = append(rows, []string{dash(s.Name), role, "-", "-", "-", "-", "-", "-", "-", "-", "-", s.Endpoint, s.Error})
			continue
		}
		note := "-"
		switch {
		case s.Fence != "":
			note = "fenced: " + s.Fence
		case len(s.Differ) > 0:
			note = "its state differs from that of " + strings.Join(s.Differ, ", ")
		case s.LowSpace:
			note = "disk space is low"
		case !s.Ready:
			if note = "not ready"; s.NotReady != "" {
				note += ": " + s.NotReady
			}
		}
		if note == "-" && len(s.Warnings) > 0 {
			note = strings.Join(s.Warnings, "; ")
		}
		role := s.Role
		if slices.ContainsFunc(s.Members, func(m client.Member) bool { return m.ID == s.ID && m.Learner }) {
			role = "learner"
		}
		leader := s.LeaderName
		if leader == "" {
			leader = s.Leader
		}
		lag := "?"
		if known {
			lag = number(commit - s.AppliedIndex)
		}
		rows = append(rows, []string{dash(s.Name), role, dash(leader), number(s.Term), number(s.LastIndex), number(s.CommitIndex), number(s.AppliedIndex),
			lag, bytesText(s.LogBytes), bytesText(s.SnapshotBytes), shortVersion(s.Version), s.Endpoint, note})
	}
	return rows
}

// shortVersion is the number alone: name, compiler and platform make a row too wide.
func shortVersion(s string) string {
	words := strings.Fields(strings.TrimPrefix(s, "raftkv "))
	if len(words) == 0 {
		return "-"
	}
	return words[0]
}

func dash(s string) string {
	if s == "" {
		return "-"
	}
	return s
}

// bytesText is a size for people.
func bytesText(n int64) string {
	switch {
	case n >= 1<<30:
		return fmt.Sprintf("%.1fGiB", float64(n)/(1<<30))
	case n >= 1<<20:
		return fmt.Sprintf("%.1fMiB", float64(n)/(1<<20))
	case n >= 1<<10:
		return fmt.Sprintf("%.1fKiB", float64(n)/(1<<10))
	}
	return fmt.Sprintf("%dB", n)
}
