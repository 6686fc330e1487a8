package types

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	server "github.com/raftkv/raftkv/server/resp"
	"github.com/raftkv/raftkv/server/resp/resptest"
	"github.com/raftkv/raftkv/test/compat/redistest"
)

// Each function returns a few commands: a write, and reads that show its effect.
var redis8Commands = map[string]func(m *maker) []string{
	"hashes": func(m *maker) []string {
		k, f, g := m.key(), m.key(), m.key()
		expiry := m.pick("", "", "EXAT 4102444800", "PXAT 4102444800001", "PXAT 1", "EX 0")
		return []string{
			m.pick("HSETEX "+k+m.pick(" ", " ", " FNX ", " FXX ")+m.pick(expiry, expiry, "KEEPTTL")+" FIELDS 2 "+f+" 1 "+g+" 2",
				"HSETEX "+k+" FIELDS 1 "+f+" 3 "+expiry, "HGETEX "+k+" "+m.pick(expiry, expiry, "PERSIST")+" FIELDS 2 "+f+" "+g,
				"HGETDEL "+k+" FIELDS 2 "+f+" "+g),
			"HPEXPIRETIME " + k + " FIELDS 4 a b c d", "HMGET " + k + " a b c d", "EXISTS " + k,
		}
	},
	"strings": func(m *maker) []string {
		k, value := m.key(), func() string { return m.pick("x", "y", "12") }
		digest := m.pick("eaf06c6480b2cd11", "272B57E6D7C0A9E5", "7ecd2e572c949f74") // of x, y and 12
		condition := m.pick("IFEQ "+value(), "IFNE "+value(), "IFDEQ "+digest, "IFDNE "+digest)
		expiry := m.pick("", "EXAT 4102444800", "PXAT 4102444800001", "KEEPTTL")
		return []string{
			m.pick("SET "+k+" "+value()+" "+condition+m.pick(" ", " GET ")+expiry, "DELEX "+k+" "+m.pick(condition, condition, ""),
				"MSETEX 2 "+k+" "+value()+" "+m.key()+" "+value()+m.pick(" ", " NX ", " XX ")+expiry),
			"DIGEST " + k, "PEXPIRETIME " + k, "MGET a b c d",
		}
	},
	"bits": func(m *maker) []string {
		k := m.key()
		sources := strings.Join([]string{m.key(), m.key(), m.key(), m.key()}[:1+m.IntN(4)], " ")
		return []string{
			fmt.Sprint("SETRANGE ", k, " ", m.IntN(1+9000>>m.IntN(14)), " ", m.Uint64()),
			"BITOP " + m.pick("DIFF", "DIFF1", "ANDOR", "ONE") + " " + m.pick("e", "e", k) + " " + sources,
			"DIGEST e", "DIGEST " + k,
		}
	},
	"streams": func(m *maker) []string {
		// A stream soon has several nodes. IDs of the form 1-n keep the replies free of the time.
		k, g, how := m.pick("s", "s", "s", "a"), m.pick("g", "h"), m.pick("", "KEEPREF", "DELREF", "DELREF", "ACKED", "ACKED")
		id := func() string { return fmt.Sprint("1-", m.IntN(350)) }
		ids := " IDS 3 " + id() + " " + id() + " " + m.pick(id(), "1-1")
		trim := m.pick(fmt.Sprint("MAXLEN ", m.IntN(400)), "MINID "+id(), fmt.Sprint("MAXLEN ~ ", m.IntN(400)), fmt.Sprint("MINID ~ ", id(), " LIMIT ", m.IntN(200)))
		if m.IntN(40) == 0 {
			list := []string{"DEL s", "XGROUP CREATE s g 0 MKSTREAM", "XGROUP CREATE s h " + m.pick("0", "1-200")}
			list = append(list, slices.Repeat([]string{"XADD s 1-* f v"}, 300)...)
			return append(list, "XREADGROUP GROUP g c COUNT 250 STREAMS s >")
		}
		from, acks := m.IntN(300), "XACK "+k+" "+g
		for i := range 60 {
			acks += fmt.Sprint(" 1-", from+i)
		}
		return []string{
			m.pick("XDELEX "+k+" "+how+ids, "XACKDEL "+k+" "+g+" "+how+ids, "XACKDEL "+k+" "+g+ids+" "+how, acks, acks,
				"XREADGROUP GROUP "+g+" "+m.pick("c", "d")+" COUNT 70 STREAMS "+k+" >",
				m.pick("XTRIM "+k+" "+trim+" "+how, "XADD "+k+" "+how+" "+trim+" 1-* f v")),
			"XLEN " + k, "XPENDING " + k + " g", "XPENDING " + k + " h", "XRANGE " + k + " " + id() + " + COUNT 5",
		}
	},
	"invalid arguments": func(m *maker) []string {
		words := func(list string) (line string) {
			for range 1 + m.IntN(7) {
				line += " " + m.pick(strings.Fields(list)...)
			}
			return line
		}
		k := m.key()
		return []string{m.pick(
			m.pick("HGETEX ", "HSETEX ", "HGETDEL ")+k+words("FIELDS FIELDS 1 1 2 0 -1 x PXAT EXAT PERSIST KEEPTTL FNX FXX"),
			"MSETEX "+m.pick("1", "1", "2", "0", "x")+words("a b NX XX GET KEEPTTL PERSIST EXAT IFEQ 0 4102444800"),
			"DELEX "+k+words("IFEQ IFDEQ IFDNE x"), "SET "+k+" x "+m.pick("IFDEQ x", "IFDNE x", "IFNE", "NX IFNE x", "IFNE x IFEQ x"),
			m.pick("XDELEX ", "XACKDEL ")+k+words("IDS IDS 1 1 2 0 x ACKED DELREF KEEPREF"),
			"XTRIM "+k+words("MAXLEN 5 ACKED DELREF KEEPREF"), "XADD "+k+" 1-* f v",
		)}
	},
}

