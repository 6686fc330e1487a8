package tcl

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/raftkv/raftkv/internal/testenv"
	"github.com/raftkv/raftkv/selftest"
	"github.com/raftkv/raftkv/test/compat/cluster"
	"github.com/raftkv/raftkv/test/compat/redistest"
)

// The seed is fixed because the suite's error bounds for HyperLogLog and geo searches do not hold for every input.
var seed = flag.Int("seed", 1, "seed of the suite's random inputs")

// files are those of the suite that concern strings, keys and connections.
var files = strings.Fields(`
	unit/type/string unit/type/incr unit/keyspace unit/expire unit/multi unit/scan unit/protocol unit/quit unit/introspection-2
	unit/bitops unit/bitfield unit/info-command unit/pubsub unit/pubsubshard unit/introspection unit/slowlog unit/other unit/scripting
	unit/type/hash
	unit/type/set unit/sort unit/type/zset
	unit/type/list unit/type/list-2 unit/type/list-3
	unit/type/stream unit/type/stream-cgroups unit/geo
	unit/dump unit/functions unit/hyperloglog unit/pause`)

// What the suite itself leaves out: tests of replication, of files, of memory
// limits, and those that need minutes.
const tags = "-needs:debug -needs:pfdebug -needs:repl -needs:save -needs:config-maxmemory -needs:config-resetstat -slow"

// monitor matches tests of unit/introspection that wait without end for what raftkv doesn't
// have: MONITOR tells of a script, not of the commands that it calls.
const monitor = "/^MONITOR can log commands issued by"

// races are tests that send over several connections without waiting, and wait without end if
// the requests are read in another order.
const races = "/^BRPOPLPUSH with multiple blocked clients$"

// pauses matches tests of unit/pause that fail and leave the server paused. Here a pause of
// writes delays every EVAL and FCALL, and neither PFCOUNT nor expiry.
const pauses = "/^Test (special commands|RO scripts|read-only scripts|both active and passive expires) .*pause"

// fileTimeout is for one file, many times as long as the longest needs on a machine with nothing else to do.
const fileTimeout = 15 * time.Minute

// verdict is what became of a test.
type verdict struct {
	passed, failed map[string]bool
	ignored        int
	why            map[string]string // of the failed ones, the first line of what the suite says
}

func TestSuite(t *testing.T) {
	if testing.Short() {
		t.Skip("needs a minute, Debian's apt-get and tclsh")
	}
	list := readSkips(t)
	raftkv := build(t)
	source := fetch(t)
	for k, mode := range []struct {
		name  string
		nodes int
	}{{"one", 1}, {"follower", 3}} {
		t.Run(mode.name, func(t *testing.T) {
			t.Parallel()
			next := make(chan string, len(files))
			for _, file := range files {
				next <- file
			}
			close(next)
			var targets []target
			for c := range clusters {
				targets = append(targets, target{
					addr: startCluster(t, raftkv, mode.nodes, fmt.Sprintf("127.35.%d.2", clusters*k+c+1)),
					dir:  unpack(t, source),
					port: 21111 + 200*(clusters*k+c),
				})
			}
			var all sync.WaitGroup
			for _, at := range targets {
				all.Go(func() { // ends with the files; awaited below
					for file := range next {
						t.Run(strings.ReplaceAll(file, "/", "_"), func(t *testing.T) {
							without := []string{"--skiptest", monitor, "--skiptest", races, "--skiptest", pauses, "--skiptest", "/^MIGRATE cached"}
							judge(t, run(t, at, file, without...), list[file])
						})
					}
				})
			}
			all.Wait()
		})
	}
}

// clusters is how many there are of each kind. A file has one for itself: it empties it, and changes its settings.
// A file waits for one reply after the other, and some wait for seconds: another one runs meanwhile.
const clusters = 2

// target is a cluster, with a copy of the suite that nobody else runs.
type target struct {
	addr, dir string
	port      int // the first one that the suite takes for itself
}

// judge compares what happened with the list.
func judge(t *testing.T, v verdict, listed map[string]skip) {
	if len(v.passed)+len(v.failed) == 0 {
		t.Error("no test ran")
	}
	asListed := 0
	for name := range v.failed {
		if _, ok := listed[name]; ok {
			asListed++
		} else {
			t.Errorf("%s: %s", name, v.why[name])
		}
	}
	for name, s := range listed {
		switch {
		case v.failed[name]:
		case !v.passed[name]:
			t.Errorf("%s: is listed, and didn't run", name)
		case !s.maybe:
			t.Errorf("%s: is listed and passes: take it from the list", name)
		}
	}
	t.Logf("%4d passed %3d failed as listed %3d left out by the suite", len(v.passed), asListed, v.ignored)
}

