package clustertest

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/raftkv/raftkv/client"
	"github.com/raftkv/raftkv/cmd/raftkv/internal/daemon"
	"github.com/raftkv/raftkv/internal/exit"
	"github.com/raftkv/raftkv/internal/sys"
	"github.com/raftkv/raftkv/internal/testenv"
)

// stop ends the daemon and waits for it.
func (n *node) stop() {
	n.kill()
	n.wait()
}

// clientOf returns a Go client with these nodes as its endpoints.
func (c *cluster) clientOf(nodes ...*node) *client.Client {
	cfg := client.Config{Dial: func(ctx context.Context, addr string) (net.Conn, error) { return c.clients.Dial(ctx, addr) }}
	for _, n := range nodes {
		cfg.Endpoints = append(cfg.Endpoints, n.clientAddr())
	}
	cl, err := client.New(cfg)
	c.must(err)
	c.t.Cleanup(func() { cl.Close() })
	return cl
}

// reinstall wipes the first node, runs it once as a cluster of its own, and returns the ID of that cluster.
func (c *cluster) reinstall(settings ...string) (cluster string) {
	n, voters := c.nodes[0], c.voters
	n.stop()
	c.must(os.RemoveAll(n.dataDir()))
	c.voters = 1
	n.start(settings...)
	c.until("the single node", func() bool { return n.status().Ready })
	n.do("SET", "stray", "1")
	cluster = n.do("RAFT", "ID")
	n.stop()
	c.voters = voters
	return cluster
}

func wantAll(t *testing.T, what, got string, want ...string) {
	t.Helper()
	for _, w := range want {
		if !strings.Contains(got, w) {
			t.Errorf("%s lacks %q: %s", what, w, got)
		}
	}
}

func (n *node) wantRefusal(texts ...string) {
	n.c.t.Helper()
	n.awaitAdvice("refuses clients")
	for _, command := range [][]string{{"GET", "stray"}, {"SET", "k", "lost"}, {"PING"}, {"ROLE"}, {"SUBSCRIBE", "c"}, {"RAFT", "ID"}} {
		n.c.until("the client port", func() bool { code, _ := n.get("/status"); return code == http.StatusOK })
		_, err := n.try(command...)
		if err == nil {
			n.c.t.Fatalf("%s serves %q", n.name, command)
		}
		wantAll(n.c.t, "the refusal", err.Error(), append(texts, "CLUSTERDOWN")...)
	}
	if code, body := n.get("/v1/kv/stray"); code != http.StatusServiceUnavailable {
		n.c.t.Errorf("HTTP answers %d %s", code, body)
	}
}

func TestSingleNodeAtAMembersAddressRefusesClients(t *testing.T) {
	run(t, 3, "", func(t *testing.T, c *cluster) {
		n1, n2, n3 := c.nodes[0], c.nodes[1], c.nodes[2]
		n2.do("MSET", "k", "v", "l", "w")
		genuine, stray := n2.do("RAFT", "ID"), c.reinstall()
		n1.start("cluster.auto_join=true")
		n1.wantRefusal(genuine, stray, "2 keys")
		if n1.metric("raftkv_is_leader") != 0 || n1.metric("raftkv_ready") != 0 {
			t.Error("the metrics show a ready leader")
		}

		all := c.clientOf(n1, n2, n3)
		if v, err := all.Get(t.Context(), "k"); string(v) != "v" {
			t.Errorf("a client that tries n1 first reads %q, %v", v, err)
		}
		c.until("n2 to report the conflict", func() bool { _, body := n2.get("/status"); return strings.Contains(body, stray) })
		c.awaitVerdict("degraded: n1 is running as cluster " + stray)
		rows, err := all.Status(t.Context())
		c.must(err)
		if len(rows) != 3 || rows[0].Role != "" || rows[1].Cluster != genuine {
			t.Fatalf("status: %+v", rows)
		}
		wantAll(t, "the row of n1", rows[0].Error, genuine, stray, "1 key)")
		for _, n := range c.nodes {
			if _, body := n.get("/status"); strings.Contains(body, "empty") {
				t.Errorf("%s advises to delete data: %s", n.name, body)
			}
		}
		b, err := c.clientOf(n1).Backup(t.Context(), client.BackupOptions{})
		c.must(err)
		_, err = io.Copy(io.Discard, b)
		c.must(err)
		b.Close()

		// The refusal outlasts the other nodes and a restart, and ends with an edit of cluster.voters.
		for _, n := range c.nodes {
			n.stop()
		}
		n1.start()
		time.Sleep(5 * time.Second)
		n1.wantRefusal(genuine, stray)
		if _, err := all.Backup(t.Context(), client.BackupOptions{}); err == nil {
			t.Error("n1 made a backup in place of the cluster")
		}
		c.voters = 1
		_, _, err = n1.process.Load().control.Apply(n1.config())
		c.must(err)
		c.ready()
		if got := n1.do("GET", "stray"); got != "1" {
			t.Errorf("GET answered %q", got)
		}
	})
}

