package command

import (
	"math"
	"strconv"
	"strings"

	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/statemachine"
)

func init() { register(groupCommands) }

// groupCommands work on the consumer groups of streams.
func groupCommands() []Spec {
	return []Spec{
		{Name: "xgroup", Arity: -2, Group: "stream", Since: "5.0.0", Cost: "O(1)",
			Summary: "Consumer groups and their consumers", Subs: []*Spec{
				{Name: "create", Arity: -5, Flags: Write | DenyOOM, Keys: KeyAt(2, RW|Insert), Since: "5.0.0", Cost: "O(1)",
					Syntax:  "key group id|$ [MKSTREAM] [ENTRIESREAD entries-read]",
					Summary: "Create a consumer group that starts after an ID", Parse: parseGroup(statemachine.OpXGroupCreate)},
				{Name: "setid", Arity: -5, Flags: Write, Keys: KeyAt(2, RW|Update), Since: "5.0.0", Cost: "O(1)",
					Syntax: "key group id|$ [ENTRIESREAD entries-read]", Summary: "Set the last delivered ID of a consumer group",
					Parse: parseGroup(statemachine.OpXGroupSetID)},
				{Name: "destroy", Arity: 4, Flags: Write, Keys: KeyAt(2, RW|Delete), Since: "5.0.0",
					Cost: "O(n) in the pending entries", Syntax: "key group", Summary: "Remove a group",
					Parse: subKeyAnd(statemachine.OpXGroupDestroy)},
				{Name: "createconsumer", Arity: 5, Flags: Write | DenyOOM, Keys: KeyAt(2, RW|Insert), Since: "6.2.0",
					Cost: "O(1)", Syntax: "key group consumer", Summary: "Create a consumer",
					Parse: subKeyAnd(statemachine.OpXGroupJoin)},
				{Name: "delconsumer", Arity: 5, Flags: Write, Keys: KeyAt(2, RW|Delete), Since: "5.0.0",
					Cost: "O(n) in its pending entries", Syntax: "key group consumer",
					Summary: "Remove a consumer; returns its number of pending entries",
					Parse:   subKeyAnd(statemachine.OpXGroupLeave)},
			}},
		{Name: "xreadgroup", Arity: -7, Flags: Write | Blocking, Keys: streamSpecs(4), FindKeys: streamKeys,
			Group: "stream", Since: "5.0.0", Cost: "O(n) in the entries returned",
			Syntax:  "GROUP group consumer [COUNT count] [BLOCK milliseconds] [NOACK] STREAMS key [key ...] id [id ...]",
			Summary: "Read new entries as a member of a consumer group, or reread pending ones", Parse: parseXReadGroup,
			Reply: replyStreams, paged: pageStreams},
		{Name: "xack", Arity: -4, Flags: Write | Fast, Keys: KeyAt(1, RW|Update), Group: "stream", Since: "5.0.0",
			Cost: "O(1) for each ID", Syntax: "key group id [id ...]",
			Summary: "Acknowledge entries; returns how many were pending", Parse: KeyAnd(statemachine.OpXAck)},
		{Name: "xpending", Arity: -3, Flags: Read, Keys: KeyAt(1, RO|Access), Group: "stream", Since: "5.0.0",
			Cost: "O(n) in the entries scanned", Syntax: "key group [[IDLE min-idle-time] start end count [consumer]]",
			Summary: "List entries that were delivered but not acknowledged", Parse: parseXPending, Reply: replyXPending,
			paged: pagePlain},
		{Name: "xclaim", Arity: -6, Flags: Write | Fast, Keys: KeyAt(1, RW|Update), Group: "stream", Since: "5.0.0",
			Cost:    "O(log n) for each ID",
			Syntax:  "key group consumer min-idle-time id [id ...] [IDLE ms] [TIME unix-time-milliseconds] [RETRYCOUNT count] [FORCE] [JUSTID] [LASTID id]",
			Summary: "Transfer pending entries to a consumer", Parse: KeyAnd(statemachine.OpXClaim)},
		{Name: "xautoclaim", Arity: -6, Flags: Write | Fast, Keys: KeyAt(1, RW|Delete), Group: "stream", Since: "6.2.0",
			Cost: "O(count)", Syntax: "key group consumer min-idle-time start [COUNT count] [JUSTID]",
			Summary: "Transfer entries that have been pending for min-idle-time to a consumer", Parse: parseXAutoClaim},
		{Name: "xsetid", Arity: -3, Flags: Write | DenyOOM | Fast, Keys: KeyAt(1, RW|Update), Group: "stream",
			Since: "5.0.0", Cost: "O(1)", Syntax: "key last-id [ENTRIESADDED entries-added] [MAXDELETEDID max-deleted-id]",
			Summary: "Set the last ID of a stream", Parse: parseXSetID},
		{Name: "xinfo", Arity: -2, Group: "stream", Since: "5.0.0", Cost: "O(n) in the reply",
			Summary: "Describe streams, groups and consumers", Subs: []*Spec{
				{Name: "stream", Arity: -3, Flags: Read, Keys: KeyAt(2, RO|Access), Since: "5.0.0",
					Cost: "O(n) in a hundredth of the entries", Syntax: "key [FULL [COUNT count]]", Summary: "Describe a stream",
					Parse: parseXInfo, Reply: replyInfoMap, paged: pageInfoMap},
				{Name: "groups", Arity: 3, Flags: Read, Keys: KeyAt(2, RO|Access), Since: "5.0.0", Cost: "O(n)", Syntax: "key",
					Summary: "Describe the groups", Parse: SubKey(statemachine.OpXGroups), Reply: replyInfoMaps},
				{Name: "consumers", Arity: 4, Flags: Read, Keys: KeyAt(2, RO|Access), Since: "5.0.0", Cost: "O(n)",
					Syntax: "key group", Summary: "Describe the consumers of a group", Parse: func(r *Request) string {
						r.Args = append(r.Args[:4:4], r.clock())
						return subKeyAnd(statemachine.OpXConsumers)(r)
					}, Reply: replyInfoMaps},
			}},
	}
}

