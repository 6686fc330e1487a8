package types

func sets() kind {
	// A hashtable has no order; sets of numbers are in order in both.
	return kind{"sets", drawSet, map[string]int{"SMEMBERS": 1, "SINTER": 1, "SUNION": 1, "SDIFF": 1, "SPOP": 1}}
}

func drawSet(m *maker) []string {
	k := m.key()
	keys := func(args ...string) []string {
		for range 1 + m.IntN(4) {
			args = append(args, m.pick("a", "b", "c", "d", "none"))
		}
		return args
	}
	members := m.names
	if m.IntN(3) == 0 {
		members = func(most int) (list []string) {
			for range 1 + m.IntN(most) {
				list = append(list, m.number())
			}
			return list
		}
	}
	switch m.IntN(30) {
	case 0, 1, 2, 3, 4, 5, 6:
		return append([]string{"SADD", k}, members(7)...)
	case 7, 8:
		return append([]string{"SREM", k}, members(5)...)
	case 9: // so that numbers are alone again
		return []string{"SADD", m.pick("a", "b"), m.pick("1", "70000", "-5000000000", "3")}
	case 10:
		return []string{"SMOVE", k, m.key(), m.name()}
	case 11:
		return []string{"SISMEMBER", k, m.name()}
	case 12:
		return append([]string{"SMISMEMBER", k}, members(5)...)
	case 13:
		return []string{"SCARD", k}
	case 14, 15:
		return []string{"SMEMBERS", k}
	case 16, 17:
		return keys(m.pick("SINTER", "SUNION", "SDIFF"))
	case 18, 19, 20:
		return keys(m.pick("SINTERSTORE", "SUNIONSTORE", "SDIFFSTORE"), k)
	case 21:
		args := keys("SINTERCARD", m.pick("1", "1", "2", "3", "0", "-1", "x", "9"))
		if m.IntN(2) == 0 {
			args = append(args, m.pick("LIMIT", "LIMIT", "limit", "MATCH"), m.pick("0", "1", "2", "-1", "x"))
		}
		return args
	case 22: // what is drawn can't be compared, unless it is all or nothing
		return []string{"SPOP", k, m.pick("0", "1000", "1000", "-1", "x", "9223372036854775807")}
	case 23:
		return [][]string{{"SPOP", "none"}, {"SPOP", k, "1", "2"}, {"SPOP", "none", "3"}}[m.IntN(3)]
	case 24:
		return [][]string{{"SRANDMEMBER", "none"}, {"SRANDMEMBER", k, "1", "2"}, {"SRANDMEMBER", "none", "-3"},
			{"SRANDMEMBER", m.pick("none", k), m.pick("0", "x", "-9223372036854775808")}}[m.IntN(4)]
	case 25:
		return []string{"SSCAN", "none", m.pick("0", "x", "5"), m.pick("COUNT", "MATCH", "TYPE"), m.pick("1", "0", "x", "*")}
	case 26, 27:
		return []string{"OBJECT", "ENCODING", k}
	case 28:
		return []string{"SADD", k}
	}
	return []string{"DEL", k}
}