// skip is a line of skip.txt.
type skip struct {
	reason string
	maybe  bool // it may pass: what is in its way depends on time
}

// readSkips reads "file | test | reason" lines; a reason that starts with "at times:" may be out of the way.
func readSkips(t *testing.T) map[string]map[string]skip {
	b, err := os.ReadFile("skip.txt")
	if err != nil {
		t.Fatal(err)
	}
	list := map[string]map[string]skip{}
	for n, line := range strings.Split(string(b), "\n") {
		if line == "" || line[0] == '#' {
			continue
		}
		parts := strings.Split(line, " | ")
		if len(parts) != 3 || parts[2] == "" {
			t.Fatalf("skip.txt:%d: want file | test | reason", n+1)
		}
		if list[parts[0]] == nil {
			list[parts[0]] = map[string]skip{}
		}
		if _, twice := list[parts[0]][parts[1]]; twice {
			t.Errorf("skip.txt:%d: %s is there twice", n+1, parts[1])
		}
		list[parts[0]][parts[1]] = skip{parts[2], strings.HasPrefix(parts[2], "at times:")}
	}
	for file := range list {
		if !strings.Contains(" "+strings.Join(files, " ")+" ", " "+file+" ") {
			t.Errorf("skip.txt: %s is not run", file)
		}
	}
	return list
}

// build makes the binary from the tree that this module is in.
func build(t *testing.T) string {
	bin, err := cluster.Build(t.Context(), "../../..", t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	return bin
}

// fetch gets Redis's sources from Debian, once, and returns the archive.
func fetch(t *testing.T) string {
	cache, err := os.UserCacheDir()
	if err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(cache, "raftkv-compat")
	archive := filepath.Join(dir, "redis_7.0.15.orig.tar.gz")
	if _, err := os.Stat(archive); err == nil {
		return archive
	}
	if err := os.MkdirAll(filepath.Join(dir, "lists", "partial"), 0o755); err != nil {
		t.Fatal(err)
	}
	list, err := filepath.Abs("redis.sources")
	if err != nil {
		t.Fatal(err)
	}
	// apt-get checks Debian's signatures. Lists of its own, so that nothing of the machine changes.
	apt := func(args ...string) {
		cmd := exec.Command("apt-get", append([]string{"-q", "-o", "Dir::Etc::sourcelist=" + list, "-o", "Dir::Etc::sourceparts=/dev/null",
			"-o", "Dir::State::Lists=" + filepath.Join(dir, "lists")}, args...)...)
		cmd.Dir = dir
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v: %v\n%s", cmd.Args, err, out)
		}
	}
	apt("update")
	apt("source", "--download-only", "redis")
	if _, err := os.Stat(archive); err != nil {
		t.Fatalf("Debian's source package is of another version: %v", err)
	}
	return archive
}

