package selftest

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// Failover checks that applications do not notice a failover. Clients without retries send INCR, pipelines,
// transactions, scripts and BRPOP to every node, while one node at a time is killed, frozen or restarted.
//
//   - Clients of the other nodes get no error and keep their connections.
//   - Clients of a node that restarts gracefully get no error reply.
//   - Every counter is exact, and every acknowledged job is delivered once.
type Failover struct {
	Options      // at least three voters; Dir must exist
	Kills    int // SIGKILL of the leader
	Freezes  int // SIGSTOP of the leader, until the others have replaced it
	Restarts int // SIGTERM of the leader and of a follower in turn
	// Progress, if set, is called before each fault.
	Progress func(done, total int, fault string)
}

// FailoverYAML keeps a busy machine from failing a run by timeouts. FailoverResult.Longest shows
// whether the default request timeout would have sufficed.
const FailoverYAML = "limits: {request_timeout: 30s}\n"

// FailoverResult says how much a Failover has checked.
type FailoverResult struct {
	Faults  int
	Replies int
	Jobs    int
	// Longest is the longest wait for a reply at a surviving node, by kind of fault.
	Longest map[string]time.Duration
}

// The kinds of fault.
const (
	faultKill    = "kill"
	faultFreeze  = "freeze"
	faultRestart = "restart"
)

// Do starts a cluster and injects the faults. It stops at the first that breaks a rule.
func (f Failover) Do(ctx context.Context) (FailoverResult, error) {
	res := FailoverResult{Longest: map[string]time.Duration{}}
	if f.Voters < 3 {
		return res, fmt.Errorf("a failover needs 3 voters, not %d", f.Voters)
	}
	c, err := New(f.Options)
	if err != nil {
		return res, err
	}
	defer c.Close()
	if err := c.Start(); err != nil {
		return res, err
	}
	for _, kind := range []struct {
		fault string
		count int
	}{{faultRestart, f.Restarts}, {faultKill, f.Kills}, {faultFreeze, f.Freezes}} {
		for i := range kind.count {
			if f.Progress != nil {
				f.Progress(res.Faults, f.Kills+f.Freezes+f.Restarts, kind.fault)
			}
			r := &failoverRound{cluster: c, fault: kind.fault, prefix: fmt.Sprintf("%s%d:", kind.fault, i)}
			if err := r.run(ctx, kind.fault == faultRestart && i%2 == 1, &res); err != nil {
				return res, fmt.Errorf("%s %d of %d: %w", kind.fault, i+1, kind.count, err)
			}
			res.Faults++
		}
	}
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	return res, errors.Join(c.SameState(ctx), c.Deaths())
}

// failoverRound is one fault, with clients and keys of its own.
type failoverRound struct {
	cluster *Cluster
	fault   string
	prefix  string
	victim  *Node
	clients []*strictClient
}

func (r *failoverRound) run(ctx context.Context, ofFollower bool, res *FailoverResult) (err error) {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	if err := r.cluster.Upgraded(ctx); err != nil {
		return err
	}
	if r.victim, err = r.cluster.Leader(ctx); err != nil {
		return err
	}
	if ofFollower {
		r.victim = r.cluster.Nodes[r.victim.index%len(r.cluster.Nodes)]
	}
	if err := r.inject(ctx); err != nil {
		return err
	}
	r.stop(res)
	return r.verify(ctx, r.victim)
}

// stop ends the clients and adds up what they did.
func (r *failoverRound) stop(res *FailoverResult) {
	for _, k := range r.clients {
		k.stop.Store(true)
	}
	for _, k := range r.clients {
		<-k.done
		res.Replies += k.replies
		res.Jobs += len(k.pushed)
		if !k.exposed && k.kind != consumeJobs {
			res.Longest[r.fault] = max(res.Longest[r.fault], k.longest)
		}
	}
}

// connectAll starts clients at every node and waits until they make progress.
func (r *failoverRound) connectAll(ctx context.Context) error {
	for _, n := range r.cluster.Nodes {
		if err := r.connect(ctx, n, n == r.victim); err != nil {
			return err
		}
	}
	return r.progress(ctx)
}

