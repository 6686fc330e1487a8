package statemachine

import (
	"github.com/raftkv/raftkv/statemachine/internal/hll"
	"github.com/raftkv/raftkv/statemachine/internal/store"
)

// hllCounts caches the counts of sparse HyperLogLogs by value. A dense one is a LongString, and carries its own.
type hllCounts struct {
	byValue map[string]int64
	bytes   int
}

const maxHLLCountBytes = 512 << 10

func (h *hllCounts) of(it *item) (count int64, err error) {
	if l := it.Long(); l != nil {
		if l.Cardinality == 0 {
			l.Cardinality, err = hll.Count(it.Value())
		}
		return l.Cardinality, err
	}
	value := hllOf(it)
	if count, ok := h.byValue[string(value)]; ok {
		return count, nil
	}
	if count, err = hll.Count(value); err != nil {
		return 0, err
	}
	if h.bytes += len(value) + store.FieldFootprint; h.byValue == nil || h.bytes > maxHLLCountBytes {
		*h = hllCounts{byValue: make(map[string]int64)}
	}
	h.byValue[string(value)] = count
	return count, nil
}

// hllOf returns the item's string, or an empty HyperLogLog if it is nil.
func hllOf(it *item) []byte {
	if it == nil {
		return []byte(hll.Empty)
	}
	return it.Value()
}
