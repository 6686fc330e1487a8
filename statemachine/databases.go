package statemachine

import (
	"cmp"
	"encoding/binary"

	"github.com/raftkv/raftkv/statemachine/internal/store"
)

// Each numbered database is a keyspace. Handlers work on the selected one, which the store embeds:
// dispatch selects Command.DB, and between commands database 0 is selected.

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
			edits: noKeys, growth: addsNothing, undo: undoRename, run: (*executor).moveKey},
		{op: OpSwapDB, name: "swapdb", level: DatabaseLevel, class: classWrite, frees: true,
			edits: noKeys, growth: addsNothing, undo: undoRename, run: (*executor).swapDB},
		{op: OpDatabases, name: "info", level: DatabaseLevel, class: classRead, run: (*executor).listDatabases},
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

func (s *state) selected() DB { return DB(s.Number()) }

func (s *state) database(db DB) *store.Keyspace { return s.Database(uint16(db)) }

// use selects a database and returns the one selected before, so that "defer s.use(s.use(db))" restores it.
func (s *state) use(db DB) (previous DB) { return DB(s.Use(uint16(db))) }

func (ex *executor) moveKey(c *Command, _ *item, dst []byte) []byte {
	s, key := ex.st, c.Args[0]
	from, to := s.selected(), DB(c.Num)
	switch {
	case uint64(c.Num) >= MaxDatabases:
		return appendError(dst, errDBIndex)
	case from == to:
		return appendError(dst, errSameObject)
	}
	it := s.FindForWrite(key)
	defer s.use(s.use(to))
	if it == nil || s.FindForWrite(key) != nil {
		return appendInt(dst, 0)
	}
	s.use(from)
	moved, deadline := it.Content(), it.Deadline()
	s.Remove(it, "move_from", store.OfAny)
	s.use(to)
	s.Put(nil, key, moved, deadline, "move_to", store.OfAny)
	return appendInt(dst, 1)
}

// swapDB exchanges the numbers of two keyspaces. Connections and blocked commands stay with their numbers.
func (ex *executor) swapDB(c *Command, _ *item, dst []byte) []byte {
	if uint64(c.Num) >= MaxDatabases || c.Seq >= MaxDatabases {
		return appendError(dst, errDBIndex)
	}
	s := ex.st
	a, b := DB(c.Num), DB(c.Seq)
	if a == b {
		return appendOK(dst)
	}
	s.Swap(uint16(a), uint16(b))
	defer s.use(s.selected())
	for _, db := range []DB{a, b} {
		s.use(db)
		s.flushed()
		if s.observe != nil {
			s.observe(Change{Kind: ChangeSwap, DB: s.selected(), Index: s.Applied.Index, Time: s.Now})
		}
	}
	return appendOK(dst)
}

// ttlSamples is how many evenly spaced TTLs estimate the mean.
const ttlSamples = 16

// listDatabases answers OpDatabases. A script sees the committed counts, without its own writes.
func (ex *executor) listDatabases(_ *Command, _ *item, dst []byte) []byte {
	now := ex.st.NowMillis()
	var rows []byte
	count := 0
	for _, ks := range cmp.Or(ex.st.below, ex.st).Databases() {
		due := ks.DueCount(now)
		keys, timed := ks.Keys().Len()-due, ks.Timed().Len()-due
		if keys == 0 {
			continue
		}
		mean, samples := int64(0), min(timed, ttlSamples)
		for i := range samples {
			it := ks.Timed().At(due + int(int64(2*i+1)*int64(timed)/int64(2*samples)))
			mean += (it.Deadline() - now) / int64(samples)
		}
		count++
		rows = appendArray(rows, 4)
		for _, n := range [...]int64{int64(ks.Number()), int64(keys), int64(timed), mean} {
			rows = appendInt(rows, n)
		}
	}
	return append(appendArray(dst, count), rows...)
}
