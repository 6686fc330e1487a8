//go:build linux

package e2e

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/selftest"
)

// wantAddresses waits until a node tells where the members are that moved.
func wantAddresses(t *testing.T, asked *selftest.Node, moved ...*selftest.Node) {
	t.Helper()
	until(t, asked.Name+" to know the new addresses", func() (bool, error) {
		var members []struct{ Name, Peer, Client, HTTP string }
		text := do(t, asked, "RAFT", "MEMBERS")
		if err := json.Unmarshal([]byte(text), &members); err != nil {
			return false, err
		}
		found := 0
		for _, m := range members {
			for _, n := range moved {
				if m.Name == n.Name && m.Peer == n.Peer && m.Client == n.Client && m.HTTP == n.HTTP {
					found++
				}
			}
		}
		return found == len(moved), fmt.Errorf("members: %s", text)
	})
}

// A node comes back with its data at another address, which stands in its own file alone: all others and all clients
// are told.
func TestMovedNodeIsAnnounced(t *testing.T) {
	parallel(t)
	c := start(t, selftest.Options{})
	n := follower(t, c)
	n.Kill()
	if err := n.Move(1, n); err != nil {
		t.Fatal(err)
	}
	startOne(t, c, n)
	for _, o := range c.Nodes {
		wantAddresses(t, o, n)
	}
	untilOutput(t, []string{"status", "-o", "plain", "--endpoints", others(c, n)[0].Client}, func(code int, out string) bool {
		return code == 0 && !strings.Contains(out, "unreachable") && strings.Contains(out, n.Client)
	})
	// The others find it, though their own files have the old address.
	o := others(c, n)[1]
	o.Kill()
	startOne(t, c, o)
	leader(t, c).Kill()
	do(t, leader(t, c), "SET", "after", "1")
}
