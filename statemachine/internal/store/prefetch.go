package store

import (
	"hash/maphash"
	"unsafe"
)

// PrefetchGroup is the number of lookups whose cache misses overlap.
const PrefetchGroup = 32

const (
	prefetchKeys  = 4096    // a database with fewer keys stays in the CPU cache anyway
	prefetchBytes = 1 << 10 // of a value; the CPU's own prefetcher takes over from there
	cacheLine     = 64
)

// Prefetcher loads up to PrefetchGroup keys into the CPU cache. The zero value is ready for use.
//
// A lookup is a chain of cache misses: slot, item, value. Taking each step for many keys in one short loop
// lets the CPU wait for them at the same time.
type Prefetcher struct {
	probes [PrefetchGroup]probe
	n      int
}

type probe struct {
	in    *part
	it    *Item
	home  int
	tag   uint16
	value bool
}

// Add adds a key, and if value is set the beginning of its value.
func (f *Prefetcher) Add(ks *Keyspace, key []byte, value bool) {
	if t := &ks.keys; t.count >= prefetchKeys {
		hash := maphash.Bytes(t.seed, key)
		p, tag := t.partOf(hash), tagOf(hash)
		f.probes[f.n] = probe{in: p, home: p.home(tag), tag: tag, value: value}
		f.n++
	}
}

// Load loads the keys. The caller must keep the sum, or the compiler may drop the loads.
func (f *Prefetcher) Load() (sum uintptr) {
	probes := f.probes[:f.n]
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
