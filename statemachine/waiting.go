package statemachine

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/tidwall/btree"
	"github.com/zeebo/xxh3"

	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/statemachine/internal/codec"
	"github.com/raftkv/raftkv/statemachine/internal/collection"
)

// Who asks for an element that isn't there yet (BLPOP and its like) waits in the state:
//
//	OpWait ────────> runs its command; if that finds nothing, it waits, behind who came before
//	any write ─────> at the end of its entry the commands that wait for its keys run again, in order
//	OpUnwait ──────> who asked is gone, or its node
//	a new term ────> nobody waits any more: each node lets its clients wait anew
//
// So an element goes to one client, at the moment at which it came, whatever happens to
// nodes; and those who waited at a dead leader take nothing. Every node applies this, and the one that has
// the client answers it: see Machine.OnWaits.

const (
	// OpWait (id, command): result of the command, or OK: there is nothing, it waits. An id is
	// the node (see WaitID) and what that knows it by.
	OpWait Op = 186
	// OpUnwait (beginning of ids): how many waited.
	OpUnwait Op = 187
)

// Bounds of those who wait. They are constants of the format.
const (
	maxWaits     = 100_000
	maxWaitBytes = 64 << 20
	maxWaitID    = 64
	waitOverhead = 256
	queuedBytes  = 128 // per key
)

// wait is a command that waits.
type wait struct {
	id      string
	since   uint64 // index of its entry: the order of waiting
	command []byte
}

// dbKey is a key in a database.
type dbKey struct {
	db   DB
	name string
}

// queued is the position of a wait in the queue for a key.
type queued struct {
	key dbKey
	// line groups the waits that ask for the same thing: if the first gets nothing, so would the others.
	line  string
	since uint64
	wait  *wait
}

// waits are all of them. It is copied when a snapshot or a script needs it as it is.
type waits struct {
	all   btree.Map[string, *wait]
	queue *btree.BTreeG[queued] // by key, then line, then since
	bytes int
	total codec.Sum
}

func init() {
	register([]operation{
		{op: OpWait, name: "wait", level: collectionLevel, class: classPlain, least: 2, most: 2, frees: true, control: (*Machine).wait},
		{op: OpUnwait, name: "unwait", level: collectionLevel, class: classPlain, least: 1, most: 1, frees: true, control: (*Machine).unwait},
	})
}

func newWaits() *waits {
	return &waits{queue: btree.NewBTreeGOptions(func(a, b queued) bool {
		switch {
		case a.key.db != b.key.db:
			return a.key.db < b.key.db
		case a.key.name != b.key.name:
			return a.key.name < b.key.name
		case a.line != b.line:
			return a.line < b.line
		}
		return a.since < b.since
	}, btree.Options{NoLocks: true})}
}

func (w *waits) clone() *waits {
	if w == nil {
		return nil
	}
	c := *w
	c.all = *w.all.Copy()
	c.queue = w.queue.Copy()
	return &c
}

func (w *waits) len() int {
	if w == nil {
		return 0
	}
	return w.all.Len()
}

func (w *wait) cost() int { return len(w.id) + len(w.command) + waitOverhead }

func (w *wait) sum() codec.Sum {
	id, c := xxh3.HashString128(w.id), xxh3.Hash128(w.command)
	return codec.Element([8]uint64{codec.TagWait, id.Hi, id.Lo, w.since, c.Hi, c.Lo})
}

func (w *waits) add(x *wait) {
	w.all.Set(x.id, x)
	w.bytes += x.cost()
	w.total.Add(x.sum())
	for _, q := range x.positions() {
		w.queue.Set(q)
	}
}

func (w *waits) remove(x *wait) {
	w.all.Delete(x.id)
	w.bytes -= x.cost()
	w.total.Sub(x.sum())
	for _, q := range x.positions() {
		w.queue.Delete(q)
	}
}

func (w *waits) has(id string) bool {
	if w == nil {
		return false
	}
	_, ok := w.all.Get(id)
	return ok
}

func (w *waits) recompute() codec.Sum {
	var s codec.Sum
	w.all.Scan(func(_ string, x *wait) bool {
		s.Add(x.sum())
		return true
	})
	return s
}

// append appends them to a snapshot, ascending by id.
func (w *waits) append(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(w.len()))
	if w != nil {
		w.all.Scan(func(_ string, x *wait) bool {
			dst = binary.AppendUvarint(codec.AppendPart(dst, x.id), x.since)
			dst = codec.AppendPart(dst, x.command)
			return true
		})
	}
	return dst
}

