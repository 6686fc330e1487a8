package daemon

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftkv/raftkv/config"
)

func TestPoolShrinksUnderPressure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const b = budget(512 << 20)
		live := b.pressureHeap()
		p := heapPressure{budget: func() budget { return b }, live: func() int64 { return live }}
		expect := func(after time.Duration, shrunk bool) {
			t.Helper()
			time.Sleep(after)
			full, _ := b.clientLimits(0, false)
			if _, hard := b.clientLimits(0, p.high()); hard < full != shrunk || p.mayConnect(4000) == shrunk {
				t.Errorf("a hard limit of %d bytes, and may connect: %t; want them limited: %t", hard, p.mayConnect(4000), shrunk)
			}
			if !p.mayConnect(100) {
				t.Error("a moderate client is refused")
			}
		}
		expect(0, false)
		live++
		expect(pressureCheckEvery, true)
		live = 0
		expect(pressureLasts/2, true)
		expect(pressureLasts, false)
	})
}

// What was admitted just below the soft limit must not get a client closed.
func TestLargestReplyAndRequestFitBelowTheHardLimit(t *testing.T) {
	for b := budget(config.MinBudget); b <= 1<<40; b += b / 4 {
		reply := min(max(b.capacity()/8, min(b.capacity()/4, 20<<20), 8<<20), 256<<20) // the state machine's limit
		for _, pressure := range []bool{false, true} {
			soft, hard := b.clientLimits(b.capacity(), pressure)
			if soft <= 0 || hard-soft < reply || !pressure && hard-soft < max(reply+int64(b.command()), int64(b.conversionBytes())) {
				t.Errorf("budget %d, pressure %t: limits of %d and %d for replies of %d and requests of %d", b, pressure, soft, hard, reply, b.command())
			}
		}
	}
}
