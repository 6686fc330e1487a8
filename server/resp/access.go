package resp

import (
	"context"

	"github.com/raftkv/raftkv/node"
	"github.com/raftkv/raftkv/server/access"
	"github.com/raftkv/raftkv/server/resp/internal/command"
	"github.com/raftkv/raftkv/statemachine"
)

// Catalog lists the commands of this server for the rules on users.
func Catalog() *access.Catalog { return newTable(nil).catalog() }

func (t *table) catalog() *access.Catalog {
	var list []access.Command
	add := func(c *row) {
		list = append(list, access.Command{Name: c.FullName(), Categories: c.Categories()})
	}
	for _, c := range t.list {
		add(c)
		for _, s := range c.subs {
			add(s)
		}
	}
	return access.NewCatalog(list)
}

// Redis's words for what a user may not do.
const (
	errNoAuth    = "NOAUTH Authentication required."
	errNoKey     = "NOPERM No permissions to access a key"
	errNoChannel = "NOPERM No permissions to access a channel"
)

// may tells why the user may not send the request, or "".
func may(u *access.User, cmd *row, args [][]byte) string {
	if u.Full() {
		return ""
	}
	if !u.Allows(cmd.FullName()) {
		return "NOPERM User " + u.Name() + " has no permissions to run the '" + cmd.FullName() + "' command"
	}
	refused := ""
	cmd.EachKey(args, func(i int, use command.KeyUse) bool {
		if !u.Key(args[i], use.Need()) {
			refused = errNoKey
		}
		return refused == ""
	})
	if refused == "" && cmd.Channels != nil {
		for _, ch := range cmd.Channels(args) {
			if !u.Channel(ch, cmd.Flags&command.Patterns != 0) {
				return errNoChannel
			}
		}
	}
	return refused
}

// refreshUser takes notice of changed users. It returns false if the user of this
// connection is gone.
func (c *conn) refreshUser(now *access.Users) bool {
	c.users = now
	if c.user == nil {
		c.setUser(now.Open())
		return true
	}
	u := now.Find(c.user.Name())
	if u == nil {
		return false
	}
	c.setUser(u)
	return true
}

// setUser makes u the user of the connection; nil: it must authenticate first,
// and until then only requests that are small are read.
func (c *conn) setUser(u *access.User) {
	c.user = u
	c.rd.Small = u == nil
	c.shared.user.Store(u)
	c.judge()
}

// judge finds out whether each request must be looked at before it runs. For
// most connections it need not.
func (c *conn) judge() { c.checked = c.user == nil || !c.user.Full() || c.onlySubscriber() }

// permitted tells whether the user of the connection may send the request. If
// not it answers it.
func (c *conn) permitted(cmd *row, args [][]byte) bool {
	text := errNoAuth
	switch {
	case c.onlySubscriber() && cmd.Flags&command.Subscribed == 0:
		c.w.Error("ERR Can't execute '" + cmd.FullName() + "': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context")
		c.answer()
		return false
	case c.user != nil:
		text = may(c.user, cmd, args)
	case cmd.Flags&command.NoAuth != 0:
		text = ""
	}
	if text == "" {
		return true
	}
	if cmd.Flags&command.Selects != 0 {
		c.selectDenied(args[1])
	}
	c.srv.denied.add(c, cmd, args, text)
	c.rejected(args[0], text)
	return false
}

// usersChanged ends the connections whose user is gone. It runs on the node's
// goroutine that applies.
func (s *Server) usersChanged() {
	now := s.access.Now()
	s.hub.revoke(now)
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.conns {
		if u := c.shared.user.Load(); u != nil && now.Find(u.Name()) == nil {
			c.kill()
		}
	}
}

// ask runs one command of the server's own, beside all connections, and waits for
// its result. text is the error reply if there is none.
func (s *Server) ask(ctx context.Context, kind node.Kind, cmd statemachine.Command) (res statemachine.Result, text string) {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.AdminTimeout)
	defer cancel()
	sink := make(alone, 1)
	sub := s.backend.Connect(sink)
	defer sub.Close()
	err := sub.Submit(ctx, []node.Request{{Kind: kind, Data: statemachine.AppendCommand(nil, cmd)}})
	if err != nil {
		return res, outcomeText(node.NotApplied, err, false)
	}
	select {
	case rep := <-sink:
		if rep.Outcome != node.Applied {
			return res, outcomeText(rep.Outcome, rep.Err, kind != node.Write)
		}
		if res, err = statemachine.DecodeResult(rep.Result); err != nil {
			return res, "ERR invalid reply from the node: " + err.Error()
		}
		if res.Kind == statemachine.ResultError {
			return res, string(res.Bytes)
		}
		return res, ""
	case <-ctx.Done():
		return res, outcomeText(node.Unknown, node.ErrTimeout, kind != node.Write)
	}
}
