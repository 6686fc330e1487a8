package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/raftkv/raftkv/node"
	"github.com/raftkv/raftkv/raft"
)

// autoJoinFault names runs in which each of three voters loses its disk in turn and the cluster then grows to five,
// with no operator. Leaders are crashed or cut off at the steps, and nodes have random priorities.
const autoJoinFault = "auto-join"

// planAutoJoin turns one seed in 16 from seed 192 on into such a run, and every seed if the fault is named.
func (w *world) planAutoJoin(p *plan) {
	seed := w.opt.Seed
	p.autoJoin = w.opt.Faults == nil && w.opt.Nodes == 0 && seed >= 192 && seed%16 == 7 || slices.Contains(w.opt.Faults, autoJoinFault)
	if !p.autoJoin {
		return
	}
	p.voters, p.special, p.lateBirth = 3, "", false
	p.faults = slices.DeleteFunc(p.faults, func(f fault) bool { return f.special != "" })
	p.faultsFor = time.Minute // they end with the last join
	p.think, p.nemesis = max(p.think, 60*milli), max(p.nemesis, 2*time.Second)
	if p.failover {
		p.requestTicks = int(2 * p.faultsFor / tick)
	}
}

// joining plays the daemons' part in automatic joining, and loses the disks.
type joining struct {
	w        *world
	machines []*host // the host that runs under each listed name
	previous *host   // whose disk was lost last
	stage    int     // 1 to 3: that machine has lost its disk; 4: the cluster grows; 5: done
	mishaps  int
}

const (
	growthStage = 4
	maxMishaps  = 3 // further ones would only wait for the backoff
)

func (w *world) startJoining() {
	w.joining = &joining{w: w, machines: slices.Clone(w.hosts)}
	w.rules.all = append(w.rules.all, joinsAreSafe(w))
	w.after(time.Second, w.joining.look)
}

// done reports whether the last node has joined.
func (j *joining) done() bool { return j.stage > growthStage }

func (j *joining) look() {
	w := j.w
	w.after(w.between(50*milli, 500*milli), j.look)
	for i, h := range j.machines {
		if h.left { // its disk came back too late
			j.wipe(i)
		} else if !h.born && w.some(func(o *host) bool { return o.isMember(h) && reach(o, h) }) != nil {
			h.born = true
			h.start()
		}
	}
	for _, h := range w.hosts {
		var roster node.Roster
		for _, m := range j.machines {
			roster.Voters = append(roster.Voters, m.name)
			if m.empty && !h.isMember(m) && reach(h, m) {
				roster.Empty = append(roster.Empty, raft.Member{ID: m.id, Name: m.name})
			}
		}
		h.input(func() { h.loop.Post(roster) })
	}
	switch {
	case j.done():
	case j.whole():
		j.advance()
	case j.stage > 0 && !w.calm && j.mishaps < maxMishaps && w.chance(40):
		j.mishap()
	}
}

// isMember reports whether this host runs and knows that o is a member.
func (h *host) isMember(o *host) bool {
	_, ok := h.commits.Find(o.id)
	return h.up && ok
}

func reach(a, b *host) bool { return !a.cutFrom(b) && !b.cutFrom(a) }

// whole reports whether exactly the listed machines are members, and all vote.
func (j *joining) whole() bool {
	l := j.w.leader()
	if l == nil || l.machine.Level() < l.machine.MaxLevel() || l.core().Commit() < j.w.truth.committed() {
		return false
	}
	s := l.core().Status()
	return s.Ready && len(s.Config.Members) == len(j.machines) &&
		!slices.ContainsFunc(j.machines, func(h *host) bool { return !s.Committed.IsVoter(h.id) || !s.Config.IsVoter(h.id) })
}

func (j *joining) advance() {
	j.stage++
	j.w.say("automatic joining: stage %d", j.stage)
	switch {
	case j.stage < growthStage:
		j.previous = j.machines[j.stage-1]
		j.wipe(j.stage - 1)
		j.w.count.Faults[autoJoinFault]++
	case j.stage == growthStage:
		j.previous = nil
		j.machines = append(j.machines, j.emptyHost("n4"), j.emptyHost("n5"))
	}
}

