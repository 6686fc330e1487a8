package node

import (
	"fmt"
	"time"

	"github.com/raftkv/raftkv/raft"
)

// throttleReport says in the log and the status why the brake slows writes down.
type throttleReport struct {
	reason   string // empty unless writes were held back within throttleShownFor
	heldAt   uint64 // tick
	logged   string
	loggedAt uint64 // tick
}

const (
	throttleShownFor    = 5 * time.Second
	throttleLoggedEvery = time.Minute // for the same reason
)

// reportThrottling is called every lookTicks.
func (r *Replica) reportThrottling(s raft.Status) {
	t := &r.throttle
	if !r.brake.held {
		if r.tick-t.heldAt > r.ticks(throttleShownFor) {
			t.reason = ""
		}
		return
	}
	r.brake.held = false
	t.reason, t.heldAt = r.snapshots.whyLogIsFull(s), r.tick
	if t.reason != t.logged && r.tick-t.loggedAt >= r.ticks(throttleShownFor) || t.logged == "" || r.tick-t.loggedAt >= r.ticks(throttleLoggedEvery) {
		t.logged, t.loggedAt = t.reason, r.tick
		used, limit := r.snapshots.logUsage()
		r.log.Warn("writes are throttled, because the log is nearly full", "reason", t.reason, "log_bytes", used, "limit", limit)
	}
}

// warnings returns the line for the status, if there is one.
func (t *throttleReport) warnings() []string {
	if t.reason == "" {
		return nil
	}
	return []string{"writes are throttled, because the log is nearly full: " + t.reason}
}

// whyLogIsFull names what keeps a leader's log from being compacted.
func (sn *snapshotter) whyLogIsFull(s raft.Status) string {
	for _, f := range s.Followers {
		m, _ := s.Config.Find(f.ID)
		switch {
		case f.ID == s.ID || !f.Active || sn.members.isStandby(f.ID):
		case f.Fetched > 0:
			return fmt.Sprintf("%s is fetching a snapshot", m.Name)
		case f.Match < sn.save.meta.Last.Index:
			return fmt.Sprintf("%s is catching up", m.Name)
		}
	}
	switch {
	case sn.save.cannotFit:
		return "a snapshot does not fit on the disk"
	case sn.save.failures > 0:
		return "snapshots are failing; see the log"
	case sn.save.running:
		return "a snapshot is being written"
	}
	return "writes arrive faster than they are committed and applied"
}
