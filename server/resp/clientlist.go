package resp

import (
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/server/resp/internal/command"
)

// CLIENT LIST, KILL and UNBLOCK find other connections. A standalone server stands for the whole cluster, so it
// passes LIST, and requests for an ID, on to the other nodes: see answerClient.

// firstClientID returns the number after which the IDs of a server's connections start. In a cluster it is random,
// so that an ID from another node, or from before a restart, names no connection here. IDs stay exact in a double.
func (c *Config) firstClientID() uint64 {
	if c.Ask == nil {
		return 0
	}
	return rand.Uint64N(1 << 52)
}

// askClients returns the replies of the other nodes to a CLIENT request, if this server is standalone.
func (s *Server) askClients(args [][]byte) []wire.Value {
	if s.cfg.Presentation != AsStandalone {
		return nil
	}
	question := []string{"client"}
	for _, a := range args[1:] {
		question = append(question, string(a))
	}
	return s.others(question...)
}

// countAtOthers is askClients for a request that counts connections.
func (s *Server) countAtOthers(args [][]byte) (n int64) {
	for _, v := range s.askClients(args) {
		n += v.Int
	}
	return n
}

// answerClient runs another node's CLIENT request on the connections of this one. That node has checked the user.
func (s *Server) answerClient(w *wire.Writer, question []wire.Value) {
	args := make([][]byte, len(question))
	for i := range question {
		args[i] = question[i].Bytes
	}
	var list string
	var n int64
	text := errQuestion
	switch {
	case command.Is(args[1], "list"):
		list, text = s.listClients(args)
	case command.Is(args[1], "kill"):
		n, _, text = s.killClients(nil, args)
	case command.Is(args[1], "unblock") && len(args) > 2:
		n, text = s.unblockClient(args)
	}
	switch {
	case text != "":
		w.Error(text)
	case list != "":
		w.BulkString(list)
	default:
		w.Int(n)
	}
}

// clientFilter selects connections.
type clientFilter func(*conn) bool

// typeFilter parses the argument of TYPE. text is the error reply.
func typeFilter(t []byte) (f clientFilter, text string) {
	switch {
	case command.Is(t, "normal"):
		return func(c *conn) bool { return !c.shared.subscriber() }, ""
	case command.Is(t, "pubsub"):
		return func(c *conn) bool { return c.shared.subscriber() }, ""
	case command.Is(t, "master"), command.Is(t, "replica"), command.Is(t, "slave"):
		return func(*conn) bool { return false }, ""
	}
	return nil, "ERR Unknown client type '" + command.Clip(t, 128) + "'"
}

func clientList(c *conn, args [][]byte) {
	c.share()
	list, text := c.srv.listClients(args)
	if text != "" {
		c.w.Error(text)
		return
	}
	for _, v := range c.srv.askClients(args) {
		if v.Kind == wire.KindBulk {
			list += v.Text()
		}
	}
	c.w.Verbatim(list)
}

// listClients runs CLIENT LIST on this node. text is the error reply.
func (s *Server) listClients(args [][]byte) (list, text string) {
	keep := func(*conn) bool { return true }
	switch {
	case len(args) == 2:
	case len(args) == 4 && command.Is(args[2], "type"):
		if keep, text = typeFilter(args[3]); text != "" {
			return "", text
		}
	case len(args) > 3 && command.Is(args[2], "id"):
		ids := make(map[int64]bool)
		for _, a := range args[3:] {
			id, ok := wire.ParseInt(a)
			if !ok || id < 1 {
				return "", "ERR Invalid client ID"
			}
			ids[id] = true
		}
		keep = func(c *conn) bool { return ids[int64(c.id)] }
	default:
		return "", command.ErrSyntax
	}
	var b strings.Builder
	for _, c := range s.connections() {
		if keep(c) {
			b.WriteString(c.describe())
		}
	}
	return b.String(), ""
}

