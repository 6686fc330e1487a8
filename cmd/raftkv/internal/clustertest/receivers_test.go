package clustertest

import (
	"bufio"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"
)

// receiver is a connection that receives messages or invalidations.
type receiver struct {
	net.Conn
	t *testing.T
	r *bufio.Reader
}

func (n *node) receiver(requests string) *receiver {
	nc := n.dial()
	l := &receiver{nc, n.c.t, bufio.NewReader(nc)}
	l.exchange(requests)
	return l
}

// exchange sends inline requests, and returns all that arrives before the reply to a PING after them.
func (l *receiver) exchange(requests string) string {
	l.t.Helper()
	io.WriteString(l, requests+"\r\nPING end\r\n")
	return l.readThrough("end\r\n")
}

func (l *receiver) readThrough(end string) (text string) {
	l.t.Helper()
	l.SetReadDeadline(time.Now().Add(waitLimit))
	for !strings.HasSuffix(text, end) {
		line, err := l.r.ReadString('\n')
		if text += line; err != nil {
			l.t.Fatalf("after %q: %v", text, err)
		}
	}
	return text
}

// A client library looks for invalidations without waiting, so they must arrive together with the reply to the write.
func TestCachesAndSubscribersAtEveryNode(t *testing.T) {
	run(t, 3, "", func(t *testing.T, c *cluster) {
		c.slow(5*time.Millisecond, 0, c.follower())
		for _, n := range c.nodes {
			cache := n.receiver("HELLO 3\r\nCLIENT TRACKING ON")
			for range 20 {
				cache.exchange("GET k")
				io.WriteString(cache, "SET k v\r\n")
				if cache.readThrough("+OK\r\n"); cache.r.Buffered() == 0 {
					t.Fatalf("%s answered SET without its invalidation", n.name)
				}
				subscriber := n.receiver("SUBSCRIBE news")
				n.do("PUBLISH", "news", "last")
				if got := subscriber.exchange("UNSUBSCRIBE"); !strings.Contains(got, "last") {
					t.Fatalf("%s dropped a message that it had counted: %q", n.name, got)
				}
			}
			cache.exchange("DEL missing") // its entry has no change
		}
	})
}

func TestCutOffNodeDisconnectsCachesAndSubscribers(t *testing.T) {
	run(t, 3, "", func(t *testing.T, c *cluster) {
		old := c.leader()
		n := c.follower()
		requests := []string{"SUBSCRIBE news", "HELLO 3\r\nCLIENT TRACKING ON"}
		plain, listeners := n.receiver("READONLY"), []*receiver{n.receiver(requests[0]), n.receiver(requests[1])}

		c.isolate(old)
		time.Sleep(10 * electionTimeout)
		for _, l := range listeners {
			l.exchange("PING") // an election closes nobody
		}
		c.heal()
		c.ready()

		watch, err := c.http.Get("http://" + n.httpAddr() + "/v1/watch")
		c.must(err)
		defer watch.Body.Close()
		c.isolate(n)
		for _, l := range listeners {
			l.SetReadDeadline(time.Now().Add(8 * time.Second))
			if _, err := io.ReadAll(l.r); err != nil {
				t.Errorf("the connection stays open: %v", err)
			}
		}
		if events, err := io.ReadAll(watch.Body); !strings.Contains(string(events), `"code":"no_leader"`) {
			t.Errorf("the watch got %q, %v", events, err)
		}
		if code, body := n.get("/v1/watch"); code != 503 {
			t.Errorf("a new watch got %d %s", code, body)
		}
		plain.exchange("GET k")
		for _, request := range requests {
			nc := n.dial()
			nc.SetReadDeadline(time.Now().Add(waitLimit))
			io.WriteString(nc, request+"\r\n")
			got, err := io.ReadAll(nc)
			if err != nil || slices.ContainsFunc([]string{"-CLUSTERDOWN", "+OK", "subscribe"}, func(s string) bool { return strings.Contains(string(got), s) }) {
				t.Errorf("%q got %q, %v; want the connection closed in place of a reply", request, got, err)
			}
		}
		c.heal()
		c.ready()
		n.receiver(requests[0])
	})
}
