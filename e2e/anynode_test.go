//go:build linux

package e2e

import (
	"net"
	"strings"
	"testing"
	"time"

	"github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/selftest"
)

// conversation is one connection that can also read push messages.
type conversation struct {
	t  *testing.T
	nc net.Conn
	r  *resp.ReplyReader
}

func converse(t *testing.T, n *selftest.Node) *conversation {
	nc, err := net.Dial("tcp", n.Client)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { nc.Close() })
	nc.SetDeadline(time.Now().Add(3 * time.Minute))
	return &conversation{t, nc, resp.NewReplyReader(nc, resp.ReplyLimits{})}
}

func (c *conversation) read() resp.Value {
	c.t.Helper()
	v, err := c.r.Read()
	if err != nil || v.Kind == resp.KindError {
		c.t.Fatal(v.Text(), err)
	}
	return v
}

func (c *conversation) do(args ...string) resp.Value {
	c.t.Helper()
	if _, err := c.nc.Write(resp.AppendRequest(nil, args...)); err != nil {
		c.t.Fatal(err)
	}
	return c.read()
}

func TestStandaloneNodesAnswerAlike(t *testing.T) {
	parallel(t)
	c := start(t, selftest.Options{Voters: 3, YAML: fixedLeader + patient + "redis: {standalone: true}\n"})
	var clients []*conversation
	for _, n := range c.Nodes {
		k := converse(t, n)
		k.do("CLIENT", "SETNAME", "worker")
		clients = append(clients, k)
	}
	for i, k := range clients {
		name := c.Nodes[i].Name
		until(t, name+" to list the clients of all nodes", func() (bool, error) {
			return strings.Count(k.do("CLIENT", "LIST").Text(), " name=worker ") == 3, nil
		})
		k.do("SET", "a", name)
		if n := k.do("WAIT", "2", "0").Int; n != 2 {
			t.Errorf("WAIT 2 at %s: %d", name, n)
		}

		// A lock holder hears of another client's write, and not of its own.
		holder, mine, theirs := converse(t, c.Nodes[i]), "mine:"+name, "theirs:"+name
		holder.do("HELLO", "3")
		holder.do("CLIENT", "TRACKING", "ON", "NOLOOP")
		holder.do("EVAL", "redis.call('SET', KEYS[1], 1) return redis.call('GET', KEYS[2])", "2", mine, theirs)
		clients[(i+1)%3].do("SET", theirs, "1")
		if v := holder.read(); len(v.Array) != 2 || len(v.Array[1].Array) != 1 || v.Array[1].Array[0].Text() != theirs {
			t.Errorf("first invalidation at %s: %v", name, v)
		}
	}

	stopped := follower(t, c)
	stopped.Kill()
	for i, k := range clients {
		if c.Nodes[i] == stopped {
			continue
		}
		k.do("SET", "a", "later")
		if n := k.do("WAIT", "2", "250").Int; n != 1 {
			t.Errorf("WAIT 2 at %s without a follower: %d", c.Nodes[i].Name, n)
		}
	}
}
