package resp

import (
	"fmt"
	"io"
	"slices"

	"github.com/raftkv/raftkv/node"
	"github.com/raftkv/raftkv/server/resp/internal/command"
	"github.com/raftkv/raftkv/statemachine"
)

// The part of Redis's replication protocol that "redis-cli --rdb" uses.

// maxExports bounds concurrent exports: each reads the whole snapshot twice.
const maxExports = 2

const errNoReplicas = "ERR raftkv cannot feed a Redis replica; redis-cli --rdb saves a point-in-time copy"

func init() { register(syncCommands) }

func syncCommands(*Server) []row {
	const flags = command.Local | command.Admin | command.NoScript
	return []row{
		{Spec: command.Spec{Name: "sync", Arity: 1, Flags: flags | command.NoMulti, Group: "server", Since: "1.0.0",
			Cost:    "O(n) in the data",
			Summary: "Send a point-in-time RDB file and close the connection; needs read access to all keys"},
			run: beginExport},
		{Spec: command.Spec{Name: "replconf", Arity: -1, Flags: flags | command.Loading, Group: "server", Since: "3.0.0",
			Cost: "O(1)", Syntax: "[option value ...]",
			Summary: "Accept the options that redis-cli --rdb sends before SYNC; disconnect replicas"}, local: replconf},
	}
}

func replconf(c *conn, args [][]byte) {
	for option := range slices.Chunk(args[1:], 2) {
		switch {
		case len(option) != 2:
			c.w.Error(command.ErrSyntax)
		case command.Is(option[0], "capa"), command.Is(option[0], "rdb-only"), command.Is(option[0], "version"):
			continue
		case command.Is(option[0], "listening-port"):
			// A replica would fall back to SYNC, and repeat it forever.
			c.w.Error(errNoReplicas)
			c.last = true
		default:
			c.w.Error("ERR Unrecognized REPLCONF option: " + command.Clip(option[0], 128))
		}
		return
	}
	c.w.Status("OK")
}

// beginExport ends the connection's requests. serve calls export once their replies are sent.
func beginExport(c *conn, _ [][]byte) bool {
	text, ok := "", true
	switch {
	case c.srv.cfg.ExportRDB == nil:
		text = "ERR this server cannot export its data"
	case !c.user.Prefix(""):
		text = "NOPERM SYNC needs permission to read all keys"
	default: // after this read, every acknowledged write is applied on this node
		_, text, ok = c.await(node.Read, statemachine.AppendCommand(nil, statemachine.Command{Op: statemachine.OpDBSize}))
	}
	if text != "" {
		c.w.Error(text)
		c.answer()
	} else {
		c.last, c.exports = true, ok
	}
	return ok
}

// export sends the RDB file. If it fails midway, the client gets fewer bytes than announced.
func (c *conn) export() {
	out, started := rawWriter{c}, false
	err := fmt.Errorf("%d exports are already running on this node", maxExports)
	if c.srv.exports.Add(1) <= maxExports {
		err = c.srv.cfg.ExportRDB(c.ctx, func(size int64) io.Writer {
			started = true
			fmt.Fprintf(out, "$%d\r\n", size)
			return out
		})
	}
	if c.srv.exports.Add(-1); err == nil {
		return
	}
	c.srv.cfg.Log.Warn("exporting an RDB file failed", "remote", c.nc.RemoteAddr().String(), "error", err)
	if !started {
		c.w.Error("ERR " + err.Error())
		c.send(&c.w)
	}
}

// rawWriter writes to the socket with the usual write timeout.
type rawWriter struct{ c *conn }

func (w rawWriter) Write(b []byte) (int, error) {
	if !w.c.sendBytes(b) {
		return 0, io.ErrClosedPipe
	}
	return len(b), nil
}
