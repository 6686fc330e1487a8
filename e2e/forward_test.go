//go:build linux

package e2e

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/raftkv/raftkv/internal/testenv"
	"github.com/raftkv/raftkv/selftest"
)

// A binary of level 4 commits forwarded writes without tags, so their absence must not cause a retry. The workload
// counts every token that it appends.
func TestMixedClusterAppliesNothingTwice(t *testing.T) {
	parallel(t)
	released := testenv.Release(t, testenv.Level4Commit)
	c := start(t, selftest.Options{Wrap: func(node int, argv []string) []string {
		if node == 1 {
			argv[0] = released
		}
		return argv
	}})
	torment(t, c, func(w *selftest.Workload) {
		for _, i := range []int{0, 1, 0, 2, 0} {
			n := c.Nodes[i]
			leads(t, c, n)
			progress(t, w)
			n.Kill()
			progress(t, w)
			startOne(t, c, n)
		}
	})
}

func TestFollowerRefusesNoPartOfAPipeline(t *testing.T) {
	parallel(t)
	c := start(t, selftest.Options{YAML: fixedLeader + patient, Env: []string{"RAFTKV_REDIS_PIPELINE=20000"}})
	conn, err := net.Dial("tcp", follower(t, c).Client)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(2 * time.Minute))
	replies := bufio.NewReader(conn)
	for _, load := range []struct{ commands, valueBytes int }{{40_000, 1}, {600, 100_000}} {
		set := fmt.Sprintf("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$%d\r\n%s\r\n", load.valueBytes, strings.Repeat("v", load.valueBytes))
		// Ends with the connection. A failed write shows as missing replies.
		go io.WriteString(conn, strings.Repeat(set, load.commands))
		for i := range load.commands {
			if line, err := replies.ReadString('\n'); line != "+OK\r\n" {
				t.Fatalf("command %d of %+v: %q, %v", i, load, line, err)
			}
		}
	}
}
