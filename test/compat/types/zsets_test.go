package types

import (
	"fmt"
	"strings"
)

func zsets() kind { return kind{"sorted sets", drawZSet, nil} }

func (m *maker) score() string {
	if m.IntN(12) == 0 {
		return m.pick("nan", "x", "", " 1", "1 ", "1e400", "-1e400", "1e-400", "0x10", "0x1p-3", "0x", "+5", ".5", "5.", "1_0", "1e", "INFINITY", "0x1.8", "-0x2", "4.9e-324", "1e-320")
	}
	return m.pick("0", "1", "2", "3", "-1", "-2.5", "0.1", "1e17", "1e18", "123456789012345678", "9223372036854775807", "3.14159265358979", "1e-7", "-0", "inf", "-inf", "+inf", "100", "4503599627370497.5", "1e300")
}

func (m *maker) end() string {
	return m.pick("", "", "", "(") + m.pick("-inf", "+inf", "0", "1", "2", "3", "-1", m.score())
}

func (m *maker) edge() string {
	if m.IntN(15) == 0 {
		return m.pick("", "x", "-x", "++", "1")
	}
	return m.pick("-", "+", "[", "(", "["+m.name(), "("+m.name())
}

func (m *maker) place() string {
	return m.pick("0", "1", "2", "5", "-1", "-2", "-5", "100", "-100", "x", "9223372036854775807", "-9223372036854775808", "1.5")
}

func (m *maker) maybe(args []string, more ...string) []string {
	if m.IntN(3) == 0 {
		return append(args, more...)
	}
	return args
}

// alike is a key whose members all have one score: names say nothing about the others.
func (m *maker) alike() string { return m.pick("l1", "l2") }

func (m *maker) combination() []string {
	name := m.pick("ZUNION", "ZINTER", "ZDIFF", "ZINTERCARD", "ZUNIONSTORE", "ZINTERSTORE", "ZDIFFSTORE")
	args := []string{name}
	if strings.HasSuffix(name, "STORE") {
		args = append(args, m.key())
	}
	n := 1 + m.IntN(3)
	args = append(args, m.pick("0", "x", "-1", "5", "1", "2", "3", fmt.Sprint(n), fmt.Sprint(n), fmt.Sprint(n), fmt.Sprint(n), fmt.Sprint(n), fmt.Sprint(n), fmt.Sprint(n), fmt.Sprint(n)))
	for range n {
		args = append(args, m.pick(m.key(), m.key(), m.key(), "s", "none", "l1"))
	}
	if m.IntN(3) == 0 {
		args = append(args, "WEIGHTS")
		for range n {
			args = append(args, m.score())
		}
	}
	args = m.maybe(args, "AGGREGATE", m.pick("SUM", "MIN", "max", "avg"))
	args = m.maybe(args, "LIMIT", m.pick("0", "1", "2", "-1"))
	return m.maybe(args, m.pick("WITHSCORES", "WITHSCORES", "WITHSCORES", "x"))
}

