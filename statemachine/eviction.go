package statemachine

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"

	"github.com/zeebo/xxh3"

	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/statemachine/internal/codec"
	"github.com/raftkv/raftkv/statemachine/internal/store"
)

// Reads bypass the log, so how keys are used is not replicated state. The leader asks OpVictims,
// which consults its Usage, and proposes the OpEvict that it returns. If writes outrun that,
// reclaim.go picks victims from replicated state alone.

// Operations of eviction.
const (
	OpEvict   Op = 42 // (key, database and version...): removes those that are unchanged, while the data is above its limit
	OpVictims Op = 75 // (); num is a seed: an encoded OpEvict, or nil if there is nothing to evict
)

// Policy is a value of maxmemory-policy. The numbers are stored in logs and snapshots.
type Policy uint8

// The policies. Volatile ones evict only keys with a TTL.
const (
	NoEviction Policy = iota
	AllKeysLRU
	AllKeysLFU
	AllKeysRandom
	VolatileLRU
	VolatileLFU
	VolatileRandom
	VolatileTTL

	lastPolicy = VolatileTTL
)

// String returns the policy's name in Redis.
func (p Policy) String() string {
	return [...]string{"noeviction", "allkeys-lru", "allkeys-lfu", "allkeys-random", "volatile-lru", "volatile-lfu", "volatile-random", "volatile-ttl"}[p]
}

// ParsePolicy is the inverse of Policy.String.
func ParsePolicy(name string) (Policy, bool) {
	for p := range lastPolicy + 1 {
		if p.String() == name {
			return p, true
		}
	}
	return NoEviction, false
}

// ByRecency reports whether the policy evicts the least recently used keys.
func (p Policy) ByRecency() bool { return p == AllKeysLRU || p == VolatileLRU }

// ByFrequency reports whether the policy evicts the least frequently used keys.
func (p Policy) ByFrequency() bool { return p == AllKeysLFU || p == VolatileLFU }

func (p Policy) volatile() bool { return p >= VolatileLRU }

// Usage tracks how keys are used, by their hashes. It is local to a node and affects only OpVictims.
type Usage interface {
	// Touch records a use. replicated means that every node sees it.
	Touch(key uint64, at raft.Index, replicated bool)
	// Coldness ranks a key for eviction, the highest first. written is its version.
	Coldness(key uint64, written, now raft.Index) uint64
}

// TrackUsage makes the machine report uses of keys to u. nil ends it.
func (m *Machine) TrackUsage(u Usage) { m.usage = u }

// tracking is where the store reports the keys of the running command.
type tracking struct {
	to         Usage // nil: nowhere
	replicated bool
}

func (s *state) track(t tracking) { s.tracking, s.Tracking = t, t.to != nil }

// trackingFor leaves out commands that only inspect a key, so that monitoring does not keep keys alive.
func (m *Machine) trackingFor(op Op) tracking {
	if op.info().has(noTouch) {
		return tracking{}
	}
	return tracking{m.usage, !op.ReadOnly()}
}

// UsageKey returns the hash by which a Usage knows a key.
func UsageKey(db DB, key string) uint64 { return xxh3.HashStringSeed(key, uint64(db)) }

func usageKey(db DB, it *item) uint64 { return UsageKey(db, it.Key()) }

const (
	maxVictims       = 4096      // of one batch
	maxVictimBytes   = 256 << 10 // of their keys
	samplesPerVictim = 8
	minSamples       = 32
)

func init() {
	register([]operation{
		{op: OpEvict, name: "evict", level: MemoryLevel, class: classPlain, least: 2, most: 2 * maxVictims, step: 2, frees: true,
			traits: noTouch, control: (*Machine).evict},
		{op: OpVictims, name: "victims", level: MemoryLevel, class: classRead, noScript: true, control: (*Machine).pickVictims},
	})
}

// pool returns the keys of a database that an evicting policy chooses from.
func (p Policy) pool(ks *store.Keyspace) store.Index {
	if p.volatile() {
		return ks.Timed()
	}
	return ks.Keys()
}

// candidates returns the number of keys that may be evicted.
func (s *state) candidates() (n int) {
	if policy := s.memory.Max.Policy; policy != NoEviction {
		for _, ks := range cmp.Or(s.below, s).Databases() {
			n += policy.pool(ks).Len()
		}
	}
	return n
}

