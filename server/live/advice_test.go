package live

import (
	"fmt"
	"strings"
	"testing"
)

func TestAdvice(t *testing.T) {
	cluster := func(n int, change func(nodes []Node)) []Node {
		var nodes []Node
		for i := 1; i <= n; i++ {
			nodes = append(nodes, Node{Name: fmt.Sprintf("n%d", i), Known: true, Own: Own{Role: "follower", Commit: 10_000, Applied: 10_000, Version: "1"}})
		}
		nodes[0].Role = "leader"
		if change != nil {
			change(nodes)
		}
		return nodes
	}
	for _, tc := range []struct {
		name  string
		nodes []Node
		want  []string // level, what the text or command has
	}{
		{"all is well", cluster(3, nil), nil},
		{"alone", cluster(1, nil), nil},
		{"one is gone", cluster(3, func(n []Node) { n[2].Silent = 3 }), []string{"bad n3 doesn't answer"}},
		{"a majority is gone", cluster(3, func(n []Node) { n[1].Silent, n[2].Silent = 3, 3 }), []string{"bad Start n2 and n3."}},
		{"an election", cluster(3, func(n []Node) { n[0].Role = "candidate" }), []string{"bad No node leads"}},
		{"a learner that has caught up", cluster(3, func(n []Node) { n[2].Learner = true }), []string{"hint raftkv member promote n3", "hint 2 voters"}},
		{"a learner that has not", cluster(4, func(n []Node) { n[3].Learner, n[3].Applied = true, 0 }), []string{"hint n4 is catching up: it is 10000 entries behind"}},
		{"a slow disk comes before hints", cluster(4, func(n []Node) { n[1].Disk = Latency{P99: 250, Count: 1000} }), []string{"warning 250 ms", "hint 4 voters"}},
		{"slow disks are told once", cluster(3, func(n []Node) { n[1].Disk, n[2].Disk = Latency{P99: 250, Count: 1000}, Latency{P99: 350, Count: 1000} }), []string{"warning n2 and n3 are slow: p99 write latency is up to 350 ms"}},
		{"one late write", cluster(3, func(n []Node) { n[1].Disk = Latency{P99: 250, Count: 5} }), nil},
		{"disks that fill", cluster(3, func(n []Node) { n[0].Low, n[0].DiskFree, n[1].Low, n[1].Full = true, 200<<20, true, true }), []string{"bad n2 takes no writes", "warning 200 MiB"}},
		{"memory", cluster(3, func(n []Node) { n[0].MemoryLimit, n[0].MemoryUsed = 2<<30, 1900<<20 }), []string{"warning 1.9 GiB of its 2.0 GiB"}},
		{"fenced for ever", cluster(3, func(n []Node) { n[1].Fence = "the disk is an older copy; remove this node and let it rejoin" }), []string{"bad raftkv member remove n2"}},
		{"fenced for a while", cluster(3, func(n []Node) { n[1].Fence = "one write may be forgotten" }), []string{"warning until it has caught up"}},
		{"states differ", cluster(3, func(n []Node) { n[1].Differ = true }), []string{"bad state differs"}},
		{"what a node says of itself", cluster(3, func(n []Node) { n[1].Warnings = []string{"tls.cert ends soon: renew it"} }), []string{"warning n2: tls.cert ends soon: renew it."}},
		{"an upgrade", cluster(3, func(n []Node) { n[1].Version = "2" }), []string{"hint different versions. n1 and n3: 1; n2: 2. New features"}},
		{"an upgrade to a new cluster version", cluster(3, func(n []Node) { n[1].Version, n[1].Data = "2", &Data{Level: 5, MaxLevel: 6} }), []string{"hint stays at 5, and rises to 6"}},
		{"a held upgrade", cluster(3, func(n []Node) { n[1].Data = &Data{Level: 6, MaxLevel: 7, HeldLevel: 6} }), []string{"hint held at 6 by cluster.max_version on n2"}},
		{"an upgrade waits for a node that is down", cluster(3, func(n []Node) { n[0].Data, n[2].Silent = &Data{Level: 5, MaxLevel: 6}, 3 }), []string{"bad n3 doesn't answer", "hint the version of n3 is unknown"}},
		{"an older program", cluster(3, func(n []Node) { n[1].Known = false }), []string{"hint n2 reports no status"}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			got := advise(tc.nodes)
			if len(got) != len(tc.want) {
				t.Fatalf("%d pieces of advice, want %d: %+v", len(got), len(tc.want), got)
			}
			for i, a := range got {
				level, text, _ := strings.Cut(tc.want[i], " ")
				if a.Level != level || !strings.Contains(a.Text+" "+a.Command, text) {
					t.Errorf("%+v, want %s", a, tc.want[i])
				}
			}
		})
	}
}

func TestDataComesFromTheFreshestNodes(t *testing.T) {
	node := func(applied uint64, keys int, taken int64) Node {
		return Node{Own: Own{Applied: applied, Data: &Data{Keys: keys, Backups: Backups{EverySeconds: 60, Taken: taken}}}}
	}
	silent := node(9, 9, 900)
	silent.Silent = 3
	if got := dataOf([]Node{node(1, 1, 200), node(2, 2, 100), silent, {}}); got == nil || got.Keys != 2 || got.Backups.Taken != 200 {
		t.Errorf("%+v, want 2 keys and the backup of 200", got)
	}
	if got := dataOf([]Node{silent, {}}); got != nil {
		t.Errorf("%+v without a node that reports it", got)
	}
}
