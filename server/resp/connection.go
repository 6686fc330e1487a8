package resp

import (
	"bytes"
	"strings"

	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/server/access"
	"github.com/raftkv/raftkv/server/resp/internal/command"
	"github.com/raftkv/raftkv/server/script"
)

// redisVersion is the version that clients are told. They enable commands by it, and from 8 on expect JSON and search.
const redisVersion = script.RedisVersion

func init() { register(connectionCommands) }

// connectionCommands are answered by the connection itself.
func connectionCommands(*Server) []row {
	ignore := func(_ *host, w *wire.Writer, _ [][]byte) { w.Status("OK") }
	return []row{
		{Spec: command.Spec{Name: "ping", Arity: -1,
			Flags: command.Local | command.Loading | command.Fast | command.Subscribed, Group: "connection", Since: "1.0.0",
			Cost: "O(1)", Syntax: "[message]", Summary: "Return PONG, or the message"}, local: ping,
			inScript: func(_ *host, w *wire.Writer, args [][]byte) { pong(w, args) }},
		{Spec: command.Spec{Name: "echo", Arity: 2, Flags: command.Local | command.Loading | command.Fast,
			Group: "connection", Since: "1.0.0", Cost: "O(1)", Syntax: "message", Summary: "Return the message"},
			answer: func(_ *Server, w *wire.Writer, args [][]byte) { w.Bulk(args[1]) }},
		{Spec: command.Spec{Name: "quit", Arity: -1,
			Flags: command.Local | command.Loading | command.Fast | command.NoScript | command.NoAuth | command.Immediate | command.Subscribed,
			Group: "connection", Since: "1.0.0", Cost: "O(1)", Summary: "Close the connection after all pending replies"},
			local: quit},
		{Spec: command.Spec{Name: "reset", Arity: 1,
			Flags: command.Local | command.Loading | command.Fast | command.NoScript | command.NoAuth | command.Immediate | command.Subscribed,
			Group: "connection", Since: "6.2.0", Cost: "O(1)", Summary: "Reset the connection to its initial state"},
			local: reset},
		{Spec: command.Spec{Name: "auth", Arity: -2,
			Flags: command.Local | command.Loading | command.Fast | command.NoScript | command.NoAuth | command.FlushFirst | command.Secret,
			Group: "connection", Since: "1.0.0", Cost: "O(1)", Syntax: "[username] password",
			Summary: "Authenticate, as the default user if no name is given"}, local: auth},
		{Spec: command.Spec{Name: "hello", Arity: -1,
			Flags: command.Local | command.Loading | command.Fast | command.NoScript | command.NoAuth | command.FlushFirst | command.Secret,
			Group: "connection", Since: "6.0.0", Cost: "O(1)", Syntax: "[protover [AUTH username password] [SETNAME name]]",
			Summary: "Switch to RESP2 or RESP3, and optionally authenticate"}, local: hello},
		{Spec: command.Spec{Name: "readonly", Arity: 1, Flags: command.Local | command.Loading | command.Fast,
			ACL: command.CatConnection, Group: "cluster", Since: "3.0.0", Cost: "O(1)",
			Summary: "Serve this connection's reads from local state, which may be stale"},
			local: func(c *conn, _ [][]byte) { c.setStale(true) }, inScript: ignore},
		{Spec: command.Spec{Name: "readwrite", Arity: 1, Flags: command.Local | command.Loading | command.Fast,
			ACL: command.CatConnection, Group: "cluster", Since: "3.0.0", Cost: "O(1)",
			Summary: "Return to linearizable reads, the default"}, local: func(c *conn, _ [][]byte) { c.setStale(false) },
			inScript: ignore},
	}
}

// helpCommand lists the subcommands of its parent.
func helpCommand() *row {
	return &row{Spec: command.Spec{Name: "help", Arity: 2, Flags: command.Local | command.Loading, Cost: "O(1)",
		Summary: "List the subcommands"}, answer: help}
}

func help(s *Server, w *wire.Writer, args [][]byte) {
	parent := s.table.find(args[0])
	lines := []string{strings.ToUpper(parent.Name) + " <subcommand> [<arg> [value] [opt] ...]. Subcommands are:"}
	for _, sub := range parent.subs {
		lines = append(lines, strings.TrimSpace(strings.ToUpper(sub.Name)+" "+sub.Syntax), "    "+sub.Summary+".")
	}
	w.Array(len(lines))
	for _, l := range lines {
		w.Status(l)
	}
}

