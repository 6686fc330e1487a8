package command

// Flags is a set of command flags.
type Flags uint32

// The flags of commands.
const (
	// COMMAND reports these, under FlagNames.
	Write    Flags = 1 << iota // goes through the log
	Read                       // linearizable read
	DenyOOM                    // may use more memory
	Admin                      // hidden from MONITOR and SLOWLOG
	PubSub                     // publishes or subscribes
	NoScript                   // not allowed in scripts
	Blocking                   // blocks until there is data
	Loading                    // answered while the node starts or has no leader
	Fast                       // O(1) or O(log n)
	NoAuth                     // allowed before AUTH
	NoMulti                    // not allowed in a transaction

	NoData     // with Write or Read: Redis classifies it as neither, so COMMAND and ACLs don't either
	Local      // answered by this node alone
	Cluster    // with Local: the handler itself changes the whole cluster
	FlushFirst // slow local handler: earlier requests are submitted before it runs
	Immediate  // runs immediately between MULTI and EXEC
	Script     // runs a script
	AnyNode    // never redirected with MOVED
	Secret     // hidden from MONITOR: may contain a password
	Subscribed // allowed on a RESP2 connection that has subscriptions
	Pushes     // replies with push messages, which CLIENT REPLY does not suppress
	Audit      // logged with its arguments, user, client address and log index
	NoPause    // not delayed by CLIENT PAUSE
	Selects    // changes the selected database
	Patterns   // its channels are patterns
)

// FlagNames are the names of the flags that COMMAND reports, by bit.
var FlagNames = []string{"write", "readonly", "denyoom", "admin", "pubsub", "noscript", "blocking", "loading", "fast", "no_auth", "no_multi"}

// Category is a set of ACL categories.
type Category uint32

// The categories, in the order of categoryNames.
const (
	CatKeyspace Category = 1 << iota
	catRead
	catWrite
	catSet
	catSortedSet
	catList
	catHash
	catString
	catBitmap
	catHyperLogLog
	catGeo
	catStream
	catPubSub
	CatAdmin
	catFast
	catSlow
	CatBlocking
	CatDangerous
	CatConnection
	catTransaction
	catScripting
)

var categoryNames = []string{
	"keyspace", "read", "write", "set", "sortedset", "list", "hash", "string", "bitmap", "hyperloglog", "geo", "stream", "pubsub",
	"admin", "fast", "slow", "blocking", "dangerous", "connection", "transaction", "scripting",
}

// groupCategory is the default of Spec.ACL.
var groupCategory = map[string]Category{
	"generic": CatKeyspace, "set": catSet, "sorted-set": catSortedSet, "list": catList, "hash": catHash, "string": catString,
	"bitmap": catBitmap, "hyperloglog": catHyperLogLog, "geo": catGeo, "stream": catStream,
	"connection": CatConnection, "transactions": catTransaction, "scripting": catScripting,
}

// flagCategory holds the categories that flags imply.
var flagCategory = map[Flags]Category{
	Write: catWrite, Read: catRead, Admin: CatAdmin | CatDangerous, PubSub: catPubSub, Fast: catFast, Blocking: CatBlocking,
}

// ReportedFlags returns the flags as clients see them.
func (c *Spec) ReportedFlags() Flags {
	if c.Flags&NoData != 0 {
		return c.Flags &^ (Write | Read)
	}
	return c.Flags
}

// Categories returns the names of the ACL categories of c, without the @.
func (c *Spec) Categories() []string {
	set := c.ACL
	for flag, implied := range flagCategory {
		if c.ReportedFlags()&flag != 0 {
			set |= implied
		}
	}
	if c.Flags&Script != 0 {
		set &^= catRead // +@read must not allow scripts
	}
	if set&catFast == 0 {
		set |= catSlow
	}
	return BitNames(set, categoryNames)
}
