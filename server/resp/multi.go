package resp

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/raftkv/raftkv/internal/memory"
	"github.com/raftkv/raftkv/node"
	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/server/resp/internal/command"
	"github.com/raftkv/raftkv/statemachine"
)

// A block between MULTI and EXEC is kept here until EXEC. Then it goes to the node
// as one request: a write is one entry of the log, and reads alone are one read.
// What this node answers by itself (PING, CLIENT, ...) takes part when the answer is
// there, and only then the connection stands still for it.

// multi is the block that a connection is sending.
type multi struct {
	list   []queued
	bytes  int  // of arguments
	args   int  // their number
	failed bool // one could not be queued: EXEC refuses

	// A small transaction fits in here and allocates nothing.
	small struct {
		list    [8]queued
		args    [48][]byte
		data    [1024]byte
		encoded [8][]byte
	}
	freeArgs [][]byte // the unused end of small.args
	freeData []byte   // and of small.data
}

var multis = sync.Pool{New: func() any { return new(multi) }}

func newMulti() *multi {
	m := multis.Get().(*multi)
	m.list, m.freeArgs, m.freeData = m.small.list[:0], m.small.args[:], m.small.data[:]
	return m
}

func (m *multi) release() {
	*m = multi{}
	multis.Put(m)
}

// carve cuts n elements from free, or allocates them if it has too few.
func carve[T any](free *[]T, n int) (cut []T) {
	if n > len(*free) {
		return make([]T, n)
	}
	cut, *free = (*free)[:n:n], (*free)[n:]
	return cut
}

// queued is a command of a block.
type queued struct {
	cmd  *row
	args [][]byte
}

// watched is a key that a connection watches, and what it was like then.
type watched struct {
	key   string
	token int64
	db    statemachine.DB
}

// Bounds of what a connection keeps for later.
const (
	queuedRoom    = 64 // bytes that a queued command costs beside its arguments
	maxWatchBytes = 16 << 20
)

func init() { register(multiCommands) }

func multiCommands(*Server) []row {
	return []row{
		{Spec: command.Spec{Name: "multi", Arity: 1,
			Flags: command.Loading | command.Fast | command.NoScript | command.Immediate, Group: "transactions",
			Since: "1.2.0", Cost: "O(1)", Summary: "Start a transaction"}, local: beginMulti},
		{Spec: command.Spec{Name: "exec", Arity: -1, Flags: command.Loading | command.NoScript | command.Immediate,
			Group: "transactions", Since: "1.2.0", Cost: "that of the commands", Syntax: "[ONCE session sequence]",
			Summary: "Run the transaction atomically unless a watched key changed; with ONCE (needs permission for that command), exactly once per session and sequence number"},
			run: exec},
		{Spec: command.Spec{Name: "discard", Arity: 1,
			Flags: command.Loading | command.Fast | command.NoScript | command.Immediate, Group: "transactions",
			Since: "2.0.0", Cost: "O(1)", Summary: "Discard the transaction and unwatch all keys"}, local: discard},
		{Spec: command.Spec{Name: "watch", Arity: -2,
			Flags: command.Loading | command.Fast | command.NoScript | command.Immediate,
			Keys:  command.KeyRange(1, -1, 1, command.RO), Group: "transactions", Since: "2.2.0", Cost: "O(n) in the keys",
			Syntax: "key [key ...]", Summary: "Abort the next transaction if one of these keys changes"}, run: watch},
		{Spec: command.Spec{Name: "unwatch", Arity: 1, Flags: command.Loading | command.Fast | command.NoScript,
			Group: "transactions", Since: "2.2.0", Cost: "O(1)", Summary: "Unwatch all keys"},
			local: func(c *conn, _ [][]byte) { c.unwatch(); c.w.Status("OK") }},
	}
}

func beginMulti(c *conn, _ [][]byte) {
	if c.multi != nil {
		c.w.Error("ERR MULTI calls can not be nested")
		return
	}
	c.multi = newMulti()
	c.w.Status("OK")
}

func discard(c *conn, _ [][]byte) {
	if c.multi == nil {
		c.w.Error("ERR DISCARD without MULTI")
		return
	}
	c.endMulti()
	c.w.Status("OK")
}

