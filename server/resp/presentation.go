package resp

import (
	"fmt"
	"slices"
	"strings"

	"github.com/raftkv/raftkv/node"
	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/server/resp/internal/command"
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
func (s *Server) commands() *table {
	cfg, t := &s.cfg, newTable(s)
	if !cfg.answersSentinel() {
		t.remove(func(c *row) bool { return c.Group == "sentinel" })
	}
	switch cfg.Presentation {
	case AsStandalone:
		for _, sub := range t.byName["cluster"].subs {
			sub.answerWith(func(_ *Server, w *wire.Writer, _ [][]byte) {
				w.Error("ERR This instance has cluster support disabled")
			})
		}
	case AsSentinel:
		keep := strings.Fields(`auth client client|getname client|id client|info client|setinfo client|setname command command|count command|docs
			command|info echo hello info ping psubscribe punsubscribe quit reset role sentinel subscribe unsubscribe`)
		t.remove(func(c *row) bool { return c.Group != "sentinel" && !slices.Contains(keep, c.FullName()) })
		t.byName["info"].answerWith(sentinelInfo)
		t.byName["role"].answerWith(sentinelRole)
	}
	return t
}

// remove deletes the commands and subcommands for which drop returns true.
func (t *table) remove(drop func(*row) bool) {
	t.list = slices.DeleteFunc(t.list, drop)
	for name, c := range t.byName {
		if c.subs = slices.DeleteFunc(c.subs, drop); drop(c) {
			delete(t.byName, name)
		}
	}
}

func sentinelRole(s *Server, w *wire.Writer, _ [][]byte) {
	w.Array(2)
	w.BulkString("sentinel")
	w.Array(1)
	w.BulkString(s.cfg.MasterName)
}

// sentinelInfo is INFO with the sections server and sentinel.
func sentinelInfo(s *Server, w *wire.Writer, args [][]byte) {
	wants := func(section string) bool {
		return len(args) == 1 || slices.ContainsFunc(args[1:], func(a []byte) bool {
			return command.Is(a, section) || command.Is(a, "all") || command.Is(a, "default") || command.Is(a, "everything")
		})
	}
	t := s.topology()
	var sections []string
	if wants("server") {
		sections = append(sections, fmt.Sprintf("# Server\r\nredis_version:%s\r\nredis_mode:%s\r\nraftkv_version:%s\r\nrun_id:%s\r\nuptime_in_seconds:%d\r\n",
			redisVersion, s.mode(), s.cfg.Version, clusterID(t.ID), int64(t.UptimeSeconds)))
	}
	if wants("sentinel") {
		status := "sdown"
		if t.led {
			status = "ok"
		}
		sections = append(sections, fmt.Sprintf("# Sentinel\r\nsentinel_masters:1\r\nsentinel_tilt:0\r\nmaster0:name=%s,status=%s,address=%s,slaves=%d,sentinels=%d\r\n",
			s.cfg.MasterName, status, joined(t.master.Client), len(s.replicas(t)), len(t.Members)))
	}
	w.Verbatim(strings.Join(sections, "\r\n"))
}
