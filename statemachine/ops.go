package statemachine

import (
	"errors"
	"fmt"

	"github.com/raftkv/raftkv/statemachine/internal/collection"
)

// opClass is where an operation may stand.
type opClass uint8

const (
	classNone    opClass = iota // unknown to this binary
	classPlain                  // of the log; has no effect to repeat, or can be repeated
	classSession                // of the log; of sessions themselves
	classOnce                   // of the log; carries another command
	classWrite                  // of the log; writes keys or settings, may stand inside OpOnce
	classRead                   // never in the log
	classEffects                // of the log; leaders alone make it
	classScript                 // never in the log; runs over a View
)

// keyType is the type of value that an operation expects under its first argument.
type keyType uint8

const (
	noKey     keyType = 0 // the handler looks up its keys itself
	stringKey         = keyType(collection.KindString) + 1
	hashKey           = keyType(collection.KindHash) + 1
	setKey            = keyType(collection.KindSet) + 1
	listKey           = keyType(collection.KindList) + 1
	zsetKey           = keyType(collection.KindZSet) + 1
	streamKey         = keyType(collection.KindStream) + 1
	anyKey    keyType = 0xff
)

// trait is a property that few operations have. Leaving one out is safe, except for variesByCPU and the seeds.
type trait uint16

const (
	neverRefused     trait = 1 << iota // adds no data and has a small reply, so at the end of a transaction it needs no journal
	ignoresElements                    // does not depend on the elements of a key, so it may follow a deferred removal
	countsElements                     // answers the number of elements, which can be corrected for a deferred removal
	noTouch                            // is no use of the key for LRU and LFU, so that monitoring does not keep keys alive
	noStats                            // a read that is no keyspace hit or miss
	prefetchValue                      // a read of the whole value
	variesByCPU                        // its result can differ between nodes, so it must stay out of the log
	keyless                            // a write that changes no key
	seedInNum                          // Command.Draw puts a random seed into Num
	seedInSeq                          // or into Seq
	searchesElements                   // its work can far exceed its reply, and is charged by store.VisitCost per element: see searchlimit.go
	searchesBytes                      // the same for bytes of strings
)

// operation is one row of the operation table. Each file registers the rows of its handlers.
type operation struct {
	op    Op
	name  string // for error messages; the Redis name if there is one
	level uint32 // the level that introduced the operation; mandatory
	class opClass

	// needs returns the level of flags or arguments that were added after the operation. Optional.
	needs func(*Command) uint32

	flags       Flags // the valid flags
	least, most int   // number of arguments
	step        int   // the number of arguments is a multiple of step; 0 means 1

	block    bool // carries other commands, see inspectBlock
	frees    bool // accepted when the disk is nearly full, see Frees
	noScript bool // a read or write that scripts may not call

	// key makes dispatch look up the first argument and answer WRONGTYPE for another type.
	key keyType
	// strings returns the keys that must hold strings. The writes of level 1 use it instead of key:
	// they validate their arguments before the lookup removes an expired key, and the state hash
	// depends on that order.
	strings func(*Command) [][]byte

	// A write must have the next three columns. They decide which writes a full node refuses, so
	// changing them for a released operation needs a new level.
	edits  func(*Command) [][]byte // the keys whose values it changes in part; noKeys if it only replaces or removes values
	growth *growthRule             // what it adds to the data, see growth.go
	undo   *undoRule               // what a rollback must keep, see undocost.go

	traits   trait
	optional Flags     // with one of these flags, a refusal does not abort the script
	wait     *waitRule // nil unless the command can block

	// run appends the result to dst. it is nil if the key is missing, and with noKey.
	run func(ex *executor, c *Command, it *item, dst []byte) []byte
	// control replaces run for an operation that runs other commands or calls the node back.
	control func(m *Machine, c *Command, it *item, dst []byte) []byte
}

// unbounded is no bound but MaxArgs.
const unbounded = MaxArgs

// operations is indexed by opcode and constant after initialization. It is filled by init
// functions because handlers refer back to it.
var operations [256]operation

// register adds rows to the table. It panics if a row is incomplete or its opcode is taken.
func register(rows []operation) {
	for _, o := range rows {
		if err := o.validate(); err != nil {
			panic(fmt.Sprintf("statemachine: operation %d (%s): %v", uint8(o.op), o.name, err))
		}
		operations[o.op] = o
	}
}