// endMulti forgets the block and the watched keys.
func (c *conn) endMulti() {
	c.multi = nil
	c.unwatch()
}

func (c *conn) unwatch() {
	c.watches, c.watchBytes, c.watchRefused = nil, 0, false
	c.keep(0)
}

// refuseWatch answers a WATCH that exceeds a limit. A pipelined transaction must not run without it.
func (c *conn) refuseWatch(text string) bool {
	c.watchRefused = true
	c.w.Error(text)
	c.answer()
	return true
}

// rejected answers a request that can't be run, whatever the state is. It is the end of the block around it.
func (c *conn) rejected(name []byte, text string) {
	if c.newest != nil {
		c.newest.stats.rejected.Add(1)
	}
	if c.multi != nil {
		if command.Is(name, "exec") {
			c.endMulti()
			text = "EXECABORT Transaction discarded because of: " + text
		} else {
			c.multi.failed = true
		}
	}
	c.w.Error(text)
	c.answer()
}

// queue puts a request into the block. The arguments are copied: they lie in the
// room of the reader.
func (c *conn) queue(cmd *row, args [][]byte) {
	size, sizes := len(args), c.srv.sizes()
	for _, a := range args {
		size += len(a)
	}
	switch {
	case cmd.Flags&command.NoMulti != 0:
		c.rejected(args[0], "ERR Command not allowed inside a transaction")
		return
	case c.multi.bytes+size > sizes.Command || len(c.multi.list) >= sizes.count():
		c.rejected(args[0], fmt.Sprintf("ERR the transaction is above the limit of %d commands or %d bytes (limits.command_bytes)", sizes.count(), sizes.Command))
		return
	}
	room := carve(&c.multi.freeData, size)[:0]
	q := queued{cmd: cmd, args: carve(&c.multi.freeArgs, len(args))}
	for i, a := range args {
		from := len(room)
		room = append(room, a...)
		q.args[i] = room[from:len(room):len(room)]
	}
	c.multi.bytes += size
	c.multi.args += len(args)
	c.multi.list = append(c.multi.list, q)
	c.answerQueued()
}

const replyQueued = "+QUEUED\r\n"

// queuedReplies is shared by all connections.
var queuedReplies = bytes.Repeat([]byte(replyQueued), 1024)

// answerQueued answers QUEUED, if possible in the slot of the previous one: many clients send a
// whole transaction before they read any reply.
func (c *conn) answerQueued() {
	c.w.Raw(queuedReplies[:len(replyQueued)])
	c.answer()
	n := len(c.slots) - 1
	if n == 0 || c.slots[n].mute {
		return
	}
	if p := &c.slots[n-1]; !p.mute && bytes.HasPrefix(p.local, []byte(replyQueued)) && p.bytes < len(queuedReplies) {
		p.bytes += len(replyQueued)
		p.local = queuedReplies[:p.bytes]
		c.slots = slices.Delete(c.slots, n, n+1)
		c.room++
	}
}

// watch asks for what the keys are like, linearizably whatever READONLY says, and waits for it.
func watch(c *conn, args [][]byte) bool {
	if c.multi != nil {
		c.w.Error("ERR WATCH inside MULTI is not allowed")
		c.answer()
		return true
	}
	if c.selected.Failed {
		c.w.Error(command.ErrNoDatabase)
		c.answer()
		return true
	}
	size := 0
	for _, key := range args[1:] {
		if text := c.srv.env.CheckKey(key); text != "" {
			c.w.Error(text)
			c.answer()
			return true
		}
		size += len(key) + queuedRoom
	}
	if c.watchBytes+size > maxWatchBytes {
		return c.refuseWatch("ERR this connection watches too many keys (" + strconv.Itoa(maxWatchBytes) + " bytes); UNWATCH first")
	}
	if !c.keep(size + size/8) {
		return c.refuseWatch(errKeptMemory)
	}
	defer c.keep(0)
	keys := make([]string, len(args)-1)
	for i, key := range args[1:] {
		keys[i] = string(key)
	}
	res, text, ok := c.await(node.Read, statemachine.AppendCommand(nil, statemachine.Command{Op: statemachine.OpWatch, DB: c.selected.DB, Args: args[1:]}))
	if !ok {
		return false
	}
	if text == "" && len(res.Array) != len(keys) {
		text = "ERR node answered WATCH of " + strconv.Itoa(len(keys)) + " keys with " + strconv.Itoa(len(res.Array))
	}
	if text != "" {
		c.w.Error(text)
		c.answer()
		return true
	}
	for i, key := range keys {
		c.watches = append(c.watches, watched{key, res.Array[i].Int, c.selected.DB})
	}
	c.watchBytes += size
	c.w.Status("OK")
	c.answer()
	return true
}

