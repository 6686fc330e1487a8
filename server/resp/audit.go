package resp

import (
	"bytes"
	"context"
	"log/slog"
	"net"
	"slices"
	"strings"

	"github.com/raftkv/raftkv/node"
	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/server/resp/internal/command"
	"github.com/raftkv/raftkv/statemachine"
)

// auditMessage is the message of every audit line, for grep.
const auditMessage = "audit"

// auditCommandBytes bounds the command text of an audit line.
const auditCommandBytes = 512

// auditRecord is a request with Audit commands or scripts that waits for its log index.
type auditRecord struct {
	log      *slog.Logger
	user     string
	client   net.Addr
	commands []string
	script   bool  // the request is a script, or a transaction with scripts
	scripts  []int // their positions in the transaction
}

func (c *conn) newAudit() *auditRecord {
	return &auditRecord{log: c.srv.cfg.Log, user: c.user.Name(), client: c.nc.RemoteAddr()}
}

func (a *auditRecord) write(text string, attrs ...any) {
	a.log.Info(auditMessage, append([]any{"user", a.user, "client", a.client.String(), "command", text}, attrs...)...)
}

func auditText(args [][]byte) string {
	text := make([]byte, 0, 64)
	for i, a := range args {
		if i > 0 {
			text = append(text, ' ')
		}
		text = append(text, a...)
	}
	return command.Clip(text, auditCommandBytes)
}

func joinAudit(commands []string) string {
	return command.Clip([]byte(strings.Join(commands, "; ")), auditCommandBytes)
}

// auditLater adds a script or a command with Audit to the record of the next request to the node.
func (c *conn) auditLater(cmd *command.Spec, args [][]byte) {
	if cmd.Flags&(command.Audit|command.Script) == 0 {
		return
	}
	if c.audit == nil {
		c.audit = c.newAudit()
	}
	if cmd.Flags&command.Script != 0 {
		c.audit.script = true
	} else {
		c.audit.commands = append(c.audit.commands, auditText(args))
	}
}

// auditQueued is auditLater for the command at a position of a transaction's results.
func (c *conn) auditQueued(q queued, position int) {
	if c.auditLater(&q.cmd.Spec, q.args); q.cmd.Flags&command.Script != 0 {
		c.audit.scripts = append(c.audit.scripts, position)
	}
}

// takeAudit returns the record of the request that is being submitted, or nil.
func (c *conn) takeAudit() (a *auditRecord) {
	a, c.audit = c.audit, nil
	return a
}

// finish logs the request, unless it certainly changed nothing. A nil record does nothing.
func (a *auditRecord) finish(rep *node.Reply) {
	var line auditLine
	line.add(a, rep)
	line.flush()
}

// auditLine merges a connection's repetitions of one command in consecutive log entries. A pipeline of
// them would otherwise overflow the log's queue, which then drops other lines.
type auditLine struct {
	first *auditRecord
	index raft.Index
	count raft.Index
}

func (l *auditLine) flush() {
	switch {
	case l.count == 1:
		l.first.write(joinAudit(l.first.commands), "index", uint64(l.index))
	case l.count > 1:
		l.first.write(joinAudit(l.first.commands), "index", uint64(l.index), "count", uint64(l.count))
	}
	*l = auditLine{}
}

// add is auditRecord.finish for one of several replies. flush must follow the last.
func (l *auditLine) add(a *auditRecord, rep *node.Reply) {
	if a == nil || rep.Outcome == node.NotApplied || a.commands == nil && !bytes.Contains(rep.Result, []byte(command.AuditAttribute)) {
		return
	}
	if rep.Outcome != node.Applied {
		a.write(joinAudit(a.commands), "outcome", node.Unknown.String())
		return
	}
	res, _ := statemachine.DecodeResult(rep.Result)
	if res.Kind == statemachine.ResultError || res.Kind == statemachine.ResultNil { // nil: a condition such as WATCH failed
		return
	}
	if a.script {
		a.addScript(res)
	}
	for _, i := range a.scripts {
		if i < len(res.Array) {
			a.addScript(res.Array[i])
		}
	}
	switch {
	case a.commands == nil:
	case l.count > 0 && rep.Index == l.index+l.count && a.user == l.first.user && slices.Equal(a.commands, l.first.commands):
		l.count++
	default:
		l.flush()
		*l = auditLine{a, rep.Index, 1}
	}
}

func (a *auditRecord) addScript(res statemachine.Result) {
	if commands, _ := command.CutAudit(res.Bytes); commands != nil {
		a.commands = append(a.commands, "script: "+string(commands))
	}
}

// withAudit returns the result of a script with this reply. A script runs on the leader, but only the client's node
// knows the client. The leader therefore puts the script's Audit commands in front of its reply, as a RESP3 attribute.
func (h *host) withAudit(reply []byte) []byte {
	if h.audited == nil {
		return reply
	}
	commands := joinAudit(h.audited) // they succeeded, so their arguments hold no line break
	h.audited = nil
	// This line remains if the result never reaches the client's node.
	h.s.cfg.Log.Info("a script called audited commands", "user", h.user.Name(), "command", commands)
	if h.s.machine.Level() < statemachine.AuditLevel {
		return reply
	}
	return append([]byte(command.AuditAttribute+commands+"\r\n"), reply...)
}

// auditAt logs a change that a local handler made. args must hold no secret.
func (c *conn) auditAt(index uint64, args [][]byte) {
	c.newAudit().write(auditText(args), "index", index)
}

// auditNow logs a change without a log entry, with the current commit index.
func (c *conn) auditNow(args [][]byte) { c.auditAt(c.srv.backend.Status().CommitIndex, args) }

// auditError logs a change of a local handler that ended with an error reply and may still have happened.
func (c *conn) auditError(args [][]byte, text string) {
	c.newAudit().write(auditText(args), "error", text)
}

type changeIndexKey struct{}

// ReportChange gives the audit log the index of a committed membership change. A method of Admin calls it
// before it returns, with the context that it was given.
func ReportChange(ctx context.Context, index raft.Index) {
	if to, ok := ctx.Value(changeIndexKey{}).(*raft.Index); ok {
		*to = index
	}
}
