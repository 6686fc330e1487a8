//go:build linux

package e2e

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftkv/raftkv/internal/testenv"
	"github.com/raftkv/raftkv/selftest"
)

var (
	soakFor    = flag.Duration("soak", 0, "how long TestMemorySoak goes on; it does two rounds at least")
	soakPause  = flag.Duration("soak.pause", 0, "pause of each client of TestMemorySoak between commands, once the nodes are full")
	soakBudget = flag.Int("soak.mib", 128, "memory limit of each node of TestMemorySoak and TestDataFillsItsShareOfTheBudget")
)

// inCgroups returns an Options.Wrap that runs each node in a memory cgroup of its own, below that of the test.
func inCgroups(t *testing.T, nodes, bytes int) func(int, []string) []string {
	wrap, _ := inResizableCgroups(t, nodes, bytes)
	return wrap
}

func inResizableCgroups(t *testing.T, nodes, bytes int) (wrap func(int, []string) []string, resize func(bytes int)) {
	own, _ := os.ReadFile("/proc/self/cgroup")
	var parent, limit, swap string
	if m := regexp.MustCompile(`(?m)^\d+:memory:(.*)$`).FindSubmatch(own); m != nil {
		parent, limit, swap = "/sys/fs/cgroup/memory"+string(m[1]), "memory.limit_in_bytes", "memory.swappiness"
	} else if m := regexp.MustCompile(`(?m)^0::(.*)$`).FindSubmatch(own); m != nil {
		parent, limit, swap = "/sys/fs/cgroup"+string(m[1]), "memory.max", "memory.swap.max"
	} else {
		testenv.Unavailable(t, "there are no cgroups")
	}
	var groups []string
	for range nodes {
		group, err := os.MkdirTemp(parent, "raftkv-test-")
		if err == nil {
			t.Cleanup(func() { os.Remove(group) })
			err = os.WriteFile(group+"/"+limit, fmt.Append(nil, bytes), 0)
		}
		if err != nil {
			testenv.Unavailable(t, "no memory cgroup can be made: "+err.Error())
		}
		_ = os.WriteFile(group+"/"+swap, []byte("0"), 0) // missing without swap
		groups = append(groups, group)
		logPeak(t, group, bytes)
	}
	wrap = func(node int, argv []string) []string {
		return append([]string{"sh", "-c", `echo $$ > "$0/cgroup.procs" && exec "$@"`, groups[node-1]}, argv...)
	}
	return wrap, func(bytes int) {
		for _, group := range groups {
			if err := os.WriteFile(group+"/"+limit, fmt.Append(nil, bytes), 0); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// logPeak samples the anonymous memory of a cgroup, and logs the highest value when the test ends.
// The kernel's own peak includes the page cache, which fills any limit.
func logPeak(t *testing.T, group string, limit int) {
	anonymous, peak := regexp.MustCompile(`(?m)^(?:rss|anon) (\d+)$`), 0
	var sampler sync.WaitGroup
	sampler.Go(func() {
		for tick := time.Tick(5 * time.Millisecond); t.Context().Err() == nil; <-tick {
			stat, _ := os.ReadFile(group + "/memory.stat")
			if m := anonymous.FindSubmatch(stat); m != nil {
				n, _ := strconv.Atoi(string(m[1]))
				peak = max(peak, n)
			}
		}
	})
	t.Cleanup(func() {
		sampler.Wait()
		t.Logf("peak of anonymous memory: %d of %d MiB", peak>>20, limit>>20)
	})
}

// gauge returns a metric, or 0 while the node does not answer.
func gauge(t *testing.T, n *selftest.Node, name string) int {
	_, text, _ := n.Get(t.Context(), "/metrics")
	_, rest, _ := strings.Cut(string(text), "\n"+name+" ")
	line, _, _ := strings.Cut(rest, "\n")
	v, _ := strconv.ParseFloat(line, 64)
	return int(v)
}

func isOOM(err error) bool {
	return err != nil && strings.Contains(err.Error(), "OOM command not allowed")
}

// soakClient writes every type until OOM, then deletes a little, and remembers what was acknowledged.
type soakClient struct {
	id     int
	random *rand.Rand
	step   int
	acked  map[string]int // key: the last step that is known to have written it
	ledger []string       // acknowledged members of a set that is never deleted
	ooms   *atomic.Int64
}

func (s *soakClient) command() []string {
	key := func(kind string) string { return fmt.Sprint(kind, ":", s.id, ":", s.random.IntN(*soakBudget/32)) }
	many := func(head ...string) []string {
		value := strings.Repeat("v", 8<<s.random.IntN(7))
		for range 200 {
			n := strconv.Itoa(s.random.IntN(100_000))
			head = append(head, n, value+n)
		}
		return head
	}
	// The largest requests that the budget allows, up to a budget of 512 MiB.
	switch scale := *soakBudget; s.random.IntN(600) {
	case 0:
		return []string{"GETSET", "largest", strings.Repeat("l", min(scale*40, 9000)<<10)}
	case 1:
		return append([]string{"RPUSH", key("list")}, slices.Repeat([]string{"1"}, min(scale*900, 196_000))...)
	case 2, 3:
		return []string{"MGET", "largest", "largest", "largest"}[:2+s.random.IntN(3)]
	}
	switch s.random.IntN(26) {
	case 0:
		return many("HSET", key("hash"))
	case 1:
		return many("SADD", key("set"))
	case 2:
		return many("ZADD", key("zset"))
	case 3:
		return many("RPUSH", key("list"))
	case 4:
		return many("XADD", key("stream"), "*")
	case 5:
		return []string{"SETRANGE", key("zeros"), strconv.Itoa(s.random.IntN(1 << 20)), "x"}
	case 6:
		return []string{"EVAL", "for i = 1, 50 do redis.call('LPUSH', KEYS[1], string.rep('s', 4000)) end", "1", key("list")}
	case 7:
		return []string{"SUNIONSTORE", key("union"), key("set"), key("set")}
	case 8:
		return []string{"HGETALL", key("hash")}
	case 9:
		return []string{"LRANGE", key("list"), "0", "-1"}
	case 10:
		return []string{"XRANGE", key("stream"), "-", "+"}
	case 11:
		return []string{"XREAD", "STREAMS", key("stream"), "0"}
	case 12:
		return many("PFADD", key("hll"))
	case 13:
		return []string{"GEOADD", key("geo"), fmt.Sprint(s.random.Float64()), "1", strconv.Itoa(s.step)}
	case 14:
		return []string{"SETBIT", key("bits"), strconv.Itoa(s.random.IntN(1 << 22)), "1"}
	case 15:
		return []string{"SORT", key("set"), "ALPHA"}
	case 16:
		return []string{"ZUNION", "2", key("zset"), key("zset"), "WITHSCORES"}
	case 17:
		return []string{"EVAL", "return redis.call('LRANGE', KEYS[1], 0, -1)", "1", key("list")}
	case 18:
		return []string{"PUBLISH", "news", strings.Repeat("m", 200_000)}
	case 19, 20:
		return []string{"SADD", "ledger", fmt.Sprint(s.id, ":", s.step)}
	}
	return []string{"SET", key("checked"), fmt.Sprintf("%09d", s.step) + strings.Repeat("x", s.random.IntN(400_000))}
}

func (s *soakClient) run(ctx context.Context, c *selftest.Cluster) {
	for ctx.Err() == nil {
		conn, err := selftest.Dial(ctx, c.Nodes[s.random.IntN(len(c.Nodes))].Client)
		if err != nil {
			continue
		}
		for outcome := selftest.OK; outcome != selftest.Unknown && ctx.Err() == nil; s.step++ {
			args := s.command()
			_, outcome, err = conn.Do(attempt, args...)
			switch {
			case args[0] == "SET" && outcome == selftest.OK:
				s.acked[args[1]] = s.step
			case args[1] == "ledger":
				if outcome == selftest.OK {
					s.ledger = append(s.ledger, args[2])
				}
			case isOOM(err) && s.ooms.Add(1)%4 == 0 && args[0] != "SET":
				_, outcome, _ = conn.Do(attempt, "DEL", args[1])
			}
			if s.ooms.Load() > 0 {
				time.Sleep(*soakPause)
			}
		}
		conn.Close()
	}
}

// Three nodes in cgroups are kept at their limit while leaders and followers are killed and catch up from snapshots.
func TestMemorySoak(t *testing.T) {
	testenv.FullOnly(t)
	parallel(t)
	c := start(t, selftest.Options{Wrap: inCgroups(t, 3, *soakBudget<<20)})
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	var ooms atomic.Int64
	clients := make([]*soakClient, 6)
	for i := range clients {
		clients[i] = &soakClient{id: i, random: rand.New(rand.NewPCG(1, uint64(i))), acked: map[string]int{}, ooms: &ooms}
		running.Go(func() { clients[i].run(ctx, c) })
	}
	await := func(what string, ok func() bool) {
		t.Helper()
		ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
		defer cancel()
		if err := selftest.Until(ctx, what, func() (bool, error) { return c.Deaths() != nil || ok(), nil }); err != nil || c.Deaths() != nil {
			t.Fatal(err, c.Deaths())
		}
	}
	rounds, highest := 0, 0
	for began := time.Now(); rounds < 2 || time.Since(began) < *soakFor; rounds++ {
		for _, n := range c.Nodes {
			stalled(t, n.Client, 3, func(int) string { return "SUBSCRIBE news\r\n" })
		}
		before := ooms.Load()
		await("writes to be refused", func() bool { return ooms.Load() > before+20 })
		victim := leader(t, c)
		if rounds%2 == 1 {
			victim = follower(t, c)
		}
		highest = max(highest, gauge(t, victim, "go_gc_heap_live_bytes"))
		victim.Kill()
		s, err := leader(t, c).Status(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		for _, n := range others(c, victim) {
			await("the log to be compacted", func() bool {
				now, err := n.Status(t.Context())
				return err == nil && now.LogFirstIndex > s.LastIndex+20
			})
		}
		startOne(t, c, victim)
		await("a snapshot to be fetched", func() bool { return gauge(t, victim, "raftkv_fetches_total") > 0 })
		t.Logf("round %d ended after %v", rounds+1, time.Since(began).Round(time.Second))
	}
	stop()
	running.Wait()
	sameState(t, c)
	l := leader(t, c)
	for _, s := range clients {
		for _, member := range s.ledger {
			if do(t, l, "SISMEMBER", "ledger", member) != "1" {
				t.Errorf("%s was acknowledged and is missing", member)
			}
		}
		for key, step := range s.acked {
			if got, err := strconv.Atoi(do(t, l, "GETRANGE", key, "0", "8")); err != nil || got < step {
				t.Errorf("%s is of step %d (%v), but step %d was acknowledged", key, got, err, step)
			}
		}
	}
	if err := c.Deaths(); err != nil {
		t.Fatal(err)
	}
	t.Logf("%d rounds of kill and catch-up, %d OOM replies, live heap of up to %d MiB before a kill", rounds, ooms.Load(), highest>>20)
}

// A node is filled until OOM, is rewritten at that size, and restarts within its cgroup.
func TestDataFillsItsShareOfTheBudget(t *testing.T) {
	testenv.FullOnly(t)
	parallel(t)
	c := start(t, selftest.Options{Voters: 1, Wrap: inCgroups(t, 1, *soakBudget<<20)})
	n := leader(t, c)
	until(t, "a limit", func() (bool, error) { return gauge(t, n, "raftkv_data_limit_bytes") > 0, nil })
	const batch, size = 64, 8000
	conn, value := connTo(t, n), strings.Repeat("x", size)
	write := func(i int) (stored bool) {
		args := []string{"MSET"}
		for k := range batch {
			args = append(args, fmt.Sprint(k, ":", i), value)
		}
		until(t, "a write", func() (bool, error) {
			_, _, err := conn.Do(time.Minute, args...)
			stored = err == nil
			return stored || isOOM(err), err
		})
		return stored
	}
	batches := 0
	for write(batches) {
		batches++
	}
	used := gauge(t, n, "raftkv_data_bytes")
	t.Logf("OOM at %d MiB of data (%d MiB of values) in %d MiB", used>>20, batches*batch*size>>20, *soakBudget)
	until(t, "a warning in the status", func() (bool, error) {
		_, status, err := n.Get(t.Context(), "/status")
		return strings.Contains(string(status), "memory is full"), err
	})
	batches--
	for k := range batch {
		do(t, n, "DEL", fmt.Sprint(k, ":", batches))
	}
	for i := range max(batches/3, 300) {
		if !write(i % batches) {
			t.Fatal("OOM below the limit")
		}
	}
	for i := range 1000 {
		if err := conn.conn.Send("SETRANGE", fmt.Sprint("zeros", i), "4000000", "x"); err != nil {
			t.Fatal(err)
		}
	}
	until(t, "the pipeline to be refused", func() (bool, error) { return gauge(t, n, "raftkv_oom_refusals_total") >= 1000, c.Deaths() })
	keys := do(t, n, "DBSIZE")
	n.Kill()
	startOne(t, c, n)
	if got := do(t, n, "DBSIZE"); got != keys || c.Deaths() != nil {
		t.Errorf("%s keys after the restart, want %s; %v", got, keys, c.Deaths())
	}
}

// Kubernetes and systemd can raise the limit of a running node. Data above the old limit must not count as pressure.
func TestNodeUsesARaisedCgroupLimit(t *testing.T) {
	testenv.FullOnly(t)
	parallel(t)
	wrap, resize := inResizableCgroups(t, 1, 128<<20)
	c := start(t, selftest.Options{Voters: 1, Wrap: wrap})
	n := leader(t, c)
	resize(1 << 30)
	until(t, "a higher limit", func() (bool, error) { return gauge(t, n, "raftkv_data_limit_bytes") > 512<<20, nil })
	for i := range 150 {
		do(t, n, "SET", fmt.Sprint(i), strings.Repeat("x", 1<<20))
	}
	until(t, "a collection", func() (bool, error) {
		_, _, err := n.Get(t.Context(), "/debug/pprof/heap?gc=1")
		return err == nil, err
	})
	for range 300 { // under pressure a node of 128 MiB accepts 256
		if _, _, err := connTo(t, n).Do(time.Minute, "GET", "missing"); err != nil {
			t.Fatal(err)
		}
	}
}

func TestEvictionSparesKeysThatAFollowerReads(t *testing.T) {
	testenv.FullOnly(t)
	parallel(t)
	c := start(t, selftest.Options{YAML: fixedLeader + "memory: {maxmemory: 8MiB, maxmemory_policy: allkeys-lfu}\n"})
	f := follower(t, c)
	until(t, "the configured limit", func() (bool, error) { return gauge(t, f, "raftkv_data_limit_bytes") == 8<<20, nil })
	hot, value := []string{"a", "b", "c", "d", "e"}, strings.Repeat("x", 16<<10)
	for _, key := range hot {
		do(t, f, "SET", key, "v")
	}
	for i := range 1200 {
		do(t, f, "SET", fmt.Sprint(i), value)
		if key := hot[i%len(hot)]; do(t, f, "GET", key) != "v" {
			t.Fatalf("%s was evicted after %d writes", key, i)
		}
	}
	if count, _ := strconv.Atoi(do(t, f, "OBJECT", "FREQ", "a")); count < 100 {
		t.Errorf("OBJECT FREQ is %d after 240 reads", count)
	}
	do(t, f, "CONFIG", "SET", "maxmemory", "1mb")
	until(t, "eviction", func() (bool, error) { return gauge(t, f, "raftkv_data_bytes") <= 1<<20, nil })
	sameState(t, c)
}

func TestMemberWithTooLittleMemoryIsRefused(t *testing.T) {
	testenv.FullOnly(t)
	parallel(t)
	c := start(t, selftest.Options{Voters: 1, Wrap: func(node int, argv []string) []string {
		return slices.Concat([]string{"env", "RAFTKV_MEMORY_BUDGET=" + map[int]string{1: "1GiB", 2: "64MiB"}[node]}, argv)
	}})
	l := leader(t, c)
	until(t, "a limit", func() (bool, error) { return gauge(t, l, "raftkv_data_limit_bytes") > 0, nil })
	do(t, l, "SETRANGE", "a", "8000000", "x")
	do(t, l, "SETRANGE", "b", "8000000", "x")
	small, err := c.Add()
	if err == nil {
		err = small.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	conn := connTo(t, l)
	until(t, "the refusal", func() (bool, error) {
		_, _, err := conn.Do(attempt, "RAFT", "MEMBER", "ADD", small.Name, small.Peer)
		if err == nil {
			t.Fatal("it was added")
		}
		return strings.Contains(err.Error(), "give it more memory"), err
	})
	do(t, l, "DEL", "b")
	changeMember(t, c, "ADD", small)
	until(t, "the limit of the smaller node", func() (bool, error) { return gauge(t, l, "raftkv_data_limit_bytes") < 64<<20, nil })
}
