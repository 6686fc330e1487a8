//go:build linux

package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/raftkv/raftkv/selftest"
)

const (
	// electionStall can explain an election: it is half of the shortest default election timeout.
	electionStall = 250 * time.Millisecond
	// requestStall can explain a failed request of a workload, whose clients allow 1 s for a dial and 4 s for a reply.
	requestStall = time.Second
	stallPoll    = 50 * time.Millisecond
	// stalledRuns is how often unlessStalled runs a scenario on a machine that keeps stalling.
	stalledRuns = 5
)

// unlessStalled runs a scenario whose result holds only while the machine gives the nodes CPU and disk, such as
// "no election". An error of the scenario fails the test at once, unless the machine was measured to stall for limit
// during that run: then its precondition did not hold, and it runs again. The scenario reports all other violations to t.
func unlessStalled(t *testing.T, c *selftest.Cluster, limit time.Duration, scenario func() error) {
	t.Helper()
	for run := 1; ; run++ {
		var err error
		stall := stallsDuring(t, c, limit, func() { err = scenario() })
		switch {
		case err == nil:
			return
		case stall == nil:
			t.Errorf("%v; the machine did not stall", err)
			return
		case run == stalledRuns:
			t.Errorf("%v; the machine stalled in all %d runs: %v", err, run, stall)
			return
		}
		t.Logf("%s: running it again, because %v: %v", t.Name(), stall, err)
	}
}

// atMost checks that f advances the term by at most so much, unless the machine stalls.
func atMost(t *testing.T, c *selftest.Cluster, most uint64, what string, f func()) {
	t.Helper()
	unlessStalled(t, c, electionStall, func() error {
		if had := elections(t, c, f); had > most {
			return fmt.Errorf("%s: %d elections, want at most %d", what, had, most)
		}
		return nil
	})
}

// withoutFailures checks that no request of the workload fails during f, unless the machine stalls.
func withoutFailures(t *testing.T, c *selftest.Cluster, w *selftest.Workload, f func()) {
	t.Helper()
	unlessStalled(t, c, requestStall, func() error {
		before := w.Failed()
		f()
		if n := w.Failed() - before; n > 0 {
			return fmt.Errorf("%d requests failed", n)
		}
		return nil
	})
}

// stallsDuring calls f, and describes the first stall of the disk and of the scheduler meanwhile. It returns nil if there was none.
func stallsDuring(t *testing.T, c *selftest.Cluster, limit time.Duration, f func()) error {
	t.Helper()
	probe, err := os.CreateTemp(c.Dir, "probe")
	if err != nil {
		t.Fatal(err)
	}
	defer os.Remove(probe.Name())
	defer probe.Close()
	var disk, cpu error
	func() {
		ctx, cancel := context.WithCancel(t.Context())
		var watchers sync.WaitGroup
		defer watchers.Wait()
		defer cancel()
		watchers.Go(func() { disk = watchDisk(ctx, t, probe, limit) })
		watchers.Go(func() { cpu = watchRunQueue(ctx, c, limit) })
		f()
	}()
	return errors.Join(disk, cpu)
}

// watchDisk returns an error once a small synced write takes as long as limit. That also detects a pause of the whole machine.
func watchDisk(ctx context.Context, t *testing.T, probe *os.File, limit time.Duration) error {
	for last := time.Now(); ctx.Err() == nil; {
		time.Sleep(stallPoll)
		_, err := probe.WriteAt([]byte{0}, 0)
		if err := errors.Join(err, probe.Sync()); err != nil {
			t.Error(err)
			return nil
		}
		now := time.Now()
		if took := now.Sub(last) - stallPoll; took >= limit {
			return fmt.Errorf("waking up and syncing one byte took %v", took.Round(time.Millisecond))
		}
		last = now
	}
	return nil
}

// watchRunQueue returns an error once a thread of a node has waited for a CPU for limit, within twice that time. A thread that
// computes, blocks or is stopped by a signal does not wait for one, so a slow or paused node is no stall.
func watchRunQueue(ctx context.Context, c *selftest.Cluster, limit time.Duration) error {
	type sample struct {
		at     time.Time
		waited time.Duration
	}
	recent := map[string][]sample{} // by thread
	for ; ; time.Sleep(stallPoll) {
		for _, n := range c.Nodes {
			threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", n.Pid())) // the pattern is valid
			for _, path := range threads {
				text, _ := os.ReadFile(path) // the thread may have ended
				var ran, waited time.Duration
				if _, err := fmt.Sscan(string(text), &ran, &waited); err != nil {
					continue
				}
				samples := append(recent[path], sample{time.Now(), waited})
				for len(samples) > 2 && time.Since(samples[1].at) >= 2*limit {
					samples = samples[1:]
				}
				recent[path] = samples
				if d := waited - samples[0].waited; d >= limit {
					return fmt.Errorf("a thread of %s waited %v for a CPU", n.Name, d.Round(time.Millisecond))
				}
			}
		}
		if ctx.Err() != nil {
			return nil
		}
	}
}
