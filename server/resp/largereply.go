package resp

import (
	"github.com/raftkv/raftkv/node"
	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/server/resp/internal/command"
	"github.com/raftkv/raftkv/statemachine"
)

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

// answerPaged gives the large result of a blocking command the next slot, for the writer to format.
func (c *conn) answerPaged(cmd *command.Spec, s slot, result []byte) {
	s.cmd, s.done, s.mute, s.bytes = cmd, true, c.mute.take(), len(result)
	s.reply = node.Reply{Outcome: node.Applied, Result: result}
	c.running = nil
	c.slots = append(c.slots, s)
	c.room--
	c.bytes -= s.bytes
}
