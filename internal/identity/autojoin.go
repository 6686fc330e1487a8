package identity

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

// Admission is a member's answer to an empty node that wants to join automatically.
type Admission struct {
	HasLeader bool   `json:"has_leader,omitempty"` // the member leads or follows a leader
	Step      string `json:"step,omitempty"`       // from the leader only: what it does about the asker's name, or why nothing
}

// SetAdmission sets the function that answers empty nodes. It is called on many goroutines with the asker's name,
// and must not call methods of id.
func (id *Identity) SetAdmission(admission func(name string) Admission) {
	id.mu.Lock()
	defer id.mu.Unlock()
	id.admission = admission
}

// awaitAdmission says what an empty node with AutoJoin waits for, once it has found the cluster b.
func awaitAdmission(rec Record, b *Birth, answers []answer) string {
	empty, survivors := []string{rec.Name}, []string(nil)
	var voters []string
	hasLeader, step := false, ""
	for _, a := range answers {
		switch {
		case a.err != nil:
		case a.Birth == nil:
			empty = append(empty, a.at.Name)
		default:
			survivors = append(survivors, a.at.Name)
			hasLeader = hasLeader || a.HasLeader
			if a.Step != "" {
				step = a.Step
			}
			if len(a.Voters) > len(voters) {
				voters = a.Voters
			}
		}
	}
	lost := slices.DeleteFunc(slices.Clone(voters), func(name string) bool { return !slices.Contains(empty, name) })
	if !hasLeader && len(voters) > 0 && len(voters)-len(lost) <= len(voters)/2 {
		slices.Sort(lost)
		return fmt.Sprintf("cluster %v has lost its quorum, so no node can join: of %d voters, %s have no data. Bring their disks back, or choose between "+
			"raftkv data recover-cluster on %s, which may lack acknowledged writes, and raftkv restore from a backup",
			b.Cluster, len(voters), strings.Join(lost, ", "), strings.Join(survivors, " or "))
	}
	return fmt.Sprintf("cluster %v exists and this data directory is new: waiting for its leader to add this node%s", b.Cluster, colon(step))
}

// HasLeader reports whether one of the nodes at these peer addresses belongs to a cluster that has a leader.
// The caller needs no identity.
func HasLeader(ctx context.Context, exchange Exchanger, peers []string) bool {
	return slices.ContainsFunc(peers, func(addr string) bool {
		ctx, cancel := context.WithTimeout(ctx, askTimeout)
		defer cancel()
		r, err := ask(ctx, exchange, Record{}, addr)
		return err == nil && r.HasLeader
	})
}
