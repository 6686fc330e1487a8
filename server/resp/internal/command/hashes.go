package command

import (
	"math"
	"math/rand/v2"
	"strconv"

	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/statemachine"
)

func init() { register(hashCommands) }

// hashCommands work on hashes.
func hashCommands() []Spec {
	return []Spec{
		{Name: "hset", Arity: -4, Flags: Write | DenyOOM | Fast, Keys: KeyAt(1, RW|Update), Group: "hash", Since: "2.0.0",
			Cost: "O(log n) for each field", Syntax: "key field value [field value ...]",
			Summary: "Set fields; returns how many are new", Parse: parseHSet},
		{Name: "hmset", Arity: -4, Flags: Write | DenyOOM | Fast, Keys: KeyAt(1, RW|Update), Group: "hash", Since: "2.0.0",
			Cost: "O(log n) for each field", Syntax: "key field value [field value ...]", Summary: "Set fields",
			Parse: parseHSet, Reply: replyOK},
		{Name: "hsetnx", Arity: 4, Flags: Write | DenyOOM | Fast, Keys: KeyAt(1, RW|Insert), Group: "hash", Since: "2.0.0",
			Cost: "O(log n)", Syntax: "key field value", Summary: "Set a field if it does not exist",
			Parse: func(r *Request) string {
				r.Cmd.Flags = statemachine.FlagNX
				return parseHSet(r)
			}},
		{Name: "hdel", Arity: -3, Flags: Write | Fast, Keys: KeyAt(1, RW|Delete), Group: "hash", Since: "2.0.0",
			Cost: "O(log n) for each field", Syntax: "key field [field ...]",
			Summary: "Delete fields; returns how many existed", Parse: KeyAnd(statemachine.OpHDel)},
		{Name: "hincrby", Arity: 4, Flags: Write | DenyOOM | Fast, Keys: KeyAt(1, RW|Access|Update), Group: "hash",
			Since: "2.0.0", Cost: "O(log n)", Syntax: "key field increment", Summary: "Increment the integer in a field",
			Parse: func(r *Request) string {
				n, ok := wire.ParseInt(r.Args[3])
				if !ok {
					return ErrInteger
				}
				r.Cmd.Num = n
				r.Args = r.Args[:3]
				return KeyAnd(statemachine.OpHIncrBy)(r)
			}},
		{Name: "hincrbyfloat", Arity: 4, Flags: Write | DenyOOM | Fast, Keys: KeyAt(1, RW|Access|Update), Group: "hash",
			Since: "2.6.0", Cost: "O(log n)", Syntax: "key field increment", Summary: "Increment the float in a field",
			Parse: func(r *Request) string {
				if text := statemachine.FloatFault(r.Args[3]); text != "" {
					return text // before the key is looked at, as in Redis
				}
				return KeyAnd(statemachine.OpHIncrByFloat)(r)
			}},
		{Name: "hget", Arity: 3, Flags: Read | Fast, Keys: KeyAt(1, RO|Access), Group: "hash", Since: "2.0.0",
			Cost: "O(log n)", Syntax: "key field", Summary: "Get the value of a field", Parse: KeyAnd(statemachine.OpHGet)},
		{Name: "hmget", Arity: -3, Flags: Read | Fast, Keys: KeyAt(1, RO|Access), Group: "hash", Since: "2.0.0",
			Cost: "O(log n) for each field", Syntax: "key field [field ...]", Summary: "Get the values of fields",
			Parse: KeyAnd(statemachine.OpHMGet)},
		{Name: "hgetall", Arity: 2, Flags: Read, Keys: KeyAt(1, RO|Access), Group: "hash", Since: "2.0.0",
			Cost: "O(n) in all fields", Syntax: "key", Summary: "Get all fields with their values",
			Parse: parseHAll(statemachine.FlagNames | statemachine.FlagValues), Reply: replyMap, uniform: true},
		{Name: "hkeys", Arity: 2, Flags: Read, Keys: KeyAt(1, RO|Access), Group: "hash", Since: "2.0.0",
			Cost: "O(n) in all fields", Syntax: "key", Summary: "Get all fields", Parse: parseHAll(statemachine.FlagNames)},
		{Name: "hvals", Arity: 2, Flags: Read, Keys: KeyAt(1, RO|Access), Group: "hash", Since: "2.0.0",
			Cost: "O(n) in all fields", Syntax: "key", Summary: "Get the values of all fields",
			Parse: parseHAll(statemachine.FlagValues)},
		{Name: "hlen", Arity: 2, Flags: Read | Fast, Keys: KeyAt(1, RO), Group: "hash", Since: "2.0.0", Cost: "O(1)",
			Syntax: "key", Summary: "Count the fields", Parse: oneKey(statemachine.OpHLen)},
		{Name: "hexists", Arity: 3, Flags: Read | Fast, Keys: KeyAt(1, RO), Group: "hash", Since: "2.0.0",
			Cost: "O(log n)", Syntax: "key field", Summary: "Check whether a field exists",
			Parse: KeyAnd(statemachine.OpHExists)},
		{Name: "hstrlen", Arity: 3, Flags: Read | Fast, Keys: KeyAt(1, RO), Group: "hash", Since: "3.2.0",
			Cost: "O(log n)", Syntax: "key field", Summary: "Get the length of the value of a field",
			Parse: KeyAnd(statemachine.OpHStrlen)},
		{Name: "hrandfield", Arity: -2, Flags: Read, Keys: KeyAt(1, RO|Access), Group: "hash", Since: "6.2.0",
			Cost: "O(n) in the fields returned", Syntax: "key [count [WITHVALUES]]",
			Summary: "Get random fields; a negative count allows duplicates",
			Parse:   parseRandom(statemachine.OpHRandom, "withvalues"), Reply: replyRandom, uniform: true},
		{Name: "hscan", Arity: -3, Flags: Read, Keys: KeyAt(1, RO|Access), Group: "hash", Since: "2.8.0", Cost: "O(count)",
			Syntax: "key cursor [MATCH pattern] [COUNT count] [NOVALUES]", Summary: "Iterate over the fields",
			Parse: parseElementScan(statemachine.OpHScan, "hash"), Reply: replyElementScan(true)},
	}
}

