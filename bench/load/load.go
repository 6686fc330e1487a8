// Package load is the one load generator every system is measured with. Its clients send as fast as they get replies,
// unless Config.Rate or Config.Think sets their pace.
package load

import (
	"crypto/rand"
	"errors"
	mathrand "math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// Kind is an operation's kind.
type Kind byte

const (
	Set Kind = iota
	Get
	StaleGet
	Other // what Config.Writes says
)

// KeyLen is the size of every key, in bytes.
const KeyLen = 16

// Config is one run.
type Config struct {
	Proto    string   // "resp" or "etcd"
	Addrs    []string // client addresses, the leader first
	Clients  int
	Depth    int // requests in flight on a connection (RESP pipelining)
	MaxConns int // share this many connections (0: one a client); etcd only
	Keys     int
	FirstKey int // number of the first key; keeps loads with different value sizes apart
	ValueLen int
	ReadPct  int
	Stale    bool // reads are stale, spread over all addresses
	StaleCmd string
	// Writes are requests in place of SETs, each client's in turn; RESP only. The words KEY, VALUE and
	// NUMBER stand for those of a SET, and for the digits of its key.
	Writes [][]string
	Seq    bool // write each key once, in order, then stop
	Count  int  // if above 0, stop after this many operations instead of after Dur
	// Scatter makes Seq write the keys in scattered order, which costs an ordered index more.
	Scatter bool
	// Rate, if above 0, is the requests per second of all clients. They arrive at random times (a Poisson process), and
	// their latency counts from the arrival, so it includes the wait for earlier requests of the same client.
	Rate float64
	// Think is the longest pause of a client between a reply and its next request; each pause is random.
	Think time.Duration
	Warm  time.Duration
	Dur   time.Duration
	PIDs  []int
}

// Result is what one run measured.
type Result struct {
	Ops, Errs    int64
	Elapsed      time.Duration
	Rate         float64
	P50, P99     time.Duration
	P999, Max    time.Duration
	WriteP99     time.Duration // of the requests that are not reads
	ServerCPU    float64       // CPU seconds of all server processes per 1000 operations
	ClientCPU    float64
	WriteBytes   float64 // bytes the servers wrote per operation
	CtxSwitches  float64 // voluntary context switches of the servers per operation
	FirstError   string
	ErrorKinds   string // as "BUSY 3, OOM 1", including the warm-up; Errs counts every request of a failed pipeline
	ServerCPUSec float64
}

type conn interface {
	// batch runs n operations, in one round trip if the protocol pipelines.
	batch(n int, k []Kind, keys, vals [][]byte) error
	close()
}

func fmtKey(b []byte, n uint64) {
	b[0] = 'k'
	for i := len(b) - 1; i > 0; i-- {
		b[i] = byte('0' + n%10)
		n /= 10
	}
}

// key returns the number of the i-th key that Seq writes.
func (c *Config) key(i uint64) uint64 {
	if c.Scatter {
		const prime = 2654435761 // above any number of keys, so this is a permutation
		i = i * prime % uint64(c.Keys)
	}
	return uint64(c.FirstKey) + i
}

// arrival waits until a client's next request is due, and returns the time from which its latency counts.
func (c *Config) arrival(previous time.Time) time.Time {
	if c.Rate > 0 {
		at := previous.Add(time.Duration(mathrand.ExpFloat64() * float64(c.Clients*c.Depth) / c.Rate * float64(time.Second)))
		time.Sleep(time.Until(at))
		return at
	}
	if c.Think > 0 {
		time.Sleep(mathrand.N(c.Think))
	}
	return time.Now()
}

func histogram(lats ...[]uint32) *hdrhistogram.Histogram {
	h := hdrhistogram.New(1, 6e9, 3)
	for _, l := range lats {
		for _, v := range l {
			h.RecordValue(int64(max(v, 1)))
		}
	}
	return h
}

// Run drives one run.
func Run(c Config) (Result, error) {
	if c.Depth < 1 {
		c.Depth = 1
	}
	if c.Seq {
		c.Count = c.Keys
	}
	counted := c.Seq || c.Count > 0
	var failed errorKinds
	// Values are windows of a random pool, wide enough that a batch does not compress.
	const window = 1 << 20
	pool := make([]byte, c.ValueLen+window)
	rand.Read(pool)
	dial := func(i int, shared []*clientv3.Client) (conn, error) {
		addr, staleCmd := c.Addrs[0], ""
		if c.Stale {
			addr, staleCmd = c.Addrs[i%len(c.Addrs)], c.StaleCmd
		}
		if c.Proto == "etcd" {
			if shared != nil {
				return &etcdConn{c: shared[i%len(shared)]}, nil
			}
			cl, err := DialEtcd(addr)
			if err != nil {
				return nil, err
			}
			return &etcdConn{c: cl, own: true}, nil
		}
		cn, err := DialRESP(addr, staleCmd, 5*time.Second)
		if err != nil {
			return nil, err
		}
		cn.writes, cn.failed = c.Writes, &failed
		return cn, nil
	}
	var shared []*clientv3.Client
	if c.Proto == "etcd" && c.MaxConns > 0 && c.Clients > c.MaxConns {
		for i := 0; i < c.MaxConns; i++ {
			addr := c.Addrs[0]
			if c.Stale {
				addr = c.Addrs[i%len(c.Addrs)]
			}
			cl, err := DialEtcd(addr)
			if err != nil {
				return Result{}, err
			}
			defer cl.Close()
			shared = append(shared, cl)
		}
	}
	conns := make([]conn, c.Clients)
	for i := range conns {
		var err error
		if conns[i], err = dial(i, shared); err != nil {
			return Result{}, err
		}
	}
	defer func() {
		for _, cn := range conns {
			cn.close()
		}
	}()
	writeLats, readLats := make([][]uint32, c.Clients), make([][]uint32, c.Clients) // in units of 100 ns
	var errs, seq atomic.Int64
	var firstErr atomic.Value
	var wg sync.WaitGroup
	t0 := time.Now()
	from, to := t0.Add(c.Warm), t0.Add(c.Warm+c.Dur)
	if counted {
		from, to = t0, t0.Add(24*time.Hour)
	}
	for i := range conns {
		wg.Add(1)
		go func(i int) {
			defer wg.Done()
			cn := conns[i]
			x := uint64(i)*0x9E3779B97F4A7C15 + 0x1234567
			rnd := func() uint64 {
				x ^= x << 13
				x ^= x >> 7
				x ^= x << 17
				return x
			}
			keys, vals, kinds := make([][]byte, c.Depth), make([][]byte, c.Depth), make([]Kind, c.Depth)
			for j := range keys {
				keys[j] = make([]byte, KeyLen)
			}
			var writes, reads []uint32
			for t := t0; ; {
				n, b := c.Depth, int64(0)
				if counted {
					if b = seq.Add(int64(n)) - int64(n); b >= int64(c.Count) {
						break
					}
					n = min(n, c.Count-int(b))
				}
				if c.Seq {
					for j := 0; j < n; j++ {
						fmtKey(keys[j], c.key(uint64(b)+uint64(j)))
						kinds[j] = Set
					}
				} else {
					for j := 0; j < n; j++ {
						fmtKey(keys[j], uint64(c.FirstKey)+rnd()%uint64(c.Keys))
						kinds[j] = Set
						if len(c.Writes) > 0 {
							kinds[j] = Other
						}
						if c.ReadPct > 0 && int(rnd()%100) < c.ReadPct {
							kinds[j] = Get
							if c.Stale {
								kinds[j] = StaleGet
							}
						}
					}
				}
				for j := 0; j < n; j++ {
					o := int(rnd() % window)
					vals[j] = pool[o : o+c.ValueLen]
				}
				t = c.arrival(t)
				err := cn.batch(n, kinds, keys, vals)
				e := time.Now()
				if err != nil {
					errs.Add(int64(n))
					firstErr.CompareAndSwap(nil, err.Error())
					_, replied := errors.AsType[respError](err)
					if !replied {
						failed.add(err)
					}
					if e.After(to) {
						break
					}
					time.Sleep(5 * time.Millisecond)
					if !replied && c.Proto == "resp" {
						cn.close()
						if nc, err := dial(i, shared); err == nil {
							cn = nc
							conns[i] = nc
						}
					}
					continue
				}
				if e.After(to) {
					break
				}
				if e.After(from) {
					l := uint32(e.Sub(t) / 100)
					for _, kind := range kinds[:n] {
						if kind == Get || kind == StaleGet {
							reads = append(reads, l)
						} else {
							writes = append(writes, l)
						}
					}
				}
			}
			writeLats[i], readLats[i] = writes, reads
		}(i)
	}
	time.Sleep(time.Until(from))
	c0, w0, s0, st := CPUSeconds(c.PIDs), WrittenBytes(c.PIDs), selfCPU(), time.Now()
	var c1, s1 float64
	var w1 int64
	if !counted {
		time.Sleep(time.Until(to))
		c1, w1, s1 = CPUSeconds(c.PIDs), WrittenBytes(c.PIDs), selfCPU()
	}
	el := time.Since(st)
	done := make(chan struct{})
	go func() { wg.Wait(); close(done) }()
	if counted {
		<-done
		el = time.Since(st)
		c1, w1, s1 = CPUSeconds(c.PIDs), WrittenBytes(c.PIDs), selfCPU()
	} else {
		select {
		case <-done:
		case <-time.After(30 * time.Second):
			return Result{}, errors.New("clients did not stop within 30 s of the end")
		}
	}
	h := histogram(readLats...)
	writes := histogram(writeLats...)
	h.Merge(writes)
	q := func(p float64) time.Duration { return time.Duration(h.ValueAtQuantile(p)) * 100 }
	n := h.TotalCount()
	r := Result{Ops: n, Errs: errs.Load(), Elapsed: el, Rate: float64(n) / el.Seconds(), P50: q(50), P99: q(99), P999: q(99.9), Max: time.Duration(h.Max()) * 100}
	r.WriteP99 = time.Duration(writes.ValueAtQuantile(99)) * 100
	r.ErrorKinds = failed.String()
	if e, ok := firstErr.Load().(string); ok {
		r.FirstError = e
	}
	if n > 0 {
		r.ServerCPU = (c1 - c0) / float64(n) * 1000
		r.ClientCPU = (s1 - s0) / float64(n) * 1000
		r.WriteBytes = float64(w1-w0) / float64(n)
	}
	r.ServerCPUSec = c1 - c0
	return r, nil
}
