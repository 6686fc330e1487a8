package statemachine

import (
	"errors"

	"github.com/raftkv/raftkv/statemachine/internal/collection"
	"github.com/raftkv/raftkv/statemachine/internal/hll"
	"github.com/raftkv/raftkv/statemachine/internal/store"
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
			edits: firstKey, growth: addsArguments, undo: undoArguments, run: (*executor).pfadd},
		{op: OpPFMerge, name: "pfmerge", level: 5, class: classWrite, least: 1, most: unbounded, key: stringKey, strings: sourceKeys,
			edits: firstKey, growth: addsArguments, undo: undoArguments, run: (*executor).pfmerge},
		{op: OpPFCount, name: "pfcount", level: 5, class: classRead, least: 1, most: unbounded, key: stringKey, strings: sourceKeys, run: (*executor).pfcount},
	})
}

func (ex *executor) pfadd(c *Command, it *item, dst []byte) []byte {
	if hll.IsDense(it.Content(), it.Size()) && ex.st.limits.ValueBytes >= hll.DenseBytes {
		value, changed := hll.AddDense(it.Content(), c.Args[1:])
		if changed > 0 {
			// From cluster version 5, overwrite uses only the length of the range, to account for the copied pages.
			ex.st.Overwrite(it, nil, value, "pfadd", store.ByteRange{End: min((changed-1)*collection.PageBytes, hll.DenseBytes)})
		}
		return appendBool(dst, changed > 0)
	}
	value, err := hll.Add(hllOf(it), c.Args[1:])
	switch {
	case err != nil:
		return appendError(dst, hllFault(err))
	case value == nil && it != nil:
		return appendInt(dst, 0)
	case value == nil:
		value = []byte(hll.Empty)
	}
	if dst, bad := ex.storeHLL(it, c.Args[0], value, dst); bad {
		return dst
	}
	return appendInt(dst, 1)
}

func (ex *executor) pfmerge(c *Command, it *item, dst []byte) []byte {
	var u hll.Union
	if fault := ex.mergeHLLs(&u, c.Args); fault != "" {
		return appendError(dst, fault)
	}
	if dst, bad := ex.storeHLL(it, c.Args[0], u.Encode(hllOf(it)), dst); bad {
		return dst
	}
	return appendOK(dst)
}

// pfcount is a read, so unlike Redis it cannot cache the count in the value. Each node caches it in memory.
func (ex *executor) pfcount(c *Command, it *item, dst []byte) []byte {
	if len(c.Args) > 1 {
		return ex.countUnion(c, dst)
	}
	// Cached or not, the charge must be the same on all nodes.
	if fault := ex.goThrough(hllSteps); fault != "" {
		return appendError(dst, fault)
	}
	count, err := ex.counts.of(it)
	if err != nil {
		return appendError(dst, hllFault(err))
	}
	return appendInt(dst, count)
}

func (ex *executor) countUnion(c *Command, dst []byte) []byte {
	var u hll.Union
	if fault := ex.mergeHLLs(&u, c.Args); fault != "" {
		return appendError(dst, fault)
	}
	return appendInt(dst, u.Count())
}

// hllSteps is the work of decoding one HyperLogLog, in the unit of goThrough.
const hllSteps = 32

func (ex *executor) mergeHLLs(u *hll.Union, keys [][]byte) (fault string) {
	if fault := ex.goThrough(int64(len(keys)) * hllSteps); fault != "" {
		return fault
	}
	for i, key := range keys {
		find := ex.findCounted
		if i == 0 { // dispatch has counted it
			find = ex.st.Find
		}
		if it, live := find(key); live {
			if err := u.Merge(it.Value()); err != nil {
				return hllFault(err)
			}
		}
	}
	return ""
}

// storeHLL replaces the value and keeps the TTL. If a limit refuses that, it appends the error.
func (ex *executor) storeHLL(it *item, key, value, dst []byte) (out []byte, bad bool) {
	if dst, bad := ex.elementTooLarge(it, key, [][]byte{value}, dst); bad {
		return dst, true
	}
	var deadline int64
	if it != nil {
		deadline = it.Deadline()
	}
	ex.st.SetString(it, key, value, deadline, "pfadd")
	return dst, false
}

func hllFault(err error) string {
	if errors.Is(err, hll.ErrCorrupt) {
		return "INVALIDOBJ Corrupted HLL object detected"
	}
	return "WRONGTYPE Key is not a valid HyperLogLog string value."
}
