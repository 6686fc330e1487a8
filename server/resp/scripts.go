package resp

import (
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/raftkv/raftkv/node"
	"github.com/raftkv/raftkv/raft"
	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/server/access"
	"github.com/raftkv/raftkv/server/resp/internal/command"
	"github.com/raftkv/raftkv/server/script"
	"github.com/raftkv/raftkv/statemachine"
)

// Scripts runs the scripts of all nodes' clients while this node leads. It meets
// node.Scripter. What redis.call asks for goes through the table of commands, as
// requests of clients do, and is checked against the rules that the user has in the applied state.
//
// The node's applier calls Run; the other methods may be called from any goroutine.
type Scripts struct {
	machine *statemachine.Machine
	cfg     Config
	engine  script.Engine
	server  atomic.Pointer[Server] // nil until New is called with these Scripts

	// For scripts that run before there is a server.
	table *table
	env   *command.Env

	compiled  compiled
	libraries map[string]*script.Library // compiled, by source
	functions map[string]calledFunction  // by lower-case name
	running   atomic.Bool
	killed    atomic.Bool
	lookups   lookupCounts
}

// NewScripts makes the Scripts of a machine, and lets it answer searches and count lookups. The Config is that of the Server which
// will get them.
func NewScripts(m *statemachine.Machine, cfg Config) *Scripts {
	cfg = cfg.withDefaults()
	s := &Scripts{machine: m, cfg: cfg, table: newTable(nil), env: cfg.newEnv()}
	s.compiled.maxBytes = cfg.CallBytes / compiledGrowth
	m.OnSearch(s.search)
	m.OnLookup(s.lookups.count)
	return s
}

// search answers a search for places. Another node may have sent it, so it is checked as those of clients are.
func (s *Scripts) search(in statemachine.Scores, question [][]byte, dst []byte) []byte {
	text := command.ErrSyntax
	if len(question) > 0 {
		var cmd *row
		if cmd, text = s.table.lookup(question); text == "" && cmd.Group != "geo" {
			text = command.ErrSyntax
		}
	}
	if text != "" {
		return statemachine.AppendResult(dst, statemachine.Result{Kind: statemachine.ResultError, Bytes: []byte(text)})
	}
	return command.FindPlaces(in, question, dst)
}

// IsScript implements node.Scripter.
func (*Scripts) IsScript(cmd []byte) bool { return statemachine.IsScript(cmd) }

// runFor is how long scripts run in a row, about. Then plain writes get their turn, and what
// waits meanwhile is answered.
const runFor = 20 * time.Millisecond

// runBytes ends a run as well: its results stay in memory, unaccounted, until it is over.
const runBytes = 1 << 20

// Run implements node.Scripter.
func (s *Scripts) Run(now raft.Time, requests [][]byte, stop func() bool) (at raft.Time, ran []node.Ran) {
	view := s.machine.View(now)
	srv, table, env := s.server.Load(), s.table, s.env
	if srv != nil {
		table, env = srv.table, srv.env
	}
	view.Limit(env.Sizes().Command) // a larger entry might find no room in a frame to the followers
	view.AllowInPlace()
	view.AllowEviction()
	began, size := time.Now(), 0
	defer s.running.Store(false)
	for i, b := range requests {
		if i > 0 && time.Since(began) > runFor {
			break
		}
		s.killed.Store(false)
		s.running.Store(true)
		h := &host{s: s, srv: srv, table: table, env: env, view: view, stop: stop}
		r := h.runContained(b)
		if r.Damaged {
			return view.Time(), append(ran, r) // without calling stop, which serves reads
		}
		if r.Entry == nil && r.Result == nil {
			if eviction := view.Eviction(); eviction != nil {
				ran = append(ran, node.Ran{Prepare: eviction})
			}
			break // it needs a new view
		}
		ran = append(ran, r)
		if size += len(r.Entry) + len(r.Result); r.Panic != nil || stop() || size > runBytes {
			break
		}
	}
	return view.Time(), ran
}

