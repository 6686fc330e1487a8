package migration

import (
	"fmt"
	"net"
	"strings"
	"syscall"
	"testing"

	"github.com/raftkv/raftkv/internal/testenv"
)

// A replica passes on its primary's stream, which does not begin with SELECT.
func TestMigrationFromAReplica(t *testing.T) {
	emptyCluster(t)
	primary := startRedis(t, "redis-7.0", t.TempDir())
	host, port, _ := net.SplitHostPort(primary.addr)
	replica := startRedis(t, "redis-7.0", t.TempDir(), "--replicaof", host, port)
	primary.must("SELECT", "1")
	set := func(key string) {
		primary.must("SET", key, "v")
		primary.must("WAIT", "1", "0")
	}
	set("in the snapshot")
	set("in the stream")
	m := startMigration(t, replica).await("verified and in sync")
	set("after verification")
	m.finish()
	requireEqual(t, primary)
}

func TestCommandAboveALimitDoesNotStopTheMigration(t *testing.T) {
	emptyCluster(t)
	redis := startRedis(t, "redis-7.0", t.TempDir())
	m := startMigration(t, redis).await("verified and in sync")
	redis.must("EVAL", "redis.call('INCR', 'n') redis.call('SETRANGE', 'large', 40000000, 'x') redis.call('DEL', 'large')", "0")
	redis.must("INCR", "n")
	m.finish()
	requireEqual(t, redis)
}

func TestEvictedKeysAreCopiedAgain(t *testing.T) {
	node, redis := emptyCluster(t), startRedis(t, "redis-7.0", t.TempDir())
	m := startMigration(t, redis).await("verified and in sync")
	used := node.used()
	redis.must("SET", "victim", strings.Repeat("x", 4<<20), "EX", "80000")
	awaitReplay(node, redis)
	m.pause()
	node.must("CONFIG", "SET", "maxmemory", fmt.Sprint(used+2<<20), "maxmemory-policy", "volatile-ttl")
	testenv.Eventually(t, "eviction", func() bool { return node.must("EXISTS", "victim").Int == 0 })
	node.must("CONFIG", "SET", "maxmemory", "0", "maxmemory-policy", "noeviction")
	m.Process.Signal(syscall.SIGCONT)
	testenv.Eventually(t, "a new copy before the switch", func() bool { return node.must("EXISTS", "victim").Int == 1 })
	m.finish()
	requireEqual(t, redis)
}

func TestDeletedLibrariesAreNotKept(t *testing.T) {
	emptyCluster(t)
	redis := startRedis(t, "redis-7.0", t.TempDir(), "--rename-command", "PSYNC", "")
	redis.must("FUNCTION", "LOAD", library)
	m := startMigration(t, redis).await("press Enter")
	redis.must("FUNCTION", "FLUSH")
	m.finish()
	requireEqual(t, redis)
}

func TestOnlyReplaceDeletesKeysOfAnotherSource(t *testing.T) {
	node, redis := emptyCluster(t), startRedis(t, "redis-7.0", t.TempDir())
	node.must("MSET", "precious", "v", "raftkv:migrate", `{"session":"1","history":"abandoned","copied":false}`)
	raftkv(t, 1, "cannot continue", "migrate", redis.addr, "--finish")
	raftkv(t, 0, "verified 0 keys", "migrate", redis.addr, "--finish", "--replace")
}

func TestReplaceWithAWrongAddressKeepsTheCheckpoint(t *testing.T) {
	emptyCluster(t)
	redis := startRedis(t, "redis-7.0", t.TempDir())
	startMigration(t, redis).await("copied").kill()
	raftkv(t, 1, "is a raftkv node", "migrate", nodes.Nodes[0].Client, "--replace")
	raftkv(t, 0, "resuming", "migrate", redis.addr, "--finish")
}

func TestReceivedChangesOutliveTheSource(t *testing.T) {
	node, redis := emptyCluster(t), startRedis(t, "redis-7.0", t.TempDir())
	m := startMigration(t, redis).await("verified and in sync")
	redis.must("SET", "first", "v")
	awaitReplay(node, redis)
	m.pause()
	redis.must("CONFIG", "SET", "requirepass", "unknown to the tool")
	redis.must("CLIENT", "KILL", "TYPE", "normal")
	redis.must("SET", "last", "v")
	redis.must("PING") // the write has been sent
	m.Process.Signal(syscall.SIGCONT)
	m.await("NOAUTH")
	if node.must("EXISTS", "last").Int != 1 {
		t.Error("a received write was dropped")
	}
}

// A long download leaves the session unused too.
func TestWaitingMigrationKeepsItsSession(t *testing.T) {
	node := emptyCluster(t)
	redis := startRedis(t, "redis-7.0", t.TempDir())
	redis.must("SET", "k", "v")
	m := startMigration(t, redis, "--scan").await("press Enter")
	restore := func() { node.must("RAFT", "SETLIMIT", "session-idle", "3600000") }
	defer restore()
	node.must("RAFT", "SETLIMIT", "session-idle", "6000")
	younger := node.must("SESSION", "OPEN").Text()
	testenv.Eventually(t, "an unused session to expire", func() bool {
		return strings.HasPrefix(node.Do("SESSION", "INFO", younger).Text(), "SESSIONEXPIRED")
	})
	restore()
	m.finish()
	requireEqual(t, redis)
}
