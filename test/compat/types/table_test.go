package types

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/resp"
	server "github.com/raftkv/raftkv/server/resp"
	"github.com/raftkv/raftkv/server/resp/resptest"
	"github.com/raftkv/raftkv/test/compat/redistest"
)

// comparedFlags leaves out flags about Redis's own loading, replication and logging.
var comparedFlags = strings.Fields("write readonly denyoom admin pubsub noscript blocking fast no_auth no_multi movablekeys")

// differences names the flags or the field in which a command deliberately differs from Redis 7.4.
var differences = map[string]string{
	"exec": "arity", // EXEC ONCE
	// They wait for followers, not for keys. Stored ACL rules with -@blocking keep allowing WAIT.
	"wait": "blocking categories", "waitaof": "blocking",
	// Users are not part of a transaction's log entry.
	"acl|deluser": "no_multi", "acl|getuser": "no_multi", "acl|list": "no_multi", "acl|setuser": "no_multi", "acl|users": "no_multi",
	"monitor": "no_multi",
	"migrate": "no_multi noscript", // a log entry cannot wait for another server
}

// row is one command in the reply to COMMAND.
type row struct {
	arity   int64
	hasKeys bool
	facts   map[string]string
}

func rowsOf(list resp.Value) map[string]row {
	rows := make(map[string]row)
	for _, c := range list.Array {
		f := c.Array
		facts := map[string]string{"arity": words(f[1]), "key range": fmt.Sprint(f[3].Int, f[4].Int, f[5].Int), "categories": words(f[6]), "key specs": ""}
		for _, flag := range comparedFlags {
			facts[flag] = fmt.Sprint(slices.ContainsFunc(f[2].Array, func(v resp.Value) bool { return v.Text() == flag }))
		}
		for _, spec := range f[8].Array {
			if spec.Array[0].Text() == "notes" {
				spec.Array = spec.Array[2:]
			}
			facts["key specs"] += words(spec)
		}
		rows[f[0].Text()] = row{f[1].Int, len(f[8].Array) > 0, facts}
		maps.Copy(rows, rowsOf(f[9]))
	}
	return rows
}

// optionRequests cover the commands whose options decide about their keys.
var optionRequests = map[string][]string{
	"set":               {"a 1", "a get", "a 1 nx get"},
	"bitfield":          {"a get u8 0", "a get u8 0 set u8 0 1", "a overflow sat incrby u8 0 1"},
	"sort":              {"a", "a by store store b", "a store b limit store c store d"},
	"migrate":           {"h 1 a 0 0", "h 1 a 0 0 auth keys copy"},
	"sort_ro":           {"a get store"},
	"georadius":         {"a 1 1 1 m", "a 1 1 1 m store b", "a 1 1 1 m store b storedist c"},
	"georadiusbymember": {"a b 1 m storedist c"},
	"xread":             {"count 1 streams a b 0 0"},
	"xreadgroup":        {"group g c noack streams a b > >"},
}

// ACLs and cluster clients depend on what COMMAND reports.
func TestEveryRowMatchesRedis(t *testing.T) {
	socket := redistest.Start(t)
	addr, _ := resptest.Start(t, resptest.NewMemory(), server.Config{})
	theirs, ours := redistest.Dial(t, "unix", socket), redistest.Dial(t, "tcp", addr)
	redis, compared := rowsOf(theirs.Do("COMMAND")), 0
	for name, got := range rowsOf(ours.Do("COMMAND")) {
		want, shared := redis[name]
		if !shared {
			continue
		}
		compared++
		for fact := range want.facts {
			if listed := strings.Contains(differences[name], fact); listed == (got.facts[fact] == want.facts[fact]) {
				t.Errorf("%s, %s: got %s, Redis has %s (listed as a difference: %v)", name, fact, got.facts[fact], want.facts[fact], listed)
			}
		}
		if !want.hasKeys {
			continue
		}
		path, requests := strings.Split(name, "|"), optionRequests[name]
		if requests == nil {
			// Distinct small numbers serve both as keys and as numkeys.
			n := int(max(want.arity, 2-want.arity)) - len(path)
			requests = []string{strings.Join(strings.Fields("2 1 3 4 5 6 7 8 9 10 11 12")[:n], " ")}
		}
		for _, request := range requests {
			args := slices.Concat([]string{"COMMAND", "GETKEYSANDFLAGS"}, path, strings.Fields(request))
			if got, want := words(ours.Do(args...)), words(theirs.Do(args...)); got != want {
				t.Errorf("keys of %s %s: got %s, want %s", name, request, got, want)
			}
		}
	}
	if t.Logf("%d rows compared", compared); compared < 290 {
		t.Error("too few rows")
	}
}

// words shows a reply; lists of words have no order.
func words(v resp.Value) string {
	if v.Array == nil {
		return fmt.Sprint(string(v.Bytes), v.Int)
	}
	var list []string
	for _, e := range v.Array {
		list = append(list, words(e))
	}
	if len(list) > 0 && v.Array[0].Kind == resp.KindStatus {
		slices.Sort(list)
	}
	return "[" + strings.Join(list, " ") + "]"
}
