package command

import (
	"bytes"

	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/statemachine"
)

// WriteReply writes the reply for a result of c. aux is the Request.Aux that the parser left.
func (c *Spec) WriteReply(env *Env, w *wire.Writer, res *statemachine.Result, aux uint64) {
	if res.Kind == statemachine.ResultError {
		c.writeError(w, res.Bytes)
		return
	}
	env.CountLookups(c, res, aux)
	if c.Reply == nil {
		writeResult(w, res)
		return
	}
	c.Reply(env, w, *res, aux)
}

// writeError writes an error of the state machine. One operation serves many commands, so it puts in the name of c.
func (c *Spec) writeError(w *wire.Writer, text []byte) {
	if rest, named := bytes.CutPrefix(text, []byte(errExpireIn)); named {
		_, rest, _ = bytes.Cut(rest, []byte("'"))
		w.Error(errExpireIn + c.FullName() + "'" + string(rest))
		return
	}
	w.Error(string(text))
}

// WriteStatuses writes a set of simple strings.
func WriteStatuses(w *wire.Writer, list []string) {
	w.Set(len(list))
	for _, s := range list {
		w.Status(s)
	}
}

func replyOK(_ *Env, w *wire.Writer, _ statemachine.Result, _ uint64) { w.Status("OK") }

// ReplyStored writes the first error in the results of a transaction, or OK.
func ReplyStored(_ *Env, w *wire.Writer, res statemachine.Result, _ uint64) {
	for _, e := range res.Array {
		if e.Kind == statemachine.ResultError {
			w.Error(string(e.Bytes))
			return
		}
	}
	w.Status("OK")
}

// replyDone writes 1 if the command took effect, and 0 otherwise.
func replyDone(_ *Env, w *wire.Writer, res statemachine.Result, _ uint64) {
	if res.Kind == statemachine.ResultOK {
		w.Int(1)
	} else {
		w.Int(0)
	}
}

// errExpireIn starts the error for an invalid expiry time. The command's name follows.
const errExpireIn = "ERR invalid expire time in '"

// WriteResult writes a result in its plain RESP form.
func WriteResult(w *wire.Writer, r statemachine.Result) { writeResult(w, &r) }

func writeResult(w *wire.Writer, r *statemachine.Result) {
	switch r.Kind {
	case statemachine.ResultNil:
		w.Null()
	case statemachine.ResultOK:
		w.Status("OK")
	case statemachine.ResultInt:
		w.Int(r.Int)
	case statemachine.ResultBytes:
		w.Bulk(r.Bytes)
	case statemachine.ResultArray:
		w.Array(len(r.Array))
		for i := range r.Array {
			writeResult(w, &r.Array[i])
		}
	case statemachine.ResultStatus:
		w.Status(string(r.Bytes))
	default:
		w.Error(string(r.Bytes))
	}
}
