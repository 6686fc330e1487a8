package command

import (
	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/statemachine"
)

func init() { register(zsetCommands) }

// zsetCommands work on sorted sets.
func zsetCommands() []Spec {
	const group = "sorted-set"
	const logN, span = "O(log n)", "O(log n + m) with m members in the range"
	return []Spec{
		{Name: "zadd", Arity: -4, Flags: Write | DenyOOM | Fast, Keys: KeyAt(1, RW|Update), Group: group, Since: "1.2.0",
			Cost: "O(log n) for each member", Syntax: "key [NX | XX] [GT | LT] [CH] [INCR] score member [score member ...]",
			Summary: "Add members, or change their scores; returns how many are new", Parse: parseZAdd, Reply: replyScore},
		{Name: "zincrby", Arity: 4, Flags: Write | DenyOOM | Fast, Keys: KeyAt(1, RW|Access|Update), Group: group,
			Since: "1.2.0", Cost: logN, Syntax: "key increment member", Summary: "Increment the score of a member",
			Reply: replyScore, Parse: func(r *Request) string {
				r.Cmd.Flags = statemachine.FlagIncr
				return r.scores(2)
			}},
		{Name: "zrem", Arity: -3, Flags: Write | Fast, Keys: KeyAt(1, RW|Delete), Group: group, Since: "1.2.0",
			Cost: "O(log n) for each member", Syntax: "key member [member ...]",
			Summary: "Remove members; returns how many existed", Parse: KeyAnd(statemachine.OpZRem)},
		{Name: "zscore", Arity: 3, Flags: Read | Fast, Keys: KeyAt(1, RO|Access), Group: group, Since: "1.2.0", Cost: logN,
			Syntax: "key member", Summary: "Get the score of a member", Parse: KeyAnd(statemachine.OpZScore),
			Reply: replyScore},
		{Name: "zmscore", Arity: -3, Flags: Read | Fast, Keys: KeyAt(1, RO|Access), Group: group, Since: "6.2.0",
			Cost: "O(log n) for each member", Syntax: "key member [member ...]", Summary: "Get the scores of members",
			Parse: KeyAnd(statemachine.OpZMScore), Reply: replyScore},
		{Name: "zcard", Arity: 2, Flags: Read | Fast, Keys: KeyAt(1, RO), Group: group, Since: "1.2.0", Cost: "O(1)",
			Syntax: "key", Summary: "Count the members", Parse: oneKey(statemachine.OpZCard)},
		{Name: "zrank", Arity: -3, Flags: Read | Fast, Keys: KeyAt(1, RO|Access), Group: group, Since: "2.0.0", Cost: logN,
			Syntax: "key member [WITHSCORE]", Summary: "Get the rank of a member, lowest score first", Parse: parseZRank(0),
			Reply: replyRank},
		{Name: "zrevrank", Arity: -3, Flags: Read | Fast, Keys: KeyAt(1, RO|Access), Group: group, Since: "2.0.0",
			Cost: logN, Syntax: "key member [WITHSCORE]", Summary: "Get the rank of a member, highest score first",
			Parse: parseZRank(statemachine.FlagRev), Reply: replyRank},

		{Name: "zrange", Arity: -4, Flags: Read, Keys: KeyAt(1, RO|Access), Group: group, Since: "1.2.0", Cost: span,
			Syntax:  "key start stop [BYSCORE | BYLEX] [REV] [LIMIT offset count] [WITHSCORES]",
			Summary: "Get members by rank, score or lexicographic range", Parse: parseZRange(0, true), Reply: replyMembers,
			uniform: true},
		{Name: "zrevrange", Arity: -4, Flags: Read, Keys: KeyAt(1, RO|Access), Group: group, Since: "1.2.0", Cost: span,
			Syntax: "key start stop [WITHSCORES]", Summary: "Get members by rank, highest score first",
			Parse: parseZRange(statemachine.FlagRev, false), Reply: replyMembers, uniform: true},
		{Name: "zrangebyscore", Arity: -4, Flags: Read, Keys: KeyAt(1, RO|Access), Group: group, Since: "1.0.5",
			Cost: span, Syntax: "key min max [WITHSCORES] [LIMIT offset count]", Summary: "Get members by score",
			Parse: parseZRange(statemachine.FlagByScore, false), Reply: replyMembers, uniform: true},
		{Name: "zrevrangebyscore", Arity: -4, Flags: Read, Keys: KeyAt(1, RO|Access), Group: group, Since: "2.2.0",
			Cost: span, Syntax: "key max min [WITHSCORES] [LIMIT offset count]",
			Summary: "Get members by score, from the highest down",
			Parse:   parseZRange(statemachine.FlagByScore|statemachine.FlagRev, false), Reply: replyMembers, uniform: true},
		{Name: "zrangebylex", Arity: -4, Flags: Read, Keys: KeyAt(1, RO|Access), Group: group, Since: "2.8.9", Cost: span,
			Syntax:  "key min max [LIMIT offset count]",
			Summary: "Get members in a lexicographic range; scores must be equal",
			Parse:   parseZRange(statemachine.FlagByLex, false), Reply: replyMembers, uniform: true},
		{Name: "zrevrangebylex", Arity: -4, Flags: Read, Keys: KeyAt(1, RO|Access), Group: group, Since: "2.8.9",
			Cost: span, Syntax: "key max min [LIMIT offset count]", Summary: "ZRANGEBYLEX in reverse order",
			Parse: parseZRange(statemachine.FlagByLex|statemachine.FlagRev, false), Reply: replyMembers, uniform: true},
		{Name: "zcount", Arity: 4, Flags: Read | Fast, Keys: KeyAt(1, RO|Access), Group: group, Since: "2.0.0", Cost: logN,
			Syntax: "key min max", Summary: "Count the members with scores in a range",
			Parse: parseZSpan(statemachine.OpZCount, statemachine.FlagByScore)},
		{Name: "zlexcount", Arity: 4, Flags: Read | Fast, Keys: KeyAt(1, RO|Access), Group: group, Since: "2.8.9",
			Cost: logN, Syntax: "key min max", Summary: "Count the members in a lexicographic range; scores must be equal",
			Parse: parseZSpan(statemachine.OpZCount, statemachine.FlagByLex)},
		{Name: "zremrangebyrank", Arity: 4, Flags: Write, Keys: KeyAt(1, RW|Delete), Group: group, Since: "2.0.0",
			Cost: "O(m log n) with m members in the range", Syntax: "key start stop", Summary: "Remove members by rank",
			Parse: parseZSpan(statemachine.OpZRemRange, 0)},
		{Name: "zremrangebyscore", Arity: 4, Flags: Write, Keys: KeyAt(1, RW|Delete), Group: group, Since: "1.2.0",
			Cost: "O(m log n) with m members in the range", Syntax: "key min max", Summary: "Remove members by score",
			Parse: parseZSpan(statemachine.OpZRemRange, statemachine.FlagByScore)},
		{Name: "zremrangebylex", Arity: 4, Flags: Write, Keys: KeyAt(1, RW|Delete), Group: group, Since: "2.8.9",
			Cost: "O(m log n) with m members in the range", Syntax: "key min max",
			Summary: "Remove the members in a lexicographic range; scores must be equal",
			Parse:   parseZSpan(statemachine.OpZRemRange, statemachine.FlagByLex)},

		{Name: "zpopmin", Arity: -2, Flags: Write | Fast, Keys: KeyAt(1, RW|Access|Delete), Group: group, Since: "5.0.0",
			Cost: "O(log n) for each member", Syntax: "key [count]",
			Summary: "Remove the members with the lowest scores, and get them", Parse: parseZPop(0), Reply: replyZPop,
			paged: pageAfterFirst},
		{Name: "zpopmax", Arity: -2, Flags: Write | Fast, Keys: KeyAt(1, RW|Access|Delete), Group: group, Since: "5.0.0",
			Cost: "O(log n) for each member", Syntax: "key [count]",
			Summary: "Remove the members with the highest scores, and get them", Parse: parseZPop(statemachine.FlagRev),
			Reply: replyZPop, paged: pageAfterFirst},
		{Name: "zmpop", Arity: -4, Flags: Write, Keys: keysCounted(1, RW|Access|Delete), Group: group, Since: "7.0.0",
			Cost: "O(log n) for each member", Syntax: "numkeys key [key ...] <MIN | MAX> [COUNT count]",
			Summary: "Pop members from the first non-empty sorted set", Parse: parseZMPop, Reply: replyZMPop,
			paged: pageZMPop},
	}
}

