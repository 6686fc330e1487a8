package resp

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftkv/raftkv/internal/memory"
	"github.com/raftkv/raftkv/internal/sys"
	"github.com/raftkv/raftkv/node"
	"github.com/raftkv/raftkv/raft"
	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/server/access"
	"github.com/raftkv/raftkv/server/resp/internal/command"
	"github.com/raftkv/raftkv/statemachine"
)

// conn is one client. The reader goroutine owns every field but those of the
// second group.
type conn struct {
	srv *Server
	nc  net.Conn
	rd  *wire.Reader
	sub Submitter

	overflow *overflow // nil unless it is above the client limit; the pointer does not change

	sizes *Sizes      // what rd goes by
	w     wire.Writer // of one reply that is made here; its Proto is the connection's

	id       uint64
	since    time.Time
	user     *access.User  // nil: it must authenticate
	users    *access.Users // that user is one of
	checked  bool          // requests must be permitted
	selected command.Selection
	stale    bool // READONLY
	subs     [channelKinds]names
	subPeaks [channelKinds]int // see compact
	track    tracking
	noted    *trackedRequest // for the next slot; may be nil
	subBytes int             // of the names in subs
	mute     mute            // CLIENT REPLY
	newest   *row            // the last one received; nil if unknown
	running  *row            // has started and has no slot yet
	slow     *slow           // notes on the one under way, if it may be slow
	audit    *auditRecord    // of the request being built
	wrote    bool            // the current pipeline has a write that may take effect
	exports  bool            // SYNC was its last request
	bounded  bool            // the socket has a deadline for reading
	last     bool            // close after the reply under way
	ended    bool            // the client sends nothing more

	req   command.Request
	batch []node.Request
	slots []slot // of the batch, and of what is answered here
	arena []byte // of the data of the batch
	next  uint64 // number of the first slot in slots

	multi        *multi // nil outside of MULTI
	watches      []watched
	watchBytes   int
	watchRefused bool // EXEC must abort

	noEvict, noTouch bool // only CLIENT LIST uses them

	inputUnits int // of the buffered input at the last read, in memory.Unit
	localBytes int // of the replies in slots that were made here

	room, bytes, perRead int // what may still be added before the ring must be asked

	yieldTurn func() // passes intake.turn on; nil unless the incomplete request has had the turn

	commands int // understood since the last flush

	lookahead int    // commands that the next OpPipeline may have
	abandoned func() // cancels the wait that the client left behind

	writing sync.Mutex       // held by the writer, or by DeliverInline in its place; guards this group
	hungUp  bool             // it sends no more replies, see hangsUp
	try     func([]byte) int // writes without blocking; may be nil
	unsent  []byte           // what the socket did not take of an inline reply

	poppedMu sync.Mutex
	popped   []popped

	// Shared.
	shared   shared
	waiting  waiting
	ring     *ring
	ctx      context.Context
	cancel   context.CancelFunc
	stopping atomic.Bool
	left     atomic.Bool // its last request was read, so it gets no more messages

	drainUntil atomic.Pointer[time.Time] // set by Shutdown: when reading ends at the latest
	formatted  atomic.Uint64             // replies that the writer has begun to put into its buffer
	sent       atomic.Uint64             // of those, the ones that may have reached the client
}

func newConn(s *Server, nc net.Conn, id uint64) *conn {
	c := &conn{srv: s, nc: nc, id: id, since: time.Now(), try: sys.TryWriter(nc)}
	c.w.Proto = 2
	c.sizes = s.sizes()
	c.rd = wire.NewReader(metered{sys.SocketReader(nc), &s.stats}, c.sizes.limits())
	c.ring = newRing(s.cfg.Pipeline, s.cfg.OutputBytes, &s.intake, c.evict)
	c.ring.refusal.pause = s.cfg.PipelinePause
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.shared.proto.Store(2)
	c.shared.redirect.Store(c.track.redirectID())
	c.shared.at.Store(c.since.UnixNano())
	c.refreshUser(s.access.Now())
	return c
}

// Deliver fills reply slots; node.Sink.
func (c *conn) Deliver(replies []node.Reply) {
	size, index := 0, raft.Index(0)
	for i := range replies {
		size, index = size+len(replies[i].Result), max(index, replies[i].Index)
	}
	c.srv.hub.noteReply(index)
	if size >= memory.Unit {
		c.srv.Shed() // the node refuses reads long before the hard limit, but not a write that was applied
	}
	if c.ring.fill(replies) {
		c.srv.stats.slow.Add(1)
		c.kill()
	}
}

// stop makes the reader take no more requests. What was taken is answered.
func (c *conn) stop() {
	c.stopping.Store(true)
	c.nc.SetReadDeadline(time.Unix(1, 0))
}

