package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/raftkv/raftkv/client"
	"github.com/raftkv/raftkv/server/live"
)

// A node that is slow to answer is unknown in the first views. After viewPatience it is known or silent.
const (
	viewPatience = 2 * time.Second
	viewPause    = 200 * time.Millisecond
)

// clusterView fetches the view of the leader, or else of the first node that has answered.
func clusterView(ctx context.Context, cfg client.Config, rows []client.NodeStatus, settled bool) (*live.View, error) {
	from, ok := leaderRow(rows)
	if !ok {
		from = rows[slices.IndexFunc(rows, answered)]
	}
	cfg.Endpoints, cfg.DB = []string{from.Endpoint}, 0
	c, err := client.New(cfg)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	for end := time.Now().Add(viewPatience); ; time.Sleep(viewPause) {
		v, err := fetchView(ctx, c, viewPatience)
		if err != nil || !settled || time.Now().After(end) || !slices.ContainsFunc(v.Nodes, func(n live.Node) bool { return !n.Known && n.Silent == 0 }) {
			return v, err
		}
	}
}

func answered(r client.NodeStatus) bool { return r.Error == "" }

// assess marks the rows of waiting nodes, and with judge returns the verdict on the cluster.
func assess(ctx context.Context, cfg client.Config, rows []client.NodeStatus, judge bool) live.Verdict {
	first := slices.IndexFunc(rows, answered)
	switch {
	case first < 0:
		return live.Verdict{State: live.Unavailable, Text: "no node answers. Check --endpoints, and on the nodes: sudo systemctl status raftkv"}
	case rows[first].Role == live.RoleRefusing:
		return live.Verdict{State: live.Unavailable, Text: rows[first].NotReady}
	case !judge && !slices.ContainsFunc(rows, func(r client.NodeStatus) bool { return !answered(r) }):
		return live.Verdict{}
	}
	v, err := clusterView(ctx, cfg, rows, judge)
	if err != nil {
		return live.Verdict{State: "unknown", Text: fmt.Sprintf("RAFT VIEW failed: %v", err)}
	}
	markWaiting(rows, v)
	verdict := live.Judge(v)
	if i := slices.IndexFunc(rows, isForeign); i >= 0 && verdict.State == live.Healthy {
		return live.Verdict{State: live.Warning, Text: rows[i].Endpoint + " " + rows[i].Error}
	}
	return verdict
}

func isForeign(r client.NodeStatus) bool { return !answered(r) && r.Cluster != "" }

// markWaiting replaces the connection error of each node that waits for a disk or a join: it has no client port yet.
func markWaiting(rows []client.NodeStatus, v *live.View) {
	for _, a := range v.Absent {
		for i := range rows {
			if r := &rows[i]; a.Role == live.RoleWaiting && !answered(*r) && !isForeign(*r) && (r.Name == a.Name || r.Name == "" && r.Endpoint == a.Client) {
				r.Name, r.Role, r.Error = a.Name, a.Role, a.Text
			}
		}
	}
}

// checkCode returns the exit code of status --check.
func checkCode(v live.Verdict) exitCode {
	switch v.State {
	case live.Healthy:
		return exitOK
	case live.Warning, live.Degraded:
		return exitCondition
	case live.Unavailable:
		return exitNoLeader
	}
	return exitFail
}
