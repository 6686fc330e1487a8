package types

import (
	"fmt"
	"regexp"
)

func groups() kind {
	return kind{name: "groups", draw: func(m *maker) []string {
		switch n := m.IntN(100); {
		case n < 25:
			return []string{"XADD", m.queue(), "29-*", m.pick("field", "field", "other"), m.name()}
		case n < 32: // with the keys that have any IDs, too
			return drawStream(m)
		case n < 37:
			k := m.queue()
			return []string{"XDEL", k, m.known(k)}
		case n < 38:
			return []string{"XTRIM", m.queue(), "MAXLEN", m.pick("~", "="), m.pick("20", "50", "100")}
		case n < 39:
			return []string{"DEL", m.queue()}
		}
		return drawGroup(m)
	}}
}

// clocks are numbers that depend on the clock: before them a name, or behind them the number of deliveries.
var clocks = regexp.MustCompile(`(seen-time\r\n|active-time\r\n|idle\r\n|inactive\r\n):\d+|():\d+(\r\n:\d+\r\n)`)

// timeless leaves clocks out of a reply on groups.
func timeless(raw, name string) string {
	if name != "groups" {
		return raw
	}
	return clocks.ReplaceAllString(raw, "$1:?$3")
}

// queue is a key whose entries come in order.
func (m *maker) queue() string { return m.pick("queue", "queue", "other") }

func (m *maker) group() string {
	if m.IntN(20) == 0 {
		return "none"
	}
	return m.pick("g", "g", "h")
}

func (m *maker) consumer() string { return m.pick("ann", "bob", "carl", "bob", "ann", "", "\xff\x00x") }

// known is an ID that may be in the stream.
func (m *maker) known(key string) string {
	if key == "queue" || key == "other" {
		return fmt.Sprintf("29-%d", m.IntN(60))
	}
	return m.id()
}

func (m *maker) ids(key string) (list []string) {
	for range 1 + m.IntN(6) {
		list = append(list, m.known(key))
	}
	return list
}

func (m *maker) idle() string {
	if m.IntN(30) == 0 {
		return m.pick("-1", "x")
	}
	return m.pick("0", "0", "500000")
}

// odd is a word too many, now and then.
func (m *maker) odd(args []string) []string {
	switch m.IntN(100) {
	case 0:
		return append(args, m.pick("x", "COUNT", "1", "FULL"))
	case 1:
		return args[:len(args)-1]
	}
	return args
}

func drawGroup(m *maker) []string {
	k, g := m.queue(), m.group()
	if m.IntN(20) == 0 {
		k = m.stream()
	}
	switch m.IntN(30) {
	case 0, 1:
		args := []string{"XGROUP", "CREATE", k, g, m.pick("0", "$", "$", m.known(k))}
		if m.IntN(3) > 0 {
			args = append(args, "MKSTREAM")
		}
		if m.IntN(4) == 0 {
			args = append(args, "ENTRIESREAD", m.pick("0", "1", "3", "-1", "-2", "x"))
		}
		return m.odd(args)
	case 2:
		args := []string{"XGROUP", "SETID", k, g, m.pick("0", "$", "-", "+", m.known(k))}
		if m.IntN(4) == 0 {
			args = append(args, "ENTRIESREAD", m.pick("0", "1", "3", "-1", "-2", "x"))
		}
		return m.odd(args)
	case 3:
		if m.IntN(4) > 0 {
			return m.odd([]string{"XINFO", "GROUPS", k})
		}
		return m.odd([]string{"XGROUP", "DESTROY", k, g})
	case 4:
		return m.odd([]string{"XGROUP", "CREATECONSUMER", k, g, m.consumer()})
	case 5:
		return m.odd([]string{"XGROUP", "DELCONSUMER", k, g, m.consumer()})
	case 6, 7, 8, 9, 10, 11:
		args := []string{"XREADGROUP", "GROUP", g, m.consumer(), "COUNT", m.pick("1", "2", "5", "10", "0")}
		if m.IntN(8) == 0 {
			args = append(args, "NOACK")
		}
		args = append(args, "STREAMS", k)
		other := m.IntN(10) == 0
		if other {
			args = append(args, m.queue())
		}
		args = append(args, m.pick(">", ">", ">", ">", ">", "0", "0", m.known(k), m.pick("$", "0")))
		if other {
			args = append(args, m.pick(">", "0", m.known(k)))
		}
		return m.odd(args)
	case 12, 13:
		return m.odd(append([]string{"XACK", k, g}, m.ids(k)...))
	case 14:
		return m.odd([]string{"XPENDING", k, g})
	case 15, 16, 17:
		args := []string{"XPENDING", k, g}
		if m.IntN(3) == 0 {
			args = append(args, "IDLE", m.pick("500000", "0", "-1", "x"))
		}
		args = append(args, m.bound(), m.bound(), m.pick("1", "3", "10", "100", "0", "-1", "x"))
		if m.IntN(3) == 0 {
			args = append(args, m.consumer())
		}
		return m.odd(args)
	case 18, 19, 20:
		args := append([]string{"XCLAIM", k, g, m.consumer(), m.idle()}, m.ids(k)...)
		for m.IntN(2) == 0 {
			args = append(args, [][]string{{"IDLE", "1000000"}, {"TIME", "1000"}, {"RETRYCOUNT", m.pick("0", "7", "-1", "x")}, {"FORCE"}, {"JUSTID"}, {"LASTID", m.known(k)}, {"FORCE"}, {"IDLE", "x"}}[m.IntN(8)]...)
		}
		return m.odd(args)
	case 21, 22, 23:
		args := []string{"XAUTOCLAIM", k, g, m.consumer(), m.idle(), m.pick("0", "-", m.bound())}
		if m.IntN(2) == 0 {
			args = append(args, "COUNT", m.pick("1", "2", "10", "0", "x"))
		}
		if m.IntN(3) == 0 {
			args = append(args, "JUSTID")
		}
		return m.odd(args)
	case 24:
		return m.odd([]string{"XINFO", "STREAM", k})
	case 25:
		return m.odd([]string{"XINFO", "STREAM", k, "FULL", "COUNT", m.pick("1", "3", "0", "-1", "x")})
	case 26:
		return m.odd([]string{"XINFO", "CONSUMERS", k, g})
	case 27:
		args := []string{"XSETID", k, m.known(k)}
		if m.IntN(2) == 0 {
			args = append(args, "ENTRIESADDED", m.pick("5", "1000", "0", "-1", "x"), "MAXDELETEDID", m.pick("0-0", m.known(k)))
		}
		return m.odd(args)
	case 28:
		return []string{"COPY", k, m.queue(), "REPLACE"}
	}
	return []string{"XGROUP", "CREATE", k, "g", "0"}
}