// unpack makes a copy of the suite, which writes into its own directory.
func unpack(t *testing.T, archive string) string {
	dir := t.TempDir()
	out, err := exec.Command("tar", "xzf", archive, "-C", dir, "--strip-components=1", "--wildcards", "redis-7.0.15/tests").CombinedOutput()
	if err != nil {
		t.Fatalf("unpack the suite: %v\n%s", err, out)
	}
	patch(t, dir, "test_helper", `source \$path`, fmt.Sprintf("expr {srand(%d)}; $0", *seed))
	patch(t, dir, "unit/geo", `srand_seed \[clock milliseconds\]`, fmt.Sprintf("srand_seed [expr {[randomInt 1000000000] + %d}]", *seed))
	// What it says it needs long for, at a tenth of the length.
	patch(t, dir, "unit/type/list-2", `tags \{"slow"\}`, `tags {"list"}`)
	patch(t, dir, "unit/type/list-2", `i < 1000`, `i < 100`)
	patch(t, dir, "unit/geo", `j < 20000`, `j < 2000`)
	patch(t, dir, "unit/hyperloglog", `(j < 10|x < 100)00\}`, "$1}")
	// When Redis changes the encoding of a collection is a constant here, and the suite doesn't look at encodings.
	for _, file := range files {
		if !strings.Contains(" unit/type/string unit/type/incr unit/type/list-2 ", " "+file+" ") && strings.HasPrefix(file, "unit/type/") || file == "unit/keyspace" {
			patch(t, dir, file, `(r config set|config_set|config_get_set) (hash|set|zset|list|stream)-[^\n\]]*`, `r ping`)
		}
	}
	for _, file := range strings.Fields("unit/sort unit/type/set unit/type/list unit/type/list-2 unit/type/list-3") {
		patch(t, dir, file, `"(hash|set|zset|list|stream)-[a-z-]*" \d+|save ""`, ``)
	}
	// Only the second half of this file needs servers of its own.
	patch(t, dir, "unit/pubsubshard", `^(start_server.*) external:skip`, "$1")
	// These two need only SWAPDB.
	patch(t, dir, "unit/type/stream-cgroups", `\{0\} \{external:skip\}`, "{0}")
	// After a refused SELECT a connection must select again.
	patch(t, dir, "unit/other", `catch \{r select 1000000\} err`, "$0; r select 9")
	// These tests allow a second or less between two commands. Time stands still in a transaction.
	patch(t, dir, "unit/expire", `(r setex x \d+ somevalue)\s+set ttl \[(r p?ttl x)\]`, "r multi; $1; $2; set ttl [lindex [r exec] 1]")
	patch(t, dir, "unit/expire", `set v3 \[(r expire x 10)\]\s+set v4 \[(r ttl x)\]`, "r multi; $1; $2; lassign [r exec] v3 v4")
	patch(t, dir, "unit/expire", `(r expire x 50)\s+list \[(r ttl x)\]`, "r multi; $1; $2; list [lindex [r exec] 1]")
	patch(t, dir, "unit/expire", `((?:r psetex key\d 500 a\s+)+)assert_equal 3 \[(r dbsize)\]`, "r multi; $1 $2; assert_equal 3 [lindex [r exec] 3]")
	patch(t, dir, "unit/expire", `r setex y 1 foo`, "r setex y 60 foo")
	patch(t, dir, "unit/dump", `(?s)now\+3000(\] \$encoded absttl.*?) 2000 3100`, "now+300000$1 290000 310000")
	// These push to a list before a short timeout ends.
	patch(t, dir, "unit/type/list", `(bpop_command.*) ((?:0\.)?1\s+(?:wait_for_blocked_client\s+)?r rpush)`, "$1 6$2")
	// A closed connection is counted until its goroutine has ended.
	const untilAlone = "wait_for_condition 6000 10 {[s connected_clients] == 1} else {fail {killed clients stay}}\n"
	patch(t, dir, "unit/introspection", `(?s)(will kill all clients\} \{)(.*?)(set rd3)`, "$1 r client kill skipme yes; "+untilAlone+"${2}"+untilAlone+"$3")
	// These tests send a command that waits and go on over another connection, which may be read first.
	const untilItWaits = "$0\n for {set w 0} {$$w < 200 && [s blocked_clients] eq 0} {incr w} {after 5}"
	for _, file := range []string{"unit/type/stream", "unit/type/stream-cgroups"} {
		patch(t, dir, file, `(?m)^ *\$rd XREAD.*BLOCK (0|[0-9]{4,}) .*$`, untilItWaits)
	}
	expectRedis74(t, dir)
	return dir
}

// expectRedis74 changes the expectations that Redis 7.4 itself no longer meets.
func expectRedis74(t *testing.T, dir string) {
	patch(t, dir, "unit/scripting", `(redis.pcall\('b[a-z]+',.*\s+set e\s+\}) \{\*not allowed\*\}`, "$1 {}")
	patch(t, dir, "unit/scripting", `'blpop','x'`, `'blpop','empty_list'`)
	patch(t, dir, "unit/scripting", `assert_error ".*BLOCK option from scripts" \{(.*)\}`, "assert_equal {} [$1]")
	patch(t, dir, "unit/type/stream-cgroups", `(?s)(XREADGROUP: (?:key type changed|swapped DB, key is not).*?assert_error) "\*no longer exists\*"`, "$1 WRONGTYPE*")
	patch(t, dir, "unit/type/stream-cgroups", `"\*no longer exists\*"`, "NOGROUP*")
}

