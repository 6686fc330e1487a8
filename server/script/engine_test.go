package script

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/resp"
)

// store is a Host with a few keys.
type store struct {
	keys map[string]string
	log  []string
}

func text(k resp.Kind, s string) resp.Value { return resp.Value{Kind: k, Bytes: []byte(s)} }

func (s *store) Call(args [][]byte, _ int) resp.Value {
	var words []string
	for _, a := range args {
		words = append(words, string(a))
	}
	if len(words) == 1 {
		return text(resp.KindError, "ERR Wrong number of args calling Redis command from script")
	}
	switch strings.ToLower(words[0]) {
	case "get":
		if v, ok := s.keys[words[1]]; ok {
			return text(resp.KindBulk, v)
		}
		return resp.Value{Kind: resp.KindNull}
	case "set":
		if len(words) != 3 {
			return text(resp.KindError, "ERR syntax error")
		}
		s.keys[words[1]] = words[2]
		return text(resp.KindStatus, "OK")
	case "del":
		_, ok := s.keys[words[1]]
		delete(s.keys, words[1])
		if ok {
			return resp.Value{Kind: resp.KindInt, Int: 1}
		}
		return resp.Value{Kind: resp.KindInt}
	case "incr":
		n, err := strconv.ParseInt(s.keys[words[1]], 10, 64)
		if err != nil && s.keys[words[1]] != "" {
			return text(resp.KindError, "ERR value is not an integer or out of range")
		}
		s.keys[words[1]] = fmt.Sprint(n + 1)
		return resp.Value{Kind: resp.KindInt, Int: n + 1}
	}
	return text(resp.KindError, "ERR Unknown Redis command called from script")
}

func (s *store) Log(level int, msg string) { s.log = append(s.log, fmt.Sprintf("%d %s", level, msg)) }

// eval runs a script as EVAL does, and returns the bytes of its reply in version 2.
func eval(e *Engine, source string, r Run, h Host) string {
	var w resp.Writer
	if s, err := Compile([]byte(source)); err != nil {
		w.Error(err.Error())
	} else {
		w.Value(e.Run(s, r, h))
	}
	return string(w.Bytes())
}

// The file has the replies of Redis 7.4.7. Those of scripts that call commands are compared in test/compat.
func TestRepliesAreThoseOfRedis(t *testing.T) {
	b, err := os.ReadFile("testdata/scripts.txt")
	if err != nil {
		t.Fatal(err)
	}
	var e Engine
	source, ran := "", 0
	for line := range strings.Lines(string(b)) {
		line = strings.TrimSuffix(line, "\n")
		quoted, isReply := strings.CutPrefix(line, "\t")
		if !isReply {
			source = strings.ReplaceAll(line, "¶", "\n")
			continue
		}
		if strings.Contains(source, "redis.call") || strings.Contains(source, "redis.pcall") || strings.Contains(source, "acl_check") {
			continue
		}
		want, err := strconv.Unquote(quoted)
		if err != nil {
			t.Fatal(err)
		}
		ran++
		got := eval(&e, source, Run{Keys: [][]byte{[]byte("k1"), []byte("k2")}, Args: [][]byte{[]byte("a"), []byte("b"), []byte("\xff\x00c")}}, &store{})
		if got != want {
			t.Errorf("%s\n got %.300q\nwant %.300q", source, got, want)
		}
	}
	if ran < 300 {
		t.Errorf("%d scripts ran, want those of the file", ran)
	}
}

// What people take a lock with, and give it back.
func TestLockIsReleasedByItsOwnerOnly(t *testing.T) {
	const release = `if redis.call("get",KEYS[1]) == ARGV[1] then return redis.call("del",KEYS[1]) else return 0 end`
	var e Engine
	h := &store{keys: map[string]string{"lock": "mine"}}
	run := Run{Keys: [][]byte{[]byte("lock")}, Args: [][]byte{[]byte("theirs")}}
	if got := eval(&e, release, run, h); got != ":0\r\n" || h.keys["lock"] != "mine" {
		t.Errorf("another one's release: %q, keys %v", got, h.keys)
	}
	run.Args[0] = []byte("mine")
	if got := eval(&e, release, run, h); got != ":1\r\n" || len(h.keys) != 0 {
		t.Errorf("release: %q, keys %v", got, h.keys)
	}
}

