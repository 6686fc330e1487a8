package statemachine

import "github.com/raftkv/raftkv/statemachine/internal/store"

// StartDefrag starts a round of defragmentation, which moves values out of sparsely used parts of Go's heap. It needs up to
// extraBytes meanwhile. StepDefrag does the work. No result, hash or snapshot depends on it, so each node decides for itself.
func (m *Machine) StartDefrag(extraBytes int64) { m.st.StartDefrag(extraBytes) }

// StepDefrag does a short step of the running round, if there is one. With waits set, the round goes on only
// after a whole garbage collection has run and ResumeDefrag has been called.
func (m *Machine) StepDefrag() (running, waits bool) {
	phase := m.st.StepDefrag()
	return phase != store.DefragIdle, phase == store.DefragParked
}

// ResumeDefrag continues a round that waits for a garbage collection.
func (m *Machine) ResumeDefrag() { m.st.ResumeDefrag() }