// inject starts the clients, causes the fault and repairs it. Clients make progress in each phase.
func (r *failoverRound) inject(ctx context.Context) error {
	if err := r.connectAll(ctx); err != nil {
		return err
	}
	switch r.fault {
	case faultKill:
		r.victim.Kill()
	case faultFreeze:
		r.victim.Pause()
	case faultRestart:
		r.victim.Terminate()
		if err := r.victim.Ends(ctx, 0); err != nil {
			return err
		}
	}
	if err := r.progress(ctx); err != nil {
		return err
	}
	if r.fault == faultFreeze {
		r.victim.Resume()
	} else if err := r.victim.Start(); err != nil {
		return err
	} else if err := r.connect(ctx, r.victim, false); err != nil { // as soon as its port opens
		return err
	}
	return r.progress(ctx)
}

// connect starts a client of each kind at a node. exposed: the fault will hit that node.
func (r *failoverRound) connect(ctx context.Context, n *Node, exposed bool) error {
	kinds := []clientKind{countPlain, countPipeline, countTransaction, countScript}
	if !exposed || r.fault == faultRestart { // a job popped for a node that dies is lost, as with Redis
		kinds = append(kinds, produceJobs, consumeJobs, consumeJobs)
	}
	for _, kind := range kinds {
		k := &strictClient{kind: kind, node: n.Name, exposed: exposed, key: fmt.Sprint(r.prefix, len(r.clients)), queue: r.prefix + "jobs", done: make(chan struct{})}
		err := Until(ctx, "a connection to "+n.Name, func() (ok bool, err error) {
			k.conn, err = Dial(ctx, n.Client)
			return err == nil, err
		})
		if err != nil {
			return err
		}
		r.clients = append(r.clients, k)
		context.AfterFunc(ctx, k.conn.Close)
		// Owns k. Ends at k.stop or at its first error, which the end of ctx causes; run waits for it.
		go k.run()
	}
	return nil
}

// progressSteps is how many steps each client completes in each phase of a round.
const progressSteps = 5

// progress waits until every client that the fault does not hit has got further.
func (r *failoverRound) progress(ctx context.Context) error {
	targets := make(map[*strictClient]int64)
	for _, k := range r.clients {
		if !k.exposed {
			targets[k] = k.steps.Load() + progressSteps
		}
	}
	for k, target := range targets {
		for k.steps.Load() < target {
			select {
			case <-k.done:
				return errors.Join(k.err, ctx.Err())
			case <-time.After(pause):
			}
		}
	}
	return nil
}

// verify compares what the stopped clients saw with what a node holds.
func (r *failoverRound) verify(ctx context.Context, at *Node) error {
	conn, err := Dial(ctx, at.Client)
	if err != nil {
		return err
	}
	defer conn.Close()
	queued, _, err := conn.Do(within, "LRANGE", r.prefix+"jobs", "0", "-1")
	if err != nil {
		return err
	}
	var errs []error
	var pushed, received []string
	for _, v := range queued.Array {
		received = append(received, v.Text())
	}
	for _, k := range r.clients {
		stored, _, err := conn.Do(within, "INCRBY", k.key, "0")
		if err != nil {
			return err
		}
		errs = append(errs, k.verify(r.fault, stored.Int))
		pushed, received = append(pushed, k.pushed...), append(received, k.popped...)
	}
	return errors.Join(append(errs, verifyJobs(pushed, received))...)
}

// verifyJobs checks that the jobs received are exactly those pushed.
func verifyJobs(pushed, received []string) error {
	balance := make(map[string]int)
	for _, job := range pushed {
		balance[job]++
	}
	for _, job := range received {
		balance[job]--
	}
	lost, extra := 0, 0
	for _, n := range balance {
		lost, extra = lost+max(n, 0), extra+max(-n, 0)
	}
	if lost+extra > 0 {
		return fmt.Errorf("of %d acknowledged jobs %d were lost; %d were duplicated or never acknowledged", len(pushed), lost, extra)
	}
	return nil
}

// Upgraded waits until every node is ready and at the highest cluster version that it knows.
func (c *Cluster) Upgraded(ctx context.Context) error {
	return Until(ctx, "all nodes to be ready at their newest cluster version", func() (bool, error) {
		for _, n := range c.Nodes {
			if s, err := n.Status(ctx); err != nil || !s.Ready || s.Level < s.MaxLevel {
				return false, err
			}
		}
		return true, nil
	})
}
