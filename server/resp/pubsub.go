package resp

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/raftkv/raftkv/internal/memory"
	"github.com/raftkv/raftkv/raft"
	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/server/access"
	"github.com/raftkv/raftkv/server/feed"
	"github.com/raftkv/raftkv/server/resp/internal/command"
	"github.com/raftkv/raftkv/statemachine"
)

// Messages come from the feed of applied changes, so that subscribers of all nodes
// get all messages in one order, that of the log. One goroutine reads the feed,
// while there are subscribers, and gives each message to those that want it:
//
//	feed ──distribute──> hub ──> ring.pushes of each subscriber ──> its writer

func init() { register(pubsubCommands) }

// pubsubCommands are about channels.
func pubsubCommands(s *Server) []row {
	names := func(args [][]byte) [][]byte { return args[1:] }
	return []row{
		{Spec: command.Spec{Name: "subscribe", Arity: -2,
			Flags: command.Local | command.PubSub | command.Loading | command.NoScript | command.Subscribed | command.Pushes,
			Group: "pubsub", Since: "2.0.0", Cost: "O(n) in the channels", Syntax: "channel [channel ...]",
			Summary: "Subscribe to channels; receives messages published on any node", Channels: names},
			local: func(c *conn, args [][]byte) { c.subscribe(args, plainChannel) }},
		{Spec: command.Spec{Name: "psubscribe", Arity: -2,
			Flags: command.Local | command.PubSub | command.Loading | command.NoScript | command.Subscribed | command.Pushes | command.Patterns,
			Group: "pubsub", Since: "2.0.0", Cost: "O(n) in the patterns", Syntax: "pattern [pattern ...]",
			Summary: "Subscribe to the channels that match patterns", Channels: names},
			local: func(c *conn, args [][]byte) { c.subscribe(args, channelPattern) }},
		{Spec: command.Spec{Name: "unsubscribe", Arity: -1,
			Flags: command.Local | command.PubSub | command.Loading | command.NoScript | command.Subscribed | command.Pushes,
			Group: "pubsub", Since: "2.0.0", Cost: "O(n) in the channels", Syntax: "[channel [channel ...]]",
			Summary: "Unsubscribe from the given channels, or from all"},
			local: func(c *conn, args [][]byte) { c.unsubscribe(args, plainChannel) }},
		{Spec: command.Spec{Name: "punsubscribe", Arity: -1,
			Flags: command.Local | command.PubSub | command.Loading | command.NoScript | command.Subscribed | command.Pushes,
			Group: "pubsub", Since: "2.0.0", Cost: "O(n) in the patterns", Syntax: "[pattern [pattern ...]]",
			Summary: "Unsubscribe from the given patterns, or from all"},
			local: func(c *conn, args [][]byte) { c.unsubscribe(args, channelPattern) }},
		{Spec: command.Spec{Name: "publish", Arity: 3,
			Flags: command.Write | command.NoData | command.PubSub | command.Fast, Group: "pubsub", Since: "2.0.0",
			Cost: "O(n) in the subscribers", Syntax: "channel message",
			Summary:  "Send a message to the subscribers of all nodes; returns how many of them are connected to this one",
			Channels: func(args [][]byte) [][]byte { return args[1:2] }, Parse: s.parsePublish, Reply: replyPublish}},
		{Spec: command.Spec{Name: "ssubscribe", Arity: -2,
			Flags: command.Local | command.PubSub | command.Loading | command.NoScript | command.Subscribed | command.Pushes,
			Keys:  command.KeyRange(1, -1, 1, command.NotKey), Group: "pubsub", Since: "7.0.0", Cost: "O(n) in the channels",
			Syntax:  "shardchannel [shardchannel ...]",
			Summary: "Subscribe to shard channels; receives messages published on any node", Channels: names},
			local: func(c *conn, args [][]byte) { c.subscribe(args, shardChannel) }},
		{Spec: command.Spec{Name: "sunsubscribe", Arity: -1,
			Flags: command.Local | command.PubSub | command.Loading | command.NoScript | command.Subscribed | command.Pushes,
			Keys:  command.KeyRange(1, -1, 1, command.NotKey), Group: "pubsub", Since: "7.0.0", Cost: "O(n) in the channels",
			Syntax: "[shardchannel [shardchannel ...]]", Summary: "Unsubscribe from the given shard channels, or from all"},
			local: func(c *conn, args [][]byte) { c.unsubscribe(args, shardChannel) }},
		{Spec: command.Spec{Name: "spublish", Arity: 3,
			Flags: command.Write | command.NoData | command.PubSub | command.Fast | command.AnyNode,
			Keys:  command.KeyAt(1, command.NotKey), Group: "pubsub", Since: "7.0.0", Cost: "O(n) in the subscribers",
			Syntax:   "shardchannel message",
			Summary:  "PUBLISH for a shard channel, which is separate from other channels and from patterns",
			Channels: func(args [][]byte) [][]byte { return args[1:2] }, Parse: s.parseShardPublish, Reply: replyPublish}},
		{Spec: command.Spec{Name: "pubsub", Arity: -2, Group: "pubsub", Since: "2.8.0", Cost: "O(n)",
			Summary: "Inspect subscriptions across the cluster"}, subs: []*row{
			{Spec: command.Spec{Name: "channels", Arity: -2,
				Flags: command.Local | command.PubSub | command.Loading | command.FlushFirst, Since: "2.8.0",
				Cost: "O(n) in the channels", Syntax: "[pattern]", Summary: "List the channels that have subscribers"},
				answer: plainChannel.listChannels},
			{Spec: command.Spec{Name: "numpat", Arity: 2,
				Flags: command.Local | command.PubSub | command.Loading | command.FlushFirst, Since: "2.8.0",
				Cost: "O(n) in the patterns", Summary: "Count the patterns that are subscribed to"}, answer: pubsubNumPat},
			{Spec: command.Spec{Name: "numsub", Arity: -2,
				Flags: command.Local | command.PubSub | command.Loading | command.FlushFirst, Since: "2.8.0",
				Cost: "O(n) in the channels", Syntax: "[channel [channel ...]]", Summary: "Count the subscribers of channels"},
				answer: plainChannel.countSubscribers},
			{Spec: command.Spec{Name: "shardchannels", Arity: -2,
				Flags: command.Local | command.PubSub | command.Loading | command.FlushFirst, Since: "7.0.0",
				Cost: "O(n) in the channels", Syntax: "[pattern]", Summary: "List the shard channels that have subscribers"},
				answer: shardChannel.listChannels},
			{Spec: command.Spec{Name: "shardnumsub", Arity: -2,
				Flags: command.Local | command.PubSub | command.Loading | command.FlushFirst, Since: "7.0.0",
				Cost: "O(n) in the channels", Syntax: "[shardchannel [shardchannel ...]]",
				Summary: "Count the subscribers of shard channels"}, answer: shardChannel.countSubscribers},
		}},
	}
}

