package statemachine

import (
	"cmp"
	"slices"

	"github.com/raftkv/raftkv/statemachine/internal/codec"
	"github.com/raftkv/raftkv/statemachine/internal/collection"
)

// How sets are combined. Costs are those of Redis: an intersection goes through the smallest set, a difference
// through the first or through all, whichever is less.

// setsOf finds the sets under the keys, each once. A missing one is empty.
func (m *Machine) setsOf(keys [][]byte) (list []collection.Set, fault string) {
	seen := make(map[string]struct{}, len(keys))
	for _, key := range keys {
		if _, again := seen[codec.StringOf(key)]; again {
			continue
		}
		seen[codec.StringOf(key)] = struct{}{}
		it, live := m.findCounted(key)
		if !live {
			it = nil
		} else if it.kind() != collection.KindSet {
			return nil, errWrongType
		}
		list = append(list, it.set())
	}
	return list, ""
}

// intersect calls f with the members that all sets have, until it says false.
func (m *Machine) intersect(list []collection.Set, f func(member []byte) bool) (fault string) {
	before := m.steps
	least := slices.MinFunc(list, func(a, b collection.Set) int { return cmp.Compare(a.Len(), b.Len()) })
	least.Each(func(member, _ []byte) bool {
		if fault = m.goThrough(int64(len(list))); fault != "" {
			m.steps = before
			return false
		}
		for _, s := range list {
			if s.Content != least.Content && !s.Has(member) {
				return true
			}
		}
		return f(member)
	})
	return fault
}

func (m *Machine) sinter(c *Command, _ *item, dst []byte) []byte {
	list, fault := m.setsOf(c.Args)
	if fault != "" {
		return appendError(dst, fault)
	}
	if c.Flags&FlagCount != 0 {
		n := int64(0)
		if fault = m.intersect(list, func([]byte) bool { n++; return n != c.Num }); fault != "" {
			return appendError(dst, fault)
		}
		return appendInt(dst, n)
	}
	var found [][]byte
	size := 0
	fault = m.intersect(list, func(member []byte) bool {
		found = append(found, member)
		size += len(member) + collection.FieldOverhead
		return size <= m.maxReply()
	})
	if fault != "" {
		return appendError(dst, fault)
	}
	if size > m.maxReply() {
		return m.refuse(dst, "ERR the members are more than %d bytes; use SINTERSTORE and SSCAN", m.maxReply())
	}
	return appendMembers(dst, found)
}

// combine returns the union of the sets under the keys, or with FlagInter their intersection, or with FlagDiff their difference.
func (m *Machine) combine(how Flags, keys [][]byte) (out collection.Set, fault string) {
	list, fault := m.setsOf(keys)
	if fault != "" {
		return out, fault
	}
	all := int64(0)
	for _, s := range list {
		all += int64(s.Len())
	}
	switch how {
	case 0:
		if fault = m.goThrough(all); fault != "" {
			return out, fault
		}
		return collection.Union(list), ""
	case FlagInter:
		out = collection.SetFrom(func(f func([]byte) bool) { fault = m.intersect(list, f) })
		return out, fault
	}
	if slices.ContainsFunc(keys[1:], func(key []byte) bool { return string(key) == string(keys[0]) }) {
		return collection.Set{Content: new(collection.Content)}, "" // without itself nothing is left
	}
	if fault = m.goThrough(min(all, int64(list[0].Len())*int64(len(list)))); fault != "" {
		return out, fault
	}
	return collection.Subtract(list[0], list[1:]), ""
}

func (m *Machine) sunion(c *Command, _ *item, dst []byte) []byte {
	return m.combined(c, 0, dst)
}

func (m *Machine) sdiff(c *Command, _ *item, dst []byte) []byte {
	return m.combined(c, FlagDiff, dst)
}

func (m *Machine) sunionStore(c *Command, _ *item, dst []byte) []byte {
	return m.setStore(c, 0, dst)
}

func (m *Machine) sinterStore(c *Command, _ *item, dst []byte) []byte {
	return m.setStore(c, FlagInter, dst)
}

func (m *Machine) sdiffStore(c *Command, _ *item, dst []byte) []byte {
	return m.setStore(c, FlagDiff, dst)
}

// combined answers a union or a difference.
func (m *Machine) combined(c *Command, how Flags, dst []byte) []byte {
	sources := c.Args
	if how == FlagDiff {
		sources = sources[:1]
	}
	if fault := m.needScratch(c.Op, m.st.setBytes(sources)); fault != "" {
		return appendError(dst, fault)
	}
	s, fault := m.combine(how, c.Args)
	if fault != "" {
		return appendError(dst, fault)
	}
	if s.Bytes() > int64(m.maxReply()) {
		return m.refuse(dst, "ERR the members are %d bytes, a reply can have %d; use %vSTORE and SSCAN", s.Bytes(), m.maxReply(), c.Op)
	}
	return appendSet(dst, s)
}

// setStore replaces what the first key holds, and answers how many members there are.
func (m *Machine) setStore(c *Command, how Flags, dst []byte) []byte {
	s, fault := m.combine(how, c.Args[1:])
	if fault != "" {
		return appendError(dst, fault)
	}
	if dst, bad := m.replace(c.Args[0], *s.Content, c.Op.String(), ofSets, dst); bad {
		return dst
	}
	return appendInt(dst, int64(s.Len()))
}
