package resp

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/server/feed"
	"github.com/raftkv/raftkv/server/resp/internal/command"
	"github.com/raftkv/raftkv/statemachine"
)

// Client-side caching (CLIENT TRACKING): a client is told when a key that it read
// has changed. A key is noted before its read is sent to the node, and stays noted:
// were it forgotten with the first change, one that comes while the read is
// under way would be the last that the client hears of, and it would keep what it
// read then for ever. What is told stands behind the replies that are due, for the
// same reason. A client's cache may be older than a linearizable read would be, as
// with Redis.

// tracking is what a connection asked for.
type tracking struct {
	on, bcast, optIn, optOut, noLoop bool
	caching                          int // CLIENT CACHING, for what comes next: +1 yes, -1 no
	prefixes                         []string
	bytes                            int   // of the keys that are noted
	redirect                         *conn // gets the invalidations; nil: the connection itself
}

// Bounds of the keys that are noted for one connection. Above one of them it is told to
// forget all that it has. One request or block alone, which is bounded itself, is noted whatever it holds.
const (
	maxTracked      = 100_000
	maxTrackedBytes = 16 << 20
	maxPrefixes     = 10_000
)

// tracked are the keys that connections have read, and the connections that want
// to know of all keys with a prefix. hub.mu guards it.
type tracked struct {
	byKey map[string]map[*conn]struct{}
	keys  map[*conn]map[string]bool // true: NOLOOP applies to the key, see noloop.go
	bcast map[*conn][]string

	redirect map[*conn]*conn
}

func newTracked() tracked {
	return tracked{map[string]map[*conn]struct{}{}, map[*conn]map[string]bool{}, map[*conn][]string{}, map[*conn]*conn{}}
}

func (t *tracked) idle() bool { return len(t.keys) == 0 && len(t.bcast) == 0 }

// trackingCounts describe client-side caching. An item is a key tracked for one client.
type trackingCounts struct{ clients, keys, items, prefixes int }

// trackingSize counts the connections that use tracking, and the keys tracked for them.
func (h *hub) trackingSize() trackingCounts {
	h.mu.RLock()
	defer h.mu.RUnlock()
	t, items, prefixes := &h.tracked, 0, map[string]bool{}
	for _, keys := range t.keys {
		items += len(keys)
	}
	for _, list := range t.bcast {
		for _, prefix := range list {
			prefixes[prefix] = true
		}
	}
	return trackingCounts{len(t.keys) + len(t.bcast), len(t.byKey), items, len(prefixes)}
}

// forget drops what is noted for a connection.
func (t *tracked) forget(c *conn) {
	for key := range t.keys[c] {
		if delete(t.byKey[key], c); len(t.byKey[key]) == 0 {
			delete(t.byKey, key)
		}
	}
}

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
	}
	size := 0
	for _, p := range t.prefixes {
		if text := c.srv.env.CheckKey([]byte(p)); text != "" {
			c.w.Error(text)
			return
		}
		size += len(p)
	}
	for _, p := range c.track.prefixes {
		size += len(p)
	}
	if len(c.track.prefixes)+len(t.prefixes) > maxPrefixes || size > maxSubscribedBytes {
		c.w.Error("ERR this connection asks for more than " + strconv.Itoa(maxPrefixes) + " prefixes or " + strconv.Itoa(maxSubscribedBytes) + " bytes of them, the most it can have")
		return
	}
	t.on, t.prefixes, t.bytes = true, append(c.track.prefixes, t.prefixes...), c.track.bytes
	if err := c.srv.hub.track(c, &t); err != nil {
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
		{t.redirect != nil && t.redirect.ctx.Err() != nil, "broken_redirect"}} {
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

// track begins to tell a connection of changes.
func (h *hub) track(c *conn, t *tracking) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if err := h.read(); err != nil {
		return err
	}
	if t.redirect != nil {
		h.tracked.redirect[c] = t.redirect
	} else {
		delete(h.tracked.redirect, c)
	}
	if t.bcast {
		h.tracked.bcast[c] = slices.Clone(t.prefixes)
	} else if h.tracked.keys[c] == nil {
		h.tracked.keys[c] = make(map[string]bool)
	}
	return nil
}

// untrack ends that.
func (c *conn) untrack() {
	if !c.track.on {
		return
	}
	c.track = tracking{}
	c.shared.redirect.Store(c.track.redirectID())
	h := c.srv.hub
	h.mu.Lock()
	defer h.mu.Unlock()
	h.tracked.forget(c)
	delete(h.tracked.keys, c)
	delete(h.tracked.bcast, c)
	delete(h.tracked.redirect, c)
	h.rest()
}

