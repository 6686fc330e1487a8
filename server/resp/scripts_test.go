package resp_test

import (
	"bufio"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/server/resp"
	"github.com/raftkv/raftkv/server/resp/resptest"
)

// The script that releases a lock in redlock and its kin.
const release = `'if redis.call("get",KEYS[1]) == ARGV[1] then return redis.call("del",KEYS[1]) else return 0 end'`

func TestEval(t *testing.T) {
	addr, _ := resptest.Start(t, resptest.NewMemory(), resp.Config{})
	k := newTalker(t, addr)
	for _, tc := range [][2]string{
		{"set lock me nx px 10000", "+OK"},
		{"eval " + release + " 1 lock you", ":0"},
		{"eval " + release + " 1 lock me", ":1"},
		{"eval " + release + " 1 lock me", ":0"},
		{"eval 'return {KEYS[1],ARGV[1],ARGV[2]}' 1 a b c", "[a b c]"},
		{"eval 'return redis.call(\"set\",KEYS[1],1)' 1 n", "+OK"},
		{"eval 'return redis.call(\"incrby\",KEYS[1],ARGV[1])' 1 n 41", ":42"},
		{"eval 'return redis.call(\"get\",KEYS[1])' 1 none", "nil"},
		{"eval_ro 'return redis.call(\"get\",KEYS[1])' 1 n", "42"},
		{"eval 'return 1' x", "-ERR value is not an integer or out of range"},
		{"eval 'return 1' 1", "-ERR Number of keys can't be greater than number of args"},
		{"eval 'return 1' -1", "-ERR Number of keys can't be negative"},
		{"evalsha e0e1f9fabfc9d4800c877a703b823ac0578ff8db 0", "-NOSCRIPT No matching script. Please use EVAL."},
		{"script exists e0e1f9fabfc9d4800c877a703b823ac0578ff8db", "[:0]"},
		{"eval 'return 1' 0", ":1"},
		{"evalsha E0E1F9fabfc9d4800c877a703b823ac0578ff8db 0", ":1"},
		{"evalsha_ro e0e1f9fabfc9d4800c877a703b823ac0578ff8db 0", ":1"},
		{"script exists e0e1f9fabfc9d4800c877a703b823ac0578ff8db 00", "[:1 :0]"},
		{"script flush x", "-ERR SCRIPT FLUSH only support SYNC|ASYNC option"},
		{"script flush sync", "+OK"},
		{"evalsha e0e1f9fabfc9d4800c877a703b823ac0578ff8db 0", "-NOSCRIPT No matching script. Please use EVAL."},
		{"script load 'return 2'", "7f923f79fe76194c868d7e1d0820de36700eb649"},
		{"evalsha 7f923f79fe76194c868d7e1d0820de36700eb649 0", ":2"},
		{"script kill", "-NOTBUSY No scripts in execution right now."},
		{"hset h f v", ":1"},
		{"eval 'return redis.call(\"hrandfield\",KEYS[1],-1,\"withvalues\")' 1 h", "[f v]"},
		{"zadd z 1 a", ":1"},
		{"eval 'return redis.pcall(\"zunion\",1,KEYS[1],\"weights\",\"x\").err' 1 z", "ERR weight value is not a float"},
		{"eval 'return redis.call(\"zrange\",KEYS[1],0,-1,\"withscores\")' 1 z", "[a 1]"},
		{"eval 'redis.setresp(3) return redis.call(\"zrange\",KEYS[1],0,-1,\"withscores\")[1][1]' 1 z", "a"},
		{"eval 'return redis.call(\"zpopmin\",KEYS[1],1)' 1 z", "[a 1]"},
		{"eval 'redis.setresp(3) return redis.call(\"hrandfield\",KEYS[1],-1,\"withvalues\")' 1 h", "[[f v]]"},
		{"sadd s m", ":1"},
		{"eval 'redis.setresp(3) return redis.call(\"smembers\",KEYS[1]).set.m and 1' 1 s", ":1"},
		{"xadd x 1-1 f v", "1-1"},
		{"eval 'return redis.call(\"xread\",\"streams\",KEYS[1],0)' 1 x", "[[x [[1-1 [f v]]]]]"},
		{"eval 'redis.setresp(3) return redis.call(\"xread\",\"streams\",KEYS[1],0).map.x[1][1]' 1 x", "1-1"},
		{"command getkeys eval x 2 a b c", "[a b]"},
		{"command getkeys xread count 2 streams a b 0 0", "[a b]"},
		{"command getkeys eval x 0 c", "[]"},
	} {
		k.expect(tc[1], tc[0])
	}
}

