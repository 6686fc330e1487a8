package command

import (
	"math"
	"time"

	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/statemachine"
)

func init() { register(streamCommands) }

// streamCommands work on streams. See also groupCommands.
func streamCommands() []Spec {
	return []Spec{
		{Name: "xadd", Arity: -5, Flags: Write | DenyOOM | Fast, Keys: KeyAt(1, RW|Update), Group: "stream",
			Since: "5.0.0", Cost: "O(1), and O(n) in the entries that are trimmed",
			Syntax:  "key [NOMKSTREAM] " + referencesSyntax + " [MAXLEN|MINID [=|~] threshold [LIMIT count]] *|id field value [field value ...]",
			Summary: "Append an entry; returns its ID", Parse: parseXAdd},
		{Name: "xlen", Arity: 2, Flags: Read | Fast, Keys: KeyAt(1, RO), Group: "stream", Since: "5.0.0", Cost: "O(1)",
			Syntax: "key", Summary: "Count the entries", Parse: oneKey(statemachine.OpXLen)},
		{Name: "xrange", Arity: -4, Flags: Read, Keys: KeyAt(1, RO|Access), Group: "stream", Since: "5.0.0",
			Cost: "O(n) in the entries returned", Syntax: "key start end [COUNT count]",
			Summary: "Get the entries between two IDs", Parse: parseXRange(false), Reply: replyEntries, paged: pagePlain},
		{Name: "xrevrange", Arity: -4, Flags: Read, Keys: KeyAt(1, RO|Access), Group: "stream", Since: "5.0.0",
			Cost: "O(n) in the entries returned", Syntax: "key end start [COUNT count]",
			Summary: "Get the entries between two IDs, newest first", Parse: parseXRange(true), Reply: replyEntries,
			paged: pagePlain},
		{Name: "xdel", Arity: -3, Flags: Write | Fast, Keys: KeyAt(1, RW|Delete), Group: "stream", Since: "5.0.0",
			Cost: "O(1) for each ID", Syntax: "key id [id ...]", Summary: "Remove entries; returns how many existed",
			Parse: KeyAnd(statemachine.OpXDel)},
		{Name: "xtrim", Arity: -4, Flags: Write, Keys: KeyAt(1, RW|Delete), Group: "stream", Since: "5.0.0",
			Cost: "O(n) in the entries removed", Syntax: "key MAXLEN|MINID [=|~] threshold [LIMIT count] " + referencesSyntax,
			Summary: "Remove the oldest entries; returns how many", Parse: func(r *Request) string {
				_, bound, text := parseTrim(r, false)
				if text != "" {
					return text
				}
				r.Cmd.Op = trimOp(r.Cmd.Flags, statemachine.OpXTrim, statemachine.OpXTrimRefs)
				r.Cmd.Args = append(r.Cmd.Args, r.Args[1], bound)
				return r.CheckKey(r.Args[1])
			}},
		{Name: "xread", Arity: -4, Flags: Read | Blocking, Keys: streamSpecs(1), FindKeys: streamKeys, Group: "stream",
			Since: "5.0.0", Cost: "O(n) in the entries returned",
			Syntax:  "[COUNT count] [BLOCK milliseconds] STREAMS key [key ...] id [id ...]",
			Summary: "Read the entries after an ID from one or more streams", Parse: parseXRead, Reply: replyStreams,
			paged: pageStreams},
	}
}

const (
	errStreamID    = "ERR Invalid stream ID specified as stream command argument"
	errTwoTrims    = "ERR syntax error, MAXLEN and MINID options at the same time are not compatible"
	errNoTrim      = "ERR syntax error, XTRIM must be called with a trimming strategy"
	errLimitAlone  = "ERR syntax error, LIMIT cannot be used without specifying a trimming strategy"
	errLimitExact  = "ERR syntax error, LIMIT cannot be used without the special ~ option"
	errZeroID      = "ERR The ID specified in XADD must be greater than 0-0"
	errGroupOption = "ERR The GROUP option is only supported by XREADGROUP. You called XREAD instead."
	errNoAckOption = "ERR The NOACK option is only supported by XREADGROUP. You called XREAD instead."
)

// trimLimit is the default LIMIT of a trim with ~.
const trimLimit = 10_000