// kill ends the connection at once.
func (c *conn) kill() {
	c.cancel()
	if t, ok := c.nc.(*tls.Conn); ok {
		t.NetConn().Close() // else Close waits up to 5 s for the client to take the closing alert
	}
	c.nc.Close()
}

// handshakeTimeout bounds a TLS handshake.
const handshakeTimeout = 10 * time.Second

// serve runs the connection to its end.
func (c *conn) serve() {
	defer c.cancel()
	defer c.ring.release()
	defer c.endTurn()
	defer c.nc.Close()
	if t, ok := c.nc.(*tls.Conn); ok {
		ctx, cancel := context.WithTimeout(c.ctx, handshakeTimeout)
		err := t.HandshakeContext(ctx)
		cancel()
		if err != nil {
			return
		}
	}
	c.sub = c.srv.backend.Connect(c)
	defer c.release()

	written := make(chan struct{})
	// Owns the writing half of the socket. Stops when the reader has ended and all
	// replies are sent, or when the client takes none. This function waits for it.
	go func() {
		defer close(written)
		c.write()
	}()
	graceful := c.read()
	if graceful && c.draining() && c.subscribed() > 0 {
		c.flushMessages()
	}
	c.left.Store(true)
	c.unsubscribeAll()
	c.unmonitor()
	c.untrack()
	if !graceful {
		c.kill() // nobody is there to take a reply
	}
	c.ring.end()
	<-written
	if graceful && c.overflow != nil && !c.overflow.told && !c.ended && !c.last {
		sendMaxClients(c.nc)
	}
	if graceful && c.exports {
		c.export()
	}
	if graceful {
		c.linger()
	}
}

// linger lets the client take the last replies: closing a socket with unread
// input resets it and may destroy them. A client that has ended its half has sent
// all it will, and one that is stopped by us may not know of its end for long.
func (c *conn) linger() {
	wait := 200 * time.Millisecond
	switch {
	case c.ended:
		return
	case c.last:
		wait = time.Second
	}
	half, ok := c.nc.(interface{ CloseWrite() error })
	if !ok || half.CloseWrite() != nil {
		return
	}
	c.nc.SetReadDeadline(time.Now().Add(wait))
	io.Copy(io.Discard, io.LimitReader(c.nc, 1<<20))
}

// read takes requests until the client ends, says QUIT, breaks the protocol or is
// cut off. graceful: replies that are due should still be sent.
func (c *conn) read() (graceful bool) {
	for {
		if !c.awaitBuffers() {
			return false
		}
		switch idle := time.Duration(c.srv.idle.Load()); {
		case c.overflow != nil:
			c.nc.SetReadDeadline(c.overflow.until)
		case c.user == nil:
			c.nc.SetReadDeadline(c.since.Add(c.srv.cfg.AuthTimeout))
			c.bounded = true
		case idle > 0 && c.subscribed() == 0:
			c.nc.SetReadDeadline(time.Now().Add(idle))
			c.bounded = true
		case c.bounded:
			c.nc.SetReadDeadline(time.Time{})
			c.bounded = false
		}
		c.leave() // the writer may have found the same a moment ago, and its deadline is undone
		if c.stopping.Load() {
			return true // checked behind SetReadDeadline, which may have undone stop's
		}
		if now := c.srv.sizes(); now != c.sizes {
			c.sizes = now
			c.rd.Limit(now.limits())
		}
		partial := c.rd.Buffered() > 0
		if err := c.fill(); err != nil {
			c.ended = isEOF(err)
			return c.ended || errors.Is(err, os.ErrDeadlineExceeded)
		}
		c.ring.account.Excuse(memory.Input) // its commands may block
		if !partial && c.ring.beginPipeline() {
			c.wrote = false
		}
		for !c.last {
			if !c.reserve() {
				return false
			}
			args, ok, err := c.rd.Next()
			if err != nil {
				c.refuse(err)
				continue
			}
			if !ok {
				break
			}
			if !c.handle(args) {
				return false
			}
		}
		if !c.flush() {
			return false
		}
		if c.last {
			return true
		}
	}
}

// refuse answers a request that could not be read.
func (c *conn) refuse(err error) {
	text := "ERR " + err.Error()
	var big *wire.TooBigError
	switch {
	case errors.As(err, &big) && big.What == "argument":
		text += " (limits.value_bytes)"
	case big != nil && big.What == "argument list" && big.Limit == statemachine.MaxArgs: // no setting raises it
	case errors.As(err, &big):
		text += " (limits.command_bytes)"
	default:
		c.srv.stats.protocol.Add(1)
		c.last = true
	}
	if c.multi != nil {
		c.multi.failed = true
	}
	c.w.Error(text)
	c.answer()
}

