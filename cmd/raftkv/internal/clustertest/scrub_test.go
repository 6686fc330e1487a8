package clustertest

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/raftkv/raftkv/internal/testenv"
	"github.com/raftkv/raftkv/selftest"
)

// slowTicks makes minutes of virtual time cheap.
const slowTicks = "raft: {tick: 100ms, election_ticks: 10, heartbeat_ticks: 2}\n"

func (n *node) files(pattern string) []string {
	paths, err := filepath.Glob(filepath.Join(n.dataDir(), pattern))
	n.c.must(err)
	return paths
}

// overwrite destroys 64 KiB in the middle of a file, or less of a small one.
func (c *cluster) overwrite(path string) {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	c.must(err)
	defer f.Close()
	info, err := f.Stat()
	c.must(err)
	_, err = f.WriteAt(bytes.Repeat([]byte{0xa5}, int(min(64<<10, info.Size()/4))), info.Size()/2)
	c.must(err)
}

// sealSegment writes enough to seal a segment, and returns for each node a file that only later entries follow.
func (c *cluster) sealSegment(prefix string) map[*node]string {
	c.leader().fill(prefix, 18, 1<<20)
	sealed := map[*node]string{}
	for _, n := range c.nodes {
		c.caughtUp(n)
		for _, path := range n.files("log/log-*.db") {
			b, err := os.ReadFile(path)
			c.must(err)
			if bytes.Contains(b, []byte(prefix+"3")) && !bytes.Contains(b, []byte(prefix+"17")) {
				sealed[n] = path
			}
		}
		if sealed[n] == "" {
			c.t.Fatalf("%s has no sealed segment", n.name)
		}
	}
	return sealed
}

// repaired waits until a node has found so many damaged files since its start, and has repaired them.
func (n *node) repaired(files float64, within time.Duration) {
	n.c.t.Helper()
	for end := time.Now().Add(within); n.metric("raftkv_damaged_files_total") < files; time.Sleep(time.Second) {
		if reached(end) {
			n.c.t.Fatalf("%s did not find %v damaged files within %v", n.name, files, within)
		}
	}
	n.c.until(n.name+" to repair its files", func() bool { time.Sleep(time.Second); return n.metric("raftkv_unrepaired_files") == 0 })
	if got := n.metric("raftkv_damaged_files_total"); got != files {
		n.c.t.Errorf("%s counts %v damaged files, want %v", n.name, got, files)
	}
}

// restartAll crashes all nodes and starts them. None may need a peer, or find damage.
func (c *cluster) restartAll() {
	c.t.Helper()
	for _, n := range c.nodes {
		n.kill()
	}
	for _, n := range c.nodes {
		n.start()
	}
	c.ready()
	for _, n := range c.nodes {
		if n.metric("raftkv_damaged_files_total")+n.metric("raftkv_fetches_total") > 0 {
			c.t.Errorf("the files of %s were not sound", n.name)
		}
	}
}

func TestDamagedFilesAreRepairedUnderLoad(t *testing.T) {
	testenv.NotShort(t)
	run(t, 3, slowTicks, func(t *testing.T, c *cluster) {
		for _, n := range c.nodes {
			n.do("RAFT", "SNAPSHOT")
		}
		snapshotOf := func(n *node) string { return n.files("snapshots/*.snap")[0] }
		sealed, first := c.sealSegment("first"), c.follower()
		w := c.workload(c.nodes)
		w.Pause = 250 * time.Millisecond
		c.underWorkload(w, func(*selftest.Workload) {
			c.overwrite(sealed[first])
			c.overwrite(snapshotOf(first))
			first.repaired(2, 2*time.Minute)
			if aside := first.files("log/*.damaged"); len(aside) != 1 {
				t.Errorf("set aside: %q", aside)
			}

			sealed = c.sealSegment("second")
			for _, n := range c.nodes {
				c.must(os.Remove(sealed[n]))
				c.must(os.RemoveAll(filepath.Join(n.dataDir(), "snapshots")))
			}
			for _, n := range c.others(first) {
				n.repaired(2, time.Minute)
			}
			first.repaired(4, time.Minute)
			c.restartAll()
		})
		for i := range 18 {
			for _, prefix := range []string{"first", "second"} {
				if got := first.do("STRLEN", fmt.Sprint(prefix, i)); got != fmt.Sprint(1<<20) {
					t.Errorf("%s%d has %s bytes", prefix, i, got)
				}
			}
		}
	})
}

func TestIdleNodeRewritesItsSnapshot(t *testing.T) {
	run(t, 1, slowTicks+"service: {verify_interval: 0s}\n", func(t *testing.T, c *cluster) {
		n := c.nodes[0]
		n.fill("key", 100, 100)
		n.do("RAFT", "SNAPSHOT")
		file := n.files("snapshots/*")[0]
		c.overwrite(file)
		n.repaired(1, 2*time.Minute)
		if now := n.files("snapshots/*"); len(now) != 1 || now[0] != file {
			t.Errorf("%q replaces %s", now, file)
		}

		// A repair that fails is reported, and retried.
		blocker := filepath.Join(file+".tmp", "blocker")
		c.must(os.MkdirAll(blocker, 0o700))
		c.must(os.Remove(file))
		c.until("a warning", func() bool { _, body := n.get("/status"); return strings.Contains(body, "cannot be repaired yet") })
		c.must(os.RemoveAll(filepath.Dir(blocker)))
		n.repaired(2, 0)
		c.restartAll()
		if got := n.do("DBSIZE"); got != "100" {
			t.Errorf("%s keys", got)
		}
	})
}

func TestSnapshotThatAPeerRejectsIsRepaired(t *testing.T) {
	run(t, 3, "snapshot: {keep_entries: 0}\n", func(t *testing.T, c *cluster) {
		leader, away := c.leader(), c.follower()
		away.kill()
		for range 100 { // the log becomes larger than a snapshot, so it is not kept for the follower
			leader.fill("key", 3, 10_000)
		}
		time.Sleep(2 * time.Second)
		leader.do("RAFT", "SNAPSHOT")
		c.overwrite(leader.files("snapshots/*.snap")[0])
		away.start()
		c.caughtUp(away)
		leader.repaired(1, 0)
		if away.metric("raftkv_fetch_errors_total") == 0 || leader.metric("raftkv_scrub_passes_total") > 0 {
			t.Error("the repair was not caused by a rejected snapshot")
		}
		c.sameState()
	})
}

func TestCompactionIsNoDamage(t *testing.T) {
	run(t, 1, slowTicks+"snapshot: {log_bytes: 8MiB}\n", func(t *testing.T, c *cluster) {
		n := c.nodes[0]
		time.Sleep(59 * time.Second)
		for n.metric("raftkv_scrub_passes_total") == 0 || n.metric("raftkv_snapshots_total") < 4 {
			n.fill("key", 4, 1<<20)
			time.Sleep(100 * time.Millisecond)
		}
		time.Sleep(10 * time.Second)
		n.repaired(0, 0)
	})
}

func TestNodeStartsWithDamageThatItsSnapshotCovers(t *testing.T) {
	run(t, 1, "", func(t *testing.T, c *cluster) {
		n := c.nodes[0]
		sealed := c.sealSegment("key")
		n.do("RAFT", "SNAPSHOT")
		n.do("SET", "later", "1")
		n.kill()
		n.wait()
		c.overwrite(sealed[n])
		n.start()
		c.ready()
		n.repaired(1, 0)
		c.restartAll()
		if got := n.do("DBSIZE"); got != "19" {
			t.Errorf("%s keys", got)
		}
	})
}
