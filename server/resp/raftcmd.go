package resp

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/raftkv/raftkv/internal/jsonvalue"
	"github.com/raftkv/raftkv/raft"
	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/server/resp/internal/command"
	"github.com/raftkv/raftkv/statemachine"
)

func init() { register(raftCommands) }

// raftCommands are for people and tools that run a cluster; Redis has none of them.
func raftCommands(*Server) []row {
	return []row{
		{Spec: command.Spec{Name: "raft", Arity: -2, Group: "raft", Summary: "The cluster: status, members, leadership"},
			subs: []*row{
				{Spec: command.Spec{Name: "status", Arity: 2, Flags: command.Local | command.Loading | command.NoScript,
					Cost: "O(1)", Summary: "Describe this node as JSON"},
					local: func(c *conn, _ [][]byte) { c.json(c.srv.backend.Status()) }},
				{Spec: command.Spec{Name: "view", Arity: 2,
					Flags:   command.Local | command.Loading | command.NoScript | command.FlushFirst,
					Cost:    "waits for the others, half a second at most",
					Summary: "Describe the whole cluster as it is now as JSON: each node's log, rates, latencies, disk and memory, and advice"},
					local: raftView},
				{Spec: command.Spec{Name: "members", Arity: 2, Flags: command.Local | command.Loading | command.NoScript,
					Cost: "O(1)", Summary: "List the members as JSON, as this node knows them"},
					local: func(c *conn, _ [][]byte) { c.json(c.srv.backend.Status().Members) }},
				{Spec: command.Spec{Name: "id", Arity: 2, Flags: command.Local | command.Loading | command.NoScript,
					Cost: "O(1)", Summary: "Get the cluster's UUID; empty before bootstrap"},
					local: func(c *conn, _ [][]byte) { c.w.BulkString(c.srv.backend.Status().Cluster) }},
				{Spec: command.Spec{Name: "scan", Arity: -3, Flags: command.Read | command.NoScript | command.AnyNode,
					Cost: "O(count)", Syntax: "after [MATCH pattern] [COUNT count]",
					Summary: "List the keys after a key in byte order; returns the next cursor (empty at the end), then the keys",
					Parse:   parseRaftScan}},
				{Spec: command.Spec{Name: "databases", Arity: 2, Flags: command.Read | command.NoScript | command.AnyNode,
					Cost:    "O(n) in the databases",
					Summary: "List the non-empty databases: number, keys, keys with a TTL, and estimated mean TTL in milliseconds",
					Parse:   func(r *command.Request) string { r.Cmd.Op = statemachine.OpDatabases; return "" }}},
				{Spec: command.Spec{Name: "value", Arity: 3, Flags: command.Read | command.NoScript | command.AnyNode,
					Keys: command.KeyAt(2, command.RO|command.Access), Cost: "O(n) in the value", Syntax: "key",
					Summary: "Get a value of any type as JSON, with its version and expiry",
					Parse:   command.SubKey(statemachine.OpWhole), Reply: replyValue}},
				{Spec: command.Spec{Name: "store", Arity: 4,
					Flags: command.Write | command.DenyOOM | command.NoScript | command.NoMulti | command.AnyNode,
					Keys:  command.KeyAt(2, command.RW|command.Access|command.Update), Cost: "O(n) in the value",
					Syntax:  "key document",
					Summary: "Replace a key with a JSON document (type, value, expires) as RAFT VALUE returns it",
					Parse:   parseStore, Reply: command.ReplyStored}},
				{Spec: command.Spec{Name: "xstate", Arity: 4, Flags: command.Write | command.DenyOOM | command.NoScript,
					Keys: command.KeyAt(2, command.RW|command.Update), Cost: "O(n log n) in the payload",
					Syntax:  "key serialized-value",
					Summary: "Merge counters, groups and pending entries into a stream, from the DUMP of a stream without entries; used by raftkv load",
					Parse:   command.ParseXState}},
				{Spec: command.Spec{Name: "member", Arity: -4,
					Flags:   command.Local | command.Cluster | command.Admin | command.NoScript | command.FlushFirst,
					Cost:    "waits for the cluster",
					Syntax:  "ADD name peer-address [DRYRUN] | PROMOTE name [DRYRUN] | REMOVE name [DRYRUN]",
					Summary: "Add a learner, make it a voter, or remove a member; DRYRUN only says what would happen"},
					local: member},
				{Spec: command.Spec{Name: "transfer", Arity: -2,
					Flags: command.Local | command.Cluster | command.Admin | command.NoScript | command.FlushFirst,
					Cost:  "waits for the cluster", Syntax: "[name]",
					Summary: "Transfer leadership to the named node, or to the best candidate"}, local: transfer},
				{Spec: command.Spec{Name: "limits", Arity: 2,
					Flags: command.Read | command.NoData | command.NoScript | command.AnyNode, Cost: "O(1)",
					Summary: "List the cluster's limits with their values",
					Parse:   func(r *command.Request) string { r.Cmd.Op = statemachine.OpLimits; return "" }, Reply: replyLimits}},
				{Spec: command.Spec{Name: "setlimit", Arity: 4,
					Flags: command.Write | command.NoData | command.Admin | command.NoScript | command.NoMulti | command.AnyNode | command.Audit,
					Cost:  "O(1)", Syntax: "name value", Summary: "Change one of the cluster's limits, durably and on all nodes",
					Parse: parseSetLimit}},
				{Spec: command.Spec{Name: "snapshot", Arity: 2,
					Flags: command.Local | command.Admin | command.NoScript | command.FlushFirst, Cost: "O(n) in the state",
					Summary: "Write a snapshot of this node now"}, local: func(c *conn, _ [][]byte) {
					c.admin(func(ctx context.Context, a Admin) (string, error) { return a.Snapshot(ctx) })
				}},
			}},
	}
}

