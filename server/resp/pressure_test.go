package resp_test

import (
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/raftkv/raftkv/internal/testenv"
	"github.com/raftkv/raftkv/server/resp"
	"github.com/raftkv/raftkv/server/resp/resptest"
)

func TestShedClosesOnlyStalledClients(t *testing.T) {
	var limit atomic.Int64
	limit.Store(1 << 30)
	addr, s := resptest.Start(t, resptest.NewMemory(), resp.Config{ReplyBytes: limit.Load})
	idle, stalled := newTalker(t, addr), newTalker(t, addr)
	idle.expect(":1000001", "setrange large 1000000 x")
	fmt.Fprint(stalled.nc, "mget", strings.Repeat(" large", 30), "\r\n") // more than the socket buffers hold
	if _, err := stalled.nc.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	for want := range uint64(2) {
		if s.Shed(); s.Stats().Slow != want {
			t.Errorf("%d connections closed at a limit of %d, want %d", s.Stats().Slow, limit.Load(), want)
		}
		limit.Store(1 << 20)
	}
	idle.expect("+PONG", "ping")
}

func TestConnectionsAreRefusedUnderPressure(t *testing.T) {
	testenv.NotShort(t)
	addr, _ := resptest.Start(t, resptest.NewMemory(), resp.Config{MayConnect: func(open int) bool { return open == 0 }})
	newTalker(t, addr).expect("+PONG", "ping")
	if got := newTalker(t, addr).hear(); !strings.Contains(got, "max number of clients") {
		t.Errorf("the second connection got %q", got)
	}
}

func TestCloseNewestKeepsTheOldest(t *testing.T) {
	addr, s := resptest.Start(t, resptest.NewMemory(), resp.Config{})
	var clients []*talker
	for range 5 {
		k := newTalker(t, addr)
		k.expect("+PONG", "ping")
		clients = append(clients, k)
	}
	if none, closed := s.CloseNewest(6), s.CloseNewest(2); none != 0 || closed != 3 {
		t.Fatalf("closed %d and %d connections, want 0 and 3", none, closed)
	}
	for _, k := range clients[:2] {
		k.expect("+PONG", "ping")
	}
	for _, k := range clients[2:] {
		if _, err := k.r.ReadByte(); err != io.EOF {
			t.Errorf("a newer connection reads %v", err)
		}
	}
}
