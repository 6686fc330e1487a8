package command

import (
	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/statemachine"
)

func init() { register(zcombineCommands) }

// zcombineCommands combine, sample and scan sorted sets.
func zcombineCommands() []Spec {
	const group = "sorted-set"
	const union, inter, diff = "O(n + m log m): n members in all, m in the result", "O(n·k·log n + m log m): n members of the smallest of k, m in the result", "O(n·k·log n + m log m): n members of the first of k, m in the result"
	const options = " [WEIGHTS weight [weight ...]] [AGGREGATE <SUM | MIN | MAX>]"
	return []Spec{
		{Name: "zrangestore", Arity: -5, Flags: Write | DenyOOM, Keys: KeyAt(1, OW|Update).And(KeyAt(2, RO|Access)),
			Group: group, Since: "6.2.0", Cost: "O(log n + m log m) with m members in the range",
			Syntax: "dst src min max [BYSCORE | BYLEX] [REV] [LIMIT offset count]", Summary: "Store a range of a sorted set",
			Parse: parseZRangeStore},
		{Name: "zunion", Arity: -3, Flags: Read, Keys: keysCounted(1, RO|Access), Group: group, Since: "6.2.0",
			Cost: union, Syntax: "numkeys key [key ...]" + options + " [WITHSCORES]",
			Summary: "Get the union of sorted sets", Parse: parseZCombine(0, false), Reply: replyMembers, uniform: true},
		{Name: "zinter", Arity: -3, Flags: Read, Keys: keysCounted(1, RO|Access), Group: group, Since: "6.2.0",
			Cost: inter, Syntax: "numkeys key [key ...]" + options + " [WITHSCORES]",
			Summary: "Get the intersection of sorted sets", Parse: parseZCombine(statemachine.FlagInter, false),
			Reply: replyMembers, uniform: true},
		{Name: "zdiff", Arity: -3, Flags: Read, Keys: keysCounted(1, RO|Access), Group: group, Since: "6.2.0", Cost: diff,
			Syntax:  "numkeys key [key ...] [WITHSCORES]",
			Summary: "Get the difference between the first sorted set and the others",
			Parse:   parseZCombine(statemachine.FlagDiff, false), Reply: replyMembers, uniform: true},
		{Name: "zintercard", Arity: -3, Flags: Read, Keys: keysCounted(1, RO|Access), Group: group, Since: "7.0.0",
			Cost: "O(n·k·log n): n members of the smallest of k", Syntax: "numkeys key [key ...] [LIMIT limit]",
			Summary: "Count the intersection of sorted sets",
			Parse:   parseZCombine(statemachine.FlagInter|statemachine.FlagTally, false)},
		{Name: "zunionstore", Arity: -4, Flags: Write | DenyOOM, Keys: KeyAt(1, OW|Update).And(keysCounted(2, RO|Access)),
			Group: group, Since: "2.0.0", Cost: union, Syntax: "destination numkeys key [key ...]" + options,
			Summary: "Store the union of sorted sets", Parse: parseZCombine(0, true)},
		{Name: "zinterstore", Arity: -4, Flags: Write | DenyOOM, Keys: KeyAt(1, OW|Update).And(keysCounted(2, RO|Access)),
			Group: group, Since: "2.0.0", Cost: inter, Syntax: "destination numkeys key [key ...]" + options,
			Summary: "Store the intersection of sorted sets", Parse: parseZCombine(statemachine.FlagInter, true)},
		{Name: "zdiffstore", Arity: -4, Flags: Write | DenyOOM, Keys: KeyAt(1, OW|Update).And(keysCounted(2, RO|Access)),
			Group: group, Since: "6.2.0", Cost: diff, Syntax: "destination numkeys key [key ...]",
			Summary: "Store the difference of sorted sets", Parse: parseZCombine(statemachine.FlagDiff, true)},

		{Name: "zrandmember", Arity: -2, Flags: Read, Keys: KeyAt(1, RO|Access), Group: group, Since: "6.2.0",
			Cost: "O(n) in the members returned", Syntax: "key [count [WITHSCORES]]",
			Summary: "Get random members; a negative count allows duplicates",
			Parse:   parseRandom(statemachine.OpZRandom, "withscores"), Reply: replyZRandom, uniform: true},
		{Name: "zscan", Arity: -3, Flags: Read, Keys: KeyAt(1, RO|Access), Group: group, Since: "2.8.0", Cost: "O(count)",
			Syntax: "key cursor [MATCH pattern] [COUNT count]", Summary: "Iterate over the members with their scores",
			Parse: parseElementScan(statemachine.OpZScan, "zset"), Reply: replyElementScan(true)},
	}
}

