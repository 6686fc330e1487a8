package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/raftkv/raftkv/client"
)

func newMember() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "member",
		Short: "List, add, promote and remove nodes",
		Long: "With cluster.auto_join, a listed node with an empty data directory joins without these commands.\n" +
			"Otherwise a dead node is replaced in this order:\n" +
			"  1. raftkv member remove OLD                    the others must still have a quorum\n" +
			"  2. start the new node with cluster.join: true and an empty data directory\n" +
			"  3. raftkv member add NEW host:port --promote   its peer address; it votes once it has caught up\n" +
			"An unsafe step is refused with exit 6; --dry-run only runs the checks.",
	}
	cmd.AddCommand(newMemberList(), newMemberAdd(),
		newChange(new(clientFlags), "promote NAME", "Promote a caught-up learner to voter", 1,
			func(ctx context.Context, c *client.Client, args []string, dry bool) (string, error) {
				return c.PromoteMember(ctx, args[0], dry)
			}),
		newChange(new(clientFlags), "remove NAME", "Remove a node permanently; its data directory cannot be reused", 1,
			func(ctx context.Context, c *client.Client, args []string, dry bool) (string, error) {
				return c.RemoveMember(ctx, args[0], dry)
			}))
	return cmd
}

func newMemberList() *cobra.Command {
	var f clientFlags
	return f.add(&cobra.Command{
		Use:   "list",
		Short: "List the members",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return f.run(cmd, func(ctx context.Context, c *client.Client) error {
				return showMembers(ctx, c, cmd.OutOrStdout(), f.output)
			})
		},
	})
}

func showMembers(ctx context.Context, c *client.Client, w io.Writer, output string) error {
	members, err := c.Members(ctx)
	if err != nil {
		return err
	}
	slices.SortStableFunc(members, func(a, b client.Member) int { return strings.Compare(a.Name, b.Name) })
	if output == outJSON {
		return printJSON(w, members)
	}
	var rows [][]string
	for _, m := range members {
		kind := "voter"
		if m.Learner {
			kind = "learner"
		}
		rows = append(rows, []string{m.Name, kind, m.ID, m.Peer, dash(m.Client), dash(m.HTTP)})
	}
	return printRows(w, output == outPlain, []string{"NAME", "KIND", "ID", "PEER", "CLIENT", "HTTP"}, rows)
}

func newChange(f *clientFlags, use, short string, args int, do func(context.Context, *client.Client, []string, bool) (string, error)) *cobra.Command {
	var dry bool
	cmd := &cobra.Command{
		Use:   use,
		Short: short,
		Args:  cobra.ExactArgs(args),
		RunE: func(cmd *cobra.Command, args []string) error {
			return f.run(cmd, func(ctx context.Context, c *client.Client) error {
				said, err := do(ctx, c, args, dry)
				if err != nil {
					return explainChange(err)
				}
				return f.say(cmd, said, map[string]any{"message": said, "dry_run": dry})
			})
		},
	}
	cmd.Flags().BoolVar(&dry, "dry-run", false, "only check and print what would happen")
	return f.add(cmd)
}

// explainChange adds the way out to the error of a membership change that found no leader.
func explainChange(err error) error {
	if errors.Is(err, client.ErrNoLeader) {
		return fmt.Errorf("%w; a membership change needs a majority of the voters. After a permanent quorum loss, create a new cluster "+
			"from a surviving node: raftkv data recover-cluster --help", err)
	}
	return err
}

func newTransfer() *cobra.Command {
	var f clientFlags
	return f.add(&cobra.Command{
		Use:   "transfer [NODE]",
		Short: "Transfer leadership to a node, or to the best candidate",
		Args:  cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			to := ""
			if len(args) > 0 {
				to = args[0]
			}
			return f.run(cmd, func(ctx context.Context, c *client.Client) error {
				said, err := c.TransferLeadership(ctx, to)
				if err != nil {
					return err
				}
				return f.say(cmd, said, map[string]any{"message": said})
			})
		},
	})
}
