package migration

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestRoundTripThroughFiles(t *testing.T) {
	for seed, version := range versions {
		t.Run(version, func(t *testing.T) {
			emptyCluster(t)
			redis := startRedis(t, version, t.TempDir())
			redis.fill(uint64(seed))
			redis.must("SAVE")
			raftkv(t, 0, "loaded", "load", filepath.Join(redis.dir, "dump.rdb"))
			requireEqual(t, redis)
		})
	}
}

func TestRoundTripThroughDumpAndRestore(t *testing.T) {
	for _, version := range []string{"redis-7.0", "redis-8.8", "valkey-9"} {
		t.Run(version, func(t *testing.T) {
			node, redis, back := emptyCluster(t), startRedis(t, version, t.TempDir()), startRedis(t, version, t.TempDir())
			redis.fill(7)
			for _, db := range []string{"15", "1"} {
				redis.must("SELECT", db)
				redis.must("FLUSHDB")
			}
			redis.must("SELECT", "0")
			for _, key := range redis.must("KEYS", "*").Array {
				if version == "valkey-9" { // it cannot restore Redis's encoding of field TTLs
					redis.Do("HPERSIST", key.Text(), "FIELDS", "1", "n")
				}
				for _, hop := range [][2]*server{{redis, node}, {node, back}} {
					at := strings.Replace(hop[0].must("PEXPIRETIME", key.Text()).Text(), "-1", "0", 1)
					hop[1].must("RESTORE", key.Text(), at, hop[0].must("DUMP", key.Text()).Text(), "ABSTTL")
				}
			}
			node.must("FUNCTION", "RESTORE", redis.must("FUNCTION", "DUMP").Text())
			back.must("FUNCTION", "RESTORE", node.must("FUNCTION", "DUMP").Text())
			requireSame(t, redis, back)
		})
	}
}

// Old and new servers encode a listpack element of 2^14-1 bytes differently.
func TestBothFormsOfElementSize(t *testing.T) {
	node, old := emptyCluster(t), startRedis(t, "redis-7.0", t.TempDir())
	for _, redis := range []*server{old, startRedis(t, "redis-8.8", t.TempDir())} {
		redis.must("XADD", "s", "1", "n", strings.Repeat("x", 16378))
		node.must("RESTORE", "s", "0", redis.must("DUMP", "s").Text(), "REPLACE")
		old.must("RESTORE", "back", "0", node.must("DUMP", "s").Text(), "REPLACE")
		if digests := old.must("DEBUG", "DIGEST-VALUE", "s", "back").Array; digests[0].Text() != digests[1].Text() {
			t.Errorf("the stream of %s changed", redis.version)
		}
	}
}

func TestDataThatWillNotFitIsRefused(t *testing.T) {
	node, redis := emptyCluster(t), startRedis(t, "redis-7.0", t.TempDir())
	redis.fill(9)
	redis.must("DEBUG", "POPULATE", "20000")
	redis.must("SAVE")
	file, base := filepath.Join(redis.dir, "dump.rdb"), node.used()
	raftkv(t, 0, "loaded", "load", file)
	size := node.used() - base
	defer node.Do("CONFIG", "SET", "maxmemory", "0")
	node.must("CONFIG", "SET", "maxmemory", fmt.Sprint(base+size*13/10))
	raftkv(t, 0, "no problems", "load", file, "--dry-run") // it only overwrites
	node.must("FLUSHALL")
	node.must("FUNCTION", "FLUSH")
	node.must("CONFIG", "SET", "maxmemory", fmt.Sprint(size*9/10))
	raftkv(t, 1, "below maxmemory", "load", file)
	raftkv(t, 1, "below maxmemory", "migrate", redis.addr)
	if n := node.must("DBSIZE").Int; n != 0 {
		t.Errorf("%d keys were written", n)
	}
}

