package statemachine

import (
	"hash/maphash"
	"slices"
	"unsafe"
)

const (
	prefetchGroup = 32      // commands whose cache misses overlap
	prefetchKeys  = 4096    // a database with fewer keys stays in the CPU cache anyway
	prefetchBytes = 1 << 10 // of a value; the CPU's own prefetcher takes over from there
	cacheLine     = 64
)

// Prefetch loads the first key of each command, or entry's data, into the CPU cache. It changes nothing.
//
// A lookup is a chain of cache misses: slot, item, value. Taking each step for many keys in one short loop
// lets the CPU wait for them at the same time.
func (m *Machine) Prefetch(commands [][]byte) {
	for group := range slices.Chunk(commands, prefetchGroup) {
		m.prefetched += m.st.prefetch(group)
	}
}

// prefetch returns a sum of what it loaded, so that the compiler keeps the loads.
func (s *state) prefetch(commands [][]byte) (sum uintptr) {
	type probe struct {
		in    *part
		it    *item
		home  int
		tag   uint16
		value bool // the command reads the value, or hashes it before replacing it
	}
	probes := make([]probe, 0, prefetchGroup)
	var previous []byte
	for _, b := range commands {
		db, op, key := firstArgument(Untagged(b))
		if string(key) == string(previous) {
			continue
		}
		previous = key
		ks := s.keyspace
		if db != ks.number {
			ks = s.database(db)
		}
		if t := &ks.keys; t.count >= prefetchKeys {
			hash := maphash.Bytes(t.seed, key)
			p, tag := t.partOf(hash), tagOf(hash)
			probes = append(probes, probe{in: p, home: p.home(tag), tag: tag, value: op.info().has(prefetchValue) || !op.ReadOnly()})
		}
	}
	for i := range probes {
		p := &probes[i]
		sum += uintptr(p.in.tags[p.home]) + uintptr(unsafe.Pointer(p.in.items[p.home]))
	}
	for i := range probes {
		p := &probes[i]
		at := p.home
		for p.in.tags[at] != 0 && p.in.tags[at] != p.tag {
			at = p.in.after(at)
		}
		p.it = p.in.items[at]
	}
	for i := range probes {
		if it := probes[i].it; it != nil {
			sum += uintptr(it.valueLen) + uintptr(it.deadline)
		}
	}
	for i := range probes {
		if it := probes[i].it; it != nil && probes[i].value && it.valueLen > 0 {
			value := unsafe.Slice(it.data, min(it.valueLen, prefetchBytes))
			for at := 0; at < len(value); at += cacheLine {
				sum += uintptr(value[at])
			}
			sum += uintptr(value[len(value)-1])
		}
	}
	return sum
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
