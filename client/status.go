package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/raftkv/raftkv/resp"
)

// NodeStatus is what one node says of itself, or why it doesn't.
type NodeStatus struct {
	Endpoint string `json:"endpoint"`        // where it was asked
	Error    string `json:"error,omitempty"` // why it said nothing; then most fields are zero

	Name          string   `json:"name"`
	ID            string   `json:"id"`
	Cluster       string   `json:"cluster"`
	Version       string   `json:"version"`
	Role          string   `json:"role"`
	Leader        string   `json:"leader"`
	LeaderName    string   `json:"leader_name"`
	Term          uint64   `json:"term"`
	LastIndex     uint64   `json:"last_index"`
	CommitIndex   uint64   `json:"commit_index"`
	AppliedIndex  uint64   `json:"applied_index"`
	StateHash     string   `json:"state_hash,omitempty"`  // of the state at AppliedIndex: nodes with the same index have the same
	Lag           uint64   `json:"lag"`                   // committed entries that it has not applied
	LagUnknown    bool     `json:"lag_unknown,omitempty"` // it has not heard a leader recently: Lag is only a lower bound
	LogBytes      int64    `json:"log_bytes"`
	SnapshotIndex uint64   `json:"snapshot_index"`
	SnapshotBytes int64    `json:"snapshot_bytes"`
	Ready         bool     `json:"ready"`
	NotReady      string   `json:"not_ready,omitempty"` // why it isn't; nodes of the first release don't say
	Fence         string   `json:"fence,omitempty"`
	Differ        []string `json:"differ,omitempty"` // ids of members whose state differed from this node's when they were compared last
	LowSpace      bool     `json:"low_space,omitempty"`
	Warnings      []string `json:"warnings,omitempty"` // what else is wrong there, with the next step
	Members       []Member `json:"members"`
	UptimeSeconds float64  `json:"uptime_seconds"`
	// ClockSkewSeconds is how far the node's system clock is ahead of the cluster; negative if it is behind.
	ClockSkewSeconds float64 `json:"clock_skew_seconds,omitempty"`
	// HeldLevel is the cluster version at which the node's cluster.max_version holds the cluster; 0 if it does not.
	HeldLevel uint32 `json:"held_level,omitempty"`
	// Priority is the node's node.priority.
	Priority int `json:"priority,omitempty"`
	// Joining lists the nodes that are joining automatically. Only the leader knows them.
	Joining []JoinStatus `json:"joining,omitempty"`
}

// JoinStatus is the leader's account of a node that is joining automatically.
type JoinStatus struct {
	Name    string `json:"name"`
	Step    string `json:"step"`              // what happens now, or what the leader waits for
	Blocked bool   `json:"blocked,omitempty"` // an operator should look into it
}

// Member is one node of the cluster, as the node that was asked knows it.
type Member struct {
	ID      string `json:"id"`
	Name    string `json:"name"`
	Peer    string `json:"peer"`
	Client  string `json:"client"`
	HTTP    string `json:"http"`
	Learner bool   `json:"learner"`
	Match   uint64 `json:"match"`  // highest index on its disk; only the leader knows
	Active  bool   `json:"active"` // answers; only the leader knows

	Fetched          uint64  `json:"fetched,omitempty"`            // bytes of the snapshot that it is fetching; only the leader knows
	RoundTripSeconds float64 `json:"round_trip_seconds,omitempty"` // from the node that was asked; 0 if unknown
}

