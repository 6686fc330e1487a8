package resp_test

import (
	"context"
	"fmt"
	"log/slog"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/raftkv/raftkv/internal/memory"
	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/server/resp"
	"github.com/raftkv/raftkv/server/resp/resptest"
)

func (k *talker) call(args ...string) string {
	k.nc.Write(wire.AppendRequest(nil, args...))
	return k.hear()
}

func TestSlowestSubscriberIsClosedAboveTheSharedLimit(t *testing.T) {
	expectSlowestSubscriberClosed(t, resp.Config{MessageBytes: 2 << 20, OutputBytes: 1 << 30})
}

func TestSlowestSubscriberIsClosedUnderPressure(t *testing.T) {
	expectSlowestSubscriberClosed(t, resp.Config{MustYield: func(n int64) bool { return n > 2<<20 }, OutputBytes: 1 << 30})
}

func TestSlowestSubscriberIsClosedAboveTheHardLimit(t *testing.T) {
	pool := &memory.Pool{Limits: func() (int64, int64) { return 1 << 20, 2 << 20 }}
	t.Cleanup(func() { // after the server has stopped
		if used := pool.Used(memory.Input, memory.Replies, memory.Messages, memory.Requests, memory.Spare); used != 0 {
			t.Errorf("%d bytes stay charged", used)
		}
	})
	expectSlowestSubscriberClosed(t, resp.Config{Pool: pool, OutputBytes: 1 << 30})
}

func expectSlowestSubscriberClosed(t *testing.T, cfg resp.Config) {
	addr, s := resptest.Start(t, resptest.NewMemory(), cfg)
	publisher, fast, text := newTalker(t, addr), newTalker(t, addr), strings.Repeat("m", 128<<10)
	fast.say("subscribe c")
	newTalker(t, addr).say("subscribe c")
	for i := 0; s.Stats().Slow == 0; i++ {
		if i == 500 {
			t.Fatal("the subscriber that reads nothing is still connected")
		}
		publisher.call("publish", "c", text)
		if got := fast.hear(); !strings.Contains(got, text) {
			t.Fatalf("message %d: %.80s", i, got)
		}
	}
	fast.expectParts("ping", "pong")
}

func TestStalledClientIsClosedForAPromptOne(t *testing.T) {
	addr, s := resptest.Start(t, resptest.NewMemory(), resp.Config{ReplyBytes: func() int64 { return 1 << 20 }})
	prompt, stalled, job := newTalker(t, addr), newTalker(t, addr), strings.Repeat("j", 128<<10)
	prompt.call("rpush", "jobs", job)
	prompt.expect(":1000001", "setrange large 1000000 x")
	fmt.Fprint(stalled.nc, "mget", strings.Repeat(" large", 30), "\r\n") // more than the socket buffers hold
	if _, err := stalled.nc.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	if got := prompt.say("lpop jobs"); got != job || s.Stats().Slow != 1 {
		t.Errorf("LPOP: %.40s; %d connections closed, want 1", got, s.Stats().Slow)
	}
}

func TestWorkerThatBlocksAfterALargeRequestIsNotStalled(t *testing.T) {
	pool := new(memory.Pool)
	addr, _ := resptest.Start(t, resptest.NewMemory(), resp.Config{Pool: pool})
	worker, producer := newTalker(t, addr), newTalker(t, addr)
	set := wire.AppendRequest(nil, "set", "result", strings.Repeat("r", 1<<20))
	worker.nc.Write(set[:len(set)-2])
	for pool.Used(memory.Input) < 1<<20 {
		runtime.Gosched()
	}
	worker.nc.Write([]byte("\r\nblpop jobs 0\r\n"))
	worker.hear()
	for !strings.Contains(producer.say("info clients"), "blocked_clients:1") {
		runtime.Gosched()
	}
	pool.Evict(time.Nanosecond, func() bool { return true }, memory.Input)
	producer.expect(":1", "rpush jobs next")
	if got := worker.hear(); !strings.Contains(got, "next") {
		t.Errorf("the worker got %q", got)
	}
}