const errScore = "ERR value is not a valid float"

// scores builds an OpZAdd from the score-member pairs that start at argument from.
func (r *Request) scores(from int) string {
	r.Cmd.Op = statemachine.OpZAdd
	r.Cmd.Args = append(r.Cmd.Args, r.Args[1])
	buf := make([]byte, 0, 4*len(r.Args[from:]))
	for i := from; i < len(r.Args); i += 2 {
		begin, ok := len(buf), false
		if buf, ok = statemachine.AppendScore(buf, r.Args[i]); !ok {
			return errScore
		}
		r.Cmd.Args = append(r.Cmd.Args, buf[begin:len(buf):len(buf)], r.Args[i+1])
	}
	return r.CheckKey(r.Args[1])
}

// addOptions are the options of ZADD. GEOADD has the first three.
var addOptions = []struct {
	word string
	flag statemachine.Flags
}{
	{"nx", statemachine.FlagNX}, {"xx", statemachine.FlagXX}, {"ch", statemachine.FlagUpdated},
	{"gt", statemachine.FlagGT}, {"lt", statemachine.FlagLT}, {"incr", statemachine.FlagIncr},
}

// addFlags reads the first n of addOptions, and returns where the members begin.
func (r *Request) addFlags(n int) (f statemachine.Flags, at int) {
options:
	for at = 2; at < len(r.Args); at++ {
		for _, o := range addOptions[:n] {
			if Is(r.Args[at], o.word) {
				f |= o.flag
				continue options
			}
		}
		break
	}
	return f, at
}

