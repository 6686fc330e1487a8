package resp

import (
	"bytes"
	"math"

	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/server/resp/internal/command"
	"github.com/raftkv/raftkv/statemachine"
)

func (n *Sizes) limits() wire.Limits {
	return wire.Limits{Args: math.MaxInt32, KeptArgs: n.count(), Bulk: max(n.Value, n.Key), Total: n.Command}
}

// count returns the most arguments of a request, and commands of a transaction. Each takes memory
// besides its bytes, so a node that accepts fewer bytes than the default also accepts fewer of them.
func (n *Sizes) count() int { return min(max(n.Command/48, 1<<16), statemachine.MaxArgs) }

// parseSetLimit parses RAFT SETLIMIT.
func parseSetLimit(r *command.Request) string {
	value, ok := wire.ParseInt(r.Args[3])
	if !ok {
		return command.ErrInteger
	}
	r.Cmd.Op, r.Cmd.Num = statemachine.OpLimit, value
	r.Cmd.Args = append(r.Cmd.Args, bytes.ToLower(r.Args[2]))
	return ""
}

func replyLimits(_ *command.Env, w *wire.Writer, res statemachine.Result, _ uint64) {
	w.Map(len(res.Array) / 2)
	for _, r := range res.Array {
		command.WriteResult(w, r)
	}
}
