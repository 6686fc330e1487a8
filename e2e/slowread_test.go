//go:build linux

package e2e

import (
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/raftkv/raftkv/internal/testenv"
	"github.com/raftkv/raftkv/selftest"
)

// A read that outlasts the request timeout shows in /readyz. It delays committed writes, but they get their results.
func TestSlowReadOnlyDelaysWrites(t *testing.T) {
	testenv.FullOnly(t)
	parallel(t)
	const timeoutSeconds = 5
	c := start(t, selftest.Options{Bin: withFaults(t), Voters: 1, YAML: "limits: {request_timeout: 5s}\n"})
	n, gate := c.Nodes[0], filepath.Join(t.TempDir(), "gate")
	replies := make(chan error, 5)
	send := func(args ...string) {
		conn, err := selftest.Dial(deadline(t), n.Client)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(conn.Close)
		go func() { // ends with the reply, or when conn is closed
			_, _, err := conn.Do(3*attempt, args...)
			replies <- err
		}()
	}
	await := func(what string, ok func(selftest.Status) bool) (s selftest.Status) {
		until(t, what, func() (_ bool, err error) {
			s, err = n.Status(t.Context())
			return err == nil && ok(s), nil
		})
		return s
	}
	send("GET", "fault-wait:"+gate)
	s := await("the stall to be noticed", func(s selftest.Status) bool { return !s.Ready })
	wantHTTP(t, n, "/readyz", http.StatusServiceUnavailable, "kept the state machine busy")
	wantHTTP(t, n, "/status", http.StatusOK, "apply_stall_seconds", "kept the state machine busy")
	for range cap(replies) - 1 {
		send("INCR", "counter")
		s = await("the write to commit", func(now selftest.Status) bool { return now.CommitIndex > s.CommitIndex })
	}
	await("the writes' timeout to pass", func(now selftest.Status) bool { return now.UptimeSeconds > s.UptimeSeconds+timeoutSeconds+1 })
	if err := os.WriteFile(gate, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for range cap(replies) {
		if err := <-replies; err != nil {
			t.Error(err)
		}
	}
	ready(t, c)
	if got := do(t, n, "GET", "counter"); got != "4" {
		t.Errorf("the counter is %s, want 4", got)
	}
}
