package migration

import (
	"fmt"
	"math/rand/v2"
	"strings"

	"github.com/raftkv/raftkv/internal/testenv"
)

// writes are templates of commands. A word that ends in # is a key, V a value, N a small
// number, F a score. Many are not idempotent, so applying one twice shows.
var writes = strings.Split(`SET s# V,APPEND s# V,INCR n#,INCRBYFLOAT f# 0.1,SETBIT s# N 1,SET s# V EX 90000,PEXPIREAT l# 4000000000123,EXPIRE x# 90000,PERSIST l#,`+
	`MSET s# V s# V,DEL h#,RENAME s# s#,COPY z# z# REPLACE,RPUSH l# V V V,LPOP l#,RPOPLPUSH l# l#,SADD e# V V V,SADD i# N N,SPOP e#,SUNIONSTORE e# e# i#,`+
	`HSET h# V V N V,HINCRBY h# n 3,HEXPIRE h# 90000 FIELDS 1 n,PFADD p# V,ZADD z# F V F V,ZINCRBY z# 0.1 N,ZPOPMIN z#,XADD x# * a V,XADD x# * a V,XADD x# MAXLEN 5 * V V b V,XGROUP CREATE x# g 0 MKSTREAM,`+
	`XREADGROUP GROUP g N COUNT 2 STREAMS x# >,SELECT 0,SELECT 1,SELECT 15,MOVE s# 1,EVAL redis.call('incr';KEYS[1])redis.call('incr';KEYS[2]) 2 n# n#`, ",")

const library = "#!lua name=lib\nredis.register_function('f', function() return 1 end)"

func randomValue(rng *rand.Rand) string {
	switch rng.IntN(8) {
	case 0, 1:
		return fmt.Sprint(int64(rng.Uint64()) >> rng.IntN(64))
	case 2:
		return strings.Repeat("ab", rng.IntN(1<<rng.IntN(13)))
	}
	b := make([]byte, rng.IntN(12))
	for i := range b {
		b[i] = byte(rng.Int())
	}
	return string(b)
}

func expand(rng *rand.Rand, template string) []string {
	args := strings.Fields(strings.ReplaceAll(template, ";", ","))
	for i, word := range args {
		switch {
		case strings.HasSuffix(word, "#"):
			args[i] = fmt.Sprint(word, rng.IntN(8))
		case word == "V":
			args[i] = randomValue(rng)
		case word == "N":
			args[i] = fmt.Sprint(rng.IntN(300))
		case word == "F":
			args[i] = []string{"inf", "-inf", "1e300", "7", fmt.Sprint(rng.NormFloat64())}[rng.IntN(5)]
		}
	}
	return args
}

// write sends n random writes. Some fail, for example on a missing key.
func (s *server) write(rng *rand.Rand, n int) {
	for range n {
		s.Do(expand(rng, writes[rng.IntN(len(writes))])...)
	}
	s.must("SELECT", "0")
}

// fill writes random data of every type and encoding, including values that are loaded in parts.
func (s *server) fill(seed uint64) {
	rng := rand.New(rand.NewPCG(seed, 0))
	s.write(rng, 2000)
	for command, member := range map[string]string{"RPUSH": " V", "SADD": " V", "HSET": " V V", "ZADD": " F V"} {
		s.must(expand(rand.New(rand.NewPCG(seed, 1)), command+" large-"+command+strings.Repeat(member, 6000))...)
	}
	s.must("EXPIRE", "large-HSET", "90000")
	s.must("HSET", "large-HSET", "n", "1")
	s.Do("HEXPIRE", "large-HSET", "80000", "FIELDS", "1", "n")
	s.Do("FUNCTION", "LOAD", library)
	s.must("PFADD", "hll", "a", "b")
	s.must("EVAL", "for i = 1, 5000 do redis.call('xadd', KEYS[1], i, 'n', i) end", "1", "large-stream")
	for _, n := range []int{124, 125, 126, 16377, 16379} { // around the steps of a listpack's size field
		s.must("XADD", "large-stream", "*", "n", strings.Repeat("x", n))
	}
	s.must("XGROUP", "CREATE", "large-stream", "g", "0")
	s.must("XREADGROUP", "GROUP", "g", "c", "STREAMS", "large-stream", ">")
	s.must("XDEL", "large-stream", "7")
	s.must("XGROUP", "CREATE", "empty-stream", "g", "0", "MKSTREAM")
}

// save writes dump.rdb, once the snapshot for an earlier replica has ended.
func (s *server) save() {
	testenv.Eventually(s.t, "SAVE", func() bool { return s.Do("SAVE").Text() == "OK" })
}
