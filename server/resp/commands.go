package resp

import (
	"slices"
	"strconv"
	"strings"

	"github.com/raftkv/raftkv/node"
	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/server/resp/internal/command"
	"github.com/raftkv/raftkv/statemachine"
)

func init() { register(serverCommands) }

// serverCommands describe this server.
func serverCommands(s *Server) []row {
	return []row{
		{Spec: command.Spec{Name: "command", Arity: -1, Flags: command.Local | command.Loading, ACL: command.CatConnection,
			Group: "server", Since: "2.8.13", Cost: "O(n) in the commands", Summary: "Describe the commands"},
			answer: allCommands, subs: []*row{
				{Spec: command.Spec{Name: "count", Arity: 2, Flags: command.Local | command.Loading, Since: "2.8.13",
					Cost: "O(1)", Summary: "Return the number of commands"},
					answer: func(s *Server, w *wire.Writer, _ [][]byte) { w.Int(int64(len(s.table.list))) }},
				{Spec: command.Spec{Name: "docs", Arity: -2, Flags: command.Local | command.Loading, Since: "7.0.0",
					Cost: "O(n)", Syntax: "[command-name [command-name ...]]", Summary: "Return the documentation of commands"},
					answer: commandDocs},
				{Spec: command.Spec{Name: "info", Arity: -2, Flags: command.Local | command.Loading, Since: "2.8.13",
					Cost: "O(n)", Syntax: "[command-name [command-name ...]]", Summary: "Describe commands"}, answer: commandInfo},
				{Spec: command.Spec{Name: "getkeys", Arity: -3, Flags: command.Local | command.Loading, Since: "2.8.13",
					Cost: "O(n)", Syntax: "command [arg [arg ...]]", Summary: "List the keys in a request"},
					answer: func(s *Server, w *wire.Writer, args [][]byte) { commandKeys(s, w, args, false) }},
				{Spec: command.Spec{Name: "getkeysandflags", Arity: -3, Flags: command.Local | command.Loading, Since: "7.0.0",
					Cost: "O(n)", Syntax: "command [arg [arg ...]]",
					Summary: "List the keys in a request with their access flags"},
					answer: func(s *Server, w *wire.Writer, args [][]byte) { commandKeys(s, w, args, true) }},
				{Spec: command.Spec{Name: "list", Arity: -2, Flags: command.Local | command.Loading, Since: "7.0.0",
					Cost: "O(n)", Syntax: "[FILTERBY MODULE module-name | ACLCAT category | PATTERN pattern]",
					Summary: "List the names of commands"}, answer: commandList},
			}},
		{Spec: command.Spec{Name: "config", Arity: -2, Group: "server", Since: "2.0.0", Cost: "O(n)",
			Summary: "Read and change configuration parameters"}, subs: []*row{
			{Spec: command.Spec{Name: "get", Arity: -3,
				Flags: command.Local | command.Admin | command.Loading | command.NoScript, Since: "2.0.0", Cost: "O(n)",
				Syntax: "parameter [parameter ...]", Summary: "Get the parameters that match a pattern"}, local: configGet},
			{Spec: command.Spec{Name: "resetstat", Arity: 2,
				Flags: command.Local | command.Admin | command.Loading | command.NoScript, Since: "2.0.0", Cost: "O(1)",
				Summary: "Reset the statistics of INFO"}, local: configResetStat},
			{Spec: command.Spec{Name: "rewrite", Arity: 2,
				Flags: command.Local | command.Admin | command.Loading | command.NoScript, Since: "2.8.0", Cost: "O(1)",
				Summary: "Not supported: edit the YAML file"}, local: func(c *conn, _ [][]byte) {
				c.w.Error("ERR this node doesn't write its configuration file; change the YAML by hand")
			}},
			{Spec: command.Spec{Name: "set", Arity: -4,
				Flags: command.Local | command.Admin | command.Loading | command.NoScript, Since: "2.0.0", Cost: "O(n)",
				Syntax:  "parameter value [parameter value ...]",
				Summary: "Change maxmemory and maxmemory-policy for the cluster, permanently. Until all nodes have stopped: notify-keyspace-events. Until this node restarts: its loglevel, slowlog-log-slower-than, slowlog-max-len and timeout"},
				local: configSet},
		}},
		{Spec: command.Spec{Name: "info", Arity: -1, Flags: command.Local | command.Loading, ACL: command.CatDangerous,
			Group: "server", Since: "1.0.0", Cost: "O(1)", Syntax: "[section [section ...]]",
			Summary: "Describe this node: " + strings.Join(sectionNames(), " "), Parse: parseInfo, Reply: s.replyInfo}},
		{Spec: command.Spec{Name: "role", Arity: 1,
			Flags: command.Local | command.Loading | command.Fast | command.NoScript,
			ACL:   command.CatAdmin | command.CatDangerous, Group: "server", Since: "2.8.12", Cost: "O(1)",
			Summary: "Report whether this node is the leader (master) or a follower (slave)"}, local: role},
	}
}