func TestCommandsGetBytes(t *testing.T) {
	var e Engine
	h := &store{keys: map[string]string{}}
	if got := eval(&e, `redis.call('set', KEYS[1], 0.1) redis.call('set', 'n', 1e16) return redis.call('get', KEYS[1])`, Run{Keys: [][]byte{{0, 255}}}, h); got != "$3\r\n0.1\r\n" {
		t.Errorf("reply %q", got)
	}
	if h.keys["n"] != "10000000000000000" || h.keys["\x00\xff"] == "" {
		t.Errorf("keys %q", h.keys)
	}
}

func TestLogReachesTheHost(t *testing.T) {
	var e Engine
	h := &store{}
	eval(&e, `redis.log(redis.LOG_WARNING, 'a', 5, {}, 'b')`, Run{}, h)
	if fmt.Sprint(h.log) != "[3 a 5 b]" {
		t.Errorf("log %q", h.log)
	}
}

func TestSHAIsThatOfEvalsha(t *testing.T) {
	s, err := Compile([]byte("return 1"))
	if err != nil {
		t.Fatal(err)
	}
	if want := "e0e1f9fabfc9d4800c877a703b823ac0578ff8db"; s.SHA() != want || SHA([]byte("return 1")) != want {
		t.Errorf("%s and %s, want %s", s.SHA(), SHA([]byte("return 1")), want)
	}
}

func TestFlags(t *testing.T) {
	for source, want := range map[string]Flags{
		"return 1":                0,
		"#!lua\nreturn 1":         Declared,
		"#!lua flags=no-writes\n": Declared | NoWrites,
		"#!lua flags=allow-oom,no-cluster,allow-stale,allow-cross-slot-keys\n": Declared | AllowOOM | NoCluster | AllowStale | CrossSlot,
	} {
		s, err := Compile([]byte(source))
		if err != nil || s.Flags() != want {
			t.Errorf("%q: %v, %v, want %v", source, s, err, want)
		}
	}
}

// What a script does to its state must not be seen by the next one.
func TestNothingStaysBetweenScripts(t *testing.T) {
	var e Engine
	for range 3 {
		for source, want := range map[string]string{
			"KEYS.x = 1 ARGV.x = 1 return 1":                                                          ":1\r\n",
			"return {tostring(KEYS.x), tostring(ARGV.x), #KEYS}":                                      "*3\r\n$3\r\nnil\r\n$3\r\nnil\r\n:0\r\n",
			"cjson.encode_max_depth(1) return cjson.encode_max_depth()":                               ":1\r\n",
			"return cjson.encode_max_depth() + #cjson.encode({{1}})":                                  ":1005\r\n",
			"redis.setresp(3) return 1":                                                               ":1\r\n",
			"return {true}":                                                                           "*1\r\n:1\r\n",
			"coroutine.wrap(function() coroutine.yield(1) end)() return 1":                            ":1\r\n",
			"local f = function() return f end return 1":                                              ":1\r\n",
			"local ok = pcall(function() string.upper = nil end) return string.upper('a')":            "$1\r\nA\r\n",
			"local ok = pcall(function() getmetatable('').__index.upper = 1 end) return tostring(ok)": "$5\r\nfalse\r\n",
		} {
			if got := eval(&e, source, Run{}, &store{}); got != want {
				t.Errorf("%s: %q, want %q", source, got, want)
			}
		}
	}
}

func TestSeedsGiveTheSameNumbers(t *testing.T) {
	var e Engine
	draw := func(seed uint64) string {
		return eval(&e, "return {math.random(1e9), math.random(1e9)}", Run{Seed: seed}, &store{})
	}
	seven, again, eight := draw(7), draw(7), draw(8)
	if seven != again || seven == eight {
		t.Errorf("seed 7: %q, then %q; seed 8: %q", seven, again, eight)
	}
	if one, other := draw(0), draw(0); one == other {
		t.Errorf("two runs without a seed drew %q", one)
	}
}

func TestScriptsAreSharedByGoroutines(t *testing.T) {
	var e Engine
	s, err := Compile([]byte(`local t = {} for i = 1, 100 do t['k' .. i] = i end local n = 0 for _, v in pairs(t) do n = n + v end return n .. ARGV[1]`))
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan string)
	for i := range 8 {
		go func() { // ends after its runs
			bad := ""
			for range 50 {
				if r := e.Run(s, Run{Args: [][]byte{fmt.Append(nil, i)}}, &store{}); !bytes.Equal(r.Bytes, fmt.Append(nil, "5050", i)) {
					bad = string(r.Bytes)
				}
			}
			done <- bad
		}()
	}
	for range 8 {
		if bad := <-done; bad != "" {
			t.Error(bad)
		}
	}
}
