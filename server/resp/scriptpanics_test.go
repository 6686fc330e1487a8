package resp_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/internal/testenv"
	"github.com/raftkv/raftkv/node"
	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/server/resp"
	"github.com/raftkv/raftkv/statemachine"
)

// buggyLeader runs scripts on a machine in which looking up a missing key panics.
type buggyLeader struct {
	t       *testing.T
	m       *statemachine.Machine
	scripts *resp.Scripts
}

func newBuggyLeader(t *testing.T) *buggyLeader {
	m := statemachine.New(statemachine.DefaultLimits())
	l := &buggyLeader{t, m, resp.NewScripts(m, resp.Config{})}
	m.OnLookup(func(found bool) {
		if !found {
			panic("a bug")
		}
	})
	l.apply(statemachine.LevelCommand(nil, m.MaxLevel()))
	return l
}

func (l *buggyLeader) apply(data []byte) string {
	return string(l.m.Apply(raft.Entry{EntryID: raft.EntryID{Term: 1, Index: l.m.Applied().Index + 1}, Type: raft.EntryCommand, Time: 1, Data: data}, nil))
}

func (l *buggyLeader) run(requests ...[]byte) []node.Ran {
	_, ran := l.scripts.Run(1, requests, func() bool { return false })
	return ran
}

func encodeOp(op statemachine.Op, args ...string) []byte {
	c := statemachine.Command{Op: op}
	for _, a := range args {
		c.Args = append(c.Args, []byte(a))
	}
	return statemachine.AppendCommand(nil, c)
}

func encodeEval(source string) []byte { return encodeOp(statemachine.OpEval, "default", source) }

func TestPanicFailsOnlyItsScriptOrTransaction(t *testing.T) {
	for name, request := range map[string][]byte{
		"script":      encodeEval("redis.call('set','k','v') redis.pcall('get','missing')"),
		"transaction": encodeOp(statemachine.OpEvalBlock, string(encodeEval("redis.call('set','k','v')")), string(encodeOp(statemachine.OpGet, "missing"))),
	} {
		l := newBuggyLeader(t)
		hash := l.m.Hash()
		ran := l.run(request, encodeEval("return 1"))
		if len(ran) != 1 || ran[0].Entry != nil || !strings.Contains(string(ran[0].Result), "did nothing: internal error") ||
			ran[0].Panic == nil || ran[0].Panic.Value != "a bug" || ran[0].Damaged || l.m.Recompute() != hash {
			t.Fatalf("%s: %+v", name, ran)
		}

		// In a session it uses up its number, so that the next write meets no gap.
		l.apply(encodeOp(statemachine.OpSessionOpen))
		once := func(seq uint64, b []byte) []byte {
			return statemachine.AppendCommand(nil, statemachine.Command{Op: statemachine.OpOnce, Num: 2, Seq: seq, Args: [][]byte{b}})
		}
		if got := l.apply(l.run(once(1, request))[0].Entry); !strings.Contains(got, "internal error") {
			t.Errorf("%s in a session: %q", name, got)
		}
		if got := l.apply(l.run(once(2, encodeEval("return redis.call('append','k','next')")))[0].Entry); !strings.Contains(got, ":4\r\n") {
			t.Errorf("the write after a %s: %q", name, got)
		}
	}
}

func TestPanicDuringAnEditInPlaceDamagesTheState(t *testing.T) {
	testenv.NotShort(t)
	l := newBuggyLeader(t)
	for from := 0; from < 250_000; from += 1000 {
		fill := fmt.Sprintf("local a = {} for i = %d, %d do a[#a+1] = i a[#a+1] = i end redis.call('zadd','z',unpack(a))", from, from+999)
		l.apply(l.run(encodeEval(fill))[0].Entry)
	}
	l.apply(statemachine.AppendCommand(nil, statemachine.Command{Op: statemachine.OpCapacity, Num: l.m.Memory().Used + 2<<20}))
	const removal = "redis.call('zadd','z',1e9,'new') redis.call('zremrangebyrank','z',0,4999) redis.call('zcard','z') "
	if ran := l.run(encodeEval(removal)); ran[0].Entry == nil || ran[0].Damaged {
		t.Fatalf("without a panic: %q, damaged %t", ran[0].Result, ran[0].Damaged)
	}
	if ran := l.run(encodeEval(removal + "redis.call('get','missing')")); !ran[0].Damaged || ran[0].Panic == nil {
		t.Errorf("with a panic: %q, damaged %t", ran[0].Result, ran[0].Damaged)
	}
}
