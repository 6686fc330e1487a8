package resp

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"sort"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftkv/raftkv/internal/memory"
	"github.com/raftkv/raftkv/server/access"
	"github.com/raftkv/raftkv/server/resp/internal/command"
)

func init() { register(clientCommands) }

// clientCommands are about connections: this one, and those of others.
func clientCommands(*Server) []row {
	const acrossNodes = command.Local | command.Admin | command.Loading | command.NoScript | command.FlushFirst
	onOff := func(c *conn, args [][]byte) {
		switch on := command.Is(args[2], "on"); {
		case !on && !command.Is(args[2], "off"):
			c.w.Error(command.ErrSyntax)
			return
		case command.Is(args[1], "no-evict"):
			c.noEvict = on
		default:
			c.noTouch = on
		}
		c.w.Status("OK")
	}
	return []row{
		{Spec: command.Spec{Name: "client", Arity: -2, Group: "connection", Since: "2.4.0", Cost: "O(1)",
			Summary: "Inspect and manage connections"}, subs: slices.Concat(trackingCommands(), pauseCommands(), []*row{
			{Spec: command.Spec{Name: "getname", Arity: 2, Flags: command.Local | command.Loading | command.NoScript,
				Since: "2.6.9", Cost: "O(1)", Summary: "Get the name of the connection"}, local: getName},
			{Spec: command.Spec{Name: "getredir", Arity: 2, Flags: command.Local | command.Loading | command.NoScript,
				Since: "6.0.0", Cost: "O(1)",
				Summary: "Get the ID of the connection that receives invalidations: 0 for this one, -1 without tracking"},
				local: func(c *conn, _ [][]byte) { c.w.Int(c.track.redirectID()) }},
			{Spec: command.Spec{Name: "id", Arity: 2, Flags: command.Local | command.Loading | command.NoScript,
				Since: "5.0.0", Cost: "O(1)", Summary: "Get the ID of the connection"},
				local: func(c *conn, _ [][]byte) { c.w.Int(int64(c.id)) }},
			{Spec: command.Spec{Name: "info", Arity: 2, Flags: command.Local | command.Loading | command.NoScript,
				Since: "6.2.0", Cost: "O(1)", Summary: "Describe the connection"}, local: func(c *conn, _ [][]byte) {
				c.share()
				c.w.Verbatim(c.describe())
			}},
			{Spec: command.Spec{Name: "kill", Arity: -3,
				Flags: acrossNodes, Since: "2.4.0",
				Cost:    "O(n) in the connections",
				Syntax:  "ip:port | [ID client-id] [TYPE NORMAL|PUBSUB|MASTER|REPLICA] [USER username] [ADDR ip:port] [LADDR ip:port] [MAXAGE seconds] [SKIPME yes|no]",
				Summary: "Close connections of this node; in standalone mode, ID finds one at any node"}, local: clientKill},
			{Spec: command.Spec{Name: "list", Arity: -2,
				Flags: acrossNodes, Since: "2.4.0",
				Cost: "O(n) in the connections", Syntax: "[TYPE NORMAL|PUBSUB|MASTER|REPLICA] [ID client-id [client-id ...]]",
				Summary: "List the connections of this node; in standalone mode, of all nodes"}, local: clientList},
			{Spec: command.Spec{Name: "no-evict", Arity: 3,
				Flags: command.Local | command.Admin | command.Loading | command.NoScript, Since: "7.0.0", Cost: "O(1)",
				Syntax: "ON | OFF", Summary: "Accepted and ignored: any client may be closed when the memory for clients runs out"}, local: onOff},
			{Spec: command.Spec{Name: "no-touch", Arity: 3, Flags: command.Local | command.Loading | command.NoScript,
				Since: "7.2.0", Cost: "O(1)", Syntax: "ON | OFF", Summary: "Accepted and ignored"}, local: onOff},
			{Spec: command.Spec{Name: "reply", Arity: 3, Flags: command.Local | command.Loading | command.NoScript,
				Since: "3.2.0", Cost: "O(1)", Syntax: "ON | OFF | SKIP",
				Summary: "Turn replies on or off, or skip the next one"}, local: clientReply},
			{Spec: command.Spec{Name: "setinfo", Arity: 4, Flags: command.Local | command.Loading | command.NoScript,
				Since: "7.2.0", Cost: "O(1)", Syntax: "LIB-NAME name | LIB-VER version", Summary: "Name the client library"},
				local: setInfo},
			{Spec: command.Spec{Name: "setname", Arity: 3, Flags: command.Local | command.Loading | command.NoScript,
				Since: "2.6.9", Cost: "O(1)", Syntax: "name", Summary: "Name the connection"}, local: setName},
			{Spec: command.Spec{Name: "unblock", Arity: -3,
				Flags: acrossNodes, Since: "5.0.0", Cost: "O(1)",
				Syntax: "client-id [TIMEOUT | ERROR]", Summary: "Unblock a client of this node (in standalone mode, of any node) with a timeout or an error"},
				local: clientUnblock},
		})},
	}
}

