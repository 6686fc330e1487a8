package daemon

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"github.com/google/uuid"

	"github.com/raftkv/raftkv/config"
	"github.com/raftkv/raftkv/internal/exit"
	"github.com/raftkv/raftkv/internal/identity"
	"github.com/raftkv/raftkv/internal/smallfile"
	"github.com/raftkv/raftkv/node"
	"github.com/raftkv/raftkv/server/live"
)

// A conflict is another cluster at the addresses of this one's nodes. Every node reports it. A node refuses clients
// only if it has evidently taken the place of a member of the other cluster (docs/decisions/0030-wrong-disks.md).

// conflictFile is the small file in the data directory that keeps a refusal across restarts, and its kind.
const conflictFile = "conflict"

// foreignCluster is another cluster, as its nodes have described it.
type foreignCluster struct {
	ID       uuid.UUID          `json:"id"`
	Nodes    []string           `json:"nodes"`
	Contents *identity.Contents `json:"contents,omitempty"` // of its most advanced node
}

func (f foreignCluster) String() string {
	return identity.Describe(f.ID, f.Contents) + " at " + live.List(f.Nodes)
}

// refusal is the content of conflictFile. It holds while Cluster and Voters are those of the node.
type refusal struct {
	Cluster uuid.UUID      `json:"cluster"`
	Voters  []string       `json:"voters"` // see voterList
	Other   foreignCluster `json:"other"`
}

// voterList returns the names and peer addresses of cluster.voters, sorted.
func voterList(voters []config.Voter) (list []string) {
	for _, v := range voters {
		list = append(list, v.Name+" "+v.Peer)
	}
	slices.Sort(list)
	return list
}

// foreignClusters groups the contacts that belong to a cluster other than own.
func foreignClusters(own uuid.UUID, contacts []contact) []foreignCluster {
	byID := map[uuid.UUID]foreignCluster{}
	for _, c := range contacts {
		if c.err != nil || c.info.Empty || c.info.Cluster == own {
			continue
		}
		f := byID[c.info.Cluster]
		if f.ID = c.info.Cluster; !slices.Contains(f.Nodes, c.Name) {
			f.Nodes = append(f.Nodes, c.Name)
		}
		if now := c.info.Contents; now != nil && (f.Contents == nil || now.Index > f.Contents.Index) {
			f.Contents = now
		}
		byID[f.ID] = f
	}
	return slices.SortedFunc(maps.Values(byID), func(a, b foreignCluster) int { return strings.Compare(a.ID.String(), b.ID.String()) })
}

// displaces reports whether a majority of the listed voters belong to the cluster other, and have a member with
// the name and the address of self.
func displaces(self config.Voter, listed int, other uuid.UUID, contacts []contact) bool {
	witnesses := 0
	for _, c := range contacts {
		if c.listed && c.err == nil && c.info.Cluster == other && c.info.NamesakeAt == self.Peer {
			witnesses++
		}
	}
	return witnesses > listed/2
}

// mayRefuse reports whether this node is the only voter of a cluster that no operator has recovered or restored.
func (d *daemon) mayRefuse() bool {
	if b := d.id.Birth(); b.Origin != nil || b.Base != 0 {
		return false
	}
	s := d.node.Status()
	voters := slices.DeleteFunc(slices.Clone(s.Members), func(m node.MemberStatus) bool { return m.Learner })
	return len(voters) == 1 && voters[0].ID == s.ID
}

// loadRefusal resumes the refusal of an earlier run.
func (d *daemon) loadRefusal() error {
	path := d.marker(conflictFile).path()
	b, err := smallfile.Read(path, conflictFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	r := new(refusal)
	if err == nil {
		err = json.Unmarshal(b, r)
	}
	if err != nil {
		return exit.With(exit.Damaged, fmt.Errorf("this node has met another cluster at the addresses in cluster.voters, and the record is unreadable: %w; "+
			"remove %s while the other nodes run", err, path))
	}
	d.refusal.Store(r)
	if d.liftRefusal(d.control.inForce().Cluster.Voters); d.refusal.Load() != nil {
		d.log.Error(d.refusesClients().Error())
	}
	return nil
}

// liftRefusal ends a refusal that was made for other data or other voters.
func (d *daemon) liftRefusal(voters []config.Voter) {
	r := d.refusal.Load()
	if r == nil || r.Cluster == d.id.Cluster() && slices.Equal(r.Voters, voterList(voters)) {
		return
	}
	if err := d.marker(conflictFile).remove(); err != nil && !errors.Is(err, fs.ErrNotExist) {
		d.log.Warn("removing the record of a conflict failed", "error", err)
	}
	d.refusal.Store(nil)
	d.log.Info("cluster.voters or the data has changed; serving clients again")
}

// updateRefusal starts, refreshes or ends the refusal after a survey. Only one goroutine calls it.
func (d *daemon) updateRefusal(voters []config.Voter, contacts []contact, others []foreignCluster) {
	was := d.refusal.Load()
	self := slices.IndexFunc(voters, func(v config.Voter) bool { return v.Name == d.cfg.Node.Name })
	i := slices.IndexFunc(others, func(f foreignCluster) bool { return self >= 0 && displaces(voters[self], len(voters), f.ID, contacts) })
	if i < 0 || !d.mayRefuse() {
		d.liftRefusal(voters)
		return
	}
	now := &refusal{Cluster: d.id.Cluster(), Voters: voterList(voters), Other: others[i]}
	d.refusal.Store(now)
	if was != nil && slices.Equal(was.Voters, now.Voters) {
		return
	}
	d.log.Error(d.refusesClients().Error())
	b, _ := json.Marshal(now) // plain fields
	if err := smallfile.Write(d.marker(conflictFile).path(), conflictFile, b); err != nil {
		d.log.Error("recording the conflict failed: after a restart this node serves clients until the other nodes answer", "error", err)
	}
}

// refusesClients returns why this node refuses clients, or nil.
func (d *daemon) refusesClients() error {
	r := d.refusal.Load()
	if r == nil {
		return nil
	}
	name := d.cfg.Node.Name
	return fmt.Errorf("%s refuses clients: it is the only voter of %s, but cluster.voters leads to %v, which expects its own member %s at this address. "+
		"To join that cluster, stop %s, move the contents of %s aside, remove its node.guard_file and start it; to serve this one, list only %s in cluster.voters",
		name, d.describeOwn(), r.Other, name, name, d.cfg.Node.DataDir, name)
}

// conflictWarning describes a conflict that does not stop this node.
func (d *daemon) conflictWarning(f foreignCluster) string {
	return fmt.Sprintf("two clusters share addresses: this is %s, and %v is another one; decide which to keep, and stop the nodes of the other", d.describeOwn(), f)
}

func (d *daemon) describeOwn() string {
	if !d.node.Status().Ready { // before the log is replayed, the numbers would make this cluster look empty
		return identity.Describe(d.id.Cluster(), nil)
	}
	own := d.contents()
	return identity.Describe(d.id.Cluster(), &own)
}

func (d *daemon) contents() identity.Contents {
	return identity.Contents{Index: d.node.Status().AppliedIndex, Keys: d.limit.memory().Keys}
}

// servingStatus is the node's status, except that a node that refuses clients neither leads nor is ready.
func (d *daemon) servingStatus() node.Status {
	s := d.node.Status()
	if d.refusal.Load() != nil {
		s.Role, s.Leader, s.LeaderName, s.Ready = live.RoleRefusing, "", "", false
	}
	return s
}