// parseTrim parses the options of XADD and XTRIM. at is the index of XADD's ID.
func parseTrim(r *Request, add bool) (at int, bound []byte, text string) {
	c, limited, chosen := &r.Cmd, false, false
	const either = statemachine.FlagMaxLen | statemachine.FlagMinID
	for at = 2; at < len(r.Args); at++ {
		word, more := r.Args[at], len(r.Args)-1-at
		references, isReferences := referencesOption(word)
		switch {
		case isReferences && !chosen:
			c.Flags, chosen = c.Flags|references, true
		case add && string(word) == "*":
			return at, bound, trimFault(c, add, limited)
		case (Is(word, "maxlen") || Is(word, "minid")) && more > 0:
			if c.Flags&either != 0 {
				return 0, nil, errTwoTrims
			}
			if next := r.Args[at+1]; more > 1 && len(next) == 1 && (next[0] == '~' || next[0] == '=') {
				if at++; next[0] == '~' {
					c.Flags |= statemachine.FlagWhole
				}
			}
			at++
			bound = r.Args[at]
			if Is(word, "maxlen") {
				c.Flags |= statemachine.FlagMaxLen
				n, ok := wire.ParseInt(bound)
				if !ok {
					return 0, nil, ErrInteger
				}
				if n < 0 {
					return 0, nil, "ERR The MAXLEN argument must be >= 0."
				}
				continue
			}
			c.Flags |= statemachine.FlagMinID
			if _, ok := statemachine.ParseStreamID(bound, 0); !ok {
				return 0, nil, errStreamID
			}
		case Is(word, "limit") && more > 0:
			at++
			n, ok := wire.ParseInt(r.Args[at])
			if !ok {
				return 0, nil, ErrInteger
			}
			if n < 0 {
				return 0, nil, "ERR The LIMIT argument must be >= 0."
			}
			c.Seq, limited = uint64(n), true
		case add && Is(word, "nomkstream"):
			c.Flags |= statemachine.FlagLook
		case add:
			if !statemachine.StreamIDText(word) {
				return 0, nil, errStreamID
			}
			return at, bound, trimFault(c, add, limited)
		default:
			return 0, nil, ErrSyntax
		}
	}
	return at, bound, trimFault(c, add, limited)
}

// trimFault checks the combination of the trimming options.
func trimFault(c *statemachine.Command, add, limited bool) string {
	trims := c.Flags&(statemachine.FlagMaxLen|statemachine.FlagMinID) != 0
	whole := c.Flags&statemachine.FlagWhole != 0
	switch {
	case !trims && c.Seq > 0:
		return errLimitAlone
	case !trims && !add:
		return errNoTrim
	case limited && !whole:
		return errLimitExact
	case whole && !limited:
		c.Seq = trimLimit
	}
	return ""
}

func parseXAdd(r *Request) string {
	at, bound, text := parseTrim(r, true)
	if text != "" {
		return text
	}
	if n := len(r.Args) - at - 1; n < 2 || n%2 != 0 {
		return "ERR wrong number of arguments for 'xadd' command"
	}
	if id, ok := statemachine.ParseStreamID(r.Args[at], 0); ok && id == (statemachine.StreamID{}) {
		return errZeroID
	}
	r.Cmd.Op = trimOp(r.Cmd.Flags, statemachine.OpXAdd, statemachine.OpXAddRefs)
	r.Cmd.Args = append(append(r.Cmd.Args, r.Args[1], r.Args[at], bound), r.Args[at+1:]...)
	return r.CheckKey(r.Args[1])
}

// parseInterval parses one bound of a range: an ID, -, +, or an exclusive ID after "(".
func parseInterval(arg []byte, end bool) (id statemachine.StreamID, text string) {
	missing := uint64(0)
	if end {
		missing = math.MaxUint64
	}
	open := len(arg) > 1 && arg[0] == '('
	switch {
	case open:
		arg = arg[1:]
	case string(arg) == "-":
		return id, ""
	case string(arg) == "+":
		return statemachine.StreamID{MS: math.MaxUint64, Seq: math.MaxUint64}, ""
	}
	id, ok := statemachine.ParseStreamID(arg, missing)
	switch {
	case !ok:
		return id, errStreamID
	case open && end:
		if id, ok = id.Before(); !ok {
			return id, "ERR invalid end ID for the interval"
		}
	case open:
		if id, ok = id.Next(); !ok {
			return id, "ERR invalid start ID for the interval"
		}
	}
	return id, ""
}

func parseXRange(reverse bool) Parser {
	return func(r *Request) string {
		r.Cmd.Op, r.Cmd.Num = statemachine.OpXRange, -1
		from, to := r.Args[2], r.Args[3]
		if reverse {
			r.Cmd.Flags = statemachine.FlagReverse
			from, to = to, from
		}
		first, text := parseInterval(from, false)
		if text != "" {
			return text
		}
		last, text := parseInterval(to, true)
		if text != "" {
			return text
		}
		for i := 4; i < len(r.Args); i += 2 {
			if i+1 == len(r.Args) || !Is(r.Args[i], "count") {
				return ErrSyntax
			}
			n, ok := wire.ParseInt(r.Args[i+1])
			if !ok {
				return ErrInteger
			}
			r.Cmd.Num = max(n, 0)
		}
		r.Cmd.Args = append(r.Cmd.Args, r.Args[1], []byte(first.String()), []byte(last.String()))
		return r.CheckKey(r.Args[1])
	}
}

// replyEntries writes a list of entries, or a null array.
func replyEntries(_ *Env, w *wire.Writer, res statemachine.Result, _ uint64) {
	if res.Kind == statemachine.ResultNil {
		w.NullArray()
		return
	}
	WriteResult(w, res)
}

