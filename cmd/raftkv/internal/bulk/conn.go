// Package bulk writes large amounts of data into a running cluster.
//
// A Writer turns records into ordinary commands and sends them as numbered
// transactions of one session, so each applies exactly once across failovers.
// Check finds out beforehand whether the cluster can hold the records.
//
// Read Writer first, then Writer.Put.
package bulk

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/raftkv/raftkv/client"
	"github.com/raftkv/raftkv/resp"
)

// Pipeline is a sequence of encoded commands.
type Pipeline struct {
	buf   []byte
	count int
}

// Add appends a command.
func (p *Pipeline) Add(args ...string) *Pipeline {
	p.buf = resp.AppendRequest(p.buf, args...)
	p.count++
	return p
}

// Server says how to connect to Redis or to a node.
type Server struct {
	Addr           string
	User, Password string
	TLS            *tls.Config   // nil for plain TCP
	Timeout        time.Duration // how long the connection may stall
}

// Conn is a pipelined RESP2 connection. The embedded reader gives access to its raw bytes.
type Conn struct {
	*bufio.Reader
	socket  *socket
	replies *resp.ReplyReader
	unwatch func() bool
}

// socket times out when it makes no progress, however long a transfer takes.
type socket struct {
	net.Conn
	timeout time.Duration
}

func (s *socket) Read(b []byte) (int, error) {
	s.SetDeadline(time.Now().Add(s.timeout))
	return s.Conn.Read(b)
}

// NewReplyReader returns a reader that accepts replies of any size.
func NewReplyReader(r *bufio.Reader) *resp.ReplyReader {
	return resp.NewReplyReader(r, resp.ReplyLimits{Bytes: math.MaxInt, Elements: math.MaxInt32})
}

// bufferBytes is above the buffer size of resp.ReplyReader, which therefore shares Conn's buffer.
const bufferBytes = 64 << 10

// Dial connects and authenticates. The connection is closed when ctx ends.
func (s Server) Dial(ctx context.Context) (*Conn, error) {
	plain := &net.Dialer{Timeout: s.Timeout}
	dial := plain.DialContext
	if s.TLS != nil {
		dial = (&tls.Dialer{NetDialer: plain, Config: s.TLS}).DialContext
	}
	nc, err := dial(ctx, "tcp", s.Addr)
	if err != nil {
		return nil, err
	}
	c := &Conn{socket: &socket{nc, s.Timeout}, unwatch: context.AfterFunc(ctx, func() { nc.Close() })}
	c.Reader = bufio.NewReaderSize(c.socket, bufferBytes)
	c.replies = NewReplyReader(c.Reader)
	if s.User != "" {
		_, err = c.Do("AUTH", s.User, s.Password)
	} else if s.Password != "" {
		_, err = c.Do("AUTH", s.Password)
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// Close closes the connection. It may be called repeatedly and concurrently.
func (c *Conn) Close() {
	c.unwatch()
	c.socket.Close()
}

// Send writes a command without reading a reply.
func (c *Conn) Send(args ...string) error {
	c.socket.SetWriteDeadline(time.Now().Add(c.socket.timeout))
	_, err := c.socket.Write(resp.AppendRequest(nil, args...))
	return err
}

// Do runs one command. An error reply becomes a *client.ReplyError.
func (c *Conn) Do(args ...string) (resp.Value, error) {
	return single(c.Run(new(Pipeline).Add(args...)))
}

// Run returns the replies to p, error replies included. An error closes the connection.
func (c *Conn) Run(p *Pipeline) ([]resp.Value, error) {
	written := make(chan struct{})
	defer func() { <-written }()
	// Writes while the caller reads, or full socket buffers could block both peers.
	// After a failed write the read fails too.
	go func() {
		defer close(written)
		for rest := p.buf; len(rest) > 0; {
			c.socket.SetDeadline(time.Now().Add(c.socket.timeout))
			n, err := c.socket.Write(rest[:min(len(rest), bufferBytes)])
			if err != nil {
				return
			}
			rest = rest[n:]
		}
	}()
	replies := make([]resp.Value, p.count)
	for i := range replies {
		var err error
		if replies[i], err = c.replies.Read(); err != nil {
			c.Close()
			return nil, fmt.Errorf("read from %v: %w", c.socket.RemoteAddr(), err)
		}
	}
	return replies, nil
}

func single(replies []resp.Value, err error) (resp.Value, error) {
	if err != nil {
		return resp.Value{}, err
	}
	return replies[0], FirstError(replies...)
}

// FirstError returns the first error reply as a *client.ReplyError, or nil.
func FirstError(replies ...resp.Value) error {
	for _, v := range replies {
		if v.Kind == resp.KindError {
			return &client.ReplyError{Text: v.Text()}
		}
	}
	return nil
}

// isReply reports whether err is an error reply, rather than a failure to get one.
func isReply(err error) bool { return errors.As(err, new(*client.ReplyError)) }

// Field returns a value of a map, which RESP2 sends as an array of names and values.
func Field(v resp.Value, name string) resp.Value {
	for i := 0; i+1 < len(v.Array); i += 2 {
		if v.Array[i].Text() == name {
			return v.Array[i+1]
		}
	}
	return resp.Value{}
}

// Info is a reply of INFO, by field.
type Info map[string]string

// ParseInfo splits a reply of INFO.
func ParseInfo(v resp.Value) Info {
	info := Info{}
	for line := range strings.Lines(v.Text()) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ":")
		info[name] = value
	}
	return info
}

// Int returns a numeric field, or 0 if it is missing.
func (i Info) Int(name string) int64 {
	n, _ := strconv.ParseInt(i[name], 10, 64)
	return n
}
