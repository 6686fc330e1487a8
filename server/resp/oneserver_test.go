package resp_test

import (
	"context"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftkv/raftkv/internal/testenv"
	"github.com/raftkv/raftkv/node"
	"github.com/raftkv/raftkv/server/resp"
	"github.com/raftkv/raftkv/server/resp/resptest"
)

// twoNodes starts the servers of two nodes of one cluster.
func twoNodes(t *testing.T, p resp.Presentation) (addrs [2]string) {
	m := resptest.NewMemory()
	var servers [2]atomic.Pointer[resp.Server]
	for i := range addrs {
		addr, s := resptest.Start(t, m, resp.Config{Presentation: p, Ask: func(_ context.Context, q []byte) [][]byte {
			return [][]byte{servers[1-i].Load().Answer(q)}
		}})
		addrs[i] = addr
		servers[i].Store(s)
	}
	return addrs
}

// BullMQ looks for the names of its workers, which a load balancer spreads over the nodes.
func TestStandaloneClientListCoversAllNodes(t *testing.T) {
	addrs := twoNodes(t, resp.AsStandalone)
	here, there, subscriber := newTalker(t, addrs[0]), newTalker(t, addrs[1]), newTalker(t, addrs[1])
	here.expect("+OK", "client setname here")
	there.expect("+OK", "client setname there")
	subscriber.say("subscribe c")
	id := there.say("client id")[1:]
	for request, want := range map[string]int{"client list": 3, "client list type normal": 2, "client list type pubsub": 1, "client list id " + id: 1} {
		if got := here.say(request); strings.Count(got, "\n") != want {
			t.Errorf("%s: want %d clients:\n%s", request, want, got)
		}
	}
	here.expectParts("client list", " name=here ", " name=there ")

	io.WriteString(there.nc, "blpop jobs 0\r\n")
	for here.say("client unblock "+id) != ":1" {
		if !strings.Contains(here.say("client list id "+id), " name=there ") {
			t.Fatal("the other node's client is not listed")
		}
	}
	if got := there.hear(); got != "nil" {
		t.Errorf("BLPOP: %s", got)
	}
	here.expect(":0", "client kill id "+id+" type pubsub")
	here.expect(":0", "client kill type pubsub") // only an ID reaches other nodes
	here.expect(":1", "client kill id "+id)
	if !there.ended() {
		t.Error("the connection at the other node is still open")
	}
}

// A client may take an ID from one node to another, which must not find a connection of its own under it.
func TestClientIDsDifferBetweenNodes(t *testing.T) {
	addrs := twoNodes(t, resp.AsMember)
	here, there := newTalker(t, addrs[0]), newTalker(t, addrs[1])
	var id int64
	fmt.Sscanf(there.say("client id"), ":%d", &id)
	if id < 1 || id >= 1<<53 {
		t.Errorf("ID %d is not exact in a double", id)
	}
	here.expect(":0", fmt.Sprint("client kill skipme no id ", id))
	here.expect("-ERR The client ID you want redirect to does not exist", fmt.Sprint("client tracking on redirect ", id))
	if got := here.say("client list"); strings.Count(got, "\n") != 1 {
		t.Errorf("a node that presents itself as a member lists:\n%s", got)
	}
}

// follower shows a node of the same cluster as one that does not lead.
type follower struct{ *resptest.Memory }

func (f follower) Status() node.Status {
	st := f.Memory.Status()
	st.ID, st.Role = "2", "follower"
	for i := range st.Members {
		st.Members[i].Match = 0
	}
	return st
}

