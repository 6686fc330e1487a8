package httpapi

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftkv/raftkv/internal/memory"
	"github.com/raftkv/raftkv/node"
	"github.com/raftkv/raftkv/server/feed"
	"github.com/raftkv/raftkv/statemachine"
)

func TestResponsesShareABudget(t *testing.T) {
	m := newMemory(feed.Config{})
	s := newServer(t, API{Backend: m, Feed: m.hub, ResponseBytes: 100_000})
	for i := range 5 {
		ask(t, s, fmt.Sprint("PUT /v1/kv/", i, "\n\n", strings.Repeat("v", 30_000)))
	}
	if items, last := listed(t, s, ""); len(items) != 5 || last.Error != "" {
		t.Errorf("listed %d of 5 values that fit only one at a time: %+v", len(items), last)
	}
	if s.UnsentBytes() != 0 {
		t.Errorf("%d bytes stay reserved", s.UnsentBytes())
	}
	s.api.Load().Pool.Open(nil).Set(memory.Replies, 50_000) // another response
	play(t, s, []step{
		{"GET /v1/kv/0\nAccept: application/json", 429, `{"code":"busy"*`, nil},
		{"GET /v1/kv/0", 200, "vvv*", nil},
	})
}

func TestStalledWatcherDoesNotBlockSmallResponses(t *testing.T) {
	m := newMemory(feed.Config{})
	s := newServer(t, API{Backend: m, Feed: m.hub, ResponseBytes: 1 << 20})
	ask(t, s, "PUT /v1/kv/k\n\n"+strings.Repeat("v", 10_000))
	watcher := &exchange{api: s.api.Load(), account: s.api.Load().Pool.Open(nil)}
	watcher.awaitJSON(t.Context(), 8<<20)
	play(t, s, []step{{"GET /v1/kv/k\nAccept: application/json", 200, "{*", nil}})
}

func TestLargeResponsesAreConvertedOneAtATimeUnderPressure(t *testing.T) {
	m := newMemory(feed.Config{})
	s := newServer(t, API{Backend: m, Feed: m.hub, MustYield: func(int64) bool { return true }})
	ask(t, s, "PUT /v1/kv/k\n\n"+strings.Repeat("v", 30_000))
	const get = "GET /v1/kv/k\nAccept: application/json"
	play(t, s, []step{{get, 200, "{*", nil}})
	s.api.Load().Pool.Open(nil).Set(memory.Replies, memory.Unit) // another response
	play(t, s, []step{{get, 429, `{"code":"busy"*`, nil}})
}

func poolOf(soft, hard int64) *memory.Pool {
	return &memory.Pool{Limits: func() (int64, int64) { return soft, hard }}
}

func TestFullPoolRefusesOnlyLargeRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // the other client never counts as stalled
		m, pool, value := newMemory(feed.Config{}), poolOf(1<<20, 4<<20), strings.Repeat("v", 50_000)
		s := newServer(t, API{Backend: m, Feed: m.hub, Pool: pool})
		ask(t, s, "PUT /v1/kv/large\n\n"+value)
		subscriber := pool.Open(nil)
		subscriber.Set(memory.Replies, 1<<20)
		const get = "GET /v1/kv/large\nAccept: application/json"
		play(t, s, []step{
			{get, 429, `{"code":"busy"*`, nil},
			{"PUT /v1/kv/large\n\n" + value, 429, `{"code":"busy"*`, []string{"Raftkv-Outcome: not-applied"}},
			{"PUT /v1/kv/small\n\nv", 200, "{*", nil},
			{"GET /v1/kv/small\nAccept: application/json", 200, "{*", nil},
		})
		subscriber.Close()
		play(t, s, []step{{get, 200, "{*", nil}})
		if used := pool.Used(memory.Replies, memory.Bodies); used != 0 {
			t.Errorf("%d bytes stay charged", used)
		}
	})
}

func TestWatchersLeaveHalfOfThePoolToReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, admitted, closed := newAPI(API{Pool: poolOf(16<<20, 32<<20)}, nil, nil), 0, 0
		watch := func(patience time.Duration) bool {
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			x := &exchange{api: a, account: a.Pool.Open(func(memory.Kind) { closed++ })}
			defer x.account.Progress(memory.Replies) // it begins to write
			return x.awaitJSON(ctx, 1<<20)
		}
		for watch(time.Second) {
			admitted++
		}
		if free := a.Pool.Free(); admitted < 6 || free < 6<<20 || closed > 0 {
			t.Errorf("%d watchers leave %d bytes, and %d were closed", admitted, free, closed)
		}
		if !watch(2*memory.Stalled) || closed != 1 {
			t.Errorf("%d stalled watchers were closed for one that waits, want 1", closed)
		}
	})
}

