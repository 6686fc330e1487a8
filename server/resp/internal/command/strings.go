package command

import (
	"bytes"
	"math"
	"slices"

	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/statemachine"
)

func init() { register(stringCommands) }

// stringCommands work on strings.
func stringCommands() []Spec {
	return []Spec{
		{Name: "get", Arity: 2, Flags: Read | Fast, Keys: KeyAt(1, RO|Access), lookups: hitUnlessNil, Group: "string",
			Since: "1.0.0", Cost: "O(1)", Syntax: "key", Summary: "Get the value of a key",
			Parse: oneKey(statemachine.OpGet)},
		{Name: "set", Arity: -3, Flags: Write | DenyOOM, Keys: KeyAt(1, RW|Access|Update|Variable), FindKeys: setKey,
			Group: "string", Since: "1.0.0", Cost: "O(1)",
			Syntax:  "key value [NX | XX | " + comparisonSyntax + "] [GET] [" + expirySyntax + " | KEEPTTL]",
			Summary: "Set the value of a key", Parse: parseSet},
		{Name: "append", Arity: 3, Flags: Write | DenyOOM | Fast, Keys: KeyAt(1, RW|Insert), Group: "string",
			Since: "2.0.0", Cost: "O(n) in the bytes added", Syntax: "key value",
			Summary: "Append to the value of a key; returns its length", Parse: parseAppend},
		{Name: "strlen", Arity: 2, Flags: Read | Fast, Keys: KeyAt(1, RO), Group: "string", Since: "2.2.0", Cost: "O(1)",
			Syntax: "key", Summary: "Get the length of a value", Parse: oneKey(statemachine.OpStrlen)},
		{Name: "mget", Arity: -2, Flags: Read | Fast, Keys: KeyRange(1, -1, 1, RO|Access), lookups: hitsUnlessNil,
			Group: "string", Since: "1.0.0", Cost: "O(n) in the keys", Syntax: "key [key ...]",
			Summary: "Get the values of several keys atomically", Parse: allKeys(statemachine.OpMGet)},
		{Name: "mset", Arity: -3, Flags: Write | DenyOOM, Keys: KeyRange(1, -1, 2, OW|Update), Group: "string",
			Since: "1.0.1", Cost: "O(n) in the keys", Syntax: "key value [key value ...]",
			Summary: "Set several keys atomically", Parse: parseMSet},
		{Name: "incr", Arity: 2, Flags: Write | DenyOOM | Fast, Keys: KeyAt(1, RW|Access|Update), Group: "string",
			Since: "1.0.0", Cost: "O(1)", Syntax: "key", Summary: "Increment an integer by one", Parse: addConst(1)},
		{Name: "decr", Arity: 2, Flags: Write | DenyOOM | Fast, Keys: KeyAt(1, RW|Access|Update), Group: "string",
			Since: "1.0.0", Cost: "O(1)", Syntax: "key", Summary: "Decrement an integer by one", Parse: addConst(-1)},
		{Name: "incrby", Arity: 3, Flags: Write | DenyOOM | Fast, Keys: KeyAt(1, RW|Access|Update), Group: "string",
			Since: "1.0.0", Cost: "O(1)", Syntax: "key increment", Summary: "Increment an integer", Parse: parseIncrBy},
		{Name: "decrby", Arity: 3, Flags: Write | DenyOOM | Fast, Keys: KeyAt(1, RW|Access|Update), Group: "string",
			Since: "1.0.0", Cost: "O(1)", Syntax: "key decrement", Summary: "Decrement an integer", Parse: parseDecrBy},
		{Name: "getset", Arity: 3, Flags: Write | DenyOOM | Fast, Keys: KeyAt(1, RW|Access|Update), lookups: hitUnlessNil,
			Group: "string", Since: "1.0.0", Cost: "O(1)", Syntax: "key value",
			Summary: "Set the value of a key; returns the old one", Parse: func(r *Request) string {
				r.Cmd.Flags = statemachine.FlagGet
				return r.set(r.Args[1], r.Args[2])
			}},
		{Name: "setnx", Arity: 3, Flags: Write | DenyOOM | Fast, Keys: KeyAt(1, OW|Insert), Group: "string",
			Since: "1.0.0", Cost: "O(1)", Syntax: "key value", Summary: "Set a key if it does not exist", Reply: replyDone,
			Parse: func(r *Request) string {
				r.Cmd.Flags = statemachine.FlagNX
				return r.set(r.Args[1], r.Args[2])
			}},
		{Name: "setex", Arity: 4, Flags: Write | DenyOOM, Keys: KeyAt(1, OW|Update), Group: "string", Since: "2.0.0",
			Cost: "O(1)", Syntax: "key seconds value", Summary: "Set the value and TTL of a key",
			Parse: parseSetIn("setex", 1000)},
		{Name: "psetex", Arity: 4, Flags: Write | DenyOOM, Keys: KeyAt(1, OW|Update), Group: "string", Since: "2.6.0",
			Cost: "O(1)", Syntax: "key milliseconds value", Summary: "Set the value and TTL of a key",
			Parse: parseSetIn("psetex", 1)},
		{Name: "msetnx", Arity: -3, Flags: Write | DenyOOM, Keys: KeyRange(1, -1, 2, OW|Insert), Group: "string",
			Since: "1.0.1", Cost: "O(n) in the keys", Syntax: "key value [key value ...]",
			Summary: "Set several keys if none of them exists", Parse: parseMSetNX},
		{Name: "getdel", Arity: 2, Flags: Write | Fast, Keys: KeyAt(1, RW|Access|Delete), lookups: hitUnlessNil,
			Group: "string", Since: "6.2.0", Cost: "O(1)", Syntax: "key", Summary: "Get the value of a key and delete it",
			Parse: oneKey(statemachine.OpGetDel)},
		{Name: "getex", Arity: -2, Flags: Write | Fast, Keys: KeyAt(1, RW|Access|Update), lookups: hitUnlessNil,
			Group: "string", Since: "6.2.0", Cost: "O(1)",
			Syntax:  "key [EX seconds | PX milliseconds | EXAT unix-seconds | PXAT unix-milliseconds | PERSIST]",
			Summary: "Get the value of a key and change its TTL", Parse: parseGetEx},
		{Name: "getrange", Arity: 4, Flags: Read, Keys: KeyAt(1, RO|Access), Group: "string", Since: "2.4.0",
			Cost: "O(n) in the bytes returned", Syntax: "key start end", Summary: "Get a substring", Parse: parseGetRange},
		{Name: "substr", Arity: 4, Flags: Read, Keys: KeyAt(1, RO|Access), Group: "string", Since: "1.0.0",
			Cost: "O(n) in the bytes returned", Syntax: "key start end", Summary: "The same as GETRANGE",
			Parse: parseGetRange},
		{Name: "setrange", Arity: 4, Flags: Write | DenyOOM, Keys: KeyAt(1, RW|Update), Group: "string", Since: "2.2.0",
			Cost: "O(log n), and the bytes written", Syntax: "key offset value",
			Summary: "Overwrite a part of a value; returns its length", Parse: parseSetRange},
		{Name: "incrbyfloat", Arity: 3, Flags: Write | DenyOOM | Fast, Keys: KeyAt(1, RW|Access|Update), Group: "string",
			Since: "2.6.0", Cost: "O(1)", Syntax: "key increment", Summary: "Increment a float", Parse: parseIncrByFloat},
		{Name: "lcs", Arity: -3, Flags: Read, Keys: KeyRange(1, 2, 1, RO|Access), Group: "string", Since: "7.0.0",
			Cost:    "O(n*m) in the bytes of both values",
			Syntax:  "key1 key2 [LEN] [IDX] [MINMATCHLEN min-match-len] [WITHMATCHLEN]",
			Summary: "Find the longest common subsequence of two values", Parse: parseLCS, Reply: replyLCS},

		{Name: "getv", Arity: 2, Flags: Read | Fast, Keys: KeyAt(1, RO|Access), lookups: hitUnlessNil, Group: "string",
			Cost: "O(1)", Syntax: "key", Summary: "Get value and version of a key: the index of its last change",
			Parse: oneKey(statemachine.OpGetV)},
		{Name: "setv", Arity: -4, Flags: Write | DenyOOM, Keys: KeyAt(1, RW|Update), Group: "string", Cost: "O(1)",
			Syntax:  "key version value [EX seconds | PX milliseconds | EXAT unix-seconds | PXAT unix-milliseconds | KEEPTTL]",
			Summary: "Compare-and-set by version (0: the key must not exist); returns the new version, or nil",
			Parse:   parseSetV},
		{Name: "delv", Arity: 3, Flags: Write | Fast, Keys: KeyAt(1, RW|Access|Delete), Group: "generic", Cost: "O(1)",
			Syntax: "key version", Summary: "Delete a key if it has this version; returns 1 or 0", Parse: parseDelV},
		{Name: "delifeq", Arity: 3, Flags: Write | Fast, Keys: KeyAt(1, RW|Access|Delete), Group: "string",
			Cost: "O(n) in the bytes of the value", Syntax: "key value",
			Summary: "Delete a key if it has this value; returns 1 or 0 (as in Valkey 9)", Parse: func(r *Request) string {
				r.Cmd.Op = statemachine.OpDelIfEq
				r.Cmd.Args = append(r.Cmd.Args, r.Args[1], r.Args[2])
				return r.CheckKey(r.Args[1])
			}},
	}
}

