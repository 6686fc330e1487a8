package resp

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
)

// commandStats are the counters of one command in INFO commandstats.
type commandStats struct {
	calls    atomic.Uint64
	nanos    atomic.Uint64                  // from request to reply, including replication but not blocking
	rejected atomic.Uint64                  // refused before running
	failed   atomic.Uint64                  // ran and returned an error
	latency  atomic.Pointer[latencyBuckets] // nil until a call is timed
}

func (s *commandStats) reset() {
	s.calls.Store(0)
	s.nanos.Store(0)
	s.rejected.Store(0)
	s.failed.Store(0)
	s.latency.Store(nil)
}

// errorStats counts error replies by prefix.
type errorStats struct {
	total    atomic.Uint64
	mu       sync.Mutex
	byPrefix map[string]uint64
}

// Scripts can make up prefixes. Those beyond these limits count as ERR.
const (
	maxErrorPrefixes    = 128
	maxErrorPrefixBytes = 32
)

// observe counts reply if it is an error. ran is the command that produced it, or nil if none ran.
func (e *errorStats) observe(ran *row, reply []byte) {
	if len(reply) == 0 || reply[0] != '-' {
		return
	}
	if ran != nil {
		ran.stats.failed.Add(1)
	}
	e.total.Add(1)
	word, _, _ := bytes.Cut(reply[1:], []byte(" "))
	prefix := "ERR"
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(word) > 0 && len(word) <= maxErrorPrefixBytes && !bytes.ContainsAny(word, ":#\r\n") &&
		(len(e.byPrefix) < maxErrorPrefixes || e.byPrefix[string(word)] > 0) {
		prefix = string(word)
	}
	if e.byPrefix == nil {
		e.byPrefix = make(map[string]uint64)
	}
	e.byPrefix[prefix]++
}

func (e *errorStats) reset() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.total.Store(0)
	clear(e.byPrefix)
}

func infoCommandStats(s *Server, _ *infoSource, add func(string, any)) {
	for _, name := range slices.Sorted(maps.Keys(s.table.byName)) {
		st := s.table.byName[name].stats
		calls, rejected, nanos := st.calls.Load(), st.rejected.Load(), st.nanos.Load()
		if calls+rejected > 0 {
			add("cmdstat_"+name, fmt.Sprintf("calls=%d,usec=%d,usec_per_call=%.2f,rejected_calls=%d,failed_calls=%d",
				calls, nanos/1000, float64(nanos)/1000/float64(max(calls, 1)), rejected, st.failed.Load()))
		}
	}
}

func infoErrorStats(s *Server, _ *infoSource, add func(string, any)) {
	e := &s.errors
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, prefix := range slices.Sorted(maps.Keys(e.byPrefix)) {
		add("errorstat_"+prefix, fmt.Sprintf("count=%d", e.byPrefix[prefix]))
	}
}