func TestWaitWaitsForReplicasAtAnyNode(t *testing.T) {
	m := resptest.NewMemory()
	match := func(second, third uint64) {
		m.SetStatus(func(s *node.Status) {
			s.Members = append(s.Members[:1], node.MemberStatus{ID: "2", Match: second}, node.MemberStatus{ID: "3", Match: third})
		})
	}
	atLeader, leader := resptest.Start(t, m, resp.Config{})
	atFollower := resptest.Serve(t, resp.New(resp.Config{Ask: func(_ context.Context, q []byte) [][]byte {
		return [][]byte{leader.Answer(q)}
	}}, follower{m}, nil))
	for _, addr := range []string{atLeader, atFollower} {
		k, other := newTalker(t, addr), newTalker(t, addr)
		id := k.say("client id")[1:]
		k.expect("+OK", "set a 1")
		written := m.Status().CommitIndex
		match(written, written-1)
		k.expect(":1", "wait 1 0")
		k.expect(":1", "wait 2 1")
		k.expect("[:1 :1]", "waitaof 1 2 1")
		if t.Failed() {
			return
		}
		blocked := func() {
			io.WriteString(k.nc, "wait 2 0\r\n")
			testenv.Eventually(t, "WAIT to block", func() bool { return strings.Contains(other.say("info clients"), "blocked_clients:1") })
		}
		blocked()
		other.expect(":1", "client unblock "+id)
		if got := k.hear(); got != ":1" {
			t.Errorf("after CLIENT UNBLOCK: %s", got)
		}
		blocked()
		other.expect("+OK", "set b 1") // later writes of other clients do not matter
		match(written, written)
		if got := k.hear(); got != ":2" {
			t.Errorf("after the third node has the write: %s", got)
		}
		match(written+1, written+1)
		k.expect(":2", "wait 9 0") // there are no more

		match(written, 0)
		blocked()
		k.nc.Close()
		testenv.Eventually(t, "the wait to end", func() bool { return strings.Contains(other.say("info clients"), "blocked_clients:0") })
	}
}

func TestOnlyRespondingReplicasAreConnected(t *testing.T) {
	m := resptest.NewMemory()
	m.SetStatus(func(s *node.Status) {
		s.Members = append(s.Members, node.MemberStatus{ID: "2", Client: "dead:1"}, node.MemberStatus{ID: "3", Client: "alive:1", Active: true})
	})
	addr, _ := resptest.Start(t, m, resp.Config{})
	k := newTalker(t, addr)
	k.expectParts("info replication", "connected_slaves:1\r", "slave0:ip=alive,port=1,state=online", "slave1:ip=dead,port=1,state=offline")
	k.expect("[master :0 [[alive 1 0]]]", "role")
}

// TCP may show no progress for minutes while a subscriber works through its receive buffer.
func TestWriteTimeoutDoesNotCloseSubscribers(t *testing.T) {
	addr, s := resptest.Start(t, resptest.NewMemory(), resp.Config{WriteTimeout: 50 * time.Millisecond})
	publisher, subscriber, text := newTalker(t, addr), newTalker(t, addr), strings.Repeat("m", 128<<10)
	subscriber.say("subscribe c")
	const messages = 200 // more than the socket buffers hold
	for range messages {
		publisher.call("publish", "c", text)
	}
	// Two ordinary clients that stall, one after the other, show that the timeout has passed.
	publisher.expect(":1000001", "setrange large 1000000 x")
	for range 2 {
		stalled, before := newTalker(t, addr), s.Stats().Slow
		fmt.Fprint(stalled.nc, "mget", strings.Repeat(" large", 30), "\r\n")
		testenv.Eventually(t, "a stalled client to be closed", func() bool { return s.Stats().Slow > before })
	}
	for i := range messages {
		if got := subscriber.hear(); !strings.Contains(got, text) {
			t.Fatalf("message %d: %.80s", i, got)
		}
	}
}

func TestScanSurvivesTheScansOfOthers(t *testing.T) {
	addr, _ := resptest.Start(t, resptest.NewMemory(), resp.Config{})
	k, other := newTalker(t, addr), newTalker(t, addr)
	k.expect("+OK", "mset a 1 b 1 c 1")
	cursor := strings.Fields(k.say("scan 0 count 1"))[0][1:]
	for range 40 {
		io.WriteString(other.nc, strings.Repeat("scan 0 count 1\r\n", 1000))
		for range 1000 {
			other.hear()
		}
	}
	k.expect("[0 [b c]]", "scan "+cursor)
}
