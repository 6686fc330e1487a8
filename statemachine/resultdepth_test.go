package statemachine

import (
	"strings"
	"testing"
)

// RAFT VALUE of a stream with pending entries is the deepest result, and a transaction adds a level.
func TestDeepestResultInATransaction(t *testing.T) {
	r := levelled(t)
	for _, c := range fixture(10) {
		r.do(c)
	}
	r.expectPrefix(block(OpReadBlock, nil, cmd(OpWhole, "X")), `[["stream"`)

	request := block(OpEvalBlock, nil, cmd(OpSet, "new", "v"), cmd(OpWhole, "X"), evalOf("any"))
	entry, result := r.m.View(r.now).Run(AppendCommand(nil, request), func(*Command) []byte { return nil })
	if entry != nil || !strings.Contains(show(t, result), "nested too deeply") {
		t.Errorf("entry %q, which every node would refuse; result %q", entry, result)
	}
}
