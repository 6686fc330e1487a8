package resp

import (
	"bytes"
	"slices"

	"github.com/raftkv/raftkv/node"
)

// Client libraries reconnect when a connection closes, but hand an error reply to the application.
// This file decides when the server closes the connection instead of reporting that it is unavailable.

// hangsUp reports whether the connection is closed in place of this reply. The writer calls it.
func (c *conn) hangsUp(s *slot) bool {
	refused, unknown := s.unavailable()
	switch {
	case !refused && !unknown:
		return false
	case c.srv.cfg.CloseUnavailable:
		return true
	}
	// By default, close only if the client may safely send its whole pipeline again.
	// ioredis subscribes again after a reconnect, but takes an error reply to that as fatal.
	cutOff := bytes.HasPrefix(s.local, []byte("-"+errCutOff))
	return refused && (cutOff || c.srv.isStopped()) && c.ring.retryIsSafe()
}

// turnAway ends a blocked or paused command that did nothing, and lets no later one run. It closes the connection
// without a reply, unless a retry of the pipeline would repeat a write: then the client gets the refusal.
func (c *conn) turnAway(cmd *row, refusal string) {
	if !c.wrote {
		c.last = true
		return
	}
	c.newest = cmd
	c.rejected([]byte(cmd.Name), refusal)
}

// unavailable reports whether the reply is CLUSTERDOWN, TRYAGAIN or LOADING (refused), or UNKNOWNOUTCOME.
func (s *slot) unavailable() (refused, unknown bool) {
	switch {
	case s.local != nil:
		text, isError := bytes.CutPrefix(s.local, []byte("-"))
		if !isError || s.admin {
			return false, false
		}
		starts := func(word []byte) bool { return bytes.HasPrefix(text, word) }
		return slices.ContainsFunc(repeatedWords, starts), starts([]byte(unknownPrefix + " "))
	case s.reply.Outcome == node.Applied || isInfo(s.cmd):
		return false, false
	case s.reply.Outcome == node.Unknown:
		return s.read, !s.read
	}
	return s.refused() && !s.late, s.late
}

// retryIsSafe reports whether no write of the current pipeline took effect or still can.
func (r *ring) retryIsSafe() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	f := &r.refusal
	return f.writes == 0 && f.effect <= f.first && !f.long
}