func parseZAdd(r *Request) string {
	const nx, xx, gt, lt = statemachine.FlagNX, statemachine.FlagXX, statemachine.FlagGT, statemachine.FlagLT
	f, at := r.addFlags(len(addOptions))
	switch n := len(r.Args) - at; {
	case n%2 != 0 || n == 0:
		return ErrSyntax
	case f&nx != 0 && f&xx != 0:
		return "ERR XX and NX options at the same time are not compatible"
	case f&gt != 0 && f&nx != 0, f&lt != 0 && f&nx != 0, f&gt != 0 && f&lt != 0:
		return "ERR GT, LT, and/or NX options at the same time are not compatible"
	case f&statemachine.FlagIncr != 0 && n > 2:
		return "ERR INCR option supports a single increment-element pair"
	}
	r.Cmd.Flags = f
	return r.scores(at)
}

// span adds the bounds of a range to the command, whose flags say whether they are scores, members or ranks.
func (r *Request) span(low, high []byte) string {
	switch f := r.Cmd.Flags; {
	case f&statemachine.FlagByScore != 0:
		buf, ok := statemachine.AppendBound(make([]byte, 0, 18), low)
		middle, ok2 := len(buf), false
		if ok {
			buf, ok2 = statemachine.AppendBound(buf, high)
		}
		if !ok2 {
			return "ERR min or max is not a float"
		}
		r.Cmd.Args = append(r.Cmd.Args, buf[:middle:middle], buf[middle:])
	case f&statemachine.FlagByLex != 0:
		if !statemachine.SoundEdge(low) || !statemachine.SoundEdge(high) {
			return "ERR min or max not valid string range item"
		}
		r.Cmd.Args = append(r.Cmd.Args, low, high)
	default:
		first, ok := wire.ParseInt(low)
		last, ok2 := wire.ParseInt(high)
		if !ok || !ok2 {
			return ErrInteger
		}
		r.Cmd.Num, r.Cmd.Seq = first, uint64(last)
	}
	return ""
}

