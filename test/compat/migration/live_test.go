package migration

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/raftkv/raftkv/internal/testenv"
)

// migrator is a running "raftkv migrate".
type migrator struct {
	*exec.Cmd
	t     *testing.T
	stdin io.Writer
	log   string
}

func startMigration(t *testing.T, redis *server, flags ...string) *migrator {
	m := &migrator{Cmd: tool(t.Context(), append([]string{"migrate", "redis://" + redis.addr}, flags...)...), t: t, log: filepath.Join(t.TempDir(), "log")}
	log, err := os.Create(m.log)
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	m.Stdout, m.Stderr = log, log
	if m.stdin, err = m.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	background(t, m.Cmd)
	t.Cleanup(func() { t.Log(m.output()) })
	return m
}

func (m *migrator) output() string {
	b, _ := os.ReadFile(m.log)
	return string(b)
}

func (m *migrator) await(text string) *migrator {
	m.t.Helper()
	testenv.Eventually(m.t, text, func() bool { return strings.Contains(m.output(), text) })
	return m
}

func (m *migrator) kill() {
	m.Process.Kill()
	m.Wait()
}

// pause returns once the process has stopped. It keeps running for a moment after the signal.
func (m *migrator) pause() {
	m.t.Helper()
	m.Process.Signal(syscall.SIGSTOP)
	var status syscall.WaitStatus
	if _, err := syscall.Wait4(m.Process.Pid, &status, syscall.WUNTRACED, nil); err != nil || !status.Stopped() {
		m.t.Fatalf("stop the migration: status %#x, %v", status, err)
	}
}

func (m *migrator) finish() {
	m.t.Helper()
	fmt.Fprintln(m.stdin)
	if err := m.await("switch your applications").Wait(); err != nil {
		m.t.Fatal(err)
	}
}

// awaitReplay returns once the cluster has applied all that redis has done so far.
func awaitReplay(node, redis *server) {
	node.t.Helper()
	offset := redis.info("master_repl_offset")
	testenv.Eventually(node.t, "the replay", func() bool {
		var checkpoint struct{ Shards []struct{ Offset int } }
		err := json.Unmarshal(node.must("GET", "raftkv:migrate").Bytes, &checkpoint)
		return err == nil && len(checkpoint.Shards) == 1 && checkpoint.Shards[0].Offset >= offset
	})
}

