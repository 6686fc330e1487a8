package resp

import (
	"crypto/tls"
	"math"
	"net"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/raftkv/raftkv/internal/memory"
	"github.com/raftkv/raftkv/internal/testcert"
	"github.com/raftkv/raftkv/node"
)

func unlimitedRing(limit, maxBytes int) *ring {
	return newRing(limit, maxBytes, &intake{pool: new(memory.Pool), limit: math.MaxInt64}, nil)
}

func TestLongPipelinesDivideTheBuffers(t *testing.T) {
	b := &intake{pool: new(memory.Pool), limit: 1000 * openBytes}
	rings := make([]*ring, 10)
	for i := range rings {
		rings[i] = newRing(1000, 1<<20, b, nil)
		rings[i].add(make([]slot, leanSlots+i%2)) // every other one is long
	}
	if got := rings[1].window(); got != 200 {
		t.Errorf("a window of %d among five long pipelines, want 200", got)
	}
	for _, r := range rings[2:] {
		r.release()
		r.release() // as when it is closed for stalling
	}
	if got := rings[1].window(); got != 1000 || b.deep.Load() != 1 {
		t.Errorf("a window of %d among %d long pipelines, want 1000 and 1", got, b.deep.Load())
	}
}

// The node refers to a closed connection until its job ends, and one job can answer thousands of them.
func TestClosedConnectionKeepsNoLateResult(t *testing.T) {
	r := unlimitedRing(1, 1<<20)
	r.add(make([]slot, 1))
	r.release()
	result := make([]byte, 1<<20)
	ref := weak.Make(&result[0])
	r.fill([]node.Reply{{Outcome: node.Applied, Result: result}})
	runtime.GC()
	if ref.Value() != nil {
		t.Error("the result is still in memory")
	}
	runtime.KeepAlive(r)
}

// sender returns a connection that holds so many bytes of an open transaction.
func sender(s *Server, bytes int) *conn {
	nc, _ := net.Pipe()
	c := newConn(s, nc, 1)
	c.multi = &multi{bytes: bytes}
	return c
}

func TestOverdueRequestYieldsOnlyUnderPressure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, pressure := range []bool{false, true} {
			s := New(Config{RequestBytes: memory.Unit, MustYield: func(int64) bool { return pressure }}, nil, nil)
			first, second := sender(s, 2*memory.Unit), sender(s, 2*memory.Unit)
			first.awaitBuffers()
			var reads atomic.Bool
			go func() { reads.Store(second.awaitBuffers()) }()
			if synctest.Wait(); reads.Load() {
				t.Fatal("the first connection must continue, and the second wait")
			}
			time.Sleep(turnLasts)
			if synctest.Wait(); !reads.Load() {
				t.Fatal("the second connection still waits")
			}
			second.multi.bytes += memory.Unit
			if !second.awaitBuffers() || (first.ctx.Err() != nil) != pressure {
				t.Errorf("pressure: %t; the first connection: %v; the second: %v", pressure, first.ctx.Err(), second.ctx.Err())
			}
		}
	})
}

// A client may read no reply until it has sent its whole pipeline.
func TestInputGoesOnWhileItsOwnRepliesFillThePool(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pool := &memory.Pool{Limits: func() (int64, int64) { return 1 << 20, 8 << 20 }}
		s, began := New(Config{Pool: pool}, nil, nil), time.Now()
		c, small, other := sender(s, 1<<20), sender(s, 100), sender(s, 1<<20)
		c.ring.add([]slot{{done: true, bytes: 2 << 20}})
		if !c.awaitBuffers() || !small.awaitBuffers() || time.Since(began) > 0 {
			t.Fatal("the first large request, or a small one, had to wait")
		}
		go other.awaitBuffers()
		if synctest.Wait(); other.yieldTurn != nil {
			t.Fatal("two large requests are read at once")
		}
		c.multi = nil
		c.awaitBuffers()
		if synctest.Wait(); other.yieldTurn == nil {
			t.Error("a complete request keeps its turn")
		}
	})
}

