package daemon

import (
	"runtime/metrics"
	"sync/atomic"
	"time"
)

// defragmenter runs the state machine's defragmentation while much of the heap is gaps that nothing reuses.
// The applier owns it. See docs/decisions/0034-defragmentation.md.
type defragmenter struct {
	gaps gapMeter

	running  bool
	resumeAt uint64        // number of collections after which a waiting round goes on; 0 if it does not wait
	stranded int64         // when the last round began
	pause    time.Duration // between rounds; it grows while they free little
	polledAt time.Time
	endedAt  time.Time
}

// defragTarget is the part of statemachine.Machine that a defragmenter drives.
type defragTarget interface {
	StartDefrag(extraBytes int64)
	StepDefrag() (running, waits bool)
	ResumeDefrag()
}

const (
	// A round gets a quarter of the applier's time in slices of up to defragSlice, and half in longer ones if memory is short.
	defragSlice, urgentDefragSlice = 2 * time.Millisecond, 20 * time.Millisecond
	maxDefragPause                 = time.Minute
)

// strandedBytes is the latest result of gapMeter.stranded, for any goroutine. A process has one heap.
var strandedBytes atomic.Int64

const gcGapsMetric = "/memory/classes/heap/unused:bytes"

// heapSample describes the heap, in bytes.
type heapSample struct {
	live    int64 // at the last collection
	objects int64 // including garbage
	gaps    int64 // free slots of spans that are in use
	cycles  uint64
}

func sampleHeap() heapSample {
	s := []metrics.Sample{{Name: gcLiveMetric}, {Name: gcObjectsMetric}, {Name: gcGapsMetric}, {Name: gcCyclesMetric}}
	metrics.Read(s)
	return heapSample{int64(s[0].Value.Uint64()), int64(s[1].Value.Uint64()), int64(s[2].Value.Uint64()), s[3].Value.Uint64()}
}

// gapMeter tells apart the gaps that every collection makes, and that new values fill before the next, from those that stay.
type gapMeter struct {
	cycles       uint64
	last, lasted int64 // gaps at the latest sample, and at the end of the previous cycle
}

// stranded returns the bytes of gaps that outlasted a whole cycle, or that are more than the next can fill.
func (g *gapMeter) stranded(h heapSample) int64 {
	if h.cycles != g.cycles {
		g.cycles, g.lasted = h.cycles, g.last
	}
	g.last = h.gaps
	if h.cycles == 0 {
		return 0
	}
	nextCollection := h.live + h.live*int64(gcPercent(uint64(h.live)))/100
	return max(min(g.lasted, h.gaps), min(h.objects+h.gaps-nextCollection, h.gaps), 0)
}

// poll starts or continues a round. limit is that of the heap, and now reads the clock.
func (d *defragmenter) poll(m defragTarget, h heapSample, limit int64, now func() time.Time) {
	stranded, began := d.gaps.stranded(h), now()
	strandedBytes.Store(stranded)
	slice := min(began.Sub(d.polledAt)/3, defragSlice)
	if h.live+stranded > limit/4*3 {
		slice = min(began.Sub(d.polledAt), urgentDefragSlice)
	}
	defer func() { d.polledAt = now() }()
	switch {
	case !d.running && (stranded < max(h.live/8, min(limit/16, 64<<20)) || began.Sub(d.endedAt) < d.pause):
		return
	case !d.running:
		extra := min(max((limit-h.live-stranded)/2, limit/64), stranded/2)
		if d.pause = min(2*d.pause+100*time.Millisecond, maxDefragPause); d.stranded == 0 || max(d.stranded-stranded, stranded-d.stranded) > extra/4 {
			d.pause = 0 // the last round freed memory, or there are new gaps
		}
		d.running, d.stranded = true, stranded
		m.StartDefrag(extra)
	case d.resumeAt != 0 && h.cycles >= d.resumeAt:
		d.resumeAt = 0
		m.ResumeDefrag()
	}
	for {
		running, waits := m.StepDefrag()
		if waits && d.resumeAt == 0 {
			d.resumeAt = h.cycles + 2 // the one that is running may have seen the old values
		}
		if !running {
			d.running, d.resumeAt, d.endedAt = false, 0, now()
		}
		if !running || waits || now().Sub(began) >= slice {
			return
		}
	}
}
