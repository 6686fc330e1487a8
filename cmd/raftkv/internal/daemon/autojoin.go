package daemon

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftkv/raftkv/config"
	"github.com/raftkv/raftkv/internal/identity"
	"github.com/raftkv/raftkv/node"
	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/server/live"
)

// joiner is the daemon's part of cluster.auto_join. While the node leads, it looks for empty nodes at the addresses
// in cluster.voters and hands them to the node, which decides (node.Roster). It trusts no address that a
// newcomer names. A newcomer learns that it was added by asking, as it does all the time.
type joiner struct {
	d *daemon
	// cluster is the section in force. The node's loop reads it, and must not wait for Control.
	cluster atomic.Pointer[config.Cluster]
	// wasAsked is set by each request of a non-member, and cleared by the next survey.
	wasAsked atomic.Bool

	mu       sync.Mutex
	askedAt  map[string]time.Time // by listed name: when a non-member last asked under it
	problems []node.JoinStatus    // why nodes that ask are not in the roster
}

// askedFor is how long a newcomer's request counts: several of its pauses.
const askedFor = 10 * time.Second

func newJoiner(d *daemon) *joiner {
	j := &joiner{d: d, askedAt: map[string]time.Time{}}
	j.cluster.Store(&d.cfg.Cluster)
	return j
}

// voter returns the entry of cluster.voters with this name.
func (j *joiner) voter(name string) (config.Voter, bool) {
	voters := j.cluster.Load().Voters
	if i := slices.IndexFunc(voters, func(v config.Voter) bool { return v.Name == name }); i >= 0 {
		return voters[i], true
	}
	return config.Voter{}, false
}

// joinsItself reports whether the node with this name joins and gets its vote without a command.
func (j *joiner) joinsItself(name string) bool {
	_, listed := j.voter(name)
	return listed && j.cluster.Load().AutoJoin
}

// counts returns how many nodes are joining or wait to, and how many of them need an operator. Only the leader knows.
func (j *joiner) counts(s node.Status) (joining, blocked int) {
	if s.Role != raft.Leader.String() {
		return 0, 0
	}
	j.addTo(&s)
	isBlocked := map[string]bool{}
	for _, c := range j.d.lastSurvey().contacts {
		if c.err == nil && c.info.Empty {
			isBlocked[c.Name] = true // unless the leader has a step for it
		}
	}
	for _, step := range s.Joining {
		isBlocked[step.Name] = step.Blocked
	}
	for _, b := range isBlocked {
		if b {
			blocked++
		}
	}
	return len(isBlocked), blocked
}