// waits reads what append wrote.
func (r *source) waits(s *state) {
	last := ""
	for i := range r.Bounded(maxWaits, "number of waits") {
		x := &wait{id: string(r.Bytes(int(r.Bounded(maxWaitID, "length of an id")))), since: r.Uvarint()}
		x.command = r.Bytes(int(r.Bounded(maxWaitBytes, "length of a command")))
		if r.Err != nil {
			return
		}
		if i > 0 && x.id <= last || x.since == 0 || x.since > uint64(s.Applied.Index) || len(x.positions()) == 0 {
			r.Fail(codec.Malformed("wait %q of entry %d", x.id, x.since))
			return
		}
		if last = x.id; s.waits == nil {
			s.waits = newWaits()
		}
		s.waits.add(x)
	}
}

// positions returns one position for each key that the command waits for.
func (w *wait) positions() (list []queued) {
	var c Command
	if c.Decode(w.command) != nil {
		return nil
	}
	keys := c.awaited()
	seen := make(map[string]bool)
	for i, name := range keys {
		if seen[string(name)] {
			continue
		}
		q := queued{dbKey{c.DB, string(name)}, c.Op.String(), w.since, w}
		if line := c.Op.info().wait.line; line != nil {
			q.line += " " + string(line(&c, i))
		}
		seen[q.key.name] = true
		list = append(list, q)
	}
	return list
}

// WaitID is how the ids of a node begin: OpUnwait of it ends all of them.
func WaitID(node raft.NodeID) []byte { return binary.BigEndian.AppendUint64(nil, uint64(node)) }

// OnWaits lets a node follow its clients. ended is called when the result of a command is there, at once or later, by the id, or with nil
// if it waits no more without one: by OpUnwait, also where nobody waited, or a new term. jumped is called when a
// snapshot replaced the state, with its last entry: of those who began to wait up to there, and for whom waits says false, the
// result isn't known. Both are called while an entry is applied, and must not keep their arguments.
func (m *Machine) OnWaits(ended func(id, result []byte), jumped func(to raft.Index, waits func(id string) bool)) {
	m.waitEnded, m.waitsJumped = ended, jumped
}

func (m *Machine) tellWait(w *wait, result []byte) {
	if m.waitEnded != nil {
		m.waitEnded(codec.BytesOf(w.id), result)
	}
}

// wait is OpWait.
func (m *Machine) wait(c *Command, _ *item, dst []byte) []byte {
	if len(c.Args[0]) > maxWaitID {
		return appendErrorf(dst, "ERR id of a wait has %d bytes, at most %d", len(c.Args[0]), maxWaitID)
	}
	var inner Command
	if i, err := decodeKnown(c.Args[1], &inner); err != nil {
		return appendError(dst, err.Error())
	} else if i.block || inner.awaited() == nil {
		return appendErrorf(dst, "ERR '%v' doesn't wait", inner.Op)
	}
	from := len(dst)
	if dst = m.dispatch(&inner, dst); !isNil(dst[from:]) {
		if m.waitEnded != nil { // the answer may be lost on its way
			m.waitEnded(c.Args[0], slices.Clone(dst[from:]))
		}
		return dst
	}
	s := m.st
	if bind := inner.Op.info().wait.bind; bind != nil {
		bind(s, &inner)
	}
	w := &wait{string(c.Args[0]), uint64(s.Applied.Index), AppendCommand(nil, inner)}
	if s.waits == nil {
		s.waits = newWaits()
	}
	old, twice := s.waits.all.Get(w.id)
	if (!twice || w.cost() > old.cost()) && !s.admitsWait(w, len(inner.awaited())) {
		m.outOfMemory++
		return appendError(dst[:from], OutOfMemory)
	}
	if twice {
		s.waits.remove(old)
	}
	if s.waits.len() >= maxWaits || s.waits.bytes+w.cost() > maxWaitBytes {
		return appendErrorf(dst[:from], "ERR %d clients wait already", s.waits.len())
	}
	s.waits.add(w)
	return appendOK(dst[:from])
}

// admitsWait reports whether there is memory for a wait on so many keys. Consumers must be able to block
// on a full node, so waits have a share of their own above the hard limit.
func (s *state) admitsWait(w *wait, keys int) bool {
	if s.level < growthLevel || s.memory.Capacity == 0 {
		return true
	}
	more := int64(w.cost()) + int64(s.waits.queue.Len()+keys)*queuedBytes // used does not count the queue
	return int64(s.waits.bytes)+more <= s.memory.Capacity/8 || s.used()+more <= s.memory.hardLimit()
}

func isNil(result []byte) bool { return len(result) > 0 && ResultKind(result[0]) == ResultNil }

// unwait is OpUnwait.
func (m *Machine) unwait(c *Command, _ *item, dst []byte) []byte {
	n := m.dropWaits(string(c.Args[0]))
	if n == 0 && m.waitEnded != nil {
		m.waitEnded(c.Args[0], nil) // its node may not know that it never waited
	}
	return appendInt(dst, int64(n))
}