func replyValue(_ *command.Env, w *wire.Writer, res statemachine.Result, _ uint64) {
	d, ok := jsonvalue.Of(res)
	if !ok {
		w.Null()
		return
	}
	w.Bulk(d.Text())
}

func parseStore(r *command.Request) string {
	d, err := jsonvalue.Parse(r.Args[3])
	if err == nil {
		r.Cmd, err = d.Command(r.Args[2], r.Env.Sizes().Value)
	}
	if err != nil {
		return "ERR document: " + err.Error()
	}
	return r.CheckKey(r.Args[2])
}

// raftView is for raftkv top.
func raftView(c *conn, _ [][]byte) {
	if c.srv.cfg.View == nil {
		c.w.Error("ERR this server can't show the cluster")
		return
	}
	ctx, cancel := context.WithTimeout(c.ctx, c.srv.cfg.AdminTimeout)
	defer cancel()
	view, _, err := c.srv.cfg.View(ctx, 0)
	if err != nil {
		c.w.Error("TRYAGAIN " + err.Error())
		return
	}
	c.w.Bulk(view)
}

// member changes the membership.
func member(c *conn, all [][]byte) {
	verb, args := all[2], all[3:]
	dry := false
	if n := len(args); n > 1 && command.Is(args[n-1], "dryrun") {
		dry, args = true, args[:n-1]
	}
	name := string(args[0])
	var change func(context.Context, Admin) (string, error)
	switch {
	case command.Is(verb, "add") && len(args) == 2:
		peer := string(args[1])
		change = func(ctx context.Context, a Admin) (string, error) { return a.AddMember(ctx, name, peer, dry) }
	case command.Is(verb, "promote") && len(args) == 1:
		change = func(ctx context.Context, a Admin) (string, error) { return a.Promote(ctx, name, dry) }
	case command.Is(verb, "remove") && len(args) == 1:
		change = func(ctx context.Context, a Admin) (string, error) { return a.Remove(ctx, name, dry) }
	default:
		c.w.Error(command.ErrSyntax)
		return
	}
	var index raft.Index
	err := c.admin(func(ctx context.Context, a Admin) (string, error) {
		return change(context.WithValue(ctx, changeIndexKey{}, &index), a)
	})
	switch {
	case dry:
	case index != 0:
		c.auditAt(uint64(index), all)
	case err != nil:
		c.auditError(all, err.Error())
	default:
		c.auditNow(all)
	}
}

func transfer(c *conn, args [][]byte) {
	name := ""
	if len(args) > 3 {
		c.w.Error(command.ErrSyntax)
		return
	}
	if len(args) == 3 {
		name = string(args[2])
	}
	c.admin(func(ctx context.Context, a Admin) (string, error) { return a.Transfer(ctx, name) })
}

// admin runs a change of the cluster and writes its outcome. It returns the error that it wrote.
func (c *conn) admin(do func(context.Context, Admin) (string, error)) error {
	if c.srv.admin == nil {
		c.w.Error("ERR this server can't change the cluster")
		return errors.ErrUnsupported
	}
	ctx, cancel := context.WithTimeout(c.ctx, c.srv.cfg.AdminTimeout)
	defer cancel()
	said, err := do(ctx, c.srv.admin)
	if err != nil {
		c.w.Error(adminText(err, c.srv.backend.Status()))
		return err
	}
	c.w.BulkString(said)
	return nil
}

func (c *conn) json(v any) {
	b, err := json.Marshal(v)
	if err != nil {
		c.w.Error("ERR " + err.Error())
		return
	}
	c.w.Bulk(b)
}

// parseRaftScan is SCAN with the key itself as the cursor.
func parseRaftScan(r *command.Request) string {
	var pattern []byte
	count := int64(100)
	for i := 3; i < len(r.Args); i += 2 {
		if i+1 >= len(r.Args) {
			return command.ErrSyntax
		}
		switch {
		case command.Is(r.Args[i], "match"):
			pattern = r.Args[i+1]
		case command.Is(r.Args[i], "count"):
			n, ok := wire.ParseInt(r.Args[i+1])
			if !ok {
				return command.ErrInteger
			}
			if n < 1 {
				return command.ErrSyntax
			}
			count = min(n, command.MaxScanCount)
		default:
			return command.ErrSyntax
		}
	}
	r.Scan(string(r.Args[2]), pattern, count)
	if text := command.CheckPattern(pattern); text != "" {
		return text
	}
	return r.CheckKey(r.Args[2])
}
