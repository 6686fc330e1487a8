package resp

import (
	"fmt"
	"math"
	"strings"
	"sync"
	"time"

	"github.com/raftkv/raftkv/server/feed"
)

// switchMaster is the channel on which Sentinel clients learn the address of a new master.
const switchMaster = "+switch-master"

// announceInterval is how often the server looks for a change to tell Sentinel clients.
const announceInterval = 50 * time.Millisecond

// announced is what Sentinel subscribers were last told.
type announced struct {
	mu     sync.Mutex
	master string          // client address; empty before the first leader
	down   map[string]bool // by member id
}

// announce publishes the changes of the topology to this node's subscribers. They do not go through the log.
func (s *Server) announce() {
	if !s.cfg.answersSentinel() {
		return
	}
	a := &s.announced
	a.mu.Lock()
	defer a.mu.Unlock()
	t := s.topology()
	if !t.led {
		return
	}
	spaced := func(addr string) string {
		host, port := splitAddr(addr)
		return host + " " + port
	}
	switched := a.master != "" && a.master != t.master.Client
	if switched {
		s.hub.sentinelEvent(switchMaster, s.cfg.MasterName+" "+spaced(a.master)+" "+spaced(t.master.Client))
	}
	down := make(map[string]bool)
	for _, m := range s.replicas(t) {
		event := func(channel string) {
			s.hub.sentinelEvent(channel, fmt.Sprintf("slave %s %s @ %s %s", m.Client, spaced(m.Client), s.cfg.MasterName, spaced(t.master.Client)))
		}
		wasDown, known := a.down[m.ID]
		if switched || !known && a.master != "" {
			event("+slave")
		}
		switch down[m.ID] = !s.answers(&t.Status, &m); {
		case down[m.ID] && !wasDown:
			event("+sdown")
		case !down[m.ID] && wasDown:
			event("-sdown")
		}
	}
	a.master, a.down = t.master.Client, down
}

// sentinelEvent sends one event. On the client port it skips patterns such as *, with which
// applications subscribe to their own messages.
func (h *hub) sentinelEvent(channel, text string) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	patterns := make(map[string]subscribers)
	for pattern, to := range h.subs[channelPattern] {
		if h.srv.cfg.Presentation == AsSentinel || strings.IndexAny(pattern, "+-[") == 0 {
			patterns[pattern] = to
		}
	}
	h.send(feed.End(math.MaxUint64), plainChannel, patterns, []byte(channel), []byte(text))
}
