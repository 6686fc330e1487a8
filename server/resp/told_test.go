package resp

import (
	"testing"

	wire "github.com/raftkv/raftkv/resp"
)

// What a script may hold is limited by its memory, and not by what a client reads at most.
func TestScriptsGetLongReplies(t *testing.T) {
	const n = 1<<20 + 1
	v := captureReply(2, func(w *wire.Writer) {
		w.Array(n)
		for range n {
			w.Int(0)
		}
	})
	if len(v.Array) != n {
		t.Errorf("%d elements, %.100s", len(v.Array), v.Bytes)
	}
}
