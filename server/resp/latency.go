package resp

import (
	"fmt"
	"maps"
	"math"
	"math/bits"
	"slices"
	"sync/atomic"
	"time"

	"github.com/raftkv/raftkv/server/resp/internal/command"
)

// latencyBuckets counts durations in microseconds. Each power of two is split into eight buckets, so a bucket's
// upper bound is at most an eighth too high. The last one takes everything above four minutes.
type latencyBuckets [26 * 8]atomic.Uint64

func latencyBucket(d time.Duration) int {
	micros := uint64(max(d-1, 0) / time.Microsecond) // upper bounds are inclusive
	shift := max(bits.Len64(micros)-4, 0)
	return min(8*shift+int(micros>>shift), len(latencyBuckets{})-1)
}

// latencyBound returns the upper bound of a bucket in microseconds.
func latencyBound(bucket int) int64 {
	shift := max(bucket/8-1, 0)
	return int64(bucket-8*shift+1) << shift
}

// observe records n calls that each took d.
func (s *commandStats) observe(d time.Duration, n uint64) {
	s.nanos.Add(uint64(d) * n)
	buckets := s.latency.Load()
	for ; buckets == nil; buckets = s.latency.Load() {
		s.latency.CompareAndSwap(nil, new(latencyBuckets))
	}
	buckets[latencyBucket(d)].Add(n)
}

// cumulative returns the number of timed calls up to each bucket, and their total.
func (s *commandStats) cumulative() (counts []uint64, total uint64) {
	if buckets := s.latency.Load(); buckets != nil {
		for i := range buckets {
			total += buckets[i].Load()
			counts = append(counts, total)
		}
	}
	return counts, total
}

func infoLatencyStats(s *Server, _ *infoSource, add func(string, any)) {
	for _, name := range slices.Sorted(maps.Keys(s.table.byName)) {
		counts, total := s.table.byName[name].stats.cumulative()
		quantile := func(q float64) float64 {
			bucket, _ := slices.BinarySearch(counts, uint64(math.Ceil(q*float64(total))))
			return float64(latencyBound(bucket))
		}
		if total > 0 {
			add("latency_percentiles_usec_"+name, fmt.Sprintf("p50=%.3f,p99=%.3f,p99.9=%.3f", quantile(0.5), quantile(0.99), quantile(0.999)))
		}
	}
}

// latencyHistogram answers LATENCY HISTOGRAM with cumulative counts at powers of two.
func latencyHistogram(c *conn, args [][]byte) {
	named := map[*command.Spec]bool{}
	for _, name := range args[2:] {
		if cmd := c.srv.table.find(name); cmd != nil {
			named[&cmd.Spec] = true
		}
	}
	histograms := map[string][]int64{} // bound, count, ...
	for name, cmd := range c.srv.table.byName {
		if len(args) > 2 && !named[&cmd.Spec] && !named[cmd.Parent] {
			continue
		}
		counts, _ := cmd.stats.cumulative()
		reported := uint64(0)
		for bucket, count := range counts {
			if bound := latencyBound(bucket); bound&(bound-1) == 0 && count > reported {
				histograms[name], reported = append(histograms[name], bound, int64(count)), count
			}
		}
	}
	c.w.Map(len(histograms))
	for _, name := range slices.Sorted(maps.Keys(histograms)) {
		pairs := histograms[name]
		c.w.BulkString(name)
		c.w.Map(2)
		c.w.BulkString("calls")
		c.w.Int(pairs[len(pairs)-1])
		c.w.BulkString("histogram_usec")
		c.w.Map(len(pairs) / 2)
		for _, n := range pairs {
			c.w.Int(n)
		}
	}
}
