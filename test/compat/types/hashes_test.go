package types

func hashes() kind {
	return kind{"hashes", drawHash, map[string]int{"HGETALL": 2, "HKEYS": 1, "HVALS": 1}}
}

func drawHash(m *maker) []string {
	k := m.key()
	switch m.IntN(24) {
	case 0, 1, 2, 3, 4:
		args := []string{m.pick("HSET", "HSET", "HMSET"), k}
		for _, n := range m.names(6) {
			args = append(args, n, m.name())
		}
		if m.IntN(30) == 0 {
			args = args[:len(args)-1]
		}
		return args
	case 5:
		return []string{"HSETNX", k, m.name(), m.name()}
	case 6, 7:
		return append([]string{"HDEL", k}, m.names(5)...)
	case 8, 9:
		return []string{"HINCRBY", k, m.name(), m.number()}
	case 10, 11:
		return []string{"HINCRBYFLOAT", k, m.name(), m.number()}
	case 12, 13:
		return []string{"HGET", k, m.name()}
	case 14:
		return append([]string{"HMGET", k}, m.names(4)...)
	case 15:
		return []string{"HGETALL", k}
	case 16:
		return []string{m.pick("HKEYS", "HVALS"), k}
	case 17:
		return []string{"HLEN", k}
	case 18:
		return []string{"HEXISTS", k, m.name()}
	case 19:
		return []string{"HSTRLEN", k, m.name()}
	case 20: // what it answers is drawn: errors and what is missing can be compared
		if m.IntN(2) == 0 {
			return []string{"HRANDFIELD", "none"}
		}
		return []string{"HRANDFIELD", m.pick("none", k), m.pick("0", "x", "-9223372036854775808", "9223372036854775807"), m.pick("WITHVALUES", "values")}
	case 21:
		return []string{"HSCAN", "none", m.pick("0", "x", "5"), m.pick("COUNT", "MATCH", "TYPE"), m.pick("1", "0", "x", "*")}
	case 22:
		return []string{"OBJECT", "ENCODING", k}
	}
	return []string{"DEL", k}
}
