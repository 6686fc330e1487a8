//go:build linux

package e2e

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/selftest"
)

// replaceWiped empties the directory of a node that must not come back as it is, and
// lets it join anew, as docs/operations.md says.
func replaceWiped(t *testing.T, c *selftest.Cluster, n *selftest.Node) {
	t.Helper()
	if err := os.RemoveAll(n.Data); err != nil {
		t.Fatal(err)
	}
	if err := n.Start(); err != nil {
		t.Fatal(err)
	}
	until(t, "the empty node to say what to do", func() (bool, error) {
		_, body, err := n.Get(t.Context(), "/readyz")
		return strings.Contains(string(body), "raftkv member remove "+n.Name) && strings.Contains(string(body), "then raftkv member add "+n.Name), err
	})
	changeMember(t, c, "REMOVE", n)
	changeMember(t, c, "ADD", n)
	ready(t, c)
	caughtUp(t, n, leader(t, c))
	changeMember(t, c, "PROMOTE", n)
}

// The first node of a cluster lists itself alone in its configuration. Removed, emptied and started as it was, it would found
// a second cluster: its last words say what to change, and that is enough.
func TestRemovedFounderComesBackAsItSays(t *testing.T) {
	parallel(t)
	c := start(t, selftest.Options{Voters: 1, YAML: patient})
	n1 := c.Nodes[0]
	do(t, n1, "SET", "k", "v")
	n2, err := c.Add()
	if err != nil {
		t.Fatal(err)
	}
	if err := n2.Start(); err != nil {
		t.Fatal(err)
	}
	until(t, "the new node to say what to do", func() (bool, error) {
		_, body, err := n2.Get(t.Context(), "/readyz")
		return strings.Contains(string(body), "raftkv member add"), err
	})
	changeMember(t, c, "ADD", n2)
	ready(t, c)
	caughtUp(t, n2, leader(t, c))
	changeMember(t, c, "PROMOTE", n2)
	changeMember(t, c, "REMOVE", n1)
	if code, err := n1.Wait(deadline(t)); err != nil || code != 69 {
		t.Fatalf("the removed node ended with %d, %v; want 69", code, err)
	}
	says := fmt.Sprintf("set cluster.join: true and list running members in cluster.voters (n2 at %s), empty %s, start it, and run: raftkv member add n1 %s", n2.Peer, n1.Data, n1.Peer)
	if log := n1.Tail(5); !strings.Contains(log, says) {
		t.Errorf("its log does not say %q:\n%s", says, log)
	}
	yaml := fmt.Sprintf("node: {name: n1, data_dir: %s}\ncluster:\n  join: true\n  voters:\n    - {name: n2, peer: %q, client: %q, http: %q}\n"+
		"redis: {listen: %q}\npeer: {listen: %q}\nhttp: {listen: %q}\n", n1.Data, n2.Peer, n2.Client, n2.HTTP, n1.Client, n1.Peer, n1.HTTP)
	if err := os.WriteFile(n1.Config, []byte(yaml), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.RemoveAll(n1.Data); err != nil {
		t.Fatal(err)
	}
	if err := n1.Start(); err != nil {
		t.Fatal(err)
	}
	until(t, "the emptied node to wait", func() (bool, error) {
		_, body, err := n1.Get(t.Context(), "/readyz")
		return strings.Contains(string(body), "raftkv member add n1 "+n1.Peer), err
	})
	wantRaftkv(t, 0, []string{"member", "add", "n1", n1.Peer, "--endpoints", n2.Client}, "added n1")
	ready(t, c)
	if got := do(t, n1, "GET", "k"); got != "v" {
		t.Errorf("GET answered %q", got)
	}
}

// missing waits until the leader has noticed that a node is gone, and returns the leader.
func missing(t *testing.T, c *selftest.Cluster, gone *selftest.Node) (lead *selftest.Node) {
	t.Helper()
	until(t, "the leader to miss "+gone.Name, func() (bool, error) {
		lead = leader(t, c)
		s, err := lead.Status(t.Context())
		for _, m := range s.Members {
			if m.Name == gone.Name && !m.Active && s.Role == "leader" {
				return true, nil
			}
		}
		return false, err
	})
	return lead
}
