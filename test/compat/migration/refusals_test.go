package migration

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/internal/testenv"
)

func TestAOFIsRefusedWithCommandsThatConvertIt(t *testing.T) {
	for version, paths := range map[string][]string{
		"redis-6.2": {"my.aof"},
		"redis-7.0": {"appendonlydir/my.aof.2.base.rdb", "appendonlydir/my.aof.2.incr.aof", "appendonlydir/my.aof.manifest", "appendonlydir", "."},
	} {
		node, redis := emptyCluster(t), startRedis(t, version, t.TempDir(), "--appendonly", "yes", "--appendfilename", "my.aof",
			"--appendfsync", "always") // otherwise Redis delays writes to the file while the disk is busy
		redis.must("SET", "balance", "100")
		if version == "redis-6.2" { // before a rewrite the file has only commands
			raftkv(t, 1, "append-only file", "load", filepath.Join(redis.dir, paths[0]))
		}
		redis.must("BGREWRITEAOF")
		testenv.Eventually(t, "the rewrite", func() bool { return redis.info("aof_rewrite_in_progress")+redis.info("aof_rewrite_scheduled") == 0 })
		redis.must("SET", "balance", "0")
		work := t.TempDir()
		for _, path := range paths {
			raftkv(t, 1, "append-only file", "load", filepath.Join(redis.dir, path))
		}
		base := filepath.Join(redis.dir, paths[0])
		renamed := filepath.Join(work, "renamed.rdb")
		if err := os.Link(base, renamed); err != nil {
			t.Fatal(err)
		}
		raftkv(t, 1, "append-only file", "load", renamed)

		out, _ := tool(t.Context(), "load", base).CombinedOutput()
		_, commands, _ := strings.Cut(string(out), "that wrote it:\n")
		commands = strings.NewReplacer("redis-server", serverPath(t, version), "raftkv load", binary+" load --timeout 1m --endpoints "+node.addr).Replace(commands)
		shell := exec.CommandContext(t.Context(), "timeout", "60", "sh", "-ec", commands)
		shell.Dir = work
		if out, err := shell.CombinedOutput(); err != nil || node.must("GET", "balance").Text() != "0" {
			t.Errorf("%s: %v after\n%s\n%s", version, err, commands, out)
		}
	}
}

func TestReplicaWithoutItsPrimaryIsRefused(t *testing.T) {
	emptyCluster(t)
	primary := startRedis(t, "redis-7.0", t.TempDir())
	host, port, _ := net.SplitHostPort(primary.addr)
	replica := startRedis(t, "redis-7.0", t.TempDir(), "--replicaof", host, port)
	primary.must("SET", "balance", "old")
	primary.must("WAIT", "1", "0")
	m := startMigration(t, replica, "--scan").await("press Enter")
	primary.process.Kill()
	testenv.Eventually(t, "the link to fail", func() bool {
		return strings.Contains(replica.must("INFO", "replication").Text(), "master_link_status:down")
	})
	fmt.Fprintln(m.stdin)
	m.await("link to its primary is down").kill()
	raftkv(t, 1, "link to its primary is down", "migrate", replica.addr, "--scan", "--finish")
	raftkv(t, 1, "link to its primary is down", "migrate", replica.addr, "--finish")
}

func TestDeletionsOfClientsDelayTheSwitch(t *testing.T) {
	for _, command := range []string{"DEL key:%d", "HDEL hash %d"} {
		emptyCluster(t)
		redis := startRedis(t, "redis-7.0", t.TempDir())
		redis.must("DEBUG", "POPULATE", "3000")
		redis.must("EVAL", "for i = 0, 3000 do redis.call('HSET', 'hash', i, i) end", "0")
		m := startMigration(t, redis).await("verified and in sync")
		deleter, i := dial(t, redis.addr), 0
		step := func() {
			deleter.Do(strings.Fields(fmt.Sprintf(command, i))...)
			deleter.Do("WAIT", "9", "20") // paces the deletions
			i++
		}
		step() // the source is not quiet when Enter comes
		stop := keepDoing(t, step)
		fmt.Fprintln(m.stdin)
		m.await("still receives writes")
		stop()
		m.finish()
		requireEqual(t, redis)
	}
}

