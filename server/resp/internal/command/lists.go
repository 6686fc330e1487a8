package command

import (
	"math"
	"strings"

	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/statemachine"
)

func init() { register(listCommands) }

// listCommands work on lists.
func listCommands() []Spec {
	const right, xx = statemachine.FlagRight, statemachine.FlagXX
	return []Spec{
		{Name: "lpush", Arity: -3, Flags: Write | DenyOOM | Fast, Keys: KeyAt(1, RW|Insert), Group: "list", Since: "1.0.0",
			Cost: "O(n) in the elements given", Syntax: "key element [element ...]",
			Summary: "Prepend elements to a list; returns its length", Parse: parseList(statemachine.OpPush, 0)},
		{Name: "rpush", Arity: -3, Flags: Write | DenyOOM | Fast, Keys: KeyAt(1, RW|Insert), Group: "list", Since: "1.0.0",
			Cost: "O(n) in the elements given", Syntax: "key element [element ...]",
			Summary: "Append elements to a list; returns its length", Parse: parseList(statemachine.OpPush, right)},
		{Name: "lpushx", Arity: -3, Flags: Write | DenyOOM | Fast, Keys: KeyAt(1, RW|Insert), Group: "list",
			Since: "2.2.0", Cost: "O(n) in the elements given", Syntax: "key element [element ...]",
			Summary: "LPUSH, only if the list exists", Parse: parseList(statemachine.OpPush, xx)},
		{Name: "rpushx", Arity: -3, Flags: Write | DenyOOM | Fast, Keys: KeyAt(1, RW|Insert), Group: "list",
			Since: "2.2.0", Cost: "O(n) in the elements given", Syntax: "key element [element ...]",
			Summary: "RPUSH, only if the list exists", Parse: parseList(statemachine.OpPush, right|xx)},
		{Name: "lpop", Arity: -2, Flags: Write | Fast, Keys: KeyAt(1, RW|Access|Delete), Group: "list", Since: "1.0.0",
			Cost: "O(n) in the elements returned", Syntax: "key [count]", Summary: "Pop elements from the head of a list",
			Parse: parsePop(0), Reply: replyPop, paged: pagePlain},
		{Name: "rpop", Arity: -2, Flags: Write | Fast, Keys: KeyAt(1, RW|Access|Delete), Group: "list", Since: "1.0.0",
			Cost: "O(n) in the elements returned", Syntax: "key [count]", Summary: "Pop elements from the tail of a list",
			Parse: parsePop(right), Reply: replyPop, paged: pagePlain},
		{Name: "llen", Arity: 2, Flags: Read | Fast, Keys: KeyAt(1, RO), Group: "list", Since: "1.0.0", Cost: "O(1)",
			Syntax: "key", Summary: "Count the elements", Parse: oneKey(statemachine.OpLLen)},
		{Name: "lrange", Arity: 4, Flags: Read, Keys: KeyAt(1, RO|Access), Group: "list", Since: "1.0.0",
			Cost: "O(log n), and the elements returned", Syntax: "key start stop",
			Summary: "Get a range of elements; negative indexes count from the tail",
			Parse:   parseListRange(statemachine.OpLRange)},
		{Name: "lmove", Arity: 5, Flags: Write | DenyOOM, Keys: KeyAt(1, RW|Access|Delete).And(KeyAt(2, RW|Insert)),
			Group: "list", Since: "6.2.0", Cost: "O(1)", Syntax: "source destination LEFT | RIGHT LEFT | RIGHT",
			Summary: "Pop an element from one list, push it to another and return it", Parse: parseListMove},
		{Name: "rpoplpush", Arity: 3, Flags: Write | DenyOOM, Keys: KeyAt(1, RW|Access|Delete).And(KeyAt(2, RW|Insert)),
			Group: "list", Since: "1.2.0", Cost: "O(1)", Syntax: "source destination", Summary: "LMOVE with RIGHT LEFT",
			Parse: func(r *Request) string {
				r.Cmd.Flags = right
				return allKeys(statemachine.OpListMove)(r)
			}},
		{Name: "lmpop", Arity: -4, Flags: Write, Keys: keysCounted(1, RW|Access|Delete), Group: "list", Since: "7.0.0",
			Cost: "O(n) in the keys and the elements returned", Syntax: "numkeys key [key ...] LEFT | RIGHT [COUNT count]",
			Summary: "Pop from the first non-empty list; returns its key and the elements",
			Parse:   parseMPop(statemachine.OpLMPop), Reply: replyPop, paged: pagePlain},
		{Name: "lindex", Arity: 3, Flags: Read, Keys: KeyAt(1, RO|Access), Group: "list", Since: "1.0.0", Cost: "O(log n)",
			Syntax: "key index", Summary: "Get the element at an index; negative indexes count from the tail",
			Parse: func(r *Request) string {
				n, ok := wire.ParseInt(r.Args[2])
				if !ok {
					return r.lookFirst("list", ErrInteger, func(w *wire.Writer) { w.Null() })
				}
				r.Cmd.Num = n
				return oneKey(statemachine.OpLIndex)(r)
			}},
		{Name: "lset", Arity: 4, Flags: Write | DenyOOM, Keys: KeyAt(1, RW|Update), Group: "list", Since: "1.0.0",
			Cost: "O(log n)", Syntax: "key index element", Summary: "Replace the element at an index",
			Parse: func(r *Request) string {
				n, ok := wire.ParseInt(r.Args[2])
				if !ok {
					return r.lookFirst("list", ErrInteger, func(w *wire.Writer) { w.Error("ERR no such key") })
				}
				r.Cmd.Num = n
				r.Cmd.Op, r.Cmd.Args = statemachine.OpLSet, append(r.Cmd.Args, r.Args[1], r.Args[3])
				return r.CheckKey(r.Args[1])
			}},
		{Name: "linsert", Arity: 5, Flags: Write | DenyOOM, Keys: KeyAt(1, RW|Insert), Group: "list", Since: "2.2.0",
			Cost: "O(n) in the elements before the pivot", Syntax: "key BEFORE | AFTER pivot element",
			Summary: "Insert an element next to the first occurrence of pivot; returns the length, or -1 if pivot is not found",
			Parse: func(r *Request) string {
				switch {
				case Is(r.Args[2], "after"):
					r.Cmd.Flags = right
				case !Is(r.Args[2], "before"):
					return ErrSyntax
				}
				r.Cmd.Op, r.Cmd.Args = statemachine.OpLInsert, append(r.Cmd.Args, r.Args[1], r.Args[3], r.Args[4])
				return r.CheckKey(r.Args[1])
			}},
		{Name: "lrem", Arity: 4, Flags: Write, Keys: KeyAt(1, RW|Delete), Group: "list", Since: "1.0.0",
			Cost: "O(n) in the elements scanned", Syntax: "key count element",
			Summary: "Remove count occurrences of an element (0: all; negative: from the tail)",
			Parse: func(r *Request) string {
				n, ok := wire.ParseInt(r.Args[2])
				if !ok {
					return ErrInteger
				}
				r.Cmd.Num = n
				r.Cmd.Op, r.Cmd.Args = statemachine.OpLRem, append(r.Cmd.Args, r.Args[1], r.Args[3])
				return r.CheckKey(r.Args[1])
			}},
		{Name: "ltrim", Arity: 4, Flags: Write, Keys: KeyAt(1, RW|Delete), Group: "list", Since: "1.0.0",
			Cost: "O(n) in the elements removed", Syntax: "key start stop", Summary: "Keep only a range of elements",
			Parse: parseListRange(statemachine.OpLTrim)},
		{Name: "lpos", Arity: -3, Flags: Read, Keys: KeyAt(1, RO|Access), Group: "list", Since: "6.0.6",
			Cost: "O(n) in the elements scanned", Syntax: "key element [RANK rank] [COUNT count] [MAXLEN length]",
			Summary: "Get the index of an element, or of COUNT occurrences (0: all)", Parse: parseListFind},
	}
}

