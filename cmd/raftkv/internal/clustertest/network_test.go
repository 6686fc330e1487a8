package clustertest

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/netip"
	"os"
	"sync"
	"time"

	"github.com/raftkv/raftkv/internal/sys"
)

const (
	// baseDelay is the latency of every route. It is not zero, so that operations that follow
	// each other have different times and the linearizability check sees their order.
	baseDelay = 200 * time.Microsecond
	// windowBytes is how much a connection holds that its receiver has not read.
	windowBytes = 4 << 20
	// routeQueue is how much a slow route buffers, in time to send it. More waits in the senders.
	routeQueue = 100 * time.Millisecond
)

// network carries byte streams between machines, as TCP does. It blocks only on sync.Cond and
// timers, which synctest counts as idle. Its methods may be called from any goroutine.
type network struct {
	mu        sync.Mutex
	changed   *sync.Cond // a route was healed, or a dial should give up
	routes    map[[2]string]*route
	listeners map[string]*listener
	conns     map[*conn]bool
	port      int // the last ephemeral port
}

// route is one direction between two machines. All their connections share it.
type route struct {
	cut   bool // nothing arrives; it is retransmitted after heal
	delay time.Duration
	rate  int       // bytes per second; 0 is unlimited
	free  time.Time // when it has sent what it was given
	bytes int       // sent so far
	dials int       // attempts so far
}

func newNetwork() *network {
	n := &network{routes: map[[2]string]*route{}, listeners: map[string]*listener{}, conns: map[*conn]bool{}, port: 10_000}
	n.changed = sync.NewCond(&n.mu)
	return n
}

// route needs n.mu.
func (n *network) route(from, to string) *route {
	key := [2]string{from, to}
	if n.routes[key] == nil {
		n.routes[key] = &route{delay: baseDelay}
	}
	return n.routes[key]
}

// edit reads or changes a route.
func (n *network) edit(from, to string, f func(*route)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f(n.route(from, to))
	n.changed.Broadcast()
	for c := range n.conns {
		c.in.changed.Broadcast()
	}
}

// reset breaks the connections between two machines and drops their unread bytes.
func (n *network) reset(a, b string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for c := range n.conns {
		if c.out.route == n.route(a, b) || c.out.route == n.route(b, a) {
			c.in.reset = true
			c.out.reset = true
			c.in.changed.Broadcast()
			c.out.changed.Broadcast()
		}
	}
}

// open counts the connections of a machine, without those to the machine except.
func (n *network) open(ip, except string) (count int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for c := range n.conns {
		if c.owner.ip == ip && c.remote.IP.String() != except {
			count++
		}
	}
	return count
}

// wait waits for a broadcast, or until the earliest of the times that are not zero.
func wait(c *sync.Cond, times ...time.Time) {
	for _, t := range times {
		if !t.IsZero() {
			defer time.AfterFunc(time.Until(t), func() { wake(c) }).Stop()
		}
	}
	c.Wait()
}

func wake(c *sync.Cond) {
	c.L.Lock()
	defer c.L.Unlock()
	c.Broadcast()
}

func reached(t time.Time) bool { return !t.IsZero() && !time.Now().Before(t) }

// sockets is the network as one process on the machine ip sees it. It implements transport.Network.
type sockets struct {
	*network
	ip   string
	dead bool
}

// kill closes every socket of the process, as the kernel does at its end, and lets it open no more.
func (s *sockets) kill() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.dead = true
	for _, l := range s.listeners {
		if l.owner == s {
			l.close()
		}
	}
	for c := range s.conns {
		if c.owner == s {
			c.close()
		}
	}
}

func (s *sockets) Listen(addr string) (net.Listener, error) {
	at, err := netip.ParseAddrPort(addr)
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case err != nil:
		return nil, err
	case s.dead:
		return nil, net.ErrClosed
	case s.listeners[addr] != nil:
		return nil, sys.EADDRINUSE
	}
	l := &listener{owner: s, addr: net.TCPAddrFromAddrPort(at), changed: sync.NewCond(&s.mu)}
	s.listeners[addr] = l
	return l, nil
}

// Dial takes a round trip, and waits while either direction is cut.
func (s *sockets) Dial(ctx context.Context, addr string) (net.Conn, error) {
	to, err := netip.ParseAddrPort(addr)
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { wake(s.changed) })()
	s.mu.Lock()
	defer s.mu.Unlock()
	there, back := s.route(s.ip, to.Addr().String()), s.route(to.Addr().String(), s.ip)
	there.dials++
	for answer := time.Now().Add(there.delay + back.delay); ctx.Err() == nil && (there.cut || back.cut || !reached(answer)); {
		if reached(answer) {
			wait(s.changed)
		} else {
			wait(s.changed, answer)
		}
	}
	l := s.listeners[addr]
	switch {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case s.dead:
		return nil, net.ErrClosed
	case l == nil:
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: sys.ECONNREFUSED}
	}
	s.port++
	from := &net.TCPAddr{IP: net.ParseIP(s.ip), Port: s.port}
	out, in := &stream{route: there, changed: sync.NewCond(&s.mu)}, &stream{route: back, changed: sync.NewCond(&s.mu)}
	dialled := &conn{owner: s, in: in, out: out, local: from, remote: l.addr}
	accepted := &conn{owner: l.owner, in: out, out: in, local: l.addr, remote: from}
	s.conns[dialled], s.conns[accepted] = true, true
	l.backlog = append(l.backlog, accepted)
	l.changed.Broadcast()
	return dialled, nil
}

