//go:build linux

package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/selftest"
)

// linked starts a cluster whose nodes reach each other through ways that a test cuts.
func linked(t *testing.T, o selftest.Options) (*selftest.Cluster, *selftest.Links) {
	t.Helper()
	c := start(t, o)
	return c, link(t, c)
}

// link starts the nodes of a cluster anew, with ways between them that a test cuts.
func link(t *testing.T, c *selftest.Cluster) *selftest.Links {
	t.Helper()
	c.Close()
	l, err := selftest.NewLinks(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(l.Close)
	startAll(t, c)
	return l
}

// contains tells whether err says something.
func contains(err error, text string) bool { return err != nil && strings.Contains(err.Error(), text) }

// newLeader waits for a leader that isn't old.
func newLeader(t *testing.T, c *selftest.Cluster, old *selftest.Node) (now *selftest.Node) {
	t.Helper()
	until(t, "another leader than "+old.Name, func() (bool, error) {
		for _, n := range c.Nodes {
			if n == old {
				continue
			}
			if s, err := n.Status(t.Context()); err == nil && s.Role == "leader" && s.Ready {
				now = n
				return true, nil
			}
		}
		return false, nil
	})
	return now
}

// notLeading waits until a node knows that it leads no more.
func notLeading(t *testing.T, n *selftest.Node) {
	t.Helper()
	until(t, n.Name+" to step down", func() (bool, error) {
		s, err := n.Status(t.Context())
		return err == nil && s.Role != "leader", err
	})
}

// lives waits until a node has ticked for so many seconds more.
func lives(t *testing.T, n *selftest.Node, seconds float64) {
	t.Helper()
	from, err := n.Status(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	until(t, fmt.Sprintf("%v seconds of %s", seconds, n.Name), func() (bool, error) {
		s, err := n.Status(t.Context())
		return s.UptimeSeconds > from.UptimeSeconds+seconds, err
	})
}
