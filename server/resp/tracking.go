package resp

import (
	"slices"
	"strconv"

	"github.com/raftkv/raftkv/raft"
	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/server/resp/internal/command"
)

// The commands of client-side caching. trackedkeys.go records what clients have read, and invalidations.go
// notifies them of changes. As with Redis, a client's cache may be older than a linearizable read would be.

// tracking is what a connection asked for.
type tracking struct {
	on, bcast, optIn, optOut, noLoop bool
	caching                          int // CLIENT CACHING, for what comes next: +1 yes, -1 no
	prefixes                         []string
	prefixBytes                      int
	redirect                         *conn // gets the invalidations; nil: the connection itself
}

// maxPrefixes bounds the prefixes of one connection.
const maxPrefixes = 10_000

// trackingCommands are subcommands of CLIENT.
func trackingCommands() []*row {
	return []*row{
		{Spec: command.Spec{Name: "tracking", Arity: -3, Flags: command.Local | command.Loading | command.NoScript,
			Since: "6.0.0", Cost: "O(1)",
			Syntax:  "ON | OFF [REDIRECT client-id] [PREFIX prefix [PREFIX prefix ...]] [BCAST] [OPTIN] [OPTOUT] [NOLOOP]",
			Summary: "Receive invalidations for client-side caching; RESP2 needs REDIRECT to a connection of the same node"}, local: clientTracking},
		{Spec: command.Spec{Name: "caching", Arity: 3, Flags: command.Local | command.Loading | command.NoScript,
			Since: "6.0.0", Cost: "O(1)", Syntax: "YES | NO", Summary: "Track the keys of the next command, or don't"},
			local: clientCaching},
		{Spec: command.Spec{Name: "trackinginfo", Arity: 2, Flags: command.Local | command.Loading | command.NoScript,
			Since: "6.2.0", Cost: "O(1)", Summary: "Describe the tracking state of the connection"}, local: trackingInfo},
	}
}

func clientTracking(c *conn, args [][]byte) {
	var t tracking
	for i := 3; i < len(args); i++ {
		switch {
		case command.Is(args[i], "prefix") && i+1 < len(args):
			i++
			t.prefixes = append(t.prefixes, string(args[i]))
		case command.Is(args[i], "bcast"):
			t.bcast = true
		case command.Is(args[i], "optin"):
			t.optIn = true
		case command.Is(args[i], "optout"):
			t.optOut = true
		case command.Is(args[i], "noloop"):
			t.noLoop = true
		case command.Is(args[i], "redirect") && i+1 < len(args):
			i++
			if text := t.redirectTo(c.srv, args[i]); text != "" {
				c.w.Error(text)
				return
			}
		default:
			c.w.Error(command.ErrSyntax)
			return
		}
	}
	switch {
	case command.Is(args[2], "off"):
		c.untrack()
		c.w.Status("OK")
		return
	case !command.Is(args[2], "on"):
		c.w.Error(command.ErrSyntax)
		return
	case c.w.Proto != 3 && t.redirect == nil:
		c.w.Error("ERR tracking needs RESP3 (HELLO 3) or REDIRECT")
		return
	case len(t.prefixes) > 0 && !t.bcast:
		c.w.Error("ERR PREFIX option requires BCAST mode to be enabled")
		return
	case t.optIn && t.optOut:
		c.w.Error("ERR You can't specify both OPTIN mode and OPTOUT mode")
		return
	case t.bcast && (t.optIn || t.optOut):
		c.w.Error("ERR OPTIN and OPTOUT are not compatible with BCAST")
		return
	case c.track.on && c.track.bcast != t.bcast:
		c.w.Error("ERR You can't switch BCAST mode on/off before disabling tracking for this client, and then re-enabling it with a different mode.")
		return
	case c.srv.cutOff():
		c.w.Error(errCutOff)
		return
	}
	if t.bcast && len(t.prefixes) == 0 && !slices.Contains(c.track.prefixes, "") {
		t.prefixes = []string{""}
	}
	size, added := 0, len(t.prefixes)
	for _, p := range t.prefixes {
		if text := c.srv.env.CheckKey([]byte(p)); text != "" {
			c.w.Error(text)
			return
		}
		size += len(p)
	}
	if t.prefixBytes = c.track.prefixBytes + size; len(c.track.prefixes)+added > maxPrefixes || t.prefixBytes > maxSubscribedBytes {
		c.w.Error("ERR this connection asks for more than " + strconv.Itoa(maxPrefixes) + " prefixes or " + strconv.Itoa(maxSubscribedBytes) + " bytes of them, the most it can have")
		return
	}
	if !c.keep(size + added*prefixBytes) {
		c.w.Error(errKeptMemory)
		return
	}
	defer c.keep(0)
	t.on, t.prefixes = true, append(c.track.prefixes, t.prefixes...)
	if err := c.srv.hub.track(c, &t, added); err != nil {
		c.w.Error("TRYAGAIN " + err.Error())
		return
	}
	c.track = t
	c.shared.redirect.Store(t.redirectID())
	c.w.Status("OK")
}