func parseList(op statemachine.Op, flags statemachine.Flags) Parser {
	return func(r *Request) string {
		r.Cmd.Flags = flags
		return KeyAnd(op)(r)
	}
}

// parsePop reads [count].
func parsePop(flags statemachine.Flags) Parser {
	return func(r *Request) string {
		if r.Cmd.Flags = flags; len(r.Args) > 3 {
			return "ERR wrong number of arguments for '" + string(Lower(nil, r.Args[0])) + "' command"
		}
		if len(r.Args) == 3 {
			n, ok := wire.ParseInt(r.Args[2])
			if !ok || n < 0 {
				return "ERR value is out of range, must be positive"
			}
			r.Cmd.Num, r.Aux = n, 1
			r.Cmd.Flags |= statemachine.FlagMany
		}
		return oneKey(statemachine.OpPop)(r)
	}
}

// replyPop writes a missing result as a null array if aux is 1: the request asked for an array.
func replyPop(_ *Env, w *wire.Writer, res statemachine.Result, aux uint64) {
	if aux == 1 && res.Kind == statemachine.ResultNil {
		w.NullArray()
		return
	}
	WriteResult(w, res)
}

func parseListRange(op statemachine.Op) Parser {
	return func(r *Request) string {
		start, ok := wire.ParseInt(r.Args[2])
		stop, also := wire.ParseInt(r.Args[3])
		if !ok || !also {
			return ErrInteger
		}
		r.Cmd.Num, r.Cmd.Seq = start, uint64(stop)
		return oneKey(op)(r)
	}
}

