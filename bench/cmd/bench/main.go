// Command bench starts raftkv and its peers as clusters on loopback, drives
// all of them with one load generator and prints markdown tables.
//
// Read main.go for the flags, then measure.go.
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

var (
	binDir    = flag.String("bin", "", "directory of the built systems, kept for the next run (default: a temp directory, built anew)")
	dataDir   = flag.String("data", "", "scratch directory for data (default: a temp directory)")
	names     = flag.String("system", "raftkv,etcd,hraft-bolt,hraft-bolt-tuned,hraft-wal,dragonboat,redis-single", "systems, comma-separated")
	extra     = flag.String("systems", "", "a further systems.json whose entries are added to the built-in ones")
	tests     = flag.String("tests", "write,pipe,read,stale,mixed,large", "write,pipe,read,stale,mixed,large,append,collections,script,follower,sustained,sustained-16k,full,sizes,catchup,steady,distant,failover,failover-fast,freeze,freeze-fast,restart,fsync")
	clients   = flag.String("clients", "1,64,256,1024", "client counts")
	dur       = flag.Duration("d", 1200*time.Millisecond, "measured time of one run")
	warm      = flag.Duration("warm", 300*time.Millisecond, "warm-up of one run")
	long      = flag.Duration("long", 30*time.Second, "least measured time of one run of the tests sustained, sustained-16k and full")
	reps      = flag.Int("reps", 3, "repetitions; the table has the median, without -interleave the one with the least noise")
	keys      = flag.Int("keys", 100000, "key space")
	value     = flag.Int("value", 256, "value bytes")
	rkeys     = flag.Int("restart-keys", 1000000, "keys of the restart test")
	rupdates  = flag.Int("restart-updates", 0, "overwrites of random keys between the load and the restart")
	scatter   = flag.Bool("scatter", false, "load keys in scattered order, as the test steady always does")
	skeys     = flag.Int("steady-keys", 3000000, "keys of -value bytes in the test steady")
	rate      = flag.Float64("rate", 8000, "requests per second in the test steady")
	steadyFor = flag.Duration("steady", 75*time.Second, "measured time of the test steady")
	roundTrip = flag.Duration("round-trip", 80*time.Millisecond, "round trip between nodes in the test distant")
	budget    = flag.Int("budget", 1024, "MiB of memory for each node in the tests full, sizes and catchup")
	fills     = flag.String("fill", "5,90", "how full the nodes are in the test full, in ascending percent of the data limit")
	doBuild   = flag.Bool("build", true, "build raftkv, and the peers that -bin lacks; false uses the programs in -bin")
	failN     = flag.Int("failovers", 5, "leader kills or freezes")
	jsonOut   = flag.String("json", "", "append one JSON line per run to this file")
	keep      = flag.Bool("keep", false, "keep the scratch directory")
	slowSync  = flag.Duration("sync-delay", 0, "make each fsync and fdatasync of the systems take this much longer, as on a slower disk; needs strace")
	srcDir    = flag.String("src", ".", "the bench module's directory (for building peers)")
	noiseMax  = flag.Float64("noise", 0.25, "repeat a run during which other processes used more user-mode cores than this")
	together  = flag.Bool("interleave", true, "keep all systems up and take turns, load by load; the table shows the median repetition")
	quiet     = flag.Duration("wait-quiet", 0, "wait this long in all, before runs, for other processes to use little CPU")
	retries   = flag.Int("retries", 1, "how often to repeat it")
	all       []*cluster
	allMu     sync.Mutex
	jsonFile  *os.File
)

