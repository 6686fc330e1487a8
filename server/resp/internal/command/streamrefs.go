package command

import (
	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/statemachine"
)

func init() { register(streamReferenceCommands) }

const referencesSyntax = "[KEEPREF | DELREF | ACKED]"

// streamReferenceCommands remove stream entries with regard to consumer groups.
func streamReferenceCommands() []Spec {
	const rest, cost = referencesSyntax + " IDS numids id [id ...]", "O(1) for each ID; with DELREF or ACKED, O(n) in the groups"
	return []Spec{
		{Name: "xdelex", Arity: -5, Flags: Write | Fast, Keys: KeyAt(1, RW|Delete), Group: "stream", Since: "8.2.0", Cost: cost,
			Syntax: "key " + rest, Summary: "Remove entries, with regard to consumer groups; returns a status per ID",
			Parse: func(r *Request) string { return r.afterType("stream", r.entryIDs(statemachine.OpXDelEx, 2)) }},
		{Name: "xackdel", Arity: -6, Flags: Write | Fast, Keys: KeyAt(1, RW|Update|Delete), Group: "stream", Since: "8.2.0", Cost: cost,
			Syntax: "key group " + rest, Summary: "Acknowledge entries and remove them; returns a status per ID",
			Parse: func(r *Request) string { return r.afterType("stream", r.entryIDs(statemachine.OpXAckDel, 3)) }},
	}
}

// referencesOption returns the flags of KEEPREF, DELREF or ACKED, and whether arg is one of them.
func referencesOption(arg []byte) (statemachine.Flags, bool) {
	switch {
	case Is(arg, "delref"):
		return statemachine.FlagDelRef, true
	case Is(arg, "acked"):
		return statemachine.FlagAcked, true
	}
	return 0, Is(arg, "keepref")
}

// trimOp returns the operation of an XADD or XTRIM. KEEPREF is the plain one, which every cluster version has.
func trimOp(f statemachine.Flags, plain, withReferences statemachine.Op) statemachine.Op {
	if f&(statemachine.FlagDelRef|statemachine.FlagAcked) != 0 {
		return withReferences
	}
	return plain
}

// entryIDs parses the options of XDELEX and XACKDEL, which begin at argument first.
func (r *Request) entryIDs(op statemachine.Op, first int) string {
	var ids [][]byte
	chosen := false
	for args := r.Args[first:]; len(args) > 0; {
		if flags, ok := referencesOption(args[0]); ok && !chosen {
			r.Cmd.Flags, chosen, args = flags, true, args[1:]
			continue
		}
		if !Is(args[0], "ids") || len(args) < 2 {
			return ErrSyntax
		}
		n, ok := wire.ParseInt(args[1])
		switch {
		case !ok || n < 1:
			return "ERR Number of IDs must be a positive integer"
		case n > int64(len(args)-2):
			return "ERR The `numids` parameter must match the number of arguments"
		}
		ids, args = args[2:2+n], args[2+n:]
	}
	r.Cmd.Op, r.Cmd.Args = op, append(append(r.Cmd.Args, r.Args[1:first]...), ids...)
	return r.CheckKey(r.Args[1])
}
