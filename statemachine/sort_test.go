package statemachine

import (
	"strings"
	"testing"
)

// sortOf is SORT of all elements.
func sortOf(c Command) Command {
	all := int64(-1)
	c.Seq = uint64(all)
	return c
}

func TestSort(t *testing.T) {
	r := levelled(t)
	for _, c := range []Command{
		cmd(OpPush, "list", "10", "9", "2.5", "-1", "9").with(0, FlagRight), cmd(OpSAdd, "set", "b", "c", "a"),
		cmd(OpMSet, "w_a", "3", "w_b", "2", "w_c", "1", "w_9", "", "bad_a", "x"), cmd(OpHSet, "h_9", "f", "nine"),
	} {
		r.do(c)
	}
	for _, tc := range []struct {
		want string
		c    Command
	}{
		{`["-1" "2.5" "9" "9" "10"]`, cmd(OpSort, "list", "")},
		{`["10" "9" "9" "2.5" "-1"]`, cmd(OpSort, "list", "").with(0, FlagDesc)},
		{`["-1" "10" "2.5" "9" "9"]`, cmd(OpSort, "list", "").with(0, FlagAlpha)},
		{`["10" "9" "2.5" "-1" "9"]`, cmd(OpSort, "list", "nosort").with(0, FlagBy)},
		{`["9" "-1" "2.5" "9" "10"]`, cmd(OpSort, "list", "nosort").with(0, FlagBy, FlagDesc)},
		{`["c" "b" "a"]`, cmd(OpSort, "set", "w_*").with(0, FlagBy)},
		{`["c" "1" nil "b" "2" nil "a" "3" nil]`, cmd(OpSort, "set", "w_*", "#", "w_*", "none").with(0, FlagBy)},
		{`[nil nil "" "nine" "" "nine" nil nil]`, cmd(OpSort, "list", "", "w_*", "h_*->f").with(1)},
		{`[]`, cmd(OpSort, "none", "")},
		{`-ERR One or more scores can't be converted into double`, cmd(OpSort, "set", "bad_*").with(0, FlagBy)},
		{`-` + errWrongType, cmd(OpSort, "w_a", "")},
	} {
		if got := r.query(sortOf(tc.c)); got != tc.want {
			t.Errorf("%q, flags %b: got %s, want %s", tc.c.Args, tc.c.Flags, got, tc.want)
		}
	}
	two := cmd(OpSort, "list", "").with(1)
	two.Seq = 2
	if got := r.query(two); got != `["2.5" "9"]` {
		t.Errorf("two from the second on: %s", got)
	}
	// A set has no order to keep: what is stored gets one.
	if got := r.do(sortOf(cmd(OpSortStore, "to", "set", "nosort", "#", "w_*", "none").with(0, FlagBy))); got != "9" {
		t.Errorf("store: %s", got)
	}
	if got := r.query(sortOf(cmd(OpSort, "to", "nosort").with(0, FlagBy))); got != `["a" "3" "" "b" "2" "" "c" "1" ""]` {
		t.Errorf("stored: %s", got)
	}
	if got := r.do(sortOf(cmd(OpSortStore, "to", "none", ""))); got != "0" || r.query(cmd(OpExists, "to")) != "0" {
		t.Errorf("nothing to store: %s", got)
	}
	r.m.st.check(t)
}

// A small request must not go through gigabytes.
func TestSortIsBounded(t *testing.T) {
	long := make([]byte, 1000)
	for _, tc := range []struct {
		refused bool
		get     [][]byte
	}{
		{false, nil},
		{false, [][]byte{long[:9]}},
		{true, [][]byte{long}},
	} {
		if got := new(executor).tooMuch(1<<20, 1<<20, 20, nil, tc.get); strings.HasPrefix(got, "ERR SORT") != tc.refused {
			t.Errorf("%d patterns: %q", len(tc.get), got)
		}
	}
}

// A long string that many elements find is compared where it is, whether it is in pages or not.
func TestSortByLongStrings(t *testing.T) {
	r, common := levelled(t), strings.Repeat("0", 40_000)
	for name, tail := range map[string]string{"a": "3", "b": "1", "c": "", "d": "20"} {
		r.do(cmd(OpSet, "by:"+name, common))
		r.do(cmd(OpAppend, "by:"+name, tail+".0"))
	}
	r.do(cmd(OpSet, "by:e", common+"2"))
	r.do(cmd(OpPush, "list", "a", "b", "c", "d", "e", "none"))
	r.expectPrefix(cmd(OpSort, "list", "by:*").with(0, FlagBy, FlagAlpha).seq(-1), `["none" "c" "b" "e" "d" "a"]`)
	r.expectPrefix(cmd(OpSort, "list", "by:*").with(0, FlagBy).seq(-1), `["c" "none" "b" "e" "a" "d"]`)

	r.do(repeated(cmd(OpPush, "list"), 150, func(int) []string { return []string{"a", "b"} })[0])
	for _, how := range []Flags{FlagAlpha, 0} {
		before := allocatedBytes()
		r.expectPrefix(cmd(OpSortStore, "to", "list", "by:*").with(0, FlagBy, how).seq(-1), "306")
		if n := allocatedBytes() - before; n > 1<<20 {
			t.Errorf("flags %d: %d bytes were allocated", how, n)
		}
	}
}
