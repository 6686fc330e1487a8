package collection

import (
	"cmp"
	"slices"

	"github.com/zeebo/xxh3"

	"github.com/raftkv/raftkv/statemachine/internal/codec"
)

// batch is how many members are added or removed at once.
const batch = 1024

// batches calls do with what each calls its function with.
func batches(each func(f func(member []byte) bool), do func(members [][]byte)) {
	var room [][]byte
	each(func(member []byte) bool {
		if room = append(room, member); len(room) == batch {
			do(room)
			room = room[:0]
		}
		return true
	})
	if len(room) > 0 {
		do(room)
	}
}

// SetFrom is a new set of what each calls its function with.
func SetFrom(each func(f func(member []byte) bool)) Set {
	out := Set{&Content{Kind: KindSet}}
	batches(each, func(members [][]byte) { out.Add(members) })
	return out
}

// Union returns a new set with all members. It stops early, with an incomplete result, once fits rejects the set.
func Union(list []Set, fits func(Set) bool) Set { return unionExcept(list, nil, fits) }

// unionExcept returns a new set with the members of list that none of others has.
// A large result shares the bytes of its members with the large sets that they come from.
func unionExcept(list, others []Set, fits func(Set) bool) Set {
	out := Set{&Content{Kind: KindSet}}
	var queue [][]byte
	queued := 0 // bytes
	for _, from := range list {
		from.Members(func(member []byte) bool {
			switch {
			case slices.ContainsFunc(others, func(s Set) bool { return s.Has(member) }):
			case out.Large != nil && from.Large != nil:
				out.Large.(*Fields).put(pair{xxh3.Hash(member), codec.StringOf(member), uint32(len(member))})
			default:
				queue = append(queue, member)
				if queued += len(member) + FieldOverhead; queued > flatBytes {
					out.Add(queue)
					queue, queued = queue[:0], 0
				}
			}
			return out.Large == nil || fits(out)
		})
	}
	out.Add(queue)
	return out
}

// Subtract returns a new set with the members of first that none of the others has. fits is as for Union.
func Subtract(first Set, others []Set, fits func(Set) bool) Set {
	n, all := first.Len(), first.Len()
	for _, s := range others {
		all += s.Len()
	}
	if n*(len(others)+1)/2 > all {
		// Fewer steps, and what it is kept as is what Redis has after the same steps.
		out := Union([]Set{first}, fits)
		for _, s := range others {
			batches(s.Members, func(members [][]byte) { out.Remove(members) })
		}
		return out
	}
	slices.SortStableFunc(others, func(a, b Set) int { return cmp.Compare(b.Len(), a.Len()) })
	return unionExcept([]Set{first}, others, fits)
}

// CountCommon returns how many names all the collections have, up to limit unless that is 0, and how many
// names of the first it looked at, up to budget+1. It compares hashes, in ascending order, and reads only
// the names that match.
func CountCommon(list []*Fields, limit uint64, budget int64) (common uint64, visited int64) {
	list[0].tree.Scan(func(f pair) bool {
		if visited++; visited > budget {
			return false
		}
		for _, t := range list[1:] {
			if _, ok := t.tree.GetHint(f, &t.hint); !ok {
				return true
			}
		}
		common++
		return common != limit
	})
	return common, visited
}
