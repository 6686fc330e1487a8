//go:build linux

package e2e

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/client"
	"github.com/raftkv/raftkv/internal/rdb"
	"github.com/raftkv/raftkv/internal/testenv"
	"github.com/raftkv/raftkv/selftest"
	"github.com/raftkv/raftkv/statemachine"
)

// leads hands leadership over until a node has it.
func leads(t *testing.T, c *selftest.Cluster, n *selftest.Node) {
	t.Helper()
	until(t, n.Name+" to lead", func() (bool, error) {
		l := leader(t, c)
		if l == n {
			return true, nil
		}
		_, text := write(t, l, "RAFT", "TRANSFER", n.Name)
		return false, errors.New(text)
	})
}

// UP-01, UP-03, UP-04: nodes of a release are replaced one by one by this binary, which knows a
// newer level, while clients work. The level is raised when the last one is there,
// and not before; until then a node can be rolled back. From then on the older binary refuses the data, and the newer one goes on with it.
func TestRollingUpgrade(t *testing.T) {
	parallel(t)
	t.Run(testenv.ReleasedCommit, func(t *testing.T) { rollingUpgrade(t, testenv.ReleasedCommit, testenv.ReleasedLevel) })
	t.Run("ad1a160", func(t *testing.T) { rollingUpgrade(t, "ad1a160", 5) })
	t.Run(testenv.Level4Commit, func(t *testing.T) { rollingUpgrade(t, testenv.Level4Commit, 4) })
}

func rollingUpgrade(t *testing.T, release string, older uint32) {
	next := statemachine.New(statemachine.DefaultLimits()).MaxLevel()
	upgraded := map[int]bool{}
	c := start(t, selftest.Options{
		Bin: testenv.Release(t, release), YAML: patient,
		Wrap: func(node int, argv []string) []string {
			if upgraded[node] {
				argv[0] = binary
			}
			return argv
		},
	})
	levels := func(want uint32) {
		t.Helper()
		until(t, fmt.Sprintf("level %d on all nodes", want), func() (bool, error) {
			for _, n := range c.Nodes {
				if s, err := n.Status(t.Context()); err != nil || s.Level != want {
					return false, err
				}
			}
			return true, nil
		})
	}
	torment(t, c, func(w *selftest.Workload) {
		levels(older)
		do(t, c.Nodes[0], "HSET", "old-hash", "f", "v")
		restart := func(i int, upgrade bool) {
			n := c.Nodes[i]
			n.Terminate()
			if code, err := n.Wait(deadline(t)); err != nil || code != 0 {
				t.Fatalf("%s ended with %d, %v", n.Name, code, err)
			}
			upgraded[i+1] = upgrade
			startOne(t, c, n)
			progress(t, w)
		}
		for i, n := range c.Nodes {
			restart(i, true)
			if i < len(c.Nodes)-1 {
				// Were it up to the newer binaries, one that leads would raise it now.
				leads(t, c, n)
				s, err := n.Status(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				until(t, "some looks at the levels", func() (bool, error) {
					now, err := n.Status(t.Context())
					return now.UptimeSeconds > s.UptimeSeconds+1, err
				})
				levels(older)
				if err := putInDatabase(t, n); older < statemachine.DatabaseLevel && !contains(err, "upgrade all nodes") {
					t.Errorf("write to database 1 while old nodes run: %v", err)
				}
				for _, state := range newState {
					if state.level <= older {
						continue
					}
					until(t, state.write[0]+" to be refused while old nodes run", func() (bool, error) {
						outcome, text := write(t, n, state.write...)
						if outcome == selftest.OK {
							t.Fatalf("%s ran", state.write[0])
						}
						return strings.Contains(text, "upgrade all nodes"), errors.New(text)
					})
				}
				do(t, n, "RAFT", "SNAPSHOT")
				restart(i, false)
				restart(i, true)
			}
		}
		levels(next)
		if err := putInDatabase(t, c.Nodes[0]); err != nil {
			t.Errorf("write to database 1 after the upgrade: %v", err)
		}
		progress(t, w) // the entry lies below what the disks know to be committed
	})
	n := c.Nodes[0]
	for _, state := range newState {
		do(t, n, state.write...)
	}
	n.Kill()
	upgraded[1] = false
	ends(t, n, 65, "start the newer binary again")
	upgraded[1] = true
	startOne(t, c, n)
	levels(next)
	sameState(t, c)

	do(t, n, "RAFT", "SNAPSHOT")
	n.Kill()
	startOne(t, c, n)
	sameState(t, c)
	for _, state := range newState {
		if got := do(t, n, state.read...); got != state.want {
			t.Errorf("%q returned %q, want %q", state.read, got, state.want)
		}
	}
}

// newState lists the kinds of state that the releases lack, apart from databases.
var newState = []struct {
	level       uint32
	write, read []string
	want        string
}{
	{6, strings.Fields("HSETEX new-hash FIELDS 1 f v"), []string{"HGET", "new-hash", "f"}, "v"},
	{5, []string{"PFADD", "hll", "a", "b"}, []string{"PFCOUNT", "hll"}, "2"},
	{
		5, strings.Fields("HEXPIREAT old-hash 9000000000 FIELDS 1 f"),
		[]string{"EVAL", "return redis.call('HTTL', KEYS[1], 'FIELDS', 1, 'f')[1] > 0", "1", "old-hash"}, "1",
	},
	{
		5, []string{"FUNCTION", "LOAD", "REPLACE", "#!lua name=lib\nredis.register_function('seven', function() return 7 end)"},
		[]string{"FCALL", "seven", "0"}, "7",
	},
	{
		5, []string{"RESTORE", "restored", "0", string((&rdb.Value{Kind: rdb.List, Elements: [][]byte{[]byte("x")}}).Payload()), "REPLACE"},
		[]string{"LINDEX", "restored", "0"}, "x",
	},
}

// putInDatabase writes a key to database 1 through a node.
func putInDatabase(t *testing.T, n *selftest.Node) error {
	t.Helper()
	kv, err := client.New(client.Config{Endpoints: []string{n.Client}, DB: 1})
	if err != nil {
		t.Fatal(err)
	}
	defer kv.Close()
	return kv.Put(deadline(t), "k", []byte("v"))
}
