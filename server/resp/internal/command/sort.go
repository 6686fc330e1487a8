package command

import (
	"bytes"

	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/statemachine"
)

func init() { register(sortCommands) }

func sortCommands() []Spec {
	const syntax = "key [BY pattern] [LIMIT offset count] [GET pattern [GET pattern ...]] [ASC | DESC] [ALPHA]"
	const cost = "O(n·log n) in the elements of the key"
	sources := KeyAt(1, RO|Access).And(KeySpecs{{Use: RO | Access}}) // BY and GET name more keys
	return []Spec{
		{Name: "sort", Arity: -2, Flags: Write | DenyOOM, ACL: catSet | catSortedSet | catList | CatDangerous,
			Keys: sources.And(KeySpecs{{Use: OW | Update}}), FindKeys: sortKeys, Group: "generic", Since: "1.0.0",
			Cost: cost, Syntax: syntax + " [STORE destination]",
			Summary: "Sort a list, set or sorted set, optionally by external keys", Parse: parseSort},
		{Name: "sort_ro", Arity: -2, Flags: Read, ACL: catSet | catSortedSet | catList | CatDangerous, Keys: sources,
			FindKeys: sortKeys, Group: "generic", Since: "7.0.0", Cost: cost, Syntax: syntax, Summary: "SORT without STORE",
			Parse: parseSort},
	}
}

// sortWords are the options of SORT, each with its number of arguments.
var sortWords = []struct {
	word string
	more int
}{{"asc", 0}, {"desc", 0}, {"alpha", 0}, {"limit", 2}, {"store", 1}, {"by", 1}, {"get", 1}}

// sortWord returns the option at the start of args and its arguments, or "".
func sortWord(args [][]byte) (word string, with [][]byte) {
	for _, o := range sortWords {
		if Is(args[0], o.word) && len(args) > o.more {
			return o.word, args[1 : 1+o.more]
		}
	}
	return "", nil
}

// sortKeys visits the source key and the last STORE key. The keys of BY and GET depend on the elements.
func sortKeys(args [][]byte, f KeyVisitor) {
	store := 0
	for i := 2; i < len(args); i++ {
		word, with := sortWord(args[i:])
		if i += len(with); word == "store" {
			store = i
		}
	}
	if f(1, RO|Access) && store > 0 && !Is(args[0], "sort_ro") {
		f(store, OW|Update)
	}
}

func parseSort(r *Request) string {
	var by, store []byte
	var get [][]byte
	unsorted := false
	all := int64(-1)
	r.Cmd.Op, r.Cmd.Seq = statemachine.OpSort, uint64(all)
	for i := 2; i < len(r.Args); i++ {
		word, with := sortWord(r.Args[i:])
		i += len(with)
		switch word {
		case "asc":
			r.Cmd.Flags &^= statemachine.FlagDesc
		case "desc":
			r.Cmd.Flags |= statemachine.FlagDesc
		case "alpha":
			r.Cmd.Flags |= statemachine.FlagAlpha
		case "limit":
			from, ok := wire.ParseInt(with[0])
			count, also := wire.ParseInt(with[1])
			if !ok || !also {
				return ErrInteger
			}
			r.Cmd.Num, r.Cmd.Seq = from, uint64(count)
		case "by":
			names := bytes.IndexByte(with[0], '*') >= 0
			if names && !r.User.Prefix("") {
				return "ERR BY option of SORT denied due to insufficient ACL permissions."
			}
			if !unsorted { // BY nosort overrides later BY options
				by, unsorted = with[0], !names
			}
			r.Cmd.Flags |= statemachine.FlagBy
		case "get":
			if !r.User.Prefix("") {
				return "ERR GET option of SORT denied due to insufficient ACL permissions."
			}
			get = append(get, with[0])
		default:
			if word == "" || Is(r.Args[0], "sort_ro") {
				return ErrSyntax
			}
			r.Cmd.Op, store = statemachine.OpSortStore, with[0]
			if text := r.CheckKey(store); text != "" {
				return text
			}
		}
	}
	if r.Cmd.Op == statemachine.OpSortStore {
		r.Cmd.Args = append(r.Cmd.Args, store)
	}
	r.Cmd.Args = append(append(r.Cmd.Args, r.Args[1], by), get...)
	return r.CheckKey(r.Args[1])
}