// A table in itself ends where Lua's stack ends in Redis, and the connection goes on.
func TestCyclicReplyHasAnEnd(t *testing.T) {
	addr, _ := resptest.Start(t, resptest.NewMemory(), resp.Config{})
	c, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := io.WriteString(c, "EVAL 'local a = {} a[1] = a return a' 0\r\nPING\r\n"); err != nil {
		t.Fatal(err)
	}
	in, arrays := bufio.NewScanner(c), 0
	for in.Scan() && in.Text() == "*1" {
		arrays++
	}
	if arrays < 1000 || in.Text() != "-ERR reached lua stack limit" || !in.Scan() || in.Text() != "+PONG" {
		t.Errorf("%d arrays, then %q", arrays, in.Text())
	}
}

// What a script may run, and what it is told of the rest, in Redis's words.
func TestCallsOfScripts(t *testing.T) {
	addr, _ := resptest.Start(t, resptest.NewMemory(), resp.Config{KeyBytes: 100})
	k := newTalker(t, addr)
	call := func(args ...string) string {
		t.Helper()
		return k.say("eval 'return redis.pcall(unpack(ARGV))' 0 " + strings.Join(args, " "))
	}
	for _, tc := range [][2]string{
		{"nonsense", "-ERR Unknown Redis command called from script"},
		{"get", "-ERR Wrong number of args calling Redis command from script"},
		{"cluster reset hard", "-ERR This Redis command is not allowed from script"},
		{"multi", "-ERR This Redis command is not allowed from script"},
		{"exec", "-ERR This Redis command is not allowed from script"},
		{"watch k", "-ERR This Redis command is not allowed from script"},
		{"subscribe c", "-ERR This Redis command is not allowed from script"},
		{"eval x 0", "-ERR This Redis command is not allowed from script"},
		{"script flush", "-ERR This Redis command is not allowed from script"},
		{"client id", "-ERR This Redis command is not allowed from script"},
		{"once 1 1 set k v", "-ERR This Redis command is not allowed from script"},
		{"session open", "-ERR This Redis command is not allowed from script"},
		{"acl setuser x", "-ERR This Redis command is not allowed from script"},
		{"config get x", "-ERR This Redis command is not allowed from script"},
		{"raft status", "-ERR This Redis command is not allowed from script"},
		{"shutdown", "-ERR This Redis command is not allowed from script"},
		{"ping", "+PONG"},
		{"echo x", "x"},
		{"select 0", "+OK"},
		{"select 16", "-ERR DB index is out of range"},
		{"set k v ex 0", "-ERR invalid expire time in 'set' command"},
		{"setex k 0 v", "-ERR invalid expire time in 'setex' command"},
		{"set " + strings.Repeat("k", 101) + " v", "-ERR key of 101 bytes is above the limit of 100 bytes (limits.key_bytes)"},
		{"set k v ex 100", "+OK"},
		{"ttl k", ":100"},
		{"mset a 1 b 2", "+OK"},
		{"mget a b c", "[1 2"}, // nil ends a Lua table
		{"type a", "+string"},
		{"keys *", "[a b k]"},
		{"dbsize", ":3"},
		{"scan 0", "[0 [a b k]]"},
		{"setbit k 1 1", ":1"},
		{"incrbyfloat a 0.5", "1.5"},
		{"object encoding a", "embstr"},
		{"publish c m", ":0"},
		{"rename a c", "+OK"},
		{"flushall", "+OK"},
		{"randomkey", "nil"},
	} {
		if got := call(tc[0]); !strings.HasPrefix(got, tc[1]) || len(got) != len(tc[1]) && tc[0] != "mget a b c" {
			t.Errorf("%s: %s, want %s", tc[0], got, tc[1])
		}
	}
	k.expect("-ERR Write commands are not allowed from read-only scripts.", "eval_ro 'return redis.pcall(unpack(ARGV))' 0 set k v")
	k.expect("-ERR Write commands are not allowed from read-only scripts.", "eval_ro 'return redis.pcall(unpack(ARGV))' 0 publish c m")
	k.expect("nil", "get k")
}