func parseAppend(r *Request) string {
	r.Cmd.Op = statemachine.OpAppend
	r.Cmd.Args = append(r.Cmd.Args, r.Args[1:]...)
	return r.CheckKey(r.Args[1])
}

func parseMSet(r *Request) string {
	if len(r.Args)%2 == 0 {
		return "ERR wrong number of arguments for 'mset' command"
	}
	r.Cmd.Op = statemachine.OpMSet
	r.Cmd.Args = append(r.Cmd.Args, r.Args[1:]...)
	for i := 1; i < len(r.Args); i += 2 {
		if text := r.CheckKey(r.Args[i]); text != "" {
			return text
		}
	}
	return ""
}

func addConst(n int64) Parser {
	return func(r *Request) string {
		r.Cmd.Op, r.Cmd.Num = statemachine.OpIncrBy, n
		r.Cmd.Args = append(r.Cmd.Args, r.Args[1])
		return r.CheckKey(r.Args[1])
	}
}

func parseIncrBy(r *Request) string {
	n, ok := wire.ParseInt(r.Args[2])
	if !ok {
		return ErrInteger
	}
	return addConst(n)(r)
}

func parseDecrBy(r *Request) string {
	n, ok := wire.ParseInt(r.Args[2])
	if !ok {
		return ErrInteger
	}
	if n == math.MinInt64 {
		return "ERR decrement would overflow"
	}
	return addConst(-n)(r)
}

