package statemachine

// ViewBytes returns what the frozen view holds back for writes, and the limit at which it is given up.
// held includes an estimate for large collections and paged strings, which the limit does not count.
func (m *Machine) ViewBytes() (held, limit int64) {
	if v := m.st.view; v != nil {
		return v.bytes + v.guessed, v.limit
	}
	return 0, 0
}
