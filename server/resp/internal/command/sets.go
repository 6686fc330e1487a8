package command

import (
	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/statemachine"
)

func init() { register(setCommands) }

// setCommands work on sets.
func setCommands() []Spec {
	return []Spec{
		{Name: "sadd", Arity: -3, Flags: Write | DenyOOM | Fast, Keys: KeyAt(1, RW|Insert), Group: "set", Since: "1.0.0",
			Cost: "O(log n) for each member", Syntax: "key member [member ...]",
			Summary: "Add members; returns how many are new", Parse: KeyAnd(statemachine.OpSAdd)},
		{Name: "srem", Arity: -3, Flags: Write | Fast, Keys: KeyAt(1, RW|Delete), Group: "set", Since: "1.0.0",
			Cost: "O(log n) for each member", Syntax: "key member [member ...]",
			Summary: "Remove members; returns how many existed", Parse: KeyAnd(statemachine.OpSRem)},
		{Name: "spop", Arity: -2, Flags: Write | Fast, Keys: KeyAt(1, RW|Access|Delete), Group: "set", Since: "1.0.0",
			Cost: "O(n) in the members returned", Syntax: "key [count]", Summary: "Remove and return random members",
			Parse: parseSPop, Reply: replyPopped, uniform: true},
		{Name: "smove", Arity: 4, Flags: Write | Fast, Keys: KeyAt(1, RW|Access|Delete).And(KeyAt(2, RW|Insert)),
			Group: "set", Since: "1.0.0", Cost: "O(log n)", Syntax: "source destination member",
			Summary: "Move a member to another set", Parse: func(r *Request) string {
				if text := r.CheckKey(r.Args[2]); text != "" {
					return text
				}
				return KeyAnd(statemachine.OpSMove)(r)
			}},
		{Name: "sismember", Arity: 3, Flags: Read | Fast, Keys: KeyAt(1, RO), Group: "set", Since: "1.0.0",
			Cost: "O(log n)", Syntax: "key member", Summary: "Check whether a set has a member",
			Parse: KeyAnd(statemachine.OpSIsMember)},
		{Name: "smismember", Arity: -3, Flags: Read | Fast, Keys: KeyAt(1, RO|Access), Group: "set", Since: "6.2.0",
			Cost: "O(log n) for each member", Syntax: "key member [member ...]",
			Summary: "Check whether a set has each of several members", Parse: func(r *Request) string {
				r.Cmd.Flags = statemachine.FlagEach
				return KeyAnd(statemachine.OpSIsMember)(r)
			}},
		{Name: "scard", Arity: 2, Flags: Read | Fast, Keys: KeyAt(1, RO), Group: "set", Since: "1.0.0", Cost: "O(1)",
			Syntax: "key", Summary: "Count the members", Parse: oneKey(statemachine.OpSCard)},
		{Name: "smembers", Arity: 2, Flags: Read, Keys: KeyAt(1, RO|Access), Group: "set", Since: "1.0.0",
			Cost: "O(n) in all members", Syntax: "key", Summary: "Get all members", Parse: oneKey(statemachine.OpSMembers),
			Reply: replySet, uniform: true},
		{Name: "srandmember", Arity: -2, Flags: Read, Keys: KeyAt(1, RO|Access), Group: "set", Since: "1.0.0",
			Cost: "O(n) in the members returned", Syntax: "key [count]",
			Summary: "Get random members; a negative count allows duplicates", Parse: func(r *Request) string {
				if len(r.Args) > 3 {
					return ErrSyntax
				}
				return parseRandom(statemachine.OpSRandom, "")(r)
			}, Reply: replyRandom, uniform: true},
		{Name: "sscan", Arity: -3, Flags: Read, Keys: KeyAt(1, RO|Access), Group: "set", Since: "2.8.0", Cost: "O(count)",
			Syntax: "key cursor [MATCH pattern] [COUNT count]", Summary: "Iterate over the members",
			Parse: parseElementScan(statemachine.OpSScan, "set"), Reply: replyElementScan(false)},
		{Name: "sinter", Arity: -2, Flags: Read, Keys: KeyRange(1, -1, 1, RO|Access), Group: "set", Since: "1.0.0",
			Cost: "O(n·m): n members of the smallest of m sets", Syntax: "key [key ...]",
			Summary: "Get the intersection of sets", Parse: allKeys(statemachine.OpSInter), Reply: replySet, uniform: true},
		{Name: "sintercard", Arity: -3, Flags: Read, Keys: keysCounted(1, RO|Access), Group: "set", Since: "7.0.0",
			Cost: "O(n·m): n members of the smallest of m sets", Syntax: "numkeys key [key ...] [LIMIT limit]",
			Summary: "Count the intersection of sets, up to a limit", Parse: parseInterCard},
		{Name: "sunion", Arity: -2, Flags: Read, Keys: KeyRange(1, -1, 1, RO|Access), Group: "set", Since: "1.0.0",
			Cost: "O(n) in the members of all sets", Syntax: "key [key ...]", Summary: "Get the union of sets",
			Parse: allKeys(statemachine.OpSUnion), Reply: replySet, uniform: true},
		{Name: "sdiff", Arity: -2, Flags: Read, Keys: KeyRange(1, -1, 1, RO|Access), Group: "set", Since: "1.0.0",
			Cost: "O(n) in the members of all sets", Syntax: "key [key ...]",
			Summary: "Get the difference between the first set and the others", Parse: allKeys(statemachine.OpSDiff),
			Reply: replySet, uniform: true},
		{Name: "sinterstore", Arity: -3, Flags: Write | DenyOOM,
			Keys: KeyAt(1, OW|Update).And(KeyRange(2, -1, 1, RO|Access)), Group: "set", Since: "1.0.0",
			Cost: "O(n·m): n members of the smallest of m sets", Syntax: "destination key [key ...]",
			Summary: "Store the intersection of sets; returns its size", Parse: allKeys(statemachine.OpSInterStore)},
		{Name: "sunionstore", Arity: -3, Flags: Write | DenyOOM,
			Keys: KeyAt(1, OW|Update).And(KeyRange(2, -1, 1, RO|Access)), Group: "set", Since: "1.0.0",
			Cost: "O(n) in the members of all sets", Syntax: "destination key [key ...]",
			Summary: "Store the union of sets; returns its size", Parse: allKeys(statemachine.OpSUnionStore)},
		{Name: "sdiffstore", Arity: -3, Flags: Write | DenyOOM,
			Keys: KeyAt(1, OW|Update).And(KeyRange(2, -1, 1, RO|Access)), Group: "set", Since: "1.0.0",
			Cost: "O(n) in the members of all sets", Syntax: "destination key [key ...]",
			Summary: "Store the difference of sets; returns its size", Parse: allKeys(statemachine.OpSDiffStore)},
	}
}