// part is a command of a running transaction.
type part struct {
	spec  *command.Spec // formats its result
	aux   uint64
	local []byte  // the reply, if it is known already
	run   *queued // the request, if this node answers it
}

// exec runs the block.
func exec(c *conn, args [][]byte) bool {
	text := ""
	var session int64
	var seq uint64
	if c.multi == nil {
		c.w.Error("ERR EXEC without MULTI") // what is watched stays so
		c.answer()
		return true
	}
	switch m := c.multi; {
	case len(args) != 1 && (len(args) != 4 || !command.Is(args[1], "once")):
		text = "EXECABORT Transaction discarded because of: ERR wrong number of arguments for 'exec' command"
	case m.failed || c.watchRefused:
		text = "EXECABORT Transaction discarded because of previous errors."
	case len(args) == 4:
		once := c.srv.table.byName["once"]
		if text = may(c.user, once, args); text != "" {
			c.srv.denied.add(c, once, args, text)
		} else {
			session, seq, text = sessionAndSeq(args[2], args[3])
		}
		if text != "" {
			text = "EXECABORT Transaction discarded because of: " + text
		}
	}
	if text != "" {
		c.endMulti()
		c.w.Error(text)
		c.answer()
		return true
	}
	m, list, watches := c.multi, c.multi.list, c.watches
	defer m.release()
	if c.track.on {
		c.noteKeys(list...)
	}
	c.endMulti()
	block := statemachine.Command{Op: statemachine.OpReadBlock, Num: int64(len(watches)), Args: m.small.encoded[:0]}
	for _, w := range watches {
		block.Args = append(block.Args, []byte(w.key), statemachine.AppendTokenIn(nil, w.token, w.db))
	}
	parts := make([]part, len(list))
	waits, searches := false, false
	draws := rand.NewPCG(uint64(session), seq)
	caller := c.caller() // the connection follows its SELECT only if the transaction runs, see finish
	for i, q := range list {
		if text := may(c.user, q.cmd, q.args); text != "" {
			if q.cmd.Flags&command.Selects != 0 {
				caller.Selected.Failed, c.selected.Failed = true, true
			}
			parts[i].local = errorReply(text)
			continue
		}
		q.cmd.stats.calls.Add(1)
		if q.cmd.Flags&command.Selects != 0 {
			caller.Selected = selectDB(c.srv.env, q.args[1], new(wire.Writer))
		}
		if q.cmd.Parse == nil {
			parts[i].run, waits = &list[i], true
			continue
		}
		r := &c.req
		switch text := r.Prepare(&q.cmd.Spec, q.args, caller); {
		case command.OverLimit(text):
			return c.abortExec(text)
		case text != "":
			parts[i].local = errorReply(text)
		default:
			if seq != 0 {
				r.Cmd.Draw(draws.Uint64()) // a repetition of the block must be the same bytes
			}
			if isInfo(&q.cmd.Spec) && c.srv.belowLevel(statemachine.DatabaseLevel) {
				r.Cmd = statemachine.Command{Op: statemachine.OpDBSize} // the transaction may enter the log of older nodes
			}
			searches = searches || r.Cmd.Op == statemachine.OpZSearch
			switch {
			case r.Cmd.Op == statemachine.OpEval:
				block.Op = statemachine.OpEvalBlock
			case !r.Cmd.Op.ReadOnly() && block.Op == statemachine.OpReadBlock:
				block.Op = statemachine.OpBlock
			}
			c.auditQueued(q, len(block.Args)-2*len(watches))
			parts[i].spec, parts[i].aux = r.Spec, r.Aux
			block.Args = append(block.Args, statemachine.AppendCommand(carve(&m.freeData, statemachine.EncodedSize(r.Cmd))[:0], r.Cmd))
		}
	}
	if most := c.srv.sizes().Command; statemachine.EncodedSize(block) > most || len(block.Args) > statemachine.MaxArgs {
		return c.abortExec(fmt.Sprintf("ERR with its watched keys the transaction is above the limit of %d commands or %d bytes (limits.command_bytes)", statemachine.MaxArgs, most))
	}
	if seq != 0 && block.Op == statemachine.OpReadBlock {
		block.Op = statemachine.OpBlock
	}
	if searches && block.Op == statemachine.OpBlock { // nodes don't search alike
		block.Op = statemachine.OpEvalBlock
	}
	if seq != 0 {
		block = statemachine.Command{Op: statemachine.OpOnce, Num: session, Seq: seq, Args: [][]byte{statemachine.AppendCommand(nil, block)}}
	}
	if seq == 0 && len(block.Args) == 0 { // nothing to ask
		if waits && !c.flush() {
			return false
		}
		c.finish(parts, nil)
		return true
	}
	if waits {
		return c.execAndWait(block, parts, caller.Selected != c.selected)
	}
	r := &c.req
	r.Reset(&c.srv.table.byName["exec"].Spec, args, c.caller())
	block.Args = append(r.Cmd.Args, block.Args...) // the request outlives m
	r.Cmd = block
	r.Stale = c.stale && len(watches) == 0
	c.request(r)
	c.setParts(parts)
	return true
}