func TestClientThatReadsALargeReplyOutlivesAStalledOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(Config{Pool: &memory.Pool{Limits: func() (int64, int64) { return 1 << 20, 8 << 20 }}}, nil, nil)
		ours, theirs := net.Pipe()
		reader, stalled := newConn(s, ours, 1), sender(s, 0)
		reader.ring.add([]slot{{done: true, bytes: 8 << 20}})
		stalled.ring.add([]slot{{done: true, bytes: 1 << 20}})
		time.Sleep(time.Second)
		go theirs.Read(make([]byte, 1))
		reader.sendBytes([]byte("$"))
		if s.Shed(); reader.ctx.Err() != nil || stalled.ctx.Err() == nil {
			t.Errorf("the reader: %v; the stalled client: %v", reader.ctx.Err(), stalled.ctx.Err())
		}
	})
}

func TestLimitOnMessagesSparesAnUpload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(Config{MessageBytes: 1 << 20}, nil, nil)
		upload, subscriber := sender(s, 1<<20), sender(s, 0)
		upload.awaitBuffers()
		time.Sleep(time.Second)
		if subscriber.push(0, &message{b: make([]byte, 2<<20)}); upload.ctx.Err() != nil || subscriber.ctx.Err() == nil {
			t.Errorf("the upload: %v; the subscriber: %v", upload.ctx.Err(), subscriber.ctx.Err())
		}
	})
}

// Linux wakes a blocked writer only when much of the send buffer is free, which takes a slow reader long.
func TestSlowReaderIsNotStalled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(Config{Pool: &memory.Pool{Limits: func() (int64, int64) { return 1 << 20, 8 << 20 }}}, nil, nil)
		c := sender(s, 0)
		c.try = func([]byte) int { return 1 }
		c.ring.add([]slot{{done: true, bytes: 2 << 20}})
		go c.sendBytes(make([]byte, 10_000))
		time.Sleep(2*memory.Stalled + mostProbe/2)
		s.cfg.Pool.Evict(10*leastProbe, func() bool { return true }, memory.Replies)
		if c.ctx.Err() != nil {
			t.Error("the reader was closed")
		}
		c.kill()
	})
}

// The applier evicts clients, so closing one must not wait until it takes TLS's closing alert.
func TestClosingATLSClientDoesNotWait(t *testing.T) {
	files := testcert.New(t, "ca").Issue(t, t.TempDir(), "n1", 1)
	pair, err := tls.LoadX509KeyPair(files.Cert, files.Key)
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		ours, theirs := net.Pipe()
		defer theirs.Close()
		server := tls.Server(ours, &tls.Config{Certificates: []tls.Certificate{pair}, SessionTicketsDisabled: true})
		go tls.Client(theirs, &tls.Config{InsecureSkipVerify: true}).Handshake()
		if err := server.Handshake(); err != nil {
			t.Fatal(err)
		}
		before := time.Now()
		if newConn(New(Config{}, nil, nil), server, 1).evict(memory.Replies); !time.Now().Equal(before) {
			t.Error("it waited for the client")
		}
	})
}

// Without its results, the writer would report an error for a write that was applied.
func TestFloodedSubscriberIsClosedBeforeItsResultsAreDropped(t *testing.T) {
	var c *conn
	ours, _ := net.Pipe()
	c = newConn(New(Config{OutputBytes: 1 << 20}, nil, nil), closeHook{ours, func() {
		if c.ring.released {
			t.Error("the results were dropped while the connection was open")
		}
	}}, 1)
	if c.push(0, &message{b: make([]byte, 2<<20)}); c.ctx.Err() == nil || !c.ring.released {
		t.Error("the subscriber was not closed")
	}
}

type closeHook struct {
	net.Conn
	hook func()
}

func (c closeHook) Close() error {
	c.hook()
	return c.Conn.Close()
}
