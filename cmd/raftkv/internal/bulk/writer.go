package bulk

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/raftkv/raftkv/client"
	"github.com/raftkv/raftkv/resp"
)

// A transaction is sent once it reaches one of these bounds. They keep it short
// enough not to delay other clients, and its results small enough for the session.
const (
	batchBytes    = 256 << 10
	batchCommands = 1000
	commandArgs   = 8192
)

// Writer batches commands into transactions. One is in flight while the next is
// built, and none is sent after one has failed. Errors are sticky.
//
// The caller may use the Cluster only between Flush and the next write.
type Writer struct {
	// Missing makes Put leave existing keys alone. The Writer then also stops before
	// the cluster reaches maxmemory, and when it begins to evict.
	Missing bool
	// InPlace makes Put delete a large collection and build the new one under its own name. That
	// needs no memory for a second copy, but clients can see the unfinished value.
	InPlace bool
	// Bounded makes Put fail with ErrFull before the cluster reaches maxmemory. It may delete the key's old value first.
	Bounded bool
	// Trailer, if set, returns a command for database 0 that ends each transaction.
	Trailer func() []string
	// Kept counts the keys that Missing left alone. It is valid after Flush.
	Kept int64

	cluster *Cluster
	limits  Limits
	session string
	seq     int64
	guard   memoryGuard
	budget  budget
	staging Key  // holds an unfinished value, if it has a name
	keeping bool // the value whose parts are being put is not written
	staged  bool // the result of the last step that suspends
	expired bool // a step that renames found no staging key

	batch   batch
	pairs   resp.Writer // arguments of an MSET that is not in the batch yet
	nPairs  int
	sent    *batch     // in flight; nil if there is none
	pending chan error // its outcome
	err     error
}

// batch is one transaction.
type batch struct {
	Pipeline
	steps     []step
	db        int
	footprint int64        // of its records, if the Writer is guarded
	results   []resp.Value // one per step, once it is applied; nil if they are lost
}

// step says how to interpret one result of a transaction.
type step struct {
	name, key string
	role      role
	done      func(resp.Value) // may be nil
}

type role uint8

const (
	required    role = iota // an error stops the Writer
	optional                // an error is ignored
	conditional             // nil or 0 means that the key exists
	suspends                // 1 means that a staging key exists at the end of the transaction
	resumes                 // 0 means that it is gone at the start of the next
	renames                 // "no such key" means that the staged value has expired
)

var errStagingLost = errors.New("the unfinished value was evicted, or deleted by another load of the same key; check maxmemory")

// NewWriter opens a session.
func NewWriter(c *Cluster) (*Writer, error) {
	limits, err := c.limits()
	if err != nil {
		return nil, err
	}
	id, err := c.Do("SESSION", "OPEN")
	if err != nil {
		return nil, fmt.Errorf("open a session: %w", err)
	}
	return &Writer{cluster: c, limits: limits, session: id.Text()}, nil
}

// Session returns the session's id. Once that is closed, nothing that w sent can still be applied.
func (w *Writer) Session() string { return w.session }

// Limits returns the cluster's size limits.
func (w *Writer) Limits() Limits { return w.limits }

// Close drops unsent commands, closes the session and deletes an unfinished value.
// The error says that such a value remains.
func (w *Writer) Close() error {
	if w.wait(); w.staging.Name != "" {
		return w.removeStaged()
	}
	if w.cluster.conn != nil {
		w.cluster.conn.Do("SESSION", "CLOSE", w.session) // otherwise it expires
	}
	return nil
}

// Command adds a command to the current transaction, and never sends it.
func (w *Writer) Command(db int, args ...[]byte) {
	w.use(db)
	w.add(required, args...)
}

// Try is Command for a command that may fail. A later call of a Writer method, at the latest Flush,
// calls done with its result, or with an error reply if that was lost in a failover. done must not use the Writer.
func (w *Writer) Try(db int, done func(resp.Value), args ...[]byte) {
	w.use(db)
	w.add(optional, args...)
	w.batch.steps[len(w.batch.steps)-1].done = done
}

// Reserve sends the current transaction unless so many more bytes fit into it.
func (w *Writer) Reserve(bytes int) error {
	used := len(w.batch.buf) + w.pairs.Len()
	if used > 0 && used+bytes > batchBytes || w.batch.count >= batchCommands {
		w.send()
	}
	return w.err
}

// Flush sends the current transaction and waits until everything is applied.
func (w *Writer) Flush() error {
	w.send()
	w.wait()
	return w.err
}

