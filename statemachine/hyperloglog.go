package statemachine

import (
	"errors"

	"github.com/raftkv/raftkv/statemachine/internal/collection"
	"github.com/raftkv/raftkv/statemachine/internal/hll"
)

// Operations on HyperLogLogs, which are strings.
const (
	OpPFAdd   Op = 45  // (key, element...): 1 if the key was created or changed
	OpPFMerge Op = 46  // (destination, source...)
	OpPFCount Op = 100 // (key...): the estimated size of their union
)

func init() {
	register([]operation{
		{op: OpPFAdd, name: "pfadd", level: 5, class: classWrite, least: 1, most: unbounded, key: stringKey,
			edits: firstKey, growth: addsArguments, undo: undoArguments, run: (*Machine).pfadd},
		{op: OpPFMerge, name: "pfmerge", level: 5, class: classWrite, least: 1, most: unbounded, key: stringKey, strings: sourceKeys,
			edits: firstKey, growth: addsArguments, undo: undoArguments, run: (*Machine).pfmerge},
		{op: OpPFCount, name: "pfcount", level: 5, class: classRead, least: 1, most: unbounded, key: stringKey, strings: sourceKeys, run: (*Machine).pfcount},
	})
}

func (m *Machine) pfadd(c *Command, it *item, dst []byte) []byte {
	if hll.IsDense(it.content(), it.size()) && m.st.limits.ValueBytes >= hll.DenseBytes {
		value, changed := hll.AddDense(it.content(), c.Args[1:])
		if changed > 0 {
			// From cluster version 5, overwrite uses only the length of the range, to account for the copied pages.
			m.st.overwrite(it, nil, value, "pfadd", byteRange{0, min((changed-1)*collection.PageBytes, hll.DenseBytes)})
		}
		return appendBool(dst, changed > 0)
	}
	value, err := hll.Add(it.hll(), c.Args[1:])
	switch {
	case err != nil:
		return appendError(dst, hllFault(err))
	case value == nil && it != nil:
		return appendInt(dst, 0)
	case value == nil:
		value = []byte(hll.Empty)
	}
	if dst, bad := m.storeHLL(it, c.Args[0], value, dst); bad {
		return dst
	}
	return appendInt(dst, 1)
}

func (m *Machine) pfmerge(c *Command, it *item, dst []byte) []byte {
	var u hll.Union
	if fault := m.mergeHLLs(&u, c.Args); fault != "" {
		return appendError(dst, fault)
	}
	if dst, bad := m.storeHLL(it, c.Args[0], u.Encode(it.hll()), dst); bad {
		return dst
	}
	return appendOK(dst)
}

// pfcount is a read, so unlike Redis it cannot cache the count in the value. Each node caches it in memory.
func (m *Machine) pfcount(c *Command, it *item, dst []byte) []byte {
	if len(c.Args) > 1 {
		return m.countUnion(c, dst)
	}
	// Cached or not, the charge must be the same on all nodes.
	if fault := m.goThrough(hllSteps); fault != "" {
		return appendError(dst, fault)
	}
	count, err := m.counts.of(it)
	if err != nil {
		return appendError(dst, hllFault(err))
	}
	return appendInt(dst, count)
}

// hllCounts caches the counts of sparse HyperLogLogs by value. A dense one is a LongString, and carries its own.
type hllCounts struct {
	byValue map[string]int64
	bytes   int
}

const maxHLLCountBytes = 512 << 10

func (h *hllCounts) of(it *item) (count int64, err error) {
	if l := it.long(); l != nil {
		if l.Cardinality == 0 {
			l.Cardinality, err = hll.Count(it.value())
		}
		return l.Cardinality, err
	}
	value := it.hll()
	if count, ok := h.byValue[string(value)]; ok {
		return count, nil
	}
	if count, err = hll.Count(value); err != nil {
		return 0, err
	}
	if h.bytes += len(value) + fieldFootprint; h.byValue == nil || h.bytes > maxHLLCountBytes {
		*h = hllCounts{byValue: make(map[string]int64)}
	}
	h.byValue[string(value)] = count
	return count, nil
}

func (m *Machine) countUnion(c *Command, dst []byte) []byte {
	var u hll.Union
	if fault := m.mergeHLLs(&u, c.Args); fault != "" {
		return appendError(dst, fault)
	}
	return appendInt(dst, u.Count())
}

// hllSteps is the work of decoding one HyperLogLog, in the unit of goThrough.
const hllSteps = 32

func (m *Machine) mergeHLLs(u *hll.Union, keys [][]byte) (fault string) {
	if fault := m.goThrough(int64(len(keys)) * hllSteps); fault != "" {
		return fault
	}
	for i, key := range keys {
		find := m.findCounted
		if i == 0 { // dispatch has counted it
			find = m.st.find
		}
		if it, live := find(key); live {
			if err := u.Merge(it.value()); err != nil {
				return hllFault(err)
			}
		}
	}
	return ""
}

// storeHLL replaces the value and keeps the TTL. If a limit refuses that, it appends the error.
func (m *Machine) storeHLL(it *item, key, value, dst []byte) (out []byte, bad bool) {
	if dst, bad := m.elementTooLarge(it, key, [][]byte{value}, dst); bad {
		return dst, true
	}
	var deadline int64
	if it != nil {
		deadline = it.deadline
	}
	m.st.store(it, key, value, deadline, "pfadd")
	return dst, false
}

// hll returns the item's string, or an empty HyperLogLog if it is nil.
func (it *item) hll() []byte {
	if it == nil {
		return []byte(hll.Empty)
	}
	return it.value()
}

func hllFault(err error) string {
	if errors.Is(err, hll.ErrCorrupt) {
		return "INVALIDOBJ Corrupted HLL object detected"
	}
	return "WRONGTYPE Key is not a valid HyperLogLog string value."
}
