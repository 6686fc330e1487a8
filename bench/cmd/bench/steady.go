package main

import (
	"fmt"
	"time"

	"github.com/raftkv/raftkv/bench/load"
)

// steady measures the latency of a large node at a fixed rate of requests, during which it is told to take a snapshot.
func steady(s *system, rep int) {
	c := newCluster(s, false)
	c.startAll()
	defer c.stop()
	const hotKeys, hotValue = 300_000, 2 << 10
	cold, hot := c.bulk(*skeys), c.bulk(hotKeys)
	hot.FirstKey, hot.ValueLen = 4e9, hotValue
	for _, fill := range []load.Config{cold, hot} {
		fill.Seq, fill.Scatter = true, true
		c.mustWrite("load the keys", fill)
	}
	lc := hot
	lc.Depth, lc.ReadPct, lc.Rate, lc.Warm, lc.Dur = 1, 50, *rate, *steadyFor/5, *steadyFor
	snapshot := load.Config{Proto: lc.Proto, Addrs: lc.Addrs, Clients: 1, Keys: 1, Count: 1, Writes: [][]string{{s.SnapshotCmd}}}
	timer := time.AfterFunc(lc.Warm+lc.Dur/4, func() {
		if r, err := load.Run(snapshot); err != nil || r.Errs > 0 { // as when one is already running
			fmt.Printf("%s: %s: %v %s\n", s.Name, s.SnapshotCmd, err, r.FirstError)
		}
	})
	defer timer.Stop()
	r, _ := c.measureOnce("steady", rep, lc, true)
	addRow(&steadyRows, "| %s | %d | %.0f | %.1f | %.1f | %.1f | %.0f | %s |", s.Name, *skeys, r.Rate,
		millis(r.P50), millis(r.WriteP99), millis(r.P999), millis(r.Max), dash(r.ErrorKinds))
}
