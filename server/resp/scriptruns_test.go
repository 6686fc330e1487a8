package resp_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/server/resp"
	"github.com/raftkv/raftkv/statemachine"
)

func TestRunEndsAfterDeferredRemoval(t *testing.T) {
	m := statemachine.New(statemachine.DefaultLimits())
	scripts := resp.NewScripts(m, resp.Config{})
	apply := func(data []byte) {
		m.Apply(raft.Entry{EntryID: raft.EntryID{Term: 1, Index: m.Applied().Index + 1}, Type: raft.EntryCommand, Data: data}, nil)
	}
	eval := func(source string) []byte {
		return statemachine.AppendCommand(nil, statemachine.Command{Op: statemachine.OpEval, Args: [][]byte{[]byte("default"), []byte(source)}})
	}
	apply(statemachine.LevelCommand(nil, m.MaxLevel()))
	add := statemachine.Command{Op: statemachine.OpPush, Args: [][]byte{[]byte("l")}}
	for range 1000 {
		add.Args = append(add.Args, []byte(strings.Repeat("v", 4000)), []byte("x"))
	}
	for range 6 {
		apply(statemachine.AppendCommand(nil, add))
	}
	apply(statemachine.AppendCommand(nil, statemachine.Command{Op: statemachine.OpCapacity, Num: m.Memory().Used}))

	requests := [][]byte{eval(`return redis.call("lrem", "l", 0, "x")`), eval(`return #redis.call("lindex", "l", 1)`)}
	for i, want := range []int{6000, 4000} {
		_, ran := scripts.Run(0, requests[i:], func() bool { return false })
		if len(ran) != 1 {
			t.Fatalf("run %d answered %d scripts, want 1", i, len(ran))
		}
		if got := string(ran[0].Entry) + string(ran[0].Result); !strings.Contains(got, fmt.Sprintf(":%d\r\n", want)) {
			t.Fatalf("run %d: %q, want the reply %d", i, got, want)
		}
		apply(ran[0].Entry)
	}
}
