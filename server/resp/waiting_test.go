package resp_test

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/raftkv/raftkv/server/resp"
	"github.com/raftkv/raftkv/server/resp/resptest"
	"github.com/raftkv/raftkv/statemachine"
)

// begin sends a request whose answer may take long, and waits until so many clients wait.
func (k *talker) begin(c *talker, waiting int, request string) {
	k.t.Helper()
	if _, err := io.WriteString(k.nc, request+"\r\n"); err != nil {
		k.t.Fatal(err)
	}
	c.untilWaiting(waiting)
}

func (k *talker) untilWaiting(n int) {
	k.t.Helper()
	k.until(fmt.Sprintf("blocked_clients:%d\r", n), "info clients")
}

// until repeats a request until the reply has a text.
func (k *talker) until(text, request string) {
	k.t.Helper()
	look := time.NewTicker(time.Millisecond)
	defer look.Stop()
	late := time.After(20 * time.Second)
	for {
		got := k.say(request)
		if strings.Contains(got, text) {
			return
		}
		select {
		case <-look.C:
		case <-late:
			k.t.Fatalf("%s: %s never came: %s", request, text, got)
		}
	}
}

// Who waited first is served first, each element goes to one client, and who pushed sees it gone.
func TestClientsAreServedInOrder(t *testing.T) {
	addr, _ := resptest.Start(t, resptest.NewMemory(), resp.Config{})
	c := newTalker(t, addr)
	var waiting [3]*talker
	for i := range waiting {
		waiting[i] = newTalker(t, addr)
		waiting[i].begin(c, i+1, "blpop other q 0")
	}
	c.expect(":2", "rpush q a b")
	c.expect(":0", "llen q")
	c.expect(":1", "lpush other c")
	for i, want := range []string{"[q a]", "[q b]", "[other c]"} {
		if got := waiting[i].hear(); got != want {
			t.Errorf("client %d got %s, want %s", i, got, want)
		}
	}
	c.untilWaiting(0)
}

func TestWaitsEnd(t *testing.T) {
	m := resptest.NewMemory()
	addr, _ := resptest.Start(t, m, resp.Config{})
	c, k := newTalker(t, addr), newTalker(t, addr)
	t.Run("after their time", func(t *testing.T) {
		k.expect("nil", "blpop q 0.01")
		k.expect("nil", "blmove q r left left 0.01")
		c.untilWaiting(0)
		c.expect(":1", "rpush q kept")
		c.expect("kept", "lpop q")
	})
	t.Run("with the client, whose element is put back", func(t *testing.T) {
		gone := newTalker(t, addr)
		gone.begin(c, 1, "blpop q 0")
		gone.nc.Close()
		c.untilWaiting(0)
		c.expect(":1", "rpush q kept")
		c.expect("kept", "lpop q")
	})
	t.Run("by CLIENT UNBLOCK", func(t *testing.T) {
		id := k.say("client id")
		k.begin(c, 1, "blpop q 0")
		c.expect(":1", "client unblock "+id[1:])
		if got := k.hear(); got != "nil" {
			t.Error(got)
		}
		k.begin(c, 1, "blpop q 0")
		c.expect(":1", "client unblock "+id[1:]+" error")
		if got := k.hear(); got != "-UNBLOCKED client unblocked via CLIENT UNBLOCK" {
			t.Error(got)
		}
		c.expect(":0", "client unblock "+id[1:])
	})
	t.Run("not with the leader", func(t *testing.T) {
		k.begin(c, 1, "blpop q 0")
		m.Elect()
		c.untilWaiting(1)
		c.expect(":1", "rpush q a")
		if got := k.hear(); got != "[q a]" {
			t.Error(got)
		}
	})
}

// In MULTI nothing waits, and what a client sends while it waits is answered behind it.
func TestWaitingInItsPlace(t *testing.T) {
	addr, _ := resptest.Start(t, resptest.NewMemory(), resp.Config{})
	c, k := newTalker(t, addr), newTalker(t, addr)
	k.expect("+OK", "multi")
	k.expect("+QUEUED", "blpop q 0")
	k.expect("+QUEUED", "rpush q a b")
	k.expect("+QUEUED", "brpop q 0")
	k.expect("[nil :2 [q b]]", "exec")
	k.expect("[q a]", "blpop q 0")
	k.begin(c, 1, "blpop q 0\r\nget x\r\necho behind")
	c.expect("+OK", "set x y")
	c.expect("+OK", "multi")
	c.expect("+QUEUED", "rpush q c d")
	c.expect("+QUEUED", "llen q")
	c.expect("[:2 :2]", "exec")
	c.expect(":1", "llen q")
	for _, want := range []string{"[q c]", "y", "behind"} {
		if got := k.hear(); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	k.expect("-WRONGTYPE Operation against a key holding the wrong kind of value", "blpop x 0")
	k.expect("-ERR timeout is negative", "blpop q -1")
	k.expect("-ERR timeout is not a float or out of range", "blpop q x")
}

// Separate batches would take a disk sync each.
func TestBlockingCommandSharesABatchWithEarlierWrites(t *testing.T) {
	b := &batches{Memory: resptest.NewMemory()}
	waits := resp.NewWaits(statemachine.New(statemachine.DefaultLimits()), 1) // nobody blocks
	k := newTalker(t, resptest.Serve(t, resp.New(resp.Config{Waits: waits}, b, b)))
	k.pipeline("rpush q a; blpop q 0")
	k.expectReplies(":1", "[q a]")
	if len(b.sizes) != 1 {
		t.Errorf("batches of %v requests, want one", b.sizes)
	}
}
