// Package memory accounts for the buffers of all clients of a node in one pool.
//
// Each Redis connection and each HTTP request charges an Account. At the soft limit the pool is full: the servers
// refuse large reads and slow down large requests. Above the hard limit it closes clients. The package allocates
// nothing for them and knows no protocol. See docs/decisions/0022-client-memory.md.
package memory

import (
	"math"
	"sync"
	"sync/atomic"
	"time"
)

// Kind is a use of memory.
type Kind int

const (
	Input    Kind = iota // incomplete requests and queued transactions
	Replies              // unsent replies, and their conversion to JSON
	Messages             // unsent messages; see Pool.Share

	// The kinds below have limits of their own, and a client that holds them has not stalled.

	Requests // submitted to the node and not answered yet
	Bodies   // of HTTP requests
	Spare    // empty buffers that a connection keeps for its next pipeline
	Tracked  // keys for client-side caching; see Pool.TrackedLimit
	Kept     // subscriptions, watched keys and the like; see Account.Keep
	kinds
)

const (
	// Unit is the granularity of the accounting, in bytes. A client that holds less of a kind is not charged
	// for it, so small requests touch no shared counter. Messages, Tracked and Kept are exact.
	Unit = 32 << 10
	// Stalled is how long a client may make no progress while it holds memory that others need.
	Stalled = 5 * time.Second
	// smallKept is how many bytes any client may keep.
	smallKept = 2 << 10
	// rescanAfter spaces out futile searches for stalled clients: every refused read asks for one.
	rescanAfter = 100 * time.Millisecond
)

// Pool is the memory of all clients. The zero Pool has no limits. Any goroutine may use it.
type Pool struct {
	// Limits returns the current limits in bytes. It must not block.
	Limits func() (soft, hard int64)

	used     [kinds]atomic.Int64
	accounts sync.Map // of the *Account that were ever charged, until they are closed

	mu       sync.Mutex              // serializes evictions and reservations
	nextScan [Requests]time.Duration // for stalled clients, by the first kind searched
}

func (p *Pool) limits() (soft, hard int64) {
	if p.Limits == nil {
		return math.MaxInt64, math.MaxInt64
	}
	return p.Limits()
}

// Used returns the sum of these kinds over all accounts.
func (p *Pool) Used(of ...Kind) (bytes int64) {
	for _, k := range of {
		bytes += p.used[k].Load()
	}
	return bytes
}

// Share charges or, if bytes is negative, releases messages. A message with many receivers counts once here, and
// fully in the account of each. Share reports whether the total grew by a Unit: the caller should then Shed.
func (p *Pool) Share(bytes int) (grew bool) {
	now := p.used[Messages].Add(int64(bytes))
	return now/Unit > (now-int64(bytes))/Unit
}

// Free returns the bytes left below the soft limit. If there are none, it first closes stalled clients.
// Requests count for at most a quarter of the limit, so that writers alone never cause reads to be refused.
func (p *Pool) Free() int64 {
	soft, _ := p.limits()
	free := func() int64 {
		return soft - p.Used(Replies, Messages) - p.lasting(soft) - min(p.Used(Input, Requests, Bodies, Spare), soft/4)
	}
	p.Evict(Stalled, func() bool { return free() <= 0 }, Input, Replies, Messages)
	return free()
}

// lasting returns what tracked keys and kept state count against the limits. They exceed half of the soft limit
// only after it has fallen, and must not cause reads to be refused then.
func (p *Pool) lasting(soft int64) int64 { return min(p.Used(Tracked, Kept), soft/2) }

// TrackedLimit returns how many bytes tracked keys may take: what kept state leaves of half of the soft limit, and
// at least an eighth. The server enforces it by invalidating keys.
func (p *Pool) TrackedLimit() int64 {
	soft, _ := p.limits()
	return max(soft/2-p.Used(Kept), soft/8)
}

// Shed closes clients until the pool is within its hard limit.
func (p *Pool) Shed() {
	soft, hard := p.limits()
	p.Evict(0, func() bool { return p.Used(Input, Replies, Messages)+p.lasting(soft) > hard }, Input, Replies, Messages)
	if p.Used(Kept) > hard {
		p.closeLargestKeeper()
	}
}

// closeLargestKeeper closes one client for its kept state. Some of that is shared, and freed only once the client has ended.
func (p *Pool) closeLargestKeeper() {
	p.mu.Lock()
	defer p.mu.Unlock()
	var victim *Account
	most := smallKept
	for key := range p.accounts.Range {
		if a := key.(*Account); a.evict != nil && a.Held(Kept) > most {
			victim, most = a, a.Held(Kept)
		}
	}
	if victim != nil && victim.Close() {
		victim.evict(Kept)
	}
}

