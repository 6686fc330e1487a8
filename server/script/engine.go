package script

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/server/script/lua"
)

// maxSource is the longest script in bytes. Compiled it takes up to a hundred times as much.
const maxSource = 512 << 10

// Compile translates a script. The text of its error is Redis's reply, with its
// prefix: "ERR Error compiling script (new function): user_script:1: ...".
func Compile(source []byte) (*Script, error) {
	if len(source) > maxSource {
		return nil, fmt.Errorf("ERR Error compiling script (new function): script of %d bytes is above the limit of %d bytes", len(source), maxSource)
	}
	flags, rest, err := readFlags(string(source))
	if err != nil {
		return nil, err
	}
	chunk, err := lua.Compile(rest, "@user_script")
	if err != nil {
		return nil, fmt.Errorf("ERR Error compiling script (new function): %w", err)
	}
	return &Script{sha: SHA(source), flags: flags, chunk: chunk}, nil
}

// Engine runs scripts, and keeps Lua states between runs. The zero Engine is ready;
// any number of goroutines may use it.
type Engine struct{ pool sync.Pool }

// run is what the functions of Go know of the script that calls them.
type run struct {
	host    Host
	calling bool // the host is at work
	resp    int  // what setresp chose
	json    jsonConfig
	clock   func() time.Duration

	register func(registration) // set while the top-level code of a library runs
}

// Run runs s and returns its reply, which resp.Writer.Value writes to the client in
// the protocol of its connection. An error of the script is a Value of KindError in
// Redis's words. Run doesn't keep r, and calls h only before it returns.
func (e *Engine) Run(s *Script, r Run, h Host) (reply resp.Value) {
	l := r.Limits.withDefaults()
	pool := cmp.Or(s.states, &e.pool)
	state, _ := pool.Get().(*lua.State)
	if state == nil {
		state = newState()
	}
	now := &run{host: h, resp: 2, json: jsonDefaults, clock: r.Clock}
	state.Host = now
	defer func() {
		switch p := recover().(type) {
		case nil:
		case *lua.Abort:
			reply = errorReply(aborted(p, l), s, state.Place)
			ended(h, reply)
		default:
			if now.calling {
				panic(p) // the host's own
			}
			if o, ok := h.(PanicObserver); ok {
				o.Panicked(p)
			}
			// Clients repeat a script that had no answer. If it ended the process, it would end one after another.
			reply = errorReply(fmt.Sprintf("ERR Script ended by a fault of the engine, please report it: %v", p), s, state.Place)
			ended(h, reply)
			return
		}
		if state.Clean() && !state.Dirty() {
			state.Host = nil
			pool.Put(state)
		}
	}()
	if s.function != "" && state.Kept().IsNil() {
		keepCallbacks(state, s.chunk)
	}
	state.Begin(lua.Limits{Steps: l.Steps, Memory: l.Memory}, r.Stop)
	if r.Seed == 0 {
		r.Seed = rand.Uint64()
	}
	state.Seed(r.Seed)
	t := state.Main()
	var result lua.Value
	if err := t.Catch(func() {
		if out := s.call(t, r); len(out) > 0 {
			result = out[0]
		}
	}); err != nil {
		return errorReply(errorText(state, err), s, func() (string, int) { return err.Source, err.Line })
	}
	c := converter{t: t, run: now, left: l.Reply}
	return c.reply(result, 0)
}

func (s *Script) call(t *lua.Thread, r Run) []lua.Value {
	if s.function != "" {
		return callFunction(t, s, r)
	}
	t.Globals.Set(t.State, nameKeys, list(t.State, r.Keys))
	t.Globals.Set(t.State, nameArgv, list(t.State, r.Args))
	return t.Call(t.Load(s.chunk))
}

func ended(h Host, reply resp.Value) {
	if e, ok := h.(Ender); ok {
		e.Ended(string(reply.Bytes))
	}
}

func (l Limits) withDefaults() Limits {
	if l.Steps <= 0 {
		l.Steps = 10_000_000
	}
	if l.Memory <= 0 {
		l.Memory = 64 << 20
	}
	if l.Reply <= 0 {
		l.Reply = 64 << 20
	}
	return l
}

