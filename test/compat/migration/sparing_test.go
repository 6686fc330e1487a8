package migration

import (
	"fmt"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/internal/testenv"
)

func TestVerificationIsNoUseOfTheKeys(t *testing.T) {
	emptyCluster(t)
	cache := []string{"--maxmemory", "1gb", "--maxmemory-policy", "allkeys-lfu", "--lfu-log-factor", "0", "--lfu-decay-time", "0"}
	redis := startRedis(t, "redis-7.4", t.TempDir(), cache...)
	redis.must("SET", "cold", "v")
	redis.addDocumentedUser()
	before := redis.must("OBJECT", "FREQ", "cold").Int
	raftkv(t, 0, "verified 1 key", "migrate", "mover:p%40ss@"+redis.addr, "--finish")
	if after := redis.must("OBJECT", "FREQ", "cold").Int; after != before {
		t.Errorf("the key's frequency went from %d to %d", before, after)
	}
	raftkv(t, 0, "does not accept CLIENT NO-TOUCH", "migrate", startRedis(t, "redis-7.0", t.TempDir(), cache...).addr, "--dry-run", "--replace")
}

func TestLargeBusyKeyIsDumpedOnlyAtTheSwitch(t *testing.T) {
	node := emptyCluster(t)
	redis := startRedis(t, "redis-7.0", t.TempDir())
	redis.bigHash("big", 20)
	redis.bigHash("missed", 20)
	redis.must("HSET", "missed", "f", "v")
	m := startMigration(t, redis).await("verified and in sync")
	dumps := func() (n int) {
		_, calls, _ := strings.Cut(redis.must("INFO", "commandstats").Text(), "cmdstat_dump:calls=")
		fmt.Sscanf(calls, "%d", &n)
		return n
	}
	// replayed returns once the migration has dealt with all that came before.
	replayed := func() {
		for range 2 {
			redis.must("SET", "marker", "v")
			awaitReplay(node, redis)
		}
	}
	before := dumps()
	const batch = 50_000
	redis.must("EVAL", "redis.call('HINCRBY', 'big', 'n', 1) for i = 1, ARGV[1] do redis.call('INCR', i) end", "0", fmt.Sprint(batch))
	testenv.Eventually(t, "the batch", func() bool { return dumps() >= before+batch })
	replayed()
	if n := dumps() - before - batch; n != 0 {
		t.Errorf("%d dumps of the changed large key", n)
	}

	tooLong := []string{"HDEL", "missed", "f"} // more arguments than the cluster takes
	for i := range 70_000 {
		tooLong = append(tooLong, fmt.Sprint(i))
	}
	before = dumps()
	redis.must(tooLong...)
	testenv.Eventually(t, "a new copy", func() bool { return node.must("HEXISTS", "missed", "f").Int == 0 })
	tooLong[2] = "f0"
	redis.must(tooLong...)
	m.await("behind: 1 keys")
	if n := dumps() - before; n != 1 {
		t.Errorf("%d dumps of the large key whose changes are not replayed, want 1", n)
	}
	node.must("HSET", "big", "n", "wrong")
	m.finish()
	sameReply(t, redis, node, "HGET", "big", "n")
	sameReply(t, redis, node, "HLEN", "missed")
}
