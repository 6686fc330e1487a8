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

// maxMonitorBytes is how much of a request MONITOR shows. Quoting can make it four times as long.
const maxMonitorBytes = 256 << 10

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
	b := fmt.Appendf(nil, "+%d.%06d [%d %s]", now/1e6, now%1e6, db, who)
	for i, a := range args {
		left := maxMonitorBytes - len(b)
		if left <= 0 {
			b = fmt.Appendf(b, ` "... (%d more arguments)"`, len(args)-i)
			break
		}
		if more := len(a) - left; more > 0 {
			a = fmt.Appendf(a[:left:left], "... (%d more bytes)", more)
		}
		b = append(append(b, ' '), quote(a)...)
	}
	line := &message{b: append(b, "\r\n"...)}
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
