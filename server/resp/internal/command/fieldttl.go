package command

import (
	"math"

	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/statemachine"
)

func init() { register(fieldTTLCommands) }

// fieldTTLCommands set and read the TTLs of hash fields.
func fieldTTLCommands() []Spec {
	const seconds, milliseconds = 1000, 1
	row := func(name, summary string, op statemachine.Op, flag statemachine.Flags) Spec {
		return Spec{Name: name, Arity: -5, Flags: Write | Fast, Keys: KeyAt(1, RW|Update), Group: "hash", Since: "7.4.0",
			Cost: "O(log n) for each field", Syntax: "key" + fieldsSyntax, Summary: summary,
			Parse: func(r *Request) string {
				r.Cmd.Flags = flag
				return r.fields(op, r.Args[2:], "ERR Number of fields must be a positive integer")
			}}
	}
	set := func(name, unit, summary string, flag statemachine.Flags, scale int64) Spec {
		c := row(name, summary, statemachine.OpHExpire, flag)
		c.Arity, c.Flags, c.Parse = -6, c.Flags|DenyOOM, parseHExpire(flag, scale)
		c.Syntax = "key " + unit + " [NX | XX | GT | LT]" + fieldsSyntax
		return c
	}
	get := func(name, summary string, flag statemachine.Flags, scale int64) Spec {
		c := row(name, summary, statemachine.OpHTTL, flag)
		c.Flags, c.Keys, c.Reply = Read|Fast, KeyAt(1, RO|Access), replyFieldTTLs(scale)
		return c
	}
	return []Spec{
		set("hexpire", "seconds", "Set the TTL of fields in seconds", statemachine.FlagIn, seconds),
		set("hpexpire", "milliseconds", "Set the TTL of fields in milliseconds", statemachine.FlagIn, milliseconds),
		set("hexpireat", "unix-time-seconds", "Set the expiry of fields as a Unix time", statemachine.FlagAt, seconds),
		set("hpexpireat", "unix-time-milliseconds", "Set the expiry of fields as a Unix time in milliseconds", statemachine.FlagAt, milliseconds),
		get("httl", "Get the TTL of fields in seconds", 0, seconds),
		get("hpttl", "Get the TTL of fields in milliseconds", 0, milliseconds),
		get("hexpiretime", "Get the expiry of fields as a Unix time", statemachine.FlagAt, seconds),
		get("hpexpiretime", "Get the expiry of fields as a Unix time in milliseconds", statemachine.FlagAt, milliseconds),
		row("hpersist", "Remove the TTL of fields", statemachine.OpHPersist, 0),
	}
}

func parseHExpire(flag statemachine.Flags, scale int64) Parser {
	return func(r *Request) string {
		if text := r.fieldExpiry(r.Args[2], scale); text != "" {
			return text
		}
		rest, condition := r.Args[3:], expireCondition(r.Args[3])
		if condition != 0 {
			rest = rest[1:]
		}
		r.Cmd.Flags = flag | condition
		return r.fields(statemachine.OpHExpire, rest, "ERR Parameter `numFields` should be greater than 0")
	}
}

// fieldExpiry parses an expiry time in units of scale milliseconds into Cmd.Num.
func (r *Request) fieldExpiry(number []byte, scale int64) string {
	n, ok := wire.ParseInt(number)
	switch {
	case !ok:
		return ErrInteger
	case n < 0:
		return "ERR invalid expire time, must be >= 0"
	}
	r.Cmd.Num = min(n, math.MaxInt64/scale) * scale // the state machine refuses a time that is too late
	return ""
}

const fieldsSyntax = " FIELDS numfields field [field ...]"

// fields parses fieldsSyntax from at least two arguments.
func (r *Request) fields(op statemachine.Op, args [][]byte, errCount string) string {
	switch n, ok := wire.ParseInt(args[1]); {
	case !Is(args[0], "fields"):
		return "ERR Mandatory argument FIELDS is missing or not at the right position"
	case !ok || n < 1:
		return errCount
	case n != int64(len(args)-2):
		return "ERR The `numfields` parameter must match the number of arguments"
	}
	r.Cmd.Op, r.Cmd.Args = op, append(append(r.Cmd.Args, r.Args[1]), args[2:]...)
	return r.CheckKey(r.Args[1])
}

// replyFieldTTLs writes milliseconds in units of scale, rounded up.
func replyFieldTTLs(scale int64) Replier {
	return func(_ *Env, w *wire.Writer, res statemachine.Result, _ uint64) {
		w.Array(len(res.Array))
		for _, e := range res.Array {
			if e.Int > 0 {
				e.Int = (e.Int + scale - 1) / scale
			}
			w.Int(e.Int)
		}
	}
}
