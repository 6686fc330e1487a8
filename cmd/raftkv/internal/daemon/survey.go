package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/raftkv/raftkv/config"
	"github.com/raftkv/raftkv/internal/identity"
	"github.com/raftkv/raftkv/node"
	"github.com/raftkv/raftkv/server/live"
)

// contact is the result of asking one address at which a node of this cluster is expected, but not connected.
type contact struct {
	config.Voter
	listed  bool // in cluster.voters
	info    identity.Info
	err     error
	askedAt time.Time
}

// deadPause is the time between two attempts at an address that does not answer.
const deadPause = 10 * time.Second

func (c contact) deadLately() bool {
	_, waits := errors.AsType[*identity.NoDiskError](c.err)
	return c.err != nil && !waits && time.Since(c.askedAt) < deadPause
}

// survey is what a node has found out about its peers. It is immutable.
type survey struct {
	contacts []contact
	foreign  []foreignCluster
	// tolerance is the result of live.Live.Tolerance.
	tolerance int
}

// lastSurvey returns the zero value before the first survey.
func (d *daemon) lastSurvey() survey {
	if s := d.survey.Load(); s != nil {
		return *s
	}
	return survey{}
}

// startSurveys resumes or starts a refusal before the first client is served, and surveys until ctx ends.
func (d *daemon) startSurveys(ctx context.Context) error {
	if err := d.loadRefusal(); err != nil {
		return err
	}
	if d.mayRefuse() {
		d.surveyPeers(ctx)
	}
	d.serve("look for absent nodes", func() error {
		tick := time.NewTicker(watchEvery)
		defer tick.Stop()
		for {
			select {
			case <-ctx.Done():
				return nil
			case <-tick.C:
				d.surveyPeers(ctx)
			}
		}
	})
	return nil
}

// surveyPeers asks the listed voters and the members that are not connected who they are. In a complete cluster
// there are none.
func (d *daemon) surveyPeers(ctx context.Context) {
	voters := d.control.inForce().Cluster.Voters
	contacts, was := d.absentPeers(voters), d.lastSurvey()
	// A node that waits or conflicts asks this one too, so dead addresses need not be dialled often.
	urgent := d.joiner.wasAsked.Swap(false) || d.mayRefuse()
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	var asking sync.WaitGroup
	for i := range contacts {
		c := &contacts[i]
		if j := slices.IndexFunc(was.contacts, func(o contact) bool { return o.Voter == c.Voter }); j >= 0 && !urgent && was.contacts[j].deadLately() {
			c.err, c.askedAt = was.contacts[j].err, was.contacts[j].askedAt
			continue
		}
		c.askedAt = time.Now()
		// Owns c; ends with ctx at the latest; awaited below.
		asking.Go(func() { c.info, c.err = identity.Ask(ctx, d.transport.Exchange, d.id, c.Peer) })
	}
	tolerance := d.cluster.Tolerance(ctx)
	asking.Wait()

	now := survey{contacts: contacts, tolerance: tolerance, foreign: foreignClusters(d.id.Cluster(), contacts)}
	d.survey.Store(&now)
	refused := d.refusal.Load() != nil
	d.updateRefusal(voters, contacts, now.foreign)
	if d.refusal.Load() != nil {
		if !refused {
			d.control.dropClients()
		}
		return
	}
	for _, f := range now.foreign {
		if !slices.ContainsFunc(was.foreign, func(o foreignCluster) bool { return o.ID == f.ID }) {
			d.log.Warn(d.conflictWarning(f))
		}
	}
}

// absentPeers returns one contact per address to ask.
func (d *daemon) absentPeers(voters []config.Voter) (contacts []contact) {
	members := d.committed.Load().Members
	present := map[string]bool{d.cfg.Node.Name: true}
	for _, m := range members {
		present[m.Name] = present[m.Name] || d.peers.Connected(m.ID)
	}
	for _, v := range voters {
		if !present[v.Name] {
			contacts = append(contacts, contact{Voter: v, listed: true})
		}
	}
	for _, m := range members {
		if !present[m.Name] && !slices.ContainsFunc(contacts, func(c contact) bool { return c.Peer == m.Peer }) {
			contacts = append(contacts, contact{Voter: config.Voter{Name: m.Name, Peer: m.Peer, Client: m.Client}})
		}
	}
	return contacts
}

// absences explains the absent peers that have answered the last survey.
func (d *daemon) absences() (all []live.Absence) {
	for _, c := range d.lastSurvey().contacts {
		a := live.Absence{Name: c.Name, Client: cmp.Or(c.info.Client, c.Client), Role: live.RoleWaiting}
		noDisk, waits := errors.AsType[*identity.NoDiskError](c.err)
		switch {
		case waits:
			a.Text = noDisk.Error() + "; mount its volume, or see its log"
		case c.err != nil:
			continue
		case c.info.Empty:
			a.Text = "waiting to join with an empty data directory" + d.nextJoinStep(c)
		case c.info.Cluster != d.id.Cluster():
			a.Role = live.RoleForeign
			a.Text = fmt.Sprintf("running as %s, not as a member of %s; decide which to keep: see The wrong disk in docs/operations.md",
				identity.Describe(c.info.Cluster, c.info.Contents), d.describeOwn())
		default:
			continue
		}
		all = append(all, a)
	}
	return all
}

// nextJoinStep says what an empty node waits for, as the end of a sentence.
func (d *daemon) nextJoinStep(c contact) string {
	s := d.node.Status()
	d.joiner.addTo(&s)
	if i := slices.IndexFunc(s.Joining, func(j node.JoinStatus) bool { return j.Name == c.Name }); i >= 0 {
		return ": " + s.Joining[i].Step
	}
	switch {
	case s.Leader == "":
		return ", which needs a leader"
	case c.info.WantsToJoin && d.joiner.joinsItself(c.Name):
		return "; the leader adds it automatically"
	}
	add := fmt.Sprintf("raftkv member add %s %s --promote", c.Name, c.Peer)
	if slices.ContainsFunc(s.Members, func(m node.MemberStatus) bool { return m.Name == c.Name && m.ID != c.info.ID.String() }) {
		add = "raftkv member remove " + c.Name + ", then " + add
	}
	return "; run " + add
}

// conflictWarnings returns a line for raftkv status per foreign cluster. A refusal has its own text.
func (d *daemon) conflictWarnings() (lines []string) {
	if d.refusal.Load() != nil {
		return nil
	}
	for _, f := range d.lastSurvey().foreign {
		lines = append(lines, d.conflictWarning(f))
	}
	return lines
}

// dropClients closes the connections of Redis clients, if the node has any yet.
func (c *Control) dropClients() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.node != nil {
		c.node.clients.CloseClients()
	}
}