// check ends the run, with the tables of what was measured until then.
func check(err error) {
	if err != nil {
		cleanup()
		report(os.Stdout)
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func cleanup() {
	allMu.Lock()
	defer allMu.Unlock()
	for _, c := range all {
		c.stop()
	}
}

// numbers parses the comma-separated integers of a flag.
func numbers(list string) (out []int) {
	for x := range strings.SplitSeq(list, ",") {
		n, err := strconv.Atoi(x)
		check(err)
		out = append(out, n)
	}
	return out
}

func main() {
	flag.Parse()
	if *slowSync > 0 {
		_, err := exec.LookPath("strace")
		check(err)
	}
	tmp, err := os.MkdirTemp("", "raftbench")
	check(err)
	if *binDir == "" {
		*binDir = filepath.Join(tmp, "bin")
	}
	if *dataDir == "" {
		*dataDir = filepath.Join(tmp, "data")
	}
	*binDir, _ = filepath.Abs(*binDir)
	*dataDir, _ = filepath.Abs(*dataDir)
	check(os.MkdirAll(*binDir, 0o755))
	check(os.MkdirAll(*dataDir, 0o755))
	if !*keep {
		defer os.RemoveAll(tmp)
	}
	if *jsonOut != "" {
		jsonFile, err = os.OpenFile(*jsonOut, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
		check(err)
	}
	sig := make(chan os.Signal, 1)
	signal.Notify(sig, os.Interrupt, syscall.SIGTERM)
	go func() { <-sig; cleanup(); os.RemoveAll(tmp); os.Exit(130) }()

	var systems []*system
	check(json.Unmarshal(builtin, &systems))
	if *extra != "" {
		b, err := os.ReadFile(*extra)
		check(err)
		var more []*system
		check(json.Unmarshal(b, &more))
		systems = append(systems, more...)
	}
	var run []*system
	for _, n := range strings.Split(*names, ",") {
		i := slices.IndexFunc(systems, func(s *system) bool { return s.Name == n })
		if i < 0 {
			check(fmt.Errorf("no system %q", n))
		}
		run = append(run, systems[i])
	}
	for _, s := range run {
		if s.Build == nil || !*doBuild {
			continue
		}
		var a []string
		out := ""
		for i, x := range s.Build.Cmd {
			a = append(a, expand(x, tdata{Bin: *binDir}))
			if i > 0 && s.Build.Cmd[i-1] == "-o" {
				out = a[i]
			}
		}
		if _, err := os.Stat(out); err == nil && out != "" && !s.Build.Always {
			continue
		}
		cmd := exec.Command(a[0], a[1:]...)
		cmd.Dir = filepath.Join(*srcDir, s.Build.Dir)
		cmd.Stderr = os.Stderr
		fmt.Fprintln(os.Stderr, "building", s.Name)
		check(cmd.Run())
	}
	cls, percents := numbers(*clients), numbers(*fills)
	has := func(t string) bool { return slices.Contains(strings.Split(*tests, ","), t) }
	if *together {
		interleaved(run, has, cls)
	}
	for rep := 0; rep < *reps; rep++ {
		for _, s := range run {
			if l := cells(s, has, cls); len(l) > 0 && !*together {
				c := ready(s)
				for _, x := range l {
					c.run(x, rep)
				}
				c.stop()
			}
			if has("fsync") {
				for _, n := range []int{1, 64, 256} {
					c := newCluster(s, false)
					c.startAll()
					c.leaderFirst()
					fsyncs = append(fsyncs, c.fsyncs(n))
					fmt.Fprintln(os.Stderr, fsyncs[len(fsyncs)-1])
					c.stop()
				}
			}
			for _, f := range []struct {
				test string
				sig  syscall.Signal
				fast bool
			}{{"failover", syscall.SIGKILL, false}, {"failover-fast", syscall.SIGKILL, true}, {"freeze", syscall.SIGSTOP, false}, {"freeze-fast", syscall.SIGSTOP, true}} {
				if s.Nodes < 3 || !has(f.test) || f.fast && len(s.Fast) == 0 {
					continue
				}
				c := newCluster(s, f.fast)
				c.startAll()
				c.leaderFirst()
				time.Sleep(2 * time.Second)
				g := c.failover(*failN, f.sig)
				var ms []string
				for _, x := range g {
					ms = append(ms, strconv.Itoa(int(x.Milliseconds())))
				}
				slices.Sort(g)
				l := fmt.Sprintf("| %s | %s | %d | %s |", s.Name, f.test, g[len(g)/2].Milliseconds(), strings.Join(ms, ", "))
				fmt.Fprintln(os.Stderr, l)
				failovers = append(failovers, l)
				c.stop()
			}
			if has("full") && s.BudgetEnv != "" {
				full(s, rep, percents)
			}
			if has("sizes") && s.BudgetEnv != "" {
				changingSizes(s)
			}
			if has("steady") && s.SnapshotCmd != "" {
				steady(s, rep)
			}
			if has("distant") && s.PeerListenEnv != "" {
				distant(s, rep)
			}
			if has("catchup") && s.BudgetEnv != "" && s.Nodes >= 3 {
				l := catchUp(s)
				fmt.Fprintln(os.Stderr, l)
				catchUps = append(catchUps, l)
			}
			if has("restart") {
				l := restart(s, rep)
				fmt.Fprintln(os.Stderr, l)
				restarts = append(restarts, l)
			}
		}
	}
	report(os.Stdout)
	cleanup()
	if len(notCounted) > 0 {
		os.Exit(1)
	}
}
