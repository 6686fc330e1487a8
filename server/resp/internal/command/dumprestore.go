package command

import (
	"errors"
	"fmt"

	"github.com/raftkv/raftkv/internal/rdb"
	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/statemachine"
)

const errPayloadFooter = "ERR DUMP payload version or checksum are wrong"

func init() { register(dumpCommands) }

func dumpCommands() []Spec {
	return []Spec{
		{Name: "dump", Arity: 2, Flags: Read, Keys: KeyAt(1, RO|Access), Group: "generic", Since: "2.6.0",
			Cost: "O(n) in the value", Syntax: "key", Summary: "Serialize a value in Redis's format",
			Parse: oneKey(statemachine.OpDump)},
		{Name: "restore", Arity: -4, Flags: Write | DenyOOM, ACL: CatKeyspace | CatDangerous, Keys: KeyAt(1, OW|Update),
			Group: "generic", Since: "2.6.0", Cost: "O(n log n) in the value",
			Syntax:  "key ttl serialized-value [REPLACE] [ABSTTL] [IDLETIME seconds] [FREQ frequency]",
			Summary: "Create a key from a DUMP of raftkv, Redis or Valkey; IDLETIME and FREQ are ignored",
			Parse:   parseRestore},
	}
}

func parseRestore(r *Request) string {
	flags, text := restoreOptions(r.Args[4:])
	if text != "" {
		return text
	}
	switch ttl, ok := wire.ParseInt(r.Args[2]); {
	case !ok:
		text = ErrInteger
	case ttl < 0:
		text = "ERR Invalid TTL value, must be >= 0"
	default:
		if r.Cmd.Flags, r.Cmd.Num = flags, ttl; ttl == 0 {
			r.Cmd.Flags &= statemachine.FlagReplace
		}
		text = r.withPayload(statemachine.OpRestore, r.Args[1], r.Args[3])
	}
	if text != "" && !OverLimit(text) && flags&statemachine.FlagReplace == 0 {
		return r.unlessMissing(statemachine.ErrorBusyKey, func(w *wire.Writer) { w.Error(text) })
	}
	return text
}

func restoreOptions(args [][]byte) (flags statemachine.Flags, text string) {
	flags = statemachine.FlagIn
	var idle, freq bool
	for ; len(args) > 0; args = args[1:] {
		switch {
		case Is(args[0], "replace"):
			flags |= statemachine.FlagReplace
		case Is(args[0], "absttl"):
			flags = flags&^statemachine.FlagIn | statemachine.FlagAt
		case len(args) > 1 && (Is(args[0], "idletime") && !freq || Is(args[0], "freq") && !idle):
			idle, freq, args = Is(args[0], "idletime"), Is(args[0], "freq"), args[1:]
			switch n, ok := wire.ParseInt(args[0]); {
			case !ok:
				return 0, ErrInteger
			case idle && n < 0:
				return 0, "ERR Invalid IDLETIME value, must be >= 0"
			case freq && (n < 0 || n > 255):
				return 0, "ERR Invalid FREQ value, must be >= 0 and <= 255"
			}
		default:
			return 0, ErrSyntax
		}
	}
	return flags, ""
}

// ParseXState parses RAFT XSTATE.
func ParseXState(r *Request) string {
	return r.withPayload(statemachine.OpXState, r.Args[2], r.Args[3])
}

// withPayload builds a command whose payload is validated and re-encoded for the log.
func (r *Request) withPayload(op statemachine.Op, key, payload []byte) string {
	limit := r.Env.Sizes().Command
	r.Env.Payloads.Add(1)
	v, err := rdb.ParsePayload(payload, limit)
	if err == nil && v.Feature == "" {
		payload = v.Payload()
	}
	if e, ok := errors.AsType[*rdb.UnsupportedError](err); ok {
		v.Feature, err = e.Feature, nil
	}
	switch {
	case errors.Is(err, rdb.ErrChecksum) || errors.Is(err, rdb.ErrVersion):
		return errPayloadFooter
	case errors.Is(err, rdb.ErrTooLarge) || len(key)+len(payload) > limit:
		return fmt.Sprintf("ERR the expanded payload is above the limit of %d bytes (limits.command_bytes); raftkv load and raftkv migrate take collections of any size", limit)
	case err != nil:
		return statemachine.ErrorBadPayload
	case v.Feature != "":
		return "ERR the payload uses " + v.Feature + ", which raftkv does not support"
	}
	r.Cmd.Op, r.Cmd.Args = op, append(r.Cmd.Args, key, payload)
	return r.CheckKey(key)
}

func parseFunctionDump(r *Request) string {
	r.Cmd.Op = statemachine.OpFunctions
	return ""
}

func replyFunctionDump(_ *Env, w *wire.Writer, res statemachine.Result, _ uint64) {
	sources := make([][]byte, len(res.Array))
	for i, source := range res.Array {
		sources[i] = source.Bytes
	}
	w.Bulk(rdb.FunctionPayload(sources))
}

func parseFunctionRestore(r *Request) string {
	switch {
	case len(r.Args) > 4:
		return "ERR unknown subcommand or wrong number of arguments for '" + string(r.Args[1]) + "'. Try FUNCTION HELP."
	case len(r.Args) == 3 || Is(r.Args[3], "append"):
	case Is(r.Args[3], "replace"):
		r.Cmd.Flags = statemachine.FlagReplace
	case Is(r.Args[3], "flush"):
		r.Cmd.Flags = statemachine.FlagFlush
	default:
		return "ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE."
	}
	sources, err := rdb.ParseFunctionPayload(r.Args[2], r.Env.Sizes().Value)
	if errors.Is(err, rdb.ErrChecksum) || errors.Is(err, rdb.ErrVersion) {
		return errPayloadFooter
	} else if err != nil {
		return "ERR " + err.Error()
	}
	return r.loadLibraries(sources)
}