// mishap makes the joining node lose its disk too, or gives the machine its previous disk back.
func (j *joining) mishap() {
	j.mishaps++
	i := j.stage - 1
	if j.previous == nil || j.w.chance(2) {
		j.w.count.Seen["join: lost again"]++
		j.wipe(i)
		return
	}
	j.w.count.Seen["join: disk is back"]++
	j.machines[i].left = true
	j.machines[i].crash(powered)
	j.machines[i], j.previous = j.previous, nil
	j.machines[i].left = false
	j.machines[i].start()
}

// wipe gives a machine an empty disk, which makes it a new host with the same name.
func (j *joining) wipe(i int) {
	old := j.machines[i]
	old.left = true
	old.crash(pick(j.w, killed, powered))
	j.machines[i] = j.emptyHost(old.name)
}

func (j *joining) emptyHost(name string) *host {
	h := j.w.newHost(raft.Configuration{})
	h.name, h.born, h.empty = name, false, true
	return h
}

// joinsAreSafe checks each membership change of such a run when a leader proposes it, and aims a fault at that leader.
func joinsAreSafe(w *world) *rule {
	r := &rule{name: "automatic joining is safe", source: "decisions/0017-automatic-joining.md"}
	type pair struct{ to, from raft.NodeID }
	heard := map[pair]time.Duration{}
	needs := map[raft.NodeID]raft.Index{} // by learner: what was committed when it was added
	latest := map[raft.NodeID]raft.Configuration{}
	r.started = func(h *host) { delete(latest, h.id) } // a crash may have cost it a configuration
	r.handled = func(h *host, m *raft.Message) { heard[pair{h.id, m.From}] = w.now }
	r.step = func(h *host) {
		v := &h.view
		if v.wasVoters == nil && len(latest[h.id].Members) > 0 {
			return
		}
		before, after := latest[h.id], h.core().Status().Config
		latest[h.id] = after
		if v.role != raft.Leader || v.was.role != raft.Leader || slices.Equal(before.Members, after.Members) {
			return
		}
		caughtUp := func(id raft.NodeID) bool {
			_, last := w.host(id).disk.Ends()
			return last.Index >= needs[id]
		}
		step := "drop"
		for _, m := range after.Members {
			switch was, known := before.Find(m.ID); {
			case !known:
				step, needs[m.ID] = "add", v.commit
			case was.Learner && !m.Learner:
				step = "promote"
				if !caughtUp(m.ID) || slices.ContainsFunc(before.Members, func(o raft.Member) bool { return o.Name == m.Name && !o.Learner }) {
					r.broken(w, "leader %v promotes %v, which has not caught up or has the name of a voter", h.id, m.ID)
				}
			}
		}
		for _, m := range before.Members {
			if m.Learner || after.IsVoter(m.ID) {
				continue
			}
			step = "remove"
			if !slices.ContainsFunc(after.Members, func(o raft.Member) bool { return o.Name == m.Name && caughtUp(o.ID) }) {
				r.broken(w, "leader %v removes voter %v without a caught-up replacement", h.id, m.ID)
			}
			// Only exact runs hand each message to the node at once. Clocks drift by up to 40 %.
			silence := w.now - heard[pair{h.id, m.ID}]
			if w.plan.lazy == 0 && !w.plan.tiny && silence < 2*time.Duration(w.plan.electionTicks)*tick {
				r.broken(w, "leader %v removes voter %v, which it heard %v ago", h.id, m.ID, silence)
			}
		}
		w.aimAtStep(h, step)
	}
	return r
}

// aimAtStep crashes or isolates the leader that has just proposed a step, in half of the cases.
func (w *world) aimAtStep(l *host, step string) {
	if w.calm || w.chance(2) {
		return
	}
	crash := w.chance(2)
	l.after(w.upTo(pick(w, 0, 2*w.plan.delay+w.plan.diskMax)), func() {
		switch {
		case w.calm:
		case crash:
			w.count.Seen[fmt.Sprintf("join: crash at %s", step)]++
			w.end(l, pick(w, killed, powered))
		default:
			w.count.Seen[fmt.Sprintf("join: partition at %s", step)]++
			w.later(w.cut([]*host{l}, w.others(l), true))
		}
	})
}
