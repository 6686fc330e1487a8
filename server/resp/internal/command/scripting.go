package command

import (
	"bytes"

	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/server/script"
	"github.com/raftkv/raftkv/statemachine"
)

func init() { register(scriptCommands) }

// scriptCommands run scripts and manage the script cache.
func scriptCommands() []Spec {
	return []Spec{
		evalCommand("eval", "script", "Run a Lua script atomically; its writes are replicated as one log entry", 0),
		evalCommand("evalsha", "sha1", "Run a loaded script, or one that EVAL ran", statemachine.FlagSHA),
		evalCommand("eval_ro", "script", "Run a read-only Lua script", statemachine.FlagNoWrites),
		evalCommand("evalsha_ro", "sha1", "Run a loaded read-only script", statemachine.FlagSHA|statemachine.FlagNoWrites),
		{Name: "script", Arity: -2, Group: "scripting", Since: "2.6.0", Cost: "O(1)",
			Summary: "Manage the replicated script cache", Subs: []*Spec{
				{Name: "exists", Arity: -3, Flags: Read | NoData | NoScript, Since: "2.6.0", Cost: "O(log n) for each",
					Syntax: "sha1 [sha1 ...]", Summary: "Check which scripts are loaded", Parse: func(r *Request) string {
						r.Cmd.Op = statemachine.OpScripts
						r.Cmd.Args = append(r.Cmd.Args, r.Args[2:]...)
						return ""
					}},
				{Name: "flush", Arity: -2, Flags: Write | NoData | NoScript | Audit, Since: "2.6.0", Cost: "O(n)",
					Syntax: "[ASYNC | SYNC]", Summary: "Empty the script cache", Parse: func(r *Request) string {
						if len(r.Args) > 3 || len(r.Args) == 3 && !Is(r.Args[2], "async") && !Is(r.Args[2], "sync") {
							return "ERR SCRIPT FLUSH only support SYNC|ASYNC option"
						}
						r.Cmd.Op = statemachine.OpScriptFlush
						return ""
					}},
				{Name: "kill", Arity: 2, Flags: Local | Loading | NoScript, Since: "2.6.0", Cost: "O(1)",
					Summary: "Stop the running script and discard its writes; send it to the leader"},
				{Name: "load", Arity: 3, Flags: Write | NoData | NoScript, Since: "2.6.0",
					Cost: "O(n) in the bytes of the script", Syntax: "script",
					Summary: "Load a script for EVALSHA; returns its SHA1", Parse: func(r *Request) string {
						if _, err := script.Compile(r.Args[2]); err != nil {
							return err.Error()
						}
						r.Cmd.Op = statemachine.OpScriptLoad
						r.Cmd.Args = append(r.Cmd.Args, r.Args[2])
						return ""
					}},
			}},
	}
}

// evalCommand returns the spec of a command that runs a script or function.
func evalCommand(name, what, summary string, f statemachine.Flags) Spec {
	c := Spec{Name: name, Arity: -3, Flags: Write | NoData | Script | NoScript, Keys: keysCounted(2, RW|Access|Update),
		Group: "scripting", Since: "2.6.0", Cost: "that of the script; plain writes wait while it runs",
		Syntax: what + " numkeys [key [key ...]] [arg [arg ...]]", Summary: summary, Parse: parseEval(f), Reply: replyEval}
	if f&statemachine.FlagNoWrites != 0 {
		c.Flags, c.Keys, c.Since = Read|Script|NoScript, keysCounted(2, RO|Access), "7.0.0"
	}
	return c
}

// keyCount reads the number of keys of EVAL and the like. text is the error reply.
func keyCount(args [][]byte) (n int64, text string) {
	n, ok := wire.ParseInt(args[2])
	switch {
	case !ok:
		return 0, ErrInteger
	case n > int64(len(args)-3):
		return 0, "ERR Number of keys can't be greater than number of args"
	case n < 0:
		return 0, "ERR Number of keys can't be negative"
	}
	return n, ""
}

func parseEval(flags statemachine.Flags) Parser {
	return func(r *Request) string {
		n, text := keyCount(r.Args)
		if text == ErrInteger && flags&statemachine.FlagFunction != 0 {
			return "ERR Bad number of keys provided"
		}
		if text != "" {
			return text
		}
		r.Cmd.Op, r.Cmd.Flags, r.Cmd.Num = statemachine.OpEval, flags, n
		r.Cmd.Args = append(r.Cmd.Args, []byte(r.User.Name()), r.Args[1])
		r.Cmd.Args = append(r.Cmd.Args, r.Args[3:]...)
		return ""
	}
}

// asScript makes the leader run the request as if a script had called it, so that the log gets only the resulting
// writes. It is for requests that take two commands, or whose result could differ between nodes.
func (r *Request) asScript() {
	r.Cmd.Op, r.Cmd.Flags = statemachine.OpEval, statemachine.FlagCommand
	r.Cmd.Args = append(append(r.Cmd.Args, []byte(r.User.Name()), nil), r.Args...)
}

// replyEval writes the reply of a script, which the leader has encoded as RESP3.
func replyEval(_ *Env, w *wire.Writer, res statemachine.Result, _ uint64) {
	_, reply := CutAudit(res.Bytes)
	if w.Proto == 3 {
		w.Raw(reply)
		return
	}
	w.Value(ParseReply(reply))
}

// ParseReply decodes a reply that this program wrote, without size limits.
func ParseReply(b []byte) wire.Value {
	v, err := wire.NewReplyReader(bytes.NewReader(b), wire.ReplyLimits{Bytes: len(b) + 1, Elements: len(b) + 1, Depth: len(b)}).Read()
	if err != nil {
		return wire.Value{Kind: wire.KindError, Bytes: []byte("ERR node answered a script with what can't be read: " + err.Error())}
	}
	return v
}

// AuditAttribute starts the RESP3 attribute in which the leader lists a script's Audit commands, before its reply.
const AuditAttribute = "|1\r\n+audit\r\n+"

// CutAudit splits a script's result into its Audit commands, if any, and its reply.
func CutAudit(result []byte) (commands, reply []byte) {
	reply, ok := bytes.CutPrefix(result, []byte(AuditAttribute))
	if ok {
		commands, reply, _ = bytes.Cut(reply, []byte("\r\n"))
	}
	return commands, reply
}
