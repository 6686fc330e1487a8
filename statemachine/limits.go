package statemachine

import (
	"errors"
	"fmt"

	"github.com/raftkv/raftkv/statemachine/internal/codec"
	"github.com/raftkv/raftkv/statemachine/internal/store"
)

// Limits are the cluster settings: whatever Apply consults. They are part of
// the state, so they must be the same on every node: give New the same ones
// everywhere (DefaultLimits in production) and change them with OpLimit only.
// Lowering one changes nothing that is stored already, except that sessions
// above Sessions go, the least recently used first.
type Limits struct {
	KeyBytes           int64 // longest key that can be written
	ValueBytes         int64 // longest value that can be written
	Sessions           int64 // most sessions; one more drops the least recently used
	SessionIdle        int64 // milliseconds of log time after which an unused session is gone
	SessionResults     int64 // most results that a session keeps
	SessionResultBytes int64 // bytes of results that a session keeps, with resultOverhead each
}

// Bounds of the format. Settings can't go above them, and a snapshot that does is refused.
const (
	maxKeyBytes   = store.MaxKeyBytes
	maxSessions   = 1 << 20
	maxKept       = 1 << 16 // results of one session
	maxKeptBytes  = 64 << 20
	maxIdleMillis = 10 * 365 * 24 * 3600 * 1000
)

// resultOverhead is what a kept result costs beside its bytes: its hash and its header.
const resultOverhead = 32

// Setting describes one cluster setting for people and tools.
type Setting struct {
	Name    string // of OpLimit
	Unit    string
	Default int64
	Min     int64
	Max     int64
	Why     string
}

// limitCount is the number of settings at this level.
const limitCount = 6

// limit is a setting and where its value is.
type limit struct {
	Setting
	at *int64
}

// OpLimits () answers the name and value of each cluster setting.
const OpLimits Op = 96

// largeValueBytes replaces the default of value-bytes at budgetLevel.
const largeValueBytes = 32 << 20

func init() {
	register([]operation{
		{op: OpLimit, name: "limit", level: 1, class: classWrite, least: 1, most: 1, noScript: true, needs: limitNeeds,
			edits: noKeys, growth: addsNothing, undo: undoKey, run: (*executor).limit},
		{op: OpLimits, name: "raft|limits", level: budgetLevel, class: classRead, noScript: true, run: (*executor).listLimits},
	})
}

// table lists the settings in the order in which snapshots carry them. It is
// the one place that knows names, units, defaults and bounds.
func (l *Limits) table() [limitCount]limit {
	return [limitCount]limit{
		{Setting{"key-bytes", "bytes", 1 << 20, 1, maxKeyBytes,
			"a key is held in memory twice over during a scan page"}, &l.KeyBytes},
		{Setting{"value-bytes", "bytes", 8 << 20, 1, codec.MaxValueBytes,
			"one value is one entry: it must pass through log, wire and reply"}, &l.ValueBytes},
		{Setting{"sessions", "sessions", 10_000, 1, maxSessions,
			"with session-result-bytes it bounds the memory of all sessions: 640 MiB"}, &l.Sessions},
		{Setting{"session-idle", "milliseconds", 3_600_000, 1000, maxIdleMillis,
			"a client that was cut off for longer can't settle what became of its last write"}, &l.SessionIdle},
		{Setting{"session-results", "results", 1024, 1, maxKept,
			"at least the writes that one session has under way at once"}, &l.SessionResults},
		{Setting{"session-result-bytes", "bytes", 64 << 10, resultOverhead + 1, maxKeptBytes,
			"a result that is larger alone is forgotten at once: a repeat answers SEQOLD"}, &l.SessionResultBytes},
	}
}

// DefaultLimits are the settings before the first entry of a log. Level 5 raises ValueBytes to 32 MiB.
func DefaultLimits() Limits {
	var l Limits
	for _, s := range l.table() {
		*s.at = s.Default
	}
	return l
}

// Validate reports every setting that is out of its bounds.
func (l Limits) Validate() error {
	var errs []error
	for _, s := range l.table() {
		if err := s.check(*s.at); err != nil {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

func (s Setting) check(v int64) error {
	if v < s.Min || v > s.Max {
		return fmt.Errorf("setting %s: %d is not between %d and %d %s", s.Name, v, s.Min, s.Max, s.Unit)
	}
	return nil
}

// raiseLimits applies the default of budgetLevel, unless the setting was changed.
func (s *state) raiseLimits() {
	if s.limits.ValueBytes == DefaultLimits().ValueBytes {
		s.limits.ValueBytes = largeValueBytes
		s.settings = s.limits.sum()
	}
}

// settingsOf lists all cluster settings.
func settingsOf(l *Limits, b *budgets) []limit {
	limits, budgets := l.table(), b.table()
	return append(limits[:], budgets[:]...)
}

func limitNeeds(c *Command) uint32 {
	for _, l := range new(budgets).table() {
		if len(c.Args) > 0 && l.Name == string(c.Args[0]) {
			return budgetLevel
		}
	}
	return 1
}

func (ex *executor) limit(c *Command, _ *item, dst []byte) []byte {
	s := ex.st
	for _, l := range settingsOf(&s.limits, &s.budgets) {
		if l.Name != string(c.Args[0]) {
			continue
		}
		if err := l.check(c.Num); err != nil {
			return appendErrorf(dst, "ERR %v", err)
		}
		save(s, l.at)
		save(s, &s.settings)
		*l.at = c.Num
		s.settings = s.limits.sum()
		return appendOK(dst)
	}
	return appendErrorf(dst, "ERR unknown setting %.64q", c.Args[0])
}

func (ex *executor) listLimits(_ *Command, _ *item, dst []byte) []byte {
	all := settingsOf(&ex.st.limits, new(ex.st.budget()))
	dst = appendArray(dst, 2*len(all))
	for _, l := range all {
		dst = appendInt(appendBytes(dst, l.Name), *l.at)
	}
	return dst
}

// tooLarge appends the error of a key or value above its cap. Nothing has changed then.
func (ex *executor) tooLarge(key []byte, valueBytes int, dst []byte) ([]byte, bool) {
	l := &ex.st.limits
	if int64(len(key)) > l.KeyBytes {
		return ex.refuse(dst, "ERR key exceeds maximum allowed size (key-bytes %d)", l.KeyBytes), true
	}
	if int64(valueBytes) > l.ValueBytes {
		return ex.refuse(dst, "ERR string exceeds maximum allowed size (value-bytes %d)", l.ValueBytes), true
	}
	return dst, false
}

// elementTooLarge is tooLarge for a key with elements.
func (ex *executor) elementTooLarge(it *item, key []byte, elements [][]byte, dst []byte) ([]byte, bool) {
	if it != nil {
		key = nil // a cap that was lowered since doesn't concern it
	}
	if dst, bad := ex.tooLarge(key, 0, dst); bad {
		return dst, true
	}
	for _, e := range elements {
		if dst, bad := ex.tooLarge(nil, len(e), dst); bad {
			return dst, true
		}
	}
	return dst, false
}
