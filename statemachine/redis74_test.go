package statemachine

import (
	"strings"
	"testing"

	"github.com/raftkv/raftkv/internal/rdb"
)

// The replies are those of Redis 7.4.7 at the same times.
func TestConsumersHaveIdleAndInactiveTimes(t *testing.T) {
	r := levelled(t)
	for _, c := range []Command{
		cmd(OpXGroupCreate, "s", "g", "0").with(-1, FlagMake), cmd(OpXReadGroup, "g", "idle", "s", ">"),
		cmd(OpXAdd, "s", "1-0", "", "f", "v"), cmd(OpXReadGroup, "g", "noack", "s", ">").with(0, FlagNoAck),
		cmd(OpXAdd, "s", "2-0", "", "f", "v"), cmd(OpXReadGroup, "g", "reader", "s", ">"),
		cmd(OpXReadGroup, "g", "reader", "s", "0"), cmd(OpXClaim, "s", "g", "early", "9999", "2-0"),
		cmd(OpXAutoClaim, "s", "g", "taker", "0").seq(1), cmd(OpXAutoClaim, "s", "g", "reader", "0").with(9999).seq(1),
		cmd(OpWait, "id", string(AppendCommand(nil, cmd(OpXReadGroup, "g", "taker", "s", ">")))), cmd(OpXAck, "s", "g", "2-0"),
	} {
		r.now += 100 * millisecond
		r.do(c)
	}
	const want = `[[name early pending 0 idle 400 inactive -1] [name idle pending 0 idle 1000 inactive -1] [name noack pending 0 idle 800 inactive -1] ` +
		`[name reader pending 0 idle 200 inactive 600] [name taker pending 0 idle 100 inactive 300]]`
	check := func(what string, r *rig, key, want string) {
		t.Helper()
		if got := strings.ReplaceAll(r.query(cmd(OpXConsumers, key, "g", "0")), `"`, ""); got != want {
			t.Errorf("%s:\n got %s\nwant %s", what, got, want)
		}
	}
	check("at first", r, "s", want)
	restored := r.copier()()
	if check("after a snapshot", restored, "s", want); restored.m.Hash() != r.m.Hash() {
		t.Error("a snapshot changes the hash")
	}
	dump, _ := DecodeResult(r.result(cmd(OpDump, "s")))
	r.do(cmd(OpRestore, "copy", string(dump.Bytes)))
	check("after RESTORE", r, "copy", want)

	// Older binaries ignore the active times of a payload, and all members must reach one state.
	with, without := rigAt(t, redis74Level-1), rigAt(t, redis74Level-1)
	with.do(cmd(OpRestore, "s", string(dump.Bytes)))
	without.do(cmd(OpRestore, "s", string(rdb.FallbackPayload(dump.Bytes))))
	if with.m.Hash() != without.m.Hash() || with.query(cmd(OpExists, "s")) != "1" {
		t.Error("active times reach the state below their cluster version")
	}
}

func TestRepliesChangeWithTheClusterVersion(t *testing.T) {
	r := rigAt(t, redis74Level-1)
	for _, c := range []Command{
		cmd(OpZAdd, "z", string(scored(19.99)), "m"), cmd(OpPush, "l", "a"),
		cmd(OpXGroupCreate, "s", "g", "0").with(0, FlagMake), cmd(OpXAdd, "s", "1-0", "", "f", "v"),
		cmd(OpXAdd, "s", "2-0", "1", "f", "v").with(0, FlagMaxLen), cmd(OpXGroupJoin, "s", "g", "old"),
	} {
		r.do(c)
	}
	cases := []struct {
		c             Command
		before, after string
	}{
		{cmd(OpZScan, "z").with(10), `"19.989999999999998"`, `"19.99"`},
		{cmd(OpEncoding, "l"), "quicklist", "listpack"},
		{cmd(OpXGroups, "s"), `"lag" 2]`, `"lag" 1]`},
		{cmd(OpXConsumers, "s", "g", "0"), `"idle" 0]`, `"idle" 0 "inactive" 0]`},
	}
	upgraded := r.copier()()
	upgraded.do(cmd(OpLevel).with(redis74Level))
	for _, tc := range cases {
		if before, after := r.query(tc.c), upgraded.query(tc.c); !strings.Contains(before, tc.before) || !strings.Contains(after, tc.after) {
			t.Errorf("%v: %s, then %s; want %s, then %s", tc.c.Op, before, after, tc.before, tc.after)
		}
	}
}
