package migration

import (
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/internal/testenv"
	"github.com/raftkv/raftkv/resp"
)

// redisCluster is the primaries of a Redis Cluster.
type redisCluster []*server

func startRedisCluster(t *testing.T, version string, shards int, args ...string) (c redisCluster) {
	for i := range shards {
		_, host, bus := freeAddr(t)
		s := startRedis(t, version, t.TempDir(), append([]string{
			"--cluster-enabled", "yes", "--cluster-port", bus, "--cluster-announce-ip", host, "--bind-source-addr", host,
		}, args...)...)
		s.must("CLUSTER", "ADDSLOTSRANGE", fmt.Sprint(16384*i/shards), fmt.Sprint(16384*(i+1)/shards-1))
		s.must("CLUSTER", "SET-CONFIG-EPOCH", fmt.Sprint(i+1))
		_, port, _ := net.SplitHostPort(s.addr)
		for _, other := range c {
			other.must("CLUSTER", "MEET", host, port, bus)
		}
		c = append(c, s)
	}
	testenv.Eventually(t, "the Redis Cluster", func() bool {
		return !slices.ContainsFunc(c, func(s *server) bool { return !strings.Contains(s.must("CLUSTER", "INFO").Text(), "cluster_state:ok") })
	})
	return c
}

var generatedKey = regexp.MustCompile(`^[a-z]#\d$`)

// write sends n random writes, each with one of 20 hash tags.
func (c redisCluster) write(rng *rand.Rand, n int) {
	for range n {
		args, tag := expand(rng, writes[rng.IntN(len(writes))]), rng.IntN(20)
		for i, arg := range args {
			if generatedKey.MatchString(arg) {
				args[i] = fmt.Sprintf("{%d}%s", tag, arg)
			}
		}
		for _, s := range c {
			if v := s.Do(args...); !strings.HasPrefix(v.Text(), "MOVED") {
				break
			}
		}
	}
}

func (c redisCluster) requireEqual(t *testing.T) {
	t.Helper()
	all, keys := exported(t, c[0].version), 0
	for _, s := range c {
		n := requireSameKeys(t, s, all, "*")
		if keys += n; n == 0 {
			t.Errorf("%s has no keys", s.addr)
		}
	}
	if got := all.must("DBSIZE").Int; got != int64(keys) {
		t.Errorf("%d keys, want %d", got, keys)
	}
	sameReply(t, c[0], all, "FUNCTION", "LIST", "WITHCODE")
}

// addDocumentedUser adds the user mover with the rules that docs/migration.md gives.
func (s *server) addDocumentedUser() {
	page, err := os.ReadFile("../../../docs/migration.md")
	rules := regexp.MustCompile("`(~\\* \\+@read[^`]*)`").FindSubmatch(page)
	if err != nil || rules == nil {
		s.t.Fatalf("no ACL rules in the page: %v", err)
	}
	if s.version == "redis-6.2" {
		rules[1] = []byte(strings.Replace(string(rules[1]), "+function|list", "", 1))
	}
	s.must(strings.Fields("ACL SETUSER mover on >p@ss " + string(rules[1]))...)
}

func TestRedisClusterUnderWritesSurvivesKills(t *testing.T) {
	emptyCluster(t)
	redis, rng := startRedisCluster(t, "redis-7.0", 3, "--repl-backlog-size", "64mb"), rand.New(rand.NewPCG(12, 0))
	var writer redisCluster
	for _, s := range redis {
		s.must("FUNCTION", "LOAD", library)
		s.addDocumentedUser()
		writer = append(writer, dial(t, s.addr))
	}
	redis.write(rng, 2000)
	stop := keepDoing(t, func() {
		writer.write(rng, 50)
		writer[0].Do("WAIT", "9", "10") // paces the writes
	})
	asUser := func(s *server) *server { return &server{addr: "mover:p%40ss@" + s.addr} }
	first := startMigration(t, asUser(redis[1])).await("copied")
	first.kill()
	m := startMigration(t, asUser(redis[2])).await("resuming")
	restartLeader(t)
	m.await("verified and in sync")
	redis[0].must("CLIENT", "KILL", "TYPE", "replica")
	fmt.Fprintln(m.await("reconnecting").stdin)
	m.await("still receives writes")
	stop()
	if err := m.await(" 0 keys copied again").Wait(); err != nil {
		t.Fatal(err)
	}
	if strings.Contains(first.output(), "differs") {
		t.Error("verification had to repair a key: a command was lost or applied twice")
	}
	redis.requireEqual(t)
}

