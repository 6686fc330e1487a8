package command

import (
	"math"
	"strings"

	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/statemachine"
)

func init() { register(hashExCommands) }

// hashExCommands read or set hash fields and change their TTLs.
func hashExCommands() []Spec {
	return []Spec{
		{Name: "hgetdel", Arity: -5, Flags: Write | Fast, Keys: KeyAt(1, RW|Access|Delete), Group: "hash", Since: "8.0.0",
			Cost: "O(log n) for each field", Syntax: "key" + fieldsSyntax, Summary: "Get the values of fields and remove them",
			Parse: func(r *Request) string {
				return r.afterType("hash", r.fields(statemachine.OpHGetDel, r.Args[2:], "ERR Number of fields must be a positive integer"))
			}},
		{Name: "hgetex", Arity: -5, Flags: Write | Fast, Keys: KeyAt(1, RW|Access|Update), Group: "hash", Since: "8.0.0",
			Cost: "O(log n) for each field", Syntax: "key [" + expirySyntax + " | PERSIST]" + fieldsSyntax,
			Summary: "Get the values of fields and change their TTL",
			Parse:   func(r *Request) string { return r.afterType("hash", r.fieldOptions(false)) }},
		{Name: "hsetex", Arity: -6, Flags: Write | DenyOOM | Fast, Keys: KeyAt(1, RW|Update), Group: "hash", Since: "8.0.0",
			Cost:    "O(log n) for each field",
			Syntax:  "key [FNX | FXX] [" + expirySyntax + " | KEEPTTL] FIELDS numfields field value [field value ...]",
			Summary: "Set the values and the TTL of fields; returns 0 if the condition fails",
			Parse:   func(r *Request) string { return r.fieldOptions(true) }},
	}
}

// afterType returns the result of a parser for a command whose key Redis checks first: WRONGTYPE takes precedence.
func (r *Request) afterType(kind, text string) string {
	if text == "" || OverLimit(text) {
		return text
	}
	return r.lookFirst(kind, text, func(w *wire.Writer) { w.Error(text) })
}

// fieldOptions parses HGETEX, or with set HSETEX. The options may stand before or after the fields.
func (r *Request) fieldOptions(set bool) string {
	const expiries = statemachine.FlagIn | statemachine.FlagAt | statemachine.FlagKeepTTL | statemachine.FlagPersist
	op, width, word, other := statemachine.OpHGetEx, 1, "persist", statemachine.FlagPersist
	if set {
		op, width, word, other = statemachine.OpHSetEx, 2, "keepttl", statemachine.FlagKeepTTL
	}
	c := &r.Cmd
	var fields [][]byte
	for args := r.Args[2:]; len(args) > 0; {
		arg := args[0]
		args = args[1:]
		flag, scale := expiryOption(arg)
		switch {
		case Is(arg, "fields"):
			if fields != nil {
				return "ERR FIELDS keyword specified multiple times"
			}
			if len(args) == 0 {
				return r.Spec.ArityError()
			}
			n, ok := wire.ParseInt(args[0])
			if !ok || n < 1 || n > math.MaxInt32 {
				return "ERR invalid number of fields"
			}
			if n > int64((len(args)-1)/width) {
				return "ERR wrong number of arguments"
			}
			fields, args = args[1:1+int(n)*width], args[1+int(n)*width:]
		case (flag != 0 || Is(arg, word)) && c.Flags&expiries != 0:
			return "ERR Only one of EX, PX, EXAT, PXAT or " + strings.ToUpper(word) + " arguments can be specified"
		case Is(arg, word):
			c.Flags |= other
		case flag != 0:
			if len(args) == 0 {
				return "ERR missing expire time"
			}
			if text := r.fieldExpiry(args[0], scale); text != "" {
				return text
			}
			c.Flags, args = c.Flags|flag, args[1:]
		case !set || !Is(arg, "fnx") && !Is(arg, "fxx"):
			return "ERR unknown argument: " + Clip(arg, 128)
		case c.Flags&(statemachine.FlagNX|statemachine.FlagXX) != 0:
			return "ERR Only one of FXX or FNX arguments can be specified"
		case Is(arg, "fnx"):
			c.Flags |= statemachine.FlagNX
		default:
			c.Flags |= statemachine.FlagXX
		}
	}
	if fields == nil {
		return "ERR missing FIELDS argument"
	}
	c.Op, c.Args = op, append(append(c.Args, r.Args[1]), fields...)
	return r.CheckKey(r.Args[1])
}
