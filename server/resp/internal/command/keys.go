package command

import (
	"bytes"
	"math/rand/v2"
	"strconv"
	"strings"

	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/statemachine"
)

func init() { register(genericCommands) }

// genericCommands work on keys of any type.
func genericCommands() []Spec {
	return []Spec{
		{Name: "del", Arity: -2, Flags: Write, Keys: KeyRange(1, -1, 1, RM|Delete), Group: "generic", Since: "1.0.0",
			Cost: "O(n) in the keys", Syntax: "key [key ...]", Summary: "Delete keys; returns how many existed",
			Parse: allKeys(statemachine.OpDel)},
		{Name: "unlink", Arity: -2, Flags: Write | Fast, Keys: KeyRange(1, -1, 1, RM|Delete), Group: "generic",
			Since: "4.0.0", Cost: "O(n) in the keys", Syntax: "key [key ...]", Summary: "The same as DEL",
			Parse: allKeys(statemachine.OpDel)},
		{Name: "exists", Arity: -2, Flags: Read | Fast, Keys: KeyRange(1, -1, 1, RO), lookups: hitsCounted,
			Group: "generic", Since: "1.0.0", Cost: "O(n) in the keys", Syntax: "key [key ...]",
			Summary: "Count the keys that exist", Parse: allKeys(statemachine.OpExists)},
		{Name: "scan", Arity: -2, Flags: Read, Group: "generic", Since: "2.8.0", Cost: "O(count)",
			Syntax: "cursor [MATCH pattern] [COUNT count] [TYPE type]", Summary: "Iterate over the keys in byte order",
			Parse: parseScan, Reply: replyScan},
		{Name: "dbsize", Arity: 1, Flags: Read | Fast, ACL: CatKeyspace, Group: "server", Since: "1.0.0", Cost: "O(1)",
			Summary: "Count the keys of the selected database",
			Parse:   func(r *Request) string { r.Cmd.Op = statemachine.OpDBSize; return "" }},
		{Name: "flushall", Arity: -1, Flags: Write | Audit, ACL: CatKeyspace | CatDangerous, Group: "server",
			Since: "1.0.0", Cost: "O(1)", Syntax: "[ASYNC | SYNC]", Summary: "Delete the keys of all databases",
			Parse: func(r *Request) string {
				r.Cmd.Num = statemachine.FlushAll
				return parseFlush(r)
			}},
		{Name: "flushdb", Arity: -1, Flags: Write | Audit, ACL: CatKeyspace | CatDangerous, Group: "server",
			Since: "1.0.0", Cost: "O(1)", Syntax: "[ASYNC | SYNC]", Summary: "Delete the keys of the selected database",
			Parse: parseFlush},
		{Name: "type", Arity: 2, Flags: Read | Fast, Keys: KeyAt(1, RO), Group: "generic", Since: "1.0.0", Cost: "O(1)",
			Syntax: "key", Summary: "Get the type of a key: string, hash, set, list, zset, stream or none",
			Parse: oneKey(statemachine.OpEncoding), Reply: replyType},
		{Name: "touch", Arity: -2, Flags: Read | Fast, Keys: KeyRange(1, -1, 1, RO), Group: "generic", Since: "3.2.1",
			Cost: "O(n) in the keys", Syntax: "key [key ...]", Summary: "Count the keys that exist",
			Parse: allKeys(statemachine.OpExists)},
		{Name: "keys", Arity: 2, Flags: Read, ACL: CatKeyspace | CatDangerous, Group: "generic", Since: "1.0.0",
			Cost: "O(n) in all keys; nothing else is applied meanwhile", Syntax: "pattern",
			Summary: "List the keys that match", Parse: func(r *Request) string {
				r.Cmd.Op = statemachine.OpKeys
				r.Cmd.Args = append(r.Cmd.Args, r.Args[1])
				return CheckPattern(r.Args[1])
			}},
		{Name: "randomkey", Arity: 1, Flags: Read, Group: "generic", Since: "1.0.0", Cost: "O(log n)",
			Summary: "Get a random key", Parse: func(r *Request) string {
				// A read runs on one node only, so it needs no replicated seed.
				r.Cmd.Op, r.Cmd.Num = statemachine.OpRandomKey, rand.Int64()
				return ""
			}},
		{Name: "rename", Arity: 3, Flags: Write, Keys: KeyAt(1, RW|Access|Delete).And(KeyAt(2, OW|Update)),
			Group: "generic", Since: "1.0.0", Cost: "O(log n)", Syntax: "key newkey",
			Summary: "Rename a key, overwriting newkey", Parse: allKeys(statemachine.OpRename)},
		{Name: "renamenx", Arity: 3, Flags: Write | Fast, Keys: KeyAt(1, RW|Access|Delete).And(KeyAt(2, OW|Insert)),
			Group: "generic", Since: "1.0.0", Cost: "O(log n)", Syntax: "key newkey",
			Summary: "Rename a key unless newkey exists", Parse: func(r *Request) string {
				r.Cmd.Flags = statemachine.FlagNX
				return allKeys(statemachine.OpRename)(r)
			}},
		{Name: "copy", Arity: -3, Flags: Write | DenyOOM, Keys: KeyAt(1, RO|Access).And(KeyAt(2, OW|Update)),
			Group: "generic", Since: "6.2.0", Cost: "O(log n)", Syntax: "source destination [DB destination-db] [REPLACE]",
			Summary: "Copy a key with its TTL", Parse: parseCopy},
		{Name: "object", Arity: -2, Group: "generic", Since: "2.2.3", Cost: "O(1)",
			Summary: "Inspect how a value is stored", Subs: []*Spec{
				{Name: "encoding", Arity: 3, Flags: Read, Keys: KeyAt(2, RO), Since: "2.2.3", Cost: "O(1)", Syntax: "key",
					Summary: "Get the encoding that Redis would use for the value", Parse: SubKey(statemachine.OpEncoding),
					Reply: replyEncoding},
				{Name: "freq", Arity: 3, Flags: Read, Keys: KeyAt(2, RO), Since: "4.0.0", Cost: "O(1)", Syntax: "key",
					Summary: "Get how often the key was used recently, up to 255; needs an LFU policy", Parse: parseFreq,
					Reply: replyFreq},
				{Name: "idletime", Arity: 3, Flags: Read, Keys: KeyAt(2, RO), Since: "2.2.3", Cost: "O(1)", Syntax: "key",
					Summary: "Not tracked: an error", Parse: SubKey(statemachine.OpEncoding), Reply: replyNotTracked(errNoIdle)},
				{Name: "refcount", Arity: 3, Flags: Read, Keys: KeyAt(2, RO), Since: "2.2.3", Cost: "O(1)", Syntax: "key",
					Summary: "Return 1: values are not shared", Parse: SubKey(statemachine.OpExists), Reply: replyRefCount},
			}},
		{Name: "memory", Arity: -2, Group: "server", Since: "4.0.0", Cost: "O(1)", Summary: "Inspect memory usage",
			Subs: []*Spec{
				{Name: "usage", Arity: -3, Flags: Read, Keys: KeyAt(2, RO), Since: "4.0.0", Cost: "O(1)",
					Syntax: "key [SAMPLES count]", Summary: "Estimate the bytes that a key takes", Parse: parseMemoryUsage},
			}},
	}
}