// Kill ends the script that runs here. It returns false if there is none.
func (s *Scripts) Kill() bool {
	if !s.running.Load() {
		return false
	}
	s.killed.Store(true)
	return true
}

// compiled are scripts that ran here, by their sources and by their SHA1.
type compiled struct {
	bySource map[string]*script.Script
	bySHA    map[string]*script.Script
	bytes    int // of the sources
	maxBytes int // 0: no limit
}

// maxCompiled bounds them: more than the state keeps, so that what is loaded is seldom translated again.
const maxCompiled = 2000

// compiledGrowth is about how many times larger than its source a compiled script is.
const compiledGrowth = 32

// of translates a source, if that was not done before.
func (c *compiled) of(source []byte) (*script.Script, error) {
	if x := c.bySource[string(source)]; x != nil {
		return x, nil
	}
	x, err := script.Compile(source)
	if err != nil {
		return nil, err
	}
	if len(c.bySource) >= maxCompiled || c.maxBytes > 0 && c.bytes > c.maxBytes || c.bySource == nil {
		c.bytes = 0
		c.bySource, c.bySHA = make(map[string]*script.Script), make(map[string]*script.Script)
	}
	c.bySource[string(source)], c.bySHA[x.SHA()] = x, x
	c.bytes += len(source)
	return x, nil
}

// host is what one request for scripts sees of the state. It meets script.Host.
type host struct {
	s        *Scripts
	srv      *Server // may be nil
	table    *table
	env      *command.Env
	view     *statemachine.View
	stop     func() bool
	user     *access.User
	selected command.Selection
	readOnly bool
	asked    bool        // the command comes from a client, see statemachine.FlagCommand; monitors saw it there
	audited  []string    // the script's successful commands with command.Audit
	panicked *node.Panic // see Panicked
	req      command.Request
}

// Redis's words.
const (
	errNoScript = "NOSCRIPT No matching script. Please use EVAL."
	errReadOnly = "ERR Write commands are not allowed from read-only scripts."
)

// eval runs one script and returns its reply in the bytes of the protocol's version 3.
func (h *host) eval(c *statemachine.Command) []byte {
	w := wire.Writer{Proto: 3}
	fail := func(text string) []byte {
		h.failOverLimit(text)
		w.Error(text)
		return w.Bytes()
	}
	h.selected = command.Selection{DB: c.DB}
	h.asked = c.Flags&statemachine.FlagCommand != 0
	name := string(c.Args[0])
	if h.user = h.s.cfg.Access.Now().Find(name); h.user == nil {
		return fail("NOPERM user '" + name + "' was removed")
	}
	if h.asked {
		w.Value(h.Call(c.Args[2:], w.Proto))
		return w.Bytes()
	}
	x, text := h.find(c)
	if text != "" {
		return fail(text)
	}
	h.readOnly = c.Flags&statemachine.FlagNoWrites != 0
	switch f := x.Flags(); {
	case f&script.Declared == 0:
	case f&script.NoWrites != 0:
		h.readOnly = true
	case h.readOnly:
		return fail("ERR Can not execute a script with write flag using *_ro command.")
	case !h.view.Admit(f&script.AllowOOM != 0):
		return fail(statemachine.OutOfMemory)
	}
	args := c.Args[2:]
	v := h.s.engine.Run(x, script.Run{
		Keys: args[:c.Num], Args: args[c.Num:], Seed: uint64(h.view.Time()), Clock: processTime,
		Limits: script.Limits{Steps: int(h.view.Steps()), Memory: h.s.cfg.ScriptBytes, Reply: h.s.cfg.ScriptBytes},
		Stop:   func() bool { return !h.view.InPlace() && h.stop() || h.s.killed.Load() }, // stop also serves reads
	}, h)
	w.Value(v)
	return h.withAudit(w.Bytes())
}

