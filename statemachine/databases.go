package statemachine

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/raftkv/raftkv/statemachine/internal/codec"
)

// Each numbered database is a keyspace. Handlers work on the selected one, which state embeds:
// dispatch selects Command.DB, and between commands database 0 is selected.
// A keyspace is created on first use, even by a read, so an empty one must not affect hash or snapshot.

// DB is the number of a database.
type DB uint16

// MaxDatabases bounds database numbers. It is a constant of the format.
const MaxDatabases = 1024

// Operations across databases.
const (
	OpMove      Op = 38 // (key); num is the destination database
	OpSwapDB    Op = 39 // (); num and Seq are the databases
	OpDatabases Op = 71 // (): [number, keys, keys with a TTL, estimated mean TTL in ms] of each non-empty database
)

// FlushAll as the Num of OpFlush empties every database.
const FlushAll = 1

// FlagToDB makes OpCopy write to database Num.
const FlagToDB Flags = 1 << 11

const (
	// dbPrefix and a uvarint precede the encoding of a command whose DB is not 0.
	dbPrefix = 15
	// sectionDatabase follows sectionKeys once for each database that needs it.
	sectionDatabase = 9
)

const (
	errDBIndex    = "ERR DB index is out of range"
	errSameObject = "ERR source and destination objects are the same"
)

func init() {
	register([]operation{
		{op: OpMove, name: "move", level: DatabaseLevel, class: classWrite, least: 1, most: 1,
			edits: noKeys, growth: addsNothing, undo: undoRename, run: (*Machine).moveKey},
		{op: OpSwapDB, name: "swapdb", level: DatabaseLevel, class: classWrite, frees: true,
			edits: noKeys, growth: addsNothing, undo: undoRename, run: (*Machine).swapDB},
		{op: OpDatabases, name: "info", level: DatabaseLevel, class: classRead, run: (*Machine).listDatabases},
	})
}

// cutDB splits an encoded command into its database and the rest, which is empty if the prefix is malformed.
func cutDB(b []byte) (DB, []byte) {
	if len(b) == 0 || b[0] != dbPrefix {
		return 0, b
	}
	db, n := binary.Uvarint(b[1:])
	if n <= 0 || db == 0 || db >= MaxDatabases {
		return 0, nil
	}
	return DB(db), b[1+n:]
}

// opOf returns the operation of an encoded command, and false if it has none.
func opOf(b []byte) (Op, bool) {
	if _, b = cutDB(b); len(b) == 0 {
		return 0, false
	}
	return Op(b[0]), true
}

// takesDB reports whether the operation may name a database. Wrappers name it in the commands they carry.
func (o *operation) takesDB() bool {
	return o.class == classRead || o.class == classWrite || o.op == OpEval
}

// In returns c for a database. Commands that cannot name one, such as those of sessions, are returned unchanged.
func (c Command) In(db DB) Command {
	if c.Op.info().takesDB() {
		c.DB = db
	}
	return c
}

// database returns the keyspace with a number.
func (s *state) database(db DB) *keyspace {
	if int(db) < len(s.databases) && s.databases[db].number == db {
		return s.databases[db]
	}
	at, found := slices.BinarySearchFunc(s.databases, db, func(ks *keyspace, db DB) int { return cmp.Compare(ks.number, db) })
	if found {
		return s.databases[at]
	}
	var ks *keyspace
	if s.below != nil {
		ks = s.below.database(db).overlay()
	} else {
		ks = newKeyspace()
	}
	ks.number = db
	s.databases = slices.Insert(s.databases, at, ks)
	return ks
}

// use selects a database and returns the one selected before, so that "defer s.use(s.use(db))" restores it.
func (s *state) use(db DB) (previous DB) {
	if previous = s.number; previous != db {
		s.keyspace = s.database(db)
	}
	return previous
}

// eachDatabase calls f with each database selected, in ascending order.
func (s *state) eachDatabase(f func()) {
	if s.below != nil {
		for _, ks := range s.below.databases {
			s.database(ks.number)
		}
	}
	defer s.use(s.number)
	for _, s.keyspace = range s.databases {
		f()
	}
}