// shared is what other goroutines may know of a connection.
type shared struct {
	user  atomic.Pointer[access.User] // nil: not authenticated
	cmd   atomic.Pointer[row]         // the newest one
	at    atomic.Int64                // of the newest batch of requests, in nanoseconds since the Unix epoch
	proto atomic.Int32
	stale atomic.Bool
	db    atomic.Uint32
	subs  [channelKinds]atomic.Int32

	monitor  atomic.Bool
	redirect atomic.Int64 // see tracking.redirectID

	mu                    sync.Mutex
	name, libName, libVer string
	modes                 modes // only the reader writes it
}

// modes is the reader's state that CLIENT LIST shows.
type modes struct {
	multi, tracking, bcast, noEvict, noTouch bool
	queued, watched                          int32
	redirect                                 *conn
}

// shareModes publishes the reader's state if it has changed.
func (c *conn) shareModes() {
	m := modes{tracking: c.track.on, bcast: c.track.bcast, redirect: c.track.redirect, noEvict: c.noEvict, noTouch: c.noTouch, watched: int32(len(c.watches))}
	if c.multi != nil {
		m.multi, m.queued = true, int32(len(c.multi.list))
	}
	if m != c.shared.modes {
		c.shared.mu.Lock()
		defer c.shared.mu.Unlock()
		c.shared.modes = m
	}
}

// flags returns the letters of CLIENT LIST, in Redis's order.
func (c *conn) flags(m modes) string {
	_, unix := c.nc.LocalAddr().(*net.UnixAddr)
	var letters []byte
	for _, f := range []struct {
		letter byte
		set    bool
	}{
		{'O', c.shared.monitor.Load()}, {'P', c.shared.subscriber()}, {'x', m.multi}, {'b', c.waiting.now.Load()},
		{'t', m.tracking}, {'R', m.redirect != nil && m.redirect.gone()}, {'B', m.bcast},
		{'U', unix}, {'r', c.shared.stale.Load()}, {'e', m.noEvict}, {'T', m.noTouch},
	} {
		if f.set {
			letters = append(letters, f.letter)
		}
	}
	return cmp.Or(string(letters), "N")
}

func (s *shared) subscriber() bool {
	return s.subs[plainChannel].Load()+s.subs[channelPattern].Load()+s.subs[shardChannel].Load() > 0
}

func (s *shared) setName(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.name = name
}

// share tells others of the command under way, as flush does.
func (c *conn) share() {
	c.shareModes()
	c.shared.cmd.Store(c.newest)
	c.shared.at.Store(time.Now().UnixNano())
}

func (c *conn) setProto(proto int) {
	if proto != 3 && c.track.redirect == nil {
		c.untrack()
	}
	c.w.Proto = proto
	c.shared.proto.Store(int32(proto))
	c.judge()
}

func (c *conn) setStale(stale bool) {
	c.stale = stale
	c.shared.stale.Store(stale)
	c.w.Status("OK")
}

// mute is what CLIENT REPLY asked for.
type mute struct {
	off  bool
	skip int // 2: the reply after this one, 1: this one
}

// take tells whether the reply that is about to get its slot is wanted.
func (m *mute) take() bool {
	if m.skip > 0 {
		m.skip--
		return true
	}
	return m.off
}

func clientReply(c *conn, args [][]byte) {
	switch {
	case command.Is(args[2], "on"):
		c.mute = mute{}
		c.w.Status("OK")
	case command.Is(args[2], "off"):
		c.mute = mute{off: true}
	case command.Is(args[2], "skip"):
		if !c.mute.off {
			c.mute.skip = 2
		}
	default:
		c.w.Error(command.ErrSyntax)
	}
}

