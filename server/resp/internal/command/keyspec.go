package command

import (
	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/server/access"
)

// KeyUse holds the flags of a Redis key specification: one of the first four, and any of the rest.
type KeyUse uint16

// The flags of key specifications.
const (
	RO         KeyUse = 1 << iota // does not modify the key
	RW                            // modifies the existing value
	OW                            // overwrites it
	RM                            // removes the key
	Access                        // returns or copies user data: needs read permission
	Update                        // needs write permission, as do the next two
	Insert                        // only adds data
	Delete                        // removes data
	Variable                      // the options decide, see Spec.FindKeys
	NotKey                        // only routed like a key: a shard channel
	Incomplete                    // the specification may miss keys
)

// KeyUseNames are the names of the bits of a KeyUse.
var KeyUseNames = []string{"RO", "RW", "OW", "RM", "access", "update", "insert", "delete", "variable_flags", "not_key", "incomplete"}

// BitNames returns names[i] for each bit i that is set.
func BitNames[T ~uint16 | ~uint32](bits T, names []string) (set []string) {
	for i, name := range names {
		if bits>>i&1 != 0 {
			set = append(set, name)
		}
	}
	return set
}

// Need returns the ACL key permissions that u requires.
func (u KeyUse) Need() (n access.Need) {
	if u&Access != 0 {
		n |= access.Read
	}
	if u&(Update|Insert|Delete) != 0 {
		n |= access.Write
	}
	return n
}

// KeySpec locates a group of keys among the arguments. With First == 0 only Spec.FindKeys can locate them.
type KeySpec struct {
	Use               KeyUse
	First, Last, Step int    // argument indexes; a negative Last counts from the end
	Counted           bool   // argument First is the number of keys, which follow it
	Keyword           string // the keys follow this word, searched from First on; Last is relative to the first key
	limit             int    // n > 1: only the first 1/n of the range are keys
}

// KeySpecs describes all keys of a command.
type KeySpecs []KeySpec

// KeyVisitor receives the argument index of a key, and returns false to stop.
type KeyVisitor func(i int, use KeyUse) bool

// KeyAt describes one key, at argument i.
func KeyAt(i int, use KeyUse) KeySpecs { return KeyRange(i, i, 1, use) }

// KeyRange describes keys from argument first to last, which counts from the end if it is negative.
func KeyRange(first, last, step int, use KeyUse) KeySpecs {
	return KeySpecs{{Use: use, First: first, Last: last, Step: step}}
}

// keysCounted describes "numkeys key [key ...]" with numkeys at index i.
func keysCounted(i int, use KeyUse) KeySpecs {
	return KeySpecs{{Use: use, First: i, Step: 1, Counted: true}}
}

// And returns s followed by more.
func (s KeySpecs) And(more KeySpecs) KeySpecs { return append(s[:len(s):len(s)], more...) }

// Movable reports whether the positions of the keys depend on the arguments.
func (s KeySpec) Movable() bool { return s.First == 0 || s.Counted || s.Keyword != "" }

// FixedRange returns COMMAND's first key, last key and step, and whether there are keys outside of them.
func (s KeySpecs) FixedRange() (first, last, step int, movable bool) {
	for _, k := range s {
		if k.Movable() {
			return first, last, step, true
		}
		if first == 0 {
			first = k.First
		}
		last, step = k.Last, k.Step
	}
	return first, last, step, false
}

// EachKey visits the keys of a request whose arity has been checked.
func (c *Spec) EachKey(args [][]byte, visit KeyVisitor) {
	if c.FindKeys != nil {
		c.FindKeys(args, visit)
		return
	}
	for _, k := range c.Keys {
		first, last := k.First, k.Last
		switch {
		case k.Use&NotKey != 0:
			continue
		case k.Counted:
			n, ok := wire.ParseInt(args[first])
			if !ok || n < 1 || n >= int64(len(args)-first) {
				return // none, or the parser rejects the request
			}
			first, last = first+1, first+1+int(n-1)*k.Step
		case last < 0:
			last += len(args)
		}
		for i := first; i <= last && i < len(args); i += k.Step {
			if !visit(i, k.Use) {
				return
			}
		}
	}
}

// Describe writes s as COMMAND INFO does.
func (s KeySpec) Describe(w *wire.Writer) {
	step := func(name, kind string, fields int) {
		w.BulkString(name)
		w.Map(2)
		w.BulkString("type")
		w.BulkString(kind)
		w.BulkString("spec")
		w.Map(fields)
	}
	field := func(name string, n int) {
		w.BulkString(name)
		w.Int(int64(n))
	}
	w.Map(3)
	w.BulkString("flags")
	WriteStatuses(w, BitNames(s.Use, KeyUseNames))
	last := s.Last
	switch {
	case s.First == 0:
		step("begin_search", "unknown", 0)
		step("find_keys", "unknown", 0)
		return
	case s.Keyword != "":
		step("begin_search", "keyword", 2)
		w.BulkString("keyword")
		w.BulkString(s.Keyword)
		field("startfrom", s.First)
	default:
		step("begin_search", "index", 1)
		field("index", s.First)
		if last > 0 {
			last -= s.First
		}
	}
	if s.Counted {
		step("find_keys", "keynum", 3)
		field("keynumidx", 0)
		field("firstkey", 1)
		field("keystep", s.Step)
		return
	}
	step("find_keys", "range", 3)
	field("lastkey", last)
	field("keystep", s.Step)
	field("limit", s.limit)
}
