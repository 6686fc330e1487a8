package resp

import (
	"context"
	"strconv"

	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/server/resp/internal/command"
)

func init() { register(nodeCommands) }

// nodeCommands are about this node as a whole.
func nodeCommands(*Server) []row {
	return []row{
		{Spec: command.Spec{Name: "bgsave", Arity: -1,
			Flags: command.Local | command.Admin | command.Loading | command.NoScript, Group: "server", Since: "1.0.0",
			Cost: "O(n) in the state", Syntax: "[SCHEDULE]",
			Summary: "Start a snapshot of this node; writes are durable without one"}, local: bgSave},
		{Spec: command.Spec{Name: "save", Arity: 1,
			Flags: command.Local | command.Admin | command.Loading | command.NoScript | command.NoMulti | command.FlushFirst,
			Group: "server", Since: "1.0.0", Cost: "O(n) in the state",
			Summary: "Write a snapshot of this node and wait for it"}, local: func(c *conn, _ [][]byte) {
			c.admin(func(ctx context.Context, a Admin) (string, error) { return a.Snapshot(ctx) })
			if c.w.Bytes()[0] != '-' {
				c.w.Reset(4 << 10)
				c.w.Status("OK")
			}
		}},
		{Spec: command.Spec{Name: "latency", Arity: -2, Group: "server", Since: "2.8.13", Cost: "O(1)",
			Summary: "Inspect command latency; latency events are not recorded"}, subs: []*row{
			{Spec: command.Spec{Name: "doctor", Arity: 2,
				Flags: command.Local | command.Admin | command.Loading | command.NoScript, Since: "2.8.13", Cost: "O(1)",
				Summary: "Explain where to find latency data"}, local: func(c *conn, _ [][]byte) {
				c.w.Verbatim("Latency events are not kept here. SLOWLOG has slow requests, and the node's /metrics the times of its disk and of the log.\n")
			}},
			{Spec: command.Spec{Name: "histogram", Arity: -2,
				Flags: command.Local | command.Admin | command.Loading | command.NoScript, Since: "7.0.0",
				Cost: "O(n) in the commands", Syntax: "[command [command ...]]",
				Summary: "Get cumulative latency histograms of commands, including replication and fsync"},
				local: latencyHistogram},
			{Spec: command.Spec{Name: "history", Arity: 3,
				Flags: command.Local | command.Admin | command.Loading | command.NoScript, Since: "2.8.13", Cost: "O(1)",
				Syntax: "event", Summary: "Return an empty list"}, local: func(c *conn, _ [][]byte) { c.w.Array(0) }},
			{Spec: command.Spec{Name: "latest", Arity: 2,
				Flags: command.Local | command.Admin | command.Loading | command.NoScript, Since: "2.8.13", Cost: "O(1)",
				Summary: "Return an empty list"}, local: func(c *conn, _ [][]byte) { c.w.Array(0) }},
			{Spec: command.Spec{Name: "reset", Arity: -2,
				Flags: command.Local | command.Admin | command.Loading | command.NoScript, Since: "2.8.13", Cost: "O(1)",
				Syntax: "[event [event ...]]", Summary: "Return 0"}, local: func(c *conn, _ [][]byte) { c.w.Int(0) }},
		}},
		{Spec: command.Spec{Name: "module", Arity: -2, Group: "server", Since: "4.0.0", Cost: "O(1)",
			Summary: "Modules are not supported"}, subs: []*row{
			{Spec: command.Spec{Name: "list", Arity: 2,
				Flags: command.Local | command.Admin | command.Loading | command.NoScript, Since: "4.0.0", Cost: "O(1)",
				Summary: "Return an empty list"}, local: func(c *conn, _ [][]byte) { c.w.Array(0) }},
		}},
		{Spec: command.Spec{Name: "lastsave", Arity: 1, Flags: command.Local | command.Loading | command.Fast,
			ACL: command.CatAdmin | command.CatDangerous, Group: "server", Since: "1.0.0", Cost: "O(1)",
			Summary: "Get the Unix time of the latest snapshot, or 0 if there is none"},
			answer: func(s *Server, w *wire.Writer, _ [][]byte) { w.Int(s.backend.Status().SnapshotTime) }},
		{Spec: command.Spec{Name: "monitor", Arity: 1,
			Flags: command.Local | command.Admin | command.Loading | command.NoScript | command.NoMulti, Group: "server",
			Since: "1.0.0", Cost: "O(1)",
			Summary: "Stream the commands of this node's clients, except admin commands and those with passwords; on the leader, also the commands of scripts"},
			local: monitor},
		{Spec: command.Spec{Name: "shutdown", Arity: -1,
			Flags: command.Local | command.Admin | command.Loading | command.NoScript | command.NoMulti, Group: "server",
			Since: "1.0.0", Cost: "waits for the cluster", Syntax: "[NOSAVE | SAVE] [NOW] [FORCE] [ABORT]",
			Summary: "Shut this node down gracefully; a supervisor may restart it"}, local: shutdown},
		{Spec: command.Spec{Name: "time", Arity: 1, Flags: command.Local | command.Loading | command.Fast, Group: "server",
			Since: "2.6.0", Cost: "O(1)", Summary: "Get this node's clock: seconds and microseconds"},
			local: func(c *conn, _ [][]byte) {
				writeTime(&c.w, c.srv.cfg.now().UnixMicro())
			}, inScript: func(h *host, w *wire.Writer, _ [][]byte) {
				writeTime(w, int64(h.view.Wall())/1000) // log time stands still while a script runs
			}},
	}
}

// writeTime writes microseconds since the Unix epoch as TIME does.
func writeTime(w *wire.Writer, now int64) {
	w.Array(2)
	w.BulkString(strconv.FormatInt(now/1e6, 10))
	w.BulkString(strconv.FormatInt(now%1e6, 10))
}

func bgSave(c *conn, args [][]byte) {
	switch {
	case len(args) > 2 || len(args) == 2 && !command.Is(args[1], "schedule"):
		c.w.Error(command.ErrSyntax)
		return
	case c.srv.admin == nil:
		c.w.Error("ERR this server can't change the cluster")
		return
	case !c.srv.saving.CompareAndSwap(false, true):
		c.w.Error("ERR Background save already in progress")
		return
	}
	c.srv.all.Add(1)
	// Ends with the snapshot, or after AdminTimeout. Shutdown waits for it.
	go func() {
		defer c.srv.all.Done()
		defer c.srv.saving.Store(false)
		ctx, cancel := context.WithTimeout(context.Background(), c.srv.cfg.AdminTimeout)
		defer cancel()
		if _, err := c.srv.admin.Snapshot(ctx); err != nil {
			c.srv.cfg.Log.Warn("snapshot that a client asked for", "err", err)
		}
	}()
	c.w.Status("Background saving started")
}

func shutdown(c *conn, args [][]byte) {
	for _, a := range args[1:] {
		switch {
		case command.Is(a, "abort"):
			c.w.Error("ERR No shutdown in progress.")
			return
		case !command.Is(a, "nosave") && !command.Is(a, "save") && !command.Is(a, "now") && !command.Is(a, "force"):
			c.w.Error(command.ErrSyntax)
			return
		}
	}
	if c.srv.cfg.Stop == nil {
		c.w.Error("ERR this server can't be shut down by a client")
		return
	}
	c.srv.cfg.Log.Warn("shut down by a client", "remote", c.nc.RemoteAddr().String(), "user", c.user.Name())
	c.srv.cfg.Stop()
	c.w.Status("OK") // Redis answers nothing, because it is gone; we are busy handing over
}
