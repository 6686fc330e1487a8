package resp

import (
	"bytes"
	"context"
	"slices"
	"strconv"
	"time"

	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/server/resp/internal/command"
	"github.com/raftkv/raftkv/statemachine"
)

// Clients take a cluster for one server, but some things are known at one node alone:
// who subscribes there, where its scans stand, which notifications are switched on.
// So servers ask each other. A question is a request of the Redis protocol, its
// answer a reply:
//
//	numsub channel...        integers, in that order
//	channels [pattern]       names
//	snumsub, schannels       the same for shard channels
//	patterns                 patterns
//	place cursor             the key after which the scan goes on, or null
//	events [version value]   version and value in force there, after taking a newer one
//	pause millis all         OK, after CLIENT PAUSE has begun there; all is true or false
//	unpause                  OK
//	failover term            null; from the leader of that term an error text, empty if it has handed over
//	client list|kill|unblock the reply to that CLIENT request, for the connections there
//	replicas index           null; from the leader, how many followers have that entry on disk

// askTimeout is how long the others are waited for: a node that hangs makes an answer
// incomplete, and not late.
const askTimeout = 500 * time.Millisecond

const errQuestion = "ERR a question that this version doesn't know"

// others asks the servers of the other nodes.
func (s *Server) others(question ...string) []wire.Value {
	return s.othersWithin(askTimeout, question...)
}

func (s *Server) othersWithin(timeout time.Duration, question ...string) (answers []wire.Value) {
	if s.cfg.Ask == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	for _, b := range s.cfg.Ask(ctx, wire.AppendRequest(nil, question...)) {
		if v, err := wire.NewReplyReader(bytes.NewReader(b), wire.ReplyLimits{}).Read(); err == nil && v.Kind != wire.KindError {
			answers = append(answers, v)
		}
	}
	return answers
}

// Answer answers a question of another node's server.
func (s *Server) Answer(question []byte) []byte {
	w := wire.Writer{Proto: 2}
	q, err := wire.NewReplyReader(bytes.NewReader(question), wire.ReplyLimits{}).Read()
	if err != nil || len(q.Array) == 0 {
		w.Error("ERR a question that can't be read")
		return w.Bytes()
	}
	args := q.Array[1:]
	word, kind := q.Array[0].Text(), plainChannel
	if word == "snumsub" || word == "schannels" {
		word, kind = word[1:], shardChannel
	}
	switch {
	case word == "numsub":
		w.Array(len(args))
		for _, a := range args {
			w.Int(int64(s.hub.subscribed(kind, a.Bytes)))
		}
	case word == "channels" && len(args) <= 1:
		var pattern []byte
		if len(args) == 1 {
			pattern = args[0].Bytes
		}
		bulks(&w, s.hub.names(kind, pattern))
	case word == "patterns":
		bulks(&w, s.hub.names(channelPattern, nil))
	case word == "place" && len(args) == 1:
		id, _ := strconv.ParseUint(args[0].Text(), 10, 64)
		if after, ok := s.env.Cursors.Find(id); ok {
			w.BulkString(after)
		} else {
			w.Null()
		}
	case word == "pause" && len(args) == 2:
		millis, _ := wire.ParseInt(args[0].Bytes)
		s.pause.extend(millis, args[1].Text() == "true")
		w.Status("OK")
	case word == "unpause":
		s.pause.now.Store(nil)
		w.Status("OK")
	case word == "failover" && len(args) == 1:
		s.answerFailover(&w, args[0].Text())
	case word == "client" && len(args) > 0:
		s.answerClient(&w, q.Array)
	case word == "replicas" && len(args) == 1:
		s.answerReplicas(&w, args[0].Text())
	case word == "events":
		if len(args) == 2 {
			s.adoptEvents(args)
		}
		e := s.events.Load()
		w.Array(2)
		w.BulkString(strconv.FormatInt(e.version, 10))
		w.BulkString(e.String())
	default:
		w.Error(errQuestion)
	}
	return w.Bytes()
}

func bulks(w *wire.Writer, list []string) {
	w.Array(len(list))
	for _, s := range list {
		w.BulkString(s)
	}
}

// subscribed is how many connections to this node subscribe to a channel.
func (h *hub) subscribed(kind channelKind, channel []byte) int {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return len(h.subs[kind][string(channel)])
}

