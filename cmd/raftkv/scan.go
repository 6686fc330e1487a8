package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/raftkv/raftkv/client"
)

func newScan() *cobra.Command {
	var f clientFlags
	var o client.ScanOptions
	var values bool
	var limit int
	cmd := &cobra.Command{
		Use:   "scan [PREFIX]",
		Short: "List keys in byte order",
		Long: "scan lists the keys that begin with PREFIX. A key that exists throughout the scan is listed exactly once. -o\n" +
			"json prints one lossless JSON object per line, table quotes unprintable keys, and plain prints raw bytes.",
		Example: "  raftkv scan user/\n  raftkv scan --values --limit 10\n  raftkv scan --match 'user/*/name' -o json",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 {
				o.Prefix = args[0]
			}
			switch {
			case o.Prefix != "" && o.Match != "":
				return usageError(errors.New("PREFIX and --match are mutually exclusive"))
			case limit < 0:
				return usageError(fmt.Errorf("limit %d is negative", limit))
			}
			return f.stream(cmd, func(ctx context.Context, c *client.Client) error {
				return scan(ctx, c, cmd.OutOrStdout(), f.output, o, values, limit)
			})
		},
	}
	cmd.Flags().BoolVar(&values, "values", false, "print values, too")
	cmd.Flags().IntVar(&limit, "limit", 0, "maximum number of keys; 0: no limit")
	cmd.Flags().StringVar(&o.Match, "match", "", "list keys that match this Redis `glob`, instead of PREFIX")
	cmd.Flags().StringVar(&o.After, "after", "", "start after this `key`")
	return f.add(cmd)
}

// scan prints keys, with their values or without.
func scan(ctx context.Context, c *client.Client, w io.Writer, output string, o client.ScanOptions, values bool, limit int) (err error) {
	out := bufio.NewWriter(w)
	defer func() {
		if e := out.Flush(); err == nil {
			err = e
		}
	}()
	n, last := 0, ""
	defer func() {
		if interrupted(ctx, err) {
			text := "interrupted after " + plural(n, "key")
			if n > 0 {
				text += "; resume with --after " + plainText(last)
			}
			err = exitWith(exitInterrupted, errors.New(text))
		}
	}()
	show := func(it client.Entry) error {
		n, last = n+1, it.Key
		value := string(it.Bytes())
		if it.Type != "" { // as JSON, behind its type
			value = it.Type + " " + string(it.Value) + string(it.ValueBase64)
		}
		switch {
		case output == outJSON:
			it.Version, it.Expires = 0, 0
			return printLine(out, lineOf(it))
		case output == outPlain:
			_, err = fmt.Fprint(out, it.Key)
			if values {
				_, err = fmt.Fprint(out, "\t", value)
			}
		default:
			_, err = fmt.Fprint(out, plainText(it.Key))
			if values {
				_, err = fmt.Fprint(out, "  ", plainText(value))
			}
		}
		fmt.Fprintln(out)
		return err
	}
	if values {
		for it, err := range c.Documents(ctx, o) {
			if err != nil {
				return err
			}
			if err := show(it); err != nil || n == limit {
				return err
			}
		}
		return nil
	}
	for key, err := range c.Scan(ctx, o) {
		if err != nil {
			return err
		}
		if err := show(client.Entry{Key: key}); err != nil || n == limit {
			return err
		}
	}
	return nil
}

// plainText is s for people: in quotes if it holds what a terminal would not show as it is.
func plainText(s string) string {
	if q := strconv.Quote(s); s == "" || q != `"`+s+`"` {
		return q
	}
	return s
}

func newWatch() *cobra.Command {
	var f clientFlags
	var o client.WatchOptions
	var limit int
	cmd := &cobra.Command{
		Use:   "watch [PREFIX]",
		Short: "Print changes of keys as they happen",
		Long: "watch prints each change to keys that begin with PREFIX once, in log order, until Ctrl-C. If its node fails,\n" +
			"it resumes on another. --from starts at a log index, and --after resumes after a change's cursor. Nodes retain\n" +
			"only recent changes (feed.events); watch exits with status 6 if the requested ones are gone.",
		Example: "  raftkv watch user/\n  raftkv watch --from 1234 -o json",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 {
				o.Prefix = args[0]
			}
			if o.From != 0 && o.After != "" {
				return usageError(errors.New("--from and --after are mutually exclusive"))
			}
			return f.stream(cmd, func(ctx context.Context, c *client.Client) error {
				place, err := watch(ctx, c, cmd.OutOrStdout(), f.output, o, limit)
				if !interrupted(ctx, err) {
					return err
				}
				if place != "" {
					fmt.Fprintln(cmd.ErrOrStderr(), "go on with --after", place)
				}
				return nil // Ctrl-C is how it ends
			})
		},
	}
	cmd.Flags().Uint64Var(&o.From, "from", 0, "start at this log `index`")
	cmd.Flags().StringVar(&o.After, "after", "", "resume after this `cursor`, the place field of -o json")
	cmd.Flags().BoolVar(&o.Keys, "keys", false, "without values")
	cmd.Flags().IntVar(&limit, "limit", 0, "maximum number of changes; 0: no limit")
	return f.add(cmd)
}

// watch prints changes. place is that of the last one.
func watch(ctx context.Context, c *client.Client, w io.Writer, output string, o client.WatchOptions, limit int) (place string, err error) {
	n := 0
	for ch, err := range c.Watch(ctx, o) {
		var gone *client.CompactedError
		if errors.As(err, &gone) || errors.Is(err, client.ErrOtherCluster) {
			return place, exitWith(exitCondition, err)
		} else if err != nil {
			return place, err
		}
		switch output {
		case outJSON:
			r := recordOf(ch.Key, ch.Value)
			if ch.Kind == client.Flushed {
				r = record{}
			}
			r.Index, r.Event, r.Version, r.Place = ch.Index, ch.Kind.String(), ch.Version, ch.Place
			if !ch.Expires.IsZero() {
				r.Expires = ch.Expires.UnixMilli()
			}
			err = printLine(w, r)
		case outPlain:
			_, err = fmt.Fprintf(w, "%d\t%v\t%s\t%s\n", ch.Index, ch.Kind, ch.Key, ch.Value)
		default:
			line := fmt.Sprintf("%d  %v  %s", ch.Index, ch.Kind, plainText(ch.Key))
			if ch.Kind == client.Changed && !o.Keys {
				line += "  " + plainText(string(ch.Value))
			}
			_, err = fmt.Fprintln(w, line)
		}
		if err == nil {
			place = ch.Place
		}
		if n++; err != nil || n == limit {
			return place, err
		}
	}
	return place, nil
}
