package resp

import (
	"context"
	"errors"
	"fmt"

	"github.com/raftkv/raftkv/node"
	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/statemachine"
)

// outcome is one row of what a client may be told instead of a result.
type outcome struct {
	prefix string
	err    error // what the node says; nil is any other error
	means  string
}

// notApplied lists the errors of requests that surely did nothing.
func notApplied() []outcome {
	return []outcome{
		{"CLUSTERDOWN", node.ErrNoLeader, "no leader at present, or the leader can't be reached"},
		{"CLUSTERDOWN", node.ErrFull, "the disk of this node is full, so it lacks newer entries; try another node"},
		{"LOADING", node.ErrNotReady, "the node is still starting, or installing a snapshot; try another node"},
		{"BUSY", node.ErrBusy, "too many requests are waiting"},
		{"BUSY", raft.ErrBusy, "too many writes are in flight"},
		{"NOSPACE", node.ErrNoSpace, "disk space is low; reads and deletes still work"},
		{"TRYAGAIN", raft.ErrTransfer, "leadership is being transferred"},
		{"TRYAGAIN", node.ErrEarlier, "an earlier write of this connection was not applied"},
		{"TRYAGAIN", node.ErrInstalled, "a snapshot was installed during the read; retry"},
		{"TRYAGAIN", node.ErrShutdown, "the node is shutting down"},
		{"ERR", node.ErrLevel, "a node of the cluster is too old for the command"},
		{"ERR", node.ErrInternal, "a bug in the server; the log of the node has the details"},
		{"TRYAGAIN", nil, "any other reason"},
	}
}

// prefix is what the first word of an error reply tells about the request's fate.
type prefix struct {
	prefix, outcome, means string
}

// What happened to a request. One that is repeated in a session may meet the marks of its own earlier attempt.
const (
	surelyNot = "not applied"
	notNow    = "this attempt did nothing"
)

// prefixes lists the first words of all error replies. A word that is new needs a row
// here: a test looks for it.
func prefixes() []prefix {
	var list []prefix
	for _, o := range notApplied() {
		list = append(list, prefix{o.prefix, surelyNot, o.means})
	}
	return append(list, []prefix{
		{unknownPrefix, "unknown", "the write, or a later one in the pipeline, may have been applied or may still be; with ONCE, retry with the same sequence number"},
		{statemachine.PrefixSessionExpired, notNow, "the session is unknown or expired: open another; an earlier attempt may have run"},
		{statemachine.PrefixSeqOld, "applied before", "the result of this sequence number is no longer stored"},
		{statemachine.PrefixSeqGap, surelyNot, "an earlier sequence number of the session is missing"},
		{statemachine.PrefixSeqReused, notNow, "the sequence number was used by another request, which may be an earlier attempt at this one"},
		{refusedPrefix, surelyNot, "the membership change or transfer would be unsafe; DRYRUN says the same"},
		{notLeaderPrefix, surelyNot, "send membership changes and transfers to the leader, whose address follows"},
		{"MOVED", surelyNot, "`redis.follower: moved`: ask the leader, at the address after the slot"},
		{"NOQUORUM", surelyNot, "this node reaches too few voters (SENTINEL CKQUORUM)"},
		{"NOGOODSLAVE", surelyNot, "no other voter can take over (SENTINEL FAILOVER)"},
		{"IDONTKNOW", surelyNot, "this node reaches no leader; ask another (SENTINEL GET-MASTER-ADDR-BY-NAME)"},
		{"NOAUTH", surelyNot, "AUTH first"},
		{"WRONGPASS", surelyNot, "unknown or disabled user, or wrong password"},
		{"NOPERM", surelyNot, "the user may not run this, or not with these keys or channels"},
		{"NOPROTO", surelyNot, "unsupported protocol version in HELLO"},
		{"NOGROUP", surelyNot, "the stream or its consumer group is missing: XGROUP CREATE makes it"},
		{"BUSYKEY", surelyNot, "the key exists, and RESTORE has no REPLACE"},
		{"BUSYGROUP", surelyNot, "there is a consumer group of this name"},
		{"NOSCRIPT", surelyNot, "no such script is loaded: send its text with EVAL"},
		{"UNBLOCKED", surelyNot, "CLIENT UNBLOCK ended the wait"},
		{"NOTBUSY", surelyNot, "no script is running on this node"},
		{"INVALIDOBJ", surelyNot, "the key holds a corrupt HyperLogLog"},
		{"IOERR", "unknown", "after a failed MIGRATE, each key is here, at the target, or both"},
		{"OOM", surelyNot, "the data is at its memory limit; reads and deletes still work"},
		{"WRONGTYPE", surelyNot, "the key holds a value of another type"},
		{"EXECABORT", surelyNot, "a command could not be queued or exceeded a limit, so the transaction was discarded"},
		{"ERR", surelyNot, "invalid request; the text matches Redis. MIGRATE may have moved some of its keys"},
	}...)
}

