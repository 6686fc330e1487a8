package command

import (
	"math"

	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/statemachine"
)

func init() { register(databaseCommands) }

// databaseCommands move keys between databases.
func databaseCommands() []Spec {
	return []Spec{
		{Name: "move", Arity: 3, Flags: Write | Fast, Keys: KeyAt(1, RW|Access|Update), Group: "generic", Since: "1.0.0",
			Cost: "O(log n)", Syntax: "key db",
			Summary: "Move a key with its TTL to another database, unless it exists there", Parse: parseMove},
		{Name: "swapdb", Arity: 3, Flags: Write | Fast | Audit, ACL: CatKeyspace | CatDangerous, Group: "server",
			Since: "4.0.0", Cost: "O(n) in the blocked clients", Syntax: "index1 index2",
			Summary: "Swap the contents of two databases atomically", Parse: parseSwapDB},
	}
}

// Selection is the database of a connection or script.
type Selection struct {
	DB statemachine.DB
	// Failed is set after a refused SELECT. Many clients ignore that error, and would otherwise
	// overwrite or flush the keys of another database.
	Failed bool
}

// Error replies about databases.
const (
	errDBIndex    = "ERR DB index is out of range"
	ErrNoDatabase = "ERR no database is selected because the last SELECT failed; check its index (redis.databases) and the user's permissions"
)

// ParseDB parses a database number. text is the error reply.
func (e *Env) ParseDB(arg []byte) (db statemachine.DB, text string) {
	switch n, ok := wire.ParseInt(arg); {
	case !ok:
		return 0, ErrInteger
	case n < math.MinInt32 || n > math.MaxInt32:
		return 0, "ERR value is out of range, value must between -2147483648 and 2147483647"
	case n < 0 || n >= int64(e.Databases):
		return 0, errDBIndex
	default:
		return statemachine.DB(n), ""
	}
}

func parseMove(r *Request) string {
	db, text := r.Env.ParseDB(r.Args[2])
	if text != "" {
		return text
	}
	r.Cmd.Num = int64(db)
	return oneKey(statemachine.OpMove)(r)
}

func parseSwapDB(r *Request) string {
	a, first := r.Env.ParseDB(r.Args[1])
	b, second := r.Env.ParseDB(r.Args[2])
	switch {
	case first != "" && first != errDBIndex:
		return "ERR invalid first DB index"
	case second != "" && second != errDBIndex:
		return "ERR invalid second DB index"
	case first != "" || second != "":
		return errDBIndex
	}
	r.Cmd.Op, r.Cmd.Num, r.Cmd.Seq = statemachine.OpSwapDB, int64(a), uint64(b)
	return ""
}
