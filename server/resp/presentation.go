package resp

import (
	"fmt"
	"slices"
	"strings"

	"github.com/raftkv/raftkv/node"
)

// Presentation is the kind of Redis server that a Server appears to be.
type Presentation int

// The presentations.
const (
	AsMember     Presentation = iota // a master or replica, by its Raft role, with the CLUSTER commands
	AsStandalone                     // a master without replicas or cluster support, whatever its Raft role
	AsSentinel                       // a Sentinel: discovery only, no access to keys
)

// presentedStatus returns the status that ROLE, HELLO and INFO replication report.
func (s *Server) presentedStatus() node.Status {
	st := s.backend.Status()
	if s.cfg.Presentation == AsStandalone {
		st.Role, st.Members = "leader", nil
	}
	return st
}

// answersSentinel reports whether the server has the SENTINEL command and publishes Sentinel's events.
func (cfg *Config) answersSentinel() bool { return !cfg.NoSentinel || cfg.Presentation == AsSentinel }

// commands returns the commands of the server's presentation.
func (cfg *Config) commands() *table {
	t := newTable()
	if !cfg.answersSentinel() {
		t.remove(func(c *command) bool { return c.group == "sentinel" })
	}
	switch cfg.Presentation {
	case AsStandalone:
		for _, sub := range t.byName["cluster"].subs {
			sub.answerWith(func(c *conn, _ [][]byte) { c.w.Error("ERR This instance has cluster support disabled") })
		}
	case AsSentinel:
		keep := strings.Fields(`auth client client|getname client|id client|info client|setinfo client|setname command command|count command|docs
			command|info echo hello info ping psubscribe punsubscribe quit reset role sentinel subscribe unsubscribe`)
		t.remove(func(c *command) bool { return c.group != "sentinel" && !slices.Contains(keep, c.fullName()) })
		t.byName["info"].answerWith(sentinelInfo)
		t.byName["role"].answerWith(sentinelRole)
	}
	return t
}

// answerWith replaces the handler of a row with a local one.
func (c *command) answerWith(local func(*conn, [][]byte)) {
	c.local, c.parse, c.run = local, nil, nil
	c.flags = c.flags&^(fRead|fWrite) | fLocal
}

// remove deletes the commands and subcommands for which drop returns true.
func (t *table) remove(drop func(*command) bool) {
	t.list = slices.DeleteFunc(t.list, drop)
	for name, c := range t.byName {
		if c.subs = slices.DeleteFunc(c.subs, drop); drop(c) {
			delete(t.byName, name)
		}
	}
}

func sentinelRole(c *conn, _ [][]byte) {
	c.w.Array(2)
	c.w.BulkString("sentinel")
	c.w.Array(1)
	c.w.BulkString(c.srv.cfg.MasterName)
}

// sentinelInfo is INFO with the sections server and sentinel.
func sentinelInfo(c *conn, args [][]byte) {
	wants := func(section string) bool {
		return len(args) == 1 || slices.ContainsFunc(args[1:], func(a []byte) bool {
			return is(a, section) || is(a, "all") || is(a, "default") || is(a, "everything")
		})
	}
	t := c.srv.topology()
	var sections []string
	if wants("server") {
		sections = append(sections, fmt.Sprintf("# Server\r\nredis_version:%s\r\nredis_mode:%s\r\nraftkv_version:%s\r\nrun_id:%s\r\nuptime_in_seconds:%d\r\n",
			redisVersion, c.srv.mode(), c.srv.cfg.Version, clusterID(t.ID), int64(t.UptimeSeconds)))
	}
	if wants("sentinel") {
		status := "sdown"
		if t.led {
			status = "ok"
		}
		sections = append(sections, fmt.Sprintf("# Sentinel\r\nsentinel_masters:1\r\nsentinel_tilt:0\r\nmaster0:name=%s,status=%s,address=%s,slaves=%d,sentinels=%d\r\n",
			c.srv.cfg.MasterName, status, joined(t.master.Client), len(c.srv.replicas(t)), len(t.Members)))
	}
	c.w.Verbatim(strings.Join(sections, "\r\n"))
}
