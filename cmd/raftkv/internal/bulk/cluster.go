package bulk

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/raftkv/raftkv/client"
	"github.com/raftkv/raftkv/resp"
)

const (
	stallTimeout = 8 * time.Second // above a node's default request timeout
	retryPause   = 50 * time.Millisecond
)

// Cluster sends pipelines to any node that serves. One goroutine uses it at a time.
type Cluster struct {
	ctx  context.Context
	cfg  client.Config
	conn *Conn
	next int    // endpoint to dial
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
	replies, err := c.conn.Run(p)
	for _, v := range replies {
		if e, ok := FirstError(v).(*client.ReplyError); ok && transient(e) {
			return nil, e
		}
	}
	return replies, err
}

func (c *Cluster) connect() (err error) {
	s := Server{Addr: c.cfg.Endpoints[c.next%len(c.cfg.Endpoints)], User: c.cfg.User, Password: c.cfg.Password, TLS: c.cfg.TLS, Timeout: stallTimeout}
	c.next++
	if c.conn, err = s.Dial(c.ctx); err != nil {
		return fmt.Errorf("no node can be reached: %w", err)
	}
	id, err := c.conn.Do("RAFT", "ID")
	if err != nil {
		return fmt.Errorf("%s: %w", s.Addr, err)
	}
	if id.Text() == "" || c.id != "" && c.id != id.Text() {
		return fmt.Errorf("%s does not belong to the cluster", s.Addr)
	}
	c.id = id.Text()
	c.connections++
	return nil
}