func parseZRangeStore(r *Request) string {
	r.Cmd.Op = statemachine.OpZRangeStore
	r.Cmd.Args = append(r.Cmd.Args, r.Args[1], r.Args[2])
	if text := r.zrange(r.Args[3:], 0, true, false); text != "" {
		return text
	}
	if text := r.CheckKey(r.Args[1]); text != "" {
		return text
	}
	return r.CheckKey(r.Args[2])
}

// parseZCombine parses [destination] numkeys key [key ...] and options.
func parseZCombine(how statemachine.Flags, store bool) Parser {
	return func(r *Request) string {
		name, args := string(Lower(nil, r.Args[0])), r.Args[1:]
		r.Cmd.Op, r.Cmd.Flags = statemachine.OpZCombine, how
		if store {
			r.Cmd.Op = statemachine.OpZCombineStore
			r.Cmd.Args = append(r.Cmd.Args, args[0])
			args = args[1:]
		}
		n, ok := wire.ParseInt(args[0])
		switch {
		case !ok:
			return ErrInteger
		case n < 1:
			return "ERR at least 1 input key is needed for '" + name + "' command"
		case n > int64(len(args)-1):
			return ErrSyntax
		}
		r.Cmd.Num = n
		r.Cmd.Args = append(r.Cmd.Args, args[1:1+n]...)
		for _, key := range r.Cmd.Args {
			if text := r.CheckKey(key); text != "" {
				return text
			}
		}
		if text := r.combination(args[1+n:], int(n), store); text != "" {
			// Redis checks the types of the keys before the options.
			keys := r.Cmd.Args
			if store {
				keys = keys[1:]
			}
			r.Cmd = statemachine.Command{Op: statemachine.OpZCombine, Flags: statemachine.FlagTally | statemachine.FlagDiff, Num: n, Args: keys[:n]}
			r.Spec = &Spec{Reply: func(_ *Env, w *wire.Writer, _ statemachine.Result, _ uint64) { w.Error(text) }}
		}
		return ""
	}
}

// combination reads the options of a combination of n keys.
func (r *Request) combination(args [][]byte, n int, store bool) string {
	tally := r.Cmd.Flags&statemachine.FlagTally != 0
	weighs := !tally && r.Cmd.Flags&statemachine.FlagDiff == 0
	var weights []byte
	for len(args) > 0 {
		switch {
		case weighs && len(args) > n && Is(args[0], "weights"):
			weights = make([]byte, 0, 8*n)
			for _, b := range args[1 : 1+n] {
				var ok bool
				if weights, ok = statemachine.AppendScore(weights, b); !ok {
					return "ERR weight value is not a float"
				}
			}
			args = args[1+n:]
		case weighs && len(args) > 1 && Is(args[0], "aggregate"):
			r.Cmd.Flags &^= statemachine.FlagLeast | statemachine.FlagMost
			switch {
			case Is(args[1], "sum"):
			case Is(args[1], "min"):
				r.Cmd.Flags |= statemachine.FlagLeast
			case Is(args[1], "max"):
				r.Cmd.Flags |= statemachine.FlagMost
			default:
				return ErrSyntax
			}
			args = args[2:]
		case !store && !tally && Is(args[0], "withscores"):
			r.Cmd.Flags |= statemachine.FlagValues
			r.Aux = 1
			args = args[1:]
		case tally && len(args) > 1 && Is(args[0], "limit"):
			limit, ok := wire.ParseInt(args[1])
			if !ok || limit < 0 {
				return "ERR LIMIT can't be negative"
			}
			r.Cmd.Seq = uint64(limit)
			args = args[2:]
		default:
			return ErrSyntax
		}
	}
	if weights != nil {
		r.Cmd.Args = append(r.Cmd.Args, weights)
	}
	return ""
}

func replyZRandom(env *Env, w *wire.Writer, res statemachine.Result, aux uint64) {
	if aux == randomPairs {
		writePairs(w, res.Array, w.Proto > 2)
		return
	}
	replyRandom(env, w, res, aux)
}
