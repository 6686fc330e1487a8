package resp

import (
	"bytes"
	"math"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/raftkv/raftkv/node"
	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/server/resp/internal/command"
)

// pauseCommands are subcommands of CLIENT. Any node accepts writes, so a pause goes to all of them.
func pauseCommands() []*row {
	const flags = command.Local | command.Cluster | command.Admin | command.Loading | command.NoScript | command.FlushFirst
	return []*row{
		{Spec: command.Spec{Name: "pause", Arity: -3, Flags: flags, Since: "3.0.0", Cost: "O(1)",
			Syntax:  "timeout [WRITE | ALL]",
			Summary: "Delay writes, or all commands, on every reachable node for timeout milliseconds"}, local: clientPause},
		{Spec: command.Spec{Name: "unpause", Arity: 2, Flags: flags | command.NoPause, Since: "6.2.0", Cost: "O(1)",
			Summary: "End a pause on every reachable node"}, local: func(c *conn, _ [][]byte) {
			c.srv.pause.now.Store(nil)
			c.srv.others("unpause")
			c.w.Status("OK")
		}},
	}
}

// pause is the state of CLIENT PAUSE on one node.
type pause struct {
	now     atomic.Pointer[pausePeriod] // nil: none
	clients atomic.Int64                // currently delayed
}

type pausePeriod struct {
	until time.Time
	all   bool // not only writes
}

// pausePoll is how often a delayed connection checks whether the pause has ended.
const pausePoll = 20 * time.Millisecond

// current returns the pause in effect, or nil.
func (p *pause) current() *pausePeriod {
	now := p.now.Load()
	if now != nil && time.Now().After(now.until) {
		p.now.CompareAndSwap(now, nil)
		return nil
	}
	return now
}

// extend starts a pause. It never shortens or relaxes one in effect.
func (p *pause) extend(millis int64, all bool) {
	for {
		old, next := p.current(), pausePeriod{time.Now().Add(time.Duration(millis) * time.Millisecond), all}
		if old != nil {
			next.all = all || old.all
			if old.until.After(next.until) {
				next.until = old.until
			}
		}
		if p.now.CompareAndSwap(old, &next) {
			return
		}
	}
}

func clientPause(c *conn, args [][]byte) {
	millis, ok := wire.ParseInt(args[2])
	all := len(args) == 3 || command.Is(args[3], "all")
	switch {
	case len(args) > 4:
		c.w.Error(command.WrongSubcommand(args))
	case !all && !command.Is(args[3], "write"):
		c.w.Error("ERR CLIENT PAUSE mode must be WRITE or ALL")
	case !ok || millis > math.MaxInt64/int64(time.Millisecond):
		c.w.Error("ERR timeout is not an integer or out of range")
	case millis < 0:
		c.w.Error("ERR timeout is negative")
	default:
		c.srv.pause.extend(millis, all)
		c.srv.others("pause", string(args[2]), strconv.FormatBool(all))
		c.w.Status("OK")
	}
}

// paused reports whether cmd must wait. Clients can always authenticate and end the pause.
func (c *conn) paused(cmd *row) bool {
	p := c.srv.pause.current()
	switch {
	case p == nil || c.user == nil || cmd.Flags&(command.NoAuth|command.NoPause) != 0:
		return false
	case p.all || cmd.Flags&command.Write != 0:
		return true
	}
	return cmd.Name == "exec" && c.multi != nil && slices.ContainsFunc(c.multi.list, func(q queued) bool { return q.cmd.Flags&command.Write != 0 })
}

// handleAfterPause waits for the pause to end, then handles the request. A client that disconnects first runs nothing.
func (c *conn) handleAfterPause(cmd *row, args [][]byte) bool {
	args = slices.Clone(args)
	for i := range args {
		args[i] = bytes.Clone(args[i]) // watch reuses the read buffer
	}
	connected := c.flush()
	c.srv.pause.clients.Add(1)
	for connected && c.paused(cmd) && !c.closing() {
		connected = c.watch(nil, time.Now().Add(pausePoll), false)
	}
	c.srv.pause.clients.Add(-1)
	if connected && c.closing() {
		c.turnAway(cmd, outcomeText(node.NotApplied, node.ErrShutdown, false))
		return true
	}
	return connected && c.handle(args)
}
