package store

import (
	"fmt"

	"github.com/raftkv/raftkv/statemachine/internal/codec"
)

// Check verifies the invariants of all databases. It visits every key, and is meant for tests.
func (s *Store) Check() error {
	for _, ks := range s.databases {
		if err := ks.check(); err != nil {
			return fmt.Errorf("database %d: %w", ks.number, err)
		}
	}
	return nil
}

func (ks *Keyspace) check() error {
	if ks.keys.count != ks.tree.Len() {
		return fmt.Errorf("%d keys, %d in the tree", ks.keys.count, ks.tree.Len())
	}
	size, footprint, timed, last := int64(0), int64(0), 0, ""
	for i, it := range ks.tree.Items() {
		if ks.keys.get(codec.BytesOf(it.Key())) != it {
			return fmt.Errorf("key %q: table and tree differ", it.Key())
		}
		if i > 0 && last >= it.Key() {
			return fmt.Errorf("key %q after %q", it.Key(), last)
		}
		last = it.Key()
		size += int64(len(it.Key())) + it.Size()
		footprint += it.Footprint()
		if it.deadline != 0 {
			timed++
			if got, _ := ks.timers.Get(it); got != it {
				return fmt.Errorf("key %q: no timer", it.Key())
			}
		}
	}
	if size != ks.bytes || footprint != ks.footprint || timed != ks.timers.Len() {
		return fmt.Errorf("%d bytes, counted %d; footprint %d, counted %d; %d timers, counted %d", size, ks.bytes, footprint, ks.footprint, timed, ks.timers.Len())
	}
	return ks.keys.check()
}

// check verifies the invariants of table.
func (t *table) check() error {
	if len(t.parts) != 1<<t.depth {
		return fmt.Errorf("%d parts at depth %d", len(t.parts), t.depth)
	}
	count := 0
	for at := 0; at < len(t.parts); {
		p := t.parts[at]
		each := 1 << (t.depth - p.depth)
		for i := range each {
			if at%each != 0 || t.parts[at+i] != p {
				return fmt.Errorf("part %d of depth %d is not that of its neighbour %d", at, p.depth, at+i)
			}
		}
		held := 0
		for i, tag := range p.tags {
			if (tag == 0) != (p.items[i] == nil) {
				return fmt.Errorf("place %d has tag %d, item %v", i, tag, p.items[i])
			}
			if tag == 0 {
				continue
			}
			held++
			hash := t.hash(p.items[i])
			if tagOf(hash) != tag || t.partOf(hash) != p {
				return fmt.Errorf("item %q is in the wrong place", p.items[i].Key())
			}
			for j := p.home(tag); j != i; j = p.after(j) {
				if p.tags[j] == 0 {
					return fmt.Errorf("item %q is behind a free place", p.items[i].Key())
				}
			}
		}
		if held != p.count || held > fullAt(len(p.tags)) {
			return fmt.Errorf("a part of %d places holds %d items, counted %d", len(p.tags), held, p.count)
		}
		count += held
		at += each
	}
	if count != t.count {
		return fmt.Errorf("%d items, counted %d", count, t.count)
	}
	return nil
}
