//go:build linux

package e2e

import (
	"bufio"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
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

// commandShapes are the commands of a generator; a semicolon separates those that are sent together.
//
//	$str $hash $set $list $zset $stream   a key of that type; $any is one of any type
//	$value $name $n                       a value of up to 4 MiB, a name of up to 60 KB, a number
//	(a b)                                 these words, repeated up to 300 times
//	~                                     a space within a word
var commandShapes = strings.Split(`SET $str $value
APPEND $str $value
SETRANGE $str 3000000 $name
MSET ($str $name)
MGET ($str)
GETDEL $str
BITOP XOR $str ($str)
LCS $str $str
COPY $any $any REPLACE
RENAME $str gen:$name; DEL gen:$name
EXPIRE $any 60
DUMP $any
HSET $hash ($n $name)
HSET $hash big $value; HMGET $hash (big)
HRANDFIELD $hash -$n WITHVALUES
HEXPIRE $hash 30 FIELDS 1 $n
HGETALL $hash
SADD $set ($n)
SADD $set $name; SMOVE $set $set $name
SRANDMEMBER $set -$n
SUNIONSTORE $set ($set)
SDIFF ($set)
RPUSH $list ($name)
RPUSH $list $value
LPOP $list $n
LRANGE $list 0 -1
SORT $list ALPHA STORE $list
SORT $set BY gen:str:* ALPHA STORE $list
SORT $set BY nosort (GET gen:str:*)
DEL gen:same; RPUSH gen:same (1); SORT gen:same BY gen:str:* ALPHA STORE $list
DEL gen:same; RPUSH gen:same (1); SORT gen:same GET gen:str:* STORE $list
ZADD $zset ($n $name)
ZUNIONSTORE $zset 3 $zset $zset $set
ZRANGESTORE $zset $zset 0 -1
ZRANDMEMBER $zset -$n WITHSCORES
ZPOPMIN $zset $n
XADD $stream * f $value
EVAL for~i=1,20000~do~redis.call('XADD',KEYS[1],'*','f',i)end 1 $stream
XGROUP CREATE $stream g$n 0 MKSTREAM; XREADGROUP GROUP g$n $name STREAMS $stream >
XGROUP CREATE $stream g 0 MKSTREAM; XREADGROUP GROUP g c BLOCK 50 STREAMS $stream >
XREADGROUP GROUP g c STREAMS $stream 0
XAUTOCLAIM $stream g $name 0 0 COUNT $n
XINFO STREAM $stream FULL COUNT 0
XRANGE $stream - +
MULTI; BITOP NOT $str $str; COPY $any $any REPLACE; APPEND $str $value; GET $str; DEL $any; EXEC
EVAL for~i=1,ARGV[1]~do~redis.call('COPY',KEYS[1],KEYS[2],'REPLACE')end 2 $any $any $n
EVAL return{redis.call('GET',KEYS[1]):rep(ARGV[1])} 1 $str $n
PUBLISH news $value`, "\n")

var generatedTypes = strings.Fields("str hash set list zset stream")

const generatedKeys = 6 // of each type

// generator draws commands with large values on a few keys.
type generator struct {
	*rand.Rand
	largest int // bytes of a value
}

func (g generator) key(kind string) string {
	if kind == "any" {
		kind = generatedTypes[g.IntN(len(generatedTypes))]
	}
	return fmt.Sprint("gen:", kind, ":", g.IntN(generatedKeys))
}

// size returns a number up to most, with all magnitudes equally likely.
func (g generator) size(most int) int { return max(1, most>>g.IntN(10)-g.IntN(8)) }

// commands fills in a shape. Outside parentheses, $name, $n and $stream stand for the same word throughout.
func (g generator) commands(shape string) (commands [][]string) {
	name := func() string { return fmt.Sprint(g.IntN(1000), strings.Repeat("n", g.size(60_000))) }
	number := func() string { return strconv.Itoa(g.size(5000)) }
	same := strings.NewReplacer("$name", name(), "$n", number(), "$stream", g.key("stream"), "~", " ")
	fill := func(word string, repeated bool) string {
		switch kind := strings.TrimPrefix(word, "$"); {
		case word == "$value":
			return strings.Repeat("v", g.size(g.largest))
		case word == "$name" && repeated:
			return fmt.Sprint(g.IntN(1000), strings.Repeat("e", g.size(4000)))
		case word == "$n" && repeated:
			return number()
		case kind != word && kind != "stream" && (kind == "any" || slices.Contains(generatedTypes, kind)):
			return g.key(kind)
		}
		return same.Replace(word)
	}
	for line := range strings.SplitSeq(shape, "; ") {
		var args []string
		before, group, repeats := strings.Cut(strings.TrimSuffix(line, ")"), " (")
		for _, word := range strings.Fields(before) {
			args = append(args, fill(word, false))
		}
		for n := g.size(300); repeats && n > 0; n-- {
			for _, word := range strings.Fields(group) {
				args = append(args, fill(word, true))
			}
		}
		commands = append(commands, args)
	}
	return commands
}

// reconnecting calls step with a connection to a random node until ctx ends. step returns false to get a new one.
func reconnecting(ctx context.Context, c *selftest.Cluster, step func(*selftest.Conn) bool) {
	for ctx.Err() == nil {
		if conn, err := selftest.Dial(ctx, c.Nodes[rand.IntN(len(c.Nodes))].Client); err == nil {
			for ctx.Err() == nil && step(conn) {
			}
			conn.Close()
		}
	}
}

// ballast keeps a cluster 95 % full with keys whose acknowledged writes it remembers.
type ballast struct {
	g      generator
	limit  int
	stamps []int // of each key's last acknowledged write
	stamp  int
	fills  []int // samples, in percent
	full   atomic.Bool
}

const ballastBytes = 200_000

func (b *ballast) step(conn *selftest.Conn) bool {
	info, _, err := conn.Do(attempt, "INFO", "memory")
	if err != nil {
		return false
	}
	_, rest, _ := strings.Cut(info.Text(), "\nused_memory:")
	used, _ := strconv.Atoi(strings.Fields(rest + " 0")[0])
	fill, i := 100*used/b.limit, len(b.stamps)
	if fill >= 95 {
		b.full.Store(true)
	}
	if b.full.Load() {
		b.fills = append(b.fills, fill)
	}
	var outcome selftest.Outcome
	switch {
	case fill > 96 && i*ballastBytes < b.limit/2:
		_, outcome, _ = conn.Do(attempt, "DEL", b.g.key("any"))
	case fill > 96:
		b.stamps = b.stamps[:i-1]
		_, outcome, _ = conn.Do(attempt, "DEL", fmt.Sprint("ballast:", i-1))
	default:
		if fill >= 95 && i > 0 {
			i = b.g.IntN(i)
		}
		b.stamp++
		_, outcome, _ = conn.Do(attempt, "SET", fmt.Sprint("ballast:", i), fmt.Sprintf("%09d", b.stamp)+strings.Repeat("b", ballastBytes))
		if outcome == selftest.OK {
			b.stamps = append(b.stamps, 0)[:max(len(b.stamps), i+1)]
			b.stamps[i] = b.stamp
		}
	}
	return outcome != selftest.Unknown
}

// bullMQ runs the workers of test/compat/queues at every node.
// add asks for more jobs; added is how many of them were acknowledged.
func bullMQ(t *testing.T, c *selftest.Cluster) (add func(jobs int), added *atomic.Int64) {
	testenv.Need(t, "node")
	cmd := exec.CommandContext(t.Context(), "node", "queues/queues.mjs", "BullMQ", strings.Join(c.Endpoints(), ","))
	cmd.Dir, cmd.Stderr = "../test/compat", os.Stderr
	in, _ := cmd.StdinPipe()
	out, _ := cmd.StdoutPipe()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	added = new(atomic.Int64)
	var reader sync.WaitGroup
	reader.Go(func() {
		for lines := bufio.NewScanner(out); lines.Scan(); {
			if text, ok := strings.CutPrefix(lines.Text(), "added\t"); ok {
				n, _ := strconv.ParseInt(text, 10, 64)
				added.Store(n)
			}
		}
		_ = cmd.Wait() // killed when the test ends
	})
	t.Cleanup(reader.Wait)
	asked := 0
	return func(jobs int) {
		fmt.Fprintln(in, asked, asked+jobs)
		asked += jobs
	}, added
}

// Three nodes in cgroups, 95 % full, take generated commands with large values, a BullMQ queue and kills of the leader.
func TestFullClusterTakesGeneratedCommands(t *testing.T) {
	if *soakFor == 0 {
		t.Skip("needs -soak; .ci/long runs it")
	}
	c := start(t, selftest.Options{Wrap: inCgroups(t, 3, *soakBudget<<20)})
	b := &ballast{g: generator{Rand: testenv.Rand(t)}}
	until(t, "a limit", func() (bool, error) {
		b.limit = gauge(t, leader(t, c), "raftkv_data_limit_bytes")
		return b.limit > 0, nil
	})
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	await := func(what string, ok func() bool) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		if err := selftest.Until(ctx, what, func() (bool, error) { return c.Deaths() != nil || ok(), nil }); err != nil || c.Deaths() != nil {
			t.Fatal(err, c.Deaths())
		}
	}
	var sent, ooms atomic.Int64
	succeeded := make([]atomic.Bool, len(commandShapes))
	for range 4 {
		g := generator{rand.New(rand.NewPCG(b.g.Uint64(), 0)), 4 << 20}
		running.Go(func() {
			reconnecting(ctx, c, func(conn *selftest.Conn) bool {
				shape := g.IntN(len(commandShapes))
				var err error
				for _, args := range g.commands(commandShapes[shape]) {
					var outcome selftest.Outcome
					if _, outcome, err = conn.Do(attempt, args...); outcome == selftest.Unknown {
						return false
					}
					if sent.Add(1); isOOM(err) {
						ooms.Add(1)
					}
				}
				if err == nil {
					succeeded[shape].Store(true)
				}
				return true
			})
		})
	}
	running.Go(func() { reconnecting(ctx, c, b.step) })
	await("the cluster to fill", b.full.Load)

	const jobsPerRound = 100
	addJobs, added := bullMQ(t, c)
	rounds := 0
	for began := time.Now(); time.Since(began) < *soakFor; rounds++ {
		addJobs(jobsPerRound)
		before := sent.Load()
		await("commands", func() bool { return sent.Load() > before+1000 })
		victim := leader(t, c)
		victim.Kill()
		leader(t, c)
		if err := victim.Start(); err != nil {
			t.Fatal(err)
		}
		await("the node to catch up", func() bool { code, _, _ := victim.Get(t.Context(), "/readyz"); return code == 200 })
	}
	stop()
	running.Wait()

	l := leader(t, c)
	for i, stamp := range b.stamps {
		if got, err := strconv.Atoi(do(t, l, "GETRANGE", fmt.Sprint("ballast:", i), "0", "8")); err != nil || got < stamp {
			t.Errorf("ballast:%d has stamp %d (%v), but %d was acknowledged", i, got, err, stamp)
		}
		if i%4 == 0 {
			do(t, l, "DEL", fmt.Sprint("ballast:", i)) // memory for the remaining jobs
		}
	}
	jobs := rounds * jobsPerRound
	await("all jobs to complete", func() bool {
		return added.Load() == int64(jobs) && do(t, l, "ZCARD", "bull:jobs:completed") == strconv.Itoa(jobs)
	})
	sameState(t, c)
	for i, shape := range commandShapes {
		if !succeeded[i].Load() {
			t.Errorf("never succeeded: %s", shape)
		}
	}
	slices.Sort(b.fills)
	fill := b.fills[len(b.fills)/2]
	if fill < 90 || ooms.Load() == 0 {
		t.Errorf("the cluster was not full: median fill %d %%, %d OOM replies", fill, ooms.Load())
	}
	t.Logf("%d leader kills, %d commands, %d OOM replies, %d jobs, median fill %d %%", rounds, sent.Load(), ooms.Load(), jobs, fill)
}