// The prefix of an outcome that is unknown, and the text behind its reason.
const (
	unknownPrefix = "UNKNOWNOUTCOME"
	unknownText   = "; the write may have taken effect or may yet do so"
)

// refuses reports whether a reply is a refusal that clients repeat by themselves,
// and with it the whole pipeline around it: nothing behind it may take effect.
func refuses(r *node.Reply) bool { return r.Outcome == node.NotApplied && node.Repeated(r.Err) }

// overtakenText is the error reply for a refused request if something that was
// under way behind it took effect, or may yet do so. No client repeats that word.
func overtakenText(err error) string {
	return unknownPrefix + " " + err.Error() + "; this request did nothing, but a later one of this connection took effect or may yet do so"
}

// outcomeText is the error reply for a request without a result. A read has no
// effect, so that its outcome is never unknown: it may be asked again.
func outcomeText(o node.Outcome, err error, read bool) string {
	if err == nil {
		err = errors.New("no reason given")
	}
	if o == node.Unknown && !read {
		return unknownPrefix + " " + err.Error() + unknownText
	}
	if e, ok := errors.AsType[*raft.NotLeaderError](err); ok {
		if e.Leader == raft.None {
			return "CLUSTERDOWN " + err.Error()
		}
		return "TRYAGAIN " + err.Error()
	}
	for _, row := range notApplied() {
		if row.err == nil || errors.Is(err, row.err) {
			return row.prefix + " " + err.Error()
		}
	}
	return "TRYAGAIN " + err.Error()
}

// Prefixes of answers to changes of the cluster.
const (
	refusedPrefix   = "REFUSED"   // the change would be unsafe, or makes no sense; nothing was changed
	notLeaderPrefix = "NOTLEADER" // the next word is where the leader serves clients; nothing was changed
)

// adminText is the error reply for a change of the cluster.
func adminText(err error, st node.Status) string {
	for _, unknown := range []error{node.ErrTimeout, node.ErrLostLead, node.ErrLostLink, context.DeadlineExceeded, context.Canceled} {
		if errors.Is(err, unknown) {
			return fmt.Sprintf("%s %v; look at the members before trying again", unknownPrefix, err)
		}
	}
	if e, ok := errors.AsType[*raft.ChangeError](err); ok {
		// People know a node by its name. The same error refuses transfers.
		who, id := fmt.Sprintf("node %v", e.ID), e.ID.String()
		for _, m := range st.Members {
			if m.ID == id {
				who = m.Name
			}
		}
		return fmt.Sprintf("%s %s: %s", refusedPrefix, who, e.Reason)
	}
	if _, ok := errors.AsType[*raft.NotLeaderError](err); ok {
		if m, ok := leaderOf(&st); ok {
			return notLeaderPrefix + " " + m.Client + " this node doesn't lead, " + m.Name + " does"
		}
		return outcomeText(node.NotApplied, err, true)
	}
	if errors.Is(err, raft.ErrPending) || errors.Is(err, raft.ErrNotReady) {
		return "TRYAGAIN " + err.Error()
	}
	for _, row := range notApplied() {
		if row.err != nil && errors.Is(err, row.err) {
			return row.prefix + " " + err.Error()
		}
	}
	return "ERR " + err.Error()
}