// WrongSubcommand is Redis's error for arguments that a subcommand doesn't take.
func WrongSubcommand(args [][]byte) string {
	return "ERR unknown subcommand or wrong number of arguments for '" + Clip(args[1], 128) + "'. Try " + strings.ToUpper(string(args[0])) + " HELP."
}

// parseGroup reads XGROUP CREATE and SETID.
func parseGroup(op statemachine.Op) Parser {
	return func(r *Request) string {
		r.Cmd.Num = -1
		for i := 5; i < len(r.Args); i++ {
			switch {
			case op == statemachine.OpXGroupCreate && Is(r.Args[i], "mkstream"):
				r.Cmd.Flags = statemachine.FlagMake
			case Is(r.Args[i], "entriesread") && i+1 < len(r.Args):
				i++
				n, ok := wire.ParseInt(r.Args[i])
				if !ok {
					return ErrInteger
				}
				if n < -1 {
					return "ERR value for ENTRIESREAD must be positive or -1"
				}
				r.Cmd.Num = n
			default:
				return WrongSubcommand(r.Args)
			}
		}
		r.Args = r.Args[:5]
		return subKeyAnd(op)(r)
	}
}

func parseXReadGroup(r *Request) string {
	o, text := parseReadOptions(r, true)
	if text != "" {
		return text
	}
	if o.group == nil {
		return "ERR Missing GROUP option for XREADGROUP"
	}
	r.Cmd.Op, r.Cmd.Num = statemachine.OpXReadGroup, o.count
	r.Blocks, r.Timeout = o.block >= 0, o.block
	if o.noAck {
		r.Cmd.Flags = statemachine.FlagNoAck
	}
	r.Cmd.Args = append(append(r.Cmd.Args, o.group, o.consumer), r.Args[o.streams:]...)
	return ""
}

// clock returns the time from which a read computes idle times. A script passes 0, which means log time.
func (r *Request) clock() []byte {
	if r.Script {
		return []byte("0")
	}
	return strconv.AppendInt(nil, r.Env.Now().UnixMilli(), 10)
}

func parseXPending(r *Request) string {
	args := r.Args
	if len(args) == 3 {
		return KeyAnd(statemachine.OpXPending)(r)
	}
	if len(args) < 6 || len(args) > 9 {
		return ErrSyntax
	}
	args = args[3:]
	if Is(args[0], "idle") {
		n, ok := wire.ParseInt(args[1])
		if !ok {
			return ErrInteger
		}
		if len(args) < 5 {
			return ErrSyntax
		}
		r.Cmd.Seq, args = uint64(n), args[2:]
	}
	count, ok := wire.ParseInt(args[2])
	if !ok {
		return ErrInteger
	}
	first, text := parseInterval(args[0], false)
	if text != "" {
		return text
	}
	last, text := parseInterval(args[1], true)
	if text != "" {
		return text
	}
	r.Cmd.Op, r.Cmd.Num = statemachine.OpXDeliveries, max(count, 0)
	r.Cmd.Args = append(r.Cmd.Args, r.Args[1], r.Args[2], []byte(first.String()), []byte(last.String()), r.clock())
	if len(args) > 3 {
		r.Cmd.Args = append(r.Cmd.Args, args[3])
	}
	return r.CheckKey(r.Args[1])
}

