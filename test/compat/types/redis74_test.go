package types

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/test/compat/redistest"
)

// sameReplies returns a function that sends a command to Redis and to raftkv and compares the replies.
func sameReplies(t *testing.T, socket, proto string) func(args ...string) {
	addr := startInMemory(t)
	theirs, ours := redistest.Dial(t, "unix", socket), redistest.Dial(t, "tcp", addr)
	for _, l := range []*redistest.Link{theirs, ours} {
		l.Do("HELLO", proto)
		l.Do("FUNCTION", "FLUSH")
		l.Do("FLUSHALL")
	}
	return func(args ...string) {
		t.Helper()
		theirs.Do(args...)
		ours.Do(args...)
		if got, want := ours.Raw.String(), theirs.Raw.String(); got != want {
			t.Fatalf("RESP%s %.200q\n got %.300q\nwant %.300q", proto, args, got, want)
		}
	}
}

func TestEveryDataCommandOfRedis74Exists(t *testing.T) {
	addr := startInMemory(t)
	ours := rowsOf(redistest.Dial(t, "tcp", addr).Do("COMMAND"))
	internal := map[string]bool{"pfdebug": true, "restore-asking": true} // for debugging, or between Redis servers
	compared := 0
	for name, want := range rowsOf(redistest.Dial(t, "unix", redistest.Start(t)).Do("COMMAND")) {
		if want.hasKeys && !internal[name] {
			compared++
			if got := ours[name]; got.arity != want.arity || got.facts["categories"] != want.facts["categories"] {
				t.Errorf("%s: got %v, want %v", name, got, want)
			}
		}
	}
	if compared < 190 {
		t.Errorf("only %d commands compared", compared)
	}
}

func TestEveryOptionOfRedis74IsDocumented(t *testing.T) {
	theirs, ours := redisAndRaftkv(t)
	token, compared := regexp.MustCompile(`\r\ntoken\r\n\$\d+\r\n(\S+)`), 0
	for name, row := range rowsOf(ours.Do("COMMAND")) {
		if !row.hasKeys {
			continue
		}
		theirs.Do("COMMAND", "DOCS", name)
		ours.Do("COMMAND", "DOCS", name)
		for _, match := range token.FindAllStringSubmatch(theirs.Raw.String(), -1) {
			if compared++; match[1] != `""` && !strings.Contains(strings.ToUpper(ours.Raw.String()), match[1]) {
				t.Errorf("%s lacks the option %s", name, match[1])
			}
		}
	}
	if compared < 200 {
		t.Errorf("only %d options compared", compared)
	}
}

func TestFieldTTLsAndOptionsOfRedis74(t *testing.T) {
	socket := redistest.Start(t)
	for _, proto := range []string{"2", "3"} {
		same, m := sameReplies(t, socket, proto), &maker{rand.New(rand.NewPCG(*seed, 0))}
		for line := range strings.SplitSeq(`HSET h a 1 b 2; HSCAN h 0 NOVALUES; HSCAN h 0 NOVALUES MATCH a; HEXPIRE h x FIELDS 1 a; HEXPIRE h -1 FIELDS 1 a;
			HPEXPIREAT h 70368744177664 FIELDS 1 a; HPEXPIREAT h 70368744177663 FIELDS 1 a; HEXPIRE h 9223372036854775807 FIELDS 1 a;
			HEXPIRE h 1 NX XX FIELDS 1 a; HEXPIRE h 1 FIELDS 0 a; HEXPIRE h 1 NX FIELDS 1; HTTL h FIELDS 0 a; HTTL h FIELDS 1 a b; HTTL h FIELDS 2 b c;
			HEXPIRE h 0 FIELDS 3 a b b; EXISTS h; ZADD z 1.5 a 2 b; ZRANK z a WITHSCORE; ZREVRANK z a WITHSCORE; ZRANK z c WITHSCORE; ZRANK z c; ZRANK z a x;
			HTTL z FIELDS 1 a; XREAD STREAMS x +; XADD x 0-1 f 1; XREAD STREAMS x +; XADD x 2-0 f 2; XREAD COUNT 5 STREAMS x y + +; XREAD BLOCK 0 STREAMS x +;
			WAITAOF 2 0 0; CLIENT KILL MAXAGE 0; CLIENT KILL MAXAGE 100000`, ";") {
			same(strings.Fields(line)...)
		}
		for range *many / 10 {
			k, f, g := m.key(), m.key(), m.key()
			fields, at := " FIELDS 2 "+f+" "+g, m.pick("1", "4102444800", "4102444801", "4102444802")
			same(strings.Fields(m.pick("HSET "+k+" "+f+" 1 "+g+" 2", "HSETNX "+k+" "+f+" 3", "HINCRBY "+k+" "+f+" 1", "HINCRBYFLOAT "+k+" "+f+" 1",
				"HEXPIREAT "+k+" "+at+fields, "HPEXPIREAT "+k+" "+at+m.pick("000 ", "001 ")+m.pick("NX", "XX", "GT", "LT")+fields,
				"HPERSIST "+k+fields, "HDEL "+k+" "+f, "COPY "+f+" "+k+" REPLACE", "RENAME "+f+" "+k))...)
			same(m.pick("HEXPIRETIME", "HPEXPIRETIME"), k, "FIELDS", "4", "a", "b", "c", "d")
		}
	}
}