// setParts makes the newest slot that of a transaction.
func (c *conn) setParts(parts []part) {
	s, size := &c.slots[len(c.slots)-1], 0
	for i := range parts {
		size += partBytes + len(parts[i].local)
	}
	s.parts, s.bytes, c.bytes = parts, s.bytes+size, c.bytes-size
}

// belowLevel reports whether the cluster is known to be below a level.
func (s *Server) belowLevel(level uint32) bool {
	inForce := s.backend.Status().Level
	return inForce != 0 && inForce < level
}

// abortExec answers an EXEC whose transaction exceeds a limit.
func (c *conn) abortExec(why string) bool {
	c.audit = nil
	c.w.Error("EXECABORT Transaction discarded because of: " + why)
	c.answer()
	return true
}

// execAndWait runs a block with commands that this node answers.
func (c *conn) execAndWait(block statemachine.Command, parts []part, selects bool) bool {
	kind := node.Write
	switch {
	case block.Op != statemachine.OpReadBlock:
	case c.stale && block.Num == 0:
		kind = node.StaleRead
	default:
		kind = node.Read
	}
	result, text, ok := c.awaitEncoded(kind, statemachine.AppendCommand(nil, block))
	if isLarge(result, parts) {
		c.runLocalParts(parts)
		c.answerPaged(&c.srv.table.byName["exec"].Spec, slot{proto: int8(c.w.Proto), last: c.last, slow: c.slow}, result)
		c.slow = nil
		c.setParts(parts)
		return true
	}
	res, text := decodeAwaited(result, text)
	switch {
	case !ok:
		return false
	case text != "":
		if selects && strings.HasPrefix(text, unknownPrefix) {
			c.last = true // the client cannot know which database is selected
		}
		c.w.Error(text)
		c.answer()
	case res.Kind == statemachine.ResultNil:
		c.w.NullArray()
		c.answer()
	default:
		c.finish(parts, res.Array)
	}
	return true
}

// finish answers a block whose results are there, and runs what this node answers.
func (c *conn) finish(parts []part, results []statemachine.Result) {
	c.w.Array(len(parts))
	left := maxLocalReply
	for _, p := range parts {
		switch {
		case p.local != nil:
			c.w.Raw(p.local)
		case p.run != nil:
			c.w.Raw(c.runQueued(p.run, &left))
		case len(results) > 0:
			p.spec.WriteReply(c.srv.env, &c.w, &results[0], p.aux)
			results = results[1:]
		default:
			c.w.Error("ERR node answered fewer commands than the block has")
		}
	}
	c.answer()
}