// setKey visits the key of SET, which only the GET option reads.
func setKey(args [][]byte, visit KeyVisitor) {
	use := OW | Update
	if slices.ContainsFunc(args[3:], func(a []byte) bool { return Is(a, "get") }) {
		use = RW | Access | Update
	} else if slices.ContainsFunc(args[3:], isComparison) {
		use = RW | Update
	}
	visit(1, use)
}

func parseSet(r *Request) string {
	r.Cmd.Op = statemachine.OpSet
	r.Cmd.Args = append(r.Cmd.Args, r.Args[1], r.Args[2])
	if text := r.setOptions(3, true); text != "" {
		return text
	}
	return r.CheckKey(r.Args[1])
}

// setOptions parses the options of SET from argument first on; those that read the old value only if single is set.
// It checks all options before the expiry time, as Redis does.
func (r *Request) setOptions(first int, single bool) string {
	const (
		conditions = statemachine.FlagNX | statemachine.FlagXX | statemachine.FlagEq
		expiries   = statemachine.FlagIn | statemachine.FlagAt | statemachine.FlagKeepTTL
	)
	var number, which []byte
	var scale int64
	// An expiry option may be repeated, and the last one counts. Two different ones conflict.
	timed := func(i *int, flag statemachine.Flags, per int64) bool {
		if *i+1 >= len(r.Args) || r.Cmd.Flags&expiries != 0 && (which == nil || !bytes.EqualFold(which, r.Args[*i])) {
			return false
		}
		which = r.Args[*i]
		*i++
		number, scale = r.Args[*i], per
		r.Cmd.Flags |= flag
		return true
	}
	for i := first; i < len(r.Args); i++ {
		arg, ok := r.Args[i], true
		switch {
		case Is(arg, "nx"):
			ok = r.Cmd.Flags&(statemachine.FlagXX|statemachine.FlagEq) == 0
			r.Cmd.Flags |= statemachine.FlagNX
		case Is(arg, "xx"):
			ok = r.Cmd.Flags&(statemachine.FlagNX|statemachine.FlagEq) == 0
			r.Cmd.Flags |= statemachine.FlagXX
		case single && isComparison(arg) && i+1 < len(r.Args):
			how, _ := comparison(arg)
			ok = r.Cmd.Flags&conditions == 0
			i++
			r.Cmd.Flags |= statemachine.FlagEq | how
			r.Cmd.Args = append(r.Cmd.Args, r.Args[i])
		case single && Is(arg, "get"):
			r.Cmd.Flags |= statemachine.FlagGet
		case Is(arg, "keepttl"):
			ok = r.Cmd.Flags&(statemachine.FlagIn|statemachine.FlagAt) == 0
			r.Cmd.Flags |= statemachine.FlagKeepTTL
		default:
			flag, per := expiryOption(arg)
			ok = flag != 0 && timed(&i, flag, per)
		}
		if !ok {
			return ErrSyntax
		}
	}
	switch {
	case scale == 0:
		return ""
	case single:
		return r.expiry(number, scale, "set")
	}
	return r.expiry(number, scale, "msetex")
}

