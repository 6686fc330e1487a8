package resp

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/raftkv/raftkv/node"
	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/server/access"
	"github.com/raftkv/raftkv/server/resp/internal/command"
	"github.com/raftkv/raftkv/statemachine"
)

func init() { register(aclCommands) }

// aclCommands are about users. Users live in the log: LIST and GETUSER are
// linearizable, and SETUSER and DELUSER writes.
func aclCommands(s *Server) []row {
	return []row{
		{Spec: command.Spec{Name: "acl", Arity: -2, Group: "server", Since: "6.0.0", Cost: "O(n) in the users",
			Summary: "Manage users and permissions, which are replicated to all nodes"}, subs: []*row{
			{Spec: command.Spec{Name: "cat", Arity: -2,
				Flags: command.Local | command.Loading | command.NoScript | command.Secret, Since: "6.0.0",
				Cost: "O(n) in the commands", Syntax: "[category]", Summary: "List the categories, or the commands of one"},
				local: aclCat},
			{Spec: command.Spec{Name: "deluser", Arity: -3,
				Flags: command.Write | command.NoData | command.Admin | command.NoScript | command.NoMulti | command.AnyNode | command.Audit,
				Since: "6.0.0", Cost: "O(n) in the users", Syntax: "username [username ...]",
				Summary: "Remove users and close their connections", Parse: s.parseDelUser, Reply: replyDelUser}},
			{Spec: command.Spec{Name: "dryrun", Arity: -4,
				Flags: command.Local | command.Admin | command.Loading | command.NoScript, Since: "7.0.0",
				Cost: "that of the check", Syntax: "username command [arg [arg ...]]",
				Summary: "Check on this node whether a user may run a command"}, local: aclDryRun},
			{Spec: command.Spec{Name: "genpass", Arity: -2,
				Flags: command.Local | command.Loading | command.NoScript | command.Secret, Since: "6.0.0", Cost: "O(1)",
				Syntax: "[bits]", Summary: "Generate a random password"}, local: aclGenPass},
			{Spec: command.Spec{Name: "getuser", Arity: 3,
				Flags: command.Read | command.NoData | command.Admin | command.NoScript | command.NoMulti | command.AnyNode,
				Since: "6.0.0", Cost: "O(n) in the rules", Syntax: "username", Summary: "Get the rules of a user",
				Parse: parseGetUser, Reply: s.replyGetUser}},
			{Spec: command.Spec{Name: "list", Arity: 2,
				Flags: command.Read | command.NoData | command.Admin | command.NoScript | command.NoMulti | command.AnyNode,
				Since: "6.0.0", Cost: "O(n) in the users", Summary: "List the users with their rules", Parse: parseUsers,
				Reply: s.replyUsers(func(u *access.User) string { return "user " + u.Name() + " " + u.Rules() })}},
			{Spec: command.Spec{Name: "load", Arity: 2,
				Flags: command.Local | command.Admin | command.Loading | command.NoScript, Since: "6.0.0", Cost: "O(1)",
				Summary: "Not supported: there is no ACL file"}, local: aclNoFile},
			{Spec: command.Spec{Name: "log", Arity: -2,
				Flags: command.Local | command.Admin | command.Loading | command.NoScript, Since: "6.0.0", Cost: "O(n)",
				Syntax: "[count | RESET]", Summary: "List recent ACL denials on this node"}, local: aclLog},
			{Spec: command.Spec{Name: "save", Arity: 2,
				Flags: command.Local | command.Admin | command.Loading | command.NoScript, Since: "6.0.0", Cost: "O(1)",
				Summary: "Not supported: there is no ACL file"}, local: aclNoFile},
			{Spec: command.Spec{Name: "setuser", Arity: -3,
				Flags: command.Local | command.Cluster | command.Admin | command.NoScript | command.NoMulti | command.FlushFirst,
				Since: "6.0.0", Cost: "O(n) in the rules", Syntax: "username [rule [rule ...]]",
				Summary: "Create or modify a user: on off nopass >password #hash ~keys %R~keys %W~keys &channels +command -command +@category"},
				local: aclSetUser},
			{Spec: command.Spec{Name: "users", Arity: 2,
				Flags: command.Read | command.NoData | command.Admin | command.NoScript | command.NoMulti | command.AnyNode,
				Since: "6.0.0", Cost: "O(n) in the users", Summary: "List the names of the users", Parse: parseUsers,
				Reply: s.replyUsers((*access.User).Name)}},
			{Spec: command.Spec{Name: "whoami", Arity: 2,
				Flags: command.Local | command.Loading | command.NoScript | command.Secret, Since: "6.0.0", Cost: "O(1)",
				Summary: "Get the name of the connection's user"},
				local: func(c *conn, _ [][]byte) { c.w.BulkString(c.user.Name()) }},
		}},
	}
}