// Each call is checked against what the user may do, and so are the keys that are named.
func TestScriptsHaveTheRightsOfTheirUser(t *testing.T) {
	addr, _ := locked(t, "")
	admin, k := newTalker(t, addr), newTalker(t, addr)
	admin.expect("+OK", "acl setuser al on >pw ~mine:* %R~shared:* resetchannels &news +eval +eval_ro +@read +set +publish")
	k.expect("+OK", "auth al pw")
	const run = "eval 'return redis.pcall(unpack(ARGV))' 0 "
	for _, tc := range [][2]string{
		{run + "set mine:a 1", "+OK"},
		{run + "get shared:a", "nil"},
		{run + "get other", "-ERR ACL failure in script: No permissions to access a key"},
		{run + "set shared:a 1", "-ERR ACL failure in script: No permissions to access a key"},
		{run + "del mine:a", "-ERR ACL failure in script: User al has no permissions to run the 'del' command"},
		{run + "publish news x", ":0"},
		{run + "publish olds x", "-ERR ACL failure in script: No permissions to access a channel"},
		{"eval 'return 1' 1 other", "-NOPERM No permissions to access a key"},
		{"evalsha 00 0", "-NOPERM User al has no permissions to run the 'evalsha' command"},
	} {
		k.expect(tc[1], tc[0])
	}
	admin.expect("+OK", "acl setuser al -set")
	k.expect("-ERR ACL failure in script: User al has no permissions to run the 'set' command", run+"set mine:a 1")
}

// A script that exceeds a limit did nothing, not even what came before.
func TestEndedScriptsDoNothing(t *testing.T) {
	addr, _ := resptest.Start(t, resptest.NewMemory(), resp.Config{})
	k := newTalker(t, addr)
	if got := k.say("eval 'redis.call(\"set\",KEYS[1],1) while true do end' 1 k"); !strings.HasPrefix(got, "-ERR Script took more than 10000000 steps") {
		t.Errorf("without an end: %s", got)
	}
	k.expect("nil", "get k")
	if got := k.say("eval 'redis.call(\"set\",KEYS[1],1) redis.call(\"incr\")' 1 k"); got[0] != '-' {
		t.Errorf("a wrong call: %s", got)
	}
	k.expect("1", "get k") // as Redis
}

func TestScriptsInBlocksAndSessions(t *testing.T) {
	addr, _ := resptest.Start(t, resptest.NewMemory(), resp.Config{})
	k, other := newTalker(t, addr), newTalker(t, addr)
	const incr = "eval 'return redis.call(\"incr\",KEYS[1])' 1 n"
	for _, tc := range [][2]string{
		{"multi", "+OK"}, {"set n 5", "+QUEUED"}, {incr, "+QUEUED"}, {"eval 'return redis.call(\"nonsense\")' 0", "+QUEUED"}, {"get n", "+QUEUED"}, {"ping", "+QUEUED"},
		{"script load 'return 2'", "+QUEUED"},
	} {
		k.expect(tc[1], tc[0])
	}
	got := k.say("exec")
	if !strings.HasPrefix(got, "[+OK :6 -ERR ") || !strings.HasSuffix(got, "6 +PONG 7f923f79fe76194c868d7e1d0820de36700eb649]") {
		t.Errorf("exec: %s", got)
	}
	k.expect("+OK", "watch n")
	other.expect(":7", incr)
	k.expect("+OK", "multi")
	k.expect("+QUEUED", incr)
	if got := k.say("exec"); got != "nil" && got != "*-1" {
		t.Errorf("exec of a block whose key was changed by a script: %s", got)
	}
	session := strings.TrimPrefix(k.say("session open"), ":")
	for _, tc := range [][2]string{
		{"once " + session + " 1 " + incr, ":8"},
		{"once " + session + " 1 " + incr, ":8"},
		{"get n", "8"},
		{"once " + session + " 1 " + incr + " x", "-SEQREUSED sequence number 1 ran another request"},
		{"once " + session + " 2 evalsha 00 0", "-NOSCRIPT No matching script. Please use EVAL."},
		{"once " + session + " 3 " + incr, ":9"},
		{"multi", "+OK"}, {incr, "+QUEUED"}, {"exec once " + session + " 4", "[:10]"},
		{"multi", "+OK"}, {incr, "+QUEUED"}, {"exec once " + session + " 4", "[:10]"},
	} {
		k.expect(tc[1], tc[0])
	}
}

// Replies go through the log in version 3 of the protocol, and come to each client in its own.
func TestRepliesOfScriptsInBothVersions(t *testing.T) {
	addr, _ := resptest.Start(t, resptest.NewMemory(), resp.Config{})
	const both = "eval 'return {redis.call(\"get\",KEYS[1]),1}' 1 none\r\n"
	if got, want := talk(t, addr, both), crlf("*2", "$-1", ":1"); got != want {
		t.Errorf("version 2: %q, want %q", got, want)
	}
	if got := talk(t, addr, "hello 3\r\n"+both); !strings.HasSuffix(got, crlf("*2", "_", ":1")) {
		t.Errorf("version 3: %q", got)
	}
}