func setName(c *conn, args [][]byte) {
	if !validName(args[2]) {
		c.w.Error(errName)
		return
	}
	c.shared.setName(command.Clip(args[2], maxName))
	c.w.Status("OK")
}

func getName(c *conn, _ [][]byte) {
	c.shared.mu.Lock()
	name := c.shared.name
	c.shared.mu.Unlock()
	if name == "" {
		c.w.Null()
		return
	}
	c.w.BulkString(name)
}

func setInfo(c *conn, args [][]byte) {
	var field *string
	switch {
	case command.Is(args[2], "lib-name"):
		field = &c.shared.libName
	case command.Is(args[2], "lib-ver"):
		field = &c.shared.libVer
	default:
		c.w.Error("ERR Unrecognized option '" + command.Clip(args[2], 128) + "'")
		return
	}
	if !validName(args[3]) {
		c.w.Error("ERR " + strings.ToLower(string(args[2])) + " cannot contain spaces, newlines or special characters.")
		return
	}
	c.shared.mu.Lock()
	*field = command.Clip(args[3], maxName)
	c.shared.mu.Unlock()
	c.w.Status("OK")
}

// remote returns the client's address as Redis shows it.
func (c *conn) remote() string {
	if local, ok := c.nc.LocalAddr().(*net.UnixAddr); ok {
		return local.Name + ":0"
	}
	return c.nc.RemoteAddr().String()
}

// describe is the line of CLIENT INFO and LIST. Any goroutine may call it. What
// Redis says of its buffers is not known here, and 0.
func (c *conn) describe() string {
	now := time.Now()
	cmd, user, subs := "NULL", "(superuser)", &c.shared.subs
	if last := c.shared.cmd.Load(); last != nil {
		cmd = last.FullName()
	}
	if u := c.shared.user.Load(); u != nil {
		user = u.Name()
	}
	c.shared.mu.Lock()
	name, libName, libVer, m := c.shared.name, c.shared.libName, c.shared.libVer, c.shared.modes
	c.shared.mu.Unlock()
	if !m.multi {
		m.queued = -1
	}
	lasting := c.ring.account.Held(memory.Tracked) + c.ring.account.Held(memory.Kept)
	slots, bytes := c.ring.load()
	return fmt.Sprintf("id=%d addr=%v laddr=%v fd=-1 name=%s age=%d idle=%d flags=%s db=%d sub=%d psub=%d ssub=%d multi=%d watch=%d qbuf=0 qbuf-free=0"+
		" argv-mem=0 multi-mem=0 rbs=0 rbp=0 obl=0 oll=%d omem=%d tot-mem=%d events=r cmd=%s user=%s redir=%d resp=%d lib-name=%s lib-ver=%s\n",
		c.id, c.remote(), c.nc.LocalAddr(), name, int(now.Sub(c.since)/time.Second), int(now.Sub(time.Unix(0, c.shared.at.Load()))/time.Second),
		c.flags(m), c.shared.db.Load(), subs[plainChannel].Load(), subs[channelPattern].Load(), subs[shardChannel].Load(),
		m.queued, m.watched, slots, bytes, bytes+lasting, cmd, user, c.shared.redirect.Load(), c.shared.proto.Load(), libName, libVer)
}

// load is how many replies are due and how many bytes are held for them.
func (r *ring) load() (slots, bytes int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return int(r.tail-r.head) + len(r.pushes), r.bytes + r.pushBytes
}

// connections are all of this server that nobody has killed, by their number. One
// that was killed is gone for other commands, as in Redis, before its goroutines have ended.
func (s *Server) connections() []*conn {
	s.mu.Lock()
	list := make([]*conn, 0, len(s.conns))
	for c := range s.conns {
		if c.ctx.Err() == nil {
			list = append(list, c)
		}
	}
	s.mu.Unlock()
	sort.Slice(list, func(i, j int) bool { return list[i].id < list[j].id })
	return list
}

// connection returns the connection with an ID, or nil.
func (s *Server) connection(id int64) *conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.conns {
		if c.id == uint64(id) && c.ctx.Err() == nil {
			return c
		}
	}
	return nil
}