func (o *operation) validate() error {
	switch {
	case o.op == 0 || o.op == dbPrefix || o.op == tagMarker || o.op.known():
		return errors.New("opcode is missing or taken")
	case o.level < 1 || o.level > level:
		return fmt.Errorf("level %d is not between 1 and %d", o.level, level)
	case o.name == "" || o.class == classNone:
		return errors.New("name or class is missing")
	case (o.run == nil) == (o.control == nil) && (o.class == classRead || o.class == classWrite || o.class == classPlain):
		return errors.New("needs exactly one of run and control")
	case o.most < o.least || o.least == 0 && (o.key != noKey || o.strings != nil):
		return errors.New("number of arguments is invalid")
	case o.class == classWrite:
		return o.validateWrite()
	case o.edits != nil || o.growth != nil || o.undo != nil:
		return errors.New("only writes have edits, growth and undo")
	}
	return nil
}

func (o *operation) validateWrite() error {
	if o.edits == nil || o.growth == nil || o.undo == nil {
		return errors.New("edits, growth or undo is missing")
	}
	edits := len(o.edits(&Command{Args: make([][]byte, o.least)})) > 0
	collectionKey := o.key != noKey && o.key != stringKey && o.key != anyKey
	switch {
	case edits != (o.undo.positions != nil):
		return errors.New("undo must count positions if and only if keys are edited")
	case collectionKey && !edits && o.level > MemoryLevel: // XSETID and most of XGROUP were released without
		return errors.New("a write to a collection must name it in edits")
	case (o.frees || o.has(neverRefused)) && o.growth != addsNothing:
		return errors.New("a write that frees space or is never refused must add nothing")
	}
	return nil
}

func (o *operation) has(t trait) bool { return o.traits&t != 0 }

// info returns the operation's row. Its class is classNone if the opcode is unknown.
func (o Op) info() *operation { return &operations[o] }

// ReadOnly reports whether the operation changes nothing and so stays out of the log.
func (o Op) ReadOnly() bool { return o.info().class == classRead }

// known reports whether this binary knows the operation.
func (o Op) known() bool { return o.info().class != classNone }

// String is the operation's name.
func (o Op) String() string {
	if name := o.info().name; name != "" {
		return name
	}
	return fmt.Sprintf("op-%d", uint8(o))
}

// fits tells whether the number of arguments is right.
func (c *Command) fits(i *operation) bool {
	n := len(c.Args)
	return n >= i.least && n <= i.most && (i.step == 0 || n%i.step == 0)
}

// dispatch runs a command that passed decodeKnown and appends its result to dst.
func (m *Machine) dispatch(c *Command, dst []byte) []byte {
	o, s := c.Op.info(), m.st
	if c.DB != 0 {
		defer s.use(s.use(c.DB))
	}
	if o.class != classRead {
		if need := m.since(c); need > s.level {
			return m.refuse(dst, "ERR '%v' needs level %d, the cluster is at level %d; upgrade all nodes", c.Op, need, s.level)
		}
	}
	searching := o.has(searchesElements|searchesBytes) && m.limitsSearches()
	if searching {
		if fault := m.goThrough(0); fault != "" {
			return appendError(dst, fault)
		}
	}
	if m.admission.checked && o.class == classWrite && !m.admit(c) {
		return appendError(dst, OutOfMemory)
	}
	if s.view != nil && o.class == classWrite {
		s.view.beforeEdit(s, o.edits(c))
	}
	if m.usage != nil {
		s.track(m.trackingFor(c.Op))
		defer s.track(tracking{})
	}
	if o.strings != nil && s.Mixed() {
		for _, key := range o.strings(c) {
			if it, live := s.Find(key); live && it.Kind() != collection.KindString {
				return appendError(dst, errWrongType)
			}
		}
	}
	m.reading = o.class == classRead && !o.has(noStats)
	var it *item
	switch {
	case o.key == noKey:
	case o.class != classRead:
		it = s.FindForWrite(c.Args[0])
	default:
		if found, live := m.findCounted(c.Args[0]); live {
			it = found
		}
	}
	if it != nil && o.key != anyKey && it.Kind() != collection.Kind(o.key-1) {
		return appendError(dst, errWrongType)
	}
	size, work := len(dst), s.Work
	switch {
	case m.admission.undo.deferring && it != nil:
		dst = m.deferRemoval(c, it, dst)
	case o.run != nil:
		dst = o.run(&m.executor, c, it, dst)
	default:
		dst = o.control(m, c, it, dst)
	}
	if searching {
		m.countSearch(o, s.Work-work)
	}
	m.worked(int64(len(dst)-size) + s.Work - work)
	return dst
}

func noKeys(*Command) [][]byte { return nil }

func allKeys(c *Command) [][]byte { return c.Args }

func twoKeys(c *Command) [][]byte { return c.Args[:2] }

func firstKey(c *Command) [][]byte { return c.Args[:1] }

// sourceKeys returns the keys after the destination.
func sourceKeys(c *Command) [][]byte { return c.Args[1:] }
