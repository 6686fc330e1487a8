package resp

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/raftkv/raftkv/internal/hashslot"
	"github.com/raftkv/raftkv/node"
	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/server/resp/internal/command"
	"github.com/raftkv/raftkv/statemachine"
)

// A cluster-aware client sees one shard with all slots: its master is the leader,
// its replicas are the other members. It then goes straight to the leader.

func init() { register(clusterCommands) }

// clusterCommands are what such clients ask.
func clusterCommands(*Server) []row {
	return []row{
		{Spec: command.Spec{Name: "cluster", Arity: -2, Group: "cluster", Since: "3.0.0", Cost: "O(n) in the members",
			Summary: "Redis Cluster discovery: one shard owns all slots"}, subs: []*row{
			{Spec: command.Spec{Name: "countkeysinslot", Arity: 3, Flags: command.Read | command.NoData | command.AnyNode,
				Since: "3.0.0", Cost: "O(1)", Syntax: "slot", Summary: "Count keys; all are reported under slot 0",
				Parse: parseCountKeys, Reply: replyCountKeys}},
			{Spec: command.Spec{Name: "info", Arity: 2, Flags: command.Local | command.Loading, Since: "3.0.0",
				Cost: "O(n) in the members", Summary: "Describe the cluster"}, answer: clusterInfo},
			{Spec: command.Spec{Name: "keyslot", Arity: 3, Flags: command.Local | command.Loading, Since: "3.0.0",
				Cost: "O(n) in the key", Syntax: "key", Summary: "Get the hash slot of a key"},
				answer: func(_ *Server, w *wire.Writer, args [][]byte) { w.Int(int64(hashslot.Of(string(args[2])))) }},
			{Spec: command.Spec{Name: "myid", Arity: 2, Flags: command.Local | command.Loading, Since: "3.0.0", Cost: "O(1)",
				Summary: "Get this node's id"},
				answer: func(s *Server, w *wire.Writer, _ [][]byte) { w.BulkString(clusterID(s.backend.Status().ID)) }},
			{Spec: command.Spec{Name: "nodes", Arity: 2, Flags: command.Local | command.Loading, Since: "3.0.0",
				Cost: "O(n) in the members", Summary: "List the members"}, answer: clusterNodes},
			{Spec: command.Spec{Name: "shards", Arity: 2, Flags: command.Local | command.Loading, Since: "7.0.0",
				Cost: "O(n) in the members", Summary: "List the one shard"}, answer: clusterShards},
			{Spec: command.Spec{Name: "slots", Arity: 2, Flags: command.Local | command.Loading, Since: "3.0.0",
				Cost: "O(n) in the members", Summary: "List the slot range with the leader and its followers"},
				answer: clusterSlots},
		}},
	}
}

// clusterEnabled is what INFO and CLUSTER INFO say: the commands of a cluster are there.
const clusterEnabled = 1

// answers tells whether a member can be reached: by the leader's word, or because
// this node is connected to it.
func (s *Server) answers(st *node.Status, m *node.MemberStatus) bool {
	switch {
	case m.ID == st.ID || m.ID == st.Leader:
		return true
	case st.Role == "leader":
		return m.Active
	}
	return s.cfg.Connected == nil || s.cfg.Connected(m.ID)
}

// joined is an address as Redis writes it: one of IPv6 without brackets.
func joined(addr string) string {
	host, port := splitAddr(addr)
	return host + ":" + port
}

// hashSlots of a cluster: all of them are the one shard's.
const hashSlots = hashslot.Count

// clusterID makes 40 hexadecimal digits of a node's id, which clients expect.
func clusterID(id string) string {
	hex := strings.Map(func(r rune) rune {
		if '0' <= r && r <= '9' || 'a' <= r && r <= 'f' {
			return r
		}
		return -1
	}, strings.ToLower(id))
	return strings.Repeat("0", max(0, 40-len(hex))) + hex[:min(len(hex), 40)]
}

// inOrder are the members, the leader first if there is one.
func inOrder(st *node.Status) (list []node.MemberStatus, led bool) {
	m, led := leaderOf(st)
	if led {
		list = append(list, m)
	}
	for _, o := range st.Members {
		if !led || o.ID != m.ID {
			list = append(list, o)
		}
	}
	return list, led
}

func clusterSlots(s *Server, w *wire.Writer, _ [][]byte) {
	st := s.backend.Status()
	list, led := inOrder(&st)
	if !led {
		w.Array(0) // clients ask again, or another node
		return
	}
	// Like Redis, without those that can't be reached: clients would try them.
	list = slices.DeleteFunc(list, func(m node.MemberStatus) bool { return !s.answers(&st, &m) })
	w.Array(1)
	w.Array(2 + len(list))
	w.Int(0)
	w.Int(hashSlots - 1)
	for _, m := range list {
		host, port := splitAddr(m.Client)
		n, _ := strconv.Atoi(port)
		w.Array(4)
		w.BulkString(host)
		w.Int(int64(n))
		w.BulkString(clusterID(m.ID))
		w.Array(0)
	}
}

