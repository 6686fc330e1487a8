package failover

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
	"github.com/redis/rueidis/rueidislock"

	"github.com/raftkv/raftkv/internal/testenv"
	"github.com/raftkv/raftkv/selftest"
	"github.com/raftkv/raftkv/test/compat/cluster"
)

// Clients that probe their server get one address, a follower's, and keep their default settings. The cluster has
// the settings of raftkv dev --standalone. Each client prints "ok COUNTER", "error TEXT" (their timeouts are short), or "wrong: TEXT".
func TestClientsWithDefaultsAtAFollower(t *testing.T) {
	host := cluster.Host(0)
	must(t, cluster.CheckFree(host+":5080"))
	// A busy disk would exceed the default timeouts of the clients.
	c, err := cluster.Start(deadline(t), build(t), testenv.MemoryDir(t), host, "redis: {standalone: true}\n")
	must(t, err)
	t.Cleanup(c.Stop)
	var addrs []string
	for _, n := range c.Nodes {
		addrs = append(addrs, n.Client)
	}
	_, node, err := c.Leader(deadline(t))
	must(t, err)
	follower := node.Client
	_, port, _ := net.SplitHostPort(follower)

	clients := map[string]*output{
		"valkey-glide":     spawn(t, "node", "glide.mjs", host, port),
		"Predis":           spawn(t, "php", "predis.php", "plain", "plain", follower),
		"Predis, Sentinel": spawn(t, append([]string{"php", "predis.php", "sentinel", "sentinel", follower}, addrs...)...),
		"rueidis":          repeat(t, rueidisRound(t, follower)),
		"rueidislock":      repeat(t, rueidislockRound(t, follower)),
		"redis-commander":  repeat(t, commanderRound(t, follower, host+":5080")),
	}
	advance(t, clients)
	leader, _, err := c.Leader(deadline(t))
	must(t, err)
	leader.Kill()
	must(t, c.Start(leader))
	advance(t, clients)
}

// advance waits until each client has succeeded five more times, and checks that its counter has only grown.
func advance(t *testing.T, clients map[string]*output) {
	t.Helper()
	targets := map[string]int{}
	for name, o := range clients {
		targets[name] = len(o.lines("ok ")) + 5
	}
	for name, o := range clients {
		o.await(t, name, "ok ", targets[name])
		last := 0
		for _, line := range o.lines("ok ") {
			n, _ := strconv.Atoi(line)
			if n <= last {
				t.Fatalf("%s: %q after %d", name, line, last)
			}
			last = n
		}
		if wrong := o.lines("wrong: "); len(wrong) > 0 {
			t.Fatalf("%s: %s", name, wrong[0])
		}
		t.Logf("%s: %d rounds, errors: %.300q", name, len(o.lines("ok ")), strings.Join(o.lines("error "), "; "))
	}
}

// A round uses a client once, and returns its counter.
type round func(context.Context) (int64, error)

// wrongResult is an error that no failover excuses.
type wrongResult string

func (w wrongResult) Error() string { return string(w) }

// repeat runs rounds until the test ends.
func repeat(t *testing.T, r round) *output {
	o, done := &output{}, make(chan struct{})
	t.Cleanup(func() { <-done })
	go func() {
		defer close(done)
		for pace := time.Tick(50 * time.Millisecond); t.Context().Err() == nil; <-pace {
			switch n, err := r(t.Context()); err.(type) {
			case nil:
				fmt.Fprintln(o, "ok", n)
			case wrongResult:
				fmt.Fprintln(o, "wrong:", err)
			default:
				fmt.Fprintln(o, "error", err)
			}
		}
	}()
	return o
}

