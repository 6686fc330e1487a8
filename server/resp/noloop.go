package resp

import (
	"hash/maphash"
	"slices"

	"github.com/raftkv/raftkv/raft"
)

// A lock client with CLIENT TRACKING NOLOOP renews its lock with a script whenever the key is invalidated. If
// the renewal invalidated the key too, it would never stop.
//
// The reply to a script has the index of the state that it left, and an invalidation is sent after the replies
// that are due. So the writer drops an invalidation if a script of its connection declared that key and has the
// same index. A script that wrote nothing has the index of another client's entry, which it has seen, but a value
// that the client cached earlier is stale then. NOLOOP therefore applies only to keys that no read command has read.

// maxScriptKeys bounds ring.scriptKeys. Forgetting one only causes a needless invalidation.
const maxScriptKeys = 1024

// keyChange is a key at a log index.
type keyChange struct {
	key   uint64 // see hashKey
	index raft.Index
}

// scriptKey is a key that a script declared. Its index is 0 until the script's slot has its reply.
type scriptKey struct {
	keyChange
	slot uint64
}

var keySeed = maphash.MakeSeed()

func hashKey(key []byte) uint64 { return maphash.Bytes(keySeed, key) }

// noteScript records that the script in a slot declares a key.
func (r *ring) noteScript(slot uint64, key []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.scriptKeys) == maxScriptKeys {
		r.scriptKeys = r.scriptKeys[1:]
	}
	r.scriptKeys = append(r.scriptKeys, scriptKey{keyChange{key: hashKey(key)}, slot})
}

// scriptRan records the index in the reply of a slot. It needs mu.
func (r *ring) scriptRan(slot uint64, index raft.Index) {
	for i := len(r.scriptKeys) - 1; i >= 0 && r.scriptKeys[i].slot >= slot; i-- {
		if r.scriptKeys[i].slot == slot {
			r.scriptKeys[i].index = index
		}
	}
}

// sawChange reports whether a script of the connection made or saw a change.
func (r *ring) sawChange(change keyChange) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.ContainsFunc(r.scriptKeys, func(k scriptKey) bool { return k.keyChange == change })
}
