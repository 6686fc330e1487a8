package main

import (
	"slices"
	"testing"

	"github.com/raftkv/raftkv/client"
)

// zoned returns the status of three voters, of which n3 is 200 ms from the others.
func zoned(leader string) []client.NodeStatus {
	names := []string{"n1", "n2", "n3"}
	var rows []client.NodeStatus
	for _, from := range names {
		r := client.NodeStatus{Name: from, ID: from, Role: "follower"}
		if from == leader {
			r.Role = "leader"
		}
		for _, to := range names {
			m := client.Member{ID: to, Name: to, RoundTripSeconds: 0.001}
			if to == from {
				m.RoundTripSeconds = 0
			} else if to == "n3" || from == "n3" {
				m.RoundTripSeconds = 0.2
			}
			r.Members = append(r.Members, m)
		}
		rows = append(rows, r)
	}
	return rows
}

func TestStatusNamesADistantLeader(t *testing.T) {
	joining := zoned("n1")
	joining[0].Joining = []client.JoinStatus{{Name: "n4", Step: "the learner 4 is catching up"}}
	for _, tc := range []struct {
		rows []client.NodeStatus
		want []string
	}{
		{zoned(""), nil},
		{joining, []string{"n4 is joining: the learner 4 is catching up", "round trips from n1: n2 1.0 ms, n3 200.0 ms"}},
		{zoned("n3"), []string{"round trips from n3: n1 200.0 ms, n2 200.0 ms",
			"each write waits 200.0 ms for the leader n3 to reach a majority; n1 would need 1.0 ms: give it a higher node.priority"}},
	} {
		if got := clusterNotes(tc.rows); !slices.Equal(got, tc.want) {
			t.Errorf("got %q\nwant %q", got, tc.want)
		}
	}
}

func TestLagIsUnknownWithoutALeader(t *testing.T) {
	const lagColumn = 7
	for want, s := range map[string]client.NodeStatus{
		"?":  {AppliedIndex: 5, CommitIndex: 5, LagUnknown: true},
		"70": {AppliedIndex: 5, CommitIndex: 5, Lag: 70},
	} {
		if got := statusRows([]client.NodeStatus{s})[0][lagColumn]; got != want {
			t.Errorf("lag %s, want %s", got, want)
		}
	}
}

func TestLearnerIsPromotedOnlyOnceItIsReady(t *testing.T) {
	for _, tc := range []struct {
		name   string
		member client.Member
		own    client.NodeStatus
		want   bool
	}{
		{"never answered", client.Member{Active: true}, client.NodeStatus{Error: "refused"}, false},
		{"fetching", client.Member{Active: true, Match: 1, Fetched: 9}, client.NodeStatus{Error: "refused"}, false},
		{"applying", client.Member{Active: true, Match: 9}, client.NodeStatus{}, false},
		{"ready", client.Member{Active: true, Match: 9}, client.NodeStatus{Ready: true}, true},
		{"behind NAT", client.Member{Active: true, Match: 9}, client.NodeStatus{Error: "refused"}, true},
	} {
		tc.member.ID, tc.member.Name, tc.member.Learner, tc.own.ID = "4", "n4", true, "4"
		leader := client.NodeStatus{Role: "leader", CommitIndex: 9, Members: []client.Member{tc.member}}
		if got := learnerProgress([]client.NodeStatus{leader, tc.own}, "n4"); got.caughtUp != tc.want {
			t.Errorf("%s: %+v", tc.name, got)
		}
	}
}
