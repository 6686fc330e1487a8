package command

import (
	"math"
	"strconv"
	"time"

	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/statemachine"
)

func init() { register(blockingCommands) }

// blockingCommands wait until there is data: see Request.Blocks.
func blockingCommands() []Spec {
	const right = statemachine.FlagRight
	return []Spec{
		{Name: "blpop", Arity: -3, Flags: Write | Blocking, Keys: KeyRange(1, -2, 1, RW|Access|Delete),
			Group: "list", Since: "2.0.0", Cost: "O(n) in the keys", Syntax: "key [key ...] timeout",
			Summary: "Pop the head of the first non-empty list, blocking up to timeout seconds (0: forever)",
			Parse:   parseBPop(statemachine.OpLMPop, 0), Reply: replyBPop},
		{Name: "brpop", Arity: -3, Flags: Write | Blocking, Keys: KeyRange(1, -2, 1, RW|Access|Delete),
			Group: "list", Since: "2.0.0", Cost: "O(n) in the keys", Syntax: "key [key ...] timeout",
			Summary: "Like BLPOP, but pops the tail", Parse: parseBPop(statemachine.OpLMPop, right), Reply: replyBPop},
		{Name: "blmpop", Arity: -5, Flags: Write | Blocking, Keys: keysCounted(2, RW|Access|Delete), Group: "list",
			Since: "7.0.0", Cost: "O(n) in the keys and the elements returned",
			Syntax:  "timeout numkeys key [key ...] LEFT | RIGHT [COUNT count]",
			Summary: "Blocking LMPOP; the timeout is in seconds (0: forever)",
			Parse:   timeoutFirst(parseMPop(statemachine.OpLMPop)), Reply: replyPop},
		{Name: "bzpopmin", Arity: -3, Flags: Write | Blocking | Fast,
			Keys: KeyRange(1, -2, 1, RW|Access|Delete), Group: "sorted-set", Since: "5.0.0",
			Cost: "O(n) in the keys, O(log m)", Syntax: "key [key ...] timeout",
			Summary: "Pop the lowest-scored member of the first non-empty sorted set, blocking up to timeout seconds (0: forever)",
			Parse:   parseBPop(statemachine.OpZPop, 0), Reply: replyBZPop},
		{Name: "bzpopmax", Arity: -3, Flags: Write | Blocking | Fast,
			Keys: KeyRange(1, -2, 1, RW|Access|Delete), Group: "sorted-set", Since: "5.0.0",
			Cost: "O(n) in the keys, O(log m)", Syntax: "key [key ...] timeout", Summary: "BZPOPMIN for the highest score",
			Parse: parseBPop(statemachine.OpZPop, statemachine.FlagRev), Reply: replyBZPop},
		{Name: "bzmpop", Arity: -5, Flags: Write | Blocking, Keys: keysCounted(2, RW|Access|Delete), Group: "sorted-set",
			Since: "7.0.0", Cost: "O(n) in the keys, O(log m) for each member",
			Syntax:  "timeout numkeys key [key ...] MIN | MAX [COUNT count]",
			Summary: "Blocking ZMPOP; the timeout is in seconds (0: forever)", Parse: timeoutFirst(parseZMPop),
			Reply: replyZMPop},
		{Name: "blmove", Arity: 6, Flags: Write | DenyOOM | Blocking,
			Keys: KeyAt(1, RW|Access|Delete).And(KeyAt(2, RW|Insert)), Group: "list", Since: "6.2.0", Cost: "O(1)",
			Syntax:  "source destination LEFT | RIGHT LEFT | RIGHT timeout",
			Summary: "Blocking LMOVE; the timeout is in seconds (0: forever)", Parse: timeoutLast(parseListMove)},
		{Name: "brpoplpush", Arity: 4, Flags: Write | DenyOOM | Blocking,
			Keys: KeyAt(1, RW|Access|Delete).And(KeyAt(2, RW|Insert)), Group: "list", Since: "2.2.0", Cost: "O(1)",
			Syntax: "source destination timeout", Summary: "Blocking RPOPLPUSH; the timeout is in seconds (0: forever)",
			Parse: timeoutLast(func(r *Request) string {
				r.Cmd.Flags = right
				return allKeys(statemachine.OpListMove)(r)
			})},
	}
}

// timeoutLast parses a timeout in the last argument, and the others with parse.
func timeoutLast(parse Parser) Parser {
	return func(r *Request) string {
		last := len(r.Args) - 1
		d, text := parseSeconds(r.Args[last])
		if text != "" {
			return text
		}
		r.Blocks, r.Timeout = true, d
		r.Args = r.Args[:last]
		return parse(r)
	}
}

// parseBPop reads key... timeout.
func parseBPop(op statemachine.Op, flags statemachine.Flags) Parser {
	return timeoutLast(func(r *Request) string {
		r.Cmd.Flags, r.Cmd.Num = flags, 1
		return allKeys(op)(r)
	})
}

// timeoutFirst parses a timeout in the first argument, and the others with parse.
func timeoutFirst(parse Parser) Parser {
	return func(r *Request) string {
		d, text := parseSeconds(r.Args[1])
		if text != "" {
			return text
		}
		r.Blocks, r.Timeout = true, d
		r.Args = append([][]byte{r.Args[0]}, r.Args[2:]...)
		return parse(r)
	}
}

// replyBPop writes the key and the popped element as one flat array.
func replyBPop(_ *Env, w *wire.Writer, res statemachine.Result, _ uint64) {
	if len(res.Array) != 2 || len(res.Array[1].Array) == 0 {
		w.NullArray()
		return
	}
	w.Array(1 + len(res.Array[1].Array))
	w.Bulk(res.Array[0].Bytes)
	for _, e := range res.Array[1].Array {
		w.Bulk(e.Bytes)
	}
}

// replyBZPop writes key, member and score as one flat array.
func replyBZPop(_ *Env, w *wire.Writer, res statemachine.Result, _ uint64) {
	if len(res.Array) != 3 {
		w.NullArray()
		return
	}
	w.Array(3)
	w.Bulk(res.Array[0].Bytes)
	w.Bulk(res.Array[1].Bytes)
	w.Double(statemachine.Score(res.Array[2].Bytes))
}

// parseSeconds parses the timeout of a blocking command.
func parseSeconds(b []byte) (d time.Duration, text string) {
	f, err := strconv.ParseFloat(string(b), 64)
	switch {
	case err != nil || math.IsNaN(f) || math.IsInf(f, 0):
		return 0, "ERR timeout is not a float or out of range"
	case f < 0:
		return 0, "ERR timeout is negative"
	case f > math.MaxInt64/1e9:
		return 0, "ERR timeout is out of range"
	}
	return time.Duration(math.Ceil(f*1e3)) * time.Millisecond, ""
}
