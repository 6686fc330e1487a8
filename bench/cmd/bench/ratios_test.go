package main

import (
	"slices"
	"testing"
	"time"
)

func TestRatiosPairRunsOfOneRepetition(t *testing.T) {
	var runs []rec
	add := func(system, test string, rep int, rate float64) {
		r := rec{System: system, Test: test, Clients: 64, Rep: rep}
		r.Rate, r.P99 = rate, 1000
		runs = append(runs, r)
	}
	for rep, speed := range []float64{100, 10, 1000} {
		add("raftkv", "write", rep, 2*speed)
		add("raftkv", "write at follower", rep, speed)
		if rep > 0 { // the first run was not counted
			add("etcd", "write", rep, speed/float64(rep))
		}
	}
	want := []string{
		"| write | 64 | 1 | raftkv over etcd | 3.00 (2.00 to 4.00) | 1.00 (1.00 to 1.00) | 2 |",
		"| write at follower | 64 | 1 | raftkv over its leader | 0.50 (0.50 to 0.50) | 1.00 (1.00 to 1.00) | 3 |",
	}
	if got := ratios(runs); !slices.Equal(got, want) {
		t.Errorf("got\n%q, want\n%q", got, want)
	}
}

// The ranks are those of the tables for the sign test.
func TestConfidenceIntervalOfTheMedian(t *testing.T) {
	for n, want := range map[int]string{1: "1.00 (1.00 to 1.00)", 8: "4.50 (1.00 to 8.00)", 9: "5.00 (2.00 to 8.00)", 20: "10.50 (6.00 to 15.00)", 100: "50.50 (40.00 to 61.00)"} {
		values := make([]float64, n)
		for i := range values {
			values[i] = float64(i + 1)
		}
		if got := summary(values); got != want {
			t.Errorf("1 to %d: %s, want %s", n, got, want)
		}
	}
}

func TestRestartRatiosPairRunsOfOneRepetition(t *testing.T) {
	var runs []restartRec
	add := func(system string, rep int, loaded time.Duration, rssMiB int64, restarted time.Duration) {
		r := restartRec{system: system, rep: rep, rssMiB: rssMiB, write: restarted}
		r.load.Elapsed = loaded
		runs = append(runs, r)
	}
	add("raftkv-single", 0, 2*time.Second, 110, time.Second)
	add("redis-single", 0, time.Second, 100, 2*time.Second)
	add("raftkv-single", 1, 40*time.Second, 130, 10*time.Second)
	add("redis-single", 1, 10*time.Second, 100, 20*time.Second)
	add("raftkv-single", 2, time.Hour, 1, time.Hour) // the bench ended here
	want := []string{"| raftkv-single over redis-single | 3.00 (2.00 to 4.00) | 1.20 (1.10 to 1.30) | 0.50 (0.50 to 0.50) |"}
	if got := restartRatios(runs); !slices.Equal(got, want) {
		t.Errorf("got\n%q, want\n%q", got, want)
	}
}
