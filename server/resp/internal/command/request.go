package command

import (
	"math/rand/v2"
	"strings"
	"time"

	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/server/access"
	"github.com/raftkv/raftkv/statemachine"
)

// Caller is the connection or script that sends a request.
type Caller struct {
	Env      *Env
	User     *access.User
	Selected Selection
	Script   bool // a script, which cannot block
	Stale    bool // a read may use this node's state as it is (READONLY); a parser may change this
}

// Request is a command on its way from arguments to the state machine. A caller reuses one Request, so
// that parsing allocates nothing.
type Request struct {
	Caller
	Args [][]byte // with the command's name; a parser may reslice them

	// The parser sets these.
	Cmd  statemachine.Command
	Spec *Spec  // formats the result: the command's own, unless the parser replaces it
	Aux  uint64 // for Spec.Reply
	// Then builds a second command from the result of Cmd. Only requests of scripts have one: see asScript.
	Then func(statemachine.Result) statemachine.Command
	// Blocks asks to wait until Cmd finds data, for at most Timeout (0: forever). In a transaction Cmd just runs.
	Blocks  bool
	Timeout time.Duration

	inner []byte // the encoded command inside ONCE
}

// Prepare parses a request whose arity and permissions have been checked, and directs it to the caller's
// database. It returns an error reply, or "". r.Cmd refers to args and is valid until r is used again.
func (r *Request) Prepare(c *Spec, args [][]byte, caller Caller) string {
	r.Reset(c, args, caller)
	if c.ReportedFlags()&(Write|Read|Script) == 0 {
		return c.Parse(r)
	}
	if r.Selected.Failed {
		return ErrNoDatabase
	}
	text := c.Parse(r)
	if r.Cmd.DB != r.Selected.DB {
		r.Cmd = r.Cmd.In(r.Selected.DB)
	}
	return text
}

// Reset starts a new request with an empty Cmd.
func (r *Request) Reset(c *Spec, args [][]byte, caller Caller) {
	r.Caller, r.Args, r.Spec, r.Aux, r.Then, r.Blocks = caller, args, c, 0, nil, false
	if cap(r.Cmd.Args) > 1<<14 {
		r.Cmd.Args = nil // it would pin a large request
	}
	r.Cmd = statemachine.Command{Args: r.Cmd.Args[:0]}
}

// Once wraps the prepared write so that it runs exactly once per session and sequence number.
func (r *Request) Once(session int64, seq uint64) {
	r.Cmd.Draw(rand.NewPCG(uint64(session), seq).Uint64()) // a retry must have the same bytes
	r.inner = statemachine.AppendCommand(r.inner[:0], r.Cmd)
	r.Cmd = statemachine.Command{Op: statemachine.OpOnce, Num: session, Seq: seq, Args: append(r.Cmd.Args[:0], r.inner)}
}

// CheckKey is Env.CheckKey.
func (r *Request) CheckKey(key []byte) string { return r.Env.CheckKey(key) }

// subKeyAnd is KeyAnd for a subcommand.
func subKeyAnd(op statemachine.Op) Parser {
	return func(r *Request) string {
		r.Args = r.Args[1:]
		return KeyAnd(op)(r)
	}
}

// KeyAnd parses a command that passes its key and all further arguments on unchanged.
func KeyAnd(op statemachine.Op) Parser {
	return func(r *Request) string {
		r.Cmd.Op = op
		r.Cmd.Args = append(r.Cmd.Args, r.Args[1:]...)
		return r.CheckKey(r.Args[1])
	}
}

// lookFirst reports an invalid argument of a command that Redis checks only after the key: missing replies if
// there is no key, WRONGTYPE if it is not of type kind, and the error text otherwise.
func (r *Request) lookFirst(kind, text string, missing func(w *wire.Writer)) string {
	r.Cmd = statemachine.Command{Args: r.Cmd.Args[:0]}
	r.Spec = &Spec{Reply: func(_ *Env, w *wire.Writer, res statemachine.Result, _ uint64) {
		switch name, _, other := strings.Cut(string(res.Bytes), " "); {
		case res.Kind == statemachine.ResultNil:
			missing(w)
		case other && name == kind:
			w.Error(text)
		default:
			w.Error(errWrongType)
		}
	}}
	return oneKey(statemachine.OpEncoding)(r)
}

// SubKey parses a subcommand whose only argument is a key.
func SubKey(op statemachine.Op) Parser {
	return func(r *Request) string {
		r.Args = r.Args[1:]
		return oneKey(op)(r)
	}
}

// oneKey parses a command whose only argument is a key.
func oneKey(op statemachine.Op) Parser {
	return func(r *Request) string {
		r.Cmd.Op = op
		r.Cmd.Args = append(r.Cmd.Args, r.Args[1])
		return r.CheckKey(r.Args[1])
	}
}

// allKeys parses a command whose arguments are all keys.
func allKeys(op statemachine.Op) Parser {
	return func(r *Request) string {
		r.Cmd.Op = op
		r.Cmd.Args = append(r.Cmd.Args, r.Args[1:]...)
		r.Aux = uint64(len(r.Args) - 1) // for hitsCounted
		for _, key := range r.Args[1:] {
			if text := r.CheckKey(key); text != "" {
				return text
			}
		}
		return ""
	}
}

// unlessMissing replies with the error text if the key exists, and calls missing if it does not.
// Redis validates some arguments only after it has found the key.
func (r *Request) unlessMissing(text string, missing func(w *wire.Writer)) string {
	r.Cmd = statemachine.Command{Args: r.Cmd.Args[:0]}
	r.Spec = &Spec{Reply: func(_ *Env, w *wire.Writer, res statemachine.Result, _ uint64) {
		if res.Int > 0 {
			w.Error(text)
		} else {
			missing(w)
		}
	}}
	return oneKey(statemachine.OpExists)(r)
}