func allCommands(s *Server, w *wire.Writer, _ [][]byte) {
	w.Array(len(s.table.list))
	for _, cmd := range s.table.list {
		describe(w, cmd)
	}
}

// describe writes a command as COMMAND INFO does.
func describe(w *wire.Writer, cmd *row) {
	w.Array(10)
	w.BulkString(cmd.FullName())
	w.Int(int64(cmd.Arity))
	flags := command.BitNames(cmd.ReportedFlags(), command.FlagNames)
	if cmd.Flags&command.Loading != 0 {
		flags = append(flags, "stale")
	}
	first, last, step, movable := cmd.Keys.FixedRange()
	if movable {
		flags = append(flags, "movablekeys")
	}
	command.WriteStatuses(w, flags)
	w.Int(int64(first))
	w.Int(int64(last))
	w.Int(int64(step))
	categories := cmd.Categories()
	w.Set(len(categories))
	for _, name := range categories {
		w.Status("@" + name)
	}
	w.Set(0) // tips
	w.Set(len(cmd.Keys))
	for _, k := range cmd.Keys {
		k.Describe(w)
	}
	w.Array(len(cmd.subs))
	for _, s := range cmd.subs {
		describe(w, s)
	}
}

func commandInfo(s *Server, w *wire.Writer, args [][]byte) {
	if len(args) == 2 {
		allCommands(s, w, args)
		return
	}
	writeBounded(w, func(w *wire.Writer) {
		w.Array(len(args) - 2)
		for _, name := range args[2:] {
			if cmd := s.table.find(name); cmd == nil {
				w.NullArray()
			} else if describe(w, cmd); w.Len() > maxLocalReply {
				return
			}
		}
	})
}

func commandList(s *Server, w *wire.Writer, args [][]byte) {
	keep := func(string) bool { return true }
	switch {
	case len(args) == 2:
	case len(args) == 5 && command.Is(args[2], "filterby") && command.Is(args[3], "module"):
		keep = func(string) bool { return false } // there are no modules
	case len(args) == 5 && command.Is(args[2], "filterby") && command.Is(args[3], "aclcat"):
		in, _ := s.access.Catalog().In(string(args[4]))
		keep = func(name string) bool { return slices.Contains(in, name) }
	case len(args) == 5 && command.Is(args[2], "filterby") && command.Is(args[3], "pattern"):
		keep = func(name string) bool { return statemachine.MatchGlob([]byte(strings.ToLower(string(args[4]))), name) }
	default:
		w.Error(command.ErrSyntax)
		return
	}
	var names []string
	for _, cmd := range s.table.list {
		if keep(cmd.Name) {
			names = append(names, cmd.Name)
		}
		for _, s := range cmd.subs {
			if keep(s.FullName()) {
				names = append(names, s.FullName())
			}
		}
	}
	w.Array(len(names))
	for _, n := range names {
		w.BulkString(n)
	}
}

func commandDocs(s *Server, w *wire.Writer, args [][]byte) {
	var list []*row
	if len(args) == 2 {
		list = s.table.list
	}
	for _, name := range args[2:] {
		if cmd := s.table.find(name); cmd != nil {
			list = append(list, cmd)
		}
	}
	writeBounded(w, func(w *wire.Writer) { documents(w, list) })
}

