package resp

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/raftkv/raftkv/node"
	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/server/resp/internal/command"
	"github.com/raftkv/raftkv/statemachine"
)

func init() { register(replicaCommands) }

// replicaCommands wait until followers have the writes of a connection.
func replicaCommands(s *Server) []row {
	const flags = command.Read | command.NoData
	return []row{
		{Spec: command.Spec{Name: "wait", Arity: 3, Flags: flags, ACL: command.CatConnection, Group: "generic", Since: "3.0.0",
			Cost: "O(1)", Syntax: "numreplicas timeout",
			Summary: "Wait until that many followers, or all, have this connection's writes on disk; returns how many are known to",
			Parse:   parseWait, Reply: s.replyWait}, run: waitForReplicas, inScript: waitInScript},
		{Spec: command.Spec{Name: "waitaof", Arity: 4, Flags: flags, ACL: command.CatConnection | command.CatBlocking,
			Group: "generic", Since: "7.2.0", Cost: "O(1)", Syntax: "numlocal numreplicas timeout",
			Summary: "Return 1 and the result of WAIT: acknowledged writes are already synced",
			Parse:   parseWaitAOF, Reply: s.replyWait}, run: waitForReplicas, inScript: waitInScript},
	}
}

// parseWait builds a linearizable read, which follows the earlier writes of the connection. Request.Aux is 1 for WAITAOF.
func parseWait(r *command.Request) string {
	n, ok := wire.ParseInt(r.Args[1])
	millis, ok2 := wire.ParseInt(r.Args[2])
	switch {
	case !ok || n < 0:
		return command.ErrInteger
	case !ok2:
		return "ERR timeout is not an integer or out of range"
	case millis < 0:
		return "ERR timeout is negative"
	}
	r.Cmd.Op, r.Stale = statemachine.OpDBSize, false
	r.Timeout = time.Duration(min(millis, math.MaxInt64/int64(time.Millisecond))) * time.Millisecond
	return ""
}

func parseWaitAOF(r *command.Request) string {
	if n, ok := wire.ParseInt(r.Args[1]); !ok {
		return command.ErrInteger
	} else if n != 0 && n != 1 {
		return "ERR value is out of range, value must between 0 and 1"
	}
	r.Args, r.Aux = r.Args[1:], 1
	return parseWait(r)
}

// replyWait answers a WAIT that does not block: the quorum is enough for it, or it is in a transaction.
func (s *Server) replyWait(_ *command.Env, w *wire.Writer, _ statemachine.Result, aux uint64) {
	writeReplicas(w, quorumFollowers(s.backend.Status().Members), aux)
}

// waitInScript answers WAIT and WAITAOF with zeros: no disk has the writes of a script while it runs.
func waitInScript(h *host, w *wire.Writer, args [][]byte) {
	cmd, _ := h.table.lookup(args)
	r := command.Request{Args: args}
	if text := cmd.Parse(&r); text != "" {
		w.Error(text)
		return
	}
	if r.Aux == 1 {
		w.Array(2)
		w.Int(0)
	}
	w.Int(0)
}

func writeReplicas(w *wire.Writer, n int64, aof uint64) {
	if aof == 1 {
		w.Array(2)
		w.Int(1)
	}
	w.Int(n)
}

// quorumFollowers returns how many followers have any committed entry, at least.
func quorumFollowers(members []node.MemberStatus) int64 {
	voters := int64(0)
	for _, m := range members {
		if !m.Learner {
			voters++
		}
	}
	return voters / 2
}

// The pause between two counts of a blocked WAIT doubles between these bounds.
const (
	firstReplicaPause = time.Millisecond
	lastReplicaPause  = 100 * time.Millisecond
)

// waitForReplicas runs WAIT and WAITAOF. Unlike Redis, it does not wait for more replicas than the cluster has.
func waitForReplicas(c *conn, args [][]byte) bool {
	r := c.prepare(c.newest, args)
	if r == nil {
		return true
	}
	s, members := c.srv, c.srv.backend.Status().Members
	want, _ := wire.ParseInt(r.Args[1])
	have := quorumFollowers(members)
	if min(want, int64(len(members)-1)) <= have {
		c.request(r)
		return true
	}
	aof, deadline := r.Aux, time.Now().Add(cmp.Or(r.Timeout, math.MaxInt64))
	c.slow = nil // SLOWLOG leaves out the time that a command blocks
	rep, ok := c.ask(node.Read, statemachine.AppendCommand(nil, r.Cmd))
	if !ok {
		return false
	}
	if rep.Outcome != node.Applied {
		c.w.Error(outcomeText(rep.Outcome, rep.Err, true))
		c.answer()
		return true
	}
	c.waiting.now.Store(true)
	defer c.waiting.now.Store(false)
	s.stats.replicaWaits.Add(1)
	defer s.stats.replicaWaits.Add(-1)
	text, stop := "", false
	for pause := firstReplicaPause; ; pause = min(2*pause, lastReplicaPause) {
		// A question waits for every node, so one that hangs must not use up the timeout.
		have = max(have, s.countReplicas(uint64(rep.Index), min(time.Until(deadline), 5*pause)))
		text, stop = c.disturbed()
		left := time.Until(deadline)
		if stop || left <= 0 || c.closing() || have >= min(want, int64(len(s.backend.Status().Members)-1)) {
			break
		}
		if !c.watch(nil, time.Now().Add(min(pause, left)), true) {
			return false
		}
	}
	if text != "" {
		c.w.Error(text)
	} else {
		writeReplicas(&c.w, have, aof)
	}
	c.answer()
	return true
}

// countReplicas returns how many followers are known to have a committed entry on disk. A follower asks the leader.
func (s *Server) countReplicas(index uint64, timeout time.Duration) int64 {
	n, leads := s.followersWith(index)
	if leads || timeout <= 0 {
		return n
	}
	for _, v := range s.othersWithin(timeout, "replicas", strconv.FormatUint(index, 10)) {
		n = max(n, v.Int)
	}
	return n
}

// answerReplicas answers the question of countReplicas.
func (s *Server) answerReplicas(w *wire.Writer, text string) {
	index, err := strconv.ParseUint(text, 10, 64)
	if n, leads := s.followersWith(index); leads && err == nil {
		w.Int(n)
	} else {
		w.Null()
	}
}

// followersWith is countReplicas for the leader.
func (s *Server) followersWith(index uint64) (n int64, leads bool) {
	st := s.backend.Status()
	if st.Role != "leader" {
		return 0, false
	}
	if s.cfg.RefreshStatus != nil {
		s.cfg.RefreshStatus() // for the next count
	}
	if st.CommitIndex < index {
		return 0, true // a deposed leader may have another entry at that index
	}
	for _, m := range st.Members {
		if m.ID != st.ID && m.Match >= index {
			n++
		}
	}
	return n, true
}

// replicasOf returns the other members in a leader's status, and how many of them respond. Those come first.
func replicasOf(st *node.Status) (replicas []node.MemberStatus, connected int) {
	for _, m := range st.Members {
		switch {
		case m.ID == st.ID:
		case m.Active:
			replicas = slices.Insert(replicas, connected, m)
			connected++
		default:
			replicas = append(replicas, m)
		}
	}
	return replicas, connected
}
