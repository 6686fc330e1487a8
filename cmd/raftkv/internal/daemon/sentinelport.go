package daemon

import (
	"errors"
	"log/slog"
	"net"
	"os"
	"sync"
	"time"
)

// sentinelPort listens on sentinel.listen, except while the node is cut off from the leader. Lettuce, Redisson
// and fred ask their next Sentinel only if they cannot connect: no reply makes them move on.
// Established connections are closed too, so that their clients subscribe to a node that knows of failovers.
type sentinelPort struct {
	addr   *net.TCPAddr
	cutOff func() bool
	log    *slog.Logger

	mu     sync.Mutex
	ln     *net.TCPListener // nil while the node is cut off, and after Close
	conns  map[*sentinelConn]struct{}
	closed bool
}

// sentinelPortPoll is how often Accept checks whether the node is cut off.
const sentinelPortPoll = 100 * time.Millisecond

func listenSentinel(addr string, cutOff func() bool, log *slog.Logger) (*sentinelPort, error) {
	ln, err := net.Listen("tcp", addr)
	if err != nil {
		return nil, err
	}
	return &sentinelPort{addr: ln.Addr().(*net.TCPAddr), cutOff: cutOff, log: log, ln: ln.(*net.TCPListener), conns: map[*sentinelConn]struct{}{}}, nil
}

// Accept returns the next connection. It also closes and reopens the port; if reopening fails, the next call retries.
func (p *sentinelPort) Accept() (net.Conn, error) {
	for {
		ln, err := p.update()
		if err != nil {
			return nil, err
		}
		if ln == nil {
			time.Sleep(sentinelPortPoll)
			continue
		}
		_ = ln.SetDeadline(time.Now().Add(sentinelPortPoll)) // fails only if ln is closed, which AcceptTCP reports
		tcp, err := ln.AcceptTCP()
		if errors.Is(err, os.ErrDeadlineExceeded) {
			continue
		}
		if err != nil {
			return nil, err
		}
		c := &sentinelConn{tcp, p}
		p.mu.Lock()
		p.conns[c] = struct{}{}
		p.mu.Unlock()
		return c, nil
	}
}

// update opens or closes the port and returns its listener, or nil.
func (p *sentinelPort) update() (*net.TCPListener, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch cutOff := p.cutOff(); {
	case p.closed:
		return nil, net.ErrClosed
	case cutOff && p.ln != nil:
		p.log.Warn("closing the Sentinel port until this node reaches a leader, so that clients ask another node", "listen", p.addr.String())
		p.ln.Close()
		p.ln = nil
		for c := range p.conns {
			_ = c.CloseRead() // the server sees the end of the input, and closes the connection
		}
	case !cutOff && p.ln == nil:
		ln, err := net.ListenTCP("tcp", p.addr)
		if err != nil {
			return nil, err
		}
		p.ln = ln
		p.log.Info("reopened the Sentinel port", "listen", p.addr.String())
	}
	return p.ln, nil
}

func (p *sentinelPort) Addr() net.Addr { return p.addr }

// Close stops listening for good. It leaves established connections open.
func (p *sentinelPort) Close() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	ln := p.ln
	p.ln, p.closed = nil, true
	if ln == nil {
		return nil
	}
	return ln.Close()
}

// sentinelConn is a connection that its port can end.
type sentinelConn struct {
	*net.TCPConn
	port *sentinelPort
}

func (c *sentinelConn) Close() error {
	c.port.mu.Lock()
	delete(c.port.conns, c)
	c.port.mu.Unlock()
	return c.TCPConn.Close()
}