type victim struct {
	in       *store.Keyspace
	it       *item
	coldness uint64
}

// victims samples the candidates and returns the coldest ones, until they free bytes or fill a batch.
// Without usage, LRU and LFU go by the last write.
func (s *state) victims(bytes int64, random codec.Rand, usage Usage, spared map[*item]bool) []victim {
	policy, candidates := s.memory.Max.Policy, s.candidates()
	if candidates == 0 {
		return nil
	}
	wanted := int(min(bytes/(s.used()/int64(candidates))+1, maxVictims))
	sample := make([]victim, max(wanted*samplesPerVictim, minSamples))
	for i := range sample {
		v, at := &sample[i], random.Below(candidates)
		for _, v.in = range s.Databases() {
			if v.it = policy.pool(v.in).At(at); v.it != nil {
				break
			}
			at -= policy.pool(v.in).Len()
		}
		switch {
		case policy == VolatileTTL:
			v.coldness = uint64(math.MaxInt64 - v.it.Deadline())
		case !policy.ByRecency() && !policy.ByFrequency():
		case usage != nil:
			v.coldness = usage.Coldness(usageKey(DB(v.in.Number()), v.it), raft.Index(v.it.Version()), s.Applied.Index)
		default:
			v.coldness = uint64(s.Applied.Index) - v.it.Version()
		}
	}
	slices.SortStableFunc(sample, func(a, b victim) int { return cmp.Compare(b.coldness, a.coldness) })
	chosen, seen, keyBytes := sample[:0], make(map[*item]bool), 0
	for _, v := range sample {
		if bytes <= 0 || len(chosen) == len(sample)/samplesPerVictim || keyBytes > maxVictimBytes {
			break
		}
		if !seen[v.it] && !spared[v.it] {
			seen[v.it], chosen = true, append(chosen, v)
			bytes -= v.it.Footprint()
			keyBytes += len(v.it.Key())
		}
	}
	return chosen
}

// excess returns how many bytes to evict. It aims a little below the limit, so that not every write needs an OpEvict.
func (s *state) excess() int64 {
	limit := s.memory.Limit()
	if limit == 0 || s.memory.Max.Policy == NoEviction {
		return 0
	}
	return s.used() - limit + min(limit/256, 1<<20)
}

func (m *Machine) pickVictims(c *Command, _ *item, dst []byte) []byte {
	// A transaction may contain reads, and its result may be stored in a session.
	if m.st.InTransaction() || m.st.excess() <= 0 || m.st.candidates() == 0 {
		return appendNil(dst)
	}
	evict := Command{Op: OpEvict}
	for _, v := range m.st.victims(m.st.excess(), codec.Rand(c.Num), m.usage, nil) {
		condition := binary.BigEndian.AppendUint16(nil, v.in.Number())
		evict.Args = append(evict.Args, codec.BytesOf(v.it.Key()), binary.BigEndian.AppendUint64(condition, v.in.VersionOf(v.it)))
	}
	return appendBytes(dst, AppendCommand(nil, evict))
}

// evict rechecks everything: key, limit and policy may have changed since the victims were picked.
func (m *Machine) evict(c *Command, _ *item, dst []byte) []byte {
	s, before := m.st, m.evicted
	for i := 0; i < len(c.Args) && s.excess() > 0; i += 2 {
		condition := c.Args[i+1]
		if len(condition) != 2+8 || binary.BigEndian.Uint16(condition) >= MaxDatabases {
			continue
		}
		ks := s.database(DB(binary.BigEndian.Uint16(condition)))
		it := ks.Get(c.Args[i])
		if it != nil && ks.VersionOf(it) == binary.BigEndian.Uint64(condition[2:]) && (it.Deadline() != 0 || !s.memory.Max.Policy.volatile()) {
			m.evictKey(ks, it)
		}
	}
	return appendInt(dst, int64(m.evicted-before))
}

func (ex *executor) evictKey(ks *store.Keyspace, it *item) {
	s := ex.st
	defer s.use(s.use(DB(ks.Number())))
	if s.Due(it) {
		s.Expire(it)
		return
	}
	s.Remove(it, "evicted", store.OfEviction)
	ex.evicted++
}