// handle gives one request its slot. It returns false if the connection is over.
func (c *conn) handle(args [][]byte) bool {
	if command.Is(args[0], "post") || command.Is(args[0], "host:") {
		// A web page made a browser talk to us (BI-15): what comes next is not a client's.
		c.srv.stats.protocol.Add(1)
		if c.srv.browser.may(time.Now()) {
			c.srv.cfg.Log.Warn("possible attack: an HTTP request came to the Redis port; connection closed; logged at most once a minute",
				"remote", c.nc.RemoteAddr().String())
		}
		return false
	}
	if now := c.srv.access.Now(); now != c.users && !c.refreshUser(now) {
		return false
	}
	cmd, text := c.srv.table.lookup(args)
	if c.overflow != nil && !c.allowedInOverflow(cmd, args[0]) {
		return true
	}
	if c.srv.cfg.OutOfService != nil && !c.allowedOutOfService(cmd, args[0]) {
		return true
	}
	if text != "" {
		c.newest = c.srv.table.find(args[0])
		c.rejected(args[0], text)
		return true
	}
	if c.paused(cmd) {
		return c.handleAfterPause(cmd, args)
	}
	c.commands++
	c.newest = cmd
	if c.checked && !c.permitted(cmd, args) {
		return true
	}
	if c.srv.cfg.Moved && (!c.stale || cmd.Flags&command.Write != 0) {
		if text, ok := c.moved(cmd, args); ok {
			c.rejected(args[0], text)
			return true
		}
	}
	c.srv.show(c, c.selected.DB, cmd, args)
	if c.srv.slowlog.threshold.Load() >= 0 && cmd.Flags&command.Admin == 0 && cmd.Group != "connection" {
		c.slow = c.srv.slowlog.begin(c, args)
	}
	if c.multi != nil && cmd.Flags&command.Immediate == 0 {
		c.queue(cmd, args)
		return true
	}
	cmd.stats.calls.Add(1)
	c.running = cmd
	if cmd.run != nil {
		return cmd.run(c, args)
	}
	if cmd.local != nil {
		if cmd.Flags&command.FlushFirst != 0 && !c.flush() {
			return false
		}
		began := time.Now()
		cmd.local(c, args)
		cmd.stats.observe(time.Since(began), 1)
		c.answer()
		return true
	}
	if r := c.prepare(cmd, args); r != nil {
		c.request(r)
	}
	return true
}

// caller describes the connection to the parsers.
func (c *conn) caller() command.Caller {
	return command.Caller{Env: c.srv.env, User: c.user, Selected: c.selected, Stale: c.stale}
}

// prepare parses a request into c.req. If the request is invalid, it answers it and returns nil.
func (c *conn) prepare(cmd *row, args [][]byte) *command.Request {
	if text := c.req.Prepare(&cmd.Spec, args, c.caller()); text != "" {
		c.w.Error(text)
		c.answer()
		return nil
	}
	if c.track.on {
		c.noteKeys(queued{cmd, args})
	}
	return &c.req
}

// request adds a command for the node to the batch.
func (c *conn) request(r *command.Request) {
	kind := node.Write
	switch {
	case !r.Cmd.Op.ReadOnly():
		c.wrote = true
	case r.Stale:
		kind = node.StaleRead
	default:
		kind = node.Read
	}
	data := c.encode(&r.Cmd)
	c.batch = append(c.batch, node.Request{Kind: kind, Data: data, Slot: c.next + uint64(len(c.slots)), Behind: true, Optional: isInfo(r.Spec)})
	c.slots = append(c.slots, slot{})
	s := &c.slots[len(c.slots)-1] // filled in place: a slot is large
	s.cmd, s.ran, s.aux, s.slow = r.Spec, c.running, r.Aux, c.slow
	s.proto, s.read, s.mute, s.bytes = int8(c.w.Proto), kind != node.Write, c.mute.take(), len(data)
	c.auditLater(r.Spec, r.Args)
	s.audit = c.takeAudit()
	s.tracked, c.noted = c.noted, nil
	c.slow, c.running = nil, nil
	c.room--
	c.bytes -= len(data)
	if s.read {
		c.bytes -= c.perRead
	}
}

// encode makes the bytes of a command. Those of one read share an array: they go
// the same way at the same time.
func (c *conn) encode(cmd *statemachine.Command) []byte {
	const arenaMax = 16 << 10
	size := statemachine.EncodedSize(*cmd) // exactly: a write's stay in the log for long
	if cap(c.arena)-len(c.arena) < size {
		c.arena = make([]byte, 0, max(size, min(arenaMax, c.rd.Buffered())))
	}
	from := len(c.arena)
	c.arena = statemachine.AppendCommand(c.arena, *cmd)
	return c.arena[from:len(c.arena):len(c.arena)]
}

