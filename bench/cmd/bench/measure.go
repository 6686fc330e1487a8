package main

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/raftkv/raftkv/bench/load"
)

func (c *cluster) config(cl int) load.Config {
	a, _ := c.leaderFirst()
	return load.Config{Proto: c.s.Proto, Addrs: a, Clients: cl, MaxConns: c.s.MaxConns, Keys: *keys, ValueLen: *value,
		StaleCmd: c.s.StaleCmd, Warm: *warm, Dur: *dur, PIDs: c.pids()}
}

type rec struct {
	System, Test string
	Clients      int
	Depth        int
	Rep          int
	load.Result
	Sectors float64 // KiB written to the disk per operation (whole machine)
	Noise   float64 // user-mode cores used by processes that are not part of the run
}

var recs []rec

func diskKiB() float64 {
	var t float64
	b, _ := os.ReadFile("/proc/diskstats")
	for _, l := range strings.Split(string(b), "\n") {
		f := strings.Fields(l)
		if len(f) < 10 {
			continue
		}
		if _, err := os.Stat("/sys/block/" + f[2] + "/device"); err != nil {
			continue
		}
		n, _ := strconv.ParseFloat(f[9], 64)
		t += n / 2
	}
	return t
}

// otherUser is the user-mode CPU seconds of the machine less those of the run's own processes.
func otherUser(pids []int) float64 {
	b, _ := os.ReadFile("/proc/stat")
	f := strings.Fields(strings.SplitN(string(b), "\n", 2)[0])
	u, _ := strconv.ParseFloat(f[1], 64)
	n, _ := strconv.ParseFloat(f[2], 64)
	return (u+n)/100 - load.UserSeconds(append([]int{os.Getpid()}, pids...))
}

// measure runs once, and again where others used the machine meanwhile.
func (c *cluster) measure(test string, rep int, lc load.Config) load.Result {
	for try := 0; ; try++ {
		if r, done := c.measureOnce(test, rep, lc, try >= *retries); done {
			return r
		}
	}
}

// awaitQuiet spends what is left of the -wait-quiet budget until others are quiet.
func awaitQuiet(pids []int) {
	for *quiet > 0 {
		t, n := time.Now(), otherUser(pids)
		time.Sleep(400 * time.Millisecond)
		if (otherUser(pids)-n)/time.Since(t).Seconds() < 0.12 {
			return
		}
		*quiet -= time.Since(t)
	}
}

func (c *cluster) measureOnce(test string, rep int, lc load.Config, last bool) (r load.Result, done bool) {
	awaitQuiet(lc.PIDs)
	d0, t0, n0 := diskKiB(), time.Now(), otherUser(lc.PIDs)
	r, err := c.verified(lc, load.Run)
	noise := (otherUser(lc.PIDs) - n0) / time.Since(t0).Seconds()
	if err != nil {
		notCounted = append(notCounted, fmt.Sprintf("%s, %s, %d clients: %v", c.s.Name, test, lc.Clients, err))
		fmt.Fprintln(os.Stderr, "not counted:", notCounted[len(notCounted)-1])
		return r, true
	}
	if noise > *noiseMax && !last {
		fmt.Fprintf(os.Stderr, "%s %s %d: others used %.2f cores, repeating\n", c.s.Name, test, lc.Clients, noise)
		time.Sleep(2 * time.Second)
		return r, false
	}
	kib := (diskKiB() - d0) / time.Since(t0).Seconds() * r.Elapsed.Seconds() / float64(max(r.Ops, 1))
	x := rec{c.s.Name, test, lc.Clients, lc.Depth, rep, r, kib, noise}
	recs = append(recs, x)
	if jsonFile != nil {
		json.NewEncoder(jsonFile).Encode(x)
	}
	fmt.Fprintf(os.Stderr, "%-18s %-7s c=%-5d d=%-3d %9.0f op/s p50 %8v p99 %8v p99.9 %8v srvcpu %.3f clicpu %.3f s/kop noise %.2f errs %d %s\n", c.s.Name, test, lc.Clients, lc.Depth,
		r.Rate, r.P50.Round(time.Microsecond), r.P99.Round(time.Microsecond), r.P999.Round(time.Microsecond), r.ServerCPU, r.ClientCPU, noise, r.Errs, r.FirstError)
	return r, true
}

// bulk returns the load that writes to that many keys fastest.
func (c *cluster) bulk(keys int) load.Config {
	lc := c.config(64)
	lc.Keys = keys
	if c.s.Proto == "resp" {
		lc.Depth = 16
	} else {
		lc.Clients = 256
	}
	return lc
}

func (c *cluster) seqLoad(n int) load.Result {
	lc := c.bulk(n)
	lc.Seq, lc.Scatter = true, *scatter
	return c.mustWrite("load the keys", lc)
}

// mustWrite runs a load that prepares a test, and ends the bench if a write fails: less data would be cheaper.
func (c *cluster) mustWrite(what string, lc load.Config) load.Result {
	r, err := c.verified(lc, load.Run)
	if err == nil && r.Errs > 0 {
		err = fmt.Errorf("writes failed (%s): %s", r.ErrorKinds, r.FirstError)
	}
	if err != nil {
		check(fmt.Errorf("%s: %s: %w", c.s.Name, what, err))
	}
	return r
}

func (c *cluster) run(x cell, rep int) {
	lc := c.config(x.cl)
	x.mod(&lc)
	if (rep == 0 || !*together) && strings.HasPrefix(x.test, "sustained") { // its keys are its own, and inserts would cause fewer snapshots
		fill := c.bulk(lc.Keys)
		fill.Seq, fill.FirstKey, fill.ValueLen = true, lc.FirstKey, lc.ValueLen
		c.mustWrite("load the keys", fill)
	}
	c.measure(x.test, rep, lc)
}

// ready starts a cluster and loads the key space.
func ready(s *system) *cluster {
	c := newCluster(s, false)
	c.startAll()
	c.leaderFirst()
	time.Sleep(500 * time.Millisecond)
	c.seqLoad(*keys)
	return c
}

// interleaved keeps every system up and runs each load on one after the other,
// -reps times over, so that whatever else the machine does falls on all alike.
func interleaved(run []*system, has func(string) bool, cls []int) {
	var cs []*cluster
	var ls [][]cell
	for _, s := range run {
		if l := cells(s, has, cls); len(l) > 0 {
			cs, ls = append(cs, ready(s)), append(ls, l)
		}
	}
	if len(cs) == 0 {
		return
	}
	type id struct {
		t    string
		c, d int
	}
	ident := func(x cell) id {
		var lc load.Config
		x.mod(&lc)
		return id{x.test, x.cl, lc.Depth}
	}
	longest := slices.MaxFunc(ls, func(a, b []cell) int { return len(a) - len(b) })
	for rep := 0; rep < *reps; rep++ {
		for _, x := range longest {
			for i, c := range cs {
				if j := slices.IndexFunc(ls[i], func(y cell) bool { return ident(y) == ident(x) }); j >= 0 {
					c.run(ls[i][j], rep)
				}
			}
		}
		slices.Reverse(cs) // a run can leave work behind that slows the next one
		slices.Reverse(ls)
	}
	for _, c := range cs {
		c.stop()
	}
}