func TestRestoreRepliesAsRedis(t *testing.T) {
	node, redis := emptyCluster(t), startRedis(t, "redis-7.0", t.TempDir())
	redis.must("SET", "moved", "v")
	payload := redis.must("DUMP", "moved").Text()
	for command := range strings.SplitSeq("DUMP k,RESTORE k 0 bad,RESTORE k -1 P,RESTORE k x P,RESTORE k 0 P NO,RESTORE k 0 P FREQ 256,RESTORE k 0 P IDLETIME -1,"+
		"RESTORE k 0 P FREQ 1 IDLETIME 1,RESTORE k 0 P IDLETIME 5,GET k,TTL k,RESTORE k 0 P,RESTORE k 0 bad,RESTORE k 0 bad REPLACE,RESTORE k 900000 P REPLACE,PERSIST k,"+
		"RESTORE k 1 P ABSTTL REPLACE,EXISTS k", ",") {
		args := strings.Fields(command)
		if len(args) > 3 && args[3] == "P" {
			args[3] = payload
		}
		if got, want := node.Do(args...), redis.Do(args...); got.Kind != want.Kind || got.Text() != want.Text() {
			t.Errorf("%s: %q, Redis replies %q", command, got.Text(), want.Text())
		}
	}
	host, port, _ := net.SplitHostPort(node.addr)
	redis.must("MIGRATE", host, port, "moved", "0", "30000")
	if got := node.must("GET", "moved").Text(); got != "v" {
		t.Errorf("after MIGRATE the value is %q", got)
	}
}

func TestRedisCLISavesAnRDBFile(t *testing.T) {
	node, dir := emptyCluster(t), t.TempDir()
	node.must("RPUSH", "list", "a", "b")
	node.must("XADD", "stream", "1-1", "a", "b")
	raftkv(t, 0, "RDB version 9", "dump", filepath.Join(dir, "want.rdb"))
	want, _ := os.ReadFile(filepath.Join(dir, "want.rdb"))
	for _, n := range nodes.Nodes {
		out, err := exec.Command("redis-cli", "-u", "redis://"+n.Client, "--rdb", filepath.Join(dir, "dump.rdb")).CombinedOutput()
		if got, _ := os.ReadFile(filepath.Join(dir, "dump.rdb")); err != nil || !bytes.Equal(got, want) {
			t.Fatalf("%s: %v\n%s%q", n.Name, err, out, got)
		}
	}
	if old := startRedis(t, "redis-6.2", dir); old.must("LINDEX", "list", "1").Text() != "b" || old.must("XLEN", "stream").Int != 1 {
		t.Error("Redis 6.2 loaded other data")
	}
	node.must("ACL", "SETUSER", "tenant", "on", ">secret", "+@all", "~tenant:*")
	tenant := dial(t, node.addr)
	tenant.must("AUTH", "tenant", "secret")
	if got := tenant.Do("SYNC").Text(); !strings.HasPrefix(got, "NOPERM") {
		t.Errorf("SYNC without access to all keys: %q", got)
	}
}

func TestMigrateCommandMovesFieldTTLs(t *testing.T) {
	for version, moves := range map[string]bool{"redis-7.0": false, "redis-7.4": true, "valkey-9": true} {
		node, target := emptyCluster(t), startRedis(t, version, t.TempDir())
		node.must("SET", "plain", "v")
		node.must("HSET", "h", "a", "1", "b", "2")
		node.must("HPEXPIREAT", "h", "4000000000000", "FIELDS", "1", "a")
		host, port, _ := net.SplitHostPort(target.addr)
		reply := node.Do("MIGRATE", host, port, "", "0", "30000", "KEYS", "h", "plain").Text()
		if left := node.must("DBSIZE").Int; (reply == "OK") != moves || (left == 0) != moves || target.must("GET", "plain").Text() != "v" {
			t.Fatalf("%s: %s; %d keys are left", version, reply, left)
		}
		if got := flatten(target.Do("HPEXPIRETIME", "h", "FIELDS", "2", "a", "b")); moves && got != `"" "4000000000000" "-1" ` {
			t.Errorf("%s: the expiry times are %s", version, got)
		}
	}
}
