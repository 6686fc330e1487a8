package resp_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/statemachine"
)

func TestFullCacheMakesRoomForAScript(t *testing.T) {
	r := newScriptRig()
	apply := func(c statemachine.Command) { r.apply(statemachine.AppendCommand(nil, c)) }
	for i := range 1000 {
		apply(statemachine.Command{Op: statemachine.OpSet, Args: [][]byte{fmt.Append(nil, i), make([]byte, 1000)}})
	}
	r.fill()
	apply(statemachine.Command{Op: statemachine.OpMaxMemory, Flags: statemachine.FlagPolicy, Seq: uint64(statemachine.AllKeysLRU)})
	request := evalRequest(`for i = 1, 3 do redis.pcall("setrange", "new" .. i, 50000, "v") end; return redis.call("strlen", "new3")`)
	for range 20 {
		_, ran := r.scripts.Run(0, [][]byte{request}, func() bool { return false })
		if ran[0].Prepare != nil {
			r.apply(ran[0].Prepare)
			continue
		}
		if !strings.Contains(string(ran[0].Entry), ":50001\r\n") || r.Memory().Evicted == 0 {
			t.Errorf("result %q after %d evictions", ran[0].Result, r.Memory().Evicted)
		}
		return
	}
	t.Error("the script never ran")
}
