//go:build linux && amd64

package e2e

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/raftkv/raftkv/internal/testenv"
	"github.com/raftkv/raftkv/selftest"
)

const yearSeconds = 365 * 86400

// answersAbout reports whether a command's integer reply is within two minutes of want seconds.
func answersAbout(t *testing.T, n *selftest.Node, want int64, args ...string) (bool, error) {
	t.Helper()
	got, _ := strconv.ParseInt(do(t, n, args...), 10, 64)
	if max(got-want, want-got) > 120 {
		return false, fmt.Errorf("%v answers %d, want about %d", args, got, want)
	}
	return true, nil
}

func TestLeaderAYearAheadExpiresNothing(t *testing.T) {
	testenv.FullOnly(t)
	testenv.NeedRoot(t)
	parallel(t)
	c := start(t, selftest.Options{YAML: calm + patient})
	n := follower(t, c)
	do(t, n, "SET", "lock", "A", "NX", "EX", "600")
	jump(t, n, wallClock, yearSeconds)
	leads(t, c, n)
	const warning = "the system clock is 365 days ahead of the cluster"
	for path, want := range map[string]string{"/status": warning, "/status/live": n.Name + ": " + warning, "/metrics": "raftkv_clock_skew_seconds 3.15"} {
		until(t, path+" to show the skew", func() (bool, error) {
			_, body, err := n.Get(t.Context(), path)
			return strings.Contains(string(body), want) && strings.Contains(n.Tail(100), warning), err
		})
	}
	untilOutput(t, []string{"status", "--endpoints", n.Client}, func(_ int, out string) bool { return strings.Contains(out, warning) })
	do(t, n, "SET", "lock", "B", "NX", "EX", "600")
	if got := do(t, n, "GET", "lock"); got != "A" {
		t.Errorf("the lock is held by %q", got)
	}
	if _, err := answersAbout(t, n, time.Now().Unix()+600, "EXPIRETIME", "lock"); err != nil {
		t.Error(err)
	}
}

func TestUpgradeRepairsTheTimeOfAReleasedCluster(t *testing.T) {
	testenv.FullOnly(t)
	testenv.NeedRoot(t)
	parallel(t)
	c := start(t, selftest.Options{YAML: calm + patient, Bin: testenv.Release(t, testenv.Level4Commit)})
	n := follower(t, c)
	jump(t, n, wallClock, yearSeconds)
	leads(t, c, n)
	do(t, n, "SET", "month", "v", "EX", "2592000")
	absoluteWorks := func() (bool, error) {
		do(t, n, "SET", "k", "v", "EXAT", fmt.Sprint(time.Now().Unix()+600))
		return answersAbout(t, n, 600, "TTL", "k")
	}
	if ok, _ := absoluteWorks(); ok {
		t.Fatal("the released binary ignored the wrong clock")
	}
	c.Bin = binary
	for _, o := range c.Nodes {
		o.Kill()
		startOne(t, c, o)
		do(t, o, "SET", "upgraded", o.Name)
	}
	until(t, "absolute expiry times to work", absoluteWorks)
	for _, o := range c.Nodes {
		o.Kill()
	}
	startAll(t, c)
	if _, err := absoluteWorks(); err != nil {
		t.Error("after a restart: ", err)
	}
	if _, err := answersAbout(t, n, 2592000, "TTL", "month"); err != nil {
		t.Error(err)
	}
	if _, err := answersAbout(t, n, time.Now().Unix(), "EVAL", "return redis.call('TIME')[1]", "0"); err != nil {
		t.Error(err)
	}
	sameState(t, c)
}

func TestTTLCountsDownWithoutWrites(t *testing.T) {
	parallel(t)
	c := start(t, selftest.Options{YAML: calm})
	do(t, leader(t, c), "SET", "k", "v", "EX", "3600")
	for _, n := range c.Nodes {
		seen := map[string]bool{}
		until(t, "PTTL to count down on "+n.Name, func() (bool, error) {
			seen[do(t, n, "PTTL", "k")] = true
			return len(seen) == 10, nil
		})
	}
}
