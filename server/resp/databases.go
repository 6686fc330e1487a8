package resp

import (
	"strconv"

	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/server/resp/internal/command"
)

func init() { register(databaseCommands) }

func databaseCommands(*Server) []row {
	return []row{
		{Spec: command.Spec{Name: "select", Arity: 2,
			Flags: command.Local | command.Loading | command.Fast | command.Selects, Group: "connection", Since: "1.0.0",
			Cost: "O(1)", Syntax: "index",
			Summary: "Select a database; if that fails, commands on keys fail until a SELECT succeeds"},
			local: func(c *conn, args [][]byte) {
				c.setSelection(selectDB(c.srv.env, args[1], &c.w))
			}, inScript: func(h *host, w *wire.Writer, args [][]byte) { h.selected = selectDB(h.env, args[1], w) }},
	}
}

// selectDB writes the reply to SELECT and returns the new selection.
func selectDB(env *command.Env, arg []byte, w *wire.Writer) command.Selection {
	db, text := env.ParseDB(arg)
	if text != "" {
		w.Error(text)
		return command.Selection{Failed: true}
	}
	w.Status("OK")
	return command.Selection{DB: db}
}

func (c *conn) setSelection(s command.Selection) {
	c.selected = s
	c.shared.db.Store(uint32(s.DB))
}

// selectDenied notes a SELECT that the user may not run. One of the current database does no harm,
// nor does one in a transaction, which is aborted.
func (c *conn) selectDenied(arg []byte) {
	if c.multi == nil && string(arg) != strconv.Itoa(int(c.selected.DB)) {
		c.selected.Failed = true
	}
}
