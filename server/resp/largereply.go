package resp

import (
	"slices"

	"github.com/raftkv/raftkv/node"
	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/server/resp/internal/command"
	"github.com/raftkv/raftkv/statemachine"
)

// isLarge reports whether a result is an array whose reply may be too long to format in one piece.
// parts are those of a transaction, or nil. The reply to INFO is far longer than its result.
func isLarge(result []byte, parts []part) bool {
	large := len(result) > writeChunk || slices.ContainsFunc(parts, func(p part) bool { return isInfo(p.spec) })
	return large && len(result) > 0 && statemachine.ResultKind(result[0]) == statemachine.ResultArray
}

// writeLarge sends the reply for an encoded array a page at a time. It returns false if the connection must be closed.
func (c *conn) writeLarge(w *wire.Writer, s *slot, result []byte) (ok bool) {
	out := command.Output{Env: c.srv.env, W: w, Flush: c.send, Send: c.sendBytes}
	if s.parts == nil {
		_, ok = out.Write(s.cmd, s.aux, result)
		return ok
	}
	_, results, _ := statemachine.CutArray(result)
	w.Array(len(s.parts))
	for _, p := range s.parts {
		if p.local != nil {
			w.Raw(p.local)
		} else if results, ok = out.Write(p.spec, p.aux, results); !ok {
			return false
		}
	}
	return true
}

// answerPaged gives the large result of a blocking command or a transaction the next slot, for the writer to format.
func (c *conn) answerPaged(cmd *command.Spec, s slot, result []byte) {
	s.cmd, s.done, s.mute, s.bytes = cmd, true, c.mute.take(), len(result)
	s.reply = node.Reply{Outcome: node.Applied, Result: result}
	c.running = nil
	c.trackAnswer(&s)
	c.slots = append(c.slots, s)
	c.room--
	c.bytes -= s.bytes
}
