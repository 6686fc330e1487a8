package resp_test

import (
	"testing"

	"github.com/raftkv/raftkv/node"
	"github.com/raftkv/raftkv/server/resp"
	"github.com/raftkv/raftkv/server/resp/resptest"
	"github.com/raftkv/raftkv/statemachine"
)

// A node of an older release could neither list nor call such a library.
func TestLibraryOfValkeyWaitsForTheUpgrade(t *testing.T) {
	const valkey = `function load "#!lua name=v\nserver.register_function('v', function() return server.call('ping') end)"`
	m := resptest.NewMemory()
	m.SetStatus(func(s *node.Status) { s.Level = statemachine.LuaServerLevel - 1 })
	addr, _ := resptest.Start(t, m, resp.Config{})
	k := newTalker(t, addr)
	k.expectParts(valkey, "-ERR", "upgrade all nodes")
	k.expect("r", `function load "#!lua name=r\nredis.register_function('r', function() end)"`)
	m.SetStatus(func(s *node.Status) { s.Level = statemachine.LuaServerLevel })
	k.expect("v", valkey)
	k.expect("+PONG", "fcall v 0")
}

func TestLuaClockAdvancesDuringAScript(t *testing.T) {
	addr, _ := resptest.Start(t, resptest.NewMemory(), resp.Config{})
	newTalker(t, addr).expect(":1", `eval "local began = os.clock() while os.clock() == began do end return os.clock() > began" 0`)
}