// replyXPending writes a list, or a summary whose consumers are null if there are none.
func replyXPending(_ *Env, w *wire.Writer, res statemachine.Result, _ uint64) {
	if n := len(res.Array); n == 4 && res.Array[n-1].Kind == statemachine.ResultNil {
		w.Array(4)
		w.Int(0)
		w.Null()
		w.Null()
		w.NullArray()
		return
	}
	WriteResult(w, res)
}

func parseXAutoClaim(r *Request) string {
	idle, ok := wire.ParseInt(r.Args[4])
	if !ok {
		return "ERR Invalid min-idle-time argument for XAUTOCLAIM"
	}
	from, text := parseInterval(r.Args[5], false)
	if text != "" {
		return text
	}
	r.Cmd.Op, r.Cmd.Num, r.Cmd.Seq = statemachine.OpXAutoClaim, max(idle, 0), 100
	for i := 6; i < len(r.Args); i++ {
		switch {
		case Is(r.Args[i], "count") && i+1 < len(r.Args):
			i++
			n, ok := wire.ParseInt(r.Args[i])
			if !ok || n < 1 || n > math.MaxInt64/16 {
				return "ERR COUNT must be > 0"
			}
			r.Cmd.Seq = uint64(n)
		case Is(r.Args[i], "justid"):
			r.Cmd.Flags = statemachine.FlagJustID
		default:
			return ErrSyntax
		}
	}
	r.Cmd.Args = append(append(r.Cmd.Args, r.Args[1:4]...), []byte(from.String()))
	return r.CheckKey(r.Args[1])
}

func parseXSetID(r *Request) string {
	last, ok := statemachine.ParseStreamID(r.Args[2], 0)
	if !ok {
		return errStreamID
	}
	r.Cmd.Op, r.Cmd.Num = statemachine.OpXSetID, -1
	var removed []byte
	for i := 3; i < len(r.Args); i += 2 {
		if i+1 == len(r.Args) {
			return ErrSyntax
		}
		switch value := r.Args[i+1]; {
		case Is(r.Args[i], "entriesadded"):
			n, ok := wire.ParseInt(value)
			if !ok {
				return ErrInteger
			}
			if n < 0 {
				return "ERR entries_added must be positive"
			}
			r.Cmd.Num = n
		case Is(r.Args[i], "maxdeletedid"):
			id, ok := statemachine.ParseStreamID(value, 0)
			if !ok {
				return errStreamID
			}
			if last.MS < id.MS || last.MS == id.MS && last.Seq < id.Seq {
				return "ERR The ID specified in XSETID is smaller than the provided max_deleted_entry_id"
			}
			removed = value
		default:
			return ErrSyntax
		}
	}
	r.Cmd.Args = append(r.Cmd.Args, r.Args[1], r.Args[2], removed)
	return r.CheckKey(r.Args[1])
}

// parseXInfo parses XINFO STREAM key [FULL [COUNT count]]. Redis checks the key before the options.
func parseXInfo(r *Request) string {
	options := r.Args[3:]
	if len(options) == 0 {
		return SubKey(statemachine.OpXInfo)(r)
	}
	text := ""
	r.Cmd.Num = 10
	switch {
	case len(options) != 1 && len(options) != 3, !Is(options[0], "full"), len(options) == 3 && !Is(options[1], "count"):
		text = WrongSubcommand(r.Args)
	case len(options) == 3:
		n, ok := wire.ParseInt(options[2])
		if !ok {
			text = ErrInteger
		}
		if n >= 0 {
			r.Cmd.Num = n
		}
	}
	if text != "" {
		r.Args = r.Args[1:]
		return r.lookFirst("stream", text, func(w *wire.Writer) { w.Error("ERR no such key") })
	}
	return SubKey(statemachine.OpXInfoFull)(r)
}

// replyInfoMap writes name-value pairs as a map. Nested groups and consumers are maps too.
func replyInfoMap(env *Env, w *wire.Writer, res statemachine.Result, aux uint64) {
	w.Map(len(res.Array) / 2)
	for i := 0; i+1 < len(res.Array); i += 2 {
		name, value := res.Array[i].Bytes, res.Array[i+1]
		w.Bulk(name)
		if value.Kind == statemachine.ResultArray && (string(name) == "groups" || string(name) == "consumers") {
			replyInfoMaps(env, w, value, aux)
		} else {
			WriteResult(w, value)
		}
	}
}

func replyInfoMaps(env *Env, w *wire.Writer, res statemachine.Result, aux uint64) {
	w.Array(len(res.Array))
	for _, e := range res.Array {
		replyInfoMap(env, w, e, aux)
	}
}