// replyStreams writes keys, each followed by its entries.
func replyStreams(_ *Env, w *wire.Writer, res statemachine.Result, _ uint64) {
	if res.Kind == statemachine.ResultNil {
		w.NullArray()
		return
	}
	beginStreams(w, len(res.Array)/2)
	for i := 0; i+1 < len(res.Array); i += 2 {
		beginStream(w, res.Array[i].Bytes)
		writeDelivered(w, res.Array[i+1].Array)
	}
}

func beginStreams(w *wire.Writer, count int) {
	if w.Proto < 3 {
		w.Array(count)
	} else {
		w.Map(count)
	}
}

func beginStream(w *wire.Writer, key []byte) {
	if w.Proto < 3 {
		w.Array(2)
	}
	w.Bulk(key)
}

func writeDelivered(w *wire.Writer, entries []statemachine.Result) {
	w.Array(len(entries))
	for _, x := range entries {
		w.Array(2)
		w.Bulk(x.Array[0].Bytes)
		if x.Array[1].Kind == statemachine.ResultNil { // it was removed since it was delivered
			w.NullArray()
		} else {
			WriteResult(w, x.Array[1])
		}
	}
}

// readOptions are the options of XREAD and XREADGROUP.
type readOptions struct {
	count           int64
	block           time.Duration // -1: do not block; 0: block forever
	group, consumer []byte        // nil without GROUP
	noAck           bool
	streams         int // index of the first key
	keys            int // how many
}

// unbalanced returns the error for a stream without an ID.
func unbalanced(grouped bool) string {
	name, id := "xread", "$"
	if grouped {
		name, id = "xreadgroup", ">"
	}
	return "ERR Unbalanced '" + name + "' list of streams: for each stream key an ID or '" + id + "' must be specified."
}

// parseReadOptions reads the options of XREAD and, if grouped, XREADGROUP.
func parseReadOptions(r *Request, grouped bool) (o readOptions, text string) {
	o.block = -1
	args := r.Args
	for i := 1; i < len(args) && o.streams == 0; i++ {
		more := len(args) - 1 - i
		switch {
		case Is(args[i], "block") && more > 0:
			i++
			n, ok := wire.ParseInt(args[i])
			switch {
			case !ok:
				return o, "ERR timeout is not an integer or out of range"
			case n < 0:
				return o, "ERR timeout is negative"
			case n > math.MaxInt64-time.Now().UnixMilli():
				return o, "ERR timeout is out of range"
			}
			o.block = time.Duration(min(n, math.MaxInt64/int64(time.Millisecond))) * time.Millisecond
		case Is(args[i], "count") && more > 0:
			i++
			n, ok := wire.ParseInt(args[i])
			if !ok {
				return o, ErrInteger
			}
			o.count = max(n, 0)
		case Is(args[i], "streams") && more > 0:
			if o.streams, o.keys = i+1, more/2; more%2 != 0 {
				return o, unbalanced(grouped)
			}
		case Is(args[i], "group") && more > 1:
			if !grouped {
				return o, errGroupOption
			}
			o.group, o.consumer = args[i+1], args[i+2]
			i += 2
		case Is(args[i], "noack"):
			if !grouped {
				return o, errNoAckOption
			}
			o.noAck = true
		default:
			return o, ErrSyntax
		}
	}
	if o.streams == 0 {
		return o, ErrSyntax
	}
	for _, key := range args[o.streams : o.streams+o.keys] {
		if text := r.CheckKey(key); text != "" {
			return o, text
		}
	}
	return o, ""
}

// streamSpecs describes the keys that streamKeys finds.
func streamSpecs(from int) KeySpecs {
	return KeySpecs{{Use: RO | Access, Keyword: "STREAMS", First: from, Last: -1, Step: 1, limit: 2}}
}

// streamKeys visits the keys of XREAD and XREADGROUP: the first half of the arguments after STREAMS.
func streamKeys(args [][]byte, f KeyVisitor) {
	for i := 1; i < len(args); i++ {
		switch {
		case Is(args[i], "block") || Is(args[i], "count"):
			i++
		case Is(args[i], "group"):
			i += 2
		case Is(args[i], "streams"):
			for n := (len(args) - i - 1) / 2; n > 0; n-- {
				if i++; !f(i, RO|Access) {
					return
				}
			}
			return
		case !Is(args[i], "noack"):
			return // it will be refused
		}
	}
}

func parseXRead(r *Request) string {
	o, text := parseReadOptions(r, false)
	if text != "" {
		return text
	}
	r.Cmd.Op, r.Cmd.Num = statemachine.OpXRead, o.count
	for _, id := range r.Args[(o.streams+len(r.Args))/2:] {
		if string(id) == "+" {
			r.Cmd.Flags = statemachine.FlagLastEntry
		}
	}
	r.Blocks, r.Timeout = o.block >= 0, o.block
	r.Cmd.Args = append(r.Cmd.Args, r.Args[o.streams:]...)
	return ""
}
