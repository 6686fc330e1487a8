//go:build !race

package resp_test

import (
	"bytes"
	"fmt"
	"runtime"
	"strings"
	"testing"

	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/server/resp"
	"github.com/raftkv/raftkv/server/resp/resptest"
)

// measure returns the size of the reply to a request, and all that the process allocated meanwhile.
func (k *talker) measure(t *testing.T, request string) (size, allocated int) {
	b := wire.AppendRequest(wire.AppendRequest(nil, strings.Fields(request)...), "ping")
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	k.nc.Write(b)
	for {
		line, err := k.r.ReadSlice('\n')
		if bytes.Equal(line, []byte("+PONG\r\n")) {
			break
		} else if len(line) == 0 {
			t.Fatal(request, err)
		}
		size += len(line)
	}
	runtime.ReadMemStats(&after)
	return size, int(after.TotalAlloc - before.TotalAlloc)
}

// The race detector changes what is allocated, hence the build tag.
func TestLargeRepliesAllocateAtMostTwiceTheirSize(t *testing.T) {
	addr, _ := resptest.Start(t, resptest.NewMemory(), resp.Config{})
	for i := 0; i < 20_000; i += 1000 {
		newTalker(t, addr).call("eval", `for i = ARGV[1] + 1, ARGV[1] + 1000 do
			local name = string.rep('m', 195) .. i
			redis.call('geoadd', 'zset', i / 10000, 1, name)
			redis.call('xadd', 'stream', i, 'f', name)
			redis.call('hset', 'hash', name, name)
			redis.call('sadd', 'set', name)
			redis.call('rpush', 'list', name)
			redis.call('set', name, 1)
		end`, "0", fmt.Sprint(i))
	}
	k := newTalker(t, addr)
	k.call("set", "string", strings.Repeat("v", 4<<20))
	k.say("copy string paged")
	k.say("setbit paged 0 1")
	k.call("hset", "wide", "f", strings.Repeat("v", 20_000))
	k.say("xgroup create stream noack 0")
	k.say("xgroup create stream g 0")
	k.measure(t, "xreadgroup group g "+strings.Repeat("c", 200)+" streams stream >")
	const unrelated = 512 << 10 // the allocations are counted for the whole process
	for _, request := range []string{
		"dump string", "dump paged", "dump list", "dump hash", "dump set", "dump zset", "dump stream",
		"sunion set", "sdiff set none", "sort list alpha", "zunion 1 zset",
		"get string", "getrange string 1 -2", "mget string string", "getdel string", "keys *",
		"hgetall hash", "hkeys hash", "hvals hash", "hrandfield hash 15000 withvalues", "hmget wide" + strings.Repeat(" f", 200),
		"smembers set", "srandmember set -20000", "sinter set set", "spop set 20000",
		"lrange list 0 -1", "lrange list 1 -2", "lpop list 10000", "lmpop 1 list left count 10000",
		"zrange zset 0 -1", "zrange zset 1 -2 withscores", "zrandmember zset 15000",
		"georadius_ro zset 0 0 999 km", "geosearch zset fromlonlat 0 0 byradius 999 km asc withcoord withdist",
		"zpopmin zset 10000", "zmpop 1 zset max count 10000",
		"xrange stream - +", "xrevrange stream + - count 15000", "xread streams stream 0",
		"xreadgroup group noack c noack streams stream >",
		"xpending stream g - + 20000", "xinfo stream stream full count 0", "xread block 1 streams stream 0",
		"xreadgroup group g " + strings.Repeat("c", 200) + " streams stream 0", "xautoclaim stream g other 0 0 count 20000",
	} {
		size, allocated := newTalker(t, addr).measure(t, request)
		if t.Logf("%.2f times %d bytes: %.50s", float64(allocated)/float64(size), size, request); size < 1<<20 || allocated > 2*size+unrelated {
			t.Error("want a large reply and a factor of at most 2")
		}
	}
}
