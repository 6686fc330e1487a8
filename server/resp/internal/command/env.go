package command

import (
	"strconv"
	"sync/atomic"
	"time"
)

// Env holds the settings and counters that all requests of one server share. Set its fields and call SetSizes
// before first use. From then on any goroutine may use it.
type Env struct {
	Databases int              // how many a client may select
	Now       func() time.Time // for the idle times of streams
	Cursors   *Cursors         // of SCAN
	// RemoteCursor finds a SCAN cursor that another node issued. Optional.
	RemoteCursor func(id uint64) (after string, ok bool)
	// Frequency returns the LFU count of a statemachine.UsageKey, if uses are counted. Optional.
	Frequency func(key uint64) (count uint8, ok bool)
	// BelowLevel reports whether the cluster version is known to be below level.
	BelowLevel func(level uint32) bool
	// ReadsCounted means that the state machine counts the hits and misses of reads, so Env counts only writes.
	ReadsCounted bool

	Hits, Misses atomic.Uint64 // keys that were looked up
	Payloads     atomic.Uint64 // DUMP payloads that were validated

	sizes atomic.Pointer[Sizes]
}

// Sizes are the longest key, value and request, in bytes.
type Sizes struct{ Key, Value, Command int }

// Sizes returns the current limits. The pointer changes whenever they do.
func (e *Env) Sizes() *Sizes { return e.sizes.Load() }

// SetSizes changes the limits.
func (e *Env) SetSizes(n Sizes) { e.sizes.Store(&n) }

// CheckKey returns the error reply for a key above its limit, or "".
func (e *Env) CheckKey(key []byte) string {
	most := e.Sizes().Key
	if len(key) <= most {
		return ""
	}
	return "ERR key of " + strconv.Itoa(len(key)) + " bytes is above the limit of " + strconv.Itoa(most) + " bytes (limits.key_bytes)"
}

// findCursor returns the key after which a scan continues, whichever node issued the cursor.
func (e *Env) findCursor(id uint64) (after string, ok bool) {
	if after, ok = e.Cursors.Find(id); ok || e.RemoteCursor == nil {
		return after, ok
	}
	return e.RemoteCursor(id)
}
