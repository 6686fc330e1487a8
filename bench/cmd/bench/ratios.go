package main

import (
	"fmt"
	"math"
	"slices"
	"strings"
)

// A machine's speed drifts by more than most differences between systems. Runs of the same repetition
// follow each other directly, so their ratio varies much less than their rates.

// series is one load on one system.
type series struct {
	test           string
	clients, depth int
	system         string
}

// ratios returns table rows that compare the first system with each other one, and a follower with its leader.
func ratios(recs []rec) (rows []string) {
	var order []series
	runs := map[series][]rec{}
	for _, r := range recs {
		s := series{r.Test, r.Clients, max(r.Depth, 1), r.System}
		if runs[s] == nil {
			order = append(order, s)
		}
		runs[s] = append(runs[s], r)
	}
	for _, a := range order {
		if a.system != order[0].system {
			continue
		}
		for _, b := range order {
			other, leader := a, a
			other.system, leader.test = b.system, strings.TrimSuffix(a.test, " at follower")
			if b == a || b != other && b != leader {
				continue
			}
			over := b.system
			if b == leader {
				over = "its leader"
			}
			rate := paired(runs[a], runs[b], func(r rec) float64 { return r.Rate })
			p99 := paired(runs[a], runs[b], func(r rec) float64 { return float64(r.P99) })
			if len(rate) > 0 {
				rows = append(rows, fmt.Sprintf("| %s | %d | %d | %s over %s | %s | %s | %d |", a.test, a.clients, a.depth, a.system, over, summary(rate), summary(p99), len(rate)))
			}
		}
	}
	return rows
}

// paired returns the sorted ratios of a figure, for the repetitions that both have.
func paired(a, b []rec, figure func(rec) float64) (ratios []float64) {
	for _, x := range a {
		if i := slices.IndexFunc(b, func(y rec) bool { return y.Rep == x.Rep }); i >= 0 {
			ratios = append(ratios, figure(x)/figure(b[i]))
		}
	}
	slices.Sort(ratios)
	return ratios
}

// summary formats the median of sorted values with its 95 % confidence interval, which assumes no distribution.
// With fewer than nine values that is their range, and with fewer than six its confidence is lower.
func summary(sorted []float64) string {
	n, skip := len(sorted), 0
	// The median is below value k with the probability that at most k of n coins show heads.
	logFactorial := func(i int) float64 { x, _ := math.Lgamma(float64(i + 1)); return x }
	for k, below := 0, 0.0; k < n/2; k++ {
		if below += math.Exp(logFactorial(n) - logFactorial(k) - logFactorial(n-k) - float64(n)*math.Ln2); below <= 0.025 {
			skip = k
		}
	}
	return fmt.Sprintf("%.2f (%.2f to %.2f)", (sorted[n/2]+sorted[(n-1)/2])/2, sorted[skip], sorted[n-1-skip])
}
