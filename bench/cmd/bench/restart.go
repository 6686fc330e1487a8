package main

import (
	"fmt"
	"slices"
	"time"

	"github.com/raftkv/raftkv/bench/load"
)

// restartRec is one run of the test restart. Sizes are sums over all nodes.
type restartRec struct {
	system                   string
	rep                      int
	load                     load.Result
	rssMiB, peakMiB, diskMiB int64         // after the load, before the updates
	read, write              time.Duration // from the start of the nodes to the first success
}

func (r restartRec) String() string {
	return fmt.Sprintf("| %s | %d | %.1f | %.1f | %d | %d | %d | %d | %d | %d |", r.system, r.load.Ops, r.load.Elapsed.Seconds(), r.load.ServerCPUSec,
		r.rssMiB, r.peakMiB, r.diskMiB, *rupdates, r.read.Milliseconds(), r.write.Milliseconds())
}

// restart loads -restart-keys keys, overwrites -restart-updates of them at random, kills all nodes and starts them again.
func restart(s *system, rep int) restartRec {
	c := newCluster(s, false)
	c.startAll()
	defer c.stop()
	r := restartRec{system: s.Name, rep: rep, load: c.seqLoad(*rkeys)}
	time.Sleep(3 * time.Second)
	r.rssMiB, r.peakMiB, r.diskMiB = load.RSS(c.pids())/1024, load.PeakRSS(c.pids())/1024, du(c.dir)>>20
	if *rupdates > 0 {
		lc := c.bulk(*rkeys)
		lc.Count = *rupdates
		c.mustWrite("update the keys", lc)
	}
	for _, n := range c.nodes {
		n.cmd.Process.Kill()
	}
	for _, n := range c.nodes {
		n.kill()
	}
	t0 := time.Now()
	c.startAll()
	key := "k" + fmt.Sprintf("%015d", *rkeys-1)
	var ps []*load.Probe
	for _, a := range c.addrs() {
		p := load.NewProbe(c.s.Proto, a)
		defer p.Close()
		ps = append(ps, p)
	}
	try := func(read bool) time.Duration {
		for ; ; time.Sleep(2 * time.Millisecond) {
			for _, p := range ps {
				err := p.Do(read, key, "x", 300*time.Millisecond)
				if err == nil {
					return time.Since(t0)
				}
				if time.Since(t0) > 5*time.Minute {
					check(fmt.Errorf("%s: 5 minutes after the restart: %w", s.Name, err))
				}
			}
		}
	}
	r.read = try(true)
	r.write = try(false)
	return r
}

// restartRatios returns table rows that compare the first system with each other one, within a repetition.
func restartRatios(recs []restartRec) (rows []string) {
	for _, other := range recs {
		if other.rep != 0 || other.system == recs[0].system {
			continue
		}
		ratio := func(figure func(restartRec) float64) string {
			var ratios []float64
			for _, a := range recs {
				for _, b := range recs {
					if a.system == recs[0].system && b.system == other.system && a.rep == b.rep {
						ratios = append(ratios, figure(a)/figure(b))
					}
				}
			}
			slices.Sort(ratios)
			return summary(ratios)
		}
		rows = append(rows, fmt.Sprintf("| %s over %s | %s | %s | %s |", recs[0].system, other.system,
			ratio(func(r restartRec) float64 { return r.load.Elapsed.Seconds() }),
			ratio(func(r restartRec) float64 { return float64(r.rssMiB) }),
			ratio(func(r restartRec) float64 { return r.write.Seconds() })))
	}
	return rows
}
