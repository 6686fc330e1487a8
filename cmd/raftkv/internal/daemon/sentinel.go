package daemon

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"

	"github.com/raftkv/raftkv/server/resp"
)

// sentinelBytes bounds a request on the Sentinel port, and the unread replies of a connection.
const sentinelBytes = 64 << 10

// serveSentinel serves sentinel.listen, if it is set. That port has a server of its own, so it
// shares no channels and no connections with the client port.
func (d *daemon) serveSentinel(ctx context.Context) error {
	c := d.cfg
	if c.Sentinel.Listen == "" {
		return nil
	}
	port, err := listenSentinel(c.Sentinel.Listen, d.cutOff, d.log)
	if err != nil {
		return fmt.Errorf("listen for Sentinel clients on %s: %w; free the address or choose another", c.Sentinel.Listen, err)
	}
	var ln net.Listener = port
	if d.clientTLS != nil {
		ln = tls.NewListener(ln, d.clientTLS)
	}
	cfg := resp.Config{
		Presentation: resp.AsSentinel, MasterName: c.Sentinel.MasterName, SentinelPortOffset: portOf(c.Sentinel.Listen) - portOf(c.Redis.Listen),
		HideReplicas: c.Redis.Standalone, Clients: c.Redis.Clients, ValueBytes: sentinelBytes, CommandBytes: sentinelBytes, OutputBytes: sentinelBytes,
		WriteTimeout: c.Redis.WriteTimeout, Connected: d.connected, Pool: &d.pool, Version: d.version, Log: d.log,
	}
	var changes resp.Admin
	if c.Sentinel.Auth != "none" {
		cfg.Access, cfg.Ask, changes = d.access, d.peers.Ask, &admin{d}
	}
	d.sentinel = resp.New(cfg, backend{d}, changes)
	d.serve("serve Sentinel clients", func() error { return d.serveRESP(ctx, d.sentinel, ln) })
	return nil
}

// cutOffSeconds is how long a node is without a leader before it closes its Sentinel port. During a shorter
// election, discovery waits for the result.
const cutOffSeconds = 1.5

// cutOff reports whether this node has been without a leader for longer than an election takes, or refuses clients.
func (d *daemon) cutOff() bool {
	s := d.node.Status()
	return d.refusal.Load() != nil || s.SilenceSeconds >= cutOffSeconds && (s.Leader == "" || s.Leader != s.ID && !d.connected(s.Leader))
}

// serveRESP serves a listener from the end of holdClients until the shutdown.
func (d *daemon) serveRESP(ctx context.Context, s *resp.Server, ln net.Listener) error {
	d.holdClients(ctx)
	if err := s.Serve(ln); !errors.Is(err, resp.ErrClosed) {
		return err
	}
	return nil
}

// portOf returns the port of an address that package config has checked.
func portOf(addr string) int {
	_, port, _ := net.SplitHostPort(addr)
	n, _ := net.LookupPort("tcp", port)
	return n
}

// presentation returns how the client port describes the node.
func (d *daemon) presentation() resp.Presentation {
	if d.cfg.Redis.Standalone {
		return resp.AsStandalone
	}
	return resp.AsMember
}
