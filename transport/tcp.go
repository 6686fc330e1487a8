package transport

import (
	"context"
	"net"
	"time"
)

// tcpNetwork is the Network of the operating system, with keepalives that find a dead peer within seconds.
type tcpNetwork struct{ dialer net.Dialer }

func newTCP(dialFrom string) *tcpNetwork {
	n := &tcpNetwork{}
	n.dialer.KeepAliveConfig = net.KeepAliveConfig{Enable: true, Idle: time.Second, Interval: time.Second, Count: 4}
	if dialFrom != "" {
		n.dialer.LocalAddr = &net.TCPAddr{IP: net.ParseIP(dialFrom)}
	}
	return n
}

func (n *tcpNetwork) Listen(addr string) (net.Listener, error) {
	lc := net.ListenConfig{KeepAliveConfig: n.dialer.KeepAliveConfig}
	return lc.Listen(context.Background(), "tcp", addr)
}

func (n *tcpNetwork) Dial(ctx context.Context, addr string) (net.Conn, error) {
	return n.dialer.DialContext(ctx, "tcp", addr)
}