// dropWaits ends the waits whose ids begin so.
func (m *Machine) dropWaits(prefix string) int {
	s := m.st
	var gone []*wait
	if s.waits != nil {
		s.waits.all.Ascend(prefix, func(id string, w *wait) bool {
			if len(id) < len(prefix) || id[:len(prefix)] != prefix {
				return false
			}
			gone = append(gone, w)
			return true
		})
	}
	for _, w := range gone {
		s.waits.remove(w)
		m.tellWait(w, nil)
	}
	return len(gone)
}

// flushed notes all keys of the database that somebody waits for.
func (s *state) flushed() {
	if s.waits.len() > 0 {
		s.waits.queue.Scan(func(p queued) bool {
			if p.key.db == s.selected() {
				s.markReady(p.key)
			}
			return true
		})
	}
}

// touched notes a key that changed, if somebody waits for it.
func (s *state) touched(it *item) {
	if s.waits.len() == 0 {
		return
	}
	key := dbKey{s.selected(), it.Key()}
	if _, ok := s.waits.first(key, ""); ok {
		s.markReady(key)
	}
}

func (s *state) markReady(key dbKey) {
	if n := len(s.ready); n == 0 || s.ready[n-1] != key {
		s.ready = append(s.ready, key)
	}
}

// serve runs the commands that wait for the keys of this entry. What they do may serve others.
func (m *Machine) serve() {
	m.admission = admission{serving: true}
	s := m.st
	var last []byte
	for len(s.ready) > 0 {
		key := s.ready[0]
		s.ready = s.ready[1:]
		s.use(key.db)
		m.serveKey(key, &last)
	}
	s.use(0)
	s.ready, m.admission.serving = nil, false
}

// serveKey serves the waits for a key, oldest first. It makes one failing attempt per line, however long that is.
// last is the result of the wait that was served before.
func (m *Machine) serveKey(key dbKey, last *[]byte) {
	s := m.st
	var heads []queued // of the lines, the oldest last
	for q, ok := s.waits.first(key, ""); ok; q, ok = s.waits.first(key, q.line+"\x00") {
		heads = append(heads, q)
	}
	newestFirst := func(a, b queued) int { return cmp.Compare(b.since, a.since) }
	slices.SortFunc(heads, newestFirst)
	for len(heads) > 0 {
		q := heads[len(heads)-1]
		heads = heads[:len(heads)-1]
		it, live := s.Find(codec.BytesOf(key.name))
		result := m.attempt(q.wait, key.name, it, live)
		if result == nil || isNil(result) {
			continue
		}
		s.waits.remove(q.wait)
		if !bytes.Equal(result, *last) { // a node keeps each result until its client reads it, and many are the same
			*last = result
		}
		m.tellWait(q.wait, *last)
		if next, ok := s.waits.first(key, q.line); ok && next.line == q.line {
			at, _ := slices.BinarySearchFunc(heads, next, newestFirst)
			heads = slices.Insert(heads, at, next)
		}
	}
}

// attempt runs a command that waits, for one key alone.
func (m *Machine) attempt(w *wait, key string, it *item, live bool) (result []byte) {
	var c Command
	if c.Decode(w.command) != nil {
		return nil
	}
	switch rule := c.Op.info().wait; {
	case live && it.Kind() == rule.kind:
		c.Args = rule.narrow(&c, []byte(key))
		m.steps = 0
		return m.dispatch(&c, nil)
	case rule.keyGone != nil:
		return rule.keyGone(m.st, &c, key, live)
	}
	return nil
}

// first returns the oldest wait of a line, or of the key's next line if that one is empty.
func (w *waits) first(key dbKey, line string) (found queued, ok bool) {
	w.queue.Ascend(queued{key: key, line: line}, func(q queued) bool {
		found, ok = q, q.key == key
		return false
	})
	return found, ok
}

// waitRule is the wait column of a command that can block. Such a command answers nil while there is nothing for it.
type waitRule struct {
	kind   collection.Kind // a key of another type serves nobody
	keys   func(*Command) [][]byte
	narrow func(c *Command, key []byte) [][]byte // the arguments for one of the keys alone

	// Optional.
	line func(c *Command, key int) []byte // distinguishes waits that ask for different things, see queued.line
	bind func(*state, *Command)           // fixes arguments that depend on when the wait begins

	// keyGone returns the error that ends the wait when its key is deleted, or replaced by another type.
	keyGone func(s *state, c *Command, key string, replaced bool) []byte
}

// awaited returns the keys that a command can block on, or nil.
func (c *Command) awaited() [][]byte {
	if rule := c.Op.info().wait; rule != nil {
		return rule.keys(c)
	}
	return nil
}
