package resp

import (
	"slices"
	"time"

	"github.com/raftkv/raftkv/node"
	"github.com/raftkv/raftkv/server/resp/internal/command"
	"github.com/raftkv/raftkv/statemachine"
)

// No command may start before the blocking command ahead of it has ended, which takes a commit. So while a
// connection's blocking commands find their elements ready, it sends the buffered commands along in one
// statemachine.OpPipeline. They stay in the read buffer until the result says how many ran.

// Bounds of one OpPipeline. The number of commands doubles with each success and drops to none when a
// command blocks, so commands are sent in vain only in proportion to those that ran.
const (
	leastLookahead = 8
	mostLookahead  = 512
	lookaheadBytes = 32 << 10
)

func (c *conn) pipelineBytes() int { return min(lookaheadBytes, c.sizes.Command/2) }

func (c *conn) growLookahead() { c.lookahead = min(max(2*c.lookahead, leastLookahead), mostLookahead) }

// pipelined is a command of an OpPipeline.
type pipelined struct {
	cmd     *row
	spec    *command.Spec // formats the result
	aux     uint64
	waits   bool
	inner   statemachine.Command // without its arguments
	encoded []byte
}

// joinsPipeline reports whether a request may be sent ahead. Strings may not: the commands of an entry share
// one version, and a compare-and-set must be able to tell any two values apart.
func (c *conn) joinsPipeline(cmd *row, args [][]byte) bool {
	if !cmd.OnCollection() || cmd.Flags&(command.Write|command.Fast|command.Blocking) == 0 || cmd.Parse == nil || c.paused(cmd) {
		return false
	}
	if c.srv.cfg.Moved {
		if _, moved := c.moved(cmd, args); moved {
			return false
		}
	}
	return may(c.user, cmd, args) == ""
}

// gather returns the parsed blocking command and the buffered commands that can go with it, or nil if
// that would save no commit. It overwrites c.req.
func (c *conn) gather() (list []pipelined) {
	if c.lookahead == 0 || c.rd.Buffered() == 0 || c.track.on || c.srv.backend.Status().Level < statemachine.PipelineLevel {
		return nil
	}
	most, size, last := c.pipelineBytes(), 0, 0
	add := func(cmd *row, r *command.Request) bool {
		if size += statemachine.EncodedSize(r.Cmd); size > most || !r.Cmd.Op.InPipeline() {
			return false
		}
		p := pipelined{cmd: cmd, spec: r.Spec, aux: r.Aux, waits: r.Blocks, inner: r.Cmd, encoded: c.encode(&r.Cmd)}
		p.inner.Args = nil
		if r.Blocks {
			last = len(list)
		}
		if len(list) == leastLookahead {
			list = slices.Grow(list, min(c.lookahead-len(list), c.rd.Buffered()/16))
		}
		list = append(list, p)
		return len(list) < min(c.lookahead, c.room)
	}
	if !add(c.newest, &c.req) {
		return nil
	}
	for args := range c.rd.Peek() {
		cmd, text := c.srv.table.lookup(args)
		if text != "" || !c.joinsPipeline(cmd, args) {
			break
		}
		if c.req.Prepare(&cmd.Spec, args, c.caller()) != "" || !add(cmd, &c.req) {
			break
		}
	}
	if last == 0 {
		return nil
	}
	return list[:last+1] // commands after the last blocking one share a commit anyway
}

// runAhead tries to run the parsed blocking command together with the buffered ones, and answers those that ran.
// If answered is false, none did. ok is false if the client is gone.
func (c *conn) runAhead() (answered, ok bool) {
	list := c.gather()
	if list == nil {
		return false, true
	}
	began := time.Now()
	result, failure, ok := c.waitOnce(blockedCommand{pipeline: list}, time.Time{})
	if !ok {
		return false, false
	}
	ran, result, _ := statemachine.CutArray(result)
	unknown := failure != nil && failure.Outcome == node.Unknown
	if ran < len(list) {
		c.lookahead = ran
	}
	if unknown {
		ran = len(list)
	}
	c.dropSent()
	for i := range list[:ran] {
		p := &list[i]
		if i > 0 {
			args, _, _ := c.rd.Next()
			c.commands++
			c.newest, c.running = p.cmd, p.cmd
			p.cmd.stats.calls.Add(1)
			c.srv.show(c, c.selected.DB, p.cmd, args)
			if !p.waits && c.srv.slowlog.threshold.Load() >= 0 {
				c.slow = c.srv.slowlog.begin(c, args)
				c.slow.at = began
			}
		}
		c.wrote = c.wrote || !p.inner.Op.ReadOnly()
		if unknown {
			c.w.Error(outcomeText(failure.Outcome, failure.Err, false))
			c.answer()
		} else {
			result = c.answerPipelined(p, result, i == ran-1)
		}
	}
	return ran > 0, true
}

// answerPipelined answers a command with the first of results, and returns the others. Only the last one can be large.
func (c *conn) answerPipelined(p *pipelined, results []byte, last bool) (rest []byte) {
	s, pops := slot{aux: p.aux, proto: int8(c.w.Proto), ran: p.cmd, slow: c.slow}, p.waits && p.cmd.Group != "stream"
	if !last {
		rest = statemachine.SkipResult(results)
	}
	result := results[:len(results)-len(rest)]
	if pops {
		c.notePopped(p.inner, result)
	}
	c.slow = nil
	c.answerPaged(p.spec, s, result)
	return rest
}
