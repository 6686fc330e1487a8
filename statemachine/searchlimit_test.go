package statemachine

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// withLongSearches returns a machine on which two of any search in the returned list exceed request-elements.
func withLongSearches(t *testing.T, level int64) (*rig, []Command) {
	r := rigAt(t, level)
	for _, c := range fixture(200) {
		r.do(c)
	}
	r.do(cmd(OpSetRange, "bits", "v").with(50_000))
	r.do(cmd(OpLimit, "request-elements").with(60))
	return r, []Command{
		cmd(OpLRem, "L", "none"), cmd(OpLInsert, "L", "none", "v"), cmd(OpLPos, "L", "none"), cmd(OpKeys, "none*"),
		cmd(OpScan, "", "none*").with(1000), cmd(OpScanType, "", "none*", "set").with(1000), cmd(OpHScan, "H", "none*").with(1000),
		cmd(OpSScan, "E", "none*").with(1000), cmd(OpZScan, "Z", "none*").with(1000), cmd(OpXDeliveries, "X", "g", "0", "999", "0").with(1).seq(1e9),
		cmd(OpBitCount, "bits"), cmd(OpBitPos, "bits").with(0, FlagOne), cmd(OpLCS, "bits", "ttl").with(0, FlagLen),
	}
}

func TestRepeatedSearchesCountAgainstRequestElements(t *testing.T) {
	write := cmd(OpIncrBy, "n").with(1)
	for _, level := range []int64{searchLimitLevel - 1, searchLimitLevel} {
		r, searches := withLongSearches(t, level)
		for _, c := range searches {
			for n := 1; n <= 2; n++ {
				repeated := slices.Repeat([]Command{c}, n)
				before := r.query(cmd(OpGet, "n"))
				_, inScript := r.script(r.inPlaceView(), append(repeated, write)...)
				results := []string{inScript, r.do(block(OpBlock, nil, append(repeated, write)...)), r.do(block(OpBlock, nil, append([]Command{write}, repeated...)...))}
				if c.Op.ReadOnly() {
					results = append(results, r.query(block(OpReadBlock, nil, repeated...)))
				}
				refused := n == 2 && level == searchLimitLevel
				for i, got := range results {
					if strings.Contains(got, "(request-elements)") != refused {
						t.Errorf("level %d, %d times %v, request %d: %.200s", level, n, c.Op, i, got)
					}
				}
				if changed := r.query(cmd(OpGet, "n")) != before; changed == refused {
					t.Errorf("level %d, %d times %v: the write took effect: %v", level, n, c.Op, changed)
				}
			}
			if got := r.any(c); strings.HasPrefix(got, "-ERR") {
				t.Errorf("%v alone: %s", c.Op, got)
			}
		}
	}
}

// Only the elements that a search visits count, not the length of the list.
func TestShortSearchesOfALongListAreNotRefused(t *testing.T) {
	r, _ := withLongSearches(t, level)
	var removals []Command
	for i := range 9 {
		removals = append(removals, cmd(OpLRem, "L", fixtureMember(i)).with(1))
	}
	r.expectPrefix(block(OpBlock, nil, removals...), fmt.Sprint(slices.Repeat([]int{1}, 9)))
}

// IFDEQ and IFDNE hash the whole value, as DIGEST does, for an argument of 16 bytes.
func TestRepeatedDigestConditionsCountAgainstRequestElements(t *testing.T) {
	r, _ := withLongSearches(t, level)
	write, other := cmd(OpIncrBy, "n").with(1), strings.Repeat("0", digestLen)
	for _, c := range []Command{cmd(OpDelEx, "bits", other).with(0, FlagDigest), cmd(OpSet, "bits", "v", other).with(0, FlagEq|FlagDigest)} {
		for n := 1; n <= 2; n++ {
			commands := append([]Command{write}, slices.Repeat([]Command{c}, n)...)
			before := r.query(cmd(OpGet, "n"))
			_, inScript := r.script(r.inPlaceView(), commands...)
			for i, got := range []string{inScript, r.do(block(OpBlock, nil, commands...))} {
				if strings.Contains(got, "(request-elements)") != (n == 2) {
					t.Errorf("%d times %v, request %d: %.200s", n, c.Op, i, got)
				}
			}
			if changed := r.query(cmd(OpGet, "n")) != before; changed != (n == 1) {
				t.Errorf("%d times %v: the write took effect: %v", n, c.Op, changed)
			}
		}
		if got := r.do(c); strings.HasPrefix(got, "-") {
			t.Errorf("%v alone: %s", c.Op, got)
		}
	}
}
