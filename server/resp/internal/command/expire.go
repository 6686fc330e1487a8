package command

import (
	"math"

	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/statemachine"
)

func init() { register(expireCommands) }

// expireCommands set and read the TTLs of keys.
func expireCommands() []Spec {
	expire := func(name, unit, since string, flag statemachine.Flags, scale int64, summary string) Spec {
		return Spec{Name: name, Arity: -3, Flags: Write | Fast, Keys: KeyAt(1, RW|Update), Group: "generic", Since: since,
			Cost: "O(log n)", Syntax: "key " + unit + " [NX | XX | GT | LT]", Summary: summary,
			Parse: parseExpire(name, flag, scale)}
	}
	ask := func(name, since string, op statemachine.Op, seconds bool, summary string) Spec {
		c := Spec{Name: name, Arity: 2, Flags: Read | Fast, Keys: KeyAt(1, RO|Access), lookups: hitUnlessNoKey,
			Group: "generic", Since: since, Cost: "O(1)", Syntax: "key",
			Summary: summary + "; -1: no expiry, -2: no such key", Parse: oneKey(op)}
		if seconds {
			c.Reply = replySeconds
		}
		return c
	}
	return []Spec{
		expire("expire", "seconds", "1.0.0", statemachine.FlagIn, 1000, "Set the TTL of a key in seconds"),
		expire("pexpire", "milliseconds", "2.6.0", statemachine.FlagIn, 1, "Set the TTL of a key in milliseconds"),
		expire("expireat", "unix-time-seconds", "1.2.0", statemachine.FlagAt, 1000, "Expire a key at a Unix time in seconds"),
		expire("pexpireat", "unix-time-milliseconds", "2.6.0", statemachine.FlagAt, 1, "Expire a key at a Unix time in milliseconds"),
		ask("ttl", "1.0.0", statemachine.OpTTL, true, "Get the TTL of a key in seconds"),
		ask("pttl", "2.6.0", statemachine.OpTTL, false, "Get the TTL of a key in milliseconds"),
		ask("expiretime", "7.0.0", statemachine.OpDeadline, true, "Get the Unix time at which a key expires, in seconds"),
		ask("pexpiretime", "7.0.0", statemachine.OpDeadline, false, "Get the Unix time at which a key expires, in milliseconds"),
		{Name: "persist", Arity: 2, Flags: Write | Fast, Keys: KeyAt(1, RW|Update), Group: "generic", Since: "2.2.0",
			Cost: "O(log n)", Syntax: "key", Summary: "Remove the TTL of a key", Parse: oneKey(statemachine.OpPersist)},
	}
}

func parseExpire(name string, flag statemachine.Flags, scale int64) Parser {
	return func(r *Request) string {
		r.Cmd.Flags = flag
		for _, arg := range r.Args[3:] {
			condition := expireCondition(arg)
			if condition == 0 {
				return "ERR Unsupported option " + Clip(arg, 128)
			}
			r.Cmd.Flags |= condition
		}
		const others = statemachine.FlagXX | statemachine.FlagGT | statemachine.FlagLT
		const both = statemachine.FlagGT | statemachine.FlagLT
		if r.Cmd.Flags&statemachine.FlagNX != 0 && r.Cmd.Flags&others != 0 {
			return "ERR NX and XX, GT or LT options at the same time are not compatible"
		}
		if r.Cmd.Flags&both == both {
			return "ERR GT and LT options at the same time are not compatible"
		}
		n, ok := wire.ParseInt(r.Args[2])
		if !ok {
			return ErrInteger
		}
		if n > math.MaxInt64/scale || n < math.MinInt64/scale {
			return errExpireIn + name + "' command"
		}
		r.Cmd.Num = n * scale
		return oneKey(statemachine.OpExpire)(r)
	}
}

// replySeconds converts milliseconds to seconds, and leaves -1 and -2 as they are.
func replySeconds(_ *Env, w *wire.Writer, res statemachine.Result, _ uint64) {
	if res.Int >= 0 {
		res.Int = millisecondsToSeconds(res.Int)
	}
	w.Int(res.Int)
}

// expireCondition returns the flag for NX, XX, GT or LT, and 0 for any other word.
func expireCondition(arg []byte) statemachine.Flags {
	switch {
	case Is(arg, "nx"):
		return statemachine.FlagNX
	case Is(arg, "xx"):
		return statemachine.FlagXX
	case Is(arg, "gt"):
		return statemachine.FlagGT
	case Is(arg, "lt"):
		return statemachine.FlagLT
	}
	return 0
}
