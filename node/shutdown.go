package node

import "math"

// onShutdown begins a graceful shutdown: it transfers leadership, refuses new requests and waits for open ones.
func (r *Replica) onShutdown(ev Shutdown) {
	r.drained = ev.Done
	if r.closing {
		return
	}
	r.closing = true
	r.isReady.Store(false)
	r.members.handOver()
	r.markStalled() // refuses the waiting requests
}

// finishShutdown calls Shutdown.Done once no request is open.
func (r *Replica) finishShutdown() {
	if r.drained == nil || r.waiting+r.writes+r.reads+r.serve.open+r.members.pending() > 0 {
		return
	}
	done := r.drained
	r.drained = nil
	done()
}

// onStop ends every open request with the outcome that is known now.
func (r *Replica) onStop(ev Stop) {
	err := ev.Err
	if err == nil {
		err = ErrShutdown
	}
	r.closing = true
	r.isReady.Store(false)
	r.tick = math.MaxUint64 // every deadline has come
	r.tickets.expire(r.tick, 0, func(o *op) { r.unknown(o, err) })
	for _, f := range r.takeForwards(func(*forward) bool { return true }) {
		r.abandonForward(f, err)
	}
	r.askAgain(func(*ask) bool { return true })
	r.endScripts(err)
	r.dropQuiet(err, func(*scriptDone) bool { return true })
	for _, g := range r.groups {
		r.refuseQuiet(g.scripts, err)
		g.scripts = nil
	}
	r.markStalled()
	r.pumpDirty() // closing: each is answered
	r.members.stop(err)
	r.snapshots.stop(err)
	r.serve.send(r.d)
	r.deliver()
	// The applier answers the reads that it has, so it must have all of them.
	if !r.job.empty() {
		r.giveJob()
	}
}
