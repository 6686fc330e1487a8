package daemon

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/raftkv/raftkv/config"
	"github.com/raftkv/raftkv/internal/identity"
)

// contact is the result of asking one address at which a node of this cluster is expected, but not connected.
type contact struct {
	config.Voter
	listed bool // in cluster.voters
	info   identity.Info
	err    error
}

// survey is what a node has found at the addresses of its absent peers. It is immutable.
type survey struct {
	contacts []contact
	foreign  []foreignCluster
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
	contacts := d.absentPeers(voters)
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	var asking sync.WaitGroup
	for i := range contacts {
		c := &contacts[i]
		// Owns c; ends with ctx at the latest; awaited below.
		asking.Go(func() { c.info, c.err = identity.Ask(ctx, d.transport.Exchange, d.id, c.Peer) })
	}
	asking.Wait()

	was := d.lastSurvey()
	now := survey{contacts: contacts, foreign: foreignClusters(d.id.Cluster(), contacts)}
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