// run follows the configuration and updates the roster until ctx ends.
func (j *joiner) run(ctx context.Context) {
	j.d.id.SetAdmission(j.admission)
	j.d.id.SetContents(j.d.contents)
	tick := time.NewTicker(watchEvery)
	defer tick.Stop()
	for {
		now := j.d.control.inForce().Cluster
		if was := j.cluster.Swap(&now); !slices.Equal(was.Voters, now.Voters) {
			j.d.transport.RefreshAddrs()
		}
		roster, problems := j.survey(ctx, now)
		j.d.node.SetRoster(roster)
		j.report(problems)
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// survey asks the listed addresses at which an empty node may wait.
func (j *joiner) survey(ctx context.Context, c config.Cluster) (roster node.Roster, problems []node.JoinStatus) {
	if !c.AutoJoin || j.d.refusal.Load() != nil {
		for _, v := range c.Voters {
			roster.ByHand = append(roster.ByHand, v.Name)
		}
		return roster, nil
	}
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	s := j.d.node.Status()
	found, errs := make([]raft.Member, len(c.Voters)), make([]error, len(c.Voters))
	var asking sync.WaitGroup
	for i, v := range c.Voters {
		roster.Voters = append(roster.Voters, v.Name)
		active := slices.ContainsFunc(s.Members, func(m node.MemberStatus) bool { return m.Name == v.Name && m.Active })
		if s.Role == raft.Leader.String() && (!active || j.hasAsked(v.Name)) {
			// Owns found[i] and errs[i]; ends with ctx at the latest; awaited below.
			asking.Go(func() { found[i], errs[i] = j.candidate(ctx, v) })
		}
	}
	asking.Wait()
	for i, v := range c.Voters {
		if found[i].ID != raft.None {
			roster.Empty = append(roster.Empty, found[i])
		} else if errs[i] != nil && j.hasAsked(v.Name) {
			problems = append(problems, node.JoinStatus{Name: v.Name, Step: errs[i].Error(), Blocked: true})
		}
	}
	return roster, problems
}

// candidate returns the node at a listed address if it may join. It returns neither a node nor an error for a member of any cluster.
// Errors have a stable text, because each change is logged.
func (j *joiner) candidate(ctx context.Context, v config.Voter) (raft.Member, error) {
	info, err := identity.Ask(ctx, j.d.transport.Exchange, j.d.id, v.Peer)
	if _, waits := errors.AsType[*identity.NoDiskError](err); waits { // the status names it as waiting
		return raft.Member{}, nil
	}
	if err != nil {
		j.d.log.Debug("automatic join: no answer", "member", v.Name, "error", err)
		return raft.Member{}, fmt.Errorf("the leader cannot reach it at %s, its address in the leader's cluster.voters", v.Peer)
	}
	_, member := j.d.committed.Load().Find(info.ID)
	switch {
	case info.Name != v.Name:
		return raft.Member{}, fmt.Errorf("node %q answers at %s, its address in the leader's cluster.voters", info.Name, v.Peer)
	case member, !info.Empty && info.Cluster != j.d.id.Cluster(): // the latter is reported as a conflict
		return raft.Member{}, nil
	case !info.WantsToJoin:
		return raft.Member{}, fmt.Errorf("the node at %s does not ask to join; it needs an empty data directory and cluster.auto_join: true", v.Peer)
	case j.d.limit.checkMember(info.ID, v.Name, info.Capacity) != nil:
		return raft.Member{}, fmt.Errorf("its memory budget holds only %s of data, less than the cluster has; give it more memory", mebibytes(info.Capacity))
	}
	return raft.Member{ID: info.ID, Name: v.Name, Peer: v.Peer, Client: info.Client, HTTP: info.HTTP, Learner: true}, nil
}

func (j *joiner) hasAsked(name string) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return time.Since(j.askedAt[name]) < askedFor
}

// report keeps the problems for the status, and logs the new ones.
func (j *joiner) report(problems []node.JoinStatus) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, p := range problems {
		if !slices.Contains(j.problems, p) {
			j.d.log.Warn("automatic join: "+p.Step, "member", p.Name)
		}
	}
	j.problems = problems
}

// addTo completes the node's own account of who is joining. Blocked joins become warnings too.
func (j *joiner) addTo(s *node.Status) {
	j.mu.Lock()
	defer j.mu.Unlock()
	s.Joining = slices.Concat(s.Joining, j.problems)
	for _, step := range s.Joining {
		if step.Blocked {
			s.Warnings = append(slices.Clip(s.Warnings), step.Name+" cannot join: "+step.Step)
		}
	}
}

// admission answers a non-member that asks under a name.
func (j *joiner) admission(name string) identity.Admission {
	j.wasAsked.Store(true)
	s := j.d.servingStatus()
	a := identity.Admission{HasLeader: s.Leader != "" && s.SilenceSeconds == 0}
	_, listed := j.voter(name)
	switch {
	case s.Role == live.RoleRefusing:
		a.Step = s.Name + " has met another cluster and adds no nodes; raftkv status has details"
	case s.Role != raft.Leader.String():
	case !j.cluster.Load().AutoJoin:
		a.Step = fmt.Sprintf("cluster.auto_join is off at the leader, %s; turn it on at every member, or use raftkv member add", s.Name)
	case !listed:
		a.Step = fmt.Sprintf("the leader, %s, does not list %s; add it to cluster.voters at every member, or use raftkv member add", s.Name, name)
	default:
		j.addTo(&s)
		if i := slices.IndexFunc(s.Joining, func(step node.JoinStatus) bool { return step.Name == name }); i >= 0 {
			a.Step = s.Joining[i].Step
		}
		j.mu.Lock()
		defer j.mu.Unlock()
		j.askedAt[name] = time.Now()
	}
	return a
}

// SetVoters takes over cluster.voters from next, and reports whether that changed anything. It does so only with
// cluster.auto_join: then an edit of the list is all it takes to let a node join.
func (c *Control) SetVoters(next config.Config) (changed bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.now.Cluster.AutoJoin || slices.Equal(c.now.Cluster.Voters, next.Cluster.Voters) {
		return false, nil
	}
	with := c.now.With(next, "cluster.voters")
	if err := with.Validate(); err != nil {
		return false, err
	}
	c.now = with
	return true, nil
}

// AutoJoins reports whether cluster.auto_join is in force.
func (c *Control) AutoJoins() bool { return c.inForce().Cluster.AutoJoin }