func drawZSet(m *maker) []string {
	k := m.key()
	limit := []string{m.pick("LIMIT", "limit", "limits"), m.pick("0", "1", "2", "-1", "x"), m.pick("1", "2", "10", "-1", "-5", "0", "x")}
	switch m.IntN(38) {
	case 30, 31, 32:
		return m.combination()
	case 33:
		args := []string{"ZRANGESTORE", m.key(), k, m.place(), m.place()}
		if m.IntN(2) == 0 {
			args = append(args[:3], m.end(), m.end(), "BYSCORE")
			args = m.maybe(args, limit...)
		}
		return m.maybe(args, m.pick("REV", "WITHSCORES"))
	case 34: // what it answers is drawn: errors and what is missing can be compared
		return []string{"ZRANDMEMBER", m.pick("none", k), m.pick("0", "x", "-9223372036854775808", "9223372036854775807"), m.pick("WITHSCORES", "values")}
	case 35:
		return []string{"ZSCAN", "none", m.pick("0", "x", "5"), m.pick("COUNT", "MATCH", "TYPE"), m.pick("1", "0", "x", "*")}
	case 36:
		return append([]string{"SADD", m.pick("s", k)}, m.names(4)...)
	case 37: // a listpack comes whole and in its order
		if m.IntN(2) == 0 {
			return []string{"ZADD", "short", m.score(), m.pick("a", "b", "c", "7")}
		}
		return []string{"ZSCAN", "short", "0", "MATCH", m.pick("*", "[ab]")}
	case 0, 1, 2, 3, 4, 5:
		args := []string{"ZADD", k}
		for range m.IntN(3) {
			args = m.maybe(args, m.pick("NX", "XX", "GT", "LT", "ch", "CH", "INCR", "xy"))
		}
		for range 1 + m.IntN(4) {
			args = append(args, m.score(), m.name())
			if m.IntN(3) == 0 {
				break
			}
		}
		if m.IntN(30) == 0 {
			args = args[:len(args)-1]
		}
		return args
	case 6:
		args := []string{"ZADD", m.alike()}
		for _, n := range m.names(6) {
			args = append(args, "0", n)
		}
		return args
	case 7:
		return []string{"ZINCRBY", k, m.score(), m.name()}
	case 8, 9:
		return append([]string{"ZREM", m.pick(k, m.alike())}, m.names(3)...)
	case 10:
		return []string{"ZSCORE", k, m.name()}
	case 11:
		return append([]string{"ZMSCORE", k}, m.names(4)...)
	case 12:
		return []string{"ZCARD", k}
	case 13:
		return []string{m.pick("ZRANK", "ZREVRANK"), k, m.name()}
	case 14, 15:
		args := []string{"ZRANGE", k, m.place(), m.place()}
		args = m.maybe(args, "WITHSCORES")
		args = m.maybe(args, "REV")
		return args
	case 16, 17:
		args := []string{"ZRANGE", k, m.end(), m.end(), "BYSCORE"}
		args = m.maybe(args, "REV")
		args = m.maybe(args, limit...)
		return m.maybe(args, "WITHSCORES")
	case 18:
		args := []string{"ZRANGE", m.alike(), m.edge(), m.edge(), "BYLEX"}
		args = m.maybe(args, "REV")
		args = m.maybe(args, limit...)
		return m.maybe(args, m.pick("WITHSCORES", "BYSCORE", "REV", "x"))
	case 19:
		return m.maybe([]string{"ZREVRANGE", k, m.place(), m.place()}, m.pick("WITHSCORES", "REV", "LIMIT"))
	case 20, 21:
		args := m.maybe([]string{m.pick("ZRANGEBYSCORE", "ZREVRANGEBYSCORE"), k, m.end(), m.end()}, "WITHSCORES")
		return m.maybe(args, limit...)
	case 22:
		return m.maybe([]string{m.pick("ZRANGEBYLEX", "ZREVRANGEBYLEX"), m.alike(), m.edge(), m.edge()}, limit...)
	case 23:
		if m.IntN(2) == 0 {
			return []string{"ZLEXCOUNT", m.alike(), m.edge(), m.edge()}
		}
		return []string{"ZCOUNT", k, m.end(), m.end()}
	case 24:
		return m.maybe([]string{m.pick("ZPOPMIN", "ZPOPMAX"), m.pick(k, "none")}, m.pick("0", "1", "2", "3", "-1", "x", "9223372036854775807"))
	case 25:
		args := []string{"ZMPOP", m.pick("1", "2", "2", "2", "0", "-1", "x", "3"), k, m.key(), m.pick("MIN", "MAX", "min", "mid")}
		return m.maybe(args, "COUNT", m.pick("1", "2", "0", "x", "10"))
	case 26:
		switch m.IntN(3) {
		case 0:
			return []string{"ZREMRANGEBYRANK", k, m.place(), m.pick("0", "1", m.place())}
		case 1:
			return []string{"ZREMRANGEBYLEX", m.alike(), m.edge(), m.edge()}
		}
		return []string{"ZREMRANGEBYSCORE", k, m.end(), m.end()}
	case 27: // so many that Redis keeps a skiplist
		args := []string{"ZADD", k}
		for i := range 60 {
			args = append(args, m.pick("1", "2", "3.5", "-0"), strings.Repeat("m", i%7)+m.pick("1", "2", "3", "4", "5", "6", "7", "8"))
		}
		return args
	case 28:
		return []string{"OBJECT", "ENCODING", k}
	}
	return []string{"DEL", m.pick(k, k, k, m.alike())}
}
