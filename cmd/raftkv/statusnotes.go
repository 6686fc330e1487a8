package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/raftkv/raftkv/client"
)

// clusterNotes returns the lines below the table of status: joins in progress, round trips, and advice on a distant leader.
func clusterNotes(rows []client.NodeStatus) (lines []string) {
	leader, ok := leaderRow(rows)
	if !ok {
		return nil
	}
	if note := heldNote(rows); note != "" {
		lines = append(lines, note)
	}
	for _, j := range leader.Joining {
		if !j.Blocked { // those are among the leader's warnings
			lines = append(lines, j.Name+" is joining: "+j.Step)
		}
	}
	var trips []string
	for _, m := range leader.Members {
		if m.RoundTripSeconds > 0 {
			trips = append(trips, m.Name+" "+millisText(m.RoundTripSeconds))
		}
	}
	if slices.Sort(trips); len(trips) > 0 {
		lines = append(lines, "round trips from "+leader.Name+": "+strings.Join(trips, ", "))
	}
	own, known := quorumRoundTrip(leader)
	best, bestTrip := "", own/2
	for _, r := range rows {
		if trip, ok := quorumRoundTrip(r); ok && trip < bestTrip {
			best, bestTrip = r.Name, trip
		}
	}
	if known && best != "" && own-bestTrip >= distantSeconds {
		lines = append(lines, fmt.Sprintf("each write waits %s for the leader %s to reach a majority; %s would need %s: give it a higher node.priority",
			millisText(own), leader.Name, best, millisText(bestTrip)))
	}
	return lines
}

// heldNote names the nodes that hold the cluster version; it is empty if there are none.
func heldNote(rows []client.NodeStatus) string {
	var names []string
	var level uint32
	for _, r := range rows {
		if r.HeldLevel != 0 {
			names, level = append(names, r.Name), min(cmp.Or(level, r.HeldLevel), r.HeldLevel)
		}
	}
	if len(names) == 0 {
		return ""
	}
	return fmt.Sprintf("the cluster version is held at %d by %s: to finish the upgrade, unset cluster.max_version there and restart one at a time",
		level, strings.Join(names, ", "))
}

// distantSeconds is how much another leader must save to be suggested: more than the noise of a busy local network.
const distantSeconds = 0.02

// leaderRow returns the status of the leader of the newest term.
func leaderRow(rows []client.NodeStatus) (leader client.NodeStatus, ok bool) {
	for _, r := range rows {
		if r.Error == "" && r.Role == "leader" && r.Term >= leader.Term {
			leader, ok = r, true
		}
	}
	return leader, ok
}

// quorumRoundTrip returns the seconds that a voter needs to hear from a majority, if it has measured one.
func quorumRoundTrip(s client.NodeStatus) (seconds float64, ok bool) {
	voters := slices.DeleteFunc(slices.Clone(s.Members), func(m client.Member) bool { return m.Learner })
	need := len(voters)/2 + 1
	reached := slices.DeleteFunc(voters, func(m client.Member) bool { return m.ID != s.ID && m.RoundTripSeconds == 0 })
	if len(reached) < need || !slices.ContainsFunc(reached, func(m client.Member) bool { return m.ID == s.ID }) {
		return 0, false
	}
	slices.SortFunc(reached, func(a, b client.Member) int { return cmp.Compare(a.RoundTripSeconds, b.RoundTripSeconds) })
	return reached[need-1].RoundTripSeconds, true
}

func millisText(seconds float64) string { return fmt.Sprintf("%.1f ms", seconds*1000) }
