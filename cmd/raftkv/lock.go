package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftkv/raftkv/client"
)

// exitCannotRun is the status with which shells report a command that cannot be started.
const exitCannotRun exitCode = 127

// lockGuardCommand is the first argument of the process that lockGuard starts.
const lockGuardCommand = "lock-guard"

func newLock() *cobra.Command {
	var f clientFlags
	var o client.LockOptions
	var wait time.Duration
	cmd := &cobra.Command{
		Use:   "lock NAME -- COMMAND [ARGUMENT...]",
		Short: "Run a command while holding a lock, so that one copy runs at a time",
		Long: "lock waits for the lock at the key NAME, runs COMMAND, renews the lock meanwhile and releases it when COMMAND\n" +
			"exits. COMMAND gets a fencing token in $RAFTKV_LOCK_TOKEN, which is higher for every later holder.\n\n" +
			"If renewals fail, COMMAND and its children get SIGTERM --grace before the lock can expire, and SIGKILL when\n" +
			"a fifth of that time is left. They are also killed when COMMAND or lock itself exits. Signals are passed on.\n" +
			"COMMAND can prompt on /dev/tty, but its standard input is never the terminal.\n\n" +
			"The exit status is COMMAND's, or 128 plus the signal that ended it. It is 6 if the lock stayed taken, 75 if the\n" +
			"lock was lost, and 127 if COMMAND could not be started, or needed the terminal in a background job.\n" +
			"See docs/locks.md.",
		Example: "  raftkv lock locks/scheduler -- scheduler --verbose\n  raftkv lock locks/backup --no-wait -- backup.sh",
		Args: func(cmd *cobra.Command, args []string) error {
			if cmd.ArgsLenAtDash() != 1 || len(args) < 2 {
				return errors.New("want a name, -- and a command")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.Validate(); err != nil {
				return usageError(err)
			}
			if wait < 0 || wait > 0 && o.NoWait {
				return usageError(errors.New("--wait must be positive, and conflicts with --no-wait"))
			}
			if _, err := exec.LookPath(args[1]); err != nil { // now, not after hours of waiting
				return exitWith(exitCannotRun, err)
			}
			child := exec.Command(args[1], args[2:]...)
			child.Stdout, child.Stderr = cmd.OutOrStdout(), cmd.ErrOrStderr()
			if in := cmd.InOrStdin(); !isTerminal(in) { // a command that merely drains its input, as ssh does, must not take the terminal
				child.Stdin = in
			}
			o.OnWait = func(holder string) {
				fmt.Fprintf(cmd.ErrOrStderr(), "raftkv: waiting for the lock %q, held by %s\n", args[0], holder)
			}
			o.OnError = func(err error) {
				fmt.Fprintf(cmd.ErrOrStderr(), "raftkv: still waiting for the lock %q: %v\n", args[0], err)
			}
			return f.stream(cmd, func(ctx context.Context, c *client.Client) error {
				return runLocked(ctx, c, args[0], o, wait, child, cmd.ErrOrStderr())
			})
		},
	}
	durationVar(cmd.Flags(), &o.TTL, "ttl", 15*time.Second, "how long the lock stays taken after its holder dies; at least 1s")
	durationVar(cmd.Flags(), &o.Grace, "grace", 0, "how long before the lock can expire the command gets SIGTERM; at most half of --ttl; 0s: a third")
	durationVar(cmd.Flags(), &wait, "wait", 0, "how long to wait for the lock; 0s: forever")
	cmd.Flags().BoolVar(&o.NoWait, "no-wait", false, "exit with status 6 if the lock is taken")
	return f.add(cmd)
}

// runLocked acquires the lock, runs child under it, and releases it. A signal ends ctx.
func runLocked(ctx context.Context, c *client.Client, name string, o client.LockOptions, wait time.Duration, child *exec.Cmd, errOut io.Writer) error {
	waiting := ctx
	if wait > 0 {
		var cancel context.CancelFunc
		waiting, cancel = context.WithTimeout(ctx, wait)
		defer cancel()
	}
	errInterrupted := exitWith(exitInterrupted, errors.New("interrupted before the command was started"))
	lock, err := c.Lock(waiting, name, o)
	if err != nil && ctx.Err() != nil {
		return errInterrupted
	}
	if err != nil {
		return err
	}
	defer func() {
		// Once the lock may have expired, releasing it helps nobody.
		ctx, cancel := context.WithDeadline(context.Background(), lock.Expiry())
		defer cancel()
		if err := lock.Unlock(ctx); err != nil && !errors.Is(context.Cause(lock.Context()), client.ErrLockLost) {
			fmt.Fprintf(errOut, "raftkv: %v; the lock is free when its TTL ends\n", err)
		}
	}()
	signals := make(chan os.Signal, 8)
	for _, sig := range lockSignals {
		if !signal.Ignored(sig) { // as under nohup, where the child inherits that
			signal.Notify(signals, sig)
		}
	}
	defer signal.Stop(signals)
	if ctx.Err() != nil {
		return errInterrupted
	}
	child.Env = append(os.Environ(), fmt.Sprint("RAFTKV_LOCK_TOKEN=", lock.Token()), "RAFTKV_LOCK_NAME="+name)
	return supervise(child, lock, signals, errOut)
}

// stuckGrace is the time between SIGTERM and SIGKILL for a command that cannot have the terminal it needs.
const stuckGrace = 5 * time.Second

// supervise runs child, and returns when all its processes have been killed.
func supervise(child *exec.Cmd, lock *client.Lock, signals <-chan os.Signal, errOut io.Writer) error {
	guard, err := startLockGuard(child)
	if err != nil {
		return fmt.Errorf("start the process that guards the command: %w", err)
	}
	defer guard.stop()
	if err := context.Cause(lock.Context()); err != nil {
		return exitWith(exitTaken, err)
	}
	job, spawn := newLockJob(), newSpawner()
	defer spawn.close()
	if err := spawn.start(child); err != nil {
		return exitWith(exitCannotRun, err)
	}
	guard.watch(child.Process.Pid)
	job.started(child.Process)
	defer job.reclaimTerminal()
	exited, stopped := make(chan ended, 1), make(chan syscall.Signal)
	go func() { exited <- job.wait(stopped) }() // ends with the child; awaited below

	var lost, stuck error
	var kill <-chan time.Time
	for losing := lock.Context().Done(); ; {
		select {
		case sig := <-signals:
			job.passOn(sig.(syscall.Signal))
		case sig := <-stopped:
			if !job.onStop(sig) && stuck == nil && lost == nil {
				stuck = errors.New("the command needs the terminal, and lock does not run in the foreground; ended the command")
				job.signal(syscall.SIGTERM)
				kill = time.After(stuckGrace)
			}
		case <-losing:
			losing, lost = nil, context.Cause(lock.Context())
			job.signal(syscall.SIGTERM)
			kill = time.After(time.Until(lock.Expiry()) * 4 / 5)
			go fmt.Fprintln(errOut, "raftkv: lost the lock; stopping the command") // a full pipe must not delay SIGKILL
		case <-kill:
			job.kill()
		case how := <-exited:
			job.kill() // its background processes must not outlive the lock
			switch {
			case lost != nil:
				return exitWith(exitTaken, lost)
			case stuck != nil:
				return exitWith(exitCannotRun, stuck)
			case how.err != nil:
				return how.err
			case how.code < 0:
				return exitWith(128+exitCode(how.signal), nil)
			case how.code > 0:
				return exitWith(exitCode(how.code), nil)
			}
			return nil
		}
	}
}
