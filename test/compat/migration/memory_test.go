package migration

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/internal/testenv"
	"github.com/raftkv/raftkv/test/compat/cluster"
)

const (
	smallLimit = 10 << 20
	// percentValues is how many values of padding take one percent of smallLimit, about.
	percentValues = 13
)

var padding = strings.Repeat("x", 7000)

// bigHash sets a hash that takes so many percent of smallLimit.
func (s *server) bigHash(key string, percent int) {
	args := []string{"HSET", key}
	for i := range percent * percentValues {
		if args = append(args, fmt.Sprint("f", i), padding); len(args) > 200 || i+1 == percent*percentValues {
			s.must(args...)
			args = args[:2]
		}
	}
}

// manyStrings sets strings that take so many percent of smallLimit, and returns their names.
func (s *server) manyStrings(mark string, percent int) (keys []string) {
	args := []string{"MSET"}
	for i := range percent * percentValues {
		keys = append(keys, fmt.Sprint("k", i))
		args = append(args, keys[i], mark+padding)
	}
	s.must(args...)
	return keys
}

func (s *server) requireNoStaging() {
	s.t.Helper()
	if keys := s.must("KEYS", "*staging*").Array; len(keys) > 0 {
		s.t.Errorf("%s was left behind", keys[0].Text())
	}
}

func backupFile(t *testing.T) string {
	file := filepath.Join(t.TempDir(), "backup")
	raftkv(t, 0, "", "backup", file)
	return file
}

// The commands are those under "Undo a mistake" in docs/backup.md.
func TestUndoWorksAsPrintedOnANearlyFullCluster(t *testing.T) {
	page, err := os.ReadFile("../../../docs/backup.md")
	if err != nil {
		t.Fatal(err)
	}
	loads := regexp.MustCompile(`(?m)^raftkv (load /mnt/backups/raftkv --to-index 48210.*)$`).FindAllStringSubmatch(string(page), -1)
	if len(loads) != 2 {
		t.Fatalf("the page has %d load commands, want a dry run and a real one", len(loads))
	}
	dir, store := t.TempDir(), t.TempDir()
	own, err := cluster.Start(t.Context(), binary, dir, cluster.Host(2), cluster.Calm+cluster.Patient+"backup: {every: 1h, to: "+store+", archive_log: true}\n")
	if err != nil {
		t.Fatal(err)
	}
	shared := nodes
	nodes = own
	t.Cleanup(func() { own.Stop(); nodes = shared })
	node := emptyCluster(t)
	testenv.Eventually(t, "the first backup", func() bool { return tool(t.Context(), "load", store, "--dry-run").Run() == nil })
	node.limit(smallLimit, "noeviction")
	node.bigHash("big", 51)
	keys := node.manyStrings("old", 34)
	node.must("SELECT", "1")
	node.must("SET", "lost", "v")
	if used := node.used(); used < smallLimit*80/100 || used > smallLimit*90/100 {
		t.Fatalf("the data takes %d bytes", used)
	}
	undo := func(mistake string, meanwhile ...string) {
		t.Helper()
		node.must(mistake)
		node.must("SELECT", "0")
		node.must(meanwhile...)
		var index int
		testenv.Eventually(t, "the audit line", func() bool {
			log, _ := os.ReadFile(filepath.Join(dir, "n1.log"))
			if found := regexp.MustCompile(`"command":"`+mistake+`".*"index":(\d+)`).FindAllSubmatch(log, -1); found != nil {
				index, _ = strconv.Atoi(string(found[len(found)-1][1]))
			}
			return index > 0
		})
		typed := func(i int) []string {
			return strings.Fields(strings.NewReplacer("/mnt/backups/raftkv", store, "48210", fmt.Sprint(index-1)).Replace(loads[i][1]))
		}
		testenv.Eventually(t, "the archive", func() bool {
			cmd := tool(t.Context(), typed(0)...)
			cmd.Run()
			return cmd.ProcessState.ExitCode() != 5
		})
		raftkv(t, 0, "no problems", typed(0)...)
		raftkv(t, 0, "loaded", typed(1)...)
		node.requireNoStaging()
		if fields, n := node.must("HLEN", "big").Int, node.must("DBSIZE").Int; fields != 51*percentValues || int(n) != 1+len(keys) {
			t.Errorf("after %s: %d fields, %d keys", mistake, fields, n)
		}
		if node.must("HGET", "big", "f0").Text() != "changed" {
			t.Errorf("after %s a newer value is gone", mistake)
		}
		node.must("SELECT", "1")
		if node.must("SET", "lost", "v", "GET").Text() != "v" {
			t.Errorf("after %s the lost key is not back", mistake)
		}
	}
	undo("FLUSHDB", "HSET", "big", "f0", "changed")
	undo("FLUSHALL", "SET", "k0", "new")
}

