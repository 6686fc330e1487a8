package main

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/raftkv/raftkv/internal/testenv"
	"github.com/raftkv/raftkv/server/resp"
	"github.com/raftkv/raftkv/server/resp/resptest"
)

// timeout(1) moves its command into a process group of its own.
func TestLockKillsDescendantsInOtherGroups(t *testing.T) {
	testenv.Need(t, "timeout")
	const step = `timeout 50 sh -c "trap '' TERM; echo running; sleep 20; echo survived" & `
	for name, tc := range map[string]struct {
		script string
		signal syscall.Signal
		want   exitCode
	}{
		"SIGTERM":                   {step + "wait", syscall.SIGTERM, 143},
		"SIGKILL":                   {step + "wait", syscall.SIGKILL, -1},
		"orphan with a cleared env": {"trap 'exit 3' USR1; (env -i " + step + "); sleep 20 & wait", syscall.SIGUSR1, 3},
	} {
		t.Run(name, func(t *testing.T) {
			addr, _ := resptest.Start(t, resptest.NewMemory(), resp.Config{})
			h := hold(t, addr, tc.script)
			h.line()
			h.cmd.Process.Signal(tc.signal)
			h.ends(tc.want)
		})
	}
}

func TestLockSparesOtherProcesses(t *testing.T) {
	testenv.Need(t, "setsid")
	addr, _ := resptest.Start(t, resptest.NewMemory(), resp.Config{})
	// Each cat copies a line once lock has ended. The first is a child of lock, but not of its command.
	const script = `cat <&3 & exec "$0" "$@" -- sh -c '(setsid sh -c "echo; exec cat <&4 >&5" &) | read x' 5>&1`
	cmd := inShell(process(t, "main", "lock", "job", "--endpoints", addr), script)
	pipe := func() (r, w *os.File) {
		r, w, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { r.Close(); w.Close() })
		return r, w
	}
	r3, w3 := pipe()
	r4, w4 := pipe()
	out, w := pipe()
	cmd.ExtraFiles, cmd.Stdout = []*os.File{r3, r4}, w
	if err := cmd.Run(); err != nil {
		t.Fatal(err)
	}
	w.Close()
	for _, in := range []*os.File{w3, w4} {
		fmt.Fprintln(in, "alive")
		in.Close()
	}
	if n, _ := fmt.Fscan(out, new(string), new(string)); n != 2 {
		t.Errorf("%d of 2 processes are left", n)
	}
}

// inShell makes cmd run a script, in which "$0" "$@" is the original command.
func inShell(cmd *exec.Cmd, script string) *exec.Cmd {
	cmd.Path, cmd.Args = "/bin/sh", append([]string{"sh", "-c", script}, cmd.Args...)
	return cmd
}

// inTerminal starts cmd as the leader of a session with a new terminal, and returns the user's side of that.
func inTerminal(t *testing.T, cmd *exec.Cmd) *os.File {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	user, err := os.OpenFile("/dev/ptmx", os.O_RDWR|syscall.O_NOCTTY, 0)
	check(err)
	t.Cleanup(func() { user.Close() })
	check(unix.IoctlSetPointerInt(int(user.Fd()), unix.TIOCSPTLCK, 0))
	n, err := unix.IoctlGetUint32(int(user.Fd()), unix.TIOCGPTN)
	check(err)
	terminal, err := os.OpenFile("/dev/pts/"+strconv.Itoa(int(n)), os.O_RDWR|syscall.O_NOCTTY, 0)
	check(err)
	defer terminal.Close()
	cmd.Stdin, cmd.Stdout, cmd.Stderr = terminal, terminal, terminal
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	check(cmd.Start())
	return user
}

func TestLockedCommandUsesTheTerminal(t *testing.T) {
	const (
		prompts    = `echo first; read a </dev/tty; echo "got $a"; read a </dev/tty; echo "got $a"`
		foreground = `"$0" "$@"; echo "status $?"; read a; echo "script got $a"`
	)
	for name, tc := range map[string]struct {
		script string
		dialog []string // output to wait for, then input, and so on
	}{
		"answers":    {foreground, []string{"first", "x\n", "got x", "y\n", "status 0", "z\n", "script got z"}},
		"Ctrl-C":     {foreground, []string{"first", "x\n", "got x", "\x03", "status 130", "z\n", "script got z"}},
		"Ctrl-Z":     {foreground, []string{"first", "x\n", "got x", "\x1ay\n", "status 0", "z\n", "script got z"}},
		"background": {`set -m; "$0" "$@" & wait $!; echo "status $?"`, []string{"needs the terminal", "", "status 127"}},
	} {
		t.Run(name, func(t *testing.T) {
			addr, _ := resptest.Start(t, resptest.NewMemory(), resp.Config{})
			cmd := inShell(process(t, "main", "lock", "job", "--endpoints", addr, "--", "sh", "-c", prompts), tc.script)
			user := inTerminal(t, cmd)
			screen := bufio.NewScanner(user)
			for i, text := range tc.dialog {
				if i%2 == 1 {
					user.WriteString(text)
					continue
				}
				for !strings.Contains(screen.Text(), text) {
					if !screen.Scan() {
						t.Fatalf("the terminal closed before %q", text)
					}
				}
			}
			cmd.Wait()
			hold(t, addr, "true", "--no-wait").ends(exitOK)
		})
	}
}

func TestLockEndsAStoppedCommand(t *testing.T) {
	addr, _ := resptest.Start(t, resptest.NewMemory(), resp.Config{})
	h := hold(t, addr, `(until grep -q '^State:.T' /proc/$$/status; do :; done; echo stopped) & kill -STOP $$; sleep 20; echo survived`)
	h.line()
	h.cmd.Process.Signal(syscall.SIGTERM)
	h.ends(143)
}