// find returns the script of a request, or an error reply.
func (h *host) find(c *statemachine.Command) (x *script.Script, text string) {
	if c.Flags&statemachine.FlagFunction != 0 {
		return h.findFunction(string(c.Args[1]))
	}
	source, sha := c.Args[1], ""
	if c.Flags&statemachine.FlagSHA != 0 {
		sha = strings.ToLower(string(source))
		known, ok := h.view.Source(sha)
		if !ok {
			return nil, errNoScript
		}
		if x := h.s.compiled.bySHA[sha]; x != nil {
			return x, ""
		}
		source = []byte(known)
	}
	x, err := h.s.compiled.of(source)
	if err != nil {
		return nil, err.Error()
	}
	if sha == "" {
		if _, loaded := h.view.Source(x.SHA()); !loaded {
			h.view.Load(source) // EVALSHA finds it from now on
		}
	}
	return x, ""
}

// look finds the command of a call, or says in Redis's words why there is none.
func (h *host) look(args [][]byte) (*row, string) {
	if len(args) == 0 {
		return nil, "ERR Please specify at least one argument for this redis.call()"
	}
	cmd, text := h.table.lookup(args)
	switch {
	case strings.HasPrefix(text, "ERR wrong number"):
		return nil, "ERR Wrong number of args calling Redis command from script"
	case strings.HasPrefix(text, "ERR unknown subcommand"): // all that commands with subcommands do is of connections and nodes
		return nil, "ERR This Redis command is not allowed from script"
	case text != "":
		return nil, "ERR Unknown Redis command called from script"
	case cmd.Flags&command.NoScript != 0:
		return nil, "ERR This Redis command is not allowed from script"
	}
	return cmd, ""
}

// refused says in Redis's words why the user of the script may not do this, or "".
func (h *host) refused(cmd *row, args [][]byte) string {
	if reason, refused := strings.CutPrefix(may(h.user, cmd, args), "NOPERM "); refused {
		return "ERR ACL failure in script: " + reason
	}
	return ""
}

// Permitted implements script.Permitter.
func (h *host) Permitted(args [][]byte) (permitted, known bool) {
	cmd, _ := h.s.table.lookup(args)
	if cmd == nil {
		return false, false
	}
	return may(h.user, cmd, args) == "", true
}

// Ended implements script.Ender: nothing of a script happens that didn't come to its end.
func (h *host) Ended(text string) { h.view.Fail(text) }

// failOverLimit discards the request if text is the error of a limit, even if the script catches it.
func (h *host) failOverLimit(text string) {
	if command.OverLimit(text) {
		h.view.Fail(text)
	}
}

// Log implements script.Host.
func (h *host) Log(level int, msg string) {
	log := h.s.cfg.Log
	switch level {
	case 0:
		log.Debug("script", "says", msg)
	case 1, 2:
		log.Info("script", "says", msg)
	default:
		log.Warn("script", "says", msg)
	}
}

// Call implements script.Host.
func (h *host) Call(args [][]byte, version int) wire.Value {
	cmd, text := h.look(args)
	if text == "" {
		text = h.refused(cmd, args)
	}
	if text == "" && h.readOnly && cmd.Flags&command.Write != 0 {
		text = errReadOnly
	}
	if text != "" {
		return wire.Value{Kind: wire.KindError, Bytes: []byte(text)}
	}
	if !h.asked && h.srv != nil {
		cmd.stats.calls.Add(1)
		h.srv.show(nil, h.selected.DB, cmd, args)
	}
	switch {
	case cmd.inScript != nil:
		return captureReply(version, func(w *wire.Writer) { cmd.inScript(h, w, args) })
	case h.srv == nil && cmd.Flags&command.Local != 0 && cmd.Group != "connection":
		return wire.Value{Kind: wire.KindError, Bytes: []byte("ERR this node does not serve clients yet")}
	case cmd.answer != nil:
		return captureReply(version, func(w *wire.Writer) { cmd.answer(h.srv, w, args) })
	}
	r := &h.req
	*r = command.Request{} // the view may keep the arguments of the previous command
	if text := r.Prepare(&cmd.Spec, args, command.Caller{Env: h.env, User: h.user, Selected: h.selected, Script: true}); text != "" {
		h.failOverLimit(text)
		return wire.Value{Kind: wire.KindError, Bytes: []byte(text)}
	}
	res, err := h.do(&r.Cmd)
	if r.Then != nil && err == nil && res.Kind != statemachine.ResultError {
		r.Cmd = r.Then(res).In(h.selected.DB)
		res, err = h.do(&r.Cmd)
	}
	if cmd.Flags&command.Audit != 0 && res.Kind == statemachine.ResultOK && len(h.audited) < auditCommandBytes {
		h.audited = append(h.audited, auditText(args))
	}
	switch {
	case err != nil:
		return wire.Value{Kind: wire.KindError, Bytes: []byte("ERR " + err.Error())}
	case r.Spec.Reply == nil && res.Kind != statemachine.ResultError:
		return valueOf(res)
	}
	return captureReply(version, func(w *wire.Writer) { r.Spec.WriteReply(h.env, w, &res, r.Aux) })
}