// names lists the patterns, or the channels that fit a pattern; nil: all of them.
func (h *hub) names(kind channelKind, fit []byte) (list []string) {
	h.mu.RLock()
	for name := range h.subs[kind] {
		if fit == nil || statemachine.MatchGlob(fit, name) {
			list = append(list, name)
		}
	}
	h.mu.RUnlock()
	slices.Sort(list)
	return list
}

// everywhere adds what the other nodes list to a list of this one.
func (s *Server) everywhere(list []string, question ...string) []string {
	for _, v := range s.others(question...) {
		for _, e := range v.Array {
			list = append(list, e.Text())
		}
	}
	slices.Sort(list)
	return slices.Compact(list)
}

func (k channelKind) listChannels(s *Server, w *wire.Writer, args [][]byte) {
	if len(args) > 3 {
		w.Error(s.table.byName["pubsub"].sub(args[1]).ArityError())
		return
	}
	question, pattern := []string{k.word("channels")}, []byte(nil)
	if len(args) == 3 {
		if pattern = args[2]; pattern == nil {
			pattern = []byte{}
		}
		if text := command.CheckPattern(pattern); text != "" {
			w.Error(text)
			return
		}
		question = append(question, string(pattern))
	}
	bulks(w, s.everywhere(s.hub.names(k, pattern), question...))
}

func pubsubNumPat(s *Server, w *wire.Writer, _ [][]byte) {
	w.Int(int64(len(s.everywhere(s.hub.names(channelPattern, nil), "patterns"))))
}

func (k channelKind) countSubscribers(s *Server, w *wire.Writer, args [][]byte) {
	names, question := args[2:], []string{k.word("numsub")}
	counts := make([]int64, len(names))
	for i, name := range names {
		counts[i] = int64(s.hub.subscribed(k, name))
		question = append(question, string(name))
	}
	if len(names) > 0 {
		for _, v := range s.others(question...) {
			for i := range min(len(counts), len(v.Array)) {
				counts[i] += v.Array[i].Int
			}
		}
	}
	w.Array(2 * len(names))
	for i, name := range names {
		w.Bulk(name)
		w.Int(counts[i])
	}
}

// remoteCursor asks the other nodes for a SCAN cursor.
func (s *Server) remoteCursor(id uint64) (after string, ok bool) {
	for _, v := range s.others("place", strconv.FormatUint(id, 10)) {
		if v.Kind == wire.KindBulk {
			return v.Text(), true
		}
	}
	return "", false
}

// SetEvents does what CONFIG SET notify-keyspace-events does. classes are letters that package config allows.
func (s *Server) SetEvents(classes string) {
	if e, ok := parseEvents(classes); ok {
		s.setEvents(e)
	}
}

// setEvents switches notifications on or off, at all nodes that can be reached.
func (s *Server) setEvents(e *eventSet) {
	e.version = max(time.Now().UnixNano(), s.events.Load().version+1)
	s.events.Store(e)
	s.others("events", strconv.FormatInt(e.version, 10), e.String())
}

// adoptEvents takes a setting with its version if it is newer than the own one.
func (s *Server) adoptEvents(v []wire.Value) {
	version, err := strconv.ParseInt(v[0].Text(), 10, 64)
	e, ok := parseEvents(v[1].Text())
	if err != nil || !ok {
		return
	}
	e.version = version
	for now := s.events.Load(); now.version < version && !s.events.CompareAndSwap(now, e); {
		now = s.events.Load()
	}
}

// FollowEvents exchanges notify-keyspace-events with the other nodes whenever one of them connects, until ctx ends.
// The setting thus survives a rolling restart, and reaches a node that was cut off.
func (s *Server) FollowEvents(ctx context.Context, connected <-chan struct{}) {
	for {
		select {
		case <-connected:
			s.learnEvents()
		case <-ctx.Done():
			return
		}
	}
}

// learnEvents gives this node and all that can be reached the newer of their settings.
func (s *Server) learnEvents() {
	e := s.events.Load()
	for _, v := range s.others("events", strconv.FormatInt(e.version, 10), e.String()) {
		if len(v.Array) == 2 {
			s.adoptEvents(v.Array)
		}
	}
}

// mayNotify tells whether a channel or pattern may get notifications of keys.
func mayNotify(name []byte) bool {
	const prefix = "__key"
	n := bytes.IndexAny(name, `*?[\`)
	if n < 0 {
		n = len(name)
	}
	n = min(n, len(prefix))
	return string(name[:n]) == prefix[:n]
}