func aclCat(c *conn, args [][]byte) {
	cat := c.srv.access.Catalog()
	switch len(args) {
	case 2:
		list := cat.Categories()
		c.w.Array(len(list))
		for _, name := range list {
			c.w.BulkString(name)
		}
	case 3:
		list, ok := cat.In(string(args[2]))
		if !ok {
			c.w.Error("ERR Unknown category '" + command.Clip(args[2], 128) + "'")
			return
		}
		c.w.Array(len(list))
		for _, name := range list {
			c.w.BulkString(name)
		}
	default:
		c.w.Error(c.srv.table.byName["acl|cat"].ArityError())
	}
}

func (s *Server) parseDelUser(r *command.Request) string {
	r.Cmd.Op = statemachine.OpUserDel
	var names []string
	for _, name := range r.Args[2:] {
		names = append(names, string(name))
		if string(name) == access.DefaultUser {
			return "ERR The 'default' user cannot be removed"
		}
	}
	r.Cmd.Args = append(r.Cmd.Args, r.Args[2:]...)
	return s.guardLockout(&r.Cmd, names, nil)
}

const errUsersChanged = "TRYAGAIN users are being modified concurrently"

func replyDelUser(_ *command.Env, w *wire.Writer, res statemachine.Result, _ uint64) {
	if res.Kind == statemachine.ResultNil {
		w.Error(errUsersChanged)
		return
	}
	command.WriteResult(w, res)
}

// guardLockout returns an error reply if a change of users would leave no administrator. Otherwise it makes the
// change conditional on the remaining ones, which a concurrent change may remove.
func (s *Server) guardLockout(change *statemachine.Command, removed []string, added *access.User) string {
	remaining, err := access.CheckLockout(s.access.Now().List(), removed, added)
	if err != nil {
		return "ERR " + err.Error()
	}
	if remaining == nil || s.backend.Status().Level < statemachine.UserGuardLevel {
		return ""
	}
	args := [][]byte{statemachine.AppendCommand(nil, *change)}
	for _, u := range remaining {
		args = append(args, []byte(u.Name()), strconv.AppendUint(nil, u.Version(), 10))
	}
	*change = statemachine.Command{Op: statemachine.OpUserGuard, Args: args}
	return ""
}

func aclDryRun(c *conn, args [][]byte) {
	u := c.srv.access.Now().Find(string(args[2]))
	if u == nil {
		c.w.Error("ERR User '" + command.Clip(args[2], 128) + "' not found")
		return
	}
	cmd, _ := c.srv.table.lookup(args[3:])
	if cmd == nil {
		if found := c.srv.table.find(args[3]); found != nil {
			c.w.Error(found.ArityError())
			return
		}
		c.w.Error("ERR Command '" + command.Clip(args[3], 128) + "' not found")
		return
	}
	if !u.Full() && !u.Allows(cmd.FullName()) {
		c.w.BulkString("User " + u.Name() + " has no permissions to run the '" + cmd.FullName() + "' command")
		return
	}
	refused := ""
	cmd.EachKey(args[3:], func(i int, use command.KeyUse) bool {
		if !u.Key(args[3+i], use.Need()) {
			refused = "User " + u.Name() + " has no permissions to access the '" + command.Clip(args[3+i], 128) + "' key"
		}
		return refused == ""
	})
	if refused == "" && may(u, cmd, args[3:]) != "" {
		refused = "User " + u.Name() + " has no permissions to access the '" + command.Clip(cmd.Channels(args[3:])[0], 128) + "' channel"
	}
	if refused != "" {
		c.w.BulkString(refused)
		return
	}
	c.w.Status("OK")
}

