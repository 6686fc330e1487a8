package daemon

import (
	"fmt"
	"testing"

	"github.com/raftkv/raftkv/config"
	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/statemachine"
)

func TestSharesFitTheBudget(t *testing.T) {
	for b := budget(config.MinBudget); b <= 1<<40; b += b / 4 {
		c := b.fit(config.Example())
		clients, _ := b.clientLimits(b.capacity(), false)
		sum := b.capacity() + int64(retainedBytes(c)+c.Snapshot.OverlayBytes+c.Feed.Bytes) + clients
		if b.capacity() <= 0 || sum > heapLimit(uint64(b)) || c.Limits.ValueBytes < 2<<20 {
			t.Errorf("budget %d: capacity %d, all shares %d, values up to %v", b, b.capacity(), sum, c.Limits.ValueBytes)
		}
	}
	if got := budget(2 << 30).capacity(); got < 2<<30*6/10 {
		t.Errorf("2 GiB hold %d bytes, less than 60 %%", got)
	}
	if lowered := config.Example().Differences(budget(64 << 30).fit(config.Example())); len(lowered) > 0 {
		t.Errorf("a large budget lowers %v", lowered)
	}
}

// The rules of docs/memory.md.
func TestSizingRulesHoldTheData(t *testing.T) {
	for data := int64(1 << 20); data <= 1<<40; data += data / 8 {
		b := budget(data*3/2 + 144<<20)
		if data >= 4<<30 {
			b = budget(data*142/100 + 144<<20)
		}
		if b.capacity() < data-1 {
			t.Errorf("a budget of %d holds %d bytes, want %d", b, b.capacity(), data)
		}
	}
}

func TestSettingsFollowTheMembers(t *testing.T) {
	member := func(capacity, maxMemory int64) memberMemory { return memberMemory{capacity, maxMemory, "noeviction"} }
	now := statemachine.MemorySettings{Capacity: 100, Max: statemachine.MaxMemory{Bytes: 7}} // after a CONFIG SET
	for _, tc := range []struct {
		name string
		a, b memberMemory
		all  bool
		want string
	}{
		{"CONFIG SET stays", member(100, 0), member(200, 0), true, ""},
		{"the smallest counts", member(300, 0), member(200, 0), true, "capacity 200"},
		{"an absent member may be smaller", member(300, 0), member(200, 0), false, ""},
		{"lowering does not wait", member(300, 0), member(50, 0), false, "capacity 50"},
		{"the configuration changed", member(100, 9), member(100, 9), true, "config|set 9"},
		{"on one node only", member(100, 9), member(100, 0), true, ""},
		{"perhaps not on all", member(100, 9), member(100, 9), false, ""},
	} {
		got := ""
		changes, _ := settingChanges(now, []memberMemory{tc.a, tc.b}, tc.all)
		for _, c := range changes {
			got += fmt.Sprint(c.Op, " ", c.Num)
		}
		if got != tc.want {
			t.Errorf("%s: %q, want %q", tc.name, got, tc.want)
		}
	}
}

func TestKeyUsageRanksKeys(t *testing.T) {
	const often, lately, never, base = 1 << 48, 2 << 48, 3 << 48, 1<<52 - 5
	for _, byFrequency := range []bool{false, true} {
		u, follower := newKeyUsage(1, byFrequency), newKeyUsage(1, byFrequency)
		for range 300 {
			follower.Touch(often, base, false)
		}
		u.addReads(follower.takeReads(), base+1)
		u.Touch(lately, base+9, true)
		cold := func(key uint64) uint64 { return u.Coldness(key, base, base+10) }
		if cold(never) <= max(cold(often), cold(lately)) || (cold(lately) > cold(often)) != byFrequency {
			t.Errorf("by frequency %t: often %x, lately %x, never %x", byFrequency, cold(often), cold(lately), cold(never))
		}
		if u.setTime(raft.Time(8 * usageHalfLife)); cold(lately) > cold(often) {
			t.Error("old uses still count")
		}
	}
}