// answer gives what is in c.w the next slot.
func (c *conn) answer() {
	c.noteAnswer(c.w.Bytes())
	c.srv.errors.observe(c.running, c.w.Bytes())
	c.running = nil
	s := slot{done: true, last: c.last, bytes: c.w.Len()}
	s.admin = c.newest != nil && c.newest.Flags&command.Admin != 0
	switch string(c.w.Bytes()) {
	case replyOK:
		s.local = c.srv.ok
	case replyQueued:
		s.local = queuedReplies[:len(replyQueued)]
	case replyPong:
		s.local = c.srv.pong
	default:
		s.local = append([]byte{}, c.w.Bytes()...)
	}
	// That a subscription began or ended is no reply to Redis: CLIENT REPLY is not about it.
	push := c.newest != nil && c.newest.Flags&command.Pushes != 0
	s.mute, s.slow = c.mute.take() && !push, c.slow
	c.slow = nil
	c.w.Reset(4 << 10)
	c.trackAnswer(&s)
	c.slots = append(c.slots, s)
	c.room--
	c.bytes -= s.bytes
	if c.localBytes += s.bytes; c.localBytes >= memory.Unit {
		c.bytes = 0 // reserve hands them to the ring, which charges them
	}
}

// The commonest replies, which every connection shares.
const (
	replyOK   = "+OK\r\n"
	replyPong = "+PONG\r\n"
)

// reserve makes sure that one more slot may be taken. While there is no room it
// hands over what there is and waits: this is what makes a client that doesn't
// read stand still.
func (c *conn) reserve() bool {
	if c.room > 0 && c.bytes > 0 {
		return true
	}
	if !c.flush() {
		return false
	}
	for {
		if c.room, c.bytes, c.perRead = c.ring.credit(); c.room > 0 && c.bytes > 0 {
			return true
		}
		for wait := parkAfter; c.ring.wantRoom(); wait = min(2*wait, time.Second) {
			select {
			case <-c.ring.room:
			case <-time.After(wait):
				c.ring.park()
			case <-c.ctx.Done():
				return false
			}
		}
	}
}

// flush hands the slots to the writer and the batch to the node, in this order:
// replies may come before Submit returns.
func (c *conn) flush() bool { return c.submitBatch(c.addSlots()) }

// addSlots hands the slots to the writer. If the connection refuses requests, it returns why.
func (c *conn) addSlots() (refusal error) {
	if len(c.slots) == 0 {
		return nil
	}
	c.srv.stats.commands.Add(uint64(c.commands))
	c.commands = 0
	c.shareModes()
	c.shared.cmd.Store(c.newest)
	now := time.Now()
	c.shared.at.Store(now.UnixNano())
	at := int64(now.Sub(c.srv.clock))
	for i := range c.slots {
		c.slots[i].at = at
	}
	if c.mayMergeMessages() {
		c.mergeMessages()
	}
	ready, refusal := c.ring.add(c.slots)
	if ready && !c.sendInline(nil) {
		notify(c.ring.wake)
	}
	if c.localBytes >= memory.Unit {
		c.srv.Shed()
	}
	c.localBytes = 0
	c.next += uint64(len(c.slots))
	clear(c.slots)
	c.slots = c.slots[:0]
	c.room, c.bytes = 0, 0 // ask again
	return refusal
}

// submitBatch hands the batch to the node, or answers it with a refusal. It returns false if the connection is over.
func (c *conn) submitBatch(refusal error) bool {
	if len(c.batch) == 0 {
		return true
	}
	err := refusal
	if err == nil {
		err = c.submit()
	}
	if err != nil {
		replies := make([]node.Reply, len(c.batch))
		for i, r := range c.batch {
			replies[i] = node.Reply{Slot: r.Slot, Outcome: node.NotApplied, Err: err}
		}
		c.ring.fill(replies)
	}
	clear(c.batch)
	c.batch, c.arena = c.batch[:0], nil // the bytes are the node's now
	return err == nil || c.ctx.Err() == nil
}

// noWait is a canceled context.
var noWait = func() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}()

// submit hands the batch to the node. Only if that has no room does it pay for a timer, and wait up to SubmitTimeout.
func (c *conn) submit() error {
	if err := c.sub.Submit(noWait, c.batch); !errors.Is(err, context.Canceled) {
		return err
	}
	ctx, cancel := context.WithTimeoutCause(c.ctx, c.srv.cfg.SubmitTimeout, node.ErrBusy)
	defer cancel()
	err := c.sub.Submit(ctx, c.batch)
	if errors.Is(err, context.DeadlineExceeded) {
		return node.ErrBusy
	}
	return err
}