// nextExpiry returns the first key in (deadline, database, key) order, or nil.
func (s *state) nextExpiry() (first *item, db DB) {
	for _, ks := range s.databases {
		if it, ok := ks.timers.Min(); ok && (first == nil || it.deadline < first.deadline) {
			first, db = it, ks.number
		}
	}
	return first, db
}

// version returns the version that clients see. One entry can give a key the same stored version in
// two databases, so without the swap index WATCH and SETV would miss a SWAPDB.
func (ks *keyspace) version(it *item) uint64 { return max(it.version, ks.swapped) }

// digest returns the database's part of the state hash. Database 0 hashes as before level 5 until it is swapped.
func (ks *keyspace) digest() codec.Sum {
	plain, bound := codec.Sum{}, ks.running
	if ks.number == 0 {
		plain, bound = bound, plain
	}
	if bound != (codec.Sum{}) || ks.swapped != 0 {
		plain.Add(codec.Element([8]uint64{codec.TagDatabase, uint64(ks.number), ks.swapped, bound.Hi, bound.Lo}))
	}
	return plain
}

func (m *Machine) moveKey(c *Command, _ *item, dst []byte) []byte {
	s, key := m.st, c.Args[0]
	from, to := s.number, DB(c.Num)
	switch {
	case uint64(c.Num) >= MaxDatabases:
		return appendError(dst, errDBIndex)
	case from == to:
		return appendError(dst, errSameObject)
	}
	it := s.current(key)
	defer s.use(s.use(to))
	if it == nil || s.current(key) != nil {
		return appendInt(dst, 0)
	}
	s.use(from)
	it.settle() // the moved item gets another version
	moved, deadline := it.content(), it.deadline
	s.remove(it, "move_from", ofAny)
	s.use(to)
	s.put(nil, key, moved, deadline, "move_to", ofAny)
	return appendInt(dst, 1)
}

// swapDB exchanges the numbers of two keyspaces. Connections and blocked commands stay with their numbers.
func (m *Machine) swapDB(c *Command, _ *item, dst []byte) []byte {
	if uint64(c.Num) >= MaxDatabases || c.Seq >= MaxDatabases {
		return appendError(dst, errDBIndex)
	}
	s := m.st
	a, b := s.database(DB(c.Num)), s.database(DB(c.Seq))
	if a == b {
		return appendOK(dst)
	}
	defer s.use(s.number)
	s.swap(a, b)
	if s.journal.open {
		s.onUndo(func() { s.swap(a, b) })
	}
	for _, s.keyspace = range []*keyspace{b, a} {
		save(s, &s.swapped)
		s.swapped = uint64(s.applied.Index)
		s.flushed()
		if s.observe != nil {
			s.observe(Change{Kind: ChangeSwap, DB: s.number, Index: s.applied.Index, Time: s.now})
		}
	}
	return appendOK(dst)
}

func (s *state) swap(a, b *keyspace) {
	i, j := slices.Index(s.databases, a), slices.Index(s.databases, b)
	s.databases[i], s.databases[j] = b, a
	a.number, b.number = b.number, a.number
}

// ttlSamples is how many evenly spaced TTLs estimate the mean.
const ttlSamples = 16

// listDatabases answers OpDatabases. A script sees the committed counts, without its own writes.
func (m *Machine) listDatabases(_ *Command, _ *item, dst []byte) []byte {
	now := m.st.nowMillis()
	var rows []byte
	count := 0
	for _, ks := range cmp.Or(m.st.below, m.st).databases {
		due := ks.dueCount(now)
		keys, timed := ks.tree.Len()-due, ks.timers.Len()-due
		if keys == 0 {
			continue
		}
		mean, samples := int64(0), min(timed, ttlSamples)
		for i := range samples {
			it, _ := ks.timers.GetAt(due + int(int64(2*i+1)*int64(timed)/int64(2*samples)))
			mean += (it.deadline - now) / int64(samples)
		}
		count++
		rows = appendArray(rows, 4)
		for _, n := range [...]int64{int64(ks.number), int64(keys), int64(timed), mean} {
			rows = appendInt(rows, n)
		}
	}
	return append(appendArray(dst, count), rows...)
}