// Bounds of the channels and patterns of one connection, and of the prefixes that it tracks.
const (
	maxSubscriptions   = 100_000
	maxSubscribedBytes = 16 << 20
)

// channelKind is one of the three namespaces of subscriptions.
type channelKind int

const (
	plainChannel channelKind = iota
	channelPattern
	shardChannel
	channelKinds
)

// word turns "message", "subscribe" or "unsubscribe" into the form for this kind.
func (k channelKind) word(plain string) string { return [channelKinds]string{"", "p", "s"}[k] + plain }

// hub knows who wants which messages.
type hub struct {
	srv *Server

	mu      sync.RWMutex
	subs    [channelKinds]map[string]subscribers
	tracked tracked
	reading *reading          // nil while nobody subscribes
	peaks   [channelKinds]int // of subs, see compact
	account *memory.Account   // for what the subscribers of a channel share

	delivery delivery
	replied  atomic.Uint64 // the highest index of a reply
	hurrying atomic.Bool   // a read of conn.delivered is in flight
}

// subscribers of one channel or pattern, and from when on.
type subscribers map[*conn]since

// since says which messages are behind a subscription.
type since struct {
	slot uint64     // they are sent behind the replies before this slot
	at   feed.Place // they were made behind this place of the feed
}

// reading is one life of the goroutine that reads the feed.
type reading struct {
	sub    *feed.Subscription
	cancel context.CancelFunc

	delivered atomic.Pointer[feed.Place] // subscribers have the messages up to here; nil once the goroutine has ended
}

func newHub(s *Server) *hub {
	return &hub{
		srv: s, subs: [channelKinds]map[string]subscribers{{}, {}, {}}, account: s.cfg.Pool.Open(nil),
		tracked:  tracked{clients: map[*conn]*tracker{}, byKey: map[string]*trackedKey{}, byPrefix: map[string]*trackedPrefix{}},
		delivery: delivery{through: everything, waiting: map[chan struct{}]deliveryWait{}},
	}
}