// parseZSpan reads a range without options.
func parseZSpan(op statemachine.Op, by statemachine.Flags) Parser {
	return func(r *Request) string {
		all := int64(-1)
		r.Cmd.Flags, r.Cmd.Seq = by, uint64(all)
		r.Cmd.Args = append(r.Cmd.Args, r.Args[1])
		if text := r.span(r.Args[2], r.Args[3]); text != "" {
			return text
		}
		r.Cmd.Op = op
		return r.CheckKey(r.Args[1])
	}
}

// parseZRange parses key, range and options. fixed holds the flags that the command's name implies.
// With options, BYSCORE, BYLEX and REV are accepted.
func parseZRange(fixed statemachine.Flags, options bool) Parser {
	return func(r *Request) string {
		r.Cmd.Op = statemachine.OpZRange
		r.Cmd.Args = append(r.Cmd.Args, r.Args[1])
		if text := r.zrange(r.Args[2:], fixed, options, true); text != "" {
			return text
		}
		return r.CheckKey(r.Args[1])
	}
}

func (r *Request) zrange(args [][]byte, f statemachine.Flags, options, scores bool) string {
	const by = statemachine.FlagByScore | statemachine.FlagByLex
	offset, count, ok := int64(0), int64(-1), false
	typed := !options
	for i := 2; i < len(args); i++ {
		switch arg := args[i]; {
		case scores && Is(arg, "withscores"):
			f |= statemachine.FlagValues
		case Is(arg, "limit") && i+2 < len(args):
			if offset, ok = wire.ParseInt(args[i+1]); !ok {
				return ErrInteger
			}
			if count, ok = wire.ParseInt(args[i+2]); !ok {
				return ErrInteger
			}
			i += 2
		case options && f&statemachine.FlagRev == 0 && Is(arg, "rev"):
			f |= statemachine.FlagRev
		case !typed && Is(arg, "bylex"):
			f |= statemachine.FlagByLex
			typed = true
		case !typed && Is(arg, "byscore"):
			f |= statemachine.FlagByScore
			typed = true
		default:
			return ErrSyntax
		}
	}
	switch {
	case count != -1 && f&by == 0:
		return "ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX"
	case f&statemachine.FlagValues != 0 && f&statemachine.FlagByLex != 0:
		return "ERR syntax error, WITHSCORES not supported in combination with BYLEX"
	}
	low, high := args[0], args[1]
	if f&statemachine.FlagRev != 0 && f&by != 0 {
		low, high = high, low
	}
	if f&statemachine.FlagValues != 0 {
		r.Aux = 1
	}
	r.Cmd.Flags, r.Cmd.Num, r.Cmd.Seq = f, offset, uint64(count)
	return r.span(low, high)
}

// The values of Request.Aux after parseZPop.
const (
	popOne  = 0 // without a count
	popMany = 1
)

func parseZPop(side statemachine.Flags) Parser {
	return func(r *Request) string {
		r.Cmd.Flags, r.Cmd.Num, r.Aux = side, 1, popOne
		switch {
		case len(r.Args) > 3:
			return ErrSyntax
		case len(r.Args) == 3:
			n, ok := wire.ParseInt(r.Args[2])
			if !ok || n < 0 {
				return "ERR value is out of range, must be positive"
			}
			r.Cmd.Num, r.Aux = n, popMany
		}
		return oneKey(statemachine.OpZPop)(r)
	}
}

