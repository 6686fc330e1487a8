//go:build linux

package e2e

import (
	"net"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/selftest"
)

// A connection pool leaks into every node. The operator still sees the cluster and can change it.
func TestAdministrationAtTheClientLimit(t *testing.T) {
	parallel(t)
	c := start(t, selftest.Options{YAML: fixedLeader + patient + "redis: {clients: 5}\n"})
	lead, next := leaderAndFollower(t, c)
	for _, n := range c.Nodes {
		for range 30 {
			nc, err := net.Dial("tcp", n.Client)
			if err != nil {
				t.Fatal(err)
			}
			defer nc.Close()
		}
		logSays(t, n, "new clients are refused at 5 connections")
	}
	at := "--endpoints=" + strings.Join(c.Endpoints(), ",")
	for _, command := range []string{"status", "top -n 1"} {
		untilOutput(t, append(strings.Fields(command), at), func(_ int, out string) bool {
			return strings.Contains(out, "leader") && strings.Count(out, "new clients are refused") == 3
		})
	}
	untilOutput(t, []string{"member", "list", at}, func(code int, out string) bool { return code == 0 && strings.Contains(out, next.Name) })
	untilOutput(t, []string{"transfer", next.Name, at}, func(code int, _ string) bool { return code == 0 })
	until(t, next.Name+" to lead", func() (bool, error) { return leader(t, c) == next, nil })
	succeed(t, "member", "remove", lead.Name, at)
	if err := lead.Ends(deadline(t), 69); err != nil {
		t.Error(err)
	}
}
