package statemachine

import "github.com/raftkv/raftkv/raft"

// Levels let binaries of different versions run beside each other. What a command
// means is decided by the log, not by the binary that applies it:
//
//	a new operation, flag or meaning belongs to a new level, and does nothing below it
//	the leader proposes OpLevel once the binary of every member knows the level
//	from that entry on it holds, on every node, for ever; snapshots carry it
//	a binary that does not know it stops there, and does not start behind it
//
// Code that means something else from a level on asks state.level.

// level is the newest level that this code knows.
const level = 7

// The level from which each feature exists. Levels up to 6 are released: their results never change.
// Two packages may not import this one and have a constant of their own: client (databaseLevel) and server/peers (sinceLevel).
const (
	scriptLevel = 2
	// OneSyncLevel allows logs with one sync per write, which older binaries cannot read (raftlog.Bolt.SyncOnce).
	OneSyncLevel = 2

	collectionLevel = 3 // keys of other types than string

	// WriteOnceLevel allows logs that store each large value once (raftlog.Bolt.WriteOnce).
	WriteOnceLevel = 4

	// AuditLevel allows audited commands in front of a script's reply, which older binaries would pass on to the client.
	AuditLevel = 5
	// DatabaseLevel introduced databases other than 0.
	DatabaseLevel = 5
	// MemoryLevel introduced the memory limit.
	MemoryLevel = 5
	// PipelineLevel introduced OpPipeline.
	PipelineLevel = 5
	// UserGuardLevel introduced OpUserGuard.
	UserGuardLevel = 5
	budgetLevel    = 5 // higher limits; the budgets of work are settings
	clockLevel     = 5 // the offset from log time to cluster time
	functionLevel  = 5
	rollbackLevel  = 5 // a refusal rolls back its transaction
	tagLevel       = 5 // tags on forwarded writes
	// A string of several chunks is hashed as one element, from a sum that it carries
	// and that does not depend on its key. RENAME, COPY and DEL then don't read it.
	longStringLevel = 5

	// AutoJoinLevel allows health reports between nodes, and a learner with the name of the voter that it replaces.
	AutoJoinLevel = 6

	// LongLogLevel allows a log that does not fit into memory, which older binaries load whole.
	LongLogLevel = 6

	reclaimLevel     = 6 // eviction spares the keys of the request; STORE commands are charged their results
	searchLimitLevel = 6 // searching in a transaction or script counts against request-elements

	// LuaServerLevel allows function libraries whose top-level code needs Valkey's table server or version 7.4.
	LuaServerLevel = 6

	manyScriptsLevel = 6 // only memory bounds the scripts of SCRIPT LOAD

	growthLevel = 7 // the hard limit holds for every write; a request that ends in OOM evicts little

	redis74Level = 7 // ZSCAN, OBJECT ENCODING and consumer groups behave as in Redis 7.4 instead of 7.0
)

func init() {
	register([]operation{
		{op: OpLevel, name: "level", level: 1, class: classPlain, control: (*Machine).raise},
	})
}

// sinceLevel returns the level that a command needs, apart from any commands that it carries.
func sinceLevel(c *Command) uint32 {
	o := c.Op.info()
	need := o.level
	if o.needs != nil {
		need = max(need, o.needs(c))
	}
	if c.DB != 0 || o.block && watchesDatabases(c) {
		need = max(need, DatabaseLevel)
	}
	return need
}

// Needs is the level that a command needs. Below it the command must not enter the
// log: binaries that don't know it would stop. Bytes that are no command need none.
func Needs(b []byte) uint32 { return needs(b, sinceLevel) }

func needs(b []byte, since func(*Command) uint32) uint32 {
	var outer, inner, nested Command
	if inspect(b, &outer, &inner, &nested) != nil {
		return 0
	}
	c := &outer
	need := since(c)
	if c.Op == OpOnce {
		c = &inner
		need = max(need, since(c))
	}
	if c.Op == OpWait {
		if _, err := decodeKnown(c.Args[1], &nested); err == nil {
			need = max(need, since(&nested))
		}
	}
	var carried [][]byte
	if c.Op.info().block {
		carried = c.Args[min(max(2*c.Num, 0), int64(len(c.Args))):]
	} else if c.Op == OpPipeline {
		carried = c.Args[2:]
	}
	for _, b := range carried {
		if nested.Decode(b) == nil {
			need = max(need, since(&nested))
		}
	}
	return need
}

// LevelCommand appends the command that raises the level to n.
func LevelCommand(dst []byte, n uint32) []byte {
	return AppendCommand(dst, Command{Op: OpLevel, Num: int64(n)})
}

// LevelOf is the level that an entry raises to, 0 if it does nothing of the kind.
func LevelOf(e raft.Entry) uint32 {
	var c Command
	if e.Type != raft.EntryCommand || len(e.Data) == 0 || Op(e.Data[0]) != OpLevel || c.Decode(e.Data) != nil || c.Num < 0 || c.Num > 1<<31 {
		return 0
	}
	return uint32(c.Num)
}

// raise is OpLevel. The level never falls.
func (m *Machine) raise(c *Command, _ *item, dst []byte) []byte {
	if c.Num < 1 {
		return appendErrorf(dst, "ERR level %d is none", c.Num)
	}
	if m.st.level < budgetLevel && c.Num >= budgetLevel {
		m.st.raiseLimits()
	}
	m.st.setLevel(max(m.st.level, uint32(c.Num)))
	return appendOK(dst)
}

func (s *state) setLevel(n uint32) {
	s.level = n
	if n >= longStringLevel {
		s.SumLongStrings()
	}
}

// flagNeeds returns an operation's needs for a flag that a level added.
func flagNeeds(flag Flags, level uint32) func(*Command) uint32 {
	return func(c *Command) uint32 {
		if c.Flags&flag != 0 {
			return level
		}
		return 0
	}
}