// charge adds the memory of a channel to the pool, or with sign -1 removes it. The caller holds mu.
func (h *hub) charge(sign int, name string) {
	h.account.Set(memory.Kept, h.account.Held(memory.Kept)+sign*(channelBytes+len(name)))
}

// add subscribes a connection. The feed is read before it returns, so that no
// message that is made from now on is missed.
func (h *hub) add(c *conn, name string, kind channelKind, slot uint64) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if err := h.read(); err != nil {
		return err
	}
	m := h.subs[kind]
	if m[name] == nil {
		m[name] = make(subscribers)
		h.charge(+1, name)
	}
	at := h.srv.cfg.Feed.Newest()
	if replied := feed.End(raft.Index(h.replied.Load())); at.Before(replied) {
		at = replied // a follower may not have applied a PUBLISH that it has answered
	}
	m[name][c] = since{slot, at}
	return nil
}

// remove ends subscriptions of a connection.
func (h *hub) remove(c *conn, kind channelKind, names ...string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, name := range names {
		m := h.subs[kind]
		if delete(m[name], c); len(m[name]) == 0 {
			delete(m, name)
			h.subs[kind] = compact(m, &h.peaks[kind])
			h.charge(-1, name)
		}
	}
	h.rest()
}

// read makes sure that the feed is read. The caller holds mu.
func (h *hub) read() error {
	if h.reading != nil {
		return nil
	}
	applied, advances := h.srv.cfg.Feed.Applied()
	sub, err := h.srv.cfg.Feed.Subscribe(feed.Options{Now: true, Lossless: true, Progress: true})
	if err != nil {
		return err
	}
	if advances {
		h.delivery.advance(applied)
	}
	ctx, cancel := context.WithCancel(context.Background())
	r := &reading{sub: sub, cancel: cancel}
	r.delivered.Store(new(sub.After()))
	h.reading = r
	h.srv.all.Add(1)
	// Owns its subscription to the feed. Ends with the last subscriber, or with the
	// feed. Shutdown waits for it.
	go func() {
		defer h.srv.all.Done()
		defer sub.Close()
		defer r.delivered.Store(nil)
		h.distribute(ctx, r)
	}()
	return nil
}

// rest ends that if nobody needs it. The caller holds mu.
func (h *hub) rest() {
	if h.reading != nil && len(h.subs[plainChannel])+len(h.subs[channelPattern])+len(h.subs[shardChannel]) == 0 && h.tracked.idle() {
		h.stopReading()
	}
}

// stopReading needs mu.
func (h *hub) stopReading() {
	h.reading.cancel()
	h.reading = nil
	h.delivery.advance(everything)
}

// wants tells whether an event of the feed may become a message.
func (h *hub) wants(e *feed.Event) bool {
	return e.Kind != statemachine.ChangeNote || h.srv.events.Load().wants(&e.Change)
}

// distribute gives messages to subscribers until nobody is one.
func (h *hub) distribute(ctx context.Context, r *reading) {
	var events []*feed.Event
	for {
		var err error
		clear(events)
		events, err = r.sub.Next(ctx, events[:0])
		for _, e := range events {
			if h.wants(e) && !h.deliver(r, e) {
				return
			}
		}
		if err == nil {
			h.reach(r, r.sub.After())
			r.delivered.Store(new(r.sub.After()))
			continue
		}
		if ctx.Err() == nil && !errors.Is(err, feed.ErrClosed) {
			// Messages were lost: a snapshot jumped over them, or we were too slow. A
			// connection that ends says so; going on would hide it.
			h.srv.cfg.Log.Warn("messages were lost; subscribers are disconnected", "err", err)
			h.cutAll(r)
		}
		h.reach(r, feed.End(everything))
		return
	}
}

// reach records that the events up to a place are delivered.
func (h *hub) reach(r *reading, at feed.Place) {
	through := at.Index
	if _, advances := h.srv.cfg.Feed.Applied(); !advances {
		through = everything
	} else if at != feed.End(at.Index) {
		through-- // more changes of that entry may follow
	}
	defer h.lockTracked()()
	if h.reading != r {
		return
	}
	if h.tracked.batch.index <= through {
		h.sendBatch()
	}
	h.delivery.advance(through)
}

