package client_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftkv/raftkv/client"
	"github.com/raftkv/raftkv/node"
	"github.com/raftkv/raftkv/server/feed"
	"github.com/raftkv/raftkv/server/httpapi/apitest"
	"github.com/raftkv/raftkv/server/resp/resptest"
	"github.com/raftkv/raftkv/statemachine"
)

func TestEveryCallUsesTheConfiguredDatabase(t *testing.T) {
	m, ctx := resptest.NewMemory(), t.Context()
	addr, _ := apitest.Serve(t, m, feed.Config{}, nil)
	in := func(db int) *client.Client { return dial(t, client.Config{Endpoints: []string{addr}, DB: db}) }

	m.SetStatus(func(s *node.Status) { s.Level = statemachine.DatabaseLevel - 1 })
	early := dial(t, client.Config{Endpoints: []string{addr}, DB: 1, Timeout: 100 * time.Millisecond})
	if _, err := early.Txn().Incr("early", 1).Commit(ctx); !errors.Is(err, client.ErrNotApplied) {
		t.Errorf("transaction while a node might ignore the database: %v", err)
	}
	m.SetStatus(func(s *node.Status) {
		s.Level = statemachine.DatabaseLevel
		// A second address, at which a watch that has ended tries again.
		s.Members = append(s.Members, node.MemberStatus{HTTP: strings.Replace(s.Members[0].HTTP, "127.0.0.1", "localhost", 1)})
	})

	zero, one := in(0), in(1)
	must[int64](t)(zero.Incr(ctx, "a", 7))
	must[int64](t)(one.Incr(ctx, "b", 1))
	must[[]client.TxnResult](t)(one.Txn().IfMissing("a").Incr("a", 2).Commit(ctx))
	if got, err := zero.Databases(ctx); !slices.Equal(got, []int{0, 1}) {
		t.Errorf("databases %v, %v", got, err)
	}
	if _, err := one.Do(ctx, "SELECT", "0"); !errors.Is(err, client.ErrNotApplied) {
		t.Errorf("SELECT on the shared connection: %v", err)
	}
	if _, err := in(16).Delete(ctx, "a"); err == nil || !strings.Contains(err.Error(), "out of range") {
		t.Errorf("database 16: %v", err)
	}

	if _, err := zero.Do(ctx, "SWAPDB", "0", "1"); err != nil {
		t.Fatal(err)
	}
	seen := ""
	for change, err := range one.Watch(ctx, client.WatchOptions{From: 1}) {
		seen += change.Key + string(change.Value)
		if _, resync := errors.AsType[*client.CompactedError](err); resync {
			seen += " resync"
		}
	}
	if seen != "b1a2 resync" {
		t.Errorf("watched %q", seen)
	}
}
