package main

import (
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"time"

	"github.com/raftkv/raftkv/bench/load"
)

// fullValue is the size of the values on full nodes, in bytes.
const fullValue = 1024

// startBudgeted starts a cluster whose nodes have -budget MiB, and returns how many keys reach its data limit.
func startBudgeted(s *system) (c *cluster, capacity int) {
	budgeted := *s
	budgeted.Env = append(slices.Clone(s.Env), fmt.Sprintf("%s=%dMiB", s.BudgetEnv, *budget))
	c = newCluster(&budgeted, false)
	c.startAll()
	const sample = 5000
	c.fill(sample)
	_, i := c.leaderFirst()
	leader := c.nodes[i]
	for leader.metric("raftkv_data_limit_bytes") == 0 {
		time.Sleep(100 * time.Millisecond)
	}
	return c, int(leader.metric("raftkv_data_limit_bytes") / leader.metric("raftkv_data_bytes") * sample)
}

// overwrites returns the load of the tests on full nodes.
func (c *cluster) overwrites(keys int) load.Config {
	lc := c.config(64)
	lc.Keys, lc.ValueLen, lc.Depth = keys, fullValue, 16
	return lc
}

// fill writes each of the keys once.
func (c *cluster) fill(keys int) {
	lc := c.overwrites(keys)
	lc.Seq = true
	c.mustWrite("fill the nodes", lc)
}

// full measures pipelined overwrites on nodes with a memory budget, at each of the fill levels in turn.
func full(s *system, rep int, percents []int) {
	c, capacity := startBudgeted(s)
	defer c.stop()
	var firstRate float64
	for i, percent := range percents {
		keys := capacity * percent / 100
		c.fill(keys)
		// The warm-up lets the log reach its usual size, and the run includes several snapshots.
		lc := c.overwrites(keys)
		lc.Dur = max(lc.Dur, *long)
		lc.Warm = max(lc.Warm, min(lc.Dur/2, time.Minute))
		r := c.measure(fmt.Sprintf("1 KiB, %d %% full", percent), rep, lc)
		if i == 0 {
			firstRate = r.Rate
		}
		h := c.health()
		row := fmt.Sprintf("| %s | %d | %d | %.0f | %.0f | %.2f | %.2f | %s | %.0f | %.0f | %d (%d %%) | %d |", s.Name, *budget, percent, r.Elapsed.Seconds(),
			r.Rate, r.Rate/firstRate, r.WriteBytes/float64(s.Nodes*(load.KeyLen+fullValue)), dash(r.ErrorKinds),
			h.snapshots, h.aborted, h.peakMiB, h.peakMiB*100/int64(*budget), h.exited)
		fmt.Fprintln(os.Stderr, row)
		fulls = append(fulls, row)
		if h.exited > 0 {
			return
		}
	}
}

// changingSizes fills nodes to 90 % with values of one size, measures overwrites, deletes three quarters of the keys
// at random, and goes on with larger values. A heap that is not compacted cannot reuse the gaps.
func changingSizes(s *system) {
	c, _ := startBudgeted(s)
	defer c.stop()
	_, i := c.leaderFirst()
	leader := c.nodes[i]
	var firstCPU float64
	for round, size := range []int{1000, 1400, 2300} {
		const keyOverhead = 100
		free := 0.9*leader.metric("raftkv_data_limit_bytes") - leader.metric("raftkv_data_bytes")
		lc := c.overwrites(int(free) / (size + size/16 + keyOverhead))
		lc.FirstKey, lc.ValueLen = (round+1)*1e8, size
		fill, remove := lc, lc
		fill.Seq, fill.Scatter = true, true
		c.mustWrite("fill the nodes", fill)
		lc.Dur = max(lc.Dur, *long/3)
		cpu := c.measure(fmt.Sprintf("%d B after smaller values", size), 0, lc).ServerCPU * 1000
		if round == 0 {
			firstCPU = cpu
		}
		peak := c.health().peakMiB
		addRow(&sizeRows, "| %s | %d | %d | %.0f | %.1f | %.2f | %d (%d %%) |", s.Name, *budget, size, leader.metric("raftkv_data_bytes")/(1<<20),
			cpu, cpu/firstCPU, peak, peak*100/int64(*budget))
		remove.Writes, remove.Count = [][]string{{"DEL", "KEY"}}, int(float64(lc.Keys)*math.Log(4)) // hits three quarters of the keys
		c.mustWrite("delete keys", remove)
	}
}

// health describes the nodes of a cluster since their start. Nodes that have exited count only in exited.
type health struct {
	snapshots, aborted float64 // sums over the nodes
	peakMiB            int64   // resident memory of the largest node
	exited             int
}

func (c *cluster) health() (h health) {
	for _, n := range c.nodes {
		if !n.running() {
			h.exited++
			continue
		}
		h.snapshots += n.metric("raftkv_snapshots_total")
		h.aborted += n.metric("raftkv_snapshot_errors_total")
		h.peakMiB = max(h.peakMiB, load.PeakRSS([]int{n.cmd.Process.Pid})/1024)
	}
	return h
}

// catchUp measures how a follower of nodes that are 90 % full returns, after it missed writes of 40 % of the data's size.
func catchUp(s *system) string {
	c, capacity := startBudgeted(s)
	defer c.stop()
	keys := capacity * 90 / 100
	c.fill(keys)
	missed := keys * 40 / 100
	fetches, took := c.missAndReturn(missed)
	return fmt.Sprintf("| %s | %d | %d | %.0f | %d |", s.Name, keys*fullValue>>20, missed*fullValue>>20, fetches, took.Milliseconds())
}

// missAndReturn kills a follower, makes writes to 100 keys, and starts the follower again. It returns the number of
// snapshots that the follower fetched, and the time from its start until it had applied the writes.
func (c *cluster) missAndReturn(writes int) (fetches float64, took time.Duration) {
	lc := c.overwrites(100)
	lc.Count = writes
	_, i := c.leaderFirst()
	leader, follower := c.nodes[i], c.nodes[(i+1)%len(c.nodes)]
	follower.awaitApplied(leader.metric("raftkv_commit_index"))
	follower.kill()
	// The snapshot after the writes lets the leader drop the log that the follower lacks.
	save := load.Config{Proto: lc.Proto, Addrs: lc.Addrs, Clients: 1, Keys: 1, Count: 1, Writes: [][]string{{"SAVE"}}}
	for _, lc := range []load.Config{lc, save} {
		r, err := load.Run(lc)
		if check(err); r.Errs > 0 {
			check(fmt.Errorf("%s: write without a follower: %s", c.s.Name, r.FirstError))
		}
	}
	start := time.Now()
	c.startNode(follower)
	follower.awaitApplied(leader.metric("raftkv_commit_index"))
	return follower.metric("raftkv_fetches_total"), time.Since(start)
}

func (n *node) awaitApplied(index float64) {
	for end := time.Now().Add(5 * time.Minute); time.Now().Before(end) && n.running(); time.Sleep(20 * time.Millisecond) {
		if applied, err := metric(n.metricsURL(), "raftkv_applied_index"); err == nil && applied >= index {
			return
		}
	}
	check(errors.New("a follower exited or did not catch up in 5 minutes (-keep keeps its log)"))
}
