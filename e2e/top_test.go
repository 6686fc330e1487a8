//go:build linux

package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/raftkv/raftkv/selftest"
)

// terminal is a pseudo terminal: the test is the screen and the keyboard.
type terminal struct {
	t    *testing.T
	side *os.File // of the screen and keyboard
	was  unix.Termios

	mu   sync.Mutex
	said strings.Builder
}

// inTerminal starts a command in a new terminal. Its process is told to end when the test does.
func inTerminal(t *testing.T, width, height uint16, args ...string) (*terminal, *exec.Cmd, *os.File) {
	t.Helper()
	fail := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	side, err := os.OpenFile("/dev/ptmx", os.O_RDWR, 0)
	fail(err)
	n, err := unix.IoctlGetInt(int(side.Fd()), unix.TIOCGPTN)
	fail(err)
	fail(unix.IoctlSetPointerInt(int(side.Fd()), unix.TIOCSPTLCK, 0))
	term := &terminal{t: t, side: side}
	term.resize(width, height)
	tty, err := os.OpenFile(fmt.Sprintf("/dev/pts/%d", n), os.O_RDWR|syscall.O_NOCTTY, 0)
	fail(err)
	was, err := unix.IoctlGetTermios(int(tty.Fd()), unix.TCGETS)
	fail(err)
	term.was = *was
	cmd := exec.CommandContext(t.Context(), binary, args...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = tty, tty, tty
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	fail(cmd.Start())
	done := make(chan struct{})
	go func() { // ends when both sides are closed
		defer close(done)
		b := make([]byte, 4096)
		for {
			n, err := side.Read(b)
			term.mu.Lock()
			term.said.Write(b[:n])
			term.mu.Unlock()
			if err != nil {
				return
			}
		}
	}()
	t.Cleanup(func() { tty.Close(); <-done; side.Close() })
	return term, cmd, tty
}

func (s *terminal) resize(width, height uint16) {
	s.t.Helper()
	if err := unix.IoctlSetWinsize(int(s.side.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Col: width, Row: height}); err != nil {
		s.t.Fatal(err)
	}
}

// screen returns what was drawn last, without colours.
func (s *terminal) screen() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, last, _ := cutLast(s.said.String(), "\x1b[H")
	for _, code := range []string{"\x1b[K", "\x1b[J", "\x1b[0m", "\x1b[1m", "\x1b[2m", "\x1b[31m"} {
		last = strings.ReplaceAll(last, code, "")
	}
	return last
}

func cutLast(s, sep string) (before, after string, found bool) {
	if i := strings.LastIndex(s, sep); i >= 0 {
		return s[:i], s[i+len(sep):], true
	}
	return s, "", false
}

// Who runs raftkv top sees the whole cluster, a leader that dies, and, after q or Ctrl-C, the terminal as it was.
func TestTop(t *testing.T) {
	parallel(t)
	c := start(t, selftest.Options{YAML: fixedLeader + patient + "memory: {maxmemory: 100MiB}\nbackup: {every: 1h, to: " + t.TempDir() + "}\n"})
	dead := leader(t, c)
	do(t, dead, "MSET", "a", "1", "b", "2")
	at := "--endpoints=" + strings.Join(c.Endpoints(), ",")
	term, cmd, tty := inTerminal(t, 140, 30, "top", at)
	shows := func(what string, ok func(screen string) bool) {
		t.Helper()
		until(t, what+" on the screen", func() (bool, error) {
			if screen := term.screen(); !ok(screen) {
				return false, fmt.Errorf("it shows:\n%s", screen)
			}
			return true, nil
		})
	}
	shows("the leader", func(s string) bool {
		return strings.HasPrefix(s, "healthy: survives the loss of 1 node\r\n"+dead.Name+" leads") && strings.Contains(s, "CLIENTS")
	})
	shows("the data", func(s string) bool { return strings.Contains(s, " of 100.0MiB (0%), 2 keys, newest backup ") })
	term.resize(50, 30)
	shows("a table that fits", func(s string) bool {
		for line := range strings.Lines(s) {
			if len(strings.TrimRight(line, "\r\n")) > 50 {
				return false
			}
		}
		return strings.Contains(s, "leader") && !strings.Contains(s, "CLIENTS")
	})
	dead.Kill()
	shows("the next leader", func(s string) bool {
		return strings.Contains(s, " leads") && !strings.Contains(s, dead.Name+" leads") && strings.HasPrefix(s, "degraded: "+dead.Name+" doesn't answer")
	})
	if _, err := term.side.WriteString("q"); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Wait(); err != nil {
		t.Errorf("after q: %v", err)
	}
	if after, err := unix.IoctlGetTermios(int(tty.Fd()), unix.TCGETS); err != nil || *after != term.was {
		t.Errorf("the terminal is left as %+v, was %+v (%v)", after, term.was, err)
	}
	until(t, "the screen of before", func() (bool, error) {
		term.mu.Lock()
		defer term.mu.Unlock()
		return strings.HasSuffix(term.said.String(), "\x1b[?25h\x1b[?1049l"), nil
	})

	term, cmd, _ = inTerminal(t, 140, 30, "top", at)
	shows("the first look", func(s string) bool { return strings.Contains(s, " leads") })
	if _, err := term.side.WriteString("\x03"); err != nil { // Ctrl-C
		t.Fatal(err)
	}
	if err := cmd.Wait(); err != nil {
		t.Errorf("after Ctrl-C: %v", err)
	}

	// Elsewhere it writes lines.
	untilOutput(t, []string{"top", at, "-n", "1"}, func(code int, out string) bool {
		return code == 0 && !strings.Contains(out, "\x1b") && strings.Count(out, " term=") == 3
	})
}

// A command that finds no leader goes on for --timeout: people are told so, and need not guess whether it hangs.
func TestSlowCommandSaysThatItTriesOn(t *testing.T) {
	parallel(t)
	term, cmd, _ := inTerminal(t, 80, 24, "put", "k", "v", "--endpoints=127.0.0.1:1", "--timeout=1h")
	until(t, "a word about the time", func() (bool, error) {
		term.mu.Lock()
		defer term.mu.Unlock()
		return strings.Contains(term.said.String(), "no answer yet; trying for 1h0m0s in all (--timeout)"), nil
	})
	if err := cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = cmd.Wait() // killed
}