// redirectTo parses the client ID of REDIRECT. It returns an error reply, or "".
func (t *tracking) redirectTo(s *Server, arg []byte) string {
	id, ok := wire.ParseInt(arg)
	switch {
	case t.redirect != nil:
		return "ERR A client can only redirect to a single other client"
	case !ok:
		return command.ErrInteger
	}
	if t.redirect = s.connection(id); t.redirect == nil {
		return "ERR The client ID you want redirect to does not exist"
	}
	return ""
}

// redirectID returns the reply to CLIENT GETREDIR.
func (t *tracking) redirectID() int64 {
	switch {
	case !t.on:
		return -1
	case t.redirect == nil:
		return 0
	}
	return int64(t.redirect.id)
}

func clientCaching(c *conn, args [][]byte) {
	yes := command.Is(args[2], "yes")
	switch {
	case !c.track.on:
		c.w.Error("ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled")
	case !yes && !command.Is(args[2], "no"):
		c.w.Error(command.ErrSyntax)
	case yes && !c.track.optIn:
		c.w.Error("ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode.")
	case !yes && !c.track.optOut:
		c.w.Error("ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode.")
	default:
		c.track.caching = -1
		if yes {
			c.track.caching = 1
		}
		c.w.Status("OK")
	}
}

func trackingInfo(c *conn, _ [][]byte) {
	t, flags := &c.track, []string{"off"}
	if t.on {
		flags[0] = "on"
	}
	for _, f := range []struct {
		is   bool
		name string
	}{{t.bcast, "bcast"}, {t.optIn, "optin"}, {t.optOut, "optout"}, {t.caching == 1, "caching-yes"}, {t.caching == -1, "caching-no"}, {t.noLoop, "noloop"},
		{t.redirect != nil && t.redirect.gone(), "broken_redirect"}} {
		if f.is {
			flags = append(flags, f.name)
		}
	}
	c.w.Map(3)
	c.w.BulkString("flags")
	command.WriteStatuses(&c.w, flags)
	c.w.BulkString("redirect")
	c.w.Int(t.redirectID())
	c.w.BulkString("prefixes")
	c.w.Array(len(t.prefixes))
	for _, p := range t.prefixes {
		c.w.BulkString(p)
	}
}

// track starts or changes tracking. The last added of t.prefixes are new.
func (h *hub) track(c *conn, t *tracking, added int) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if err := h.read(); err != nil {
		return err
	}
	all := &h.tracked
	if all.clients[c] == nil {
		all.clients[c] = &tracker{conn: c}
		c.ring.mu.Lock()
		c.ring.delivered = func(index raft.Index) bool { return c.delivered(index, c.ring.wake) }
		c.ring.mu.Unlock()
	}
	all.clients[c].redirect = t.redirect
	for _, prefix := range t.prefixes[len(t.prefixes)-added:] {
		if all.byPrefix[prefix] == nil {
			all.byPrefix[prefix] = &trackedPrefix{clients: make(map[*tracker]struct{})}
		}
		all.byPrefix[prefix].clients[all.clients[c]] = struct{}{}
	}
	return nil
}

// untrack ends tracking.
func (c *conn) untrack() {
	if !c.track.on {
		return
	}
	prefixes := c.track.prefixes
	c.track = tracking{}
	c.keep(0)
	c.shared.redirect.Store(c.track.redirectID())
	h := c.srv.hub
	h.mu.Lock()
	defer h.mu.Unlock()
	all := &h.tracked
	for _, prefix := range prefixes {
		if p := all.byPrefix[prefix]; p != nil {
			if delete(p.clients, all.clients[c]); len(p.clients) == 0 {
				delete(all.byPrefix, prefix)
				all.byPrefix = compact(all.byPrefix, &all.prefixPeak)
			}
		}
	}
	all.clear(all.clients[c])
	delete(all.clients, c)
	h.rest()
}