// Status asks every node: the endpoints and the members that these name. A node
// that can't be reached is a row with its Error; so is one of another cluster, with its Cluster. Members come first, by name. The
// error is ErrNoLeader if no node answered, and the rows are still there.
func (c *Client) Status(ctx context.Context) ([]NodeStatus, error) {
	ctx, done := c.bound(ctx)
	defer done()
	rows := c.askAll(ctx, c.cfg.Endpoints)
	i := slices.IndexFunc(rows, func(r NodeStatus) bool { return r.Error == "" })
	if i < 0 {
		return rows, (&callError{op: "status", kinds: []error{ErrNotApplied, ErrNoLeader}, cause: errors.New("no node can be reached")}).ofRead()
	}
	if j := slices.IndexFunc(rows, func(r NodeStatus) bool { return r.Error == "" && r.Role != roleRefusing }); j >= 0 {
		i = j
	}
	// A single node at the address of another cluster's member is the stranger.
	if j := slices.IndexFunc(rows, func(r NodeStatus) bool {
		return r.Error == "" && slices.ContainsFunc(r.Members, func(m Member) bool { return m.Client == rows[i].Endpoint && m.ID != rows[i].ID })
	}); j >= 0 && len(rows[i].Members) == 1 {
		i = j
	}
	cluster := rows[i].Cluster
	best := rows[i]
	for _, r := range rows {
		if r.Error == "" && r.Cluster == cluster && (r.Role == "leader" && best.Role != "leader" || r.Term > best.Term) {
			best = r
		}
	}
	// Of this cluster; with the default endpoints others may answer, or nobody.
	var out, strangers []NodeStatus
	have := func(m Member) bool {
		return slices.ContainsFunc(out, func(r NodeStatus) bool { return r.ID == m.ID })
	}
	for _, r := range rows {
		switch {
		case r.Error == "" && r.Cluster == cluster:
			if !have(Member{ID: r.ID}) {
				out = append(out, r)
			}
		case !slices.Equal(c.cfg.Endpoints, DefaultEndpoints()):
			strangers = append(strangers, r)
		}
	}
	var missing []Member
	var more []string
	for _, m := range best.Members {
		if !have(m) && m.Client != "" {
			missing, more = append(missing, m), append(more, m.Client)
		}
	}
	for j, r := range c.askAll(ctx, more) {
		m := missing[j]
		if r.Error == "" && r.Cluster != cluster {
			r = foreignRow(r, cluster)
		} else if r.Error == "" && r.Name == m.Name && r.ID != m.ID {
			r = NodeStatus{Endpoint: r.Endpoint, Role: "replaced", Error: "another node with this name answers at its address: " + r.ID}
		}
		if r.Error != "" {
			r.Name, r.ID = m.Name, m.ID
		}
		out = append(out, r)
	}
	slices.SortStableFunc(out, func(a, b NodeStatus) int { return strings.Compare(a.Name, b.Name) })
	for _, r := range strangers {
		if r.Error == "" {
			r = foreignRow(r, cluster)
		}
		if !slices.ContainsFunc(out, func(o NodeStatus) bool { return o.Endpoint == r.Endpoint }) {
			out = append(out, r)
		}
	}
	return out, nil
}

// roleRefusing is the role of a node that refuses clients, because it has the address of another cluster's member.
const roleRefusing = "refusing"

// foreignRow returns the row of a node that does not belong to the cluster own.
func foreignRow(r NodeStatus, own string) NodeStatus {
	text := fmt.Sprintf("belongs to another cluster: %s, not %s", r.Cluster, own)
	if r.Role == roleRefusing {
		text += "; " + r.NotReady
	}
	return NodeStatus{Endpoint: r.Endpoint, Error: text, Name: r.Name, ID: r.ID, Cluster: r.Cluster}
}

// askAll asks nodes at the same time and answers in their order.
func (c *Client) askAll(ctx context.Context, endpoints []string) []NodeStatus {
	rows := make([]NodeStatus, len(endpoints))
	var wait sync.WaitGroup // of goroutines that end with their answer or ctx
	for i, e := range endpoints {
		wait.Go(func() { rows[i] = c.askOne(ctx, e) })
	}
	wait.Wait()
	return rows
}