// rueidisRound reads keys of two hash slots, on which rueidis panics if it has detected a cluster, and waits for its cache to follow.
func rueidisRound(t *testing.T, addr string) round {
	db, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{addr}})
	must(t, err)
	t.Cleanup(db.Close)
	return func(ctx context.Context) (int64, error) {
		n, err := db.Do(ctx, db.B().Incr().Key("rueidis").Build()).AsInt64()
		if err == nil {
			err = db.Do(ctx, db.B().Mget().Key("a", "b").Build()).Error()
		}
		if err != nil {
			return 0, err
		}
		return n, selftest.Until(ctx, "the invalidation", func() (bool, error) {
			cached, err := db.DoCache(ctx, db.B().Get().Key("rueidis").Cache(), time.Hour).AsInt64()
			return cached >= n, err
		})
	}
}

// rueidislockRound passes a lock to a waiter, which sleeps until the keys that its script read are invalidated.
func rueidislockRound(t *testing.T, addr string) round {
	var lockers [2]rueidislock.Locker
	for i := range lockers {
		l, err := rueidislock.NewLocker(rueidislock.LockerOption{ClientOption: rueidis.ClientOption{InitAddress: []string{addr}}})
		must(t, err)
		t.Cleanup(l.Close)
		lockers[i] = l
	}
	var rounds int64
	return func(ctx context.Context) (int64, error) {
		// rueidislock gives an attempt 20 ms. If that ends before its script is loaded, no key changes, and it waits forever.
		ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
		defer cancel()
		held, release, err := lockers[0].TryWithContext(ctx, "lock")
		if err != nil {
			return 0, err
		}
		defer release()
		time.AfterFunc(200*time.Millisecond, release) // the other one usually waits by then
		_, releaseNext, err := lockers[1].WithContext(ctx, "lock")
		if err != nil {
			return 0, err
		}
		defer releaseNext()
		if held.Err() == nil {
			return 0, wrongResult("two holders")
		}
		rounds++
		return rounds, nil
	}
}

// commanderRound deletes a key of database 1 through redis-commander's web API. Its namesake in database 0 must stay.
func commanderRound(t *testing.T, addr, listen string) round {
	host, port, _ := net.SplitHostPort(addr)
	webHost, webPort, _ := net.SplitHostPort(listen)
	spawn(t, "node", "../node_modules/redis-commander/bin/redis-commander.js", "--nosave", "--address", webHost, "--port", webPort,
		"--redis-host", host, "--redis-port", port, "--redis-db", "1")
	var dbs [2]*redis.Client
	for i := range dbs {
		dbs[i] = redis.NewClient(&redis.Options{Addr: addr, DB: i})
		t.Cleanup(func() { dbs[i].Close() })
	}
	call := func(ctx context.Context, method, path string) ([]byte, error) {
		req, _ := http.NewRequestWithContext(ctx, method, "http://"+listen+path, nil)
		res, err := http.DefaultClient.Do(req)
		if err != nil {
			return nil, err
		}
		defer res.Body.Close()
		body, err := io.ReadAll(res.Body)
		if err == nil && res.StatusCode != http.StatusOK {
			err = fmt.Errorf("%s: %s", res.Status, body)
		}
		return body, err
	}
	return func(ctx context.Context) (int64, error) {
		var list struct{ Connections []struct{ ConID string } }
		body, err := call(ctx, "GET", "/connections")
		if err != nil || json.Unmarshal(body, &list) != nil || len(list.Connections) != 1 {
			return 0, fmt.Errorf("connections %s: %v", body, err)
		}
		n, err := dbs[0].Incr(ctx, "commander").Result()
		if err == nil {
			err = dbs[1].Set(ctx, "commander", "doomed", 0).Err()
		}
		if err == nil {
			_, err = call(ctx, "POST", "/apiv2/key/"+url.PathEscape(list.Connections[0].ConID)+"/commander?action=delete")
		}
		for i, want := range []int64{1, 0} {
			var got int64
			if err == nil {
				got, err = dbs[i].Exists(ctx, "commander").Result()
			}
			if err == nil && got != want {
				err = wrongResult(fmt.Sprintf("after a deletion in database 1, EXISTS in database %d is %d", i, got))
			}
		}
		return n, err
	}
}
