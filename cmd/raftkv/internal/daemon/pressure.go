package daemon

import (
	"context"
	"runtime/metrics"
	"sync"
	"time"
)

// heapPressure detects that the live heap is close to the budget. Counters miss much of what clients cost, such as
// stacks and copies on the way to peers, so their pool shrinks then. Any goroutine may use it.
type heapPressure struct {
	budget func() budget
	live   func() int64 // liveMemory

	mu      sync.Mutex
	checked time.Time
	until   time.Time
}

const (
	pressureCheckEvery = time.Millisecond
	// pressureLasts keeps the clients that caused it from filling the whole pool again at once.
	pressureLasts = 5 * time.Second
	shedEvery     = 100 * time.Millisecond
)

// liveMemory returns the size of the stacks, and of the heap after the last collection with the gaps that nothing reuses.
// The closer that is to
// Go's memory limit, the more often the collector runs, so the value is recent when it matters.
func liveMemory() int64 {
	s := []metrics.Sample{{Name: gcLiveMetric}, {Name: "/memory/classes/heap/stacks:bytes"}, {Name: gcGapsMetric}}
	metrics.Read(s)
	return int64(s[0].Value.Uint64()+s[1].Value.Uint64()) + min(strandedBytes.Load(), int64(s[2].Value.Uint64())) // only writes renew strandedBytes
}

func (p *heapPressure) high() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	if now.Sub(p.checked) >= pressureCheckEvery {
		if p.checked = now; p.live() > p.budget().pressureHeap() {
			p.until = now.Add(pressureLasts)
		}
	}
	return now.Before(p.until)
}

// mayConnect reports whether there is memory for a connection in addition to the open ones.
func (p *heapPressure) mayConnect(open int) bool {
	return open < p.budget().pressureConnections() || !p.high()
}

// relievePressure frees what stalled clients took before the pressure began, until ctx ends.
func (d *daemon) relievePressure(ctx context.Context) {
	var warned time.Time
	for tick := time.Tick(shedEvery); ; {
		select {
		case <-tick:
		case <-ctx.Done():
			return
		}
		if !d.pressure.high() {
			continue
		}
		d.pool.Shed()
		b := d.lastBudget()
		if live := liveMemory(); live > b.sheddingHeap() {
			if n := d.clients.CloseNewest(b.pressureConnections()); n > 0 {
				d.log.Warn("memory is nearly exhausted; closed the newest client connections", "closed", n, "live_bytes", live, "budget", int64(b))
			}
		}
		if time.Since(warned) > time.Minute {
			warned = time.Now()
			d.log.Warn("memory pressure; client buffers and new connections are limited", "live_bytes", liveMemory(), "budget", int64(b))
		}
	}
}
