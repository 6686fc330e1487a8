package resp_test

import (
	"bytes"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/raftkv/raftkv/internal/memory"
	"github.com/raftkv/raftkv/internal/testenv"
	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/server/feed"
	"github.com/raftkv/raftkv/server/resp"
	"github.com/raftkv/raftkv/server/resp/resptest"
)

func liveHeap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // empties the sync.Pools
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

func charged(p *memory.Pool) int64 {
	return p.Used(memory.Input, memory.Replies, memory.Messages, memory.Requests, memory.Spare, memory.Tracked, memory.Kept)
}

func numbered(prefix string, n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprint(prefix, i))
	}
	return names
}

func encoded(words string, args ...string) []byte {
	return wire.AppendRequest(nil, append(strings.Fields(words), args...)...)
}

// skipTo sends requests, and returns how many bytes of replies came before end.
func (k *talker) skipTo(end string, requests []byte) (size int) {
	k.t.Helper()
	go k.nc.Write(requests) // ends with the connection at the latest
	for line := ""; line != end; size += len(line) {
		line = k.line()
	}
	return size
}

// run sends requests, and returns the size of their replies.
func (k *talker) run(requests ...[]byte) int {
	k.t.Helper()
	const end = "the-end"
	return k.skipTo(end, append(slices.Concat(requests...), encoded("ping", end)...))
}

// expectCharged fails if the heap does not shrink to what the pool was charged. The reader of a connection
// updates its account after the client has the reply.
func expectCharged(t *testing.T, what string, pool *memory.Pool, heapBefore, chargedBefore int64) {
	t.Helper()
	const perConnection = 128 << 10 // buffers at both ends, and the pool's granularity
	var kept, paid int64
	for range 50 {
		if kept, paid = liveHeap()-heapBefore, charged(pool)-chargedBefore; kept <= 2*paid+perConnection {
			return
		}
	}
	t.Errorf("%s: the connection keeps %d bytes, and is charged %d", what, kept, paid)
}

// No command, however many arguments it has or however often a transaction repeats it, keeps more than it is
// charged or makes a reply that is out of proportion.
func TestEveryCommandKeepsWhatItIsCharged(t *testing.T) {
	testenv.NotShort(t)
	pool := new(memory.Pool)
	addr, s := resptest.Start(t, resptest.NewMemory(), resp.Config{Pool: pool, Feed: feed.New(feed.Config{Events: 1}, 0)})
	admin := newTalker(t, addr)
	distinct, same := numbered("name", 5000), slices.Repeat([]string{"client"}, 2000)
	send := func(requests []byte) (k *talker, size int) {
		k = newTalker(t, addr)
		return k, k.run(encoded("hello 3"), encoded("client tracking on"), requests)
	}
	hangUp := func(k *talker) {
		for k.nc.Close(); s.Connections() > 1; {
			runtime.Gosched()
		}
	}
	for name := range strings.FieldsSeq(strings.Trim(admin.say("command list"), "[]")) {
		if slices.Contains([]string{"quit", "sync", "multi"}, name) { // no reply to PING follows
			continue
		}
		words := strings.ReplaceAll(name, "|", " ")
		for _, requests := range [][]byte{encoded(words, same...), slices.Concat(encoded("multi"), bytes.Repeat(encoded(words), 100), encoded("exec"))} {
			k, size := send(requests)
			if hangUp(k); size > 2<<20+50*len(requests) {
				t.Errorf("%s: %d bytes of requests get %d of replies", name, len(requests), size)
			}
		}
		var arity int
		if fmt.Sscanf(admin.say("command info "+name), "[["+name+" :%d", &arity); arity > 0 {
			continue
		}
		requests := encoded(words, distinct...)
		admin.expect("+OK", "flushall")
		heap, paid := liveHeap(), charged(pool)
		k, _ := send(requests)
		admin.expect("+OK", "flushall")
		expectCharged(t, name, pool, heap, paid)
		hangUp(k)
		runtime.KeepAlive(requests)
	}
	if left := pool.Used(memory.Tracked, memory.Kept); left != 0 {
		t.Errorf("%d bytes stay charged", left)
	}
}