func aclGenPass(c *conn, args [][]byte) {
	bits := int64(256)
	if len(args) > 2 {
		var ok bool
		if bits, ok = wire.ParseInt(args[2]); !ok || bits <= 0 || bits > 4096 || len(args) > 3 {
			c.w.Error("ERR ACL GENPASS argument must be the number of bits for the output password, a positive number up to 4096")
			return
		}
	}
	b := make([]byte, (bits+7)/8)
	_, _ = rand.Read(b) // never fails: it ends the program instead
	c.w.BulkString(hex.EncodeToString(b)[:(bits+3)/4])
}

func aclNoFile(c *conn, _ [][]byte) {
	c.w.Error("ERR This node has no ACL file: users are stored durably in the replicated log")
}

func parseUsers(r *command.Request) string {
	r.Cmd.Op = statemachine.OpUsers
	return ""
}

// usersOf makes users of what OpUsers answers. Default is always one of them.
func (s *Server) usersOf(res statemachine.Result) []*access.User {
	var list []statemachine.User
	for _, e := range res.Array {
		if len(e.Array) == 3 {
			list = append(list, statemachine.User{Name: string(e.Array[0].Bytes), Rules: string(e.Array[1].Bytes), Version: uint64(e.Array[2].Int)})
		}
	}
	return s.access.Read(list).List()
}

func (s *Server) replyUsers(text func(u *access.User) string) command.Replier {
	return func(_ *command.Env, w *wire.Writer, res statemachine.Result, _ uint64) {
		users := s.usersOf(res)
		w.Array(len(users))
		for _, u := range users {
			w.BulkString(text(u))
		}
	}
}

func parseGetUser(r *command.Request) string {
	r.Cmd.Op = statemachine.OpUsers
	r.Cmd.Args = append(r.Cmd.Args, r.Args[2])
	if string(r.Args[2]) == access.DefaultUser {
		r.Aux = 1
	}
	return ""
}

func (s *Server) replyGetUser(_ *command.Env, w *wire.Writer, res statemachine.Result, aux uint64) {
	if len(res.Array) == 0 && aux == 0 {
		w.Null()
		return
	}
	// Besides the one that was asked for there is always default.
	var u *access.User
	for _, u = range s.usersOf(res) {
		if (u.Name() == access.DefaultUser) == (aux == 1) {
			break
		}
	}
	w.Map(6)
	w.BulkString("flags")
	command.WriteStatuses(w, u.Flags())
	w.BulkString("passwords")
	w.Array(len(u.Passwords()))
	for _, p := range u.Passwords() {
		w.BulkString(p)
	}
	for _, kv := range [][2]string{
		{"commands", strings.Join(u.CommandRules(), " ")}, {"keys", strings.Join(u.KeyRules(), " ")}, {"channels", strings.Join(u.ChannelRules(), " ")},
	} {
		w.BulkString(kv[0])
		w.BulkString(kv[1])
	}
	w.BulkString("selectors")
	w.Array(0)
}

// setUserTries is how often SETUSER begins again because somebody else changed
// the same user at the same time.
const setUserTries = 10

// aclSetUser reads the user, changes it, and writes it if nobody else did in between.
func aclSetUser(c *conn, args [][]byte) {
	name := string(args[2])
	if err := access.CheckName(name); err != nil {
		c.w.Error("ERR " + err.Error())
		return
	}
	if name == access.RecoveryUser {
		c.w.Error("ERR The user name '" + name + "' is reserved for redis.recovery_password_file")
		return
	}
	var words []string
	for _, a := range args[3:] {
		words = append(words, string(a))
	}
	list := statemachine.Command{Op: statemachine.OpUsers, Args: args[2:3]}
	for range setUserTries {
		res, text := c.srv.ask(c.ctx, node.Read, list)
		if text != "" {
			c.w.Error(text)
			return
		}
		u := c.srv.access.New(name)
		for _, have := range c.srv.usersOf(res) {
			if have.Name() == name {
				u = have
			}
		}
		next, err := c.srv.access.Modify(u, words)
		if err != nil {
			c.w.Error("ERR " + err.Error())
			return
		}
		change := statemachine.Command{Op: statemachine.OpUserSet, Num: int64(u.Version()), Args: [][]byte{args[2], []byte(next.Stored())}}
		// The read above has brought this node's users up to date.
		if text := c.srv.guardLockout(&change, []string{name}, next); text != "" {
			c.w.Error(text)
			return
		}
		res, text = c.srv.ask(c.ctx, node.Write, change)
		if text != "" {
			c.auditError(args[:3], text)
			c.w.Error(text)
			return
		}
		if res.Kind != statemachine.ResultInt {
			continue
		}
		c.auditAt(uint64(res.Int), args[:3]) // the rules may contain a password
		// Answered once this node knows it, too: a read is evaluated here, behind the write.
		if _, text := c.srv.ask(c.ctx, node.Read, list); text != "" {
			c.srv.cfg.Log.Debug("a user was changed, and this node may not know it yet", "user", name, "err", text)
		}
		c.w.Status("OK")
		return
	}
	c.w.Error(errUsersChanged)
}

