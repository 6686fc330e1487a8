package node

import (
	"fmt"
	"slices"
	"time"

	"github.com/raftkv/raftkv/raft"
)

// Automatic joining turns the empty nodes of a Roster into voters, through ordinary membership changes:
//
//	new name:             add learner ──────────────────────────> caught up ─────────────────────> promote
//	name of a dead voter: wait for its silence ──> add learner ──> caught up ──> remove dead ID ──> promote
//
// The leader derives each step from the current configuration and proposes it in the same turn, so no decision
// is stale and the next leader needs no other state. See docs/decisions/0017-automatic-joining.md.
const (
	// silentElections is how many election timeouts a member must be silent for before it loses its name.
	silentElections = 5

	// From its third join on, a name waits: rejoinPause, doubling up to maxRejoinPause.
	rejoinPause    = 10 * time.Second
	maxRejoinPause = time.Hour
	forgetJoins    = 6 * time.Hour // without a join, after which the count starts again
)

// Roster says which nodes may join automatically. It matters only while this node leads. The zero value lets
// none join.
type Roster struct {
	// Voters are the names that should vote. Learners with other names stay learners.
	Voters []string
	// Empty are the nodes without data that ask to join. They are forgotten when the leader changes.
	Empty []raft.Member
	// ByHand are the names that should vote, if an operator adds and promotes them instead.
	ByHand []string
}

// JoinStatus is the leader's account of a node that is joining automatically.
type JoinStatus struct {
	Name string `json:"name"`
	Step string `json:"step"` // what happens now, or what the leader waits for
	// Blocked means that an operator should look into it.
	Blocked bool `json:"blocked,omitempty"`
}

// SetRoster replaces the roster. The node keeps its slices.
func (n *Node) SetRoster(r Roster) { n.in.slow(r) }

func (Roster) event() {}

type autoJoin struct {
	roster Roster
	status []JoinStatus // immutable: Status shares it
	joins  []joinCount
}

// joinCount counts the recent joins under one name.
type joinCount struct {
	name   string
	count  int
	lastAt uint64 // tick
}

// joinStep is the next step for one name: a membership change, or a reason to wait.
type joinStep struct {
	JoinStatus
	id     raft.NodeID  // to change; None: wait
	member *raft.Member // nil: remove it
}

func (ms *members) setRoster(roster Roster) { ms.join.roster = roster }

// isStandby reports whether a member is a learner that is not on its way to becoming a voter.
func (ms *members) isStandby(id raft.NodeID) bool {
	m, ok := ms.membership.Find(id)
	if !ok || !m.Learner {
		return false
	}
	replaced, _ := holders(ms.membership, m.Name)
	return replaced == nil && !slices.Contains(ms.join.roster.Voters, m.Name) && !slices.Contains(ms.join.roster.ByHand, m.Name)
}

// joining returns the status of the nodes that are joining.
func (ms *members) joining() []JoinStatus { return ms.join.status }

// advanceJoins proposes the next change that the roster calls for, if there is one.
func (ms *members) advanceJoins() {
	j := &ms.join
	if !ms.leads() || ms.closing || len(j.roster.Voters) == 0 {
		j.status = nil
		return
	}
	if ms.changes > 0 {
		return
	}
	if ms.gate.closed {
		ms.gate.deferOwn()
		return
	}
	s := ms.core.Status()
	ms.trackPeers(s.Config)
	var status []JoinStatus
	for _, name := range j.roster.Voters {
		step := ms.nextJoinStep(s, name)
		if step.Step == "" {
			continue
		}
		if step.id != raft.None && ms.changes > 0 {
			step = waitToJoin("waiting for another membership change")
		} else if step.id != raft.None {
			if err := ms.core.CheckChange(step.id, step.member); err != nil {
				step = waitToJoin("waiting: %v", err)
			} else {
				ms.proposeChange(ChangeMember{ID: step.id, Member: step.member, Done: func(error) {}}) // the next call sees the result
			}
		}
		step.Name = name
		status = append(status, step.JoinStatus)
		if !slices.Contains(j.status, step.JoinStatus) {
			log := ms.log.Info
			if step.Blocked {
				log = ms.log.Warn
			}
			log("automatic join: "+step.Step, "member", name)
		}
	}
	for _, was := range j.status {
		isName := func(m raft.Member) bool { return m.Name == was.Name && !m.Learner && ms.answers(m.ID) }
		if !slices.ContainsFunc(status, func(s JoinStatus) bool { return s.Name == was.Name }) && slices.ContainsFunc(s.Committed.Members, isName) {
			ms.log.Info("automatic join: done, it is a voter", "member", was.Name)
		}
	}
	j.status = status
	ms.statusChanged()
}

func waitToJoin(format string, args ...any) joinStep {
	return joinStep{JoinStatus: JoinStatus{Step: fmt.Sprintf(format, args...)}}
}

func blockJoin(format string, args ...any) joinStep {
	step := waitToJoin(format, args...)
	step.Blocked = true
	return step
}

func changeToJoin(id raft.NodeID, m *raft.Member, format string, args ...any) joinStep {
	step := waitToJoin(format, args...)
	step.id, step.member = id, m
	return step
}