func TestConnectionStateIsCharged(t *testing.T) {
	keys := numbered("key", 20_000)
	var prefixes []string
	for _, key := range keys[:5000] {
		prefixes = append(prefixes, "prefix", key+":")
	}
	tracking := slices.Concat(encoded("hello 3"), encoded("client tracking on"))
	var reads []byte
	for _, key := range keys {
		reads = append(reads, encoded("get", key)...)
	}
	ping := encoded("ping end")
	for _, tc := range []struct {
		name, end string
		requests  [][]byte
	}{
		{"tracked keys", "end", [][]byte{tracking, reads, ping}},
		{"prefixes", "end", [][]byte{encoded("hello 3"), encoded("client tracking on bcast", prefixes...), ping}},
		{"ended subscriptions", "end", [][]byte{encoded("subscribe", keys...), encoded("unsubscribe", keys[1:]...), ping}},
		{"queued empty arguments", "-ERR MULTI calls can not be nested",
			[][]byte{encoded("multi"), bytes.Repeat(encoded("del", make([]string, 1000)...), 200), encoded("multi")}},
		{"a large request and the start of another", ":0", [][]byte{encoded("sismember s", strings.Repeat("v", 3<<20)), []byte("*")}},
		{"a blocked command", "+OK", [][]byte{encoded("select 0"), encoded("blpop", append(keys, "0")...)}},
		{"a popped element", "end", [][]byte{encoded("rpush q", strings.Repeat("j", 3<<20)), encoded("blpop q 0"), ping}},
		{"a name", "end", [][]byte{encoded("client setname", strings.Repeat("n", 1<<20)), ping, ping}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			pool := new(memory.Pool)
			addr, _ := resptest.Start(t, resptest.NewMemory(), resp.Config{Pool: pool, Feed: feed.New(feed.Config{Events: 1}, 0)})
			admin, requests := newTalker(t, addr), slices.Concat(tc.requests...)
			admin.say("ping")
			heap := liveHeap()
			newTalker(t, addr).skipTo(tc.end, requests)
			if tc.name == "a blocked command" {
				for !strings.Contains(admin.say("info clients"), "blocked_clients:1") {
					runtime.Gosched()
				}
				var data int64 // the state machine accounts for its part
				fmt.Sscanf(admin.say("info memory"), "# Memory\r\nused_memory:%d", &data)
				heap += data
			}
			expectCharged(t, tc.name, pool, heap, 0)
			runtime.KeepAlive(requests)
		})
	}
}

func TestFullPoolInvalidatesTheLargestCache(t *testing.T) {
	var soft atomic.Int64
	soft.Store(2 << 20)
	pool := &memory.Pool{Limits: func() (int64, int64) { return soft.Load(), 8 << 20 }}
	addr, _ := resptest.Start(t, resptest.NewMemory(), resp.Config{Pool: pool})
	cache := func(keys int) *talker {
		k := newTalker(t, addr)
		k.run(encoded("hello 3"), encoded("client tracking on"))
		k.expect(":0", "exists "+strings.Join(numbered("k", keys), " "))
		if used := pool.Used(memory.Tracked); used > soft.Load()/2 || pool.Free() <= 0 {
			t.Errorf("tracked keys take %d bytes, %d are free", used, pool.Free())
		}
		return k
	}
	small, large, newest := cache(10), cache(3000), cache(2500)
	large.hears(">[invalidate _]")
	cache(9000).hears(">[invalidate _]") // these alone do not fit, and displace nobody
	newest.expect("+PONG", "ping")
	if info := newTalker(t, addr).say("info memory"); strings.Contains(info, "mem_clients_normal:0") {
		t.Error("INFO does not count tracked keys")
	}
	soft.Store(512 << 10)
	newest.hears(">[invalidate _]")
	small.expect("+PONG", "ping")
}

