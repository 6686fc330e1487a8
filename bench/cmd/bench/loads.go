package main

import (
	"github.com/raftkv/raftkv/bench/load"
)

// cell is one load that a system is measured with.
type cell struct {
	test string
	mod  func(*load.Config)
	cl   int
}

// collections are writes to one large key each, beside SETs with values of the same size. What pops takes turns with
// what adds, so that there is always something.
var collections = []struct {
	name   string
	writes [][]string
}{
	{"set", nil},
	{"lpush", [][]string{{"LPUSH", "list", "VALUE"}}},
	{"lpush, lpop", [][]string{{"LPUSH", "list", "VALUE"}, {"LPOP", "list"}}},
	{"sadd", [][]string{{"SADD", "set", "KEY"}}},
	{"sadd, spop", [][]string{{"SADD", "set", "KEY"}, {"SPOP", "set"}}},
	{"hset", [][]string{{"HSET", "hash", "KEY", "VALUE"}}},
	{"zadd", [][]string{{"ZADD", "zset", "NUMBER", "KEY"}}},
	{"zadd, zpopmin", [][]string{{"ZADD", "zset", "NUMBER", "KEY"}, {"ZPOPMIN", "zset"}}},
	{"xadd", [][]string{{"XADD", "stream", "*", "field", "VALUE"}}},
}

// cells lists the loads of the tests chosen that s can run.
func cells(s *system, has func(string) bool, cls []int) []cell {
	var out []cell
	add := func(t string, n int, f func(*load.Config)) { out = append(out, cell{t, f, n}) }
	none := func(*load.Config) {}
	pipe := has("pipe") && s.Proto == "resp"
	if has("write") {
		for _, n := range cls {
			add("write", n, none)
		}
	}
	if has("append") && s.Proto == "resp" {
		add("append", 64, func(c *load.Config) { c.Writes, c.ValueLen = [][]string{{"APPEND", "KEY", "VALUE"}}, 16 })
	}
	if has("collections") && s.Proto == "resp" {
		for _, x := range collections {
			add(x.name, 64, func(c *load.Config) { c.Writes, c.ValueLen = x.writes, 16 })
		}
	}
	if pipe {
		add("write", 64, func(c *load.Config) { c.Depth = 16 })
	}
	if has("read") && !s.NoLinGet {
		for _, n := range cls {
			add("linget", n, func(c *load.Config) { c.ReadPct = 100 })
		}
		if pipe {
			add("linget", 64, func(c *load.Config) { c.ReadPct, c.Depth = 100, 16 })
		}
	}
	if has("stale") && (s.StaleCmd != "" || s.Proto == "etcd") {
		for _, n := range cls {
			if n == 1 || n == 64 || n == 1024 {
				add("stale", n, func(c *load.Config) { c.ReadPct, c.Stale = 100, true })
			}
		}
	}
	if has("mixed") {
		for _, n := range cls {
			if n >= 64 {
				add("mix90", n, func(c *load.Config) { c.ReadPct = 90 })
			}
		}
	}
	if has("large") {
		for _, n := range []int{1, 16, 64} {
			add("64KiB", n, func(c *load.Config) { c.ValueLen, c.Keys, c.FirstKey = 65536, 2000, 1e9 })
		}
	}
	getSet := script("redis.call('GET', KEYS[1]) return redis.call('SET', KEYS[1], ARGV[1])")
	if has("script") && s.Scripts {
		add("eval", 64, getSet)
		add("eval40", 64, func(c *load.Config) {
			script("for i = 1, 40 do redis.call('SET', KEYS[1] .. ':' .. i, ARGV[1]) end return 1")(c)
			c.Keys, c.ValueLen = 1000, 16
		})
	}
	if has("follower") && s.Forwards {
		add("write at follower", 64, atFollower(none))
		add("linget at follower", 64, atFollower(func(c *load.Config) { c.ReadPct = 100 }))
		add("mix50", 1, sharedConnection)
		add("mix50 at follower", 1, atFollower(sharedConnection))
		if s.Scripts {
			add("eval at follower", 64, atFollower(getSet))
		}
	}
	if has("sustained") {
		add("sustained", 64, sustained(1<<10, 300_000, 2e9))
	}
	if has("sustained-16k") {
		add("sustained 16KiB", 64, sustained(16<<10, 20_000, 3e9))
	}
	return out
}

// sustained returns a load of SETs that is long enough to include snapshots.
func sustained(valueLen, keys, firstKey int) func(*load.Config) {
	return func(c *load.Config) {
		c.ValueLen, c.Keys, c.FirstKey, c.Dur = valueLen, keys, firstKey, max(c.Dur, *long)
	}
}

// script returns a load of EVALs of source, each with one key and one value.
func script(source string) func(*load.Config) {
	return func(c *load.Config) { c.Writes = [][]string{{"EVAL", source, "1", "KEY", "VALUE"}} }
}

// sharedConnection is the load of 64 callers that share a connection, as with ioredis or Lettuce. Half of them write.
func sharedConnection(c *load.Config) { c.Depth, c.ReadPct = 64, 50 }

// atFollower sends a load to a follower instead of the leader.
func atFollower(mod func(*load.Config)) func(*load.Config) {
	return func(c *load.Config) {
		mod(c)
		if len(c.Addrs) > 1 {
			c.Addrs = c.Addrs[1:]
		}
	}
}