func ping(c *conn, args [][]byte) {
	if c.track.on || c.subscribed() > 0 {
		c.awaitDelivery(pingWait) // clients send PING to collect invalidations and messages
	}
	if len(args) > 2 || !c.onlySubscriber() {
		pong(&c.w, args)
		return
	}
	// Looks like a message, which is all that such a client reads.
	c.w.Array(2)
	c.w.BulkString("pong")
	c.w.Bulk(bytes.Join(args[1:], nil))
}

// pong writes the usual reply to PING.
func pong(w *wire.Writer, args [][]byte) {
	switch len(args) {
	case 1:
		w.Status("PONG")
	case 2:
		w.Bulk(args[1])
	default:
		w.Error("ERR wrong number of arguments for 'ping' command")
	}
}

func quit(c *conn, _ [][]byte) {
	c.awaitMessages()
	c.w.Status("OK")
	c.last = true
}

func reset(c *conn, _ [][]byte) {
	c.awaitMessages()
	c.unsubscribeAll()
	c.unmonitor()
	c.untrack()
	c.w.Status("RESET")
	c.setProto(2)
	c.setSelection(command.Selection{})
	c.stale = false
	c.shared.stale.Store(false)
	c.shared.setName("")
	c.mute, c.noEvict, c.noTouch = mute{}, false, false
	c.endMulti()
	c.setUser(c.users.Open())
}

// auth takes a password, or a name and a password.
func auth(c *conn, args [][]byte) {
	name, password := []byte(access.DefaultUser), args[1]
	switch {
	case len(args) > 3:
		c.w.Error(command.ErrSyntax)
		return
	case len(args) == 3:
		name, password = args[1], args[2]
	case c.users.Open() != nil:
		// Redis warns whoever forgot to set a password.
		c.w.Error("ERR AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?")
		return
	}
	if c.authenticate(name, password) {
		c.w.Status("OK")
	}
}

const (
	errHelloAuth = "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH <user> <pass> option can be used to authenticate the client and select the RESP protocol version at the same time"
	errName      = "ERR Client names cannot contain spaces, newlines or special characters."
)

func hello(c *conn, args [][]byte) {
	proto := c.w.Proto
	if len(args) > 1 {
		n, ok := wire.ParseInt(args[1])
		if !ok {
			c.w.Error("ERR Protocol version is not an integer or out of range")
			return
		}
		if n < 2 || n > 3 {
			c.w.Error("NOPROTO unsupported protocol version")
			return
		}
		proto = int(n)
	}
	var name, user, password []byte
	named, auth := false, false
	for i := 2; i < len(args); i++ {
		switch {
		case command.Is(args[i], "auth") && i+2 < len(args):
			auth, user, password = true, args[i+1], args[i+2]
			i += 2
		case command.Is(args[i], "setname") && i+1 < len(args):
			i++
			if name, named = args[i], true; !validName(name) {
				c.w.Error(errName)
				return
			}
		default:
			c.w.Error("ERR Syntax error in HELLO option '" + string(args[i]) + "'")
			return
		}
	}
	if auth && !c.authenticate(user, password) {
		return
	}
	if c.user == nil {
		c.w.Error(errHelloAuth)
		return
	}
	if named {
		c.shared.setName(command.Clip(name, maxName))
	}
	c.setProto(proto)
	hasRole := c.srv.cfg.Presentation != AsSentinel
	if hasRole {
		c.w.Map(7)
	} else {
		c.w.Map(6)
	}
	c.w.BulkString("server")
	c.w.BulkString("redis")
	c.w.BulkString("version")
	c.w.BulkString(redisVersion)
	c.w.BulkString("proto")
	c.w.Int(int64(proto))
	c.w.BulkString("id")
	c.w.Int(int64(c.id))
	c.w.BulkString("mode")
	c.w.BulkString(c.srv.mode())
	if hasRole {
		c.w.BulkString("role")
		if c.srv.presentedStatus().Role == "leader" {
			c.w.BulkString("master")
		} else {
			c.w.BulkString("replica")
		}
	}
	c.w.BulkString("modules")
	c.w.Array(0)
}

// maxName bounds what a connection says of itself, in bytes.
const maxName = 256

// validName is Redis's rule: printable, no blanks.
func validName(b []byte) bool {
	for _, ch := range b {
		if ch < '!' || ch > '~' {
			return false
		}
	}
	return true
}
