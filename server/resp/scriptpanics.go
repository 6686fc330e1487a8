package resp

import (
	"github.com/raftkv/raftkv/node"
	"github.com/raftkv/raftkv/statemachine"
)

const errScriptPanic = "ERR the script or transaction did nothing: internal error, see the leader's log"

// runContained runs one request, and answers it with an error if it panics. If that ended the process,
// the request would be retried on the next leader and end that too.
func (h *host) runContained(request []byte) (r node.Ran) {
	if h.completes(func() { r.Entry, r.Result = h.view.Run(request, h.eval) }) {
		r.Panic = h.panicked
		return r
	}
	r.Panic, r.Damaged = h.panicked, h.view.InPlace()
	if !r.Damaged && !h.completes(func() { r.Entry, r.Result = h.view.Abort(request, errScriptPanic) }) {
		// Even decoding the request panics, for example. Without an entry a session does not use up its number.
		r.Result = statemachine.AppendResult(nil, statemachine.Result{Kind: statemachine.ResultError, Bytes: []byte(errScriptPanic)})
	}
	return r
}

// completes calls f and reports whether it returned without a panic.
func (h *host) completes(f func()) (ok bool) {
	defer func() {
		if p := recover(); p != nil {
			h.Panicked(p)
		}
	}()
	f()
	return true
}

// Panicked implements script.PanicObserver. It keeps the request's first panic.
func (h *host) Panicked(recovered any) {
	if h.panicked == nil {
		p := node.NewPanic(recovered)
		h.panicked = &p
	}
}
