package resp_test

import (
	"fmt"
	"io"
	"math/rand/v2"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/raftkv/raftkv/node"
	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/server/feed"
	"github.com/raftkv/raftkv/server/resp"
	"github.com/raftkv/raftkv/server/resp/resptest"
	"github.com/raftkv/raftkv/statemachine"
)

// hears expects these replies in order. One that starts with "?" may be missing, and must not be the last.
func (k *talker) hears(want ...string) {
	k.t.Helper()
	for ; len(want) > 0; want = want[1:] {
		got := k.hear()
		if optional, is := strings.CutPrefix(want[0], "?"); is {
			if got == optional {
				continue
			}
			want = want[1:]
		}
		if got != want[0] {
			k.t.Fatalf("heard %q, want %q", got, want[0])
		}
	}
}

// pipe sends requests that are separated by semicolons, and reads nothing.
func (k *talker) pipe(requests string) {
	io.WriteString(k.nc, strings.ReplaceAll(requests, "; ", "\r\n")+"\r\n")
}

func trackingTalker(t *testing.T, addr, options string) *talker {
	k := newTalker(t, addr)
	k.say("hello 3")
	k.expect("+OK", "client tracking on "+options)
	return k
}

// lagging starts a server whose feed is behind its replies, as at a follower. It stands still while pause is locked.
func lagging(t *testing.T, cfg resp.Config) (addr string, pause *sync.Mutex) {
	m, steps := resptest.NewMemory(), make(chan func(), 1<<16)
	cfg.Feed, pause = feed.New(feed.Config{}, 0), new(sync.Mutex)
	cfg.Feed.Advance(0)
	m.Observe(func(c statemachine.Change) { steps <- func() { cfg.Feed.Observe(c) } })
	var applied raft.Index
	m.After = func(_ node.Request, rep *node.Reply) {
		if index := rep.Index; index > applied {
			applied = index
			steps <- func() { cfg.Feed.Advance(index) }
		}
	}
	t.Cleanup(func() { close(steps) }) // after the server has stopped
	go func() {
		for step := range steps {
			for range rand.IntN(20) {
				runtime.Gosched()
			}
			pause.Lock()
			step()
			pause.Unlock()
		}
	}()
	addr, _ = resptest.Start(t, m, cfg)
	return addr, pause
}

// The order is that of Redis 7.4.
func TestOwnInvalidationsPrecedeLaterReplies(t *testing.T) {
	addr, _ := lagging(t, resp.Config{})
	k := trackingTalker(t, addr, "")
	for i := range 50 {
		invalidated := fmt.Sprintf(">[invalidate [k%d]]", i)
		for _, tc := range []struct {
			requests string
			want     []string
		}{
			{"get K; set K 1; echo a", []string{"_", "+OK", invalidated, "a"}},
			{"set K 2; get K", []string{"+OK", "?" + invalidated, "2"}}, // a key that changed during a read may have stayed tracked
			{"set K 3; get K; del K; exists K", []string{"+OK", invalidated, "3", ":1", invalidated, ":0"}},
			{"multi; rpush K x y; exec; llen K", []string{"+OK", "+QUEUED", "[:2]", invalidated, ":2"}},
			{"lpop K; llen K", []string{"x", invalidated, ":1"}},
		} {
			k.pipe(strings.ReplaceAll(tc.requests, "K", fmt.Sprint("k", i)))
			k.hears(tc.want...)
		}
		k.pipe(fmt.Sprintf("blpop k%d 0; echo a", i))
		if got := k.hear() + k.hear(); !strings.Contains(got, invalidated) { // a blocking command may get it first
			t.Fatalf("BLPOP: %s", got)
		}
		k.hears("a")
	}
}

func TestKeyIsInvalidatedOnce(t *testing.T) {
	addr, pause := lagging(t, resp.Config{})
	k, other := trackingTalker(t, addr, ""), newTalker(t, addr)
	pause.Lock()
	other.expect(":1", "incr n")
	k.expect("1", "get n") // the feed has yet to report a change that this read saw
	pause.Unlock()
	k.expect("+OK", "set unread 1")
	k.expect("a", "echo a")
	for range 20 {
		other.say("incr n")
	}
	k.hears(">[invalidate [n]]")
	k.expect("+OK", "set unread 1")
	k.expectParts("info stats", "tracking_total_items:0")
}

