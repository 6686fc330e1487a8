package command

import (
	"bytes"
	"math"

	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/statemachine"
)

func init() { register(conditionalCommands) }

const comparisonSyntax = "IFEQ|IFNE value | IFDEQ|IFDNE digest"

// conditionalCommands write strings depending on the existing ones.
func conditionalCommands() []Spec {
	return []Spec{
		{Name: "msetex", Arity: -4, Flags: Write | DenyOOM, Keys: KeySpecs{{Use: OW | Update, First: 1, Step: 2, Counted: true}},
			Group: "string", Since: "8.4.0", Cost: "O(n) in the keys",
			Syntax:  "numkeys key value [key value ...] [NX | XX] [" + expirySyntax + " | KEEPTTL]",
			Summary: "Set several keys and their TTL atomically; returns 0 if the condition fails", Parse: parseMSetEx},
		{Name: "delex", Arity: -2, Flags: Write | Fast, Keys: KeyAt(1, RW|Delete|Variable), FindKeys: delExKey,
			Group: "string", Since: "8.4.0", Cost: "O(n) in the bytes of the value", Syntax: "key [" + comparisonSyntax + "]",
			Summary: "Delete a key if its value or digest meets a condition; returns 1 or 0", Parse: parseDelEx},
		{Name: "digest", Arity: 2, Flags: Read | Fast, Keys: KeyAt(1, RO|Access), lookups: hitUnlessNil, Group: "string",
			Since: "8.4.0", Cost: "O(n) in the bytes of the value", Syntax: "key",
			Summary: "Get the XXH3 hash of a value", Parse: oneKey(statemachine.OpDigest)},
	}
}

// comparison returns the flags of IFEQ, IFNE, IFDEQ or IFDNE, and whether arg is one of them.
func comparison(arg []byte) (statemachine.Flags, bool) {
	switch {
	case Is(arg, "ifne"):
		return statemachine.FlagNot, true
	case Is(arg, "ifdeq"):
		return statemachine.FlagDigest, true
	case Is(arg, "ifdne"):
		return statemachine.FlagDigest | statemachine.FlagNot, true
	}
	return 0, Is(arg, "ifeq")
}

func isComparison(arg []byte) bool {
	_, ok := comparison(arg)
	return ok
}

func delExKey(args [][]byte, visit KeyVisitor) {
	if len(args) > 2 && isComparison(args[2]) {
		visit(1, RW|Delete)
	} else {
		visit(1, RM|Delete)
	}
}

func parseDelEx(r *Request) string {
	if len(r.Args) == 2 {
		return oneKey(statemachine.OpDel)(r)
	}
	if len(r.Args) != 4 {
		return r.Spec.ArityError()
	}
	flags, ok := comparison(r.Args[2])
	if !ok { // Redis looks at the key first
		r.Spec = &Spec{Reply: func(_ *Env, w *wire.Writer, res statemachine.Result, _ uint64) {
			switch {
			case res.Kind == statemachine.ResultNil:
				w.Int(0)
			case bytes.ContainsRune(res.Bytes, ' '): // a type and its encoding
				w.Error(statemachine.ErrNotString)
			default:
				w.Error("ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE")
			}
		}}
		return oneKey(statemachine.OpEncoding)(r)
	}
	r.Cmd.Op, r.Cmd.Flags = statemachine.OpDelEx, flags
	r.Cmd.Args = append(r.Cmd.Args, r.Args[1], r.Args[3])
	return r.CheckKey(r.Args[1])
}

func parseMSetEx(r *Request) string {
	n, ok := wire.ParseInt(r.Args[1])
	switch {
	case !ok || n < 1 || n > math.MaxInt32:
		return "ERR invalid numkeys value"
	case n > int64(len(r.Args)/2-1):
		return "ERR wrong number of key-value pairs"
	}
	pairs := r.Args[2 : 2+2*n]
	r.Cmd.Op, r.Cmd.Args = statemachine.OpMSetEx, append(r.Cmd.Args, pairs...)
	if text := r.setOptions(2+len(pairs), false); text != "" {
		return text
	}
	for i := 0; i < len(pairs); i += 2 {
		if text := r.CheckKey(pairs[i]); text != "" {
			return text
		}
	}
	return ""
}
