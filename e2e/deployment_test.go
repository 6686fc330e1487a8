//go:build linux

package e2e

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/raftkv/raftkv/internal/testcert"
	"github.com/raftkv/raftkv/selftest"
)

// The steps of "Locked out" in docs/operations.md.
func TestRecoveryUserRestoresAccess(t *testing.T) {
	parallel(t)
	c := start(t, selftest.Options{YAML: patient})
	n := follower(t, c)
	do(t, n, "ACL", "SETUSER", "default", ">forgotten")
	file := filepath.Join(t.TempDir(), "recovery")
	config, err := os.ReadFile(n.Config)
	if err != nil || os.WriteFile(file, []byte("rescue\n"), 0o600) != nil {
		t.Fatal("cannot prepare the files: ", err)
	}
	reload := func(more string) {
		if err := os.WriteFile(n.Config, []byte(string(config)+more), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := syscall.Kill(n.Pid(), syscall.SIGHUP); err != nil {
			t.Fatal(err)
		}
		until(t, "the status to follow", func() (bool, error) {
			_, body, err := n.Get(t.Context(), "/status")
			return strings.Contains(string(body), "raftkv-recovery is enabled") == (more != ""), err
		})
	}
	reload("redis: {recovery_password_file: " + file + "}\n")
	conn, err := selftest.Dial(t.Context(), n.Client)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	for _, line := range []string{"AUTH raftkv-recovery rescue", "ACL SETUSER default reset on >new ~* &* +@all"} {
		until(t, line, func() (bool, error) {
			_, _, err := conn.Do(attempt, strings.Fields(line)...)
			return err == nil, err
		})
	}
	until(t, "a warning in the log", func() (bool, error) { return strings.Contains(n.Tail(100), "raftkv-recovery is enabled"), nil })
	reload("")
	if _, _, err := conn.Do(attempt, "ACL", "LIST"); err == nil {
		t.Error("the recovery user's connection outlives the setting")
	}
	do(t, n, "AUTH", "new")
}

func TestProbesWorkWithMutualTLS(t *testing.T) {
	parallel(t)
	ca := testcert.New(t, "ca")
	f := ca.Issue(t, t.TempDir(), "n1", 1)
	probes := host() + ":16482"
	c := prepare(t, selftest.Options{
		Voters: 1, Env: []string{"RAFTKV_HTTP_PROBE_LISTEN=" + probes},
		YAML: fmt.Sprintf("tls: {client: {cert: %s, key: %s, ca: %s, require_cert: true}}\n", f.Cert, f.Key, ca.File),
	})
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]int{"/livez": 200, "/readyz?voter": 200, "/status": 404, "/v1/backup": 404, "/debug/trace": 404} {
		until(t, fmt.Sprint(path, " to answer ", want), func() (bool, error) {
			r, err := http.Get("http://" + probes + path)
			if err != nil {
				return false, err
			}
			return r.StatusCode == want, r.Body.Close()
		})
	}
	c.Nodes[0].Terminate()
	if err := c.Nodes[0].Ends(deadline(t), 0); err != nil {
		t.Error(err)
	}
}

// Replacing a node by hand, without cluster.auto_join: here the node that bootstrapped the cluster.
func TestLearnerDoesNotCountAsAVoter(t *testing.T) {
	parallel(t)
	c := start(t, selftest.Options{})
	n := c.Nodes[0]
	n.Kill()
	if err := os.RemoveAll(n.Data); err != nil {
		t.Fatal(err)
	}
	if err := n.Start(); err != nil {
		t.Fatal(err)
	}
	answers := func(path string, want int, text string) {
		until(t, fmt.Sprint(path, " to answer ", want, " ", text), func() (bool, error) {
			code, body, err := n.Get(t.Context(), path)
			return code == want && strings.Contains(string(body), text), err
		})
	}
	answers("/readyz?voter", 503, "raftkv member remove")
	changeMember(t, c, "REMOVE", n)
	changeMember(t, c, "ADD", n)
	answers("/readyz", 200, "")
	answers("/readyz?voter", 503, "raftkv member promote "+n.Name)
	untilOutput(t, []string{"status", "--endpoints", n.Client}, func(_ int, out string) bool {
		return regexp.MustCompile(n.Name + ` +learner`).MatchString(out)
	})
	caughtUp(t, n, leader(t, c))
	changeMember(t, c, "PROMOTE", n)
	answers("/readyz?voter", 200, "")
}
