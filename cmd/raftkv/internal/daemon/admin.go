package daemon

import (
	"context"
	"errors"
	"fmt"

	"github.com/raftkv/raftkv/internal/identity"
	"github.com/raftkv/raftkv/node"
	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/server/resp"
)

// admin changes the cluster for the RAFT commands of clients. It meets resp.Admin.
type admin struct{ d *daemon }

// AddMember asks the node at a peer address who it is, adds it as a learner, and
// tells it so.
func (a *admin) AddMember(ctx context.Context, name, peer string, dryRun bool) (string, error) {
	info, err := identity.Ask(ctx, a.d.transport.Exchange, a.d.id, peer)
	switch {
	case err != nil:
		return "", fmt.Errorf("%w; start it first, with cluster.join: true and an empty data directory", err)
	case info.Name != name:
		return "", fmt.Errorf("the node at %s calls itself %q, not %q", peer, info.Name, name)
	case !info.Empty && info.Cluster != a.d.id.Cluster():
		return "", fmt.Errorf("the node at %s belongs to another cluster (%v); only an empty node can be added", peer, info.Cluster)
	}
	if _, ok := a.d.committed.Load().Find(info.ID); ok {
		// Added already, perhaps by a command whose answer was lost: only tell it again.
		if dryRun {
			return fmt.Sprintf("%s (%v) is a member already", name, info.ID), nil
		}
		if err := identity.Adopt(ctx, a.d.transport.Exchange, a.d.id, peer, info.Node, name); err != nil {
			return "", err
		}
		return fmt.Sprintf("%s (%v) is a member already", name, info.ID), nil
	}
	if err := a.d.limit.checkMember(info.ID, name, info.Capacity); err != nil {
		return "", err
	}
	m := raft.Member{ID: info.ID, Name: name, Peer: peer, Client: info.Client, HTTP: info.HTTP, Learner: true}
	if err := a.change(ctx, m.ID, &m, dryRun); err != nil {
		return "", err
	}
	if dryRun {
		return fmt.Sprintf("would add %s (%v) as a learner", name, m.ID), nil
	}
	if err := identity.Adopt(ctx, a.d.transport.Exchange, a.d.id, peer, info.Node, name); err != nil {
		return "", fmt.Errorf("%s was added as a learner, but does not know it: %w; run the command again", name, err)
	}
	if a.d.joiner.joinsItself(name) {
		return fmt.Sprintf("added %s (%v) as a learner; it gets its vote automatically once it has caught up", name, m.ID), nil
	}
	return fmt.Sprintf("added %s (%v) as a learner; promote it when it has caught up: raftkv member promote %s", name, m.ID, name), nil
}

// Promote makes a learner a voter.
func (a *admin) Promote(ctx context.Context, name string, dryRun bool) (string, error) {
	m, err := a.find(name)
	if err != nil {
		return "", err
	}
	if !m.Learner {
		return "", fmt.Errorf("%s is a voter already", name)
	}
	m.Learner = false
	if err := a.change(ctx, m.ID, &m, dryRun); err != nil {
		return "", err
	}
	if dryRun {
		return fmt.Sprintf("would make %s a voter", name), nil
	}
	return name + " is a voter now", nil
}

// Remove takes a member out of the cluster, for ever.
func (a *admin) Remove(ctx context.Context, name string, dryRun bool) (string, error) {
	m, err := a.find(name)
	if err != nil {
		return "", err
	}
	if err := a.change(ctx, m.ID, nil, dryRun); err != nil {
		return "", err
	}
	if dryRun {
		return fmt.Sprintf("would remove %s (%v)", name, m.ID), nil
	}
	if a.d.joiner.joinsItself(m.Name) {
		return fmt.Sprintf("removed %s (%v); its data directory cannot be reused; while cluster.voters lists it, it joins again if it is started with an empty one", name, m.ID), nil
	}
	return fmt.Sprintf("removed %s (%v); its data directory cannot be reused; to add the node again, set cluster.join: true there, and start it with an empty one", name, m.ID), nil
}

// change commits a membership change and reports its index to the audit log.
func (a *admin) change(ctx context.Context, id raft.NodeID, m *raft.Member, dryRun bool) error {
	index, err := a.d.node.ChangeMemberIndex(ctx, id, m, dryRun)
	if err == nil {
		resp.ReportChange(ctx, index)
	}
	return err
}

// Transfer hands leadership to the named node, or to the best one.
func (a *admin) Transfer(ctx context.Context, name string) (string, error) {
	to := raft.None
	if name != "" {
		m, err := a.find(name)
		if err != nil {
			return "", err
		}
		to = m.ID
	}
	if err := a.d.node.Transfer(ctx, to); err != nil {
		return "", err
	}
	return "leadership was handed over", nil
}

// Snapshot writes a snapshot now.
func (a *admin) Snapshot(ctx context.Context) (string, error) {
	meta, err := a.d.node.Snapshot(ctx)
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("snapshot up to entry %v", meta.Last), nil
}

// find looks a member up by its name or id.
func (a *admin) find(name string) (raft.Member, error) {
	return findMember(a.d.node.Status().Members, name)
}

func findMember(members []node.MemberStatus, name string) (raft.Member, error) {
	var names []string
	var found []node.MemberStatus
	for _, m := range members {
		names = append(names, m.Name)
		if m.Name == name || m.ID == name {
			found = append(found, m)
		}
	}
	if len(found) == 0 {
		return raft.Member{}, errors.New("no member " + name + "; the members are " + fmt.Sprint(names))
	}
	if len(found) > 1 {
		return raft.Member{}, fmt.Errorf("%s is being replaced, and two members have that name; give the ID instead: raftkv member list shows %s and %s", name, found[0].ID, found[1].ID)
	}
	m := found[0]
	var id uint64
	if _, err := fmt.Sscanf(m.ID, "%x", &id); err != nil {
		return raft.Member{}, fmt.Errorf("id %q of %s: %w", m.ID, name, err)
	}
	return raft.Member{ID: raft.NodeID(id), Name: m.Name, Peer: m.Peer, Client: m.Client, HTTP: m.HTTP, Learner: m.Learner}, nil
}