// nextJoinStep decides what to do about one name. It changes nothing, and returns the zero value if nothing is to do.
func (ms *members) nextJoinStep(s raft.Status, name string) joinStep {
	voter, learner := holders(s.Config, name)
	var newcomer *raft.Member
	for _, m := range ms.join.roster.Empty {
		if _, member := s.Config.Find(m.ID); m.Name == name && !member {
			m.Learner = true
			newcomer = &m
		}
	}
	switch {
	case learner == nil && newcomer == nil:
		return joinStep{}
	case ms.cfg.HealthLevel == 0 || ms.level.inForce < ms.cfg.HealthLevel:
		return blockJoin("it needs cluster version %d; upgrade all nodes, or use raftkv member", ms.cfg.HealthLevel)
	case learner == nil:
		return ms.admit(s, *newcomer, voter)
	case voter != nil && ms.answers(voter.ID) && ms.silent(learner.ID):
		return changeToJoin(learner.ID, nil, "removing the silent learner %v, because the voter %v is back", learner.ID, voter.ID)
	case newcomer != nil && ms.silent(learner.ID):
		if step, waits := ms.rejoinBackoff(name); waits {
			return step
		}
		return changeToJoin(learner.ID, nil, "removing the silent learner %v, because an empty node has its name", learner.ID)
	case ms.silent(learner.ID):
		return blockJoin("the learner %v does not answer", learner.ID)
	case voter != nil && ms.answers(voter.ID):
		return blockJoin("the voter %v is back and keeps its vote; stop the learner %v, which has the same name", voter.ID, learner.ID)
	case isFull(s, learner.ID):
		return blockJoin("the learner %v has no disk space or memory for more entries", learner.ID)
	case !ms.promotable(*learner):
		return waitToJoin("the learner %v is catching up", learner.ID)
	case voter == nil:
		learner.Learner = false
		return changeToJoin(learner.ID, learner, "promoting the learner %v", learner.ID)
	case !ms.silent(voter.ID):
		return waitToJoin("making sure that the previous node %v is dead", voter.ID)
	}
	// Removal comes first: with the dead voter still counted, a promotion would raise the quorum.
	return changeToJoin(voter.ID, nil, "removing the dead voter %v, because the learner %v has caught up", voter.ID, learner.ID)
}

// admit decides whether an empty node becomes a learner. voter has its name, or is nil.
func (ms *members) admit(s raft.Status, m raft.Member, voter *raft.Member) joinStep {
	switch {
	case s.Config.WasRemoved(m.ID):
		return blockJoin("its ID %v was removed; empty its data directory", m.ID)
	case voter != nil && !ms.silent(voter.ID):
		return waitToJoin("waiting for the previous node %v to fall silent; if it is still running, stop one of the two", voter.ID)
	}
	if step, waits := ms.rejoinBackoff(m.Name); waits {
		return step
	}
	// The leader feeds one learner at a time, but restoring fault tolerance does not wait for growth.
	for _, o := range s.Config.Members {
		if !o.Learner || !slices.Contains(ms.join.roster.Voters, o.Name) || ms.silent(o.ID) || isFull(s, o.ID) {
			continue
		}
		replaced, _ := holders(s.Config, o.Name)
		if replaced == nil && voter == nil || replaced != nil && !ms.answers(replaced.ID) {
			return waitToJoin("waiting for %s to join first", o.Name)
		}
	}
	return changeToJoin(m.ID, &m, "adding the empty node %v as a learner", m.ID)
}

// holders returns copies of the voter and the learner that have a name; either may be nil.
func holders(c raft.Configuration, name string) (voter, learner *raft.Member) {
	for _, m := range c.Members {
		switch {
		case m.Name != name:
		case m.Learner:
			learner = &m
		default:
			voter = &m
		}
	}
	return voter, learner
}

// silent reports whether this leader has not heard a member for silentElections. Only its own leadership counts:
// followers do not hear each other.
func (ms *members) silent(id raft.NodeID) bool {
	p := ms.peer(id)
	return id != ms.cfg.Raft.ID && ms.tick-max(p.heardAt, p.addedAt, ms.ledSince) >= ms.elections(silentElections)
}

// promotable reports whether a learner keeps up, and the core would promote it if its name were free.
func (ms *members) promotable(m raft.Member) bool {
	m.Learner, m.Name = false, ""
	return ms.healthy(m.ID) && ms.core.CheckChange(m.ID, &m) == nil
}

func isFull(s raft.Status, id raft.NodeID) bool {
	return slices.ContainsFunc(s.Followers, func(f raft.FollowerStatus) bool { return f.ID == id && f.Full })
}

// countJoin notes a new learner. Every node counts, so that the backoff survives a change of leader. A node that
// is catching up sees old changes, which do not count.
func (ms *members) countJoin(m raft.Member) {
	if !ms.catchUp.caughtUp || !m.Learner {
		return
	}
	j := &ms.join
	j.joins = slices.DeleteFunc(j.joins, func(c joinCount) bool { return ms.tick-c.lastAt > ms.ticks(forgetJoins) })
	i := slices.IndexFunc(j.joins, func(c joinCount) bool { return c.name == m.Name })
	if i < 0 {
		i, j.joins = len(j.joins), append(j.joins, joinCount{name: m.Name})
	}
	j.joins[i].count++
	j.joins[i].lastAt = ms.tick
}

// rejoinBackoff holds back a name that has joined repeatedly: each join costs a snapshot and a removed ID.
func (ms *members) rejoinBackoff(name string) (step joinStep, waits bool) {
	for _, c := range ms.join.joins {
		if c.name != name || c.count < 2 {
			continue
		}
		if pause := min(rejoinPause<<min(c.count-2, 16), maxRejoinPause); ms.tick-c.lastAt < ms.ticks(pause) {
			return blockJoin("it has joined %d times and lost its data again, so it waits until %v after the last join; "+
				"check that its data directory is on a persistent disk", c.count, pause), true
		}
	}
	return joinStep{}, false
}