func replySet(_ *Env, w *wire.Writer, res statemachine.Result, _ uint64) {
	w.Set(len(res.Array))
	for _, e := range res.Array {
		w.Bulk(e.Bytes)
	}
}

func parseSPop(r *Request) string {
	if len(r.Args) == 3 {
		if n, ok := wire.ParseInt(r.Args[2]); !ok || n < 0 {
			return "ERR value is out of range, must be positive"
		}
	}
	if len(r.Args) > 3 {
		return ErrSyntax
	}
	return parseRandom(statemachine.OpSPop, "")(r)
}

func replyPopped(env *Env, w *wire.Writer, res statemachine.Result, aux uint64) {
	if aux == randomOne {
		replyRandom(env, w, res, aux)
	} else {
		replySet(env, w, res, aux)
	}
}

func parseInterCard(r *Request) string {
	n, ok := wire.ParseInt(r.Args[1])
	switch {
	case !ok || n < 1:
		return "ERR numkeys should be greater than 0"
	case n > int64(len(r.Args)-2):
		return "ERR Number of keys can't be greater than number of args"
	}
	options := r.Args[2+n:]
	for i := 0; i < len(options); i += 2 {
		if !Is(options[i], "limit") || i+1 == len(options) {
			return ErrSyntax
		}
		limit, ok := wire.ParseInt(options[i+1])
		if !ok || limit < 0 {
			return "ERR LIMIT can't be negative"
		}
		r.Cmd.Num = limit
	}
	r.Cmd.Flags = statemachine.FlagCount
	r.Args = r.Args[1 : 2+n]
	return allKeys(statemachine.OpSInter)(r)
}