// authenticate answers a wrong name or password, or makes the connection the
// user's. It blocks while whoever guesses has to wait.
func (c *conn) authenticate(name, password []byte) bool {
	u, err := c.srv.access.Authenticate(c.ctx, c.nc.RemoteAddr(), string(name), string(password))
	switch {
	case err == nil:
		c.setUser(u)
		return true
	case errors.Is(err, access.ErrTooManyTries):
		c.w.Error("BUSY " + err.Error())
	case errors.Is(err, access.ErrWrongPassword):
		c.srv.denied.addAuth(c, command.Clip(name, 128))
		c.w.Error("WRONGPASS " + err.Error())
	default:
		c.w.Error("TRYAGAIN " + err.Error())
	}
	return false
}

// denied is what ACL LOG tells: the newest refusals of this node. One of the same
// kind as one that is kept is counted there.
type denied struct {
	mu   sync.Mutex
	list []denial // newest first
}

type denial struct {
	count                   int
	reason, context, object string
	user, client            string
	first                   time.Time
}

// maxDenied is Redis's acllog-max-len.
const maxDenied = 128

func (d *denied) add(c *conn, cmd *row, args [][]byte, text string) {
	if c.user == nil {
		return // Redis keeps none of these either
	}
	e := denial{reason: "command", object: cmd.FullName(), user: c.user.Name()}
	switch text {
	case errNoKey:
		e.reason = "key"
		cmd.EachKey(args, func(i int, use command.KeyUse) bool {
			e.object = command.Clip(args[i], 128)
			return c.user.Key(args[i], use.Need())
		})
	case errNoChannel:
		e.reason = "channel"
		e.object = command.Clip(cmd.Channels(args)[0], 128)
	}
	d.put(c, e)
}

func (d *denied) addAuth(c *conn, user string) {
	d.put(c, denial{reason: "auth", object: "AUTH", user: user})
}

func (d *denied) put(c *conn, e denial) {
	e.context, e.client, e.count, e.first = "toplevel", strings.TrimSuffix(c.describe(), "\n"), 1, time.Now()
	d.mu.Lock()
	defer d.mu.Unlock()
	for i, o := range d.list {
		if o.reason == e.reason && o.object == e.object && o.user == e.user && e.first.Sub(o.first) < time.Minute {
			d.list[i].count++
			return
		}
	}
	d.list = append([]denial{e}, d.list[:min(len(d.list), maxDenied-1)]...)
}

func aclLog(c *conn, args [][]byte) {
	d := &c.srv.denied
	count := int64(10)
	switch {
	case len(args) == 3 && command.Is(args[2], "reset"):
		d.mu.Lock()
		d.list = nil
		d.mu.Unlock()
		c.w.Status("OK")
		return
	case len(args) == 3:
		n, ok := wire.ParseInt(args[2])
		if !ok {
			c.w.Error(command.ErrInteger)
			return
		}
		count = max(n, 0)
	case len(args) > 3:
		c.w.Error(c.srv.table.byName["acl|log"].ArityError())
		return
	}
	d.mu.Lock()
	list := append([]denial(nil), d.list[:min(int64(len(d.list)), count)]...)
	d.mu.Unlock()
	c.w.Array(len(list))
	for _, e := range list {
		c.w.Map(7)
		c.w.BulkString("count")
		c.w.Int(int64(e.count))
		for _, kv := range [][2]string{{"reason", e.reason}, {"context", e.context}, {"object", e.object}, {"username", e.user},
			{"age-seconds", fmt.Sprintf("%.3f", time.Since(e.first).Seconds())}, {"client-info", e.client}} {
			c.w.BulkString(kv[0])
			c.w.BulkString(kv[1])
		}
	}
}
