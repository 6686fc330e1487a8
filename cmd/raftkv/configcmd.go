package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftkv/raftkv/cmd/raftkv/internal/daemon"
	"github.com/raftkv/raftkv/config"
)

func newConfig() *cobra.Command {
	c := &cobra.Command{Use: "config", Short: "Check and show configurations"}
	c.AddCommand(newConfigCheck(), newConfigPrint())
	return c
}

func newConfigCheck() *cobra.Command {
	var over overrides
	var output string
	c := &cobra.Command{
		Use:   "check FILE",
		Short: "Validate a configuration",
		Long: "Reads FILE, the environment (RAFTKV_...) and flags, exactly as serve does, and reports all errors with their\n" +
			"locations. It also checks files, certificates, addresses and the data directory, so run it on the node's\n" +
			"machine, as the node's user. Problems that may not apply later or on another machine are warnings. Exits with\n" +
			"status 78 if there is an error.",
		Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if err := plainOrJSON(output); err != nil {
				return err
			}
			l, err := loadConfig(args[0], over.flags())
			if err == nil {
				err = try(l)
			}
			if output == outJSON {
				return checkedInJSON(c.OutOrStdout(), l, err)
			}
			if err != nil {
				return err
			}
			warn(c.ErrOrStderr(), l.Warnings)
			for _, note := range notesOn(l) {
				fmt.Fprintln(c.ErrOrStderr(), "note:", note)
			}
			fmt.Fprintf(c.OutOrStdout(), "%s is valid\n", args[0])
			return nil
		},
	}
	over.add(c)
	addOutput(c, &output)
	return c
}

// try adds to the warnings what would go wrong on this machine, and returns the faults that a start would refuse.
func try(l *config.Loaded) error {
	faults, warnings := daemon.Try(l.Config, time.Now())
	l.Warnings = append(l.Warnings, warnings...)
	for i, f := range faults {
		faults[i].Where = l.Origin[f.Key]
	}
	if len(faults) == 0 {
		return nil
	}
	return faultsOf(faults)
}

// checkedInJSON lists faults and warnings for programs. The error stays that of the check.
func checkedInJSON(w io.Writer, l *config.Loaded, err error) error {
	type fault struct {
		Where string `json:"where,omitempty"`
		Line  int    `json:"line,omitempty"`
		Key   string `json:"key,omitempty"`
		Value string `json:"value,omitempty"`
		What  string `json:"what"`
		Want  string `json:"allowed,omitempty"`
	}
	faults, warnings, notes := []fault{}, []string{}, []string{}
	if list, ok := errors.AsType[config.Faults](err); ok {
		for _, f := range list {
			faults = append(faults, fault(f))
		}
	} else if err != nil {
		faults = append(faults, fault{What: err.Error()})
	} else {
		warnings, notes = append(warnings, l.Warnings...), append(notes, notesOn(l)...)
	}
	if e := printJSON(w, map[string]any{"valid": err == nil, "faults": faults, "warnings": warnings, "notes": notes}); e != nil {
		return e
	}
	return err
}

func newConfigPrint() *cobra.Command {
	var file, output string
	var over overrides
	c := &cobra.Command{
		Use:   "print",
		Short: "Show the effective configuration, with defaults and where each value comes from",
		Long: "Prints the configuration that results from the file, the environment and flags, as commented YAML that serve\n" +
			"accepts. Without --config it prints a single-node example with the defaults.",
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if err := plainOrJSON(output); err != nil {
				return err
			}
			l, err := loadConfig(file, over.flags())
			if err != nil {
				return err
			}
			warn(c.ErrOrStderr(), l.Warnings)
			if output == outJSON {
				return printJSON(c.OutOrStdout(), l.Values())
			}
			return l.Print(c.OutOrStdout(), l.Origin)
		},
	}
	c.Flags().StringVar(&file, "config", "", "YAML `file`")
	over.add(c)
	addOutput(c, &output)
	return c
}

// loadConfig is config.Load with the exit code of what went wrong.
func loadConfig(file string, flags []config.Flag) (*config.Loaded, error) {
	l, err := config.Load(config.Options{File: file, Flags: flags})
	if faults, ok := errors.AsType[config.Faults](err); ok {
		return nil, faultsOf(faults)
	}
	if err != nil {
		if errors.Is(err, fs.ErrPermission) {
			return nil, exitWith(exitPermission, err)
		}
		return nil, exitWith(exitConfig, err)
	}
	return l, nil
}

func faultsOf(faults config.Faults) error {
	return exitWith(exitConfig, fmt.Errorf("the configuration has %s:\n%w", plural(len(faults), "fault"), faults))
}

func plural(n int, what string) string {
	if n != 1 {
		what += "s"
	}
	return fmt.Sprintf("%d %s", n, what)
}

func warn(w io.Writer, warnings []string) {
	for _, s := range warnings {
		fmt.Fprintln(w, "warning:", s)
	}
}

// overrides are the flags that stand above the file and the environment.
type overrides struct {
	name, dataDir, level, format string
	join                         bool
	set                          []string
	changed                      func(flag string) bool
}

func (o *overrides) add(c *cobra.Command) {
	f := c.Flags()
	f.StringVar(&o.name, "name", "", "node.name")
	f.StringVar(&o.dataDir, "data-dir", "", "node.data_dir")
	f.BoolVar(&o.join, "join", false, "cluster.join")
	f.StringVar(&o.level, "log-level", "", "log.level: debug, info, warn or error")
	f.StringVar(&o.format, "log-format", "", "log.format: auto, text or json")
	f.StringArrayVar(&o.set, "set", nil, "any other key, as `key=value`; may be repeated")
	o.changed = f.Changed
}

// flags are those that stand on the command line. Which keys there are is config's to say.
func (o *overrides) flags() []config.Flag {
	var out []config.Flag
	for _, f := range []config.Flag{
		{Name: "name", Key: "node.name", Value: o.name},
		{Name: "data-dir", Key: "node.data_dir", Value: o.dataDir},
		{Name: "join", Key: "cluster.join", Value: fmt.Sprint(o.join)},
		{Name: "log-level", Key: "log.level", Value: o.level},
		{Name: "log-format", Key: "log.format", Value: o.format},
	} {
		if o.changed(f.Name) {
			f.Name = "--" + f.Name
			out = append(out, f)
		}
	}
	for _, s := range o.set {
		key, value, _ := strings.Cut(s, "=")
		out = append(out, config.Flag{Name: "--set " + s, Key: key, Value: value})
	}
	return out
}
