package daemon

import (
	"errors"
	"io"
	"log/slog"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftkv/raftkv/selftest"
)

func TestSentinelPortRefusesClientsWhileCutOff(t *testing.T) {
	var cutOff atomic.Bool
	port, err := listenSentinel("127.0.0.1:0", cutOff.Load, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer port.Close()
	ended := make(chan struct{})
	go func() { // an echo server; ends when the port is closed
		defer close(ended)
		for {
			c, err := port.Accept()
			if errors.Is(err, net.ErrClosed) {
				return
			}
			if err == nil {
				go func() { io.Copy(c, c); c.Close() }()
			}
		}
	}()
	connect := func() net.Conn {
		t.Helper()
		var c net.Conn
		err := selftest.Until(t.Context(), "the port is open", func() (bool, error) {
			c, err = net.Dial("tcp", port.Addr().String())
			return err == nil, nil
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		c.SetDeadline(time.Now().Add(time.Minute))
		c.Write([]byte{1})
		if _, err := c.Read(make([]byte, 1)); err != nil {
			t.Fatal(err)
		}
		return c
	}
	for range 2 {
		cutOff.Store(false)
		c := connect()
		cutOff.Store(true)
		if _, err := c.Read(make([]byte, 1)); err != io.EOF {
			t.Fatalf("an established connection got %v, want EOF", err)
		}
		if c, err := net.Dial("tcp", port.Addr().String()); err == nil {
			c.Close()
			t.Fatal("a node that is cut off accepted a connection")
		}
	}
	port.Close()
	<-ended
}
