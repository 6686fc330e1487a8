package resp_test

import (
	"fmt"
	"io"
	"testing"

	"github.com/raftkv/raftkv/server/resp"
	"github.com/raftkv/raftkv/server/resp/resptest"
)

// trackingPair returns a RESP3 connection with tracking, and another one. changed writes keys and then a
// tracked marker, and returns the invalidations that came before the marker's.
func trackingPair(t *testing.T, options string) (k, other *talker, changed func(keys ...string) []string) {
	addr, _ := resptest.Start(t, resptest.NewMemory(), resp.Config{})
	k, other = newTalker(t, addr), newTalker(t, addr)
	k.say("hello 3")
	k.expect("+OK", "client tracking on "+options)
	k.expect("_", "get marker")
	return k, other, func(keys ...string) (heard []string) {
		for _, key := range append(keys, "marker") {
			other.expect("+OK", "set "+key+" new")
		}
		for got := k.hear(); got != ">[invalidate [marker]]"; got = k.hear() {
			heard = append(heard, got)
		}
		k.expect("new", "get marker")
		return heard
	}
}

func TestKeysAreTrackedHoweverTheyAreRead(t *testing.T) {
	const get = `"return redis.call('get', KEYS[1])" 1 k`
	for name, requests := range map[string][]string{
		"eval":            {"eval " + get},
		"eval_ro":         {"eval_ro " + get},
		"fcall":           {`function load "#!lua name=l\nredis.register_function('f', function(k) return redis.call('get', k[1]) end)"`, "fcall f 1 k"},
		"transaction":     {"multi", "eval " + get, "exec"},
		"once":            {"session open", "once 2 1 eval " + get},
		"object encoding": {"object encoding k"},
		"memory usage":    {"memory usage k"},
		"sintercard":      {"sintercard 1 k"},
		"blocking xread":  {"xread block 1 streams k 0"},
	} {
		t.Run(name, func(t *testing.T) {
			k, _, changed := trackingPair(t, "")
			for _, request := range requests {
				k.say(request)
			}
			if got := fmt.Sprint(changed("k", "unread")); got != "[>[invalidate [k]]]" {
				t.Errorf("heard %s", got)
			}
		})
	}
}

// A lock holder that renews its lock on every invalidation would never rest if it were told of its own renewal.
func TestNoLoopHidesTheWritesOfOwnScripts(t *testing.T) {
	const renew = `eval "return redis.call('set', KEYS[1], 'mine', 'px', 60000)" 1 lock`
	const invalidated = "[>[invalidate [lock]]]"
	k, _, changed := trackingPair(t, "noloop")
	k.expect("+OK", renew)
	k.expect("+OK", renew)
	if got := changed(); got != nil {
		t.Errorf("after its own writes: %s", got)
	}
	if got := fmt.Sprint(changed("lock")); got != invalidated {
		t.Errorf("after another client's write: %s", got)
	}
	// The client may have cached this value, and cannot know whether a script changes it.
	k.expect("new", "get lock")
	k.expect("+OK", renew)
	if got := changed(); len(got) == 0 {
		t.Error("a value that GET returned was not invalidated")
	}

	k, _, changed = trackingPair(t, "")
	k.expect("+OK", renew)
	if got := changed(); len(got) == 0 {
		t.Error("no invalidation without NOLOOP")
	}
}

// The replies are those of Redis 7.4.
func TestInvalidationsAreRedirected(t *testing.T) {
	addr, _ := resptest.Start(t, resptest.NewMemory(), resp.Config{})
	k, target, other := newTalker(t, addr), newTalker(t, addr), newTalker(t, addr)
	heard := func(by *talker, want string) {
		t.Helper()
		if got := by.hear(); got != want {
			t.Errorf("heard %q, want %q", got, want)
		}
	}
	id := target.say("client id")[1:]
	k.expect("-ERR value is not an integer or out of range", "client tracking on redirect x")
	k.expect("-ERR The client ID you want redirect to does not exist", "client tracking on redirect 999")
	k.expect("-ERR syntax error", "client tracking on redirect")
	k.expect("-ERR A client can only redirect to a single other client", "client tracking on redirect "+id+" redirect "+id)
	if got := k.say("client tracking on redirect " + id); got != "+OK" {
		t.Fatal(got)
	}
	k.expect(":"+id, "client getredir")
	k.expectParts("client info", " redir="+id+" ")
	target.say("subscribe __redis__:invalidate")
	k.expect("nil", "get k")
	other.expect("+OK", "set k 1")
	heard(target, "[message __redis__:invalidate [k]]")
	other.expect("+OK", "flushall")
	heard(target, "[message __redis__:invalidate nil]")
	k.expect("+PONG", "ping")

	// In RESP3 the target needs no subscription.
	target.expect("+RESET", "reset")
	target.say("hello 3")
	k.expect("nil", "get k")
	other.expect("+OK", "set k 2")
	heard(target, ">[invalidate [k]]")

	k.say("hello 3")
	other.expect(":1", "client kill id "+id)
	k.expect("2", "get k")
	other.expect("+OK", "set k 3")
	heard(k, ">[tracking-redir-broken :"+id+"]")
	k.expect("[flags [+on +broken_redirect] redirect :"+id+" prefixes []]", "client trackinginfo")
	k.expect("+OK", "client tracking on")
	k.expect("3", "get k")
	other.expect("+OK", "set k 4")
	heard(k, ">[invalidate [k]]")

	// A target that has sent QUIT lingers until its client closes the socket.
	id = other.say("client id")[1:]
	k.expect("+OK", "client tracking on redirect "+id)
	k.expect("4", "get k")
	other.expect("+OK", "quit")
	if rest, err := other.r.ReadString(0); rest != "" || err != io.EOF {
		t.Fatalf("after QUIT: %q, %v", rest, err)
	}
	k.expect("[flags [+on +broken_redirect] redirect :"+id+" prefixes []]", "client trackinginfo")
}