func TestRepliesAreThoseOfRedis8(t *testing.T) {
	socket := redistest.StartVersion(t, "8.8")
	for _, name := range slices.Sorted(maps.Keys(redis8Commands)) {
		for way, proto := range []string{"2", "3"} {
			t.Run(name+" in RESP"+proto, func(t *testing.T) {
				same, m := sameReplies(t, socket, proto), &maker{rand.New(rand.NewPCG(*seed, uint64(way)))}
				for range *many / 10 {
					lines := redis8Commands[name](m)
					if m.IntN(10) == 0 {
						lines = []string{m.pick("DEL a b c d", "DEL "+m.key(), "SET "+m.key()+" x", "HSET "+m.key()+" a 1")}
					}
					if len(lines) > 1 && m.IntN(5) == 0 {
						lines = slices.Concat([]string{"MULTI"}, lines, []string{"EXEC"})
					}
					for _, line := range lines {
						same(strings.Fields(line)...)
					}
				}
			})
		}
	}
}

func TestRowsAreThoseOfRedis8(t *testing.T) {
	addr, _ := resptest.Start(t, resptest.NewMemory(), server.Config{})
	theirs, ours := redistest.Dial(t, "unix", redistest.StartVersion(t, "8.8")), redistest.Dial(t, "tcp", addr)
	for _, request := range []string{
		"hgetdel a FIELDS 1 f", "hgetex a FIELDS 1 f", "hsetex a FIELDS 1 f v", "msetex 2 a 1 b 2 NX", "delex a", "delex a IFNE x",
		"digest a", "set a 1 IFDEQ x", "xdelex a IDS 1 1", "xackdel a g IDS 1 1",
	} {
		args := strings.Fields(request)
		name := args[0]
		got, want := rowsOf(ours.Do("COMMAND", "INFO", name))[name], rowsOf(theirs.Do("COMMAND", "INFO", name))[name]
		if !want.hasKeys || !maps.Equal(got.facts, want.facts) {
			t.Errorf("%s:\n got %v\nwant %v", name, got.facts, want.facts)
		}
		args = append([]string{"COMMAND", "GETKEYSANDFLAGS"}, args...)
		if got, want := words(ours.Do(args...)), words(theirs.Do(args...)); got != want {
			t.Errorf("keys of %s: got %s, want %s", request, got, want)
		}
	}
}
