package statemachine

// OnLookup makes the machine call count for each key that a read command looks up, also in
// transactions and scripts. Call it before the first View.
func (m *Machine) OnLookup(count func(found bool)) { m.onLookup = count }

// findCounted is Store.Find for the one access to a key that counts as a keyspace hit or miss.
func (ex *executor) findCounted(key []byte) (it *item, live bool) {
	it, live = ex.st.Find(key)
	if ex.reading && ex.onLookup != nil {
		ex.onLookup(live)
	}
	return it, live
}
