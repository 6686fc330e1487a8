package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/raftkv/raftkv/internal/exit"
)

// newRoot is the whole tree of commands.
func newRoot() *cobra.Command {
	root := &cobra.Command{
		Use:   "raftkv",
		Short: "A replicated key-value store that speaks the Redis protocol",
		Long: "raftkv is a distributed key-value store, replicated with Raft. Acknowledged writes survive the loss\n" +
			"of any minority of its nodes. Try it on this machine with: raftkv dev --standalone",
		Version:       versionLine(),
		SilenceErrors: true, // run prints them
		SilenceUsage:  true,
	}
	root.SetVersionTemplate("{{.Version}}\n")
	root.AddGroup(
		&cobra.Group{ID: groupRun, Title: "Run a cluster:"},
		&cobra.Group{ID: groupData, Title: "Keys and values:"},
		&cobra.Group{ID: groupCluster, Title: "Manage a cluster:"},
	)
	root.AddCommand(
		inGroup(groupRun, newDev()),
		inGroup(groupRun, newServe()),
		inGroup(groupRun, newConfig()),
		inGroup(groupRun, newSelfTest()),
		inGroup(groupRun, newSim()),
		inGroup(groupData, newPut()),
		inGroup(groupData, newAppend()),
		inGroup(groupData, newGet()),
		inGroup(groupData, newDel()),
		inGroup(groupData, newIncr()),
		inGroup(groupData, newCas()),
		inGroup(groupData, newTxn()),
		inGroup(groupData, newLock()),
		inGroup(groupData, newScan()),
		inGroup(groupData, newWatch()),
		inGroup(groupData, newExists()),
		inGroup(groupData, newLen()),
		inGroup(groupData, newTTL()),
		inGroup(groupData, newExpire()),
		inGroup(groupData, newDump()),
		inGroup(groupData, newLoad()),
		inGroup(groupData, newMigrate()),
		inGroup(groupData, newShell()),
		inGroup(groupData, newBench()),
		inGroup(groupCluster, newStatus()),
		inGroup(groupCluster, newTop()),
		inGroup(groupCluster, newMember()),
		inGroup(groupCluster, newTransfer()),
		inGroup(groupCluster, newBackup()),
		inGroup(groupCluster, newRestore()),
		inGroup(groupCluster, newData()),
		inGroup(groupCluster, newTrace()),
		newMan(),
		newVersion(),
		newExitCodes(),
	)
	linesInJSON(root)
	root.InitDefaultHelpCmd()
	for _, c := range root.Commands() {
		if c.Name() == "help" {
			c.Args = knownTopic
		}
	}
	return root
}

// knownTopic makes help about nothing a wrong command line.
func knownTopic(c *cobra.Command, args []string) error {
	_, _, err := c.Root().Find(args)
	return err
}

// The groups of commands in the help text.
const (
	groupRun     = "run"
	groupData    = "data"
	groupCluster = "cluster"
)

func inGroup(id string, c *cobra.Command) *cobra.Command {
	c.GroupID = id
	return c
}

// newExitCodes is a topic of help: it has no function of its own.
func newExitCodes() *cobra.Command {
	var b strings.Builder
	b.WriteString("Commands exit with one of these codes:\n\n")
	for _, e := range exit.Codes() {
		if e.Code == exitDamaged {
			b.WriteString("\nThe daemon (raftkv serve) exits with 0 after a graceful shutdown, 2 for a usage error, or\n\n")
		}
		fmt.Fprintf(&b, "  %2d  %s", e.Code, e.What)
		if !e.Code.Restartable() {
			b.WriteString(" (systemd does not restart the node)")
		}
		b.WriteString("\n")
	}
	b.WriteString("\nOn a second SIGTERM or SIGINT the daemon exits immediately, with 128 plus the signal number.")
	return &cobra.Command{Use: "exit-codes", Short: "What the exit codes mean", Long: b.String()}
}