// Evict closes clients whose memory of these kinds has not moved for idle, while short reports true. It starts with the
// largest product of bytes and time without progress: by size alone, a client that is reading one large reply would
// go before many that read nothing. The caller must hold no lock that closing a client takes.
func (p *Pool) Evict(idle time.Duration, short func() bool, of ...Kind) {
	if !short() {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for short() && (idle == 0 || clock() >= p.nextScan[of[0]]) {
		victim, kind := p.worst(idle, of)
		if victim == nil {
			p.nextScan[of[0]] = clock() + rescanAfter
			return
		}
		if victim.Close() {
			victim.evict(kind)
		}
	}
}

func (p *Pool) worst(idle time.Duration, of []Kind) (found *Account, kind Kind) {
	now, most := clock(), 0.0
	for key := range p.accounts.Range {
		a := key.(*Account)
		for _, k := range of {
			waited := max(now-time.Duration(a.moved[k].Load()), 0)
			if cost := float64(a.held[k].Load()) * float64(waited+time.Millisecond); cost > most && waited >= idle {
				found, kind, most = a, k, cost
			}
		}
	}
	return found, kind
}

// clock returns the monotonic time. It starts far from zero, because the clock of testing/synctest is earlier than start.
func clock() time.Duration { return time.Since(start) + math.MaxInt64/2 }

var start = time.Now()

// Account is one client's part of a Pool. Any goroutine may use it.
type Account struct {
	pool  *Pool
	evict func(Kind)
	held  [kinds]atomic.Int64
	moved [Requests]atomic.Int64 // the clock at the last progress, or when held rose from zero

	mu             sync.Mutex
	listed, closed bool
}

// Open returns an empty account. If the pool evicts it, it calls evict with the kind that was the reason.
// That function must end the client and release its messages, and must not call Free, Shed or Evict.
// It may be nil for an account that holds only Kept state which clients share.
func (p *Pool) Open(evict func(Kind)) *Account { return &Account{pool: p, evict: evict} }

// Held returns the bytes that are charged.
func (a *Account) Held(k Kind) int { return int(a.held[k].Load()) }

// Set records how many bytes the client holds, and returns the change of its charge. It closes nobody.
func (a *Account) Set(k Kind, bytes int) (change int) {
	if k != Messages && k < Tracked {
		bytes -= bytes % Unit
	}
	if bytes == a.Held(k) {
		return 0
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.closed {
		return 0
	}
	if !a.listed {
		a.listed = true
		a.pool.accounts.Store(a, nil)
	}
	if k < Requests && a.Held(k) == 0 {
		a.moved[k].Store(int64(clock()))
	}
	return a.swap(k, bytes)
}

// swap needs mu.
func (a *Account) swap(k Kind, bytes int) (change int) {
	change = bytes - int(a.held[k].Swap(int64(bytes)))
	if k != Messages && change != 0 {
		a.pool.used[k].Add(int64(change))
	}
	return change
}

// Keep is Set for Kept. It refuses growth beyond a small amount if all clients together would keep more than half of the soft limit.
func (a *Account) Keep(bytes int) bool {
	if more := bytes - a.Held(Kept); more > 0 && bytes > smallKept {
		if soft, _ := a.pool.limits(); a.pool.Used(Kept)+int64(more) > soft/2 {
			return false
		}
	}
	a.Set(Kept, bytes)
	return true
}

// Reserve is Set for replies that can be refused. It fails if other clients fill the pool, if the charge would
// leave no memory for a large request below the hard limit, or if fits rejects the replies of the others.
// The clock of the replies stands until the next Progress.
func (a *Account) Reserve(bytes int, fits func(others int64) bool) bool {
	p := a.pool
	free, own := p.Free(), int64(a.Held(Replies))
	soft, hard := p.limits()
	tooLarge := func() bool { return p.Used(Input, Replies, Messages)+p.lasting(soft)-own+int64(bytes) > hard-soft/2 }
	if int64(bytes) <= hard-soft/2 {
		p.Evict(Stalled, tooLarge, Input, Replies, Messages)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if free <= -own || tooLarge() || !fits(p.Used(Replies)-own) {
		return false
	}
	a.Set(Replies, bytes)
	a.Excuse(Replies)
	return true
}

// Progress records that the client has sent (Input) or read (Replies, Messages) some bytes.
func (a *Account) Progress(of ...Kind) {
	for _, k := range of {
		if a.Held(k) > 0 {
			a.moved[k].Store(int64(clock()))
		}
	}
}

// Excuse stops the clock of a kind until the next Progress: the client waits for the server.
func (a *Account) Excuse(k Kind) {
	if a.Held(k) > 0 {
		a.moved[k].Store(math.MaxInt64)
	}
}

// Close releases the charges and ignores later ones. It reports whether the account was open.
func (a *Account) Close() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.closed {
		return false
	}
	a.closed = true
	if a.listed {
		a.pool.accounts.Delete(a)
		for k := range kinds {
			a.swap(k, 0)
		}
	}
	return true
}