// Clients that cache what they read, and drop what is invalidated, end up with the values of the server.
func TestCachesConverge(t *testing.T) {
	addr, _ := lagging(t, resp.Config{})
	clients := []*talker{trackingTalker(t, addr, ""), trackingTalker(t, addr, ""), trackingTalker(t, addr, "bcast")}
	caches := []map[string]string{{}, {}, {}}
	reply := func(i int) string {
		for {
			got := clients[i].hear()
			keys, is := strings.CutPrefix(got, ">[invalidate ")
			if !is {
				return got
			}
			for key := range strings.FieldsSeq(strings.Trim(keys, "[]")) {
				if delete(caches[i], key); key == "_" {
					clear(caches[i])
				}
			}
		}
	}
	for range 300 {
		sent := make([][]string, len(clients))
		for i, k := range clients {
			for range 1 + rand.IntN(5) {
				request := []string{"get ", "get ", "incr "}[rand.IntN(3)] + string(rune('a'+rand.IntN(3)))
				if rand.IntN(50) == 0 {
					request = "flushdb sync"
				}
				sent[i] = append(sent[i], request)
			}
			k.pipe(strings.Join(sent[i], "; "))
		}
		for i := range clients {
			for _, request := range sent[i] {
				if got := reply(i); request[0] == 'g' {
					caches[i][request[4:]] = got
				}
			}
		}
		for i, k := range clients {
			k.pipe("publish barrier x; echo done; eval \"return redis.call('mget','a','b','c')\" 0")
			reply(i)
			reply(i)
			for j, want := range strings.Fields(strings.Trim(reply(i), "[]")) {
				if got, cached := caches[i][string(rune('a'+j))]; cached && got != want {
					t.Fatalf("after %q, client %d caches %c=%s, want %s", sent, i, 'a'+j, got, want)
				}
			}
		}
	}
}

func TestBroadcastHasOneMessagePerPrefixAndWrite(t *testing.T) {
	addr, _ := lagging(t, resp.Config{})
	k := trackingTalker(t, addr, "bcast prefix a prefix b")
	k.pipe("mset a2 1 b1 1 c 1 a1 1 a2 2; echo end")
	k.hears("+OK", ">[invalidate [a1 a2]]", ">[invalidate [b1]]", "end")
}

func TestSubscriptionEndsAfterAnsweredMessages(t *testing.T) {
	addr, _ := lagging(t, resp.Config{})
	publisher := newTalker(t, addr)
	for range 20 {
		for request, reply := range map[string]string{"unsubscribe": "[unsubscribe c :0]", "reset": "+RESET", "quit": "+OK"} {
			k := newTalker(t, addr)
			publisher.say("publish c early")
			k.say("subscribe c")
			publisher.say("publish c last")
			k.pipe(request)
			k.hears("[message c last]", reply)
		}
		k := newTalker(t, addr)
		k.say("hello 3")
		k.say("subscribe own")
		k.pipe("publish own m; unsubscribe")
		if got := k.hear() + k.hear(); !strings.Contains(got, "[message own m]") {
			t.Fatalf("before the confirmation: %s", got)
		}
		k.hears(">[unsubscribe own :0]")
	}
}

func TestClientsThatWaitForAStuckFeedAreClosed(t *testing.T) {
	addr, pause := lagging(t, resp.Config{CutOffAfter: time.Millisecond})
	k, other := trackingTalker(t, addr, ""), newTalker(t, addr)
	pause.Lock()
	defer pause.Unlock()
	k.pipe("set k 1")
	other.expect("+OK", "set other 1")
	if got, err := io.ReadAll(k.r); len(got) > 0 || err != nil {
		t.Errorf("read %q, %v; want the end of the connection", got, err)
	}
	other.expect("+PONG", "ping")
}

// The letters are those of Redis 7.4.
func TestClientListFlags(t *testing.T) {
	addr, _ := resptest.Start(t, resptest.NewMemory(), resp.Config{})
	admin := newTalker(t, addr)
	for requests, want := range map[string]string{
		"client no-evict on; reset":              "flags=N db=0 sub=0 psub=0 ssub=0 multi=-1 watch=0 ",
		"watch a b; multi; set a 1":              "flags=x db=0 sub=0 psub=0 ssub=0 multi=1 watch=2 ",
		"blpop q 0":                              "flags=b ",
		"monitor":                                "flags=O ",
		"hello 3; client tracking on; readonly":  "flags=tr ",
		"client no-evict on; client no-touch on": "flags=eT ",
		"hello 3; client tracking on bcast; subscribe c; multi":          "flags=PxtB ",
		"client tracking on redirect OTHER; client kill id OTHER; ping ": "flags=tR ",
	} {
		k, other := newTalker(t, addr), newTalker(t, addr).say("client id")[1:]
		list := "client list id " + k.say("client id")[1:]
		k.pipe(strings.ReplaceAll(requests, "OTHER", other))
		for try, got := 0, ""; !strings.Contains(got, want); got = admin.say(list) {
			if try++; try > 50_000 {
				t.Fatalf("%s: %s, want %s", requests, got, want)
			}
		}
	}
}
