package resp

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/server/resp/internal/command"
	"github.com/raftkv/raftkv/statemachine"
)

var update = flag.Bool("update", false, "write docs/commands.md")

// What people read is what the server does.
func TestDocsAreUpToDate(t *testing.T) {
	const path = "../../docs/commands.md"
	if *update {
		if err := os.WriteFile(path, []byte(Docs()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if string(got) != Docs() {
		t.Error("docs/commands.md is old: go test ./server/resp -update")
	}
}

// A repetition may be told these after its first attempt ran: they must not promise that nothing did.
func TestSessionsDoNotSpeakForEarlierAttempts(t *testing.T) {
	for _, name := range []string{statemachine.PrefixSessionExpired, statemachine.PrefixSeqReused} {
		at := slices.IndexFunc(prefixes(), func(p prefix) bool { return p.prefix == name })
		if at < 0 {
			t.Fatalf("%s has no row", name)
		}
		if row := prefixes()[at]; row.outcome != notNow || !strings.Contains(row.means, "earlier attempt") {
			t.Errorf("%s: %s; %s", name, row.outcome, row.means)
		}
	}
}

// Every command says all that COMMAND tells of it, and nothing that contradicts.
func TestTableIsComplete(t *testing.T) {
	tab := newTable(nil)
	for name, c := range tab.byName {
		fault := func(text string) { t.Errorf("%s: %s", name, text) }
		if name != strings.ToLower(name) || name != c.FullName() {
			fault("name is not what it is found by")
		}
		if c.Summary == "" || c.Group == "" {
			fault("no summary or group")
		}
		if c.container() {
			if len(c.subs) == 0 {
				fault("neither parse, local nor subcommands")
			}
			continue
		}
		if c.Parse != nil && c.local != nil {
			fault("both parse and local")
		}
		if c.Arity == 0 || c.Cost == "" {
			fault("no arity or cost")
		}
		if c.Parse != nil && c.local == nil && c.Name != "info" && (c.Flags&command.Write != 0) == (c.Flags&command.Read != 0) {
			fault("goes to the node and is not exactly one of write and read")
		}
		if c.local != nil && c.Flags&(command.Write|command.Read) != 0 {
			fault("is local and says that it reads or writes")
		}
		for _, k := range c.Keys {
			if k.Movable() && !k.Counted && c.FindKeys == nil {
				fault("has keys that only findKeys could locate")
			}
		}
		if c.Parse == nil && c.answer == nil && c.inScript == nil && c.Flags&command.NoScript == 0 {
			fault("needs a connection, but scripts may call it")
		}
		least := max(c.Arity, -c.Arity)
		if c.Fits(least-1) || !c.Fits(least) || c.Fits(least+1) != (c.Arity < 0) {
			fault(fmt.Sprintf("arity %d", c.Arity))
		}
	}
	for _, want := range strings.Fields("ping echo select quit reset command hello client config info role get set append strlen del unlink exists mget mset scan dbsize incr decr incrby decrby session once readonly readwrite raft") {
		if tab.byName[want] == nil {
			t.Errorf("no command %s", want)
		}
	}
}
