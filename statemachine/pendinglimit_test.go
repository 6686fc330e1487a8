package statemachine

import (
	"fmt"
	"strings"
	"testing"
)

// backlog returns a node that is 70 % full, with 4,000 unread entries for the groups g and other.
func backlog(t *testing.T, policy Policy) *rig {
	r := levelled(t)
	for i := range 4000 {
		r.result(cmd(OpXAdd, "events", fmt.Sprint(i+1), "", "user", "1"))
	}
	for i := range 200 {
		r.result(cmd(OpSet, fmt.Sprint("page", i), strings.Repeat("v", 1000)))
	}
	r.do(cmd(OpXGroupCreate, "events", "g", "0").with(-1))
	r.do(cmd(OpXGroupCreate, "events", "other", "0").with(-1))
	r.do(capacityOf(r.m.Memory().Used * 10 / 7))
	r.do(policyOf(policy))
	return r
}

func (r *rig) pending(group string) int64 {
	res, _ := DecodeResult(r.result(cmd(OpXPending, "events", group)))
	return res.Array[0].Int
}

func (r *rig) checkHardLimit() {
	r.t.Helper()
	if m := r.m.Memory(); m.Used > m.hardLimit() {
		r.t.Errorf("the data has %d bytes, the hard limit is %d", m.Used, m.hardLimit())
	}
}

// groupReaders run an XREADGROUP in each context, and return its result.
var groupReaders = map[string]func(*rig, Command) string{
	"alone":       (*rig).do,
	"transaction": func(r *rig, c Command) string { return r.do(block(OpBlock, nil, c)) },
	"transaction that runs twice": func(r *rig, c Command) string {
		r.m.ObserveLazily(func(Change) {})
		defer r.m.ObserveLazily(nil)
		list := []Command{c}
		for range 200 { // more events than are held
			list = append(list, cmd(OpExpire, "events").with(1e6, FlagIn), cmd(OpPersist, "events"))
		}
		return r.do(block(OpBlock, nil, list...))
	},
	"script": func(r *rig, c Command) string {
		entry, got := r.script(r.inPlaceView(), c)
		if entry != nil {
			r.raw(entry)
		}
		return got
	},
	"blocked": func(r *rig, c Command) (got string) {
		r.m.OnWaits(func(_, result []byte) { got = show(r.t, result) }, nil)
		res, _ := DecodeResult(r.result(cmd(OpXGroups, "events")))
		last := string(res.Array[0].Array[7].Bytes)
		r.do(cmd(OpXGroupSetID, "events", "g", "$").with(-1))
		wants(r.t.(*testing.T), []string{r.do(cmd(OpWait, "id", string(AppendCommand(nil, c)))), r.do(cmd(OpXGroupSetID, "events", "g", last).with(-1))}, "OK", "OK")
		return got
	},
}

func TestXReadGroupDeliversWhatFits(t *testing.T) {
	for name, read := range groupReaders {
		t.Run(name, func(t *testing.T) {
			r, all := backlog(t, NoEviction), cmd(OpXReadGroup, "g", "ann", "events", ">")
			got := int64(strings.Count(read(r, all), "user"))
			if r.checkHardLimit(); got < 500 || r.pending("g") != got {
				t.Errorf("%d entries were delivered, and %d are pending", got, r.pending("g"))
			}
			if again := read(r, all); !strings.Contains(again, "OOM") || r.pending("g") != got {
				t.Errorf("a consumer that does not acknowledge got %.80s", again)
			}
			if joined := read(r, cmd(OpXReadGroup, "g", "bob", "events", ">")); strings.Count(joined, "user") != 1 {
				t.Errorf("a new consumer got %.80s", joined)
			}
			r.checkHardLimit()
		})
	}
}

func TestConsumersDrainANodeAboveItsHardLimit(t *testing.T) {
	for name, read := range groupReaders {
		t.Run(name, func(t *testing.T) {
			r := backlog(t, NoEviction)
			r.do(cmd(OpXGroupJoin, "events", "g", "ann"))
			r.do(cmd(OpXGroupJoin, "events", "g", "bob"))
			r.do(capacityOf(r.m.Memory().Used / 2))
			for i := 1; i <= 3; i++ {
				id := fmt.Sprint(i, "-0")
				if got := read(r, cmd(OpXReadGroup, "g", "ann", "events", ">")); !strings.Contains(got, id) || r.pending("g") != 1 {
					t.Fatalf("read %d: %.80s", i, got)
				}
				r.wantOOM(true, cmd(OpXClaim, "events", "g", "new", "0", id))
				r.wantOOM(true, cmd(OpXAutoClaim, "events", "g", "new", "0").seq(5))
				r.wantOOM(true, cmd(OpXClaim, "events", "g", "bob", "0", "99-0", "FORCE"))
				r.expectPrefix(cmd(OpXClaim, "events", "g", "bob", "0", id, "FORCE"), `[["`+id)
				r.expectPrefix(cmd(OpXAutoClaim, "events", "g", "ann", "0").seq(5), `["0-0" [["`+id)
				r.expectPrefix(cmd(OpXAck, "events", "g", id), "1")
				r.expectPrefix(cmd(OpXAutoClaim, "events", "g", "bob", "0").seq(5), `["0-0" [] []]`)
			}
			used := r.m.Memory().Used
			if got := read(r, cmd(OpXReadGroup, "g", "new", "events", ">").with(7, FlagNoAck)); strings.Count(got, "user") != 7 || r.m.Memory().Used > used+1000 {
				t.Errorf("NOACK: %.80s", got)
			}
			r.expectPrefix(cmd(OpXReadGroup, "g", "new", "events", "0"), `["events" []]`)
			r.expectPrefix(cmd(OpXGroups, "events"), `[["name" "g" "consumers" 2 `)
		})
	}
}

func TestCacheEvictsForPendingEntries(t *testing.T) {
	r := backlog(t, AllKeysLRU)
	for range 12 {
		if got := r.do(cmd(OpXReadGroup, "g", "ann", "events", ">").with(100)); strings.Count(got, "user") != 100 {
			t.Fatalf("%.80s", got)
		}
	}
	if r.checkHardLimit(); r.m.Memory().Evicted == 0 {
		t.Error("nothing was evicted")
	}
}