func (w *Writer) use(db int) {
	if w.batch.db != db {
		w.addText(required, "SELECT", strconv.Itoa(db))
		w.batch.db = db
	}
}

func (w *Writer) add(r role, args ...[]byte) { addCommand(w, r, args) }

func (w *Writer) addText(r role, args ...string) { addCommand(w, r, args) }

func addCommand[T string | []byte](w *Writer, r role, args []T) {
	w.endPairs()
	s := step{name: string(args[0]), role: r}
	if len(args) > 1 {
		s.key = string(args[1])
	}
	w.batch.begin(s)
	w.batch.buf = resp.AppendRequest(w.batch.buf, args...)
}

// begin accounts for a command whose bytes the caller appends.
func (b *batch) begin(s step) {
	if b.count == 0 {
		b.Add("MULTI")
	}
	b.count++
	b.steps = append(b.steps, s)
}

// addPair sets a string. Consecutive ones share an MSET, which costs a node less than a SET each.
func (w *Writer) addPair(key, value []byte) {
	w.pairs.Bulk(key)
	w.pairs.Bulk(value)
	if w.nPairs++; 2*w.nPairs >= commandArgs {
		w.endPairs()
	}
}

func (w *Writer) endPairs() {
	if w.nPairs == 0 {
		return
	}
	w.batch.begin(step{name: "MSET", key: "..."})
	w.batch.buf = append(fmt.Appendf(w.batch.buf, "*%d\r\n$4\r\nMSET\r\n", 1+2*w.nPairs), w.pairs.Bytes()...)
	w.pairs.Reset(2 * batchBytes)
	w.nPairs = 0
}

func (w *Writer) wait() {
	b := w.sent
	if b == nil {
		return
	}
	if w.err, w.sent = <-w.pending, nil; w.err != nil {
		return
	}
	for i, s := range b.steps {
		switch {
		case s.done == nil:
		case b.results == nil:
			s.done(resp.Value{Kind: resp.KindError})
		default:
			s.done(b.results[i])
		}
	}
}

func (w *Writer) send() {
	w.endPairs()
	w.use(0) // the connection is in database 0 between transactions
	if w.Trailer != nil {
		w.addText(required, w.Trailer()...)
	}
	b := w.batch
	w.batch = batch{}
	if w.wait(); w.err != nil || b.count == 0 {
		return
	}
	w.seq++
	b.Add("EXEC", "ONCE", w.session, strconv.FormatInt(w.seq, 10))
	done := make(chan error, 1)
	w.sent, w.pending = &b, done
	go func() { done <- w.exec(&b) }() // owns b, the cluster, guard, Kept, staged and expired until wait returns
}

func (w *Writer) exec(b *batch) error {
	if w.Missing {
		if err := w.guard.admit(w.cluster, b.footprint); err != nil {
			return err
		}
	}
	replies, err := w.cluster.Run(0, &b.Pipeline)
	if errors.Is(err, client.ErrNoLeader) {
		return fmt.Errorf("last transaction: %w: %v", client.ErrUnknown, err)
	} else if err != nil {
		return err
	}
	for i, s := range b.steps {
		if err := FirstError(replies[0], replies[1+i]); err != nil {
			return s.failed(err)
		}
	}
	results := replies[len(replies)-1]
	if e, ok := FirstError(results).(*client.ReplyError); ok && e.Code() == "SEQOLD" {
		return nil // an earlier attempt applied it
	} else if ok {
		return e
	}
	if len(results.Array) != len(b.steps) {
		return fmt.Errorf("a transaction of %d commands has %d results", len(b.steps), len(results.Array))
	}
	b.results = results.Array
	for i, v := range results.Array {
		switch s := b.steps[i]; {
		case s.role == optional:
		case s.role == conditional && (v.Kind == resp.KindNull || v.Text() == "0"):
			w.Kept++
		case s.role == conditional && v.Text() == "ERR no such key": // the staged value has expired
		case s.role == renames && v.Text() == "ERR no such key":
			w.expired = true
		case v.Kind == resp.KindError:
			return s.failed(FirstError(v))
		case s.role == suspends:
			w.staged = v.Text() == "1" // a hash whose fields have all expired does not exist
		case s.role == resumes && w.staged && v.Text() == "0":
			return s.failed(errStagingLost)
		}
	}
	return nil
}

func (s step) failed(err error) error { return fmt.Errorf("%s %.80q: %w", s.name, s.key, err) }