func parseZMPop(r *Request) string {
	n, ok := wire.ParseInt(r.Args[1])
	if !ok || n < 1 {
		return "ERR numkeys should be greater than 0"
	}
	if n > int64(len(r.Args)-3) {
		return ErrSyntax
	}
	keys, rest := r.Args[2:2+n], r.Args[2+n:]
	switch r.Cmd.Num = 1; {
	case Is(rest[0], "min"):
	case Is(rest[0], "max"):
		r.Cmd.Flags = statemachine.FlagRev
	default:
		return ErrSyntax
	}
	if len(rest) > 1 {
		if len(rest) < 3 || !Is(rest[1], "count") {
			return ErrSyntax
		}
		if r.Cmd.Num, ok = wire.ParseInt(rest[2]); !ok || r.Cmd.Num < 1 {
			return "ERR count should be greater than 0"
		}
		if len(rest) > 3 {
			return ErrSyntax
		}
	}
	r.Cmd.Op = statemachine.OpZPop
	for _, key := range keys {
		if text := r.CheckKey(key); text != "" {
			return text
		}
		r.Cmd.Args = append(r.Cmd.Args, key)
	}
	return ""
}

// replyScore writes scores, also inside an array, as doubles. Integers stay as they are.
func replyScore(_ *Env, w *wire.Writer, res statemachine.Result, _ uint64) {
	switch res.Kind {
	case statemachine.ResultBytes:
		w.Double(statemachine.Score(res.Bytes))
	case statemachine.ResultArray:
		w.Array(len(res.Array))
		for _, e := range res.Array {
			replyScore(nil, w, e, 0)
		}
	default:
		WriteResult(w, res)
	}
}

// writePairs writes members with their scores, each pair in its own array if nested is set.
func writePairs(w *wire.Writer, list []statemachine.Result, nested bool) {
	if nested {
		w.Array(len(list) / 2)
	} else {
		w.Array(len(list))
	}
	for i := 0; i+1 < len(list); i += 2 {
		if nested {
			w.Array(2)
		}
		w.Bulk(list[i].Bytes)
		w.Double(statemachine.Score(list[i+1].Bytes))
	}
}

// replyMembers writes members, with their scores if the request had WITHSCORES.
func replyMembers(_ *Env, w *wire.Writer, res statemachine.Result, aux uint64) {
	if aux == 0 {
		WriteResult(w, res)
		return
	}
	writePairs(w, res.Array, w.Proto > 2)
}

func replyZPop(_ *Env, w *wire.Writer, res statemachine.Result, aux uint64) {
	if res.Kind == statemachine.ResultNil {
		w.Array(0)
		return
	}
	writePairs(w, res.Array[1:], w.Proto > 2 && aux == popMany)
}

func replyZMPop(_ *Env, w *wire.Writer, res statemachine.Result, _ uint64) {
	if res.Kind == statemachine.ResultNil {
		w.NullArray()
		return
	}
	w.Array(2)
	w.Bulk(res.Array[0].Bytes)
	writePairs(w, res.Array[1:], true)
}

// parseZRank sets aux to 1 for WITHSCORE.
func parseZRank(order statemachine.Flags) Parser {
	return func(r *Request) string {
		r.Cmd.Flags = order
		if len(r.Args) > 3 {
			if len(r.Args) > 4 || !Is(r.Args[3], "withscore") {
				return ErrSyntax
			}
			r.Cmd.Flags, r.Aux, r.Args = order|statemachine.FlagValues, 1, r.Args[:3]
		}
		return KeyAnd(statemachine.OpZRank)(r)
	}
}

func replyRank(env *Env, w *wire.Writer, res statemachine.Result, aux uint64) {
	if res.Kind == statemachine.ResultNil && aux == 1 {
		w.NullArray()
		return
	}
	replyScore(env, w, res, aux)
}
