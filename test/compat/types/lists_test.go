package types

import (
	"fmt"
	"strings"
)

func lists() kind { return kind{"lists", drawList, nil} }

func drawList(m *maker) []string {
	k := m.key()
	place := func() string {
		if m.IntN(12) == 0 {
			return m.number()
		}
		return fmt.Sprint(m.IntN(24) - 12)
	}
	side := func() string { return m.pick("LEFT", "RIGHT", "left", "right", "LEFT", "RIGHT", "LEFT", "RIGHT", "UP") }
	switch m.IntN(30) {
	case 0, 1, 2, 3, 4:
		return append([]string{m.pick("LPUSH", "RPUSH"), k}, m.names(8)...)
	case 5:
		return append([]string{m.pick("LPUSHX", "RPUSHX"), k}, m.names(3)...)
	case 6, 7:
		return []string{m.pick("LPOP", "RPOP"), k}
	case 8:
		return []string{m.pick("LPOP", "RPOP"), k, place()}
	case 9:
		return []string{"LLEN", k}
	case 10, 11, 12:
		return []string{"LRANGE", k, place(), place()}
	case 13:
		return []string{"LRANGE", k, "0", "-1"}
	case 14, 15:
		return []string{"LMOVE", k, m.key(), side(), side()}
	case 16:
		return []string{"RPOPLPUSH", k, m.key()}
	case 17:
		return []string{"OBJECT", "ENCODING", k}
	case 18:
		if m.IntN(3) > 0 {
			return []string{"LLEN", k}
		}
		return []string{m.pick("LPOP", "RPOP", "LPUSH", "LRANGE"), k, "1", "2", "3"}
	case 20:
		return []string{"LINDEX", k, place()}
	case 21, 22:
		return []string{"LSET", k, m.pick(fmt.Sprint(m.IntN(24)-12), "0", "1000", "x"), m.name()} // Redis cuts a larger index to 32 bits
	case 23, 24:
		return []string{"LINSERT", k, m.pick("BEFORE", "AFTER", "before", "after", "AT"), m.name(), m.name()}
	case 25:
		// Redis refuses the smallest integer as a count; we take it.
		return []string{"LREM", k, strings.Replace(m.pick(place(), "0", "0"), "808", "807", 1), m.name()}
	case 26:
		return []string{"LTRIM", k, m.pick(place(), "0", "1"), m.pick(place(), "-1", "-2")}
	case 27, 28:
		args := []string{"LPOS", k, m.name()}
		for range m.IntN(4) {
			args = append(args, m.pick("RANK", "COUNT", "MAXLEN", "rank", "count", "maxlen", "first"), m.pick(place(), m.number()))
		}
		return args[:len(args)-m.IntN(8)/7]
	case 29:
		args := append([]string{"LMPOP", m.pick("1", "2", "2", "3", "0", "x")}, m.key(), m.key(), side())
		for range m.IntN(3) {
			args = append(args, m.pick("COUNT", "count", "COUNT", "MANY"), place())
		}
		return args[:len(args)-m.IntN(8)/7]
	}
	if m.IntN(4) == 0 {
		return []string{"DEL", k}
	}
	return []string{"LRANGE", k, place(), "-1"}
}
