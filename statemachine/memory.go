package statemachine

import (
	"encoding/binary"
	"math"

	"github.com/raftkv/raftkv/statemachine/internal/codec"
)

// Operations that set the memory limit.
const (
	OpCapacity  Op = 17 // (); num is Memory.Capacity
	OpMaxMemory Op = 18 // (); num is MaxMemory.Bytes with FlagBytes, Seq the policy with FlagPolicy; FlagConfigured
)

// Flags of OpMaxMemory.
const (
	FlagBytes      Flags = 1 << iota // set the size
	FlagPolicy                       // set the policy
	FlagConfigured                   // the values come from the nodes' configuration
)

// MaxMemoryBytes bounds Memory.Capacity and MaxMemory.Bytes.
const MaxMemoryBytes int64 = 1 << 60

const (
	sectionMemory = 11 // of a snapshot; present only if a setting is not zero
	tagMemory     = 50 // of the state hash, likewise
)

// MaxMemory holds the settings maxmemory and maxmemory-policy.
type MaxMemory struct {
	Bytes  int64 // 0: the capacity alone limits the data
	Policy Policy
}

// MemorySettings is the replicated state that limits the size of the data.
type MemorySettings struct {
	Capacity   int64     // bytes that the smallest member can hold; 0: not known yet
	Max        MaxMemory // in force
	Configured MaxMemory // as last taken from the configuration, to detect when that changes
}

// Memory describes the size of the data and its limit.
type Memory struct {
	MemorySettings
	Used      int64 // accounted bytes, equal on all nodes
	Evictable bool  // the policy allows evicting a key that exists

	Evicted, Refused uint64 // keys and commands, since this machine was made

	Dataset, ScriptBytes int64 // the parts of Used that are keys and values, and cached scripts
	Scripts, Libraries   int
	Keys                 int // in all databases, including expired ones that are not deleted yet
}

func init() {
	register([]operation{
		{op: OpCapacity, name: "capacity", level: MemoryLevel, class: classPlain, frees: true, control: (*Machine).setCapacity},
		{op: OpMaxMemory, name: "config|set", level: MemoryLevel, class: classPlain, flags: FlagBytes | FlagPolicy | FlagConfigured, frees: true, control: (*Machine).setMaxMemory},
	})
}

// Memory returns the size of the data and its limit at Applied.
func (m *Machine) Memory() Memory {
	s, dataset, keys := m.st, int64(0), 0
	for _, ks := range s.Databases() {
		dataset += ks.Footprint()
		keys += ks.Keys().Len()
	}
	return Memory{
		MemorySettings: s.memory, Used: s.used(), Evictable: s.candidates() > 0, Evicted: m.evicted, Refused: m.outOfMemory,
		Dataset: dataset, ScriptBytes: int64(s.scriptBytes), Scripts: len(s.scripts), Libraries: len(s.libraries), Keys: keys,
	}
}

// OnWork makes the machine call f between commands, also inside transactions and scripts, whenever they have
// processed about a MiB. f may wait for the garbage collector, and must not call the machine.
func (m *Machine) OnWork(f func()) { m.onWork = f }

// worked counts a command and the bytes that it processed, for OnWork.
func (m *Machine) worked(bytes int64) {
	if m.unreported += callCost + bytes; m.unreported >= 1<<20 && m.onWork != nil {
		m.unreported = 0
		m.onWork()
	}
}

// Full reports whether growing writes are refused.
func (m Memory) Full() bool { return m.Limit() > 0 && m.Used > m.Limit() && !m.Evictable }

// Limit returns the size above which keys are evicted or growing writes refused, or 0 if there is none.
func (s MemorySettings) Limit() int64 {
	limit := s.Capacity
	if s.Max.Policy != NoEviction {
		limit -= limit / 16 // for writes that arrive while the leader picks victims
	}
	if s.Max.Bytes > 0 && (limit == 0 || s.Max.Bytes < limit) {
		return s.Max.Bytes
	}
	return limit
}

// hardLimit returns the size that not even an admitted command, transaction or script may exceed.
func (s MemorySettings) hardLimit() int64 {
	if s.Capacity == 0 {
		return math.MaxInt64
	}
	return s.Capacity + s.Capacity/16
}

// replyLimit lowers a bound on the size of a reply to what the smallest member can afford.
func (s *state) replyLimit(most int) int {
	if s.memory.Capacity == 0 {
		return most
	}
	// A reply takes up to three times its size while it is built. Small nodes give it more, to hold their largest value.
	c := s.memory.Capacity
	return int(min(int64(most), max(c/8, min(c/4, 20<<20), minReplyBytes)))
}

func (ex *executor) maxReply() int { return ex.st.replyLimit(maxReply) }

// exceedsReply reports whether a reply is too large, for a command that had no such limit below growthLevel.
func (ex *executor) exceedsReply(bytes int) bool {
	return ex.st.level >= growthLevel && bytes > ex.maxReply()
}

func (ex *executor) refuseReply(c *Command, dst []byte) []byte {
	return ex.refuse(dst, "ERR the reply to '%v' is more than %d bytes", c.Op, ex.maxReply())
}

func (m *Machine) setCapacity(c *Command, _ *item, dst []byte) []byte {
	if c.Num < 0 || c.Num > MaxMemoryBytes {
		return appendErrorf(dst, "ERR capacity of %d bytes is out of range", c.Num)
	}
	m.st.memory.Capacity = c.Num
	return appendOK(dst)
}

func (m *Machine) setMaxMemory(c *Command, _ *item, dst []byte) []byte {
	if c.Num < 0 || c.Num > MaxMemoryBytes || c.Seq > uint64(lastPolicy) {
		return appendErrorf(dst, "ERR maxmemory %d or policy %d is out of range", c.Num, c.Seq)
	}
	s := &m.st.memory
	if c.Flags&FlagBytes != 0 {
		s.Max.Bytes = c.Num
	}
	if c.Flags&FlagPolicy != 0 {
		s.Max.Policy = Policy(c.Seq)
	}
	if c.Flags&FlagConfigured != 0 {
		s.Configured = MaxMemory{c.Num, Policy(c.Seq)}
	}
	return appendOK(dst)
}

func (s MemorySettings) words() [5]uint64 {
	return [...]uint64{uint64(s.Capacity), uint64(s.Max.Bytes), uint64(s.Max.Policy), uint64(s.Configured.Bytes), uint64(s.Configured.Policy)}
}

func (s MemorySettings) sum() codec.Sum {
	if s == (MemorySettings{}) {
		return codec.Sum{}
	}
	w := s.words()
	return codec.Element([8]uint64{tagMemory, w[0], w[1], w[2], w[3], w[4]})
}

func (s MemorySettings) append(dst []byte) []byte {
	if s == (MemorySettings{}) {
		return dst
	}
	dst = append(dst, sectionMemory)
	for _, w := range s.words() {
		dst = binary.AppendUvarint(dst, w)
	}
	return dst
}

// memorySettings reads the section that append wrote, if it is there.
func (r *source) memorySettings(s *state) {
	if next, _ := r.R.Peek(1); s.level < MemoryLevel || len(next) == 0 || next[0] != sectionMemory {
		return
	}
	r.section(sectionMemory)
	s.memory.Capacity = int64(r.Bounded(uint64(MaxMemoryBytes), "capacity"))
	for _, m := range []*MaxMemory{&s.memory.Max, &s.memory.Configured} {
		m.Bytes = int64(r.Bounded(uint64(MaxMemoryBytes), "maxmemory"))
		m.Policy = Policy(r.Bounded(uint64(lastPolicy), "eviction policy"))
	}
}