// deliver makes the messages of one event. It returns false if another goroutine does by now.
func (h *hub) deliver(r *reading, e *feed.Event) bool {
	h.mu.RLock()
	defer h.mu.RUnlock()
	if h.reading != r {
		return false
	}
	h.invalidate(e)
	if e.Kind == statemachine.ChangeMessage {
		h.message(e.At, e.Key, e.Value)
		return true
	}
	if e.Kind == statemachine.ChangeShardMessage {
		h.send(e.At, shardChannel, nil, e.Key, e.Value)
		return true
	}
	set := h.srv.events.Load()
	if !set.wants(&e.Change) {
		return true
	}
	if set.keyspace {
		h.message(e.At, fmt.Appendf(nil, "__keyspace@%d__:%s", e.DB, e.Key), []byte(e.Event))
	}
	if set.keyevent {
		h.message(e.At, fmt.Appendf(nil, "__keyevent@%d__:%s", e.DB, e.Event), e.Key)
	}
	return true
}

// message pushes a message to whoever wants it. It is encoded once for all of them.
func (h *hub) message(at feed.Place, channel, text []byte) {
	h.send(at, plainChannel, h.subs[channelPattern], channel, text)
}

// send is message for the subscribers of the channel and of the given patterns.
func (h *hub) send(at feed.Place, kind channelKind, patterns map[string]subscribers, channel, text []byte) {
	send := func(to subscribers, encode func(w *wire.Writer)) {
		var encoded [4]*message // by version
		for c, s := range to {
			if !s.at.Before(at) {
				continue
			}
			proto := c.shared.proto.Load()
			if encoded[proto] == nil {
				w := wire.Writer{Proto: int(proto)}
				encode(&w)
				encoded[proto] = &message{b: w.Bytes()}
			}
			c.push(s.slot, encoded[proto])
		}
	}
	send(h.subs[kind][string(channel)], func(w *wire.Writer) {
		w.Push(3)
		w.BulkString(kind.word("message"))
		w.Bulk(channel)
		w.Bulk(text)
	})
	for pattern, to := range patterns {
		if statemachine.MatchGlob([]byte(pattern), string(channel)) {
			send(to, func(w *wire.Writer) {
				w.Push(4)
				w.BulkString("pmessage")
				w.BulkString(pattern)
				w.Bulk(channel)
				w.Bulk(text)
			})
		}
	}
}

// cutAll ends the connections of all subscribers, and the reading: who subscribes
// next begins another, though some of the old ones may not have left yet.
func (h *hub) cutAll(r *reading) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.reading != r {
		return
	}
	defer h.stopReading() // last, or replies that wait for the feed would be sent without their invalidations
	for _, m := range h.subs {
		for _, to := range m {
			for c := range to {
				c.kill()
			}
		}
	}
	for c, t := range h.tracked.clients {
		if c.kill(); t.redirect != nil {
			t.redirect.kill()
		}
	}
}

// revoke ends the connections whose user may no longer have what it subscribed to, as Redis does.
func (h *hub) revoke(users *access.Users) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	for kind := range channelKinds {
		for name, to := range h.subs[kind] {
			for c := range to {
				u := c.shared.user.Load()
				if u == nil {
					continue
				}
				if u = users.Find(u.Name()); u == nil || !u.Channel([]byte(name), kind == channelPattern) {
					c.kill()
				}
			}
		}
	}
}

// receivers is how many get a message of this channel here.
func (h *hub) receivers(channel []byte) (n int) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	n = len(h.subs[plainChannel][string(channel)])
	for pattern, to := range h.subs[channelPattern] {
		if statemachine.MatchGlob([]byte(pattern), string(channel)) {
			n += len(to)
		}
	}
	return n
}

// size is the number of channels or patterns with subscribers.
func (h *hub) size(kind channelKind) int {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return len(h.subs[kind])
}

func (s *Server) parsePublish(r *command.Request) string {
	if string(r.Args[1]) == switchMaster { // Sentinel clients would take their password to any address that it names
		return "ERR the channel " + switchMaster + " is reserved for Sentinel events"
	}
	if s != nil { // see newTable
		r.Aux = uint64(s.hub.receivers(r.Args[1]))
	}
	return command.KeyAnd(statemachine.OpPublish)(r)
}

