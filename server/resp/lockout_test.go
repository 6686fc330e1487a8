package resp_test

import (
	"strings"
	"testing"

	"github.com/raftkv/raftkv/node"
	"github.com/raftkv/raftkv/server/access"
	"github.com/raftkv/raftkv/server/resp"
	"github.com/raftkv/raftkv/server/resp/resptest"
	"github.com/raftkv/raftkv/statemachine"
)

func TestLastAdministratorStays(t *testing.T) {
	addr, _ := locked(t, "")
	k := newTalker(t, addr)
	refused := "-ERR " + access.ErrLockout.Error()
	k.expect("+OK", "acl setuser nopassword on +@all")
	for _, rule := range []string{"-@dangerous", "-@admin", "-acl", "-acl|setuser", "nocommands", "off", "resetpass", "reset"} {
		k.expect(refused, "acl setuser default "+rule)
	}
	k.expect("+OK", "acl setuser a on >pw +@all")
	k.expect("+OK", "acl setuser b on >pw +@all")
	k.expect("+OK", "acl setuser default -@dangerous")
	k.expect("+OK", "auth a pw")
	k.expect(refused, "acl deluser a b")
	k.expect(":1", "acl deluser b")
	k.expect(refused, "acl setuser a <pw")
}

func TestDefaultUserFollowsThePasswordFile(t *testing.T) {
	store := access.NewStore(resp.Catalog(), "one", nil)
	addr, _ := resptest.Start(t, resptest.NewMemory(), resp.Config{Access: store})
	k := newTalker(t, addr)
	want := func(valid, invalid string, warnings int) {
		t.Helper()
		k.expect("+OK", "auth "+valid)
		if got := k.say("auth default " + invalid); !strings.HasPrefix(got, "-WRONGPASS") || len(store.Warnings()) != warnings {
			t.Errorf("auth %s: %s; warnings %q", invalid, got, store.Warnings())
		}
	}
	want("one", "two", 0)
	k.expect("+OK", "acl setuser default -flushall")
	k.expect("+OK", "acl setuser default -flushdb")
	store.SetPassword("two")
	want("two", "one", 0)
	k.expect("-NOPERM User default has no permissions to run the 'flushall' command", "flushall")

	k.expect("+OK", "acl setuser default resetpass >own")
	store.SetPassword("three")
	want("own", "three", 1)
	k.expect("+OK", "acl setuser default passwordfile")
	want("three", "own", 0)
	store.SetPassword("")
	want("three", "anything", 0)
	k.expect("-ERR Error in ACL SETUSER modifier 'passwordfile': Syntax error", "acl setuser other passwordfile")
}

// The second server never learns of changes, like a node that checks its change before it applies another node's.
func TestConcurrentChangesLeaveAnAdministrator(t *testing.T) {
	m := resptest.NewMemory()
	m.SetStatus(func(s *node.Status) { s.Level = statemachine.UserGuardLevel })
	addr, _ := resptest.Start(t, m, resp.Config{Access: access.NewStore(resp.Catalog(), "", nil)})
	k, stale := newTalker(t, addr), resptest.Serve(t, resp.New(resp.Config{}, m, nil))
	k.expect("+OK", "acl setuser a on >pw +@all")
	k.expect("+OK", "acl setuser b on >pw +@all")
	newTalker(t, stale).expect(":1", "acl deluser b")
	k.expect("+OK", "acl setuser default -@dangerous")
	newTalker(t, stale).expectParts("acl setuser a off", "-TRYAGAIN") // which ends the connection
	newTalker(t, stale).expectParts("acl deluser a", "-TRYAGAIN")
	k.expect("+OK", "auth a pw")
	k.expect("+OK", "acl setuser default +@all")
}
