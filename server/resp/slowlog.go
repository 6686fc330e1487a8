package resp

import (
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/server/resp/internal/command"
)

// slowlog keeps the requests that took long, from the moment that they were read
// to that of the reply: waiting for the disks of a majority included, which is
// what a user feels.
type slowlog struct {
	threshold atomic.Int64 // microseconds from which on a request is kept; 0: each one, below: none
	keep      atomic.Int64 // most entries

	mu    sync.Mutex
	next  int64
	list  []slow // newest last
	bytes int    // of list
}

type slow struct {
	id   int64
	at   time.Time
	took time.Duration
	args [][]byte
	peer string
	name string
}

// As in Redis.
const (
	slowArgs     = 32
	slowArgBytes = 128
	slowKeep     = 128
	maxSlow      = 10_000
)

// maxSlowBytes bounds the memory of the entries. It holds maxSlow short requests.
const maxSlowBytes = 3 << 20

// bytes returns about the memory of an entry.
func (e *slow) bytes() int {
	const entryBytes = 128
	n := entryBytes + len(e.peer)
	for _, a := range e.args {
		n += argumentBytes + cap(a)
	}
	return n
}

func (l *slowlog) trim() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.dropOldest()
}

// dropOldest enforces the limits. It needs mu.
func (l *slowlog) dropOldest() {
	for int64(len(l.list)) > l.keep.Load() || l.bytes > maxSlowBytes {
		l.bytes -= l.list[0].bytes()
		l.list[0] = slow{}
		l.list = l.list[1:]
	}
}

// begin notes a request, if there is a threshold.
func (l *slowlog) begin(c *conn, args [][]byte) *slow {
	e := &slow{at: time.Now(), peer: c.remote()}
	for i, a := range args {
		if i == slowArgs-1 && len(args) > slowArgs {
			e.args = append(e.args, []byte("... ("+strconv.Itoa(len(args)-i)+" more arguments)"))
			break
		}
		kept := append([]byte(nil), a[:min(len(a), slowArgBytes)]...)
		if more := len(a) - slowArgBytes; more > 0 {
			kept = append(kept, "... ("+strconv.Itoa(more)+" more bytes)"...)
		}
		e.args = append(e.args, kept)
	}
	c.shared.mu.Lock()
	e.name = c.shared.name
	c.shared.mu.Unlock()
	return e
}

// end keeps a request that is answered now, if it took long.
func (l *slowlog) end(e *slow) {
	threshold := l.threshold.Load()
	e.took = time.Since(e.at)
	if threshold < 0 || e.took < time.Duration(threshold)*time.Microsecond {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	e.id = l.next
	l.next++
	l.list = append(l.list, *e)
	l.bytes += e.bytes()
	l.dropOldest()
}

func init() { register(slowCommands) }

// slowCommands tell what took long.
func slowCommands(*Server) []row {
	return []row{
		{Spec: command.Spec{Name: "slowlog", Arity: -2, Group: "server", Since: "2.2.12", Cost: "O(n)",
			Summary: "Inspect this node's slow log; CONFIG SET slowlog-log-slower-than enables it"}, subs: []*row{
			{Spec: command.Spec{Name: "get", Arity: -2, Flags: command.Local | command.Admin | command.Loading,
				Since: "2.2.12", Cost: "O(n)", Syntax: "[count]",
				Summary: "Get the latest slow log entries; durations include replication and fsync"}, answer: slowGet},
			{Spec: command.Spec{Name: "len", Arity: 2, Flags: command.Local | command.Admin | command.Loading,
				Since: "2.2.12", Cost: "O(1)", Summary: "Count the slow log entries"},
				answer: func(s *Server, w *wire.Writer, _ [][]byte) {
					l := &s.slowlog
					l.mu.Lock()
					defer l.mu.Unlock()
					w.Int(int64(len(l.list)))
				}},
			{Spec: command.Spec{Name: "reset", Arity: 2, Flags: command.Local | command.Admin | command.Loading,
				Since: "2.2.12", Cost: "O(n)", Summary: "Empty the slow log"},
				answer: func(s *Server, w *wire.Writer, _ [][]byte) {
					l := &s.slowlog
					l.mu.Lock()
					defer l.mu.Unlock()
					l.list, l.bytes = nil, 0
					w.Status("OK")
				}},
		}},
	}
}

func slowGet(s *Server, w *wire.Writer, args [][]byte) {
	count := int64(10)
	if len(args) > 2 {
		n, ok := wire.ParseInt(args[2])
		if !ok || n < -1 || len(args) > 3 {
			w.Error("ERR count should be greater than or equal to -1")
			return
		}
		count = n
	}
	l := &s.slowlog
	l.mu.Lock()
	list := append([]slow(nil), l.list...)
	l.mu.Unlock()
	if count < 0 || count > int64(len(list)) {
		count = int64(len(list))
	}
	w.Array(int(count))
	for i := range int(count) {
		e := &list[len(list)-1-i]
		w.Array(6)
		w.Int(e.id)
		w.Int(e.at.Unix())
		w.Int(e.took.Microseconds())
		w.Array(len(e.args))
		for _, a := range e.args {
			w.Bulk(a)
		}
		w.BulkString(e.peer)
		w.BulkString(e.name)
	}
}
