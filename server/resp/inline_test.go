package resp

import (
	"bytes"
	"fmt"
	"net"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/raftkv/raftkv/node"
	"github.com/raftkv/raftkv/server/access"
	"github.com/raftkv/raftkv/statemachine"
)

// recordingConn is a socket that takes all blocking writes.
type recordingConn struct {
	net.Conn
	got bytes.Buffer
}

func (c *recordingConn) Write(b []byte) (int, error) { return c.got.Write(b) }

// However little the socket takes without blocking, and whenever the writer runs, the client gets each reply once, whole and in order.
func TestInlineRepliesStayInOrder(t *testing.T) {
	s := New(Config{Access: access.NewStore(Catalog(), "", nil)}, nil, nil)
	get, inline := s.table.find([]byte("get")), 0
	rapid.Check(t, func(t *rapid.T) {
		ours, theirs := net.Pipe()
		defer theirs.Close()
		socket := &recordingConn{Conn: ours}
		c := newConn(s, socket, 1)
		c.try = func(b []byte) int {
			n, _ := socket.got.Write(b[:min(len(b), rapid.SampledFrom([]int{0, 3, 1 << 20}).Draw(t, "taken"))])
			return n
		}
		var want strings.Builder
		var open []node.Reply
		deliver := func(i int) {
			before := socket.got.Len()
			c.DeliverInline(open[i])
			inline += socket.got.Len() - before
			open = append(open[:i], open[i+1:]...)
		}
		write := func() {
			select {
			case <-c.ring.wake:
				c.writeReady(new(desk))
			default:
			}
		}
		t.Repeat(map[string]func(*rapid.T){
			"request": func(t *rapid.T) {
				value := strings.Repeat(fmt.Sprint(c.next), rapid.SampledFrom([]int{1, 2 * bulkDirect}).Draw(t, "size"))
				fmt.Fprintf(&want, "$%d\r\n%s\r\n", len(value), value)
				if rapid.Bool().Draw(t, "local") {
					c.w.Bulk([]byte(value))
					c.answer()
				} else {
					result := statemachine.AppendResult(nil, statemachine.Result{Kind: statemachine.ResultBytes, Bytes: []byte(value)})
					open = append(open, node.Reply{Slot: c.next, Outcome: node.Applied, Result: result})
					c.slots = append(c.slots, slot{cmd: &get.Spec, proto: 2, read: true})
				}
				c.addSlots()
			},
			"reply": func(t *rapid.T) {
				if len(open) > 0 {
					deliver(rapid.IntRange(0, len(open)-1).Draw(t, "which"))
				}
			},
			"writer": func(*rapid.T) { write() },
		})
		for len(open) > 0 {
			deliver(0)
		}
		write()
		if got := socket.got.String(); got != want.String() {
			t.Fatalf("the client got %d bytes, want %d: %.80q", len(got), want.Len(), got)
		}
	})
	if inline == 0 {
		t.Error("no reply was sent inline")
	}
}
