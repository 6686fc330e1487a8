package resp

import (
	"bytes"
	"testing"

	"github.com/raftkv/raftkv/server/resp/internal/command"
	"github.com/raftkv/raftkv/statemachine"
)

// A blocking pop without a case in undo would lose the element that it took for a client that has disconnected.
func TestEveryBlockingPopHasAnUndo(t *testing.T) {
	pops := map[string]string{
		"blpop": "k 0", "brpop": "k 0", "blmpop": "0 1 k LEFT",
		"bzpopmin": "k 0", "bzpopmax": "k 0", "bzmpop": "0 1 k MIN",
	}
	// These keep the element in another list, or as a pending entry.
	keeps := map[string]bool{"blmove": true, "brpoplpush": true, "xreadgroup": true}
	var env command.Env
	env.SetSizes(command.Sizes{Key: 100, Value: 100, Command: 1000})
	for _, spec := range command.Specs() {
		if spec.Flags&command.Blocking == 0 || spec.Flags&command.Write == 0 || keeps[spec.Name] {
			continue
		}
		args, listed := pops[spec.Name]
		if !listed {
			t.Errorf("%s blocks and writes: add it to pops or keeps", spec.Name)
			continue
		}
		var r command.Request
		if text := r.Prepare(&spec, bytes.Fields([]byte(spec.Name+" "+args)), command.Caller{Env: &env}); text != "" {
			t.Fatalf("%s %s: %s", spec.Name, args, text)
		}
		if _, ok := undo(r.Cmd, statemachine.Result{Array: make([]statemachine.Result, 3)}); !ok {
			t.Errorf("undo has no case for %v, the operation of %s", r.Cmd.Op, spec.Name)
		}
	}
}
