package testenv

import (
	"os"
	"testing"
)

// sample returns the number that selects seeds and sweep points. .ci/run sets RAFTKV_SAMPLE
// to a constant, .ci/long to a new value. It never decides whether a test runs.
func sample() uint64 { return hash(os.Getenv("RAFTKV_SAMPLE")) >> 16 }

// Sampled reports whether long sweeps run only a sample of their points.
func Sampled() bool { return os.Getenv("RAFTKV_SAMPLE") != "" }

// Sample returns the points of a sweep to run: first, first+step, and so on. A sampled
// run takes one point in n and logs which; any other run takes all.
func Sample(t testing.TB, n int) (first, step int) {
	t.Helper()
	if !Sampled() {
		return 0, 1
	}
	first = int(sample() % uint64(n))
	t.Logf("sampled: %s runs points %d, %d, ...", t.Name(), first, first+n)
	return first, n
}

// FreshSeed returns the first of a thousand seeds that differ from sample to sample.
func FreshSeed(t testing.TB) uint64 {
	t.Helper()
	seed := sample() << 10
	t.Logf("sampled: %s runs seeds from %d", t.Name(), seed)
	return seed
}
