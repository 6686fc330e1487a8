//go:build linux

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/raftkv/raftkv/internal/tcpproxy"
	"github.com/raftkv/raftkv/selftest"
)

// inTime runs a command that ends at its timeout, with an exit code that tells what it had learned by then.
// It retries one case, with a longer timeout: the machine stalled, and the time ran out before the command had got that far.
// Its code is then 1 or 4, which both mean "not applied"; applied, if not nil, reports whether it took effect all the same.
func inTime(t *testing.T, c *selftest.Cluster, want int, applied func() bool, args ...string) {
	t.Helper()
	timeout := 2 * time.Second
	unlessStalled(t, c, electionStall, func() error {
		out, code := command(t, append(args, "--timeout", timeout.String())...)
		timeout = min(4*timeout, 25*time.Second)
		err := fmt.Errorf("raftkv %v: code %d, want %d; it said: %s", args, code, want, out)
		notApplied := code == 1 || code == 4
		switch {
		case notApplied && applied != nil && applied():
			t.Fatalf("raftkv %v took effect and exited with %d; it said: %s", args, code, out)
		case code == want:
			return nil
		case !notApplied:
			t.Fatal(err)
		}
		return err
	})
}

// untilOutput repeats a command that changes nothing until its exit code and output are as wanted. It is for commands
// that give a node only a second or two to answer.
func untilOutput(t *testing.T, args []string, ok func(code int, out string) bool) {
	t.Helper()
	until(t, fmt.Sprint("the expected output of raftkv ", args), func() (bool, error) {
		out, code := command(t, args...)
		return ok(code, out), fmt.Errorf("exit code %d:\n%s", code, out)
	})
}

// The exit codes of the commands, through the real binary against real nodes.
func TestCommandExitCodes(t *testing.T) {
	parallel(t)
	c := start(t, selftest.Options{YAML: calm + "limits: {request_timeout: 1s}\n"})
	at := "--endpoints=" + strings.Join(c.Endpoints(), ",")
	binaryValue := filepath.Join(t.TempDir(), "value")
	if err := os.WriteFile(binaryValue, []byte("a\x00\r\n\xff"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		args string
		code int
		out  string
	}{
		{"put k v", 0, ""},
		{"get k", 0, "v"},
		{"append k w", 0, "2"},
		{"get k", 0, "vw"},
		{"put k x --nx", 6, ""},
		{"put none x --xx", 6, ""},
		{"get k", 0, "vw"},
		{"get none", 5, ""},
		{"del k", 0, "1"},
		{"get k", 5, ""},
		{"get", 2, "--help"},
		{"put k", 2, "--help"},
		{"get k --no-such-flag", 2, "--help"},
		{"get k -o nonsense", 2, "nonsense"},
		{"status", 0, "leader"},
		{"member list", 0, "n3"},
		{"member remove nobody", 1, "nobody"},
	} {
		var out string
		var code int
		unlessStalled(t, c, electionStall, func() error {
			if out, code = command(t, append(strings.Fields(tc.args), at)...); code == 4 { // nothing was done
				return fmt.Errorf("raftkv %s found no leader", tc.args)
			}
			return nil
		})
		if code != tc.code || !strings.Contains(out, tc.out) {
			t.Errorf("raftkv %s: code %d, want %d; it said: %s", tc.args, code, tc.code, out)
		}
	}

	// A member change that would be unsafe: a condition that isn't met.
	f := follower(t, c)
	f.Kill()
	l := missing(t, c, f)
	other := others(c, l, f)[0]
	if out, code := command(t, "member", "remove", other.Name, at); code != 6 {
		t.Errorf("removing a live voter beside a dead one: code %d, want 6; it said: %s", code, out)
	}

	// Every reply is lost once the write took effect: the command can't know.
	p, err := tcpproxy.New(c.Host+":0", l.Client)
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	conn := connTo(t, l)
	p.Bite(func() bool {
		v, outcome, _ := conn.Do(attempt, "EXISTS", "unheard")
		return outcome != selftest.OK || v.Int == 1
	})
	written := func() bool { return do(t, l, "EXISTS", "unheard") == "1" }
	inTime(t, c, 7, written, "put", "unheard", "v", "--endpoints="+p.Addr())
	if p.Bitten() == 0 {
		t.Error("no answer was lost")
	}
	if got := do(t, l, "GET", "unheard"); got != "v" {
		t.Errorf("the write whose outcome was unknown left %q", got)
	}

	// Without a quorum there is no leader soon, and a write does surely nothing.
	other.Pause()
	notLeading(t, l)
	inTime(t, c, 4, nil, "put", "k", "v", "--endpoints="+l.Client)
	other.Resume()
	c.Close()
	for _, args := range []string{"get k", "status", "put k v"} {
		if out, code := command(t, append(strings.Fields(args), "--timeout", "1s", at)...); code != 4 {
			t.Errorf("raftkv %s without any node: code %d, want 4; it said: %s", args, code, out)
		}
	}
}