// documents writes commands as COMMAND DOCS does. The arguments are one text,
// which redis-cli shows as a hint.
func documents(w *wire.Writer, list []*row) {
	w.Map(len(list))
	for _, cmd := range list {
		if w.Len() > maxLocalReply {
			return
		}
		w.BulkString(cmd.FullName())
		n := 4
		if cmd.Syntax != "" {
			n++
		}
		if len(cmd.subs) > 0 {
			n++
		}
		w.Map(n)
		since := cmd.Since
		if since == "" {
			since = "raftkv"
		}
		for _, kv := range [][2]string{{"summary", cmd.Summary}, {"since", since}, {"group", cmd.Group}, {"complexity", cmd.Cost}} {
			w.BulkString(kv[0])
			w.BulkString(kv[1])
		}
		if cmd.Syntax != "" {
			w.BulkString("arguments")
			w.Array(1)
			w.Map(2)
			w.BulkString("name")
			w.BulkString(cmd.Syntax)
			w.BulkString("type")
			w.BulkString("string")
		}
		if len(cmd.subs) > 0 {
			w.BulkString("subcommands")
			documents(w, cmd.subs)
		}
	}
}

func role(c *conn, _ [][]byte) {
	st := c.srv.presentedStatus()
	if st.Role == "leader" {
		others, connected := replicasOf(&st)
		others = others[:connected]
		c.w.Array(3)
		c.w.BulkString("master")
		c.w.Int(int64(st.CommitIndex))
		c.w.Array(len(others))
		for _, m := range others {
			host, port := splitAddr(m.Client)
			c.w.Array(3)
			c.w.BulkString(host)
			c.w.BulkString(port)
			c.w.BulkString(strconv.FormatUint(m.Match, 10))
		}
		return
	}
	host, port, state := "", "0", "connect"
	if m, ok := leaderOf(&st); ok {
		host, port = splitAddr(m.Client)
		state = "connected"
	}
	n, _ := strconv.Atoi(port)
	c.w.Array(5)
	c.w.BulkString("slave")
	c.w.BulkString(host)
	c.w.Int(int64(n))
	c.w.BulkString(state)
	c.w.Int(int64(st.AppliedIndex))
}

// leaderOf is the member that leads, as far as this node knows.
func leaderOf(s *node.Status) (node.MemberStatus, bool) {
	for _, m := range s.Members {
		if s.Leader != "" && m.ID == s.Leader {
			return m, true
		}
	}
	return node.MemberStatus{}, false
}

// parseInfo asks for the number of keys as this node has them: INFO must be
// answered without a leader, too.
func parseInfo(r *command.Request) string {
	r.Cmd.Op, r.Stale = statemachine.OpDatabases, true
	r.Aux = sectionMask(r.Args[1:])
	return ""
}

// commandKeys is COMMAND GETKEYS, with flags or without.
func commandKeys(s *Server, w *wire.Writer, args [][]byte, flags bool) {
	cmd := s.table.find(args[2])
	if cmd == nil || cmd.Parent != nil {
		w.Error("ERR Invalid command specified")
		return
	}
	inner := args[2:]
	if len(cmd.subs) > 0 && len(inner) > 1 {
		if sub := cmd.sub(inner[1]); sub != nil {
			cmd = sub
		}
	}
	if !cmd.Fits(len(inner)) {
		w.Error("ERR Invalid number of arguments specified for command")
		return
	}
	type key struct {
		name []byte
		use  command.KeyUse
	}
	var keys []key
	cmd.EachKey(inner, func(i int, use command.KeyUse) bool {
		keys = append(keys, key{inner[i], use})
		return true
	})
	if len(keys) == 0 && cmd.Flags&command.Script == 0 { // a script may do without
		w.Error("ERR The command has no key arguments")
		return
	}
	w.Array(len(keys))
	for _, k := range keys {
		if !flags {
			w.Bulk(k.name)
			continue
		}
		w.Array(2)
		w.Bulk(k.name)
		command.WriteStatuses(w, command.BitNames(k.use, command.KeyUseNames))
	}
}