func TestUnreadResponseIsClosedAboveTheHardLimit(t *testing.T) {
	const size = 24 << 20 // more than the socket buffers hold
	var hard atomic.Int64
	hard.Store(1 << 30)
	m, pool := newMemory(feed.Config{}), &memory.Pool{Limits: func() (int64, int64) { return 1 << 30, hard.Load() }}
	s, base := listen(t, API{Backend: m, Feed: m.hub, Pool: pool})
	for i := range 4 {
		ask(t, s, fmt.Sprint("PUT /v1/kv/k", i, "\n\n", strings.Repeat("v", size/4)))
	}
	res, err := http.Get(base + "/v1/kv?prefix=k")
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if got := s.UnsentBytes(); got < size {
		t.Errorf("%d bytes are charged for a response of %d", got, size)
	}
	hard.Store(1 << 20)
	pool.Shed()
	if n, err := io.Copy(io.Discard, res.Body); err == nil || s.UnsentBytes() != 0 {
		t.Errorf("read %d bytes (%v), and %d stay charged", n, err, s.UnsentBytes())
	}
}

func TestResponseThatIsReadOutlivesAStalledOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pool := poolOf(1<<20, 8<<20)
		reader := pool.Open(func(memory.Kind) { t.Error("the reader was closed") })
		reader.Set(memory.Replies, 8<<20)
		pool.Open(func(memory.Kind) {}).Set(memory.Replies, 1<<20)
		time.Sleep(time.Second)
		io.WriteString(meteredWriter{httptest.NewRecorder(), reader, time.Second}, "v")
		pool.Shed()
	})
}

func TestOnlyStringsAreChargedInPieces(t *testing.T) {
	m, value := newMemory(feed.Config{}), []byte(strings.Repeat("v", 1<<20))
	m.apply(statemachine.Command{Op: statemachine.OpLevel, Num: int64(m.machine.MaxLevel())})
	m.apply(statemachine.Command{Op: statemachine.OpPush, Args: [][]byte{[]byte("list"), value}})
	s := newServer(t, API{Backend: m, Feed: m.hub, Pool: poolOf(1<<20, 3<<20)})
	ask(t, s, "PUT /v1/kv/string\n\n"+string(value))
	play(t, s, []step{{"GET /v1/kv/list", 429, `{"code":"busy"*`, nil}, {"GET /v1/kv/string\nAccept: application/json", 200, "{*", nil}})
	if items, last := listed(t, s, "?prefix=string"); len(items) != 1 {
		t.Errorf("listed %d strings: %+v", len(items), last)
	}
}

func TestWaitingWatcherClosesOnlyAsManyAsItMust(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, closed := newAPI(API{Pool: poolOf(20<<20, 40<<20)}, nil, nil), 0
		for range 18 {
			a.Pool.Open(func(memory.Kind) { closed++ }).Set(memory.Replies, 1<<20)
		}
		time.Sleep(memory.Stalled)
		x := &exchange{api: a, account: a.Pool.Open(nil)}
		if !x.awaitJSON(t.Context(), 1<<20) || closed != 8 {
			t.Errorf("%d of 18 stalled clients were closed, want 8", closed)
		}
	})
}

// slowLink is a client that takes a MiB per second, and fails at the write deadline.
type slowLink struct {
	*httptest.ResponseRecorder
	deadline time.Time
}

func (l *slowLink) SetWriteDeadline(t time.Time) error {
	l.deadline = t
	return nil
}

func (l *slowLink) Write(b []byte) (int, error) {
	if time.Sleep(time.Duration(len(b)) * time.Second >> 20); time.Now().After(l.deadline) {
		return 0, os.ErrDeadlineExceeded
	}
	return l.ResponseRecorder.Write(b)
}

func TestSteadyReaderGetsAllOfALargeValue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, value := newMemory(feed.Config{}), strings.Repeat("v", 4<<20)
		set(m, "k", value)
		a := newAPI(API{Backend: m, Feed: m.hub, WriteTimeout: time.Second}, new(node.Times), nil)
		for _, path := range []string{"/v1/kv/k", "/v1/kv?prefix=k", "/v1/watch?after=0"} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			link := &slowLink{httptest.NewRecorder(), time.Now().Add(time.Second)}
			a.serveV1(link, request(t, "GET "+path).WithContext(ctx))
			if cancel(); !strings.Contains(link.Body.String(), value) {
				t.Errorf("%s ends after %d bytes: %.100s", path, link.Body.Len(), link.Body)
			}
		}
	})
}
