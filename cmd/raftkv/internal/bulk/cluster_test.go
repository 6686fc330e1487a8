package bulk

import (
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftkv/raftkv/client"
	"github.com/raftkv/raftkv/internal/testenv"
)

// The first node identifies itself once, and then hangs.
func TestRequestLeavesANodeThatHangs(t *testing.T) {
	testenv.NotShort(t)
	healthy, _ := testWriter(t)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	var accepted atomic.Int32
	go func() { // ends with the listener
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			defer conn.Close()
			if accepted.Add(1) == 1 {
				conn.Write([]byte("+" + healthy.id + "\r\n"))
			}
		}
	}()
	c := NewCluster(t.Context(), client.Config{Endpoints: []string{ln.Addr().String()}, Timeout: time.Minute})
	defer c.Close()
	if err := c.connect(); err != nil {
		t.Fatal(err)
	}
	c.cfg.Endpoints = append(c.cfg.Endpoints, healthy.cfg.Endpoints...)
	if v, err := c.Do("ECHO", "hello"); err != nil || v.Text() != "hello" || accepted.Load() < 2 {
		t.Errorf("reply %q, error %v, %d connections to the node that hangs, want a probe too", v.Text(), err, accepted.Load())
	}
}
