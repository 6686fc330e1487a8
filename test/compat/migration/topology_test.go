package migration

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/raftkv/raftkv/internal/testenv"
)

// join adds a node without slots to the Redis Cluster of s, and returns once both know each other.
func (s *server) join() *server {
	_, host, bus := freeAddr(s.t)
	node := startRedis(s.t, s.version, s.t.TempDir(), "--cluster-enabled", "yes", "--cluster-port", bus, "--cluster-announce-ip", host)
	_, port, _ := net.SplitHostPort(node.addr)
	s.must("CLUSTER", "MEET", host, port, bus)
	testenv.Eventually(s.t, "the new node", func() bool {
		return strings.Contains(node.must("CLUSTER", "INFO").Text(), "cluster_state:ok") && strings.Contains(s.must("CLUSTER", "NODES").Text(), node.id())
	})
	return node
}

func (s *server) id() string { return s.must("CLUSTER", "MYID").Text() }

// The streams that are followed show only a deletion.
func TestSlotThatMovesToANewShardStopsTheMigration(t *testing.T) {
	emptyCluster(t)
	from := startRedisCluster(t, "redis-7.0", 1)[0]
	to := from.join()
	from.must("SET", "a", "v")
	from.must("SET", "b", "v")
	m := startMigration(t, from).await("verified and in sync")
	m.pause() // it never sees the slot open
	slot := from.must("CLUSTER", "KEYSLOT", "b").Text()
	host, port, _ := net.SplitHostPort(to.addr)
	to.must("CLUSTER", "SETSLOT", slot, "IMPORTING", from.id())
	from.must("CLUSTER", "SETSLOT", slot, "MIGRATING", to.id())
	from.must("MIGRATE", host, port, "b", "0", "30000")
	to.must("CLUSTER", "SETSLOT", slot, "NODE", to.id())
	from.must("CLUSTER", "SETSLOT", slot, "NODE", to.id())
	m.Process.Signal(syscall.SIGCONT)
	m.fails("are moving or have moved")
	raftkv(t, 0, "verified 2 keys", "migrate", from.addr, "--finish", "--replace")
}

// The primary is also the only node whose address was given.
func TestPrimaryThatHangsDoesNotDelayTheSwitch(t *testing.T) {
	node := emptyCluster(t)
	primary := startRedisCluster(t, "redis-7.0", 1)[0]
	replica := primary.join()
	replica.must("CLUSTER", "REPLICATE", primary.id())
	testenv.Eventually(t, "the replica to be listed", func() bool {
		primary.must("SET", "k", "old")
		return primary.must("WAIT", "1", "100").Int == 1 && len(primary.must("CLUSTER", "SLOTS").Array[0].Array) == 4
	})
	m := startMigration(t, primary).await("verified and in sync")
	primary.process.Signal(syscall.SIGSTOP)
	replica.must("CLUSTER", "FAILOVER", "TAKEOVER")
	testenv.Eventually(t, "the failover", func() bool { return replica.Do("SET", "k", "new").Text() == "OK" })
	m.await("a failover has changed the primary").finish() // rather than a timeout
	sameReply(t, replica, node, "GET", "k")
}

func TestSentinelThatHangsDoesNotDelayTheSwitch(t *testing.T) {
	emptyCluster(t)
	redis := startRedis(t, "redis-7.0", t.TempDir())
	redis.must("SET", "k", "v")
	var sentinels []*server
	for range 2 {
		addr, host, port := freeAddr(t)
		config := filepath.Join(t.TempDir(), "sentinel.conf")
		text := fmt.Sprintf("bind %s\nport %s\nsentinel announce-ip %[1]s\nsentinel monitor shop %[3]s 2\n", host, port, strings.Replace(redis.addr, ":", " ", 1))
		if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		cmd := exec.Command(serverPath(t, "redis-7.0"), config, "--sentinel")
		background(t, cmd)
		s := awaitServer(t, addr)
		s.process, sentinels = cmd.Process, append(sentinels, s)
	}
	testenv.Eventually(t, "the Sentinels to meet", func() bool { return len(sentinels[0].must("SENTINEL", "SENTINELS", "shop").Array) > 0 })
	m := startMigration(t, sentinels[0], "--master-name", "shop").await("verified and in sync")
	sentinels[0].process.Signal(syscall.SIGSTOP)
	m.finish()
	requireEqual(t, redis)
}