func clusterShards(s *Server, w *wire.Writer, _ [][]byte) {
	st := s.backend.Status()
	list, led := inOrder(&st)
	w.Array(1)
	w.Map(2)
	w.BulkString("slots")
	w.Array(2)
	w.Int(0)
	w.Int(hashSlots - 1)
	w.BulkString("nodes")
	w.Array(len(list))
	for i, m := range list {
		host, port := splitAddr(m.Client)
		n, _ := strconv.Atoi(port)
		role, offset := "replica", m.Match
		if led && i == 0 {
			role = "master"
		}
		if m.ID == st.ID {
			offset = st.AppliedIndex
		}
		w.Map(7)
		w.BulkString("id")
		w.BulkString(clusterID(m.ID))
		w.BulkString(portName(s))
		w.Int(int64(n))
		w.BulkString("ip")
		w.BulkString(host)
		w.BulkString("endpoint")
		w.BulkString(host)
		w.BulkString("role")
		w.BulkString(role)
		w.BulkString("replication-offset")
		w.Int(int64(offset))
		w.BulkString("health")
		if s.answers(&st, &m) {
			w.BulkString("online")
		} else {
			w.BulkString("fail")
		}
	}
}

func portName(s *Server) string {
	if s.cfg.Encrypted {
		return "tls-port"
	}
	return "port"
}

func clusterNodes(s *Server, w *wire.Writer, _ [][]byte) {
	st := s.backend.Status()
	list, led := inOrder(&st)
	var b strings.Builder
	for i, m := range list {
		flags, master, slots := "slave", "-", ""
		switch {
		case led && i == 0:
			flags, slots = "master", fmt.Sprintf(" 0-%d", hashSlots-1)
		case led:
			master = clusterID(list[0].ID)
		}
		if m.ID == st.ID {
			flags = "myself," + flags
		}
		link := "connected"
		if !s.answers(&st, &m) {
			flags, link = flags+",fail", "disconnected"
		}
		_, peer := splitAddr(m.Peer)
		fmt.Fprintf(&b, "%s %s@%s %s %s 0 0 %d %s%s\n", clusterID(m.ID), joined(m.Client), peer, flags, master, st.Term, link, slots)
	}
	w.Verbatim(b.String())
}

func clusterInfo(s *Server, w *wire.Writer, _ [][]byte) {
	st := s.backend.Status()
	_, led := inOrder(&st)
	state, ok := "fail", 0
	if led {
		state, ok = "ok", hashSlots
	}
	var b strings.Builder
	for _, kv := range []struct {
		key   string
		value any
	}{
		{"cluster_enabled", clusterEnabled}, {"cluster_state", state}, {"cluster_slots_assigned", hashSlots}, {"cluster_slots_ok", ok}, {"cluster_slots_pfail", 0}, {"cluster_slots_fail", hashSlots - ok},
		{"cluster_known_nodes", len(st.Members)}, {"cluster_size", 1}, {"cluster_current_epoch", st.Term}, {"cluster_my_epoch", st.Term},
	} {
		fmt.Fprintf(&b, "%s:%v\r\n", kv.key, kv.value)
	}
	w.Verbatim(b.String())
}

func parseCountKeys(r *command.Request) string {
	n, ok := wire.ParseInt(r.Args[2])
	if !ok || n < 0 || n >= hashSlots {
		return "ERR Invalid or out of range slot"
	}
	r.Cmd.Op, r.Aux = statemachine.OpDBSize, uint64(n)
	return ""
}

func replyCountKeys(_ *command.Env, w *wire.Writer, res statemachine.Result, aux uint64) {
	if aux != 0 {
		w.Int(0)
		return
	}
	w.Int(res.Int)
}

// moved is the answer to a command on keys in mode moved, if another node leads:
// where that is. Without a leader the node itself says so, in its own words.
func (c *conn) moved(cmd *row, args [][]byte) (text string, ok bool) {
	if cmd.Flags&(command.Write|command.Read) == 0 || cmd.Flags&command.AnyNode != 0 {
		return "", false
	}
	st := c.srv.backend.Status()
	m, led := leaderOf(&st)
	if !led || m.ID == st.ID {
		return "", false
	}
	slot := 0
	cmd.EachKey(args, func(i int, _ command.KeyUse) bool {
		slot = hashslot.Of(string(args[i]))
		return false
	})
	return fmt.Sprintf("MOVED %d %s", slot, joined(m.Client)), true
}
