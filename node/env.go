package node

import (
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/raftkv/raftkv/raft"
)

// env is the state that a Replica shares with its parts: snapshotter, clocks, members and verifier.
// The parts read it and call its methods. Only the Replica assigns its fields.
type env struct {
	cfg     Config
	core    core
	d       Driver
	log     *slog.Logger
	metrics *Metrics

	tick       uint64
	soft       raft.Soft
	ledSince   uint64 // tick of the last change of term or leader
	membership raft.Configuration
	level      level
	space      Space

	handed      raft.Index // last entry in a job for the applier
	applied     raft.Index
	deadline    raft.Time // next expiry in the applied state
	hasDeadline bool

	gate    gate
	catchUp catchUp
	closing bool
	isReady atomic.Bool

	statusOld    bool   // Status has changed since it was published
	controlToken uint64 // of the last control packet
}

// firstControlToken keeps the tokens of control packets apart from those of forwards and their replies.
const firstControlToken = 3 << 62

func (e *env) leads() bool { return e.soft.Role == raft.Leader }

func (e *env) statusChanged() { e.statusOld = true }

// sendControl sends a periodic packet. It ignores errors, because the next packet replaces a lost one.
func (e *env) sendControl(to raft.NodeID, packet []byte) {
	e.controlToken++
	_, _ = e.d.SendPacket(to, e.controlToken, packet)
}

// elections returns n election timeouts in ticks.
func (e *env) elections(n uint64) uint64 { return n * uint64(e.cfg.Raft.ElectionTicks) }

// ticks returns d in ticks.
func (e *env) ticks(d time.Duration) uint64 { return uint64(d / e.cfg.Tick) }
