//go:build unix

package main

import (
	"bufio"
	"bytes"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/raftkv/raftkv/internal/testenv"
	"github.com/raftkv/raftkv/server/resp"
	"github.com/raftkv/raftkv/server/resp/resptest"
)

// holder is a process of raftkv lock whose command is a shell script.
type holder struct {
	t      *testing.T
	cmd    *exec.Cmd
	out    *bufio.Reader
	errOut bytes.Buffer
}

func hold(t *testing.T, addr, script string, flags ...string) *holder {
	t.Helper()
	h := &holder{t: t, cmd: process(t, "main", append(append([]string{"lock", "job", "--endpoints", addr}, flags...), "--", "sh", "-c", script)...)}
	h.cmd.Stdin, h.cmd.Stderr = strings.NewReader("input\n"), &h.errOut
	out, err := h.cmd.StdoutPipe()
	if err == nil {
		err = h.cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	h.out = bufio.NewReader(out)
	return h
}

func (h *holder) line() string {
	line, _ := h.out.ReadString('\n')
	return strings.TrimSpace(line)
}

// ends reads the output, which ends once all processes of the script have, and checks the exit status.
func (h *holder) ends(want exitCode) (rest string) {
	h.t.Helper()
	b, _ := io.ReadAll(h.out)
	h.cmd.Wait()
	if got := exitCode(h.cmd.ProcessState.ExitCode()); got != want || strings.Contains(string(b), "survived") {
		h.t.Errorf("status %d, want %d: %s%s", got, want, b, &h.errOut)
	}
	return string(b)
}

// background is a child of the script that ignores SIGTERM, and reports if nobody kills it.
const background = `(trap '' TERM; echo running; sleep 50; echo survived) & `

func TestLockRunsItsCommand(t *testing.T) {
	addr, _ := resptest.Start(t, resptest.NewMemory(), resp.Config{})
	last := 0
	for script, want := range map[string]exitCode{"true": 0, "exit 2": 2, "kill -9 $$": 137, background + "exit 3": 3} {
		h := hold(t, addr, `echo $RAFTKV_LOCK_TOKEN; echo $RAFTKV_LOCK_NAME $(cat); `+script, "--no-wait") // the previous one has released it
		token, _ := strconv.Atoi(h.line())
		if line := h.line(); token <= last || line != "job input" {
			t.Errorf("token %d after %d, then %q", token, last, line)
		}
		last = token
		if h.ends(want); h.errOut.Len() > 0 {
			t.Errorf("%s: %s", script, &h.errOut)
		}
	}
}

func TestLockWaitsOrFails(t *testing.T) {
	testenv.NotShort(t)
	addr, _ := resptest.Start(t, resptest.NewMemory(), resp.Config{})
	first := hold(t, addr, `trap 'echo reloaded' USR1; trap 'exit 9' TERM; `+background+`wait; wait`, "--ttl", "1h")
	first.line()
	hold(t, addr, "echo survived", "--no-wait").ends(exitCondition)
	hold(t, addr, "echo survived", "--wait", "2s").ends(exitCondition)
	next := hold(t, addr, "echo next")
	first.cmd.Process.Signal(syscall.SIGTSTP) // ignored
	first.cmd.Process.Signal(syscall.SIGUSR1)
	if line := first.line(); line != "reloaded" {
		t.Errorf("after SIGUSR1: %q", line)
	}
	first.cmd.Process.Signal(syscall.SIGTERM)
	first.ends(9)
	if out := next.ends(exitOK); out != "next\n" {
		t.Errorf("the waiter printed %q", out)
	}
}

func TestLockKillsAllProcessesOfItsCommand(t *testing.T) {
	testenv.NotShort(t)
	for name, fault := range map[string]func(*holder, *resp.Server, string) exitCode{
		"the cluster is gone": func(_ *holder, s *resp.Server, _ string) exitCode { s.Shutdown(t.Context()); return exitTaken },
		"the key is deleted":  func(_ *holder, _ *resp.Server, addr string) exitCode { with("", addr, "del", "job"); return exitTaken },
		"it is killed":        func(h *holder, _ *resp.Server, _ string) exitCode { h.cmd.Process.Kill(); return -1 },
	} {
		t.Run(name, func(t *testing.T) {
			addr, s := resptest.Start(t, resptest.NewMemory(), resp.Config{})
			h := hold(t, addr, `trap '' TERM; trap 'echo guarded' USR1; `+background+`wait; wait`, "--ttl", "3s")
			h.line()
			h.cmd.Process.Signal(syscall.SIGUSR1) // passed on only once the guard knows the process group
			h.line()
			h.ends(fault(h, s, addr))
		})
	}
}

func TestLockRefusesWrongUse(t *testing.T) {
	addr, _ := resptest.Start(t, resptest.NewMemory(), resp.Config{})
	for args, want := range map[string]exitCode{
		"job true": exitUsage, "job --": exitUsage, "-- job true": exitUsage, "job --ttl 10ms -- true": exitUsage, "job --grace 8s -- true": exitUsage,
		"job --wait 1s --no-wait -- true": exitUsage, "job -- no-such-program": exitCannotRun,
	} {
		if code, _, errOut := raftkv(append([]string{"lock", "--endpoints", addr}, strings.Fields(args)...)...); code != want {
			t.Errorf("%s: status %d, want %d: %s", args, code, want, errOut)
		}
	}
}

func TestLockUnitIsVerified(t *testing.T) {
	testenv.Need(t, "systemd-analyze")
	text, err := os.ReadFile("../../deploy/systemd/singleton.service")
	if err != nil {
		t.Fatal(err)
	}
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	path := t.TempDir() + "/singleton.service"
	if err := os.WriteFile(path, bytes.ReplaceAll(text, []byte("/usr/local/bin/raftkv"), []byte(exe)), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.CommandContext(t.Context(), "systemd-analyze", "verify", "--man=no", path).CombinedOutput(); err != nil || len(out) > 0 {
		t.Errorf("systemd-analyze verify: %v\n%s", err, out)
	}
}
