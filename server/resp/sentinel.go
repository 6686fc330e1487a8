package resp

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/raftkv/raftkv/node"
	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/server/resp/internal/command"
	"github.com/raftkv/raftkv/statemachine"
)

// To Sentinel clients the leader is the master, the other members are its replicas, and every member is a Sentinel.
// Standalone nodes all report a master, so none of them is listed as a replica.

func init() { register(sentinelCommands) }

func sentinelCommands(*Server) []row {
	const flags = command.Local | command.Loading | command.NoScript | command.FlushFirst
	const cost = "O(n) in the members"
	return []row{
		{Spec: command.Spec{Name: "sentinel", Arity: -2, Group: "sentinel", ACL: command.CatConnection, Since: "2.8.4",
			Summary: "Find the leader, as with Redis Sentinel"}, subs: []*row{
			{Spec: command.Spec{Name: "ckquorum", Arity: 3, Flags: flags, Since: "2.8.4", Cost: cost, Syntax: "name",
				Summary: "Check that this node reaches a quorum"}, local: forMaster(sentinelCheckQuorum)},
			{Spec: command.Spec{Name: "failover", Arity: 3, Flags: flags | command.Admin | command.Cluster,
				ACL: command.CatAdmin, Since: "2.8.4", Cost: "waits for the cluster", Syntax: "name",
				Summary: "Transfer leadership to another voter"}, local: forMaster(sentinelFailover)},
			{Spec: command.Spec{Name: "get-master-addr-by-name", Arity: 3, Flags: flags, Since: "2.8.4", Cost: cost,
				Syntax: "name", Summary: "Get the leader's host and port"}, local: sentinelMasterAddr},
			{Spec: command.Spec{Name: "master", Arity: 3, Flags: flags, Since: "2.8.4", Cost: cost, Syntax: "name",
				Summary: "Describe the leader"}, local: forMaster(sentinelMaster)},
			{Spec: command.Spec{Name: "masters", Arity: 2, Flags: flags, Since: "2.8.4", Cost: cost,
				Summary: "Describe the leader, as a list of one"}, local: func(c *conn, _ [][]byte) {
				c.w.Array(1)
				sentinelMaster(c, c.awaitMaster())
			}},
			{Spec: command.Spec{Name: "myid", Arity: 2, Flags: flags, Since: "6.2.0", Cost: "O(1)",
				Summary: "Get this node's id"},
				local: func(c *conn, _ [][]byte) { c.w.BulkString(clusterID(c.srv.backend.Status().ID)) }},
			{Spec: command.Spec{Name: "replicas", Arity: 3, Flags: flags, Since: "5.0.0", Cost: cost, Syntax: "name",
				Summary: "Describe the followers"}, local: forMaster(sentinelReplicas)},
			{Spec: command.Spec{Name: "reset", Arity: 3, Flags: flags, Since: "2.8.4", Cost: "O(1)", Syntax: "pattern",
				Summary: "Count the matching masters; there is no discovered state to clear"}, local: sentinelReset},
			{Spec: command.Spec{Name: "sentinels", Arity: 3, Flags: flags, Since: "2.8.4", Cost: cost, Syntax: "name",
				Summary: "Describe the other members"}, local: forMaster(sentinelSentinels)},
			{Spec: command.Spec{Name: "slaves", Arity: 3, Flags: flags, Since: "2.8.0", Cost: cost, Syntax: "name",
				Summary: "Same as SENTINEL REPLICAS"}, local: forMaster(sentinelReplicas)},
		}},
	}
}

// topology is the cluster as this node reports it to Sentinel clients.
type topology struct {
	node.Status
	master node.MemberStatus // the leader; without a reachable one this node, which is then reported as down
	led    bool
}

func (s *Server) topology() *topology {
	t := &topology{Status: s.backend.Status()}
	t.master, t.led = leaderOf(&t.Status)
	// A follower loses its connection to a dead leader before it stops following it.
	t.led = t.led && (t.Leader == t.ID || s.cfg.Connected == nil || s.cfg.Connected(t.Leader))
	for _, m := range t.Members {
		if !t.led && m.ID == t.ID {
			t.master = m
		}
	}
	return t
}