// runLocalParts runs the commands of a transaction that this node answers.
func (c *conn) runLocalParts(parts []part) {
	left := maxLocalReply
	for i, p := range parts {
		if p.run != nil {
			parts[i] = part{local: append([]byte{}, c.runQueued(p.run, &left)...)}
		}
	}
}

// runQueued runs a local command of a transaction and returns its reply. A reply that is much longer than its
// request takes the difference from left, and is replaced with an error once nothing is left.
func (c *conn) runQueued(q *queued, left *int) []byte {
	outer := c.w
	c.w = wire.Writer{Proto: outer.Proto}
	q.cmd.local(c, q.args)
	reply := c.w.Bytes()
	outer.Proto = c.w.Proto
	c.w = outer
	excess := len(reply) - len(errLocalReply)
	for _, a := range q.args {
		excess -= len(a) + queuedRoom
	}
	if excess > 0 && *left <= 0 {
		return errorReply(errLocalReply)
	}
	*left -= max(excess, 0)
	return reply
}

// replyTransaction writes the result of a transaction that has no local commands.
func replyTransaction(env *command.Env, w *wire.Writer, res *statemachine.Result, parts []part) {
	if res.Kind != statemachine.ResultArray {
		w.NullArray()
		return
	}
	results := res.Array
	w.Array(len(parts))
	for _, p := range parts {
		switch {
		case p.local != nil:
			w.Raw(p.local)
		case len(results) > 0:
			p.spec.WriteReply(env, w, &results[0], p.aux)
			results = results[1:]
		default:
			w.Error("ERR node answered fewer commands than the block has")
		}
	}
}

// errorReply returns the encoded form of an error.
func errorReply(text string) []byte {
	var w wire.Writer
	w.Error(text)
	return w.Bytes()
}

// awaitedSlot marks numbers of replies that the reader itself waits for. No slot of a ring has them.
const awaitedSlot = 1 << 63

// ask is flush with one more request, which shares the batch's commit, and waits for its reply. Not ok: the connection is over.
func (c *conn) ask(kind node.Kind, data []byte) (rep node.Reply, ok bool) {
	if c.track.on && c.noted == nil && kind == node.Write {
		c.noted = c.newTrackedRequest(true)
	}
	refusal := c.addSlots()
	err := c.ring.await(kind)
	if err == nil {
		c.batch = append(c.batch, node.Request{Kind: kind, Data: data, Slot: awaitedSlot, Behind: true})
	}
	if !c.submitBatch(refusal) {
		return rep, false
	}
	if err != nil {
		return node.Reply{Outcome: node.NotApplied, Err: err}, c.ctx.Err() == nil
	}
	select {
	case rep := <-c.ring.awaited:
		return rep, true
	case <-c.ctx.Done():
		return rep, false
	}
}

// await is ask for the result. text is the error reply if there is none.
func (c *conn) await(kind node.Kind, data []byte) (res statemachine.Result, text string, ok bool) {
	result, text, ok := c.awaitEncoded(kind, data)
	if !ok {
		return res, "", false
	}
	if len(result) >= memory.Unit { // MIGRATE holds it, and a copy, while its target is slow; the next read ends the charge
		c.ring.account.Set(memory.Input, c.rd.Buffered()+2*len(result))
		c.srv.Shed()
	}
	res, text = decodeAwaited(result, text)
	return res, text, true
}

// awaitEncoded is await without decoding. result is nil unless the request was applied.
func (c *conn) awaitEncoded(kind node.Kind, data []byte) (result []byte, text string, ok bool) {
	c.wrote = c.wrote || kind == node.Write
	rep, ok := c.ask(kind, data)
	c.takeAudit().finish(&rep)
	switch {
	case !ok:
		return nil, "", false
	case rep.Outcome != node.Applied:
		return nil, outcomeText(rep.Outcome, rep.Err, kind != node.Write), true
	}
	return rep.Result, "", true
}

// decodeAwaited decodes a result unless there is a failure, and returns the error reply if there is one.
func decodeAwaited(result []byte, failure string) (res statemachine.Result, text string) {
	if failure != "" {
		return res, failure
	}
	if res, text, _ = decoded(result); text == "" && res.Kind == statemachine.ResultError {
		text = string(res.Bytes)
	}
	return res, text
}
