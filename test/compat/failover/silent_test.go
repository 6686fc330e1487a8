package failover

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/raftkv/raftkv/internal/tcpproxy"
	"github.com/raftkv/raftkv/selftest"
	"github.com/raftkv/raftkv/test/compat/cluster"
)

// lossWindow is how long after a node's failure its blocked workers may still take jobs.
const lossWindow = 2 * time.Second

// Idle workers reach a follower through a TCP proxy. The follower fails without closing a connection, and never
// comes back with its memory. Every job that is pushed after lossWindow runs once the proxy has moved on.
func TestWorkersOfASilentNodeLoseNoLaterJob(t *testing.T) {
	c := start(t, selftest.Options{Bin: build(t), YAML: "redis: {on_unavailable: close}\n"})
	c.Close()
	links, err := selftest.NewLinks(c)
	must(t, err)
	t.Cleanup(links.Close)
	must(t, c.Start())
	home := c.Nodes[0]
	for name, fail := range map[string]func(){"frozen": home.Pause, "cut off": func() { links.Isolate(home) }} {
		t.Run(name, func(t *testing.T) {
			must(t, c.Ready(deadline(t)))
			leader := leaderOtherThan(t, c, home)
			proxy, err := tcpproxy.New(cluster.Host(0)+":0", home.Client)
			must(t, err)
			t.Cleanup(func() { proxy.Close() })
			const threads, sidekiqJobs = 5, 10
			stopFile := filepath.Join(t.TempDir(), "stop")
			sidekiq := spawn(t, "env", "REDIS_URL=redis://"+proxy.Addr(), "sidekiq", "-c", strconv.Itoa(threads), "-r", "../queues/queues.rb")
			celery := spawn(t, python, "workers.py", "celery", "work", proxy.Addr(), stopFile)
			atHome, atLeader := connect(t, home), connect(t, leader)
			must(t, selftest.Until(deadline(t), "all workers to block", func() (bool, error) {
				info, err := atHome.InfoMap(t.Context(), "clients").Result()
				return info["Clients"]["blocked_clients"] == strconv.Itoa(threads+1), err
			}))

			fail()
			time.Sleep(lossWindow) // the promise under test is about real time
			for n := range sidekiqJobs {
				job := fmt.Sprintf(`{"class":"Job","queue":"default","args":[%d],"jid":"job-%[1]d"}`, n)
				must(t, atLeader.LPush(t.Context(), "queue:default", job).Err())
			}
			producer := spawn(t, python, "workers.py", "celery", "produce", leader.Client, stopFile)
			must(t, selftest.Until(deadline(t), "Celery's jobs", func() (bool, error) {
				n, err := atLeader.LLen(t.Context(), "celery").Result()
				return n > 0, err
			}))
			must(t, os.WriteFile(stopFile, nil, 0o600))
			producer.await(t, "Celery's producer", "added ", 1)
			celeryJobs, err := strconv.Atoi(producer.lines("added ")[0])
			must(t, err)
			for queue, want := range map[string]int{"queue:default": sidekiqJobs, "celery": celeryJobs} {
				if n, err := atLeader.LLen(t.Context(), queue).Result(); err != nil || int(n) != want {
					t.Errorf("%s holds %d of %d jobs (%v)", queue, n, want, err)
				}
			}

			home.Kill()
			links.Heal()
			must(t, home.Start())
			if t.Failed() {
				return
			}
			proxy.Close()
			proxy, err = tcpproxy.New(proxy.Addr(), leader.Client)
			must(t, err)
			wantEachJobOnce(t, "Sidekiq", sidekiq, "acknowledged\t", sidekiqJobs)
			wantEachJobOnce(t, "Celery", celery, "ran ", celeryJobs)
		})
	}
}

func connect(t *testing.T, n *selftest.Node) *redis.Client {
	db := redis.NewClient(&redis.Options{Addr: n.Client, MaxRetries: -1, ReadTimeout: time.Minute})
	t.Cleanup(func() { db.Close() })
	return db
}

func wantEachJobOnce(t *testing.T, library string, worker *output, prefix string, jobs int) {
	t.Helper()
	worker.await(t, library, prefix, jobs)
	ran := worker.lines(prefix)
	if distinct := slices.Compact(slices.Sorted(slices.Values(ran))); len(ran) != jobs || len(distinct) != jobs {
		t.Errorf("%s ran %v, want each of %d jobs once", library, ran, jobs)
	}
}
