package resp

import wire "github.com/raftkv/raftkv/resp"

// A connection charges what it keeps between requests to the pool as memory.Kept, and a command that would keep
// more than the pool allows is refused. docs/decisions/0022-client-memory.md lists everything that clients can hold.

const errKeptMemory = "ERR subscriptions, tracked prefixes, watched keys and blocked commands use up their share of this node's memory budget"

// About the memory of these things, without their names.
const (
	subscriptionBytes = 128 // map slots in the connection and in its channel
	channelBytes      = 400 // once for all subscribers of a channel or pattern
	prefixBytes       = 352 // as if no other connection tracked it
	argumentBytes     = 24  // a slice header
	partBytes         = 48

	blockedArgumentBytes = 4 * argumentBytes // in the reader, the request and its copy
)

// freeBlockedBytes is the memory of a blocked command that is not charged, so that small ones touch no shared counter.
const freeBlockedBytes = 2 << 10

// keep charges what the connection keeps, and extra bytes more. It reports false if the pool refuses.
func (c *conn) keep(extra int) bool {
	names := c.subBytes + c.track.prefixBytes + c.watchBytes
	return c.ring.account.Keep(names + names/8 + c.subscribed()*subscriptionBytes + len(c.track.prefixes)*prefixBytes + extra)
}

// maxLocalReply bounds replies that a short request can make arbitrarily long, and that are built in one piece.
const maxLocalReply = 1 << 20

const errLocalReply = "ERR the reply is above the limit of 1 MiB; ask for less at once"

// writeBounded writes the reply that build makes. That should stop once its writer is above maxLocalReply.
func writeBounded(w *wire.Writer, build func(w *wire.Writer)) {
	reply := wire.Writer{Proto: w.Proto}
	if build(&reply); reply.Len() > maxLocalReply {
		w.Error(errLocalReply)
	} else {
		w.Raw(reply.Bytes())
	}
}