func restartLeader(t *testing.T) {
	t.Helper()
	leader, _, err := nodes.Leader(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	leader.Kill()
	if err := errors.Join(nodes.Start(leader), nodes.Ready(t.Context(), leader)); err != nil {
		t.Fatal(err)
	}
}

// keepDoing calls step in the background until the returned function is called or the test ends.
func keepDoing(t *testing.T, step func()) (stop func()) {
	var stopped atomic.Bool
	var worker sync.WaitGroup
	worker.Go(func() {
		for !stopped.Load() {
			step()
		}
	})
	stop = func() {
		stopped.Store(true)
		worker.Wait()
	}
	t.Cleanup(stop)
	return stop
}

func TestLiveMigrationSurvivesKills(t *testing.T) {
	emptyCluster(t)
	redis := startRedis(t, "redis-7.0", t.TempDir(), "--repl-backlog-size", "256mb")
	redis.fill(1)
	writer, rng := dial(t, redis.addr), rand.New(rand.NewPCG(2, 0))
	stop := keepDoing(t, func() {
		writer.write(rng, 50)
		writer.Do("WAIT", "9", "10") // paces the writes
	})
	m := startMigration(t, redis).await("copied")
	runs := []*migrator{m}
	for range 2 {
		m.kill()
		m = startMigration(t, redis).await("resuming")
		runs = append(runs, m)
		restartLeader(t)
		m.await("verified and in sync")
	}
	next := startMigration(t, redis).await("verified and in sync")
	m.await("another run has taken over")
	redis.must("CLIENT", "KILL", "TYPE", "replica")
	fmt.Fprintln(next.await("reconnecting").stdin)
	next.await("still receives writes")
	stop()
	if err := next.await(" 0 keys copied again").Wait(); err != nil {
		t.Fatal(err)
	}
	for _, m := range runs {
		if strings.Contains(m.output(), "differs") {
			t.Error("verification had to repair a key: a command was lost or applied twice")
		}
	}
	requireEqual(t, redis)
	raftkv(t, 1, "not empty", "migrate", redis.addr)
}

func TestMigrationFromOtherVersions(t *testing.T) {
	for _, version := range []string{"redis-6.2", "redis-8.8", "valkey-9"} {
		t.Run(version, func(t *testing.T) {
			emptyCluster(t)
			redis, rng := startRedis(t, version, t.TempDir()), rand.New(rand.NewPCG(3, 0))
			redis.write(rng, 500)
			m := startMigration(t, redis).await("verified and in sync")
			redis.write(rng, 1000)
			redis.Do("FUNCTION", "LOAD", library)
			if redis.has("MSETEX") {
				redis.must("MSETEX", "2", "a", "1", "b", "2", "EX", "90000")
			} else {
				redis.must("SWAPDB", "0", "1")
			}
			m.finish()
			requireEqual(t, redis)
		})
	}
}

// A key expires in the cluster while the command that extended its TTL is still on its way.
func TestLagDoesNotLoseRenewedKeys(t *testing.T) {
	node, redis := emptyCluster(t), startRedis(t, "redis-7.0", t.TempDir())
	m := startMigration(t, redis).await("verified and in sync")
	for renewed := false; !renewed; {
		m.Process.Signal(syscall.SIGCONT)
		redis.must("SET", "session", "v", "PX", "700")
		awaitReplay(node, redis)
		m.pause()
		renewed = redis.must("EXPIRE", "session", "90000").Int == 1
	}
	testenv.Eventually(t, "expiry in the cluster", func() bool { return node.must("TTL", "session").Int == -2 })
	m.Process.Signal(syscall.SIGCONT)
	m.finish()
	requireEqual(t, redis)
}

func TestCopyIsRepeatedOnlyFromTheSameSource(t *testing.T) {
	node, redis := emptyCluster(t), startRedis(t, "redis-7.0", t.TempDir(), "--repl-backlog-size", "16kb")
	redis.must("SET", "old", "v")
	startMigration(t, redis).await("copied").kill()
	raftkv(t, 1, "cannot continue", "migrate", startRedis(t, "redis-7.0", t.TempDir()).addr)
	if node.must("EXISTS", "old").Int != 1 {
		t.Fatal("an empty source wiped the copy")
	}
	redis.must("DEL", "old")
	redis.write(rand.New(rand.NewPCG(4, 0)), 2000)
	raftkv(t, 0, "copying again", "migrate", redis.addr, "--finish")
	requireEqual(t, redis)
}

func TestMigrationWithoutPSYNC(t *testing.T) {
	emptyCluster(t)
	redis := startRedis(t, "redis-7.0", t.TempDir(), "--rename-command", "PSYNC", "", "--rename-command", "MEMORY", "")
	redis.fill(5)
	m := startMigration(t, redis).await("writes must pause").await("press Enter")
	redis.write(rand.New(rand.NewPCG(5, 0)), 300)
	redis.must("DEL", "hll")
	m.finish()
	requireEqual(t, redis)
}

func TestMigrationWithTLSAndPassword(t *testing.T) {
	node, dir := emptyCluster(t), t.TempDir()
	addr, host, port := freeAddr(t)
	cert, key := filepath.Join(dir, "cert"), filepath.Join(dir, "key")
	if out, err := exec.Command("openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=test",
		"-addext", "subjectAltName=IP:"+host, "-out", cert, "-keyout", key).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	redis := startRedis(t, "redis-7.0", dir, "--tls-port", port, "--tls-cert-file", cert, "--tls-key-file", key, "--tls-ca-cert-file", cert)
	redis.addDocumentedUser()
	redis.must("SET", "new", "v")
	node.must("SET", "old", "v")
	args := []string{"migrate", "--replace", "--finish", "--source-cacert", cert, "--source-cert", cert, "--source-key", key}
	raftkv(t, 1, "WRONGPASS", append(args, "rediss://mover:wrong@"+addr)...)
	raftkv(t, 0, "nothing was written", append(args, "rediss://mover:p%40ss@"+addr, "--dry-run")...)
	if node.must("EXISTS", "old").Int != 1 || node.must("DBSIZE").Int != 1 {
		t.Fatal("the cluster was changed")
	}
	raftkv(t, 0, "as a replica", append(args, "rediss://mover:p%40ss@"+addr)...)
	requireEqual(t, redis)
}

// Whatever Redis 8 and Valkey 9 replicate for these commands is replayed, so that no key needs a new copy.
func TestNewCommandsAreReplayed(t *testing.T) {
	templates := strings.Split(`HINCRBYFLOAT h# f 0.1,HSETEX h# EX 90000 FIELDS 2 n N V V,HSETEX h# FNX FIELDS 1 g V,HSETEX h# FXX KEEPTTL FIELDS 1 n N,`+
		`HGETEX h# EX 80000 FIELDS 2 n f,HGETEX h# PERSIST FIELDS 1 n,HGETDEL h# FIELDS 1 g,MSETEX 2 s# 1 s# V EX 90000,MSETEX 1 s# 1 NX KEEPTTL,`+
		`SET s# 1,SET s# V IFEQ 1,SET s# 1 IFNE 1,DELEX s# IFEQ 1,DELEX s#,DELIFEQ s# 1,BITOP DIFF b# s# s#,BITOP ONE b# s# s# s#,`+
		`XADD x# N a V,XADD x# N a V,XADD x# DELREF MAXLEN 3 N a V,XADD x# ACKED MAXLEN ~ 2 N a V,XTRIM x# MAXLEN 2 ACKED,XGROUP CREATE x# g 0 MKSTREAM,`+
		`XREADGROUP GROUP g c COUNT 2 STREAMS x# >,XDELEX x# DELREF IDS 3 N N N,XACKDEL x# g ACKED IDS 3 N N N,DEL x#`, ",")
	for _, version := range []string{"redis-8.8", "valkey-9"} {
		t.Run(version, func(t *testing.T) {
			node, redis, rng := emptyCluster(t), startRedis(t, version, t.TempDir()), rand.New(rand.NewPCG(18, 0))
			testenv.Eventually(t, "the cluster version with these commands", func() bool { return node.Do("DELEX", "k").Text() == "0" })
			m := startMigration(t, redis).await("verified and in sync")
			for range 2000 {
				redis.Do(expand(rng, templates[rng.IntN(len(templates))])...)
			}
			m.finish()
			if !strings.Contains(m.output(), " 0 keys copied again") {
				t.Error("a command was not replayed")
			}
			requireEqual(t, redis)
		})
	}
}
