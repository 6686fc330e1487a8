package statemachine

import (
	"cmp"
	"slices"

	"github.com/raftkv/raftkv/statemachine/internal/codec"
	"github.com/raftkv/raftkv/statemachine/internal/collection"
	"github.com/raftkv/raftkv/statemachine/internal/store"
)

// How sets are combined. Costs are those of Redis: an intersection goes through the smallest set, a difference
// through the first or through all, whichever is less.

// setsOf finds the sets under the keys, each once. A missing one is empty.
func (ex *executor) setsOf(keys [][]byte) (list []collection.Set, fault string) {
	seen := make(map[string]struct{}, len(keys))
	for _, key := range keys {
		if _, again := seen[codec.StringOf(key)]; again {
			continue
		}
		seen[codec.StringOf(key)] = struct{}{}
		it, live := ex.findCounted(key)
		if !live {
			it = nil
		} else if it.Kind() != collection.KindSet {
			return nil, errWrongType
		}
		list = append(list, it.Set())
	}
	return list, ""
}

// intersect calls f with the members that all sets have, until it says false.
func (ex *executor) intersect(list []collection.Set, f func(member []byte) bool) (fault string) {
	before := ex.steps
	least := slices.MinFunc(list, func(a, b collection.Set) int { return cmp.Compare(a.Len(), b.Len()) })
	least.Each(func(member, _ []byte) bool {
		if fault = ex.goThrough(int64(len(list))); fault != "" {
			ex.steps = before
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

func (ex *executor) sinter(c *Command, _ *item, dst []byte) []byte {
	list, fault := ex.setsOf(c.Args)
	if fault != "" {
		return appendError(dst, fault)
	}
	if c.Flags&FlagCount != 0 {
		n := int64(0)
		if fault = ex.intersect(list, func([]byte) bool { n++; return n != c.Num }); fault != "" {
			return appendError(dst, fault)
		}
		return appendInt(dst, n)
	}
	found, size, before := listing{}, 0, ex.steps
	fault = ex.intersect(list, func(member []byte) bool {
		found.add(member)
		size += len(member) + collection.FieldOverhead
		return size <= ex.maxReply()
	})
	if fault != "" {
		return appendError(dst, fault)
	}
	if size > ex.maxReply() {
		return ex.refuse(dst, "ERR the members are more than %d bytes; use SINTERSTORE and SSCAN", ex.maxReply())
	}
	return found.append(dst, func(yield func([]byte)) {
		ex.steps = before // it is charged once
		ex.intersect(list, func(member []byte) bool { yield(member); return true })
	})
}

// combine returns the union of the sets under the keys, or with FlagInter their intersection, or with FlagDiff their difference.
// The result is incomplete if it exceeds the budget.
func (ex *executor) combine(how Flags, keys [][]byte, budget *scratchBudget) (out collection.Set, fault string) {
	list, fault := ex.setsOf(keys)
	if fault != "" {
		return out, fault
	}
	all := int64(0)
	for _, s := range list {
		all += int64(s.Len())
	}
	fits := func(s collection.Set) bool { return budget.fits(s.Bytes() + int64(s.Len())*store.FieldFootprint) }
	switch how {
	case 0:
		if fault = ex.goThrough(all); fault != "" {
			return out, fault
		}
		return collection.Union(list, fits), ""
	case FlagInter:
		out = collection.SetFrom(func(add func([]byte) bool) {
			fault = ex.intersect(list, func(member []byte) bool {
				return budget.fits(budget.used+int64(len(member))+store.FieldFootprint) && add(member)
			})
		})
		return out, fault
	}
	if slices.ContainsFunc(keys[1:], func(key []byte) bool { return string(key) == string(keys[0]) }) {
		return collection.Set{Content: new(collection.Content)}, "" // without itself nothing is left
	}
	if fault = ex.goThrough(min(all, int64(list[0].Len())*int64(len(list)))); fault != "" {
		return out, fault
	}
	return collection.Subtract(list[0], list[1:], fits), ""
}

func (ex *executor) sunion(c *Command, _ *item, dst []byte) []byte {
	return ex.combined(c, 0, dst)
}

func (ex *executor) sdiff(c *Command, _ *item, dst []byte) []byte {
	return ex.combined(c, FlagDiff, dst)
}

func (ex *executor) sunionStore(c *Command, _ *item, dst []byte) []byte {
	return ex.setStore(c, 0, dst)
}

func (ex *executor) sinterStore(c *Command, _ *item, dst []byte) []byte {
	return ex.setStore(c, FlagInter, dst)
}

func (ex *executor) sdiffStore(c *Command, _ *item, dst []byte) []byte {
	return ex.setStore(c, FlagDiff, dst)
}

// combined answers a union or a difference.
func (ex *executor) combined(c *Command, how Flags, dst []byte) []byte {
	sources := c.Args
	if how == FlagDiff {
		sources = sources[:1]
	}
	if fault := ex.needScratch(c.Op, ex.st.setBytes(sources)); fault != "" {
		return appendError(dst, fault)
	}
	s, fault := ex.combine(how, c.Args, new(scratchBudget))
	if fault != "" {
		return appendError(dst, fault)
	}
	if s.Bytes() > int64(ex.maxReply()) {
		return ex.refuse(dst, "ERR the members are %d bytes, a reply can have %d; use %vSTORE and SSCAN", s.Bytes(), ex.maxReply(), c.Op)
	}
	return appendSet(dst, s)
}

// setStore replaces what the first key holds, and answers how many members there are.
func (ex *executor) setStore(c *Command, how Flags, dst []byte) []byte {
	budget := ex.resultLimit()
	s, fault := ex.combine(how, c.Args[1:], budget)
	if fault = cmp.Or(fault, ex.resultFault(c.Op, budget)); fault != "" {
		return appendError(dst, fault)
	}
	if dst, bad := ex.replace(c.Args[0], *s.Content, c.Op.String(), store.OfSets, dst); bad {
		return dst
	}
	return appendInt(dst, int64(s.Len()))
}