// MaxPatternBytes bounds a glob pattern from its first special byte on. Matching may compare that part with
// every byte of every key, and blocks the applier meanwhile.
const MaxPatternBytes = 1 << 10

// CheckPattern returns the error reply for a pattern above MaxPatternBytes, or "".
func CheckPattern(pattern []byte) string {
	literal := 0
	for literal < len(pattern) && strings.IndexByte("*?[", pattern[literal]) < 0 {
		if pattern[literal] == '\\' {
			literal++
		}
		literal++
	}
	if len(pattern)-literal <= MaxPatternBytes {
		return ""
	}
	return "ERR pattern of " + strconv.Itoa(len(pattern)-literal) + " bytes from its first *, ? or [ on is above the limit of " + strconv.Itoa(MaxPatternBytes) + " bytes"
}

// MaxScanCount bounds the COUNT of a scan, because the applier reads a page in one step.
const MaxScanCount = 10_000

func parseScan(r *Request) string {
	id, err := strconv.ParseUint(string(r.Args[1]), 10, 64)
	if err != nil {
		return "ERR invalid cursor"
	}
	var pattern []byte
	count, only := int64(10), []byte(nil)
	for i := 2; i < len(r.Args); i += 2 {
		if i+1 >= len(r.Args) {
			return ErrSyntax
		}
		name, value := r.Args[i], r.Args[i+1]
		switch {
		case Is(name, "match"):
			pattern = value
		case Is(name, "count"):
			n, ok := wire.ParseInt(value)
			if !ok {
				return ErrInteger
			}
			if n < 1 {
				return ErrSyntax
			}
			count = min(n, MaxScanCount)
		case Is(name, "type"):
			only = Lower(nil, value)
		default:
			return ErrSyntax
		}
	}
	after := ""
	if id != 0 {
		var ok bool
		if after, ok = r.Env.findCursor(id); !ok {
			return "ERR invalid cursor: it is too old, or its node can't be reached; start again with 0"
		}
	}
	r.Scan(after, pattern, count)
	if only != nil {
		r.Cmd.Op = statemachine.OpScanType
		r.Cmd.Args = [][]byte{[]byte(after), pattern, only}
	}
	r.Aux = id
	return CheckPattern(pattern)
}