// Memory for converting a result to Lua values, before the script's own limit sees them.
const (
	callCopies       = 3
	callElementBytes = 256
)

// do runs a command and decodes its result. One that needs too much memory discards the script.
func (h *host) do(c *statemachine.Command) (statemachine.Result, error) {
	b := h.view.Do(c, nil)
	if cfg := &h.s.cfg; cfg.CallBytes > 0 && len(b) > 1<<10 {
		need, reason := callCopies*int64(len(b))+callElementBytes*int64(statemachine.CountResults(b)), ""
		switch {
		case need > int64(cfg.CallBytes):
			reason = fmt.Sprint("the memory budget allows ", cfg.CallBytes)
		case need >= 1<<20 && cfg.MakeRoom != nil && !cfg.MakeRoom(need):
			reason = "the node is under memory pressure"
		}
		if reason != "" {
			err := fmt.Errorf("the script did nothing: the reply to '%v' needs %d bytes of memory, and %s", c.Op, need, reason)
			h.view.Fail("ERR " + err.Error())
			return statemachine.Result{}, err
		}
	}
	return statemachine.DecodeResult(b)
}

// captureReply returns the reply that f writes in RESP2 or RESP3.
func captureReply(version int, f func(w *wire.Writer)) wire.Value {
	w := wire.Writer{Proto: version}
	f(&w)
	v := command.ParseReply(w.Bytes())
	if w.Bytes()[0] == byte(wire.KindSet) { // the reader makes an array of it
		v.Kind = wire.KindSet
	}
	return v
}

// valueOf is what command.WriteResult writes, as a value.
func valueOf(r statemachine.Result) wire.Value {
	switch r.Kind {
	case statemachine.ResultOK:
		return wire.Value{Kind: wire.KindStatus, Bytes: []byte("OK")}
	case statemachine.ResultInt:
		return wire.Value{Kind: wire.KindInt, Int: r.Int}
	case statemachine.ResultBytes:
		return wire.Value{Kind: wire.KindBulk, Bytes: r.Bytes}
	case statemachine.ResultStatus:
		return wire.Value{Kind: wire.KindStatus, Bytes: r.Bytes}
	case statemachine.ResultError:
		return wire.Value{Kind: wire.KindError, Bytes: r.Bytes}
	case statemachine.ResultArray:
		v := wire.Value{Kind: wire.KindArray, Array: make([]wire.Value, len(r.Array))}
		for i, e := range r.Array {
			v.Array[i] = valueOf(e)
		}
		return v
	}
	return wire.Value{Kind: wire.KindNull}
}

var processStart = time.Now()

// processTime is the clock of Lua's os.clock. Only the leader reads it: the log holds a script's effects.
func processTime() time.Duration { return time.Since(processStart) }

func killScript(c *conn, _ [][]byte) {
	if s := c.srv.cfg.Scripts; s != nil && s.Kill() {
		c.w.Status("OK")
		return
	}
	text := "NOTBUSY No scripts in execution right now."
	if st := c.srv.backend.Status(); st.Role != "leader" && st.LeaderName != "" {
		text = "NOTBUSY No scripts in execution right now: they run at the leader, " + st.LeaderName + "."
	}
	c.w.Error(text)
}