func (s *Server) parseShardPublish(r *command.Request) string {
	if s != nil { // see newTable
		r.Aux = uint64(s.hub.subscribed(shardChannel, r.Args[1]))
	}
	return command.KeyAnd(statemachine.OpShardPublish)(r)
}

func replyPublish(_ *command.Env, w *wire.Writer, _ statemachine.Result, aux uint64) {
	w.Int(int64(aux))
}

// names are what a connection subscribed to.
type names map[string]struct{}

func (c *conn) subscribed() int {
	return len(c.subs[plainChannel]) + len(c.subs[channelPattern]) + len(c.subs[shardChannel])
}

// confirm writes that a subscription began or ended.
func (c *conn) confirm(kind channelKind, verb string, name []byte) {
	c.w.Push(3)
	c.w.BulkString(kind.word(verb))
	if name == nil {
		c.w.Null()
	} else {
		c.w.Bulk(name)
	}
	count := len(c.subs[shardChannel]) // Redis counts these separately
	if kind != shardChannel {
		count = c.subscribed() - count
	}
	c.w.Int(int64(count))
}

func (c *conn) subscribe(args [][]byte, kind channelKind) {
	if c.srv.cutOff() {
		c.w.Error(errCutOff)
		return
	}
	mine := &c.subs[kind]
	if slices.ContainsFunc(args[1:], mayNotify) {
		c.flush() // what stands before it need not wait
		c.srv.learnEvents()
	}
	behind := c.next + uint64(len(c.slots)) + 1 // the slot of this reply, and what comes before
	for _, name := range args[1:] {
		if _, has := (*mine)[string(name)]; !has {
			text := c.srv.env.CheckKey(name)
			if text == "" && kind == channelPattern {
				text = command.CheckPattern(name)
			}
			if text == "" && c.subBytes+len(name) > maxSubscribedBytes {
				text = "ERR this connection has subscriptions to names of " + strconv.Itoa(c.subBytes) + " bytes, and can't have more than " + strconv.Itoa(maxSubscribedBytes)
			}
			if text != "" {
				c.w.Error(text)
				break
			}
			if c.subscribed() >= maxSubscriptions {
				c.w.Error("ERR this connection has " + strconv.Itoa(maxSubscriptions) + " subscriptions, the most it can have")
				break
			}
			if !c.keep(subscriptionBytes + len(name)) {
				c.w.Error(errKeptMemory)
				break
			}
			kept := string(name)
			if err := c.srv.hub.add(c, kept, kind, behind); err != nil {
				c.w.Error("TRYAGAIN " + err.Error())
				break
			}
			if *mine == nil {
				*mine = make(names)
			}
			(*mine)[kept] = struct{}{}
			c.subBytes += len(name)
		}
		c.confirm(kind, "subscribe", name)
	}
	c.subscriptionsChanged()
}

func (c *conn) unsubscribe(args [][]byte, kind channelKind) {
	c.awaitMessages()
	mine := c.subs[kind]
	list := args[1:]
	if len(list) == 0 {
		for name := range mine {
			list = append(list, []byte(name))
		}
		slices.SortFunc(list, bytes.Compare)
	}
	if len(list) == 0 {
		c.confirm(kind, "unsubscribe", nil)
	}
	for _, name := range list {
		if _, has := c.subs[kind][string(name)]; has {
			delete(c.subs[kind], string(name))
			c.subs[kind] = compact(c.subs[kind], &c.subPeaks[kind])
			c.subBytes -= len(name)
			c.srv.hub.remove(c, kind, string(name))
		}
		c.confirm(kind, "unsubscribe", name)
	}
	c.subscriptionsChanged()
}

// unsubscribeAll ends all subscriptions without a word.
func (c *conn) unsubscribeAll() {
	if c.subscribed() == 0 {
		return
	}
	for kind, mine := range c.subs {
		var list []string
		for name := range mine {
			list = append(list, name)
		}
		c.srv.hub.remove(c, channelKind(kind), list...)
	}
	c.subs, c.subBytes = [channelKinds]names{}, 0
	c.subscriptionsChanged()
}

func (c *conn) subscriptionsChanged() {
	for kind, mine := range c.subs {
		c.shared.subs[kind].Store(int32(len(mine)))
	}
	c.judge()
	c.keep(0)
}

// onlySubscriber tells whether the connection takes commands about subscriptions
// only: in version 2 a reply could not be told from a message.
func (c *conn) onlySubscriber() bool { return c.w.Proto != 3 && c.subscribed() > 0 }