// reaches reports whether a member is up, as far as this node knows.
func (s *Server) reaches(t *topology, m *node.MemberStatus) bool {
	return s.answers(&t.Status, m) && (t.led || m.ID != t.Leader)
}

// except returns the members other than id.
func (t *topology) except(id string) (members []node.MemberStatus) {
	for _, m := range t.Members {
		if m.ID != id {
			members = append(members, m)
		}
	}
	return members
}

// replicas returns the members that Sentinel clients may use as replicas.
func (s *Server) replicas(t *topology) []node.MemberStatus {
	if s.cfg.HideReplicas || s.cfg.Presentation == AsStandalone {
		return nil
	}
	return t.except(t.master.ID)
}

func (t *topology) quorum() int {
	voters := 0
	for _, m := range t.Members {
		if !m.Learner {
			voters++
		}
	}
	return voters/2 + 1
}

// electionWait is how long after the last contact with a leader discovery waits for the next one.
// A node that has been cut off for longer answers at once, so that clients ask another.
const electionWait = 1500 * time.Millisecond

// awaitMaster returns the topology, after the election if one is under way.
func (c *conn) awaitMaster() *topology {
	t := c.srv.topology()
	end := time.Now().Add(electionWait - time.Duration(t.SilenceSeconds*float64(time.Second)))
	for !t.led && time.Now().Before(end) && c.ctx.Err() == nil && !c.closing() {
		time.Sleep(5 * time.Millisecond)
		t = c.srv.topology()
	}
	return t
}

// forMaster makes the handler of a subcommand whose argument is the master's name.
func forMaster(reply func(*conn, *topology)) func(*conn, [][]byte) {
	return func(c *conn, args [][]byte) {
		if string(args[2]) != c.srv.cfg.MasterName {
			c.w.Error("ERR No such master with that name")
			return
		}
		reply(c, c.awaitMaster())
	}
}

func sentinelMasterAddr(c *conn, args [][]byte) {
	if string(args[2]) != c.srv.cfg.MasterName {
		c.w.NullArray()
		return
	}
	t := c.awaitMaster()
	if !t.led {
		// Predis takes nil to mean that no Sentinel knows the name. This prefix makes it ask the next one.
		c.w.Error("IDONTKNOW this node reaches no leader; ask another node")
		return
	}
	host, port := splitAddr(t.master.Client)
	c.w.Array(2)
	c.w.BulkString(host)
	c.w.BulkString(port)
}

// Sentinel's ping timers and failover settings have no counterpart here. They are reported as 0, for clients that
// decode an instance into a struct with required fields.
const unusedLinkFields = "link-pending-commands link-refcount last-ping-sent last-ok-ping-reply last-ping-reply down-after-milliseconds "

var unusedFields = map[string]string{
	"master":   "info-refresh role-reported-time failover-timeout parallel-syncs",
	"slave":    "info-refresh role-reported-time master-link-down-time",
	"sentinel": "last-hello-message voted-leader-epoch",
}

// writeInstance describes a master, replica or Sentinel. more holds further fields, each followed by its value.
func (c *conn) writeInstance(kind, name, host, port, id string, up bool, more ...any) {
	unused := strings.Fields(unusedLinkFields + unusedFields[kind])
	if !up {
		kind = "s_down," + kind + ",disconnected"
		more = append(more, "s-down-time", 0) // valkey-go looks for this field, not the flag
	}
	fields := append([]any{"name", name, "ip", host, "port", port, "runid", clusterID(id), "flags", kind}, more...)
	for _, field := range unused {
		fields = append(fields, field, 0)
	}
	c.w.Map(len(fields) / 2)
	for _, f := range fields {
		c.w.BulkString(fmt.Sprint(f))
	}
}

func sentinelMaster(c *conn, t *topology) {
	host, port := splitAddr(t.master.Client)
	c.writeInstance("master", c.srv.cfg.MasterName, host, port, t.master.ID, t.led, "role-reported", "master", "config-epoch", t.Term,
		"num-slaves", len(c.srv.replicas(t)), "num-other-sentinels", len(t.except(t.ID)), "quorum", t.quorum())
}

