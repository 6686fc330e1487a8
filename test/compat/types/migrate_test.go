package types

import (
	"regexp"
	"strings"
	"testing"

	server "github.com/raftkv/raftkv/server/resp"
	"github.com/raftkv/raftkv/server/resp/resptest"
	"github.com/raftkv/raftkv/test/compat/redistest"
)

// redisAndRaftkv returns connections to an empty Redis 7.4 and an empty raftkv.
func redisAndRaftkv(t *testing.T) (theirs, ours *redistest.Link) {
	addr := startInMemory(t)
	return redistest.Dial(t, "unix", redistest.Start(t)), redistest.Dial(t, "tcp", addr)
}

func TestMigrateAnswersAsRedis(t *testing.T) {
	transcript := func(source *redistest.Link) (replies []string) {
		addr, _ := resptest.Start(t, resptest.NewMemory(), server.Config{})
		target := redistest.Dial(t, "tcp", addr)
		target.Do("ACL", "SETUSER", "u", "on", ">keys", "~*", "+@all")
		for line := range strings.SplitSeq(`MSET a 1 b 2 c 3; RPUSH l x y; EXPIRE l 90000; @ none 0 0; @ a x 1; @ a 0 x; @ a 0 1 x; @ a 0 1 AUTH;
			@ a 0 1 KEYS b; @ - 0 1 KEYS; @ a 99 600000; @ a 0 600000 COPY; @ - 0 600000 KEYS a b none; @ a 0 600000 REPLACE;
			@ - 0 600000 AUTH2 u keys KEYS l; @ c 1 600000`, ";") {
			args := strings.Fields(strings.Replace(line, "@", "MIGRATE "+strings.Replace(addr, ":", " ", 1), 1))
			for i := range args {
				args[i] = strings.TrimPrefix(args[i], "-")
			}
			replies = append(replies, line+": "+source.Do(args...).Text()+words(source.Do("MGET", "a", "b", "c"))+words(target.Do("MGET", "a", "b", "c")))
		}
		if target.Do("TTL", "l").Int < 80000 || target.Do("LLEN", "l").Int != 2 || source.Do("DBSIZE").Int != 0 {
			t.Error("the list was not moved with its TTL")
		}
		return replies
	}
	theirs, ours := redisAndRaftkv(t)
	got := transcript(ours)
	for i, want := range transcript(theirs) {
		if got[i] != want {
			t.Errorf("got %s\nwant %s", got[i], want)
		}
	}
}

func TestHitsAndMissesAreThoseOfRedis(t *testing.T) {
	theirs, ours := redisAndRaftkv(t)
	counters := regexp.MustCompile(`keyspace_hits:\d+\s+keyspace_misses:\d+`)
	for line := range strings.SplitSeq(`SET k v; HSET h f v; SADD s 1; RPUSH l 1; ZADD z 1 a; XADD x 1 f v; PFADD p a;
		GET k; GET n; STRLEN n; MGET k n h; EXISTS k n k; TTL k; TYPE n; DUMP k; MEMORY USAGE k; GETRANGE k 0 1; BITCOUNT k; LCS k n; GETSET k v; GETDEL n;
		HGET h n; HGET n f; HGETALL h; HTTL h FIELDS 1 f; HSCAN h 0; HGET k f; SMEMBERS n; SISMEMBER s 2; SUNION s n; SDIFF s n; LRANGE l 0 1; LLEN n; SORT_RO l;
		ZSCORE z n; ZRANGE n 0 1; ZUNION 2 z n; GEOPOS z a; XLEN x; XRANGE n - +; PFCOUNT p; PFCOUNT p n; SCAN 0; WATCH k; EVAL redis.call('HLEN','h') 0`, ";") {
		count := func(l *redistest.Link) string {
			l.Do("CONFIG", "RESETSTAT")
			l.Do(strings.Fields(line)...)
			return counters.FindString(l.Do("INFO", "stats").Text())
		}
		if got, want := count(ours), count(theirs); got != want || got == "" {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}