func (c *Client) askOne(ctx context.Context, endpoint string) NodeStatus {
	s := NodeStatus{}
	silent := fmt.Errorf("no answer within %v", c.cfg.StatusTimeout)
	ctx, cancel := context.WithTimeoutCause(ctx, c.cfg.StatusTimeout, silent)
	defer cancel()
	v, err := c.once(ctx, endpoint, resp.AppendRequest(nil, "RAFT", "STATUS"))
	switch {
	case err != nil:
	case v.Kind == resp.KindError:
		err = errors.New(v.Text())
	default:
		if err = json.Unmarshal(v.Bytes, &s); err != nil {
			err = fmt.Errorf("%s answered no status: %w", endpoint, err)
		}
	}
	s.Endpoint = endpoint
	if err != nil {
		if ctx.Err() != nil && context.Cause(ctx) == silent {
			err = silent // rather than what dialling makes of it
		}
		s.Error = err.Error()
	}
	return s
}

// once asks one node over a connection of its own.
func (c *Client) once(ctx context.Context, endpoint string, req []byte) (resp.Value, error) {
	dialCtx, cancel := context.WithTimeout(ctx, c.cfg.DialTimeout)
	l, err := c.greet(dialCtx, endpoint)
	cancel()
	if err != nil {
		return resp.Value{}, err
	}
	defer l.fail(errLinkLost)
	v, _, err := l.do(ctx, req, c.cfg.AttemptTimeout)
	return v, err
}

// Members lists the members as the node that answers knows them.
func (c *Client) Members(ctx context.Context) ([]Member, error) {
	v, err := c.read(ctx, "members", resp.AppendRequest(nil, "RAFT", "MEMBERS"))
	if err != nil {
		return nil, err
	}
	var ms []Member
	if err := json.Unmarshal(v.Bytes, &ms); err != nil {
		return nil, fmt.Errorf("members: %w", err)
	}
	return ms, nil
}

// AddMember adds the empty node at a peer address as a learner. With dryRun it
// only says what would happen. An unsafe change is refused with ErrCondition.
func (c *Client) AddMember(ctx context.Context, name, peer string, dryRun bool) (string, error) {
	return c.change(ctx, "add member "+name, dryRun, "RAFT", "MEMBER", "ADD", name, peer)
}

// PromoteMember makes a learner a voter. With dryRun it only says whether that is safe
// now; an unsafe change is refused with ErrCondition.
func (c *Client) PromoteMember(ctx context.Context, name string, dryRun bool) (string, error) {
	return c.change(ctx, "promote "+name, dryRun, "RAFT", "MEMBER", "PROMOTE", name)
}

// RemoveMember takes a member out of the cluster forever: it comes back only with an
// empty data directory, as a new member. With dryRun it only says whether that is
// safe now; an unsafe change is refused with ErrCondition.
func (c *Client) RemoveMember(ctx context.Context, name string, dryRun bool) (string, error) {
	return c.change(ctx, "remove "+name, dryRun, "RAFT", "MEMBER", "REMOVE", name)
}

// TransferLeadership hands leadership to a node, or to the best one if name is empty.
func (c *Client) TransferLeadership(ctx context.Context, name string) (string, error) {
	args := []string{"RAFT", "TRANSFER"}
	if name != "" {
		args = append(args, name)
	}
	return c.change(ctx, "transfer", false, args...)
}

// Promote is PromoteMember.
//
// Deprecated: Use [Client.PromoteMember].
func (c *Client) Promote(ctx context.Context, name string, dryRun bool) (string, error) {
	return c.PromoteMember(ctx, name, dryRun)
}

// Remove is RemoveMember.
//
// Deprecated: Use [Client.RemoveMember].
func (c *Client) Remove(ctx context.Context, name string, dryRun bool) (string, error) {
	return c.RemoveMember(ctx, name, dryRun)
}

// Transfer is TransferLeadership.
//
// Deprecated: Use [Client.TransferLeadership].
func (c *Client) Transfer(ctx context.Context, name string) (string, error) {
	return c.TransferLeadership(ctx, name)
}

