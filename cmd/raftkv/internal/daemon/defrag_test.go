package daemon

import (
	"testing"
	"time"
)

// scriptedDefrag is a state machine whose rounds park their values at once, and end when they are resumed.
type scriptedDefrag struct {
	started, resumed int
	extra            int64
}

func (s *scriptedDefrag) StartDefrag(extra int64) { s.started, s.extra = s.started+1, extra }
func (s *scriptedDefrag) ResumeDefrag()           { s.resumed++ }
func (s *scriptedDefrag) StepDefrag() (running, waits bool) {
	return s.resumed < s.started, s.resumed < s.started
}

func TestDefragmentationFollowsGapsThatStay(t *testing.T) {
	const mib, limit = 1 << 20, 900 << 20
	defer strandedBytes.Store(0)
	// run simulates a minute with ten collections a second. The gaps shrink from atStart to atEnd MiB in each cycle.
	run := func(atStart, atEnd int64) *scriptedDefrag {
		var d defragmenter
		m, now := new(scriptedDefrag), time.Now()
		for cycle := range uint64(600) {
			for step := range int64(5) {
				gaps, resumed := (atStart+(atEnd-atStart)*step/4)*mib, m.resumed
				now = now.Add(20 * time.Millisecond)
				d.poll(m, heapSample{live: 500 * mib, objects: (500+atStart)*mib - gaps, gaps: gaps, cycles: cycle + 1}, limit, func() time.Time { return now })
				if m.resumed > resumed && cycle < 2 {
					t.Errorf("a round was resumed after %d collections", cycle)
				}
			}
		}
		return m
	}
	if m := run(190, 10); m.started > 0 {
		t.Errorf("%d rounds while overwrites fill the gaps of each collection", m.started)
	}
	// Rounds that free nothing, as with the elements of large collections, become rare.
	if m := run(300, 300); m.started < 2 || m.started > 12 || m.extra > 50*mib {
		t.Errorf("%d rounds with %d MiB each, for gaps that stay", m.started, m.extra/mib)
	}
	if got := strandedBytes.Load(); got != 300*mib {
		t.Errorf("%d MiB count as stranded, want 300", got/mib)
	}
}
