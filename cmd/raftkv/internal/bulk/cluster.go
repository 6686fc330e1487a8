package bulk

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/raftkv/raftkv/client"
	"github.com/raftkv/raftkv/resp"
)

const (
	stallTimeout = 8 * time.Second // above a node's default request timeout
	// A request that has waited for probeAfter is sent elsewhere if its node leaves a PING unanswered for probeTimeout.
	probeAfter   = time.Second
	probeTimeout = 2 * time.Second
	retryPause   = 50 * time.Millisecond
)

// Cluster sends pipelines to any node that serves. One goroutine uses it at a time.
type Cluster struct {
	ctx  context.Context
	cfg  client.Config
	conn *Conn
	next int    // endpoint to dial; conn is to the one before
	id   string // of the cluster that answered first

	connections int // made so far
}

// NewCluster returns a Cluster that works until ctx ends. It retries a request for cfg.Timeout.
func NewCluster(ctx context.Context, cfg client.Config) *Cluster {
	if len(cfg.Endpoints) == 0 {
		cfg.Endpoints = client.DefaultEndpoints()
	}
	if cfg.User == "" && cfg.Password != "" {
		cfg.User = "default"
	}
	return &Cluster{ctx: ctx, cfg: cfg}
}

// Close closes the current connection.
func (c *Cluster) Close() {
	if c.conn != nil {
		c.conn.Close()
		c.conn = nil
	}
}

// Do runs one command in database 0, as Run does. An error reply becomes a *client.ReplyError.
func (c *Cluster) Do(args ...string) (resp.Value, error) {
	return single(c.Run(0, new(Pipeline).Add(args...)))
}

// Run returns the replies to p in a database. After a failover it sends all of p again,
// so p must be idempotent.
func (c *Cluster) Run(db int, p *Pipeline) ([]resp.Value, error) {
	if db != 0 {
		all := new(Pipeline).Add("SELECT", strconv.Itoa(db))
		all.buf, all.count = append(all.buf, p.buf...), 1+p.count
		replies, err := c.Run(0, all.Add("SELECT", "0"))
		if err != nil {
			return nil, err
		}
		return replies[1 : 1+p.count], FirstError(replies[0])
	}
	var deadline time.Time
	for {
		replies, err := c.attempt(p)
		if err == nil {
			return replies, nil
		}
		c.Close()
		if e, ok := errors.AsType[*client.ReplyError](err); ok && !transient(e) {
			return nil, err
		}
		if deadline.IsZero() {
			deadline = time.Now().Add(c.cfg.Timeout)
		}
		select {
		case <-c.ctx.Done():
			return nil, c.ctx.Err()
		case now := <-time.After(retryPause):
			if now.After(deadline) {
				return nil, fmt.Errorf("%w for %v: %v", client.ErrNoLeader, c.cfg.Timeout, err)
			}
		}
	}
}

func transient(e *client.ReplyError) bool {
	return slices.Contains([]string{"CLUSTERDOWN", "LOADING", "MOVED", "TRYAGAIN", "BUSY", "UNKNOWNOUTCOME"}, e.Code())
}

func (c *Cluster) attempt(p *Pipeline) ([]resp.Value, error) {
	if c.conn == nil {
		if err := c.connect(); err != nil {
			return nil, err
		}
	}
	if n := len(c.cfg.Endpoints); n > 1 {
		ctx, cancel := context.WithCancel(c.ctx)
		defer cancel()
		conn, node := c.conn, Server{Addr: c.cfg.Endpoints[(c.next-1)%n], TLS: c.cfg.TLS, Timeout: probeTimeout}
		defer time.AfterFunc(probeAfter, func() {
			if node.hangs(ctx) {
				conn.Close()
			}
		}).Stop()
	}
	replies, err := c.conn.Run(p)
	for _, v := range replies {
		if e, ok := FirstError(v).(*client.ReplyError); ok && transient(e) {
			return nil, e
		}
	}
	return replies, err
}

// hangs reports whether a PING on a new connection times out before ctx ends. Any reply, even NOAUTH, is a sign of life.
func (s Server) hangs(ctx context.Context) bool {
	conn, err := s.Dial(ctx)
	if err == nil {
		defer conn.Close()
		_, err = conn.Do("PING")
	}
	e, ok := errors.AsType[net.Error](err)
	return ok && e.Timeout() && ctx.Err() == nil
}

// Connections returns how many connections were made. While it stays the same, one process answers.
func (c *Cluster) Connections() int { return c.connections }

func (c *Cluster) connect() error {
	type node struct {
		conn  *Conn
		id    string
		index int
	}
	cfg, first, want := c.cfg, c.next, c.id
	n, err := Hedge(c.ctx, len(cfg.Endpoints), func(ctx context.Context, i int) (node, error) {
		s := Server{Addr: cfg.Endpoints[(first+i)%len(cfg.Endpoints)], User: cfg.User, Password: cfg.Password, TLS: cfg.TLS, Timeout: stallTimeout}
		conn, err := s.Dial(ctx)
		if err != nil {
			return node{}, fmt.Errorf("no node can be reached: %w", err)
		}
		id, err := conn.Do("RAFT", "ID")
		if err != nil {
			return node{}, fmt.Errorf("%s: %w", s.Addr, err)
		}
		if id.Text() == "" || want != "" && want != id.Text() {
			return node{}, fmt.Errorf("%s does not belong to the cluster", s.Addr)
		}
		return node{conn, id.Text(), first + i}, nil
	})
	if err != nil {
		return err
	}
	c.conn, c.id, c.next = n.conn, n.id, n.index+1
	c.connections++
	return nil
}