func TestSharedMessageCountsOnce(t *testing.T) {
	addr, _ := resptest.Start(t, resptest.NewMemory(), resp.Config{MessageBytes: 1 << 20})
	subscribers, text := make([]*talker, 20), strings.Repeat("m", 512<<10)
	for i := range subscribers {
		subscribers[i] = newTalker(t, addr)
		subscribers[i].say("subscribe c")
	}
	newTalker(t, addr).call("publish", "c", text)
	for _, k := range subscribers {
		if got := k.hear(); !strings.Contains(got, text) {
			t.Fatalf("%.80s", got)
		}
	}
}

func TestConnectionsDoNotPinLargeRequests(t *testing.T) {
	addr, _ := resptest.Start(t, resptest.NewMemory(), resp.Config{})
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	value, before := strings.Repeat("v", 3<<20), heap()
	for range 10 {
		k := newTalker(t, addr)
		k.call("sismember", "s", value)
		k.expect("+PONG", "ping")
	}
	if grew := heap() - before; grew > 15<<20 {
		t.Errorf("ten idle connections hold %d bytes", grew)
	}
}

// Scripts format a reply in one piece, so they serve as the reference.
func TestPagedRepliesEqualWholeOnes(t *testing.T) {
	addr, _ := resptest.Start(t, resptest.NewMemory(), resp.Config{})
	k := newTalker(t, addr)
	k.call("eval", `for i = 1, 1201 do
		local name = string.rep('m', 160) .. i
		redis.call('geoadd', 'places', i / 1000, 1, name)
		redis.call('zadd', 'scores', i, name)
		redis.call('xadd', 's' .. i % 2, i, 'f', name)
	end`, "0")
	for _, request := range []string{"xgroup create s0 g 0", "xgroup create s1 g 0", "xreadgroup group g c streams s0 s1 > >", "xdel s0 1000"} {
		k.say(request)
	}
	for _, proto := range []int{2, 3} {
		k.say(fmt.Sprint("hello ", proto))
		for _, request := range []string{
			"zpopmin z 2000", "zmpop 1 z max count 2000", "xread streams s0 s1 0 0", "xread block 0 streams s0 s1 0 0",
			"georadius_ro places 0 0 999 km", "georadius_ro places 0 0 999 km withdist withhash",
			"xrange s0 - +", "xinfo stream s0 full count 0", "xreadgroup group g c streams s0 0", "xautoclaim s1 g c 0 0 count 2000",
		} {
			k.say("copy scores z replace")
			want := k.say(fmt.Sprintf(`eval "redis.setresp(%d) return redis.call(unpack(ARGV))" 0 %s`, proto, strings.Replace(request, "block 0 ", "", 1)))
			k.say("copy scores z replace")
			got := k.say(request)
			unordered := proto == 3 && request[0] == 'x' // a Lua table does not keep the order of a map
			if got != want && !unordered || len(got) != len(want) || len(got) < 64<<10 {
				t.Errorf("RESP%d %s: %d bytes, want %d:\n%.200s\n%.200s", proto, request, len(got), len(want), got, want)
			}
		}
		k.say("xack s0 g 1000") // in RESP3 its nil would end the Lua table
	}
}

// panicking fails on audit lines, like a command with a bug.
type panicking struct{ slog.Handler }

func (panicking) Enabled(context.Context, slog.Level) bool { return true }

func (panicking) Handle(_ context.Context, r slog.Record) error {
	if r.Message == "a script called audited commands" {
		panic("a bug")
	}
	return nil
}

func TestScriptCannotEndTheLeader(t *testing.T) {
	addr, _ := resptest.Start(t, resptest.NewMemory(), resp.Config{CallBytes: 1 << 20, Log: slog.New(panicking{slog.DiscardHandler})})
	k := newTalker(t, addr)
	k.expect(":5000", "rpush l"+strings.Repeat(" x", 5000))
	k.expectParts(`eval "redis.call('set','k','v') redis.pcall('lrange','l',0,-1)" 0`, "did nothing", "memory budget")
	k.expectParts(`eval "redis.call('set','k','v') redis.call('flushall')" 0`, "did nothing", "internal error")
	k.expect(":0", "exists k")
	k.expect(":100", `eval "return #redis.call('lrange','l',0,99)" 0`)
}