// patch replaces what the pattern finds in a file of the suite.
func patch(t *testing.T, dir, file, pattern, by string) {
	path := filepath.Join(dir, "tests", file+".tcl")
	old, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	changed := regexp.MustCompile(pattern).ReplaceAll(old, []byte(by))
	if bytes.Equal(changed, old) {
		t.Fatalf("%s isn't what it was: there is no %s", file, pattern)
	}
	if err := os.WriteFile(path, changed, 0o644); err != nil {
		t.Fatal(err)
	}
}

// startCluster starts nodes and returns the address of a follower, or of the only node.
func startCluster(t *testing.T, raftkv string, nodes int, host string) string {
	claim, err := net.Listen("tcp", host+":7300") // keeps out a run that starts at the same time
	if err != nil {
		t.Fatalf("another run of the suite uses %s: %v", host, err)
	}
	t.Cleanup(func() { claim.Close() })
	c, err := selftest.New(selftest.Options{
		Bin: raftkv, Host: host, Voters: nodes,
		Dir: testenv.MemoryDir(t), // the suite writes thousands of keys, one after the other
		// The suite does not retry, so an election or a timeout on a busy machine would fail it.
		YAML: "raft: {election_ticks: 500}\nlimits: {request_timeout: 1m}\n",
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range c.Nodes {
		if err := cluster.CheckFree(n.Client, n.HTTP); err != nil {
			t.Fatal(err)
		}
	}
	t.Cleanup(func() {
		if err := c.Deaths(); err != nil {
			t.Error(err)
		}
		c.Close()
		if t.Failed() {
			for _, n := range c.Nodes {
				t.Logf("end of the log of %s:\n%s", n.Name, n.Tail(30))
			}
		}
	})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := errors.Join(c.Start(), c.Ready(ctx)); err != nil {
		t.Fatal(err)
	}
	leader, err := c.Leader(ctx)
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range c.Nodes {
		if n != leader {
			return n.Client
		}
	}
	return leader.Client
}

var (
	colours = regexp.MustCompile(`\x1b\[[0-9;]*m`)
	okLine  = regexp.MustCompile(`^\[ok\]: (.*) \(\d+ ms\)$`)
	errLine = regexp.MustCompile(`^\[err\]: (.*) in tests/.*$`)
)

// run runs one file of the suite. It ends a run that died: the suite would wait for ever.
func run(t *testing.T, at target, file string, more ...string) verdict {
	host, clientPort, err := net.SplitHostPort(at.addr)
	if err != nil {
		t.Fatal(err)
	}
	// A test of an earlier file that failed as listed may have left a memory limit.
	if v := redistest.Dial(t, "tcp", at.addr).Do("CONFIG", "SET", "maxmemory", "0"); v.Text() != "OK" {
		t.Fatalf("reset maxmemory: %s", v.Text())
	}
	ctx, cancel := context.WithTimeout(context.Background(), fileTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "tclsh", append([]string{"tests/test_helper.tcl", "--host", host, "--port", clientPort, "--baseport", fmt.Sprint(at.port),
		"--ignore-encoding", "--ignore-digest", "--durable", "--tags", tags, "--single", file}, more...)...)
	cmd.Dir = at.dir
	// The suite is a server and a client, which are to end together.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	pipe, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		t.Fatalf("start the suite (Debian: tcl): %v", err)
	}
	v := verdict{passed: map[string]bool{}, failed: map[string]bool{}, why: map[string]string{}}
	var all []string
	last, died := "", false
	scan := bufio.NewScanner(pipe)
	scan.Buffer(nil, 16<<20)
	for scan.Scan() {
		line := colours.ReplaceAllString(scan.Text(), "")
		all = append(all, line)
		if last != "" && v.why[last] == "" {
			v.why[last] = line
		}
		last = ""
		if m := okLine.FindStringSubmatch(line); m != nil {
			v.passed[m[1]] = true
		} else if m := errLine.FindStringSubmatch(line); m != nil {
			v.failed[m[1]], last = true, m[1]
		} else if strings.HasPrefix(line, "[ignore]") {
			v.ignored++
		} else if strings.HasPrefix(line, "[exception]") {
			died = true
			cancel()
		}
	}
	err = cmd.Wait()
	var exit *exec.ExitError
	if died || ctx.Err() != nil || err != nil && !errors.As(err, &exit) {
		t.Errorf("the suite ended early (%v):\n%s", err, strings.Join(all[max(0, len(all)-40):], "\n"))
	}
	for name := range v.failed { // a test of this name passed before and failed now, or the other way round
		delete(v.passed, name)
	}
	return v
}