func sentinelReplicas(c *conn, t *topology) {
	masterHost, masterPort := splitAddr(t.master.Client)
	replicas := c.srv.replicas(t)
	c.w.Array(len(replicas))
	for _, m := range replicas {
		up, link, priority := c.srv.reaches(t, &m), "err", 100
		if up && t.led {
			link = "ok"
		}
		if m.Learner {
			priority = 0 // never promoted
		}
		host, port := splitAddr(m.Client)
		c.writeInstance("slave", m.Client, host, port, m.ID, up, "role-reported", "slave", "master-link-status", link,
			"master-host", masterHost, "master-port", masterPort, "slave-priority", priority, "slave-repl-offset", m.Match, "replica-announced", 1)
	}
}

func sentinelSentinels(c *conn, t *topology) {
	others := t.except(t.ID)
	c.w.Array(len(others))
	for _, m := range others {
		host, port := splitAddr(m.Client)
		n, _ := strconv.Atoi(port)
		c.writeInstance("sentinel", clusterID(m.ID), host, strconv.Itoa(n+c.srv.cfg.SentinelPortOffset), m.ID, c.srv.reaches(t, &m), "voted-leader", "?")
	}
}

func sentinelCheckQuorum(c *conn, t *topology) {
	usable := 0
	for _, m := range t.Members {
		if !m.Learner && c.srv.reaches(t, &m) {
			usable++
		}
	}
	if usable < t.quorum() {
		c.w.Error(fmt.Sprintf("NOQUORUM %d usable Sentinels. A quorum needs %d", usable, t.quorum()))
		return
	}
	c.w.Status(fmt.Sprintf("OK %d usable Sentinels. Quorum and failover authorization can be reached", usable))
}

func sentinelReset(c *conn, args [][]byte) {
	var matched int64
	if statemachine.MatchGlob(args[2], c.srv.cfg.MasterName) {
		matched = 1
	}
	c.w.Int(matched)
}

func sentinelFailover(c *conn, t *topology) {
	if c.srv.admin == nil {
		c.w.Error("ERR this port cannot change the cluster; use the client port")
		return
	}
	var text string
	switch {
	case !t.led:
		text = errNoGoodReplica
	case t.Leader == t.ID || c.srv.cfg.Ask == nil:
		text = c.srv.failover(t)
	default:
		text = c.srv.forwardFailover(t.Term)
	}
	if text != "" {
		c.w.Error(text)
		return
	}
	c.w.Status("OK")
}

const errNoGoodReplica = "NOGOODSLAVE No suitable replica to promote"

// failover transfers this node's leadership. It returns an error reply, or "".
func (s *Server) failover(t *topology) string {
	if !slices.ContainsFunc(t.except(t.Leader), func(m node.MemberStatus) bool { return !m.Learner && s.reaches(t, &m) }) {
		return errNoGoodReplica
	}
	ctx, cancel := context.WithTimeout(context.Background(), failoverTimeout)
	defer cancel()
	if _, err := s.admin.Transfer(ctx, ""); err != nil {
		return adminText(err, t.Status)
	}
	return ""
}

// failoverTimeout bounds SENTINEL FAILOVER. With default settings a transfer ends within a second.
const failoverTimeout = 3 * time.Second

// forwardFailover runs failover on the leader of a term. The term keeps its successor from acting on a late question.
func (s *Server) forwardFailover(term uint64) string {
	for _, v := range s.othersWithin(failoverTimeout+askTimeout, "failover", strconv.FormatUint(term, 10)) {
		if v.Kind == wire.KindBulk {
			return v.Text()
		}
	}
	return unknownPrefix + " the leader did not confirm the failover"
}

// answerFailover answers the question of forwardFailover.
func (s *Server) answerFailover(w *wire.Writer, term string) {
	if t := s.topology(); s.admin != nil && t.Leader == t.ID && strconv.FormatUint(t.Term, 10) == term {
		w.BulkString(s.failover(t))
	} else {
		w.Null()
	}
}