// Scan makes the command an OpScan that starts after a key.
func (r *Request) Scan(after string, pattern []byte, count int64) {
	r.Cmd.Op, r.Cmd.Num = statemachine.OpScan, count
	r.Cmd.Args = append(r.Cmd.Args, []byte(after))
	if len(pattern) > 0 && string(pattern) != "*" {
		r.Cmd.Args = append(r.Cmd.Args, pattern)
	}
}

// replyScan writes a page of keys, with a new cursor for the key that the scan continues after.
func replyScan(env *Env, w *wire.Writer, res statemachine.Result, aux uint64) {
	if len(res.Array) == 0 {
		w.Error("ERR node answered a scan without a cursor")
		return
	}
	after, keys := res.Array[0].Bytes, res.Array[1:]
	w.Array(2)
	if len(after) == 0 {
		w.BulkString("0")
	} else {
		w.BulkString(strconv.FormatUint(env.Cursors.next(aux, string(after)), 10))
	}
	w.Array(len(keys))
	for _, k := range keys {
		w.Bulk(k.Bytes)
	}
}

func parseFlush(r *Request) string {
	if len(r.Args) > 2 || len(r.Args) == 2 && !Is(r.Args[1], "sync") && !Is(r.Args[1], "async") {
		return ErrSyntax
	}
	r.Cmd.Op = statemachine.OpFlush
	return ""
}

func replyType(_ *Env, w *wire.Writer, res statemachine.Result, _ uint64) {
	name, _, other := strings.Cut(string(res.Bytes), " ")
	switch {
	case res.Kind == statemachine.ResultNil:
		w.Status("none")
	case other:
		w.Status(name)
	default:
		w.Status("string") // the result holds only its encoding
	}
}

// replyEncoding writes the encoding. Except for strings, the result has the type in front of it.
func replyEncoding(_ *Env, w *wire.Writer, res statemachine.Result, _ uint64) {
	if res.Kind == statemachine.ResultNil {
		w.Null()
		return
	}
	w.Bulk(res.Bytes[bytes.IndexByte(res.Bytes, ' ')+1:])
}

func parseCopy(r *Request) string {
	for i := 3; i < len(r.Args); i++ {
		switch arg := r.Args[i]; {
		case Is(arg, "replace"):
			r.Cmd.Flags |= statemachine.FlagReplace
		case Is(arg, "db") && i+1 < len(r.Args):
			i++
			db, text := r.Env.ParseDB(r.Args[i])
			if text != "" {
				return text
			}
			r.Cmd.Flags, r.Cmd.Num = r.Cmd.Flags&^statemachine.FlagToDB, 0
			if db != r.Selected.DB { // the flag needs a newer cluster version
				r.Cmd.Flags, r.Cmd.Num = r.Cmd.Flags|statemachine.FlagToDB, int64(db)
			}
		default:
			return ErrSyntax
		}
	}
	r.Args = r.Args[:3]
	return allKeys(statemachine.OpCopy)(r)
}

const (
	errNoFreq = "ERR An LFU maxmemory policy is not selected, access frequency not tracked. Please note that when switching between policies at runtime LRU and LFU data will take some time to adjust."
	errNoIdle = "ERR idle time is not tracked: reads of any node would have to be written down"
)

// replyNotTracked writes an error, or nil if the key is missing.
func replyNotTracked(text string) Replier {
	return func(_ *Env, w *wire.Writer, res statemachine.Result, _ uint64) {
		if res.Kind == statemachine.ResultNil {
			w.Null()
		} else {
			w.Error(text)
		}
	}
}

func replyRefCount(_ *Env, w *wire.Writer, res statemachine.Result, _ uint64) {
	if res.Int > 0 {
		w.Int(1)
	} else {
		w.Null()
	}
}

func parseMemoryUsage(r *Request) string {
	for i := 3; i < len(r.Args); i += 2 {
		if !Is(r.Args[i], "samples") || i+1 == len(r.Args) {
			return ErrSyntax
		}
		n, ok := wire.ParseInt(r.Args[i+1])
		if !ok {
			return ErrInteger
		}
		if n < 0 {
			return ErrSyntax
		}
	}
	return SubKey(statemachine.OpMemory)(r)
}

// parseFreq asks the state machine only whether the key exists, since counts are not replicated.
func parseFreq(r *Request) string {
	r.Aux = statemachine.UsageKey(r.Selected.DB, string(r.Args[2]))
	return SubKey(statemachine.OpEncoding)(r)
}

func replyFreq(env *Env, w *wire.Writer, res statemachine.Result, aux uint64) {
	if res.Kind != statemachine.ResultNil && env.Frequency != nil {
		if count, ok := env.Frequency(aux); ok {
			w.Int(int64(count))
			return
		}
	}
	replyNotTracked(errNoFreq)(env, w, res, aux)
}