// expirePromptly reads all keys until the test ends. By itself Redis only samples them,
// and can go for seconds without finding an expired one.
func (s *server) expirePromptly() {
	reader := dial(s.t, s.addr)
	keepDoing(s.t, func() {
		reader.Do("SCAN", "0", "COUNT", "100000")
		reader.Do("WAIT", "9", "100") // paces the reads
	})
}

func TestExpiryDoesNotDelayTheSwitch(t *testing.T) {
	emptyCluster(t)
	redis := startRedis(t, "redis-7.4", t.TempDir())
	// Something expires every 100 ms for five minutes, longer than raftkv waits for the command.
	redis.must("EVAL", `for i = 1, 3000 do
		redis.call('SET', i, i, 'PX', 100*i)
		redis.call('HSET', 'h' .. i, 'goes', i, 'stays', i)
		redis.call('HPEXPIRE', 'h' .. i, 100*i, 'FIELDS', 1, 'goes')
	end`, "0")
	redis.expirePromptly()
	raftkv(t, 0, "switch your applications", "migrate", redis.addr, "--finish")
	if redis.info("expired_keys") == 0 {
		t.Error("nothing expired")
	}
}

func TestExpiryOfSkippedKeysDoesNotDelayTheSwitch(t *testing.T) {
	emptyCluster(t)
	redis := startRedis(t, "redis-8.8", t.TempDir())
	redis.must("EVAL", `for i = 1, 3000 do
		redis.call('VADD', i, 'VALUES', 2, 1, 2, 'element')
		redis.call('PEXPIRE', i, 100*i)
	end`, "0")
	redis.expirePromptly()
	m := startMigration(t, redis, "--skip-unsupported", "--finish")
	testenv.Eventually(t, "the switch", func() bool {
		out := m.output()
		if strings.Contains(out, "still receives writes") {
			t.Fatal("an expiry was taken for a write")
		}
		return strings.Contains(out, "switch your applications")
	})
	if redis.info("expired_keys") == 0 {
		t.Error("nothing expired")
	}
}

// The key that changes is equal again whenever it is compared.
func TestScanModeNoticesWrites(t *testing.T) {
	emptyCluster(t)
	redis := startRedis(t, "redis-7.0", t.TempDir())
	keepDoing(t, func() {
		redis.Do("EVAL", "redis.call('SET', 'k', 'v') redis.call('DEL', 'k')", "0")
		redis.Do("WAIT", "9", "10")
	})
	startMigration(t, redis, "--scan", "--finish").await("still receives writes")
}

func TestLibrariesAreLoadedBeforeAnythingIsDeleted(t *testing.T) {
	node, redis := emptyCluster(t), startRedis(t, "redis-7.0", t.TempDir())
	node.must("SET", "precious", "v")
	// Redis limits the time that loading takes, and the cluster the steps.
	redis.must("FUNCTION", "LOAD", strings.Replace(library, "\n", "\nfor i = 1, 1100000 do end\n", 1))
	raftkv(t, 1, "name=lib", "migrate", redis.addr, "--replace", "--dry-run")
	raftkv(t, 1, "name=lib", "migrate", redis.addr, "--replace", "--finish")
	if node.must("EXISTS", "precious").Int != 1 {
		t.Error("the cluster was emptied")
	}

	redis.must("FUNCTION", "LOAD", "REPLACE", library)
	redis.save()
	node.must("FUNCTION", "LOAD", strings.Replace(library, "name=lib", "name=other", 1))
	raftkv(t, 1, `exists in library "other"`, "load", filepath.Join(redis.dir, "dump.rdb"), "--dry-run")
}