func TestRedisClusterWithAFlushAndALostBacklogOnOneShard(t *testing.T) {
	emptyCluster(t)
	redis, rng := startRedisCluster(t, "redis-8.8", 2), rand.New(rand.NewPCG(13, 0))
	redis.write(rng, 500)
	startMigration(t, redis[0]).await("copied").kill()
	redis[1].must("DEBUG", "CHANGE-REPL-ID")
	m := startMigration(t, redis[0]).await("copying again").await("verified and in sync")
	redis[0].must("FLUSHALL")
	redis.write(rng, 100)
	m.finish()
	redis.requireEqual(t)
}

func TestRedisClusterWithoutPSYNCAndWithMovingSlots(t *testing.T) {
	emptyCluster(t)
	redis, rng := startRedisCluster(t, "redis-7.0", 2), rand.New(rand.NewPCG(14, 0))
	redis.write(rng, 500)
	from, to := redis[0], redis[1]
	from.must("SET", "b", "v")
	slot, toID := from.must("CLUSTER", "KEYSLOT", "b").Text(), to.must("CLUSTER", "MYID").Text()
	host, port, _ := net.SplitHostPort(to.addr)

	m := startMigration(t, from).await("verified and in sync")
	to.must("CLUSTER", "SETSLOT", slot, "IMPORTING", from.must("CLUSTER", "MYID").Text())
	from.must("CLUSTER", "SETSLOT", slot, "MIGRATING", toID)
	from.must("MIGRATE", host, port, "b", "0", "30000")
	if err := m.await("are moving").Wait(); err == nil {
		t.Error("the migration succeeded")
	}
	raftkv(t, 1, "slot "+slot+" is open", "migrate", from.addr, "--finish", "--replace")
	to.must("CLUSTER", "SETSLOT", slot, "NODE", toID)
	from.must("CLUSTER", "SETSLOT", slot, "NODE", toID)
	raftkv(t, 1, "with --replace", "migrate", from.addr, "--finish")

	to.must("ACL", "SETUSER", "default", "-psync", "-sync") // as a managed service
	m = startMigration(t, from, "--replace").await("writes must pause").await("press Enter")
	redis.write(rng, 200)
	m.finish()
	redis.requireEqual(t)
}