type listener struct {
	owner   *sockets
	addr    *net.TCPAddr
	changed *sync.Cond
	backlog []*conn
	closed  bool
}

func (l *listener) Addr() net.Addr { return l.addr }

func (l *listener) Accept() (net.Conn, error) {
	l.owner.mu.Lock()
	defer l.owner.mu.Unlock()
	for len(l.backlog) == 0 {
		if l.closed {
			return nil, net.ErrClosed
		}
		l.changed.Wait()
	}
	c := l.backlog[0]
	l.backlog = l.backlog[1:]
	return c, nil
}

func (l *listener) Close() error {
	l.owner.mu.Lock()
	defer l.owner.mu.Unlock()
	l.close()
	return nil
}

func (l *listener) close() {
	if l.closed {
		return
	}
	delete(l.owner.listeners, l.addr.String())
	for _, c := range l.backlog {
		c.close()
	}
	l.closed, l.backlog = true, nil
	l.changed.Broadcast()
}

// stream is one direction of a connection.
type stream struct {
	route    *route
	changed  *sync.Cond
	segments []segment
	unread   int       // bytes in segments
	fin      time.Time // when the receiver learns that the sender has closed; zero while it is open
	reset    bool
}

type segment struct {
	data    []byte
	arrives time.Time
}

type conn struct {
	owner                       *sockets
	in, out                     *stream
	local, remote               *net.TCPAddr
	readDeadline, writeDeadline time.Time
	closed                      bool
}

// failed returns why I/O with this deadline cannot continue, or nil.
func (c *conn) failed(op string, deadline time.Time) error {
	var err error
	switch {
	case c.closed:
		err = net.ErrClosed
	case c.in.reset:
		err = sys.ECONNRESET
	case reached(deadline):
		err = os.ErrDeadlineExceeded
	case op == "write" && !c.in.route.cut && reached(c.in.fin):
		err = sys.ECONNRESET
	default:
		return nil
	}
	return &net.OpError{Op: op, Net: "tcp", Source: c.local, Addr: c.remote, Err: err}
}

func (c *conn) Read(b []byte) (n int, err error) {
	c.owner.mu.Lock()
	defer c.owner.mu.Unlock()
	for s := c.in; len(b) > 0; {
		if err := c.failed("read", c.readDeadline); err != nil {
			return 0, err
		}
		next := s.fin
		if len(s.segments) > 0 {
			next = s.segments[0].arrives
		}
		switch {
		case s.route.cut:
			wait(s.changed, c.readDeadline)
		case !reached(next):
			wait(s.changed, c.readDeadline, next)
		case len(s.segments) == 0:
			return 0, io.EOF
		default:
			return s.take(b), nil
		}
	}
	return 0, nil
}

// take moves bytes that have arrived into b.
func (s *stream) take(b []byte) (n int) {
	for n < len(b) && len(s.segments) > 0 && reached(s.segments[0].arrives) {
		first := &s.segments[0]
		copied := copy(b[n:], first.data)
		n += copied
		if first.data = first.data[copied:]; len(first.data) == 0 {
			first.data, s.segments = nil, s.segments[1:]
		}
	}
	s.unread -= n
	s.changed.Broadcast()
	return n
}

func (c *conn) Write(b []byte) (n int, err error) {
	c.owner.mu.Lock()
	defer c.owner.mu.Unlock()
	for s, r := c.out, c.out.route; n < len(b); {
		if err := c.failed("write", c.writeDeadline); err != nil {
			return n, err
		}
		if s.unread >= windowBytes {
			wait(s.changed, c.writeDeadline)
			continue
		}
		size, sent := min(len(b)-n, windowBytes-s.unread), time.Now()
		if r.rate > 0 {
			size = min(size, r.rate/100) // so that the connections of a route take turns
			if r.free.After(sent) {
				sent = r.free
			}
			sent = sent.Add(time.Duration(size) * time.Second / time.Duration(r.rate))
			r.free = sent
		}
		s.segments = append(s.segments, segment{bytes.Clone(b[n : n+size]), sent.Add(r.delay)})
		s.unread, r.bytes, n = s.unread+size, r.bytes+size, n+size
		s.changed.Broadcast()
		for queued := sent.Add(-routeQueue); !reached(queued) && c.failed("write", c.writeDeadline) == nil; {
			wait(s.changed, c.writeDeadline, queued)
		}
	}
	return n, nil
}

func (c *conn) Close() error {
	c.owner.mu.Lock()
	defer c.owner.mu.Unlock()
	c.close()
	return nil
}

func (c *conn) close() {
	if c.closed {
		return
	}
	delete(c.owner.conns, c)
	c.closed, c.out.fin = true, time.Now().Add(c.out.route.delay)
	c.in.changed.Broadcast()
	c.out.changed.Broadcast()
}

func (c *conn) LocalAddr() net.Addr  { return c.local }
func (c *conn) RemoteAddr() net.Addr { return c.remote }

func (c *conn) SetDeadline(t time.Time) error {
	_ = c.SetReadDeadline(t)
	return c.SetWriteDeadline(t)
}

func (c *conn) SetReadDeadline(t time.Time) error {
	c.owner.mu.Lock()
	defer c.owner.mu.Unlock()
	c.readDeadline = t
	c.in.changed.Broadcast()
	return nil
}

func (c *conn) SetWriteDeadline(t time.Time) error {
	c.owner.mu.Lock()
	defer c.owner.mu.Unlock()
	c.writeDeadline = t
	c.out.changed.Broadcast()
	return nil
}
