package resp

import (
	"strconv"

	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/server/resp/internal/command"
	"github.com/raftkv/raftkv/statemachine"
)

func init() { register(sessionCommands) }

// sessionCommands give exactly-once writes: a session is one stream of numbered
// writes, and a repeated one is answered with what it was answered before.
func sessionCommands(s *Server) []row {
	session := func(op statemachine.Op) command.Parser {
		return func(r *command.Request) string {
			r.Cmd.Op = op
			if len(r.Args) > 2 {
				id, ok := sessionID(r.Args[2])
				if !ok {
					return command.ErrInteger
				}
				r.Cmd.Num = id
			}
			return ""
		}
	}
	return []row{
		{Spec: command.Spec{Name: "session", Arity: -2, Group: "session",
			Summary: "Sessions make writes take effect exactly once"}, subs: []*row{
			{Spec: command.Spec{Name: "open", Arity: 2,
				Flags: command.Write | command.Fast | command.NoScript | command.NoMulti, Cost: "O(1)",
				Summary: "Open a session; returns its id", Parse: session(statemachine.OpSessionOpen)}},
			{Spec: command.Spec{Name: "keepalive", Arity: 3,
				Flags: command.Write | command.Fast | command.NoScript | command.NoMulti, Syntax: "session", Cost: "O(1)",
				Summary: "Keep a session from expiring", Parse: session(statemachine.OpSessionKeep)}},
			{Spec: command.Spec{Name: "close", Arity: 3,
				Flags: command.Write | command.Fast | command.NoScript | command.NoMulti, Syntax: "session", Cost: "O(1)",
				Summary: "Close a session", Parse: session(statemachine.OpSessionClose)}},
			{Spec: command.Spec{Name: "info", Arity: 3, Flags: command.Read | command.Fast | command.NoScript,
				Syntax: "session", Cost: "O(1)", Summary: "Get the last sequence number that ran",
				Parse: session(statemachine.OpSession)}},
		}},
		{Spec: command.Spec{Name: "once", Arity: -4,
			Flags: command.Write | command.DenyOOM | command.NoScript | command.NoMulti, Group: "session",
			Cost: "that of the command", Syntax: "session sequence command [argument ...]",
			Summary: "Run a write exactly once per session and sequence number, however often it is retried",
			Parse:   s.parseOnce}},
	}
}

// sessionAndSeq reads the session and the number of a write. text is the error reply.
func sessionAndSeq(session, number []byte) (id int64, seq uint64, text string) {
	id, ok := sessionID(session)
	if !ok {
		return 0, 0, command.ErrInteger
	}
	seq, err := strconv.ParseUint(string(number), 10, 64)
	if err != nil || seq == 0 {
		return 0, 0, "ERR sequence number is not a positive integer"
	}
	return id, seq, ""
}

func sessionID(b []byte) (int64, bool) {
	id, ok := wire.ParseInt(b)
	return id, ok && id > 0
}

// parseOnce wraps the command behind the session and the number.
func (s *Server) parseOnce(r *command.Request) string {
	id, seq, text := sessionAndSeq(r.Args[1], r.Args[2])
	if text != "" {
		return text
	}
	args := r.Args[3:]
	cmd, text := s.table.lookup(args)
	if text != "" {
		return text
	}
	if cmd.Flags&(command.Write|command.Script) == 0 || cmd.Parse == nil || cmd.Group == "session" {
		return "ERR '" + cmd.FullName() + "' can't run inside ONCE, which takes a write of keys"
	}
	if text := may(r.User, cmd, args); text != "" {
		return text
	}
	if text := r.Prepare(&cmd.Spec, args, r.Caller); text != "" {
		return text
	}
	if r.Cmd.Op.ReadOnly() { // BITFIELD with GET alone
		return "ERR '" + cmd.FullName() + "' without a write can't run inside ONCE"
	}
	r.Once(id, seq)
	return ""
}