func parseHSet(r *Request) string {
	if len(r.Args)%2 != 0 {
		return "ERR wrong number of arguments for '" + string(Lower(nil, r.Args[0])) + "' command"
	}
	return KeyAnd(statemachine.OpHSet)(r)
}

func parseHAll(what statemachine.Flags) Parser {
	return func(r *Request) string {
		r.Cmd.Flags = what
		return oneKey(statemachine.OpHAll)(r)
	}
}

// replyMap writes field-value pairs as a RESP map.
func replyMap(_ *Env, w *wire.Writer, res statemachine.Result, _ uint64) {
	w.Map(len(res.Array) / 2)
	for _, e := range res.Array {
		w.Bulk(e.Bytes)
	}
}

// The values of Request.Aux after parseRandom.
const (
	randomOne   = 0 // without a count: one element, or nil
	randomMany  = 1
	randomPairs = 2
)

// parseRandom parses key [count [word]]. The word asks for values as well.
func parseRandom(op statemachine.Op, word string) Parser {
	return func(r *Request) string {
		r.Cmd.Num, r.Aux = 1, randomOne
		if len(r.Args) > 2 {
			n, ok := wire.ParseInt(r.Args[2])
			if !ok {
				return ErrInteger
			}
			r.Cmd.Num, r.Aux = n, randomMany
			switch {
			case n == math.MinInt64:
				return "ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807"
			case len(r.Args) > 4 || len(r.Args) == 4 && (word == "" || !Is(r.Args[3], word)):
				return ErrSyntax
			case len(r.Args) == 4:
				if n < -math.MaxInt64/2 || n > math.MaxInt64/2 {
					return "ERR value is out of range"
				}
				r.Cmd.Flags, r.Aux = statemachine.FlagValues, randomPairs
			}
		}
		r.Cmd.Seq = rand.Uint64()
		return oneKey(op)(r)
	}
}

func replyRandom(_ *Env, w *wire.Writer, res statemachine.Result, aux uint64) {
	switch {
	case aux == randomOne && len(res.Array) == 0:
		w.Null()
	case aux == randomOne:
		w.Bulk(res.Array[0].Bytes)
	case aux == randomPairs && w.Proto > 2:
		w.Array(len(res.Array) / 2)
		for i, e := range res.Array {
			if i%2 == 0 {
				w.Array(2)
			}
			w.Bulk(e.Bytes)
		}
	default:
		WriteResult(w, res)
	}
}

const errWrongType = "WRONGTYPE Operation against a key holding the wrong kind of value"

func writeEmptyScan(w *wire.Writer) {
	w.Array(2)
	w.BulkString("0")
	w.Array(0)
}

// parseElementScan parses key cursor [MATCH pattern] [COUNT count]. kind is the key's type as TYPE names it.
func parseElementScan(op statemachine.Op, kind string) Parser {
	return func(r *Request) string {
		fault := func(text string) string { return r.lookFirst(kind, text, writeEmptyScan) }
		cursor, err := strconv.ParseUint(string(r.Args[2]), 10, 64)
		if n, ok := wire.ParseInt(r.Args[2]); ok {
			cursor = uint64(n) // Redis takes negative ones, too
		} else if err != nil {
			return "ERR invalid cursor"
		}
		r.Cmd.Op, r.Cmd.Seq, r.Cmd.Num = op, cursor, 10
		r.Cmd.Args = append(r.Cmd.Args, r.Args[1])
		var pattern []byte
		for i := 3; i < len(r.Args); i += 2 {
			switch {
			case op == statemachine.OpHScan && Is(r.Args[i], "novalues"):
				r.Spec = &Spec{Reply: replyElementScan(false)}
				i-- // it has no argument
			case i+1 >= len(r.Args):
				return fault(ErrSyntax)
			case Is(r.Args[i], "match"):
				pattern = r.Args[i+1]
			case Is(r.Args[i], "count"):
				n, ok := wire.ParseInt(r.Args[i+1])
				if !ok {
					return fault(ErrInteger)
				}
				if n < 1 {
					return fault(ErrSyntax)
				}
				r.Cmd.Num = min(n, MaxScanCount)
			default:
				return fault(ErrSyntax)
			}
		}
		if len(pattern) > 0 && string(pattern) != "*" {
			r.Cmd.Args = append(r.Cmd.Args, pattern)
		}
		if text := CheckPattern(pattern); text != "" {
			return text
		}
		return r.CheckKey(r.Args[1])
	}
}

// replyElementScan writes a page of pairs, or only their first halves unless both is set.
func replyElementScan(both bool) Replier {
	return func(_ *Env, w *wire.Writer, res statemachine.Result, _ uint64) {
		if len(res.Array) == 0 {
			w.Error("ERR node answered a scan without a cursor")
			return
		}
		w.Array(2)
		w.BulkString(strconv.FormatInt(res.Array[0].Int, 10))
		step := 2
		if both {
			step = 1
		}
		w.Array((len(res.Array) - 1) / step)
		for i := 1; i < len(res.Array); i += step {
			w.Bulk(res.Array[i].Bytes)
		}
	}
}
