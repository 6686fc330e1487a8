package statemachine

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/statemachine/internal/stream"
)

// redis8Commands draws one of each write that Redis 8 added, on mixedKeys, and commands that make entries pending.
func (g *generator) redis8Commands(m *Machine, db DB, key, name string, ttl int64) []Command {
	references := []Flags{FlagDelRef, FlagAcked}[g.draw("references", 2)]
	id, group := "0-1", fmt.Sprint("g", g.draw("group", 2))
	if entries, _ := DecodeResult(m.Query(AppendCommand(nil, cmd(OpXRange, "stream", "0", stream.MaxID.String()).with(3).In(db)), nil)); len(entries.Array) > 0 {
		id = string(entries.Array[g.draw("entry", len(entries.Array))].Array[0].Bytes)
	}
	return []Command{
		cmd(OpHSetEx, "hash", name, "1").with(ttl, FlagIn), cmd(OpHGetEx, "hash", name).with(ttl-1, FlagIn), cmd(OpHGetDel, "hash", name),
		cmd(OpMSetEx, "string", name, "other", name).with(ttl, FlagIn), cmd(OpDelEx, key, name).with(0, FlagNot),
		cmd(OpSet, "string", name, name).with(0, FlagEq, FlagNot), cmd(OpBitCompare, "other", "string", key).with(BitDiff + ttl%4),
		cmd(OpXGroupCreate, "stream", group, "0").with(-1, FlagMake), cmd(OpXReadGroup, group, "c", "stream", ">"),
		cmd(OpXDelEx, "stream", id).with(0, references), cmd(OpXAckDel, "stream", group, id).with(0, references),
		cmd(OpXTrimRefs, "stream", fmt.Sprint(ttl%4)).with(0, FlagMaxLen, references),
		cmd(OpXAddRefs, "stream", "*", fmt.Sprint(ttl), name, "v").with(0, FlagMaxLen, references),
	}
}

// withPendingEntries makes the stream x with the entries 1 to n, all pending in the groups g and h.
func (r *rig) withPendingEntries(n int) {
	for i := range n {
		r.quick(cmd(OpXAdd, "x", fmt.Sprint(i+1), "", "f", "v"))
	}
	for _, group := range []string{"g", "h"} {
		r.quick(cmd(OpXGroupCreate, "x", group, "0"))
		r.quick(cmd(OpXReadGroup, group, "c", "x", ">"))
	}
}

// The events are those that Redis 8.8 sends, except that MSETEX reports "expire" after "set", as SET does.
func TestEventsOfRedis8Commands(t *testing.T) {
	r := levelled(t)
	r.withPendingEntries(5)
	var events []string
	r.m.Observe(func(c Change) {
		if c.Event != "" && c.Event != "new" {
			events = append(events, string(c.Class)+c.Event)
		}
	})
	for _, tc := range []struct {
		c              Command
		result, events string
	}{
		{cmd(OpHSetEx, "h", "a", "1").with(0, FlagXX), "0", ""},
		{cmd(OpHSetEx, "h", "a", "1").with(0, FlagIn), "1", "hhset hhdel gdel"},
		{cmd(OpHSetEx, "h", "a", "1", "b", "2").with(1000, FlagIn), "1", "hhset hhexpire"},
		{cmd(OpHGetEx, "h", "a").with(0, FlagPersist), `["1"]`, "hhpersist"},
		{cmd(OpHGetEx, "h", "a").with(0, FlagPersist), `["1"]`, ""},
		{cmd(OpHGetEx, "h", "a", "z").with(1000, FlagIn), `["1" nil]`, "hhexpire"},
		{cmd(OpHGetEx, "h", "a", "a").with(1, FlagAt), `["1" nil]`, "hhdel"},
		{cmd(OpHGetDel, "h", "a"), "[nil]", ""},
		{cmd(OpHGetDel, "h", "b", "b"), `["2" nil]`, "hhdel gdel"},
		{cmd(OpMSetEx, "a", "x", "b", "y").with(1000, FlagIn), "1", "$set gexpire $set gexpire"},
		{cmd(OpMSetEx, "c", "x", "b", "y").with(0, FlagNX), "0", ""},
		{cmd(OpDelEx, "a", "x").with(0, FlagNot), "0", ""},
		{cmd(OpDelEx, "a", "eaf06c6480b2cd11").with(0, FlagDigest), "1", "gdel"},
		{cmd(OpBitCompare, "a", "b", "missing").with(BitDiff), "1", "$set"},
		{cmd(OpXAckDel, "x", "g", "1", "1").with(0, FlagAcked), "[2 -1]", ""},
		{cmd(OpXAckDel, "x", "h", "1").with(0, FlagAcked), "[1]", "txdel"},
		{cmd(OpXDelEx, "x", "2"), "[1]", "txdel"},
		{cmd(OpXDelEx, "x", "2").with(0, FlagDelRef), "[-1]", ""},
		{cmd(OpXTrimRefs, "x", "0").with(0, FlagMaxLen, FlagAcked), "0", ""},
		{cmd(OpXTrimRefs, "x", "2").with(0, FlagMaxLen, FlagDelRef), "1", "txtrim"},
		{cmd(OpXAddRefs, "x", "9", "2", "f", "v").with(0, FlagMaxLen, FlagDelRef), `"9-0"`, "txadd txtrim"},
		{cmd(OpXAck, "x", "h", "1", "2", "3", "4", "5"), "1", ""},
	} {
		events = nil
		if got := r.do(tc.c); got != tc.result || strings.Join(events, " ") != tc.events {
			t.Errorf("%v %q: %s with %q, want %s with %q", tc.c.Op, tc.c.Args, got, events, tc.result, tc.events)
		}
		r.m.st.check(t)
	}
}

// A script's view clones the hash, so each removed field copies a part of its index.
func TestHGetDelIsChargedLikeHDel(t *testing.T) {
	r := levelled(t)
	var fields []string
	for batch := range 20 {
		fill := cmd(OpHSet, "h")
		for i := range 20_000 {
			fill.Args = append(fill.Args, fmt.Append(nil, batch, "-", i), []byte("v"))
			if i%25 == 0 {
				fields = append(fields, fmt.Sprint(batch, "-", i))
			}
		}
		r.quick(fill)
	}
	r.fill()
	for _, op := range []Op{OpHDel, OpHGetDel, OpHGetEx} {
		if _, result := r.runInView(cmd(op, append([]string{"h"}, fields...)...)); !bytes.Contains(result, []byte("for a rollback")) {
			t.Errorf("%v on a view that may not change the hash in place: %.80q", op, result)
		}
	}
}

func TestWorkOnReferencesIsBounded(t *testing.T) {
	r := levelled(t)
	r.withPendingEntries(300)
	r.do(cmd(OpLimit, "request-elements").with(100))
	before := r.m.st.Digest()
	for _, c := range []Command{
		cmd(OpXTrimRefs, "x", "0").with(0, FlagMaxLen, FlagAcked),
		cmd(OpXAddRefs, "x", "*", "0", "f", "v").with(0, FlagMaxLen, FlagAcked),
		cmd(OpXDelEx, append([]string{"x"}, slices.Repeat([]string{"1"}, 51)...)...).with(0, FlagDelRef),
	} {
		if got := r.do(c); !strings.Contains(got, "request-elements") || r.m.st.Digest() != before {
			t.Errorf("%v: %.80s", c.Op, got)
		}
	}
}
