package command

import "github.com/raftkv/raftkv/statemachine"

// counts reports whether e derives hits and misses from the results of c. The state machine never counts
// those of writes, which every node applies.
func (e *Env) counts(c *Spec) bool {
	return c.lookups != nil && (c.Flags&Write != 0 || !e.ReadsCounted)
}

// CountLookups adds the keyspace hits and misses of a result. Spec.WriteReply calls it.
func (e *Env) CountLookups(c *Spec, res *statemachine.Result, aux uint64) {
	if !e.counts(c) {
		return
	}
	hits, misses := c.lookups(*res, aux)
	if hits > 0 {
		e.Hits.Add(hits)
	}
	if misses > 0 {
		e.Misses.Add(misses)
	}
}

func hitIf(found bool) (hits, misses uint64) {
	if found {
		return 1, 0
	}
	return 0, 1
}

func hitUnlessNil(res statemachine.Result, _ uint64) (hits, misses uint64) {
	return hitIf(res.Kind != statemachine.ResultNil)
}

func hitUnlessNoKey(res statemachine.Result, _ uint64) (hits, misses uint64) {
	return hitIf(res.Int != -2)
}

func hitsUnlessNil(res statemachine.Result, _ uint64) (hits, misses uint64) {
	for i := range res.Array {
		if res.Array[i].Kind == statemachine.ResultNil {
			misses++
		}
	}
	return uint64(len(res.Array)) - misses, misses
}

func hitsCounted(res statemachine.Result, keys uint64) (hits, misses uint64) {
	return uint64(res.Int), keys - uint64(res.Int)
}