// expiry parses a positive expiry time in units of scale milliseconds into Cmd.Num.
func (r *Request) expiry(number []byte, scale int64, name string) string {
	n, ok := wire.ParseInt(number)
	if !ok {
		return ErrInteger
	}
	if n <= 0 || n > math.MaxInt64/scale {
		return errExpireIn + name + "' command"
	}
	r.Cmd.Num = n * scale
	return ""
}

// set makes the command an OpSet. The caller has set its flags and expiry.
func (r *Request) set(key, value []byte) string {
	r.Cmd.Op = statemachine.OpSet
	r.Cmd.Args = append(r.Cmd.Args, key, value)
	return r.CheckKey(key)
}

func parseSetIn(name string, scale int64) Parser {
	return func(r *Request) string {
		if text := r.expiry(r.Args[2], scale, name); text != "" {
			return text
		}
		r.Cmd.Flags = statemachine.FlagIn
		return r.set(r.Args[1], r.Args[3])
	}
}

func parseMSetNX(r *Request) string {
	if len(r.Args)%2 == 0 {
		return "ERR wrong number of arguments for 'msetnx' command"
	}
	text := parseMSet(r)
	r.Cmd.Op = statemachine.OpMSetNX
	return text
}

func parseGetEx(r *Request) string {
	r.Cmd.Op = statemachine.OpGetEx
	r.Cmd.Args = append(r.Cmd.Args, r.Args[1])
	text := r.expiryOptions(r.Args[2:], statemachine.FlagPersist, "persist", "getex")
	if text != "" && text != ErrSyntax {
		return r.unlessMissing(text, func(w *wire.Writer) { w.Null() })
	}
	if text != "" {
		return text
	}
	return r.CheckKey(r.Args[1])
}

// expiryOptions parses EX, PX, EXAT, PXAT, or word, which sets the flag other. An option may be repeated.
// As in Redis, a syntax error takes precedence over an invalid time.
func (r *Request) expiryOptions(args [][]byte, other statemachine.Flags, word, name string) string {
	var number, which []byte
	var scale int64
	for i := 0; i < len(args); i++ {
		arg := args[i]
		flag, per := expiryOption(arg)
		if Is(arg, word) {
			flag = other
		} else if flag == 0 {
			return ErrSyntax
		}
		if which != nil && !bytes.EqualFold(which, arg) {
			return ErrSyntax
		}
		which = arg
		r.Cmd.Flags |= flag
		if flag == other {
			continue
		}
		if i++; i == len(args) {
			return ErrSyntax
		}
		number, scale = args[i], per
	}
	if scale == 0 {
		return ""
	}
	return r.expiry(number, scale, name)
}