// After a power cut the single node may start before the cluster.
func TestRefusalBeginsWhenTheClusterReturns(t *testing.T) {
	run(t, 3, "", func(t *testing.T, c *cluster) {
		n1 := c.nodes[0]
		c.reinstall()
		for _, n := range c.others() {
			n.stop()
		}
		n1.start()
		c.ready()
		subscriber := n1.dial()
		_, err := io.WriteString(subscriber, "SUBSCRIBE c\r\n")
		c.must(err)
		c.nodes[1].start()
		c.nodes[2].start()
		c.must(subscriber.SetReadDeadline(time.Now().Add(waitLimit)))
		if _, err := io.ReadAll(subscriber); os.IsTimeout(err) {
			t.Error("the subscriber is still connected")
		}
		n1.wantRefusal()
	})
}

func TestGuardBelongsToOneCluster(t *testing.T) {
	run(t, 1, "", func(t *testing.T, c *cluster) {
		n := c.nodes[0]
		file := n.dataDir() + ".guard"
		guard := "node.guard_file=" + file
		first := n.do("RAFT", "ID")
		n.stop()
		c.must(os.Rename(n.dataDir(), n.dataDir()+".first"))
		second := c.reinstall(guard)
		swap := func(in, out string) {
			c.must(os.Rename(n.dataDir(), n.dataDir()+out))
			c.must(os.Rename(n.dataDir()+in, n.dataDir()))
		}
		wantRefused := func() {
			t.Helper()
			n.start(guard)
			n.expectExit()
			time.Sleep(waitLimit)
			if code := n.wait(); code != exit.Disk {
				t.Fatalf("exit status %d, want %d", code, exit.Disk)
			}
			wantAll(t, "the error", n.process.Load().err.Error(), first, second)
		}
		swap(".first", ".second")
		wantRefused()
		wantRefused() // the guard was not overwritten

		c.must(daemon.MarkRecovered(n.dataDir()))
		n.start(guard)
		c.ready()
		n.stop()
		swap(".second", ".first")
		wantRefused()

		n.start(guard)
		time.Sleep(5 * time.Second)
		c.must(os.Remove(file))
		c.ready()
		if got := n.do("RAFT", "ID"); got != second {
			t.Errorf("cluster %s, want %s", got, second)
		}
	})
}

// The directory is a link, whose target is on another file system or on that of the guard.
func TestNodeNeverJoinsWithoutItsVolume(t *testing.T) {
	home := t.TempDir()
	run(t, 3, "", func(t *testing.T, c *cluster) {
		needTwoFileSystems(t, home, c.dir)
		for _, n := range c.nodes {
			_, _, err := n.process.Load().control.Apply(n.config("cluster.auto_join=true"))
			c.must(err)
		}
		n, link := c.follower(), home+"/data"
		id := n.status().ID
		settings := []string{"cluster.auto_join=true", "node.guard_file=" + home + "/guard", "node.data_dir=" + link}
		mount := func(target string) {
			c.must(os.MkdirAll(target, 0o700))
			c.must(os.RemoveAll(link))
			c.must(os.Symlink(target, link))
		}
		n.stop()
		mount(n.dataDir())
		n.start(settings...)
		c.ready()
		n.stop()

		c.must(os.CopyFS(home+"/stale", os.DirFS(n.dataDir())))
		for _, below := range []string{"/empty", "/stale"} {
			mount(home + below)
			n.start(settings...)
			n.expectExit()
			time.Sleep(waitLimit)
			if code := n.wait(); code != exit.Disk {
				t.Fatalf("on %s: exit status %d, want %d", below, code, exit.Disk)
			}
			wantAll(t, "the error", n.process.Load().err.Error(), "is not mounted")
		}
		n.start(settings...)
		c.awaitVerdict("degraded: " + n.name + " is waiting for the disk of node.data_dir: its volume is not mounted")
		mount(n.dataDir())
		c.ready()
		if got := n.status().ID; got != id {
			t.Errorf("it came back as %s, not %s", got, id)
		}

		n.stop()
		mount(n.dataDir() + ".new") // an empty volume
		n.start(settings...)
		time.Sleep(2 * waitLimit)
		c.until("the replacement to vote", func() bool { code, _ := n.get("/readyz?voter"); return code == http.StatusOK })
	})
}

func needTwoFileSystems(t *testing.T, a, b string) {
	t.Helper()
	first, err1 := sys.MountPoint(a)
	second, err2 := sys.MountPoint(b)
	if err := errors.Join(err1, err2); err != nil {
		t.Fatal(err)
	}
	if first == second {
		testenv.Unavailable(t, "needs two file systems")
	}
}
