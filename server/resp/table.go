package resp

import (
	"sort"
	"strings"

	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/server/resp/internal/command"
)

// row is a command in the table of a server: its Spec, and the handlers that need the server or a connection.
type row struct {
	command.Spec
	subs  []*row
	stats *commandStats // set by newTable

	// answer writes the one reply of a command that needs only this server. Scripts call it too.
	answer func(s *Server, w *wire.Writer, args [][]byte)
	// local is answer for a command that needs its connection. It writes to c.w. Default: it calls answer.
	local func(c *conn, args [][]byte)
	// inScript replaces local when a script calls the command.
	inScript func(h *host, w *wire.Writer, args [][]byte)
	// run handles the whole request, including its reply slot. It returns false if the connection is over.
	run func(c *conn, args [][]byte) bool
}

// container reports whether c only groups subcommands.
func (c *row) container() bool { return c.Parse == nil && c.local == nil && c.run == nil }

// answerWith replaces the handlers of a row.
func (c *row) answerWith(answer func(*Server, *wire.Writer, [][]byte)) {
	c.answer, c.Parse, c.run = answer, nil, nil
	c.local = func(c *conn, args [][]byte) { answer(c.srv, &c.w, args) }
	c.Flags = c.Flags&^(command.Read|command.Write) | command.Local
}

// table finds commands by name.
type table struct {
	list   []*row // by name
	byName map[string]*row
}

// registered holds the functions that return rows. It is complete once the package is initialized.
var registered []func(s *Server) []row

// register adds rows to every table. Each file of commands calls it from init. The handlers of the rows may
// refer to s, but rows must not use it otherwise: see newTable.
func register(rows func(s *Server) []row) { registered = append(registered, rows) }

// newTable returns the commands of package command and of this package. s is nil in a table that only describes
// commands, and in that of scripts that run before there is a server.
func newTable(s *Server) *table {
	t := &table{byName: make(map[string]*row)}
	for _, spec := range command.Specs() {
		t.list = append(t.list, rowOf(spec))
	}
	for _, rows := range registered {
		for _, c := range rows(s) {
			t.list = append(t.list, &c)
		}
	}
	for _, c := range t.list {
		t.add(c, nil)
	}
	t.byName["script|kill"].local, t.byName["function|kill"].local = killScript, killScript
	sort.Slice(t.list, func(i, j int) bool { return t.list[i].Name < t.list[j].Name })
	return t
}

// rowOf returns the row of a command of package command.
func rowOf(spec command.Spec) *row {
	c := &row{Spec: spec}
	if spec.Flags&command.Blocking != 0 {
		c.run = wait
	}
	for _, sub := range spec.Subs {
		c.subs = append(c.subs, rowOf(*sub))
	}
	return c
}

// add completes a row and its subcommands, and indexes them by name.
func (t *table) add(c *row, parent *command.Spec) {
	c.Inherit(parent)
	if t.byName[c.FullName()] != nil {
		panic("resp: two rows for " + c.FullName())
	}
	t.byName[c.FullName()], c.stats = c, new(commandStats)
	if c.answer != nil {
		c.answerWith(c.answer)
	}
	if c.subs == nil {
		return
	}
	c.subs = append(c.subs, helpCommand())
	for _, sub := range c.subs {
		t.add(sub, &c.Spec)
	}
	if c.container() {
		c.ACL = 0 // only its subcommands belong to categories
	}
}

// lookup finds the command of a request and checks its arity. It returns an error
// reply instead.
func (t *table) lookup(args [][]byte) (*row, string) {
	c := t.find(args[0])
	if c == nil || c.Parent != nil {
		return nil, unknownCommand(args)
	}
	if len(c.subs) > 0 && len(args) > 1 {
		sub := c.sub(args[1])
		if sub == nil {
			return nil, "ERR unknown subcommand '" + command.Clip(args[1], 128) + "'. Try " + strings.ToUpper(c.Name) + " HELP."
		}
		c = sub
	}
	if !c.Fits(len(args)) || c.container() {
		return nil, c.ArityError()
	}
	return c, ""
}

func (t *table) find(name []byte) *row {
	var room [32]byte
	if len(name) > len(room) {
		return nil
	}
	return t.byName[string(command.Lower(room[:0], name))]
}

func (c *row) sub(name []byte) *row {
	var room [32]byte
	if len(name) > len(room) {
		return nil
	}
	low := command.Lower(room[:0], name)
	for _, s := range c.subs {
		if s.Name == string(low) {
			return s
		}
	}
	return nil
}

// unknownCommand is Redis's text, cut where Redis cuts it.
func unknownCommand(args [][]byte) string {
	var list strings.Builder
	for _, a := range args[1:] {
		if list.Len() >= 128 {
			break
		}
		list.WriteString("'" + command.Clip(a, 128-list.Len()) + "' ")
	}
	return "ERR unknown command '" + command.Clip(args[0], 128) + "', with args beginning with: " + list.String()
}