func parseGetRange(r *Request) string {
	start, ok := wire.ParseInt(r.Args[2])
	end, ok2 := wire.ParseInt(r.Args[3])
	if !ok || !ok2 {
		return ErrInteger
	}
	r.Cmd.Num, r.Cmd.Seq = start, uint64(end)
	return oneKey(statemachine.OpGetRange)(r)
}

func parseSetRange(r *Request) string {
	offset, ok := wire.ParseInt(r.Args[2])
	if !ok {
		return ErrInteger
	}
	if offset < 0 {
		return "ERR offset is out of range"
	}
	r.Cmd.Op, r.Cmd.Num = statemachine.OpSetRange, offset
	r.Cmd.Args = append(r.Cmd.Args, r.Args[1], r.Args[3])
	return r.CheckKey(r.Args[1])
}

func parseIncrByFloat(r *Request) string {
	r.Cmd.Op = statemachine.OpIncrByFloat
	r.Cmd.Args = append(r.Cmd.Args, r.Args[1], r.Args[2])
	return r.CheckKey(r.Args[1])
}

func parseLCS(r *Request) string {
	r.Cmd.Op = statemachine.OpLCS
	r.Cmd.Args = append(r.Cmd.Args, r.Args[1], r.Args[2])
	for i := 3; i < len(r.Args); i++ {
		switch arg := r.Args[i]; {
		case Is(arg, "len"):
			r.Cmd.Flags |= statemachine.FlagLen
		case Is(arg, "idx"):
			r.Cmd.Flags |= statemachine.FlagIdx
		case Is(arg, "withmatchlen"):
			r.Cmd.Flags |= statemachine.FlagWithLen
		case Is(arg, "minmatchlen") && i+1 < len(r.Args):
			i++
			n, ok := wire.ParseInt(r.Args[i])
			if !ok {
				return ErrInteger
			}
			r.Cmd.Num = max(n, 0)
		default:
			return ErrSyntax
		}
	}
	if text := r.CheckKey(r.Args[1]); text != "" {
		return text
	}
	return r.CheckKey(r.Args[2])
}

// replyLCS writes the result of IDX as a map, and any other result as it is.
func replyLCS(_ *Env, w *wire.Writer, res statemachine.Result, _ uint64) {
	if res.Kind != statemachine.ResultArray || len(res.Array) != 2 {
		WriteResult(w, res)
		return
	}
	w.Map(2)
	w.BulkString("matches")
	WriteResult(w, res.Array[0])
	w.BulkString("len")
	WriteResult(w, res.Array[1])
}

// version parses the version of a key, which is a log index.
func (r *Request) version(b []byte) string {
	v, ok := wire.ParseInt(b)
	if !ok || v < 0 {
		return "ERR version is not an integer or out of range"
	}
	r.Cmd.Seq = uint64(v)
	return ""
}

func parseSetV(r *Request) string {
	if text := r.version(r.Args[2]); text != "" {
		return text
	}
	if text := r.expiryOptions(r.Args[4:], statemachine.FlagKeepTTL, "keepttl", "setv"); text != "" {
		return text
	}
	text := r.set(r.Args[1], r.Args[3])
	r.Cmd.Op = statemachine.OpSetV
	return text
}

func parseDelV(r *Request) string {
	if text := r.version(r.Args[2]); text != "" {
		return text
	}
	return oneKey(statemachine.OpDelV)(r)
}

// millisecondsToSeconds rounds as Redis does.
func millisecondsToSeconds(ms int64) int64 { return int64((uint64(ms) + 500) / 1000) }

// expiryOption returns the flag and the unit in milliseconds of EX, PX, EXAT or PXAT, and 0 for other words.
func expiryOption(arg []byte) (flag statemachine.Flags, scale int64) {
	switch {
	case Is(arg, "ex"):
		return statemachine.FlagIn, 1000
	case Is(arg, "px"):
		return statemachine.FlagIn, 1
	case Is(arg, "exat"):
		return statemachine.FlagAt, 1000
	case Is(arg, "pxat"):
		return statemachine.FlagAt, 1
	}
	return 0, 0
}

const expirySyntax = "EX seconds | PX milliseconds | EXAT unix-seconds | PXAT unix-milliseconds"
