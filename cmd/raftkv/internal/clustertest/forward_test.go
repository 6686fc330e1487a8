package clustertest

import (
	"bufio"
	"fmt"
	"io"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/selftest"
)

func TestFollowerRefusesNoPartOfAPipeline(t *testing.T) {
	run(t, 3, "redis: {pipeline: 20000}\n", func(t *testing.T, c *cluster) {
		conn := c.follower().dial()
		c.must(conn.SetDeadline(time.Now().Add(waitLimit)))
		replies := bufio.NewReader(conn)
		for _, load := range []struct{ commands, valueBytes int }{{40_000, 1}, {600, 100_000}} {
			set := string(resp.AppendRequest(nil, "SET", "k", strings.Repeat("v", load.valueBytes)))
			// Ends with the connection. A failed write shows as missing replies.
			go io.WriteString(conn, strings.Repeat(set, load.commands))
			for i := range load.commands {
				if line, err := replies.ReadString('\n'); line != "+OK\r\n" {
					t.Fatalf("command %d of %+v: %q, %v", i, load, line, err)
				}
			}
		}
	})
}

func TestRequestsFitTheSmallestFrame(t *testing.T) {
	run(t, 3, "", func(t *testing.T, c *cluster) {
		for _, n := range c.nodes[1:] {
			n.kill()
			n.start("peer.frame_bytes=2MiB", "limits.command_bytes=1MiB", "limits.value_bytes=512KiB")
			c.ready()
		}
		if _, err := c.nodes[0].try("SET", "k", strings.Repeat("x", 3<<20)); err == nil || !strings.Contains(err.Error(), "above the limit") {
			t.Errorf("a value that the other nodes cannot receive: %v", err)
		}
		c.nodes[0].do("SET", "k", strings.Repeat("x", 1<<20))
		c.sameState()
	})
}

// CS-03: one request of a session is sent to all nodes at once. It takes effect once, and each node replies with its result.
func TestOneRequestAtAllNodesAtOnce(t *testing.T) {
	run(t, 3, "", func(t *testing.T, c *cluster) {
		session, want := c.nodes[0].do("SESSION", "OPEN"), ""
		var conns []*selftest.Conn // a dial takes virtual time
		for _, n := range c.nodes {
			conns = append(conns, selftest.NewConn(n.dial()))
		}
		for seq := 1; seq <= 100; seq++ {
			token := fmt.Sprintf("<%d>", seq)
			want += token
			var all sync.WaitGroup
			for i, n := range c.nodes {
				all.Go(func() {
					if v, _, err := conns[i].Do(waitLimit, "ONCE", session, strconv.Itoa(seq), "APPEND", "k", token); err != nil || v.Int != int64(len(want)) {
						t.Errorf("request %d at %s: %d, %v; want %d", seq, n.name, v.Int, err, len(want))
					}
				})
			}
			all.Wait()
		}
		if got := c.leader().do("GET", "k"); got != want {
			t.Errorf("the key holds %s", got)
		}
		c.sameState()
	})
}

// PC-01: a follower dies and returns. The clients of the other nodes see no error.
func TestDeadFollowerIsNotNoticed(t *testing.T) {
	run(t, 3, "", func(t *testing.T, c *cluster) {
		victim := c.leader() // so that its log shows a term that it must remember
		victim.do("RAFT", "TRANSFER", c.follower().name)
		c.ready()
		c.underLoadAt(c.others(victim), func(w *selftest.Workload) {
			c.withoutElection("a follower restarts", func() {
				for range 3 {
					victim.kill()
					c.progress(w)
					victim.start()
					c.ready()
					c.progress(w)
				}
			})
			if n := w.Failed(); n > 0 {
				t.Errorf("%d requests failed", n)
			}
		})
	})
}
