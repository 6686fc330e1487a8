package live

import (
	"fmt"
	"strings"
	"testing"
)

func TestVerdict(t *testing.T) {
	noDisk := func(n *Node) {
		n.Silent, n.Absence = 3, &Absence{Name: n.Name, Role: RoleWaiting, Text: "waiting for its disk"}
	}
	for _, tc := range []struct {
		nodes  int
		change func(n []Node)
		want   string // prefix
	}{
		{1, nil, "healthy: a single voter"},
		{2, nil, "warning: 2 voters survive no failure"},
		{3, nil, "healthy: survives the loss of 1 node"},
		{4, nil, "healthy: survives the loss of 1 node"},
		{5, nil, "healthy: survives the loss of 2 nodes"},
		{4, func(n []Node) { n[3].Learner, n[3].Ready, n[3].Applied = true, false, 0 }, "healthy: survives the loss of 1 node"},
		{3, func(n []Node) { n[0].Commit, n[0].Applied = 90_000, 90_000 }, "healthy"},
		{3, func(n []Node) { n[1].Warnings = []string{"renew tls.cert"} }, "warning: n2: renew tls.cert."},
		{3, func(n []Node) { n[2].Silent = 3 }, "degraded: n3 doesn't answer. The others continue without it. On n3: sudo systemctl status raftkv"},
		{3, func(n []Node) { noDisk(&n[2]) }, "degraded: n3 is waiting for its disk."},
		{3, func(n []Node) { n[1].Fence = "one write may be forgotten" }, "degraded: n2 takes no part in elections"},
		{3, func(n []Node) { n[1].Full = true }, "degraded: n2 takes no writes"},
		{3, func(n []Node) { n[1].Ready, n[1].Applied = false, 0 }, "degraded: n2 is catching up"},
		{3, func(n []Node) { n[1].Ready, n[1].NotReady = false, "a script is running" }, "degraded: n2 is not ready: a script is running."},
		{3, func(n []Node) { n[1].Ready = false }, "degraded: n2 is not ready"},
		{3, func(n []Node) { n[1].Known = false }, "degraded: n2 reports no status"},
		{4, func(n []Node) { n[2].Silent, n[3].Name, n[3].Learner = 3, "n3", true }, "degraded: n3 is being replaced"},
		{3, func(n []Node) { n[0].Role = "candidate" }, "unavailable: No node leads"},
		{3, func(n []Node) { noDisk(&n[1]); n[2].Silent = 3 }, "unavailable: 1 of 3 voters answers, and 2 are needed: nothing can be written. n2 is waiting for its disk. Start n3."},
		{1, func(n []Node) { n[0].Role, n[0].NotReady = RoleRefusing, "n1 refuses clients" }, "unavailable: n1 refuses clients."},
	} {
		v := View{}
		for i := range tc.nodes {
			v.Nodes = append(v.Nodes, Node{Name: fmt.Sprint("n", i+1), Known: true, Own: Own{Role: "follower", Ready: true, Commit: 10_000, Applied: 10_000}})
		}
		if v.Nodes[0].Role = "leader"; tc.change != nil {
			tc.change(v.Nodes)
		}
		v.Advice = advise(v.Nodes)
		if got := Judge(&v).String(); !strings.HasPrefix(got, tc.want) {
			t.Errorf("got %q\nwant %q", got, tc.want)
		}
	}
}

func TestAutoJoinNeedsNoMemberCommand(t *testing.T) {
	nodes := []Node{
		{Name: "n1", Known: true, Own: Own{Role: "leader", AutoJoin: true}},
		{Name: "n2", Known: true, Own: Own{AutoJoin: true, Fence: "the disk is an older copy; remove this node and let it rejoin"}},
		{Name: "n3", Known: true, Learner: true, Own: Own{AutoJoin: true}},
	}
	advice := advise(nodes)
	if len(advice) != 3 || strings.Contains(fmt.Sprint(advice), "raftkv member") {
		t.Errorf("%+v", advice)
	}
}