// noteKeys tracks the keys of a request, or of the commands of a transaction, that is about to get the next slot.
// A script runs on the leader, so all keys that it declares count as read.
func (c *conn) noteKeys(list ...queued) {
	t := &c.track
	caching := t.caching
	t.caching = 0
	if t.bcast || t.optIn && caching != 1 || t.optOut && caching == -1 {
		return
	}
	each := func(f func(key []byte, mayWrite bool)) {
		for _, q := range list {
			if q.cmd.Name == "once" {
				q.args = q.args[3:]
				q.cmd, _ = c.srv.table.lookup(q.args) // parseOnce has checked it
			}
			if q.cmd.Flags&(command.Read|command.Script) == 0 {
				continue
			}
			q.cmd.EachKey(q.args, func(i int, _ command.KeyUse) bool {
				f(q.args[i], q.cmd.Flags&command.Write != 0)
				return true
			})
		}
	}
	slot := c.next + uint64(len(c.slots))
	h := c.srv.hub
	h.mu.Lock()
	defer h.mu.Unlock()
	mine := h.tracked.keys[c]
	count, size := 0, 0
	each(func(key []byte, _ bool) {
		if _, has := mine[string(key)]; !has {
			count, size = count+1, size+len(key)
		}
	})
	if len(mine) > 0 && (len(mine)+count > maxTracked || t.bytes+size > maxTrackedBytes) {
		h.tracked.forget(c)
		clear(mine)
		t.bytes = 0
		// After all replies that have a slot, sent or not: their keys are no longer tracked.
		if all := new(invalidation); t.redirect == nil {
			c.push(slot, all.in(3))
		} else {
			h.sendInvalidation(c, all)
		}
	}
	each(func(name []byte, mayWrite bool) {
		key := string(name)
		noLoop, has := mine[key]
		noLoop = (noLoop || !has) && mayWrite && t.noLoop && t.redirect == nil
		if noLoop {
			c.ring.noteScript(slot, name)
		}
		mine[key] = noLoop
		if has {
			return
		}
		t.bytes += len(key)
		if h.tracked.byKey[key] == nil {
			h.tracked.byKey[key] = make(map[*conn]struct{})
		}
		h.tracked.byKey[key][c] = struct{}{}
	})
}

// invalidateChannel is the channel on which a RESP2 connection receives redirected invalidations.
const invalidateChannel = "__redis__:invalidate"

// invalidation names the keys that clients must drop from their caches.
type invalidation struct {
	keys    [][]byte    // nil: all
	encoded [4]*message // by protocol version
}

// in returns the message in RESP2 or RESP3. All receivers share it.
func (v *invalidation) in(proto int) *message {
	if v.encoded[proto] != nil {
		return v.encoded[proto]
	}
	w := wire.Writer{Proto: proto}
	if proto == 3 {
		w.Push(2)
		w.BulkString("invalidate")
	} else {
		w.Push(3)
		w.BulkString("message")
		w.BulkString(invalidateChannel)
	}
	if v.keys == nil {
		w.Null()
	} else {
		w.Array(len(v.keys))
	}
	for _, key := range v.keys {
		w.Bulk(key)
	}
	v.encoded[proto] = &message{b: w.Bytes()}
	return v.encoded[proto]
}

// sendInvalidation sends v to c, or to the connection that c redirects to. The caller holds mu.
func (h *hub) sendInvalidation(c *conn, v *invalidation) {
	switch to := cmp.Or(h.tracked.redirect[c], c); {
	case to.ctx.Err() != nil:
		if to != c && c.shared.proto.Load() == 3 {
			w := wire.Writer{Proto: 3}
			w.Push(2)
			w.BulkString("tracking-redir-broken")
			w.Int(int64(to.id))
			c.pushBehind(&message{b: w.Bytes()})
		}
	case to.shared.proto.Load() == 3:
		to.pushBehind(v.in(3))
	default:
		if s, subscribed := h.subs[plainChannel][invalidateChannel][to]; subscribed {
			to.push(s.slot, v.in(2))
		}
	}
}

// invalidate notifies the connections that track a changed key. The caller holds mu.
func (h *hub) invalidate(e *feed.Event) {
	if h.tracked.idle() {
		return
	}
	var v invalidation
	switch e.Kind {
	case statemachine.ChangeFlush, statemachine.ChangeSwap:
		for c := range h.tracked.keys {
			h.sendInvalidation(c, &v)
		}
		for c := range h.tracked.bcast {
			h.sendInvalidation(c, &v)
		}
	case statemachine.ChangeKey:
		v.keys = [][]byte{e.Key}
		for c := range h.tracked.byKey[string(e.Key)] {
			if h.tracked.keys[c][string(e.Key)] && h.tracked.redirect[c] == nil {
				c.pushBehind(&message{b: v.in(3).b, change: &keyChange{hashKey(e.Key), e.Index}})
			} else {
				h.sendInvalidation(c, &v)
			}
		}
		for c, prefixes := range h.tracked.bcast {
			if len(prefixes) == 0 || slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(string(e.Key), p) }) {
				h.sendInvalidation(c, &v)
			}
		}
	}
}

// pushBehind is push behind all replies that are due.
func (c *conn) pushBehind(m *message) {
	c.ring.mu.Lock()
	tail := c.ring.tail
	c.ring.mu.Unlock()
	c.push(tail, m)
}