func clientKill(c *conn, args [][]byte) {
	if len(args) == 3 {
		for _, o := range c.srv.connections() {
			if o.remote() == string(args[2]) {
				o.closeBy(c)
				c.w.Status("OK")
				return
			}
		}
		c.w.Error("ERR No such client")
		return
	}
	switch n, byID, text := c.srv.killClients(c, args); {
	case text != "":
		c.w.Error(text)
	case byID && n == 0:
		c.w.Int(c.srv.countAtOthers(args))
	default:
		c.w.Int(n)
	}
}

// killClients runs CLIENT KILL with filters on this node, for the connection by, or for another node if that is nil.
// byID reports whether a filter names an ID. text is the error reply.
func (s *Server) killClients(by *conn, args [][]byte) (n int64, byID bool, text string) {
	var filters []clientFilter
	skipMe := true
	for option := range slices.Chunk(args[2:], 2) {
		if len(option) != 2 {
			return 0, false, command.ErrSyntax
		}
		name, value := option[0], option[1]
		if command.Is(name, "skipme") && (command.Is(value, "yes") || command.Is(value, "no")) {
			skipMe = command.Is(value, "yes")
			continue
		}
		f, text := s.killFilter(name, value)
		if text != "" {
			return 0, false, text
		}
		filters, byID = append(filters, f), byID || command.Is(name, "id")
	}
	for _, c := range s.connections() {
		if c == by && skipMe || slices.ContainsFunc(filters, func(f clientFilter) bool { return !f(c) }) {
			continue
		}
		c.closeBy(by)
		n++
	}
	return n, byID, ""
}

// killFilter parses one filter of CLIENT KILL. text is the error reply.
func (s *Server) killFilter(name, value []byte) (f clientFilter, text string) {
	n, isInt := wire.ParseInt(value)
	switch {
	case command.Is(name, "id"):
		if !isInt || n < 1 {
			return nil, "ERR client-id should be greater than 0"
		}
		return func(c *conn) bool { return c.id == uint64(n) }, ""
	case command.Is(name, "type"):
		return typeFilter(value)
	case command.Is(name, "user"):
		if s.access.Now().Find(string(value)) == nil {
			return nil, "ERR No such user '" + command.Clip(value, 128) + "'"
		}
		return func(c *conn) bool { u := c.shared.user.Load(); return u != nil && u.Name() == string(value) }, ""
	case command.Is(name, "maxage"):
		if !isInt || n < 1 {
			return nil, "ERR maxage should be greater than 0"
		}
		return func(c *conn) bool { return int64(time.Since(c.since)/time.Second) >= n }, ""
	case command.Is(name, "addr"):
		return func(c *conn) bool { return c.remote() == string(value) }, ""
	case command.Is(name, "laddr"):
		return func(c *conn) bool { return c.nc.LocalAddr().String() == string(value) }, ""
	}
	return nil, command.ErrSyntax
}

// closeBy closes c on behalf of a connection. If that is c itself, it gets its reply first.
func (c *conn) closeBy(by *conn) {
	if c == by {
		c.last = true
		return
	}
	c.kill()
}

func clientUnblock(c *conn, args [][]byte) {
	switch n, text := c.srv.unblockClient(args); {
	case text != "":
		c.w.Error(text)
	case n == 0:
		c.w.Int(c.srv.countAtOthers(args))
	default:
		c.w.Int(n)
	}
}

// unblockClient runs CLIENT UNBLOCK on this node. text is the error reply.
func (s *Server) unblockClient(args [][]byte) (n int64, text string) {
	how := int32(unblockTimeout)
	switch {
	case len(args) > 4:
		return 0, command.ErrSyntax
	case len(args) == 4 && command.Is(args[3], "error"):
		how = unblockError
	case len(args) == 4 && !command.Is(args[3], "timeout"):
		return 0, "ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR"
	}
	id, ok := wire.ParseInt(args[2])
	if !ok {
		return 0, command.ErrInteger
	}
	c := s.connection(id)
	if c == nil || !c.waiting.now.Load() {
		return 0, ""
	}
	c.waiting.unblock.Store(how)
	c.nc.SetReadDeadline(time.Unix(1, 0))
	return 1, ""
}
