package statemachine

import (
	"slices"

	"github.com/raftkv/raftkv/statemachine/internal/store"
)

// Prefetch loads the first key of each command, or entry's data, into the CPU cache. It changes nothing.
func (m *Machine) Prefetch(commands [][]byte) {
	for group := range slices.Chunk(commands, store.PrefetchGroup) {
		var keys store.Prefetcher
		var previous []byte
		for _, b := range group {
			if db, op, key := firstArgument(Untagged(b)); string(key) != string(previous) {
				previous = key
				// A write hashes the value before it replaces it.
				keys.Add(m.st.database(db), key, op.info().has(prefetchValue) || !op.ReadOnly())
			}
		}
		m.prefetched += keys.Load()
	}
}

// firstArgument returns the first argument of an encoded command if it is shorter than 128 bytes. It validates nothing.
func firstArgument(b []byte) (db DB, op Op, arg []byte) {
	db, b = cutDB(b)
	at := 1
	for numbers := 0; numbers < 4 && at < len(b); at++ { // flags, Num, Seq, number of arguments
		if b[at] < 0x80 {
			numbers++
		}
	}
	if at >= len(b) || b[at] >= 0x80 || at+int(b[at]) >= len(b) {
		return 0, 0, nil
	}
	return db, Op(b[0]), b[at+1:][:b[at]]
}