func TestFullPoolRefusesToKeepMore(t *testing.T) {
	var hard atomic.Int64
	hard.Store(8 << 20)
	pool := &memory.Pool{Limits: func() (int64, int64) { return 1 << 20, hard.Load() }}
	addr, _ := resptest.Start(t, resptest.NewMemory(), resp.Config{Pool: pool})
	greedy, k, names := newTalker(t, addr), newTalker(t, addr), " "+strings.Join(numbered("n", 2000), " ")
	const refusal = "use up their share of this node's memory"
	for got := greedy.say("subscribe" + names); !strings.Contains(got, refusal); got = greedy.hear() {
		if strings.Contains(got, "n1999") {
			t.Fatal("no subscription was refused")
		}
	}
	k.say("hello 3")
	k.expectParts("client tracking on bcast"+strings.ReplaceAll(names, " ", " prefix "), refusal)
	k.expectParts("blpop"+names+" 0", refusal)
	k.expectParts("watch"+names, refusal)
	k.say("multi")
	k.say("set unguarded 1")
	k.expectParts("exec", "EXECABORT")
	k.expect("+OK", "watch little")
	k.expect(">[subscribe little :1]", "subscribe little")

	hard.Store(256 << 10)
	if pool.Shed(); !greedy.ended() {
		t.Error("the largest subscriber outlives a pool that has shrunk")
	}
	k.expect("+PONG", "ping")
}

func TestUnreadLocalRepliesAreShed(t *testing.T) {
	pool := &memory.Pool{Limits: func() (int64, int64) { return 256 << 10, 512 << 10 }}
	addr, s := resptest.Start(t, resptest.NewMemory(), resp.Config{Pool: pool})
	newTalker(t, addr).nc.Write(bytes.Repeat([]byte("command docs\r\n"), 1000))
	for s.Stats().Slow == 0 {
		if used := pool.Used(memory.Replies); used > 1<<20 {
			t.Fatalf("%d bytes of replies wait", used)
		}
		runtime.Gosched()
	}
}

func TestLargeResultsOfTheReaderArePaged(t *testing.T) {
	addr, _ := resptest.Start(t, resptest.NewMemory(), resp.Config{})
	k, elements := newTalker(t, addr), numbered("element", 20_000)
	all := "[" + strings.Join(elements, " ") + "]"
	k.call(append([]string{"rpush", "l"}, elements...)...)
	k.pipe("multi; echo a; lrange l 0 -1; select 1; llen l; exec; llen l; select 0; blmpop 0 1 l left count 20000")
	k.hears("+OK", "+QUEUED", "+QUEUED", "+QUEUED", "+QUEUED", "[a "+all+" +OK :0]", ":0", "+OK", "[l "+all+"]")
}

// The reply to INFO is hundreds of times as long as its result.
func TestTransactionOfInfoIsNotFormattedInOnePiece(t *testing.T) {
	addr, _ := resptest.Start(t, resptest.NewMemory(), resp.Config{Feed: feed.New(feed.Config{Events: 1}, 0)})
	infos := strings.Repeat("info commandstats errorstats stats server; ", 6000)
	for _, requests := range []string{
		"multi; " + infos + "exec",
		"multi; select 0; " + infos + "exec",
	} {
		k, heap := newTalker(t, addr), liveHeap()
		k.pipe(requests)
		for k.line()[0] != '*' {
		}
		if kept := liveHeap() - heap; kept > 4<<20 {
			t.Errorf("%.40s: a client that does not read holds %d bytes", requests, kept)
		}
		k.nc.Close()
	}
}

func TestSlowLogAndMonitorAreBounded(t *testing.T) {
	addr, _ := resptest.Start(t, resptest.NewMemory(), resp.Config{})
	k, monitor := newTalker(t, addr), newTalker(t, addr)
	k.expect("+OK", "config set slowlog-log-slower-than 0 slowlog-max-len 10000")
	k.run(bytes.Repeat(encoded("exists", numbered(strings.Repeat("k", 120), 30)...), 1500))
	if size := k.run(encoded("slowlog get -1")); size > 3<<20 || size < 2<<20 {
		t.Errorf("the slow log has %d bytes", size)
	}
	monitor.expect("+OK", "monitor")
	k.call("set", "k", string(make([]byte, 2<<20)), "nx")
	if line := monitor.hear(); len(line) > 2<<20 || !strings.HasSuffix(line, ` more bytes)" "... (1 more arguments)"`) {
		t.Errorf("MONITOR shows %d bytes, ending with %q", len(line), line[max(0, len(line)-60):])
	}
}
