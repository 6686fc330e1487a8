package node

import (
	"cmp"
	"errors"

	"github.com/raftkv/raftkv/raft"
)

// level is what is known of the level of commands and meanings in force.
type level struct {
	inForce  uint32     // at applied; 0 until the first job came back
	proposed raft.Index // newest entry of this leadership that raises it
	known    raft.Index // a leader that has applied this far has applied all that was raised before
}

// ErrLevel means that a command is newer than the level in force: nothing was done.
var ErrLevel = errors.New("the command needs a newer cluster version; upgrade all nodes")

// noteLevel takes the level of the state, which was applied up to before and is now up to r.applied. Commands and
// forwards that waited for a level, or to learn it, go on.
func (r *Replica) noteLevel(n uint32, before raft.Index) {
	was := r.level.inForce
	if was != n {
		r.level.inForce = n
		if r.cfg.InForce != nil {
			r.cfg.InForce(n)
		}
		r.statusOld = true
		if was != 0 {
			r.log.Info("the cluster version was raised", "from", was, "to", n)
		}
	}
	if learnt := before < r.level.known && r.applied >= r.level.known; (learnt || was != n) && !r.gate.closed {
		r.openGate()
	}
}

// proposeLevel raises the level once the binary of every member knows more. It is
// called every lookTicks, and when somebody waits for it.
func (r *Replica) proposeLevel() {
	if r.cfg.Level == nil || r.level.inForce == 0 || r.cfg.MaxLevel <= r.level.inForce || r.level.proposed > r.applied {
		return
	}
	var next uint32
	index, ok := r.proposeOwn(r.clocks.now(), func() []byte {
		if next = r.nextLevel(); next <= r.level.inForce {
			return nil
		}
		return r.cfg.Level(next)
	})
	if !ok {
		return
	}
	r.level.proposed = index
	r.log.Info("every member supports a newer cluster version; proposing it", "level", next)
}

// heldLevel returns the level at which this node holds the cluster, or 0 if it does not.
func (r *Replica) heldLevel() uint32 {
	if held := max(r.cfg.HeldLevel, r.level.inForce); r.cfg.HeldLevel != 0 && held < r.cfg.MaxLevel {
		return held
	}
	return 0
}

// nextLevel returns the newest level that every member is known to support and allow.
func (r *Replica) nextLevel() uint32 {
	next := cmp.Or(r.heldLevel(), r.cfg.MaxLevel)
	for _, m := range r.core.Status().Config.Members {
		if m.ID != r.cfg.Raft.ID {
			next = min(next, r.cfg.PeerLevel(m.ID))
		}
	}
	return next
}

// tooNew tells whether a command needs a level that is not in force yet.
func (r *Replica) tooNew(cmd []byte) bool {
	return r.level.inForce < r.cfg.MaxLevel && r.cfg.Needs != nil && r.cfg.Needs(cmd) > max(r.level.inForce, 1)
}

// older tells whether the binary of another node is known to be too old for a command.
func (r *Replica) older(id raft.NodeID, cmd []byte) bool {
	if r.cfg.PeerLevel == nil {
		return true
	}
	level := r.cfg.PeerLevel(id)
	return level > 0 && level < r.cfg.Needs(cmd)
}

// comes tells whether the level that a command needs may be about to be in force: in a new cluster the first
// requests come before it, and a new leader may have to apply the entry that raised it.
func (r *Replica) comes(cmd []byte) bool {
	return r.applied < r.level.known || r.cfg.Level != nil && r.cfg.PeerLevel != nil && r.cfg.Needs(cmd) <= r.nextLevel()
}
