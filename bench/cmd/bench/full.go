package main

import (
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/raftkv/raftkv/bench/load"
)

// full measures pipelined overwrites of 1 KiB on nodes with a memory budget, first nearly empty and then nearly full.
func full(s *system, rep int) {
	budgeted := *s
	budgeted.Env = append(slices.Clone(s.Env), fmt.Sprintf("%s=%dMiB", s.BudgetEnv, *budget))
	c := newCluster(&budgeted, false)
	c.startAll()
	defer c.stop()
	_, leader := c.leaderFirst()
	gauge := func(name string) float64 {
		v, err := metric(fmt.Sprintf("http://127.0.0.1:%d/metrics", c.nodes[leader].HTTPPort), name)
		check(err)
		return v
	}
	config := func(keys int) load.Config {
		lc := c.config(64)
		lc.Keys, lc.ValueLen, lc.Depth = keys, 1024, 16
		return lc
	}
	fill := func(keys int) {
		lc := config(keys)
		lc.Seq = true
		r, err := c.verified(lc, load.Run)
		if check(err); r.Errs > 0 {
			check(fmt.Errorf("%s: fill the nodes: %s", s.Name, r.FirstError))
		}
	}
	const sample = 5000
	fill(sample)
	for gauge("raftkv_data_limit_bytes") == 0 {
		time.Sleep(100 * time.Millisecond)
	}
	fit := gauge("raftkv_data_limit_bytes") / gauge("raftkv_data_bytes") * sample
	for _, percent := range []int{5, 90} {
		lc := config(int(fit) * percent / 100)
		fill(lc.Keys)
		// The warm-up lets the log reach its usual size, and the run includes several snapshots.
		lc.Dur = max(lc.Dur, 30*time.Second)
		lc.Warm = max(lc.Warm, lc.Dur/2)
		c.measure(fmt.Sprintf("1 KiB, %d %% full", percent), rep, lc)
		fmt.Fprintf(os.Stderr, "the leader has saved %.0f snapshots, %.0f failed; resident memory of all nodes: %d MiB\n",
			gauge("raftkv_snapshots_total"), gauge("raftkv_snapshot_errors_total"), load.RSS(c.pids())/1024)
	}
}