// sideOf parses LEFT or RIGHT, and sets the flag right for RIGHT.
func (r *Request) sideOf(arg []byte, right statemachine.Flags) bool {
	switch {
	case Is(arg, "right"):
		r.Cmd.Flags |= right
	case !Is(arg, "left"):
		return false
	}
	return true
}

func parseListMove(r *Request) string {
	if !r.sideOf(r.Args[3], statemachine.FlagRight) || !r.sideOf(r.Args[4], statemachine.FlagToRight) {
		return ErrSyntax
	}
	r.Args = r.Args[:3]
	return allKeys(statemachine.OpListMove)(r)
}

// parseMPop reads numkeys key [key ...] LEFT | RIGHT [COUNT count].
func parseMPop(op statemachine.Op) Parser {
	return func(r *Request) string {
		n, ok := wire.ParseInt(r.Args[1])
		if !ok || n < 1 {
			return "ERR numkeys should be greater than 0"
		}
		if n > int64(len(r.Args)-3) || !r.sideOf(r.Args[2+n], statemachine.FlagRight) {
			return ErrSyntax
		}
		r.Cmd.Num = 1
		switch rest := r.Args[3+n:]; {
		case len(rest) == 0:
		case len(rest) < 2 || !Is(rest[0], "count"):
			return ErrSyntax
		default:
			if r.Cmd.Num, ok = wire.ParseInt(rest[1]); !ok || r.Cmd.Num < 1 {
				return "ERR count should be greater than 0"
			}
			if len(rest) > 2 {
				return ErrSyntax
			}
		}
		r.Args = r.Args[1 : 2+n]
		text := allKeys(op)(r)
		r.Aux = 1
		return text
	}
}

func parseListFind(r *Request) string {
	r.Cmd.Op, r.Cmd.Num = statemachine.OpLPos, 1
	var count []byte
	for i := 3; i < len(r.Args); i += 2 {
		if i+1 >= len(r.Args) || !Is(r.Args[i], "rank") && !Is(r.Args[i], "count") && !Is(r.Args[i], "maxlen") {
			return ErrSyntax
		}
		n, ok := wire.ParseInt(r.Args[i+1])
		switch {
		case Is(r.Args[i], "rank"):
			if !ok {
				return ErrInteger
			}
			if n == math.MinInt64 {
				return "ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807"
			}
			if r.Cmd.Num = n; n == 0 {
				return "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... or use negative to start from the end of the list"
			}
		case !ok || n < 0:
			return "ERR " + strings.ToUpper(string(r.Args[i])) + " can't be negative"
		case Is(r.Args[i], "count"):
			count = r.Args[i+1]
		default:
			r.Cmd.Seq = uint64(n)
		}
	}
	if r.Cmd.Args = append(r.Cmd.Args, r.Args[1], r.Args[2]); count != nil {
		r.Cmd.Args = append(r.Cmd.Args, count)
	}
	return r.CheckKey(r.Args[1])
}
