package resp

import (
	"io"
	"runtime/metrics"
	"sync"
	"sync/atomic"
	"time"
)

// What INFO tells of the last second, and since when a member is silent, needs
// somebody who looks at the counters and at the members once a second.

// rates are what happened in the last second that is over.
type rates struct {
	Commands, Input, Output float64 // a second; bytes
}

type looks struct {
	once sync.Once
	now  atomic.Pointer[rates]

	mu    sync.Mutex
	heard map[string]time.Time // by id: when a member was last seen to answer
}

// look begins to look at the counters and the topology, once for a Server.
func (s *Server) look() {
	s.looks.once.Do(func() {
		s.all.Add(1)
		// Ends with Shutdown, which waits for it.
		go func() {
			defer s.all.Done()
			t := time.NewTicker(time.Second)
			defer t.Stop()
			topology := time.NewTicker(announceInterval)
			defer topology.Stop()
			was, at := s.Stats(), time.Now()
			for {
				select {
				case <-s.quit:
					return
				case <-topology.C:
					s.announce()
				case now := <-t.C:
					st := s.Stats()
					s.looks.now.Store(ratesOf(was, st, now.Sub(at)))
					s.silent("", now)
					s.sampleMemory()
					s.closeUninformed()
					s.hub.trimTracked()
					was, at = st, now
				}
			}
		}()
	})
}

func ratesOf(was, now Stats, d time.Duration) *rates {
	per := func(was, now uint64) float64 { return float64(now-was) / max(d, time.Millisecond).Seconds() }
	return &rates{Commands: per(was.Commands, now.Commands), Input: per(was.InputBytes, now.InputBytes), Output: per(was.OutputBytes, now.OutputBytes)}
}

// silent tells how long this leader has not heard of a member. It notes who answers now.
func (s *Server) silent(id string, now time.Time) time.Duration {
	st := s.backend.Status()
	l := &s.looks
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.heard == nil || st.Role != "leader" {
		l.heard = make(map[string]time.Time)
	}
	for _, m := range st.Members {
		if _, known := l.heard[m.ID]; m.Active || !known {
			l.heard[m.ID] = now
		}
	}
	if at, known := l.heard[id]; known {
		return now.Sub(at)
	}
	return 0
}

// sampleMemory returns the heap in use, and the largest value sampled so far.
func (s *Server) sampleMemory() (used, peak uint64) {
	sample := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(sample)
	used = sample[0].Value.Uint64()
	if s.cfg.Memory != nil {
		used = uint64(s.memory().Used) // what maxmemory is compared with
	}
	for {
		if peak = s.stats.peakMemory.Load(); used <= peak || s.stats.peakMemory.CompareAndSwap(peak, used) {
			return used, max(used, peak)
		}
	}
}

// metered counts the bytes that are read.
type metered struct {
	io.Reader
	stats *stats
}

func (m metered) Read(b []byte) (int, error) {
	n, err := m.Reader.Read(b)
	m.stats.reads.Add(1)
	m.stats.input.Add(uint64(n))
	return n, err
}

// lookupCounts are the keyspace hits and misses of read commands. Only the applier writes them.
type lookupCounts struct{ hits, misses atomic.Uint64 }

func (l *lookupCounts) count(found bool) {
	if found {
		l.hits.Add(1)
	} else {
		l.misses.Add(1)
	}
}
