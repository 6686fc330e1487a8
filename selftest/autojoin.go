package selftest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"time"
)

// AutoJoin checks that a cluster heals and grows by itself. Under the clients of a Failover, each node in turn is
// killed and restarted with an empty data directory; then two more nodes are listed and started. Nobody sends a
// membership command.
//
//   - Every new node becomes a voter, and no other member is left.
//   - Clients of the other nodes get no error and keep their connections.
//   - In the end the newest node has every write that was acknowledged since the start.
type AutoJoin struct {
	Options // at least three voters; Dir must exist
	// Progress, if set, is called before each step.
	Progress func(done, total int, step string)
}

// AutoJoinResult says how much an AutoJoin has checked. Faults counts the lost disks and the growth.
type AutoJoinResult struct {
	FailoverResult
	Slowest time.Duration // from the start of an empty node until all nodes vote
}

// The faults of an AutoJoin, and how many nodes the growth adds.
const (
	faultLostDisk = "lost disk"
	faultGrowth   = "growth"
	growBy        = 2
)

// Do starts a cluster and runs the steps. It stops at the first that breaks a rule.
func (a AutoJoin) Do(ctx context.Context) (AutoJoinResult, error) {
	res := AutoJoinResult{FailoverResult: FailoverResult{Longest: map[string]time.Duration{}}}
	if a.Voters < 3 {
		return res, fmt.Errorf("replacing a node needs 3 voters, not %d", a.Voters)
	}
	a.Options.AutoJoin = true
	c, err := New(a.Options)
	if err != nil {
		return res, err
	}
	defer c.Close()
	if err := c.Start(); err != nil {
		return res, err
	}
	var rounds []*failoverRound
	for i := range a.Voters + 1 {
		r := &failoverRound{cluster: c, fault: faultGrowth, prefix: fmt.Sprintf("join%d:", i)}
		if i < a.Voters {
			r.fault, r.victim = faultLostDisk, c.Nodes[i]
		}
		if a.Progress != nil {
			a.Progress(i, a.Voters+1, r.fault)
		}
		if err := r.runJoin(ctx, &res); err != nil {
			return res, fmt.Errorf("step %d, %s: %w", i+1, r.fault, err)
		}
		rounds = append(rounds, r)
		res.Faults++
	}
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	errs := []error{c.SameState(ctx), c.Deaths()}
	for _, r := range rounds {
		errs = append(errs, r.verify(ctx, c.Nodes[len(c.Nodes)-1]))
	}
	return res, errors.Join(errs...)
}

// runJoin wipes the victim, or grows the cluster if there is none, while clients use every node.
func (r *failoverRound) runJoin(ctx context.Context, res *AutoJoinResult) error {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	c := r.cluster
	if err := c.Upgraded(ctx); err != nil {
		return err
	}
	if err := r.connectAll(ctx); err != nil {
		return err
	}
	var err error
	if r.victim == nil {
		err = c.Grow(growBy)
	} else {
		r.victim.Kill()
		err = os.RemoveAll(r.victim.Data)
	}
	began := time.Now()
	if err := errors.Join(err, c.Start()); err != nil {
		return err
	}
	if err := c.AllVote(ctx); err != nil {
		return err
	}
	res.Slowest = max(res.Slowest, time.Since(began))
	if err := r.progress(ctx); err != nil {
		return err
	}
	r.stop(&res.FailoverResult)
	return r.verify(ctx, c.Nodes[0])
}

// Grow lists n more voters in every configuration file. It starts nothing, and needs Options.AutoJoin.
func (c *Cluster) Grow(n int) error {
	for range n {
		c.Nodes = append(c.Nodes, c.node(len(c.Nodes)+1))
	}
	c.Voters = len(c.Nodes)
	for _, node := range c.Nodes {
		if err := node.configure(false); err != nil {
			return err
		}
	}
	return nil
}

// AllVote waits until every node is a ready voter, and knows of no members but the nodes.
func (c *Cluster) AllVote(ctx context.Context) error {
	return Until(ctx, "all nodes to be voters", func() (bool, error) {
		for _, n := range c.Nodes {
			if code, body, err := n.Get(ctx, "/readyz?voter"); code != http.StatusOK {
				return false, errors.Join(err, fmt.Errorf("%s: %s", n.Name, body))
			}
		}
		for _, n := range c.Nodes {
			s, err := n.Status(ctx)
			if err != nil || len(s.Members) != len(c.Nodes) {
				return false, errors.Join(err, fmt.Errorf("%s knows %d members", n.Name, len(s.Members)))
			}
			for _, o := range c.Nodes {
				if !member(s, o, false) {
					return false, fmt.Errorf("%s does not know that %s votes", n.Name, o.Name)
				}
			}
		}
		return true, nil
	})
}