func TestHyperLogLogsAreThoseOfRedis(t *testing.T) {
	same, m := sameReplies(t, redistest.Start(t), "2"), &maker{rand.New(rand.NewPCG(*seed, 0))}
	for n := range *many / 20 {
		k := m.key()
		switch m.IntN(20) {
		case 0, 1:
			same("DEL", k)
		case 2:
			same("PFMERGE", k, m.key())
		default:
			args := []string{"PFADD", k}
			for range m.IntN(2 + n/2) {
				args = append(args, fmt.Sprint(m.Uint64()>>m.IntN(64)))
			}
			same(args...)
		}
		same("PFCOUNT", k, m.key()) // with one key Redis would write the count into the value
		same("GET", k)
	}
	same("PFCOUNT", "a")
}

func TestFunctionsAreThoseOfRedis(t *testing.T) {
	socket := redistest.Start(t)
	for _, proto := range []string{"2", "3"} {
		same := sameReplies(t, socket, proto)
		for _, header := range []string{"x", "#!lua", "#!lua\n", "#!x name=a\n", "#!lua name=a b\n", "#!lua name=a name=b\n", "#!lua name=a-\n", "#!lua name=\"a\n"} {
			same("FUNCTION", "LOAD", header)
		}
		for _, code := range []string{
			``, `x x`, `redis.call('ping')`, `local r = math.random`, `a = 1`, `redis.a = 1`, `while true do end`,
			`R()`, `R('f')`, `R('f', 'b')`, `R({}, F)`, `R('f-', F)`, `R('f', F) R('f', F)`, `R{x=1}`, `R{}`, `R{function_name='f'}`,
			`R{function_name={}}`, `R{callback=1}`, `R{description={}}`, `R{flags=1}`, `R{flags={'x'}}`,
			`R('f', F)`, `R{function_name='F', callback=F, description='d', flags={'allow-oom', 'no-writes'}}`,
			`R('f', function() return KEYS end)`, `R('f', function() R('g', F) end)`, `local r = R r('f', function() r('g', F) end)`,
			`local n = 2 R('f', function(k, a) return cjson.encode{n, k, a} end)`,
		} {
			same("FUNCTION", "LOAD", "REPLACE", "#!lua name=lib\nlocal function F(k, a) return redis.call(a[1], k[1]) end "+strings.ReplaceAll(code, "R", "redis.register_function"))
			for line := range strings.SplitSeq("FUNCTION LIST LIBRARYNAME L* WITHCODE; FUNCTION STATS; FCALL f 1 k incr; FCALL_RO f 1 k get; GET k", ";") {
				same(strings.Fields(line)...)
			}
		}
		same("FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('g', function() end)")
		same("FUNCTION", "LOAD", "#!lua name=other\nredis.register_function('F', function() end)")
		for line := range strings.SplitSeq(`FCALL f x; FCALL f 2; FUNCTION LIST x; FUNCTION LIST LIBRARYNAME x; FUNCTION FLUSH a b; FUNCTION KILL;
			MULTI; FCALL f 0; FUNCTION LIST; FUNCTION DELETE lib; FCALL f 0; EXEC; FUNCTION DELETE lib`, ";") {
			same(strings.Fields(line)...)
		}
	}
}

