// Command raftkv is the daemon, a cluster for one machine to try things, and the
// tools around them.
//
// serve.go reads like a story: configuration, log, node, signals. The node itself is
// package cmd/raftkv/internal/daemon.
//
// Read root.go first, then serve.go.
package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/raftkv/raftkv/cmd/raftkv/internal/daemon"
)

func main() {
	if len(os.Args) > 1 && os.Args[1] == "serve" {
		daemon.Prepare()
	}
	if len(os.Args) == 2 && os.Args[1] == lockGuardCommand {
		runLockGuard()
		os.Exit(0)
	}
	os.Exit(int(run(os.Args[1:], os.Stdin, os.Stdout, os.Stderr)))
}

// run executes one command line and says how the process ends. Errors are
// printed here and nowhere else.
func run(args []string, in io.Reader, out, errOut io.Writer) exitCode {
	root := newRoot()
	root.SetArgs(numbersAreValues(root, args))
	root.SetFlagErrorFunc(flagError)
	root.SetIn(in)
	root.SetOut(out)
	root.SetErr(errOut)

	// What fails before a command's own function runs is a wrong command line:
	// an unknown command or flag, a missing argument.
	began := false
	markBegin(root, &began)
	cmd, err := root.ExecuteContextC(context.Background())
	if err == nil {
		return exitOK
	}
	code := codeOf(err)
	if !began {
		code, err = exitUsage, unknownCommand(err)
	}
	if e, ok := err.(*exitError); ok && e.Err == nil {
		return code // reported already, or the status of another program
	}
	fmt.Fprint(errOut, asError(errOut, fmt.Sprintf("raftkv: %v\n", err)))
	if code == exitUsage {
		fmt.Fprintf(errOut, "Run '%s --help' for usage.\n", strings.TrimSpace(cmd.CommandPath()))
	}
	return code
}

// markBegin notes in began that a command's own function was reached. A command
// that only groups others gets one that asks for one of them.
func markBegin(c *cobra.Command, began *bool) {
	for _, sub := range c.Commands() {
		markBegin(sub, began)
	}
	groups := c.HasSubCommands() && !c.Runnable()
	if groups && c.HasParent() {
		c.Args = func(c *cobra.Command, args []string) error {
			if len(args) == 0 {
				return fmt.Errorf("%s needs a command: %s", c.CommandPath(), strings.Join(subNames(c), ", "))
			}
			return fmt.Errorf("unknown command %q for %q: choose from %s", args[0], c.CommandPath(), strings.Join(subNames(c), ", "))
		}
		c.RunE = func(*cobra.Command, []string) error { return nil }
	}
	if f := c.Args; f != nil && !groups && c.Name() != "help" { // its own words are better
		c.Args = func(c *cobra.Command, args []string) error {
			if f(c, args) == nil {
				return nil
			}
			return fmt.Errorf("got %s, usage: %s", plural(len(args), "argument"), strings.TrimSuffix(c.UseLine(), " [flags]"))
		}
	}
	if f := c.RunE; f != nil {
		c.RunE = func(c *cobra.Command, args []string) error {
			*began = true
			return f(c, args)
		}
	} else if f := c.Run; f != nil {
		c.Run = func(c *cobra.Command, args []string) {
			*began = true
			f(c, args)
		}
	}
}

func subNames(c *cobra.Command) []string {
	var names []string
	for _, sub := range c.Commands() {
		if !sub.Hidden {
			names = append(names, sub.Name())
		}
	}
	return names
}
