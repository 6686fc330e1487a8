package resp

import (
	"crypto/tls"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/raftkv/raftkv/server/resp/internal/command"
)

// A server at its client limit keeps a few overflow connections for administration. They answer every other command
// with errMaxClients, and are closed soon. When there are too many, a new one displaces the oldest that has
// run no administrative command, so that a flood of clients does not lock the operator out.

const errMaxClients = "ERR max number of clients reached"

const (
	overflowMax  = 16               // connections; they come out of the descriptors that the daemon keeps for itself
	overflowWait = 2 * time.Second  // for the first administrative command
	overflowIdle = 10 * time.Second // for each further one
)

// overflow is the state of a connection above the limit.
type overflow struct {
	admin bool      // it has run an administrative command; guarded by Server.mu
	until time.Time // when reading ends; owned by the reader
	told  bool      // it has had errMaxClients; owned by the reader
}

// admitOverflow adds c to the overflow connections, and returns the connection to refuse: nil, an older one, or c.
// The caller holds s.mu.
func (s *Server) admitOverflow(c *conn) (refused *conn) {
	if len(s.overflow) >= overflowMax {
		i := slices.IndexFunc(s.overflow, func(o *conn) bool { return !o.overflow.admin })
		if i < 0 {
			return c
		}
		refused = s.overflow[i]
		s.forget(refused)
	}
	c.overflow = &overflow{until: c.since.Add(overflowWait)}
	s.overflow = append(s.overflow, c)
	return refused
}

// forget removes a connection from the server's lists. The caller holds s.mu.
func (s *Server) forget(c *conn) {
	delete(s.conns, c)
	if c.overflow != nil {
		s.overflow = slices.DeleteFunc(s.overflow, func(o *conn) bool { return o == c })
	}
}

// sendMaxClients writes the refusal. The socket has room for one line, so this doesn't block.
func sendMaxClients(nc net.Conn) {
	nc.SetWriteDeadline(time.Now().Add(100 * time.Millisecond))
	nc.Write([]byte("-" + errMaxClients + "\r\n"))
}

// closeOverflow closes a connection from the accept loop, which must not wait for a TLS handshake.
func (c *conn) closeOverflow() {
	if _, secure := c.nc.(*tls.Conn); !secure {
		sendMaxClients(c.nc)
	}
	c.kill()
}

// administrative reports whether a command may run above the client limit. RAFT ID, HELLO and INFO must not: client
// libraries send them first, and try another node only if that fails.
func administrative(cmd *row) bool {
	switch cmd.FullName() {
	case "raft|status", "raft|view", "raft|members", "raft|member", "raft|transfer", "raft|snapshot", "client|list", "client|kill", "shutdown":
		return true
	}
	return false
}

// allowedInOverflow reports whether an overflow connection may run a command, which is nil if it is unknown.
// If not, it has answered.
func (c *conn) allowedInOverflow(cmd *row, name []byte) bool {
	switch {
	case cmd != nil && administrative(cmd):
		if c.user == nil {
			return true // it gets NOAUTH
		}
		c.overflow.until = time.Now().Add(overflowIdle)
		c.srv.mu.Lock()
		defer c.srv.mu.Unlock()
		_, c.overflow.admin = c.srv.conns[c]
		c.last = !c.overflow.admin // it was displaced a moment ago, and has had the refusal
		return c.overflow.admin
	case command.Is(name, "auth"):
		return true
	}
	c.overflow.told, c.newest = true, cmd
	c.rejected(name, errMaxClients)
	return false
}

// noteRefusal counts a connection above the limit, and logs it at most once a minute.
func (s *Server) noteRefusal(open int) {
	s.stats.refused.Add(1)
	now := time.Now()
	r := &lastRefusal{now, fmt.Sprintf("new clients are refused at %d connections: raise redis.clients (and ulimit -n), or find a leak with CLIENT LIST", open)}
	if open < int(s.most.Load()) {
		r.text = fmt.Sprintf("new clients are refused at %d connections because memory is short: see docs/memory.md", open)
	}
	s.refusal.Store(r)
	if s.crowded.may(now) {
		s.cfg.Log.Warn(r.text+"; logged at most once a minute", "refused_total", s.stats.refused.Load())
	}
}

// lastRefusal describes the last connection above the limit.
type lastRefusal struct {
	at   time.Time
	text string
}

// Warnings returns a line for the node's status if clients were refused within the last minute.
func (s *Server) Warnings() []string {
	if r := s.refusal.Load(); r != nil && time.Since(r.at) < seldomPause {
		return []string{r.text}
	}
	return nil
}