func TestBlockingCommandsInScriptsReturnAtOnce(t *testing.T) {
	socket := redistest.Start(t)
	for _, proto := range []string{"2", "3"} {
		same := sameReplies(t, socket, proto)
		for _, fill := range []string{"PING", "RPUSH l a b c d e; ZADD z 19.99 a 0.1 b 3 c; XADD s 1 f v", "MSET l 1 z 1 s 1"} {
			same("XGROUP", "CREATE", "s", "g", "0", "MKSTREAM")
			for line := range strings.SplitSeq(fill, ";") {
				same(strings.Fields(line)...)
			}
			for line := range strings.SplitSeq(`BLPOP l 0; BRPOP none l 0; BLMOVE l to LEFT RIGHT 0; BRPOPLPUSH l to 0; BLMPOP 0 1 l LEFT; BLPOP l -1;
				BZPOPMIN z 0; BZPOPMAX z 0; BZMPOP 0 1 z MIN; XREAD BLOCK 0 STREAMS s $; XREAD BLOCK 0 STREAMS s 0;
				XREADGROUP GROUP g c BLOCK 0 STREAMS s >; WAIT 1 0; WAITAOF 0 1 0; WAIT 1 -1`, ";") {
				same(append([]string{"EVAL", runner, "0", proto}, strings.Fields(line)...)...)
			}
		}
	}
}

func TestFloatsAreThoseOfRedis(t *testing.T) {
	same, m := sameReplies(t, redistest.Start(t), "3"), &maker{rand.New(rand.NewPCG(*seed, 0))}
	for exponent := -12; exponent <= 12; exponent++ {
		for digits := 1; digits <= 14; digits++ { // with more, Redis sometimes misses the shortest form
			score := fmt.Sprintf("%.*fe%d", digits-1, 1+9*m.Float64(), exponent)
			same("ZADD", "z", score, "m")
			same("ZSCORE", "z", "m")
			same("ZSCAN", "z", "0")
			same("EVAL", "return redis.call('ECHO', -ARGV[1])", "0", score)
		}
	}
}

func TestACLRefusalsAreThoseOfRedis(t *testing.T) {
	same := sameReplies(t, redistest.Start(t), "2")
	same(strings.Fields("ACL SETUSER u on nopass ~a &a +eval +get +publish +acl")...)
	same("AUTH", "u", "any")
	for _, line := range []string{"SET a b", "GET b", "PUBLISH b c"} {
		for _, prefix := range [][]string{nil, {"ACL", "DRYRUN", "u"}, {"EVAL", runner, "0", "2"}} {
			same(append(prefix, strings.Fields(line)...)...)
		}
	}
}

// Autoscalers read the lag. The streams are short, so that deletions and trimming keep meeting the group's position.
func TestGroupLagIsThatOfRedis(t *testing.T) {
	same, m := sameReplies(t, redistest.Start(t), "2"), &maker{rand.New(rand.NewPCG(*seed, 0))}
	for range *many / 100 {
		same("DEL", "s")
		same("XGROUP", "CREATE", "s", "g", "0", "MKSTREAM")
		for top := 0; top < 15; {
			id, n := fmt.Sprint(m.IntN(top+2)), fmt.Sprint(m.IntN(5))
			line := m.pick("", "", "", "", "XDEL s "+id, "XDEL s "+id, "XTRIM s MAXLEN "+n, "XGROUP SETID s g "+id+m.pick("", " ENTRIESREAD "+n),
				"XREADGROUP GROUP g c COUNT 1 STREAMS s >", "XREADGROUP GROUP g c COUNT "+n+" STREAMS s >",
				m.pick("PING", fmt.Sprint("XSETID s ", top, " ENTRIESADDED ", m.IntN(12), " MAXDELETEDID ", id), "XSETID s "+id))
			if line == "" {
				top += 1 + m.IntN(2)
				line = fmt.Sprint("XADD s ", top, " f v")
			}
			same(strings.Fields(line)...)
			same("XINFO", "GROUPS", "s")
		}
	}
}

func TestActiveTimesCrossDumpAndRestore(t *testing.T) {
	theirs, ours := redisAndRaftkv(t)
	for _, pair := range [][2]*redistest.Link{{theirs, ours}, {ours, theirs}} {
		from, to := pair[0], pair[1]
		for line := range strings.SplitSeq(`DEL s; XGROUP CREATE s g 0 MKSTREAM; XREADGROUP GROUP g idle STREAMS s >; XADD s 1 f v;
			XREADGROUP GROUP g busy STREAMS s >`, ";") {
			from.Do(strings.Fields(line)...)
		}
		to.Do("RESTORE", "s", "0", from.Do("DUMP", "s").Text(), "REPLACE")
		got, want := words(to.Do("XINFO", "STREAM", "s", "FULL")), words(from.Do("XINFO", "STREAM", "s", "FULL"))
		if got != want || !strings.Contains(got, "active-time0 -1") {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}
