//go:build linux

package e2e

import (
	"sync/atomic"
	"testing"

	"github.com/raftkv/raftkv/internal/testenv"
	"github.com/raftkv/raftkv/selftest"
)

// biting puts a proxy before every node that loses about one reply in n, after
// the request was carried out, while on is set.
func biting(t *testing.T, c *selftest.Cluster, n int, on *atomic.Bool) *selftest.Fronts {
	t.Helper()
	f, err := selftest.NewFronts(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(f.Close)
	rng := testenv.Rand(t)
	f.Lose(func() bool { return on.Load() && rng.IntN(n) == 0 })
	return f
}

// CS-01, CS-02: the reply is lost after the request was carried out, the client
// asks again in its session, meanwhile leaders are killed: every token is there once.
func TestLostRepliesInSessions(t *testing.T) {
	parallel(t)
	c := start(t, selftest.Options{YAML: small})
	var on atomic.Bool
	fronts := biting(t, c, 6, &on)
	tormentAt(t, c, fronts.Endpoints(), func(w *selftest.Workload) {
		on.Store(true)
		until(t, "a reply to be lost", func() (bool, error) { return fronts.Lost() > 0, nil })
		progress(t, w)
		for range rounds(1, 6) {
			victim := leader(t, c)
			victim.Kill()
			progress(t, w)
			if err := victim.Start(); err != nil {
				t.Fatal(err)
			}
			progress(t, w)
		}
		on.Store(false)
	})
	t.Logf("%d replies were lost", fronts.Lost())
}

// The harness can go red: a client that repeats an append without a session
// leaves tokens that are there twice.
func TestHarnessFindsNaiveRetries(t *testing.T) {
	parallel(t)
	c := start(t, selftest.Options{Voters: 1})
	var on atomic.Bool
	fronts := biting(t, c, 3, &on)
	w := workload(fronts.Endpoints())
	w.Naive = true
	w.Start(t.Context())
	on.Store(true)
	until(t, "some lost replies", func() (bool, error) { return fronts.Lost() >= 100, nil })
	on.Store(false)
	res, err := w.Stop("")
	t.Logf("%d replies were lost, %v", fronts.Lost(), res)
	if !contains(err, "times") { // mostly twice, and more often where several replies were lost
		t.Errorf("nothing was found: %v", err)
	}
}