func TestSourceBehindSentinel(t *testing.T) {
	emptyCluster(t)
	primary := startRedis(t, "redis-7.0", t.TempDir())
	host, port, _ := net.SplitHostPort(primary.addr)
	replica := startRedis(t, "redis-7.0", t.TempDir(), "--replicaof", host, port, "--replica-announce-ip", host)
	rng := rand.New(rand.NewPCG(15, 0))
	primary.write(rng, 200)
	primary.must("WAIT", "1", "0")
	addr, _, sentinelPort := freeAddr(t)
	config := filepath.Join(t.TempDir(), "sentinel.conf")
	if err := os.WriteFile(config, fmt.Appendf(nil, "bind %s\nport %s\nsentinel monitor shop %[1]s %[3]s 1\n", host, sentinelPort, port), 0o600); err != nil {
		t.Fatal(err)
	}
	background(t, exec.Command(serverPath(t, "redis-7.0"), config, "--sentinel"))
	sentinel := awaitServer(t, addr)
	raftkv(t, 1, "--master-name: shop", "migrate", addr)
	raftkv(t, 1, `no master named "other"`, "migrate", addr, "--master-name", "other")
	testenv.Eventually(t, "the Sentinel to find the replica", func() bool { return len(sentinel.must("SENTINEL", "REPLICAS", "shop").Array) > 0 })

	m := startMigration(t, sentinel, "--master-name", "shop").await("verified and in sync")
	testenv.Eventually(t, "a failover to begin", func() bool { return sentinel.Do("SENTINEL", "FAILOVER", "shop").Kind != resp.KindError })
	testenv.Eventually(t, "the failover", func() bool {
		return strings.HasSuffix(replica.addr, ":"+sentinel.must("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "shop").Array[1].Text())
	})
	replica.Link = dial(t, replica.addr).Link // Sentinel has disconnected its clients
	replica.write(rng, 200)                   // the old primary still answers, and has none of this
	m.finish()
	requireEqual(t, replica)
}

func TestSelectedKeysOnly(t *testing.T) {
	node, redis, rng := emptyCluster(t), startRedis(t, "redis-7.0", t.TempDir()), rand.New(rand.NewPCG(16, 0))
	redis.write(rng, 1000)
	redis.must("FUNCTION", "LOAD", library)
	node.must("SET", "s#1", "mine")
	node.must("SELECT", "1")
	node.must("MSET", "s#7", "mine", "old#1", "v")
	node.must("SELECT", "0")
	selection := []string{"--db", "1", "--match", "*#[0-3]"}
	raftkv(t, 1, "already has selected keys", append([]string{"migrate", redis.addr}, selection...)...)
	startMigration(t, redis, append(selection, "--replace")...).await("copied").kill()
	raftkv(t, 1, "other values of --db and --match", "migrate", redis.addr)
	m := startMigration(t, redis, selection...).await("verified and in sync")
	redis.must("FLUSHALL")
	redis.write(rng, 300)
	awaitReplay(node, redis)
	redis.write(rng, 2000)
	other := dial(t, redis.addr)
	keepDoing(t, func() { // does not delay the switch
		other.Do("INCR", "n#1")
		other.Do("WAIT", "9", "10")
	})
	m.finish()

	all := exported(t, redis.version)
	if n := all.must("DBSIZE").Int; n != 1 || all.must("GET", "s#1").Text() != "mine" || len(all.must("FUNCTION", "LIST").Array) != 0 {
		t.Errorf("database 0 or the functions changed; %d keys", n)
	}
	sameReply(t, redis, all, "SELECT", "1")
	n := requireSameKeys(t, redis, all, "*#[0-3]")
	if got := all.must("DBSIZE").Int; n == 0 || got != int64(n+1) || all.must("GET", "s#7").Text() != "mine" {
		t.Errorf("%d keys, want %d and the cluster's own", got, n)
	}
	m.await(fmt.Sprintf("verified %d keys", n))
}

func TestUnsupportedKeysAreSkippedAndListed(t *testing.T) {
	for _, mode := range []string{"--scan=false", "--scan"} {
		node, redis := emptyCluster(t), startRedis(t, "redis-8.8", t.TempDir())
		vector := func(key string) { redis.must("VADD", key, "VALUES", "2", "1", "2", "element") }
		vector("stays")
		vector("becomes a string")
		vector("is deleted")
		redis.must("MSET", "plain", "v", "becomes a vector", "v")
		raftkv(t, 1, "--skip-unsupported", "migrate", redis.addr, mode)
		raftkv(t, 0, `skipped key "stays" in database 0: module type vectorset`, "migrate", redis.addr, mode, "--skip-unsupported", "--dry-run")
		m := startMigration(t, redis, mode, "--skip-unsupported").await("press Enter")
		redis.must("SET", "becomes a string", "v")
		redis.must("DEL", "is deleted")
		vector("new")
		redis.must("RENAME", "new", "becomes a vector")
		m.finish()
		var listed []string
		for _, line := range regexp.MustCompile(`skipped key "(.*)"`).FindAllStringSubmatch(m.output(), -1) {
			listed = append(listed, line[1])
		}
		if !slices.Equal(listed, []string{"becomes a vector", "stays"}) || node.must("EXISTS", "plain", "becomes a string").Int != 2 || node.must("DBSIZE").Int != 2 {
			t.Errorf("%s: listed %q; the cluster has %s", mode, listed, flatten(node.must("KEYS", "*")))
		}
		redis.save()
		raftkv(t, 0, `skipped key "stays"`, "load", filepath.Join(redis.dir, "dump.rdb"), "--skip-unsupported")
	}
}

// Redis takes a new replication id when it frees its backlog.
func TestResumeAfterTheBacklogExpired(t *testing.T) {
	emptyCluster(t)
	redis := startRedis(t, "redis-7.0", t.TempDir(), "--repl-backlog-ttl", "1")
	startMigration(t, redis).await("copied").kill()
	testenv.Eventually(t, "the backlog to be freed", func() bool { return redis.info("repl_backlog_active") == 0 })
	redis.must("SET", "k", "v")
	raftkv(t, 0, "copying again", "migrate", redis.addr, "--finish")
	requireEqual(t, redis)
}

func TestDocumentedUserOnRedis62(t *testing.T) {
	emptyCluster(t)
	redis := startRedis(t, "redis-6.2", t.TempDir())
	redis.addDocumentedUser()
	redis.write(rand.New(rand.NewPCG(17, 0)), 300)
	redis.must("CONFIG", "SET", "maxmemory", "1")
	raftkv(t, 0, "as a replica", "migrate", "mover:p%40ss@"+redis.addr, "--finish")
	requireEqual(t, redis)
}

// Periodic acknowledgements alone come every 250 ms, and cannot satisfy these WAITs one after the other.
func TestWaitOnTheSourceIsAnsweredAtOnce(t *testing.T) {
	emptyCluster(t)
	redis := startRedis(t, "redis-7.0", t.TempDir(), "--hz", "100")
	startMigration(t, redis).await("verified and in sync")
	inARow := 0
	testenv.Eventually(t, "ten quick acknowledgements", func() bool {
		redis.must("INCR", "n")
		inARow = (inARow + 1) * int(redis.must("WAIT", "1", "100").Int)
		return inARow == 10
	})
}
