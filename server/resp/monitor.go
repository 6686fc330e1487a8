package resp

import (
	"fmt"
	"strings"
	"time"

	"github.com/raftkv/raftkv/server/resp/internal/command"
	"github.com/raftkv/raftkv/statemachine"
)

// monitor makes the connection see what other clients of this node ask.
func monitor(c *conn, _ [][]byte) {
	c.w.Status("OK")
	if c.shared.monitor.Swap(true) {
		return
	}
	s := c.srv
	s.monitorMu.Lock()
	defer s.monitorMu.Unlock()
	s.monitors[c] = c.next + uint64(len(c.slots)) + 1 // behind the slot of this reply
	s.monitored.Store(true)
}

// unmonitor ends that.
func (c *conn) unmonitor() {
	if !c.shared.monitor.Swap(false) {
		return
	}
	s := c.srv
	s.monitorMu.Lock()
	defer s.monitorMu.Unlock()
	delete(s.monitors, c)
	s.monitored.Store(len(s.monitors) > 0)
}

// show tells monitors of a request, or of a command that a script runs here: then by is nil.
func (s *Server) show(by *conn, db statemachine.DB, cmd *row, args [][]byte) {
	if !s.monitored.Load() || cmd.Flags&(command.Secret|command.Admin) != 0 {
		return
	}
	who := "lua"
	if by != nil {
		who = by.remote()
	}
	now := time.Now().UnixMicro()
	var b strings.Builder
	fmt.Fprintf(&b, "+%d.%06d [%d %s]", now/1e6, now%1e6, db, who)
	for _, a := range args {
		b.WriteByte(' ')
		b.WriteString(quote(a))
	}
	b.WriteString("\r\n")
	line := &message{b: []byte(b.String())}
	s.monitorMu.Lock()
	defer s.monitorMu.Unlock()
	for m, from := range s.monitors {
		if m != by {
			m.push(from, line)
		}
	}
}

// quote is Redis's form of any bytes on one line.
func quote(b []byte) string {
	var out strings.Builder
	out.WriteByte('"')
	for _, c := range b {
		switch c {
		case '\\', '"':
			out.WriteByte('\\')
			out.WriteByte(c)
		case '\n':
			out.WriteString(`\n`)
		case '\r':
			out.WriteString(`\r`)
		case '\t':
			out.WriteString(`\t`)
		case '\a':
			out.WriteString(`\a`)
		case '\b':
			out.WriteString(`\b`)
		default:
			if c < ' ' || c > '~' {
				fmt.Fprintf(&out, `\x%02x`, c)
				continue
			}
			out.WriteByte(c)
		}
	}
	out.WriteByte('"')
	return out.String()
}
