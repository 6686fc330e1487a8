package migrate

import (
	"maps"
	"slices"
	"time"

	"github.com/raftkv/raftkv/cmd/raftkv/internal/bulk"
)

// DUMP blocks Redis in proportion to the size of a key, so large keys are dumped as seldom as possible.
const (
	largeBytes   = 1 << 20   // by MEMORY USAGE
	largePayload = 256 << 10 // by DUMP
	// redumpInterval is how long a large key is left alone after it was verified again, unless the writes stop.
	redumpInterval = 10 * time.Minute
)

// verifyBatch verifies the dirty keys while writes continue. It postpones the large ones until
// a whole batch has passed without a change to them.
func (m *migration) verifyBatch() error {
	idle := m.due(m.postponed)
	maps.DeleteFunc(idle, func(k bulk.Key, _ struct{}) bool { return m.dirty.has(k) })
	for db, keys := range m.dirty.byDatabase() {
		for page := range slices.Chunk(keys, pageKeys) {
			m.Status("verifying changed keys: %d left", len(m.dirty))
			for i, keys := range groupBy(page, m.shardOf) {
				if err := m.reconcileSmall(m.shards[i], db, keys); err != nil {
					return err
				}
			}
		}
	}
	return m.verifyAgain(idle)
}

// reconcileSmall reconciles dirty keys, except that it moves the large ones to m.postponed.
func (m *migration) reconcileSmall(sh *shard, db int, keys []string) error {
	sizes, err := sh.source.sizes(db, keys)
	if err != nil {
		return err
	}
	small := 0
	for i, name := range keys {
		key := bulk.Key{DB: db, Name: name}
		if _, wasLarge := m.large[key]; sizes[i] >= largeBytes || sizes[i] == unknownSize && wasLarge {
			m.postponed[key] = struct{}{}
			delete(m.dirty, key)
			continue
		}
		keys[small], sizes[small] = name, sizes[i]
		small++
	}
	return inGroups(keys[:small], sizes, func(keys []string) error { return m.reconcile(sh, db, keys) })
}

// due returns the keys of a set that may be dumped while writes continue.
func (m *migration) due(set keySet) keySet {
	keys := maps.Clone(set)
	maps.DeleteFunc(keys, func(k bulk.Key, _ struct{}) bool { return time.Since(m.large[k]) < redumpInterval })
	return keys
}

// verifyAgain is verifyKeys, after which the large keys are not due for redumpInterval.
func (m *migration) verifyAgain(set keySet) error {
	if err := m.verifyKeys(set); err != nil {
		return err
	}
	for k := range set {
		if _, ok := m.large[k]; ok {
			m.large[k] = time.Now()
		}
	}
	return nil
}

// noteSize records whether a key is large.
func (m *migration) noteSize(key bulk.Key, large bool) {
	if !large {
		delete(m.large, key)
	} else if _, ok := m.large[key]; !ok {
		m.large[key] = time.Time{}
	}
}

// dump reads keys for verification. It notes large payloads, in case the source refuses MEMORY USAGE.
func (m *migration) dump(sh *shard, db int, keys []string, mode dumpMode) (dumpedKeys, error) {
	d, err := sh.source.dump(db, keys, mode)
	for i, v := range d.values {
		if large := len(v.payload) >= largePayload; large || v.payload == nil {
			m.noteSize(bulk.Key{DB: db, Name: keys[i]}, large)
		}
	}
	return d, err
}