// change asks the leader to change the cluster, once: a change has no session, so
// that after a lost answer its outcome is ErrUnknown. It returns what the node says.
func (c *Client) change(ctx context.Context, op string, dryRun bool, args ...string) (string, error) {
	ctx, done := c.bound(ctx)
	defer done()
	if dryRun {
		args = append(args, "DRYRUN")
	}
	req := resp.AppendRequest(nil, args...)
	var last error
	leader := "" // where the leader is, once a node has said so
	// Behind port mapping that address leads nowhere, or to another node. The leader is then looked for among the endpoints.
	var unreachable error
	untried := 0 // endpoints to ask before the next redirection is followed
	tries := c.retry()
	for {
		v, sent, l, err := c.attemptAt(ctx, leader, req)
		if leader != "" {
			untried, unreachable = len(c.cfg.Endpoints), nil
			if err != nil && !sent {
				err = fmt.Errorf("%w; add the leader to the endpoints", &advertisedError{leader, "redis.advertise", err})
				unreachable = err
			}
		}
		leader = ""
		switch {
		case err == nil && v.Kind != resp.KindError:
			return v.Text(), nil
		case err == nil:
			e := &ReplyError{v.Text()}
			err = e
			switch j := judge(e); {
			case e.Code() == "NOTLEADER":
				err = cmp.Or(unreachable, err)
				if untried > 0 {
					untried--
					c.leave(l)
				} else if words := strings.Fields(e.Text); len(words) > 1 {
					leader = words[1]
				}
			case e.Code() == "REFUSED":
				return "", fmt.Errorf("%s: %w: %w", op, ErrCondition, e)
			case j == elsewhere:
				c.leave(l)
			case j == again:
			case j == unclear:
				return "", &callError{op: op, kinds: []error{ErrUnknown}, cause: e}
			case j == refused:
				return "", &callError{op: op, kinds: []error{ErrNotApplied}, cause: e}
			default:
				return "", fmt.Errorf("%s: %w", op, e)
			}
		case sent:
			return "", &callError{op: op, kinds: []error{ErrUnknown}, cause: err}
		}
		if ctx.Err() == nil {
			last = err
		}
		if ctx.Err() != nil || !tries.again(ctx, true) {
			return "", ended(ctx, op, ErrNotApplied, last, err)
		}
	}
}

// attemptAt is attempt at a node that another one has named, over a connection of
// its own; without a name, over the client's.
func (c *Client) attemptAt(ctx context.Context, endpoint string, req []byte) (v resp.Value, sent bool, l *link, err error) {
	const limit = 1 << 40 // the context bounds it: a change takes as long as it takes
	if endpoint == "" {
		if l, err = c.connect(ctx); err == nil {
			v, sent, err = l.do(ctx, req, limit)
			return v, sent, l, err
		}
		return c.attemptAtFull(ctx, err, req, limit)
	}
	return c.attemptAsAdmin(ctx, endpoint, req, limit)
}

// attemptAtFull sends an administrative request to a node that has refused the client's connection, with refusal, because of
// its client limit. If no node did, it returns refusal.
func (c *Client) attemptAtFull(ctx context.Context, refusal error, req []byte, limit time.Duration) (v resp.Value, sent bool, l *link, err error) {
	full, ok := errors.AsType[*fullError](refusal)
	if !ok {
		return v, false, nil, refusal
	}
	c.mu.Lock()
	c.at++ // a retry starts at the next node
	c.mu.Unlock()
	return c.attemptAsAdmin(ctx, full.endpoint, req, limit)
}

// attemptAsAdmin sends an administrative request over a connection of its own.
func (c *Client) attemptAsAdmin(ctx context.Context, endpoint string, req []byte, limit time.Duration) (v resp.Value, sent bool, l *link, err error) {
	own, err := c.dialAs(ctx, endpoint, true)
	if err != nil {
		return v, false, nil, err
	}
	defer own.fail(errLinkLost)
	v, sent, err = own.do(ctx, req, limit)
	return v, sent, nil, err
}
