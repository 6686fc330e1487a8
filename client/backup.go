package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"
)

// BackupOptions choose where a backup comes from.
type BackupOptions struct {
	Node  string   // name of the node that makes it; empty: a follower, or who else there is
	Not   []string // names of nodes that don't
	Stale bool     // what that node has, though it may have missed writes: the only way without a leader
}

// Backup is the whole state of the cluster at one moment, as a stream of the bytes of a
// backup file. It holds every write that was acknowledged before it was asked for, unless Stale. It is whole
// only if Read ends with io.EOF; raftkv backup verify tells that of a file.
type Backup struct {
	io.ReadCloser
	Node string // that makes it
}

// Backup begins a backup: while there is no leader or no node is free it tries again, for Config.Timeout.
// How long it then takes is bound by ctx alone. A node that no longer answers ends its backup with an error.
func (c *Client) Backup(ctx context.Context, o BackupOptions) (*Backup, error) {
	end := time.Now().Add(c.cfg.Timeout)
	for tries := c.retry(); ; {
		b, err := c.beginBackup(ctx, o)
		if err == nil {
			return b, nil
		}
		if e, ok := errors.AsType[*ReplyError](err); ok && judge(e) == elsewhere {
			err = fmt.Errorf("%w: %w", ErrNoLeader, err)
		}
		if ctx.Err() != nil || isDenied(err) || !errors.Is(err, ErrNoLeader) || time.Now().After(end) || !tries.again(ctx, false) {
			return nil, fmt.Errorf("backup: %w", err)
		}
	}
}

// beginBackup asks the nodes one after the other until one begins.
func (c *Client) beginBackup(ctx context.Context, o BackupOptions) (*Backup, error) {
	nodes, err := c.backupNodes(ctx, o)
	if err != nil {
		return nil, err
	}
	var errs []error
	for _, n := range nodes {
		b, err := c.backupOf(ctx, n, o.Stale)
		if err == nil {
			return b, nil
		}
		errs = append(errs, fmt.Errorf("node %s: %w", n.Name, err))
		if ctx.Err() != nil || isDenied(err) {
			break
		}
	}
	return nil, errors.Join(errs...)
}

// backupNodes are the members that may make a backup, the best one first: followers have the least to do.
func (c *Client) backupNodes(ctx context.Context, o BackupOptions) ([]Member, error) {
	rows, err := c.Status(ctx)
	if err != nil && len(rows) == 0 {
		return nil, err
	}
	up, lag := map[string]bool{}, map[string]uint64{}
	leader, known := "", []Member(nil)
	for _, r := range rows {
		if r.Error != "" {
			continue
		}
		up[r.ID], lag[r.ID] = r.Ready || o.Stale, r.Lag
		if r.Role == roleRefusing { // it must not stand in for the cluster at the other endpoints
			up[r.ID] = len(c.cfg.Endpoints) == 1 || o.Node == r.Name
		}
		if leader = cmp.Or(r.Leader, leader); len(r.Members) > len(known) {
			known = r.Members
		}
	}
	var nodes []Member
	for _, m := range known {
		if m.HTTP != "" && up[m.ID] && (o.Node == "" || o.Node == m.Name) && !slices.Contains(o.Not, m.Name) {
			nodes = append(nodes, m)
		}
	}
	slices.SortStableFunc(nodes, func(a, b Member) int {
		if (a.ID == leader) != (b.ID == leader) {
			if a.ID == leader {
				return 1
			}
			return -1
		}
		return cmp.Compare(lag[a.ID], lag[b.ID])
	})
	switch {
	case len(nodes) > 0:
		return nodes, nil
	case err != nil:
		return nil, err
	case o.Node != "":
		return nil, fmt.Errorf("node %s is not a member, is not ready or was already tried: %w", o.Node, ErrNoLeader)
	}
	return nil, fmt.Errorf("no remaining node is ready and advertises an HTTP address: %w", ErrNoLeader)
}

// backupOf asks one node. It may take as long as it takes, as long as the node answers anything at all.
func (c *Client) backupOf(ctx context.Context, n Member, stale bool) (*Backup, error) {
	path := "/v1/backup"
	if stale {
		path += "?consistency=stale"
	}
	ctx, cancel := context.WithCancelCause(ctx)
	r, err := c.newHTTP(ctx, http.MethodGet, n.HTTP, path, nil)
	if err != nil {
		cancel(nil)
		return nil, err
	}
	// Ends with ctx, which the reader's Close ends; nobody waits for it.
	go c.lookAfter(ctx, cancel, n)
	answer, err := c.http.client.Do(r)
	if err != nil {
		defer cancel(nil) // after the cause is read
		return nil, cmp.Or(context.Cause(ctx), err)
	}
	if answer.StatusCode == http.StatusOK {
		return &Backup{watched{answer.Body, ctx, cancel}, n.Name}, nil
	}
	defer cancel(nil)
	defer answer.Body.Close()
	b, err := io.ReadAll(io.LimitReader(answer.Body, 64<<10))
	if err != nil {
		return nil, err
	}
	return nil, replyOf(answer.StatusCode, b)
}

// silences is how often in a row a node may fail to say how it is.
const silences = 3

// lookAfter cancels a request to a node that answers nobody any more: a connection
// alone doesn't tell that from one that has much to do.
func (c *Client) lookAfter(ctx context.Context, cancel context.CancelCauseFunc, n Member) {
	for silent := 0; silent < silences; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(c.cfg.StatusTimeout):
		}
		if silent++; c.answers(ctx, n.HTTP) {
			silent = 0
		}
	}
	cancel(fmt.Errorf("node %s no longer answers", n.Name))
}

// answers tells whether the HTTP side of a node says anything.
func (c *Client) answers(ctx context.Context, node string) bool {
	ctx, cancel := context.WithTimeout(ctx, c.cfg.StatusTimeout)
	defer cancel()
	r, err := c.newHTTP(ctx, http.MethodGet, node, "/livez", nil)
	if err != nil {
		return false
	}
	answer, err := c.http.client.Do(r)
	if err != nil {
		return false
	}
	answer.Body.Close()
	return true
}

// watched is a body whose error is the reason for which its request was cancelled.
type watched struct {
	io.ReadCloser
	ctx    context.Context
	cancel context.CancelCauseFunc
}

func (w watched) Read(b []byte) (int, error) {
	n, err := w.ReadCloser.Read(b)
	if err != nil && err != io.EOF {
		err = cmp.Or(context.Cause(w.ctx), err)
	}
	return n, err
}

func (w watched) Close() error {
	w.cancel(nil)
	return w.ReadCloser.Close()
}