func aborted(a *lua.Abort, l Limits) string {
	switch a.Text {
	case lua.Stopped:
		return "ERR Script killed by user with SCRIPT KILL..."
	case lua.OutOfSteps:
		return fmt.Sprintf("ERR Script took more than %d steps and was ended: give it less to do at a time", l.Steps)
	case lua.OutOfMemory:
		return fmt.Sprintf("ERR Script needed more than %d bytes of memory and was ended: give it less to do at a time", l.Memory)
	}
	return "ERR Script ended: " + a.Text
}

// errorText returns the message of an error that the script didn't catch.
func errorText(s *lua.State, e *lua.Error) (text string) {
	if t := e.Value.Table(); t != nil {
		if text, _ = t.Get(s, nameErr).ToText(); text == "" {
			text = "ERR unknown error"
		}
	} else {
		text = "ERR " + e.Value.String()
	}
	return text
}

// errorReply says as Redis where an error came from.
func errorReply(text string, s *Script, place func() (string, int)) resp.Value {
	if source, line := place(); source != "" {
		text = fmt.Sprintf("%s script: %s, on %s:%d.", text, cmp.Or(s.function, s.sha), source, line)
	}
	return resp.Value{Kind: resp.KindError, Bytes: []byte(oneLine(text))}
}

var lineEnds = strings.NewReplacer("\r", " ", "\n", " ")

// oneLine makes an error of one line, as Redis does.
func oneLine(text string) string { return lineEnds.Replace(strings.TrimRight(text, "\r\n")) }

// list makes a table of strings.
func list(s *lua.State, values [][]byte) lua.Value {
	t := s.NewTable(len(values), 0)
	for i, v := range values {
		t.SetIndex(s, i+1, s.String(string(v)))
	}
	return lua.Of(t)
}

var (
	nameKeys = lua.Constant("KEYS")
	nameArgv = lua.Constant("ARGV")
	nameErr  = lua.Constant("err")
	nameOK   = lua.Constant("ok")
)

// libraries are the global variables that all states share.
var libraries = func() map[string]lua.Value {
	all := lua.Libraries()
	s := lua.NewState()
	all["pcall"] = lua.Of(s.Native(protectedCall))
	redis := redisFields(s)
	all["redis"], all["server"] = sharedTable(s, redis), sharedTable(s, serverFields(redis))
	all["os"] = lua.Of(s.Library(map[string]lua.Native{"clock": osClock}))
	all["bit"] = lua.Of(s.Library(bitLibrary))
	all["struct"] = lua.Of(s.Library(structLibrary))
	all["cmsgpack"] = msgpackLibrary(s)
	all["cjson"] = jsonLibrary(s)
	return all
}()

// osClock is os.clock: seconds, in steps of a microsecond.
func osClock(t *lua.Thread, _ []lua.Value) []lua.Value {
	var now time.Duration
	if clock := t.Host.(*run).clock; clock != nil {
		now = clock()
	}
	return t.One(lua.Number(float64(now.Microseconds()) / 1e6))
}

// unknownGlobal is the metatable of the global variables.
var unknownGlobal = func() *lua.Table {
	s := lua.NewState()
	return s.Library(map[string]lua.Native{"__index": func(t *lua.Thread, args []lua.Value) []lua.Value {
		name, ok := lua.Arg(args, 2).ToText()
		if !ok {
			t.Errorf("Second argument to luaProtectedTableError must be a string or number")
		}
		t.Errorf("Script attempted to access nonexistent global variable '%s'", name)
		return nil
	}})
}()

func newState() *lua.State { return stateWith(libraries, nameKeys, nameArgv) }

// stateWith returns a state with read-only globals. Each run sets those named by perRun.
func stateWith(globals map[string]lua.Value, perRun ...lua.Value) *lua.State {
	s := lua.NewState()
	g := s.Globals
	for _, name := range sortedKeys(globals) {
		g.Set(s, lua.Constant(name), globals[name])
	}
	g.Set(s, lua.Constant("_G"), lua.Of(g))
	for _, name := range perRun {
		g.Set(s, name, lua.False) // to have its place before the first run
	}
	g.SetMetatable(unknownGlobal)
	g.Freeze(s)
	return s
}