func TestMissingNeitherEvictsNorReverts(t *testing.T) {
	node := emptyCluster(t)
	node.limit(smallLimit, "allkeys-lru")
	node.bigHash("big", 45)
	keys := node.manyStrings("old", 30)
	node.must("SET", "lost", "v")
	file, evicted := backupFile(t), node.info("evicted_keys")
	node.manyStrings("new", 30)
	node.must("DEL", "lost")
	raftkv(t, 0, "loaded 1 key", "load", file, "--missing")
	node.must("RENAME", "big", "other")
	raftkv(t, 1, "below maxmemory", "load", file, "--missing")
	for i, v := range node.must(append([]string{"MGET"}, keys...)...).Array {
		if !strings.HasPrefix(v.Text(), "new") {
			t.Fatalf("%s is now %.3q", keys[i], v.Text())
		}
	}
	if n := node.info("evicted_keys") - evicted; n != 0 {
		t.Errorf("%d keys were evicted", n)
	}
}

func TestCollectionThatDoesNotFitTwice(t *testing.T) {
	node := emptyCluster(t)
	node.limit(smallLimit, "noeviction")
	node.bigHash("big", 65)
	node.must("SET", "small", "v")
	file := backupFile(t)
	node.must("DEL", "small")
	raftkv(t, 0, "loaded 2 keys", "load", file) // as when an interrupted load is repeated

	lines := filepath.Join(t.TempDir(), "keys.jsonl")
	raftkv(t, 0, "", "dump", lines)
	raftkv(t, 0, "loaded 2 keys", "load", lines)

	node.must("HSET", "big", "f7", "changed")
	raftkv(t, 1, `a second copy of key "big"`, "load", lines)
	raftkv(t, 1, `a second copy of key "big"`, "load", file, "--dry-run")
	raftkv(t, 1, `a second copy of key "big"`, "load", file)
	node.requireNoStaging()

	// A killed run has left the cluster full.
	node.must("RENAME", "big", "big:raftkv-staging:77")
	node.must("EXPIRE", "big:raftkv-staging:77", "7200")
	node.limit(node.used()-1, "noeviction")
	raftkv(t, 1, "below maxmemory", "load", file, "--missing", "--dry-run")
	node.limit(smallLimit*7/10, "noeviction")
	raftkv(t, 0, "no problems", "load", file, "--missing", "--dry-run")
	if node.must("EXISTS", "big:raftkv-staging:77").Int != 1 {
		t.Error("a dry run deleted a key")
	}
	raftkv(t, 0, "loaded 1 key", "load", file, "--missing")
	node.requireNoStaging()
}

// Redis 8 replicates HINCRBYFLOAT as HSETEX.
func TestLargeHashChangesWithoutASecondCopy(t *testing.T) {
	node, redis := emptyCluster(t), startRedis(t, "redis-8.8", t.TempDir())
	node.limit(smallLimit, "noeviction")
	redis.bigHash("big", 65)
	m := startMigration(t, redis).await("verified and in sync")
	arrives := func(field, value string) {
		t.Helper()
		testenv.Eventually(t, "the change before the switch", func() bool { return node.must("HGET", "big", field).Text() == value })
	}
	redis.must("HINCRBYFLOAT", "big", "total", "1.5")
	arrives("total", "1.5")
	args := []string{"HDEL", "big", "total"}
	for i := range 70_000 { // more arguments than the cluster takes
		args = append(args, fmt.Sprint("absent", i))
	}
	redis.must(args...)
	arrives("total", "")
	m.finish()
	requireEqual(t, redis)
}

// Redis 6.2 and 7.0 then refuse even reads inside MULTI.
func TestSourceAboveItsMaxmemory(t *testing.T) {
	emptyCluster(t)
	redis := startRedis(t, "redis-7.0", t.TempDir())
	redis.fill(11)
	redis.must("CONFIG", "SET", "maxmemory", "1")
	m := startMigration(t, redis).await("verified and in sync")
	redis.must("LPOP", "large-RPUSH")
	m.finish()
	requireEqual(t, redis)
}
