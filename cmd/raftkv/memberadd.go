package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftkv/raftkv/client"
)

func newMemberAdd() *cobra.Command {
	var f clientFlags
	var promote bool
	cmd := newChange(&f, "add NAME PEER", "Add an empty node as a learner; PEER is its peer address", 2,
		func(ctx context.Context, c *client.Client, args []string, dry bool) (string, error) {
			return c.AddMember(ctx, args[0], args[1], dry)
		})
	cmd.Long = "Adds an empty node as a learner, which doesn't vote. PEER is its peer address.\n" +
		"With --promote the command then shows the node's progress and makes it a voter once it has caught up. That may\n" +
		"take any time; the command gives up if the node or the leader is silent for --timeout. It can be run again."
	cmd.Flags().BoolVar(&promote, "promote", false, "wait until the node has caught up, then make it a voter")
	cmd.MarkFlagsMutuallyExclusive("promote", "dry-run")
	addOnly := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if !promote {
			return addOnly(cmd, args)
		}
		return f.stream(cmd, func(ctx context.Context, c *client.Client) error {
			if _, err := c.AddMember(ctx, args[0], args[1], false); err != nil {
				return explainChange(err)
			}
			if err := promoteWhenCaughtUp(ctx, c, args[0], f.timeout, cmd.ErrOrStderr()); err != nil {
				return fmt.Errorf("%s was added as a learner, but not promoted: %w; run the command again", args[0], err)
			}
			said := args[0] + " is a voter now"
			return f.say(cmd, said, map[string]any{"message": said, "dry_run": false})
		})
	}
	return cmd
}

// Pauses between two looks at a learner, and between two lines about its progress.
const (
	promotePoll     = 250 * time.Millisecond
	promoteProgress = 2 * time.Second
)

// promoteWhenCaughtUp waits for a learner and promotes it. It gives up if no leader hears the learner for timeout.
func promoteWhenCaughtUp(ctx context.Context, c *client.Client, name string, timeout time.Duration, progress io.Writer) error {
	heardAt, toldAt := time.Now(), time.Time{}
	for {
		rows, _ := c.Status(ctx) // without an answer there is no leader among the rows
		l := learnerProgress(rows, name)
		if l.heard {
			heardAt = time.Now()
		}
		switch {
		case l.voter:
			return nil
		case l.caughtUp:
			_, err := c.PromoteMember(ctx, name, false)
			if err == nil {
				return nil
			}
			if !errors.Is(err, client.ErrCondition) && !errors.Is(err, client.ErrUnknown) && !errors.Is(err, client.ErrNotApplied) {
				return err
			}
			l.text = err.Error()
		case time.Since(heardAt) > timeout:
			return errors.New(l.text)
		}
		if time.Since(toldAt) >= promoteProgress {
			toldAt = time.Now()
			fmt.Fprintf(progress, "%s: %s\n", name, l.text)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(promotePoll):
		}
	}
}

// learnerState is how far a learner has got, according to the leader and to itself.
type learnerState struct {
	heard, caughtUp, voter bool
	text                   string
}

func learnerProgress(rows []client.NodeStatus, name string) learnerState {
	leader, ok := leaderRow(rows)
	if !ok {
		return learnerState{text: "no leader answers"}
	}
	i := slices.IndexFunc(leader.Members, func(m client.Member) bool { return m.Name == name })
	if i < 0 {
		return learnerState{text: "it is not a member"}
	}
	m := leader.Members[i]
	switch {
	case slices.ContainsFunc(leader.Members[i+1:], func(o client.Member) bool { return o.Name == name }):
		return learnerState{heard: slices.ContainsFunc(leader.Joining, func(j client.JoinStatus) bool { return j.Name == name && !j.Blocked }),
			text: "it is replacing the previous member of this name automatically; see raftkv status"}
	case !m.Learner:
		return learnerState{heard: true, voter: true}
	case !m.Active:
		return learnerState{text: "it does not answer the leader"}
	case m.Fetched > 0:
		return learnerState{heard: true, text: "fetching a snapshot, " + bytesText(int64(m.Fetched)) + " of " + bytesText(leader.SnapshotBytes)}
	}
	l := learnerState{heard: true, caughtUp: m.Match > 0, text: fmt.Sprintf("%d entries behind", leader.CommitIndex-min(leader.CommitIndex, m.Match))}
	// Only the learner knows what it has applied. If it is out of this command's reach, the leader's check must do.
	for _, r := range rows {
		if r.Error == "" && r.ID == m.ID && !r.Ready {
			l.caughtUp, l.text = false, r.NotReady
		}
	}
	return l
}
