package resp_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/server/resp"
	"github.com/raftkv/raftkv/statemachine"
)

// scriptRig is a machine at the newest level with its script runner.
type scriptRig struct {
	*statemachine.Machine
	scripts *resp.Scripts
}

func newScriptRig() scriptRig {
	m := statemachine.New(statemachine.DefaultLimits())
	r := scriptRig{m, resp.NewScripts(m, resp.Config{})}
	r.apply(statemachine.LevelCommand(nil, m.MaxLevel()))
	return r
}

func (r scriptRig) apply(data []byte) {
	r.Apply(raft.Entry{EntryID: raft.EntryID{Term: 1, Index: r.Applied().Index + 1}, Type: raft.EntryCommand, Data: data}, nil)
}

// fill lowers the capacity to the size of the data.
func (r scriptRig) fill() {
	r.apply(statemachine.AppendCommand(nil, statemachine.Command{Op: statemachine.OpCapacity, Num: r.Memory().Used}))
}

func evalRequest(source string) []byte {
	return statemachine.AppendCommand(nil, statemachine.Command{Op: statemachine.OpEval, Args: [][]byte{[]byte("default"), []byte(source)}})
}

// The node serves reads from the callback of Run.
func TestReadsNeverSeeAScriptThatRunsInPlace(t *testing.T) {
	const members = 300_000
	r := newScriptRig()
	add := statemachine.Command{Op: statemachine.OpSAdd, Args: [][]byte{[]byte("s")}}
	for i := range members {
		add.Args = append(add.Args, fmt.Append(nil, "m", i))
	}
	r.apply(statemachine.AppendCommand(nil, add))
	r.fill()

	count, reads := statemachine.AppendCommand(nil, statemachine.Command{Op: statemachine.OpSCard, Args: add.Args[:1]}), 0
	const source = `for i = 1, 1e5 do end; redis.call("spop", "s", 6000); for i = 1, 1e5 do end; return redis.call("scard", "s")`
	_, ran := r.scripts.Run(0, [][]byte{evalRequest(source)}, func() bool {
		reads++
		if res, _ := statemachine.DecodeResult(r.Query(count, nil)); res.Int != members {
			t.Errorf("a read saw %d members", res.Int)
		}
		return false
	})
	if got := string(ran[0].Entry) + string(ran[0].Result); reads < 2 || !strings.Contains(got, fmt.Sprintf(":%d\r\n", members-6000)) {
		t.Errorf("%d reads; the script returned %.200q", reads, got)
	}
}

func TestRunEndsAfterDeferredRemoval(t *testing.T) {
	r := newScriptRig()
	add := statemachine.Command{Op: statemachine.OpPush, Args: [][]byte{[]byte("l")}}
	for range 1000 {
		add.Args = append(add.Args, []byte(strings.Repeat("v", 4000)), []byte("x"))
	}
	for range 6 {
		r.apply(statemachine.AppendCommand(nil, add))
	}
	r.fill()

	requests := [][]byte{evalRequest(`return redis.call("lrem", "l", 0, "x")`), evalRequest(`return #redis.call("lindex", "l", 1)`)}
	for i, want := range []int{6000, 4000} {
		_, ran := r.scripts.Run(0, requests[i:], func() bool { return false })
		if len(ran) != 1 {
			t.Fatalf("run %d answered %d scripts, want 1", i, len(ran))
		}
		if got := string(ran[0].Entry) + string(ran[0].Result); !strings.Contains(got, fmt.Sprintf(":%d\r\n", want)) {
			t.Fatalf("run %d: %q, want the reply %d", i, got, want)
		}
		r.apply(ran[0].Entry)
	}
}
