package migration

import (
	"fmt"
	"syscall"
	"testing"

	"github.com/raftkv/raftkv/internal/testenv"
)

// populate sets keys with a prefix that take so many percent of smallLimit.
func (s *server) populate(prefix string, percent int) {
	s.must("EVAL", "for i = 1, ARGV[2] do redis.call('SET', ARGV[1] .. i, ARGV[3]) end", "0", prefix, fmt.Sprint(percent*percentValues), padding)
}

func (s *server) deleteKeys(pattern string) {
	s.must("EVAL", "for _, key in ipairs(redis.call('KEYS', ARGV[1])) do redis.call('DEL', key) end", "0", pattern)
}

// fails waits until the migration has ended with a message.
func (m *migrator) fails(text string) {
	m.t.Helper()
	if m.await(text).Wait() == nil {
		m.t.Fatal("the migration succeeded")
	}
}

// CONFIG RESETSTAT clears evicted_keys, as a restart from a snapshot does.
func TestEvictionIsFoundWithoutItsCounter(t *testing.T) {
	for _, flag := range []string{"--scan=false", "--match=page:*"} {
		t.Run(flag, func(t *testing.T) {
			node, redis := emptyCluster(t), startRedis(t, "redis-7.0", t.TempDir())
			forget := func() {
				for _, n := range nodes.Nodes {
					s := dial(t, n.Client)
					s.used()
					s.must("CONFIG", "RESETSTAT")
				}
			}
			forget()
			node.limit(smallLimit, "allkeys-lru")
			redis.populate("page:", 20)
			m := startMigration(t, redis, flag).await("verified and in sync")
			m.pause()
			node.limit(smallLimit/10, "allkeys-lru")
			testenv.Eventually(t, "eviction", func() bool { return node.used() <= smallLimit/10 })
			node.limit(smallLimit, "allkeys-lru")
			forget()
			m.Process.Signal(syscall.SIGCONT)
			m.finish()
			requireEqual(t, redis)
		})
	}
}

func TestGrowingSourceSparesOtherKeys(t *testing.T) {
	for name, grow := range map[string]string{
		"strings": "redis.call('SET', key, string.rep('x', 1e6))",
		"bitmaps": "redis.call('SETBIT', key, 8e6, 1)",
		"copies":  "redis.call('COPY', 'app:large', key)",
	} {
		t.Run(name, func(t *testing.T) {
			node, redis := emptyCluster(t), startRedis(t, "redis-7.0", t.TempDir())
			node.limit(smallLimit, "allkeys-lru")
			node.populate("live:", 40)
			redis.populate("app:", 20)
			redis.must("SETRANGE", "app:large", "1000000", "x")
			requireOthers := func() {
				t.Helper()
				if n := len(node.must("KEYS", "live:*").Array); n != 40*percentValues {
					t.Fatalf("%d of %d other keys are left", n, 40*percentValues)
				}
			}
			m := startMigration(t, redis, "--match", "app:*").await("verified and in sync")
			redis.must("EVAL", "for i = 1, 12 do local key = 'app:peak:' .. i "+grow+" end", "0")
			m.fails("stopped before the cluster runs out of memory")
			requireOthers()

			// The selected keys make way for others, whether the next run resumes or starts over.
			redis.deleteKeys("app:peak:*")
			redis.populate("app:new:", 20)
			raftkv(t, 0, "switch your", "migrate", redis.addr, "--match", "app:*", "--finish", fmt.Sprint("--replace=", name == "copies"))
			requireOthers()
			requireSameKeys(t, redis, exported(t, redis.version), "*")
		})
	}
}

func TestRunResumesPastAPeakThatDoesNotFit(t *testing.T) {
	node, redis := emptyCluster(t), startRedis(t, "redis-7.0", t.TempDir(), "--repl-backlog-size", "64mb")
	node.limit(smallLimit, "noeviction")
	redis.populate("page:", 50)
	m := startMigration(t, redis).await("verified and in sync")
	redis.populate("peak:", 80)
	m.fails("then run this command again")
	redis.deleteKeys("peak:*")
	raftkv(t, 0, "resuming", "migrate", redis.addr, "--finish")
	requireEqual(t, redis)
}

func TestRunContinuesInAClusterAboveItsLimit(t *testing.T) {
	for _, flag := range []string{"--scan=false", "--db=0"} {
		node, redis := emptyCluster(t), startRedis(t, "redis-7.0", t.TempDir())
		node.limit(smallLimit, "noeviction")
		redis.populate("page:", 10)
		redis.populate("peak:", 20)
		startMigration(t, redis, flag).await("copied").kill()
		node.limit(smallLimit/5, "noeviction")
		raftkv(t, 1, "nothing was written", "migrate", redis.addr, flag, "--finish")
		redis.deleteKeys("peak:*")
		raftkv(t, 0, "switch your", "migrate", redis.addr, flag, "--finish")
		requireEqual(t, redis)
	}
}
