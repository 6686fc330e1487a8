package main

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/raftkv/raftkv/cmd/raftkv/internal/daemon"
	"github.com/raftkv/raftkv/config"
	"github.com/raftkv/raftkv/internal/exit"
	"github.com/raftkv/raftkv/internal/sys"
)

func newServe() *cobra.Command {
	var file string
	var over overrides
	c := &cobra.Command{
		Use:   "serve --config FILE",
		Short: "Run one node",
		Long: "Runs one node. SIGTERM or SIGINT starts a graceful shutdown: the node transfers leadership, finishes pending\n" +
			"requests and exits with status 0 within service.stop_timeout. A second signal exits immediately. SIGHUP\n" +
			"reloads the configuration: limits, timeouts, the password, notifications, backups, log.level, node.priority,\n" +
			"cluster.voters and cluster.auto_join take effect immediately, and the log lists the changed keys that need a\n" +
			"restart.\n" +
			"See raftkv config print for the keys, and raftkv help exit-codes.",
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return serve(c.Context(), file, over.flags(), os.Stderr, runNode)
		},
	}
	c.Flags().StringVar(&file, "config", "", "YAML `file`")
	over.add(c)
	if err := c.MarkFlagRequired("config"); err != nil {
		panic(err)
	}
	return c
}

func runNode(ctx context.Context, cfg config.Config, log *slog.Logger, flush func(), control *daemon.Control) error {
	return daemon.Run(ctx, versionLine(), cfg, log, flush, control)
}

// serve is the life of a daemon around node, which is runNode but in tests.
func serve(ctx context.Context, file string, flags []config.Flag, stderr *os.File,
	node func(context.Context, config.Config, *slog.Logger, func(), *daemon.Control) error) error {
	// The reader of the log may go away: that must not end the node.
	signal.Ignore(syscall.SIGPIPE)
	// SIGHUP comes from log rotation and by habit, at any time: it must never end a node.
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	defer signal.Stop(hangups)

	l, err := loadConfig(file, flags)
	if err != nil {
		daemon.TellSupervisor(err.Error())
		return err
	}
	log, lines := newLogger(l.Log, stderr)
	log = log.With("node", l.Node.Name)
	log.Info("starting", "version", readVersion().String(), "pid", os.Getpid(), "file", file, "config", l.Config)
	for _, w := range l.Warnings {
		log.Warn(w)
	}
	for _, note := range notesOn(l) {
		log.Info(note)
	}

	control := daemon.NewControl(l.Config, &lines.level)
	// Reads the configuration again at each SIGHUP. It lives as long as the process.
	go func() {
		for range hangups {
			reload(file, flags, log, control)
		}
	}()

	ctx, stop := context.WithCancel(ctx)
	defer stop()
	// Only reads the file and calls control. It ends with ctx; nobody waits for it, because a read can hang.
	go watchConfig(ctx, file, flags, log, control)
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT)
	defer signal.Stop(signals)
	// Turns the first signal into an orderly stop and the second into an end at
	// once. It lives as long as the process.
	go onSignals(signals, log, stop, func(code exitCode) {
		_ = lines.Flush(logFlushTime)
		os.Exit(int(code))
	})

	ended := make(chan error, 1)
	// Runs the node. It is awaited below, unless it hangs during startup.
	go func() { ended <- node(ctx, l.Config, log, func() { _ = lines.Flush(logFlushTime) }, control) }()
	select {
	case err = <-ended:
	case <-ctx.Done():
		if err = control.AwaitStop(ended); errors.Is(err, daemon.ErrStartupHangs) {
			log.Warn(err.Error() + "; exiting")
			err = nil
		}
	}
	if err != nil {
		code := exit.OfDaemon(err)
		log.Error("ended: "+err.Error(), "code", int(code), "meaning", code.String())
		daemon.TellSupervisor(err.Error())
		err = exitWith(code, nil) // it is told already, in the form of the log
	} else {
		log.Info("stopped")
		daemon.TellSupervisor("stopped")
	}
	_ = lines.Flush(logFlushTime)
	return err
}

// onSignals calls stop at the first signal and exit at the second.
func onSignals(signals <-chan os.Signal, log *slog.Logger, stop func(), exit func(exitCode)) {
	sig := <-signals
	log.Info("stopping", "signal", sig.String())
	stop()
	sig = <-signals
	log.Warn("ending at once", "signal", sig.String())
	code := exitInternal
	if s, ok := sig.(syscall.Signal); ok {
		code = 128 + exitCode(s)
	}
	exit(code)
}

// reload reads the configuration again, applies what can change while the node runs, and
// names what waits for a restart. A faulty file changes nothing.
func reload(file string, flags []config.Flag, log *slog.Logger, control *daemon.Control) {
	l, err := sys.Await(daemon.FileTimeout, func() (*config.Loaded, error) { return loadConfig(file, flags) })
	var changed, waiting []string
	if err == nil {
		changed, waiting, err = control.Apply(l.Config)
	}
	if control.Reloaded(err); err != nil {
		log.Error("reload: nothing was changed: "+err.Error(), "file", file)
		return
	}
	if len(waiting) == 0 {
		log.Info("reloaded the configuration", "file", file, "log.level", l.Log.Level, "changed", strings.Join(changed, ", "))
		return
	}
	log.Warn("reloaded the configuration; some changes need a restart", "file", file, "log.level", l.Log.Level, "changed", strings.Join(changed, ", "), "waiting", strings.Join(waiting, ", "))
}
