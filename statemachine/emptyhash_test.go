package statemachine

import (
	"fmt"
	"testing"

	"github.com/raftkv/raftkv/statemachine/internal/store"
)

func TestHashWithOnlyExpiredFieldsIsNoKey(t *testing.T) {
	r, without := levelled(t), levelled(t)
	for i := range 3 * removePerEntry {
		r.do(cmd(OpHSet, fmt.Sprint(i), "f", "v"))
		r.do(cmd(OpHExpire, fmt.Sprint(i), "f").with(10, FlagIn))
	}
	r.now += 10 * millisecond
	r.do(cmd(OpSet, "k", "v"))
	without.do(cmd(OpSet, "k", "v"))
	for _, c := range []Command{cmd(OpKeys, "*"), cmd(OpScan, "").with(1000), cmd(OpDBSize), cmd(OpRandomKey)} {
		if got, want := r.query(c), without.query(c); got != want {
			t.Errorf("%v: %s, want %s", c.Op, got, want)
		}
	}
}

func TestCountingExpiredHashesIsBoundedAndCharged(t *testing.T) {
	r := levelled(t)
	for i := range 3 * removePerTick {
		r.do(cmd(OpHSet, fmt.Sprint(i), "f", "v"))
		r.do(cmd(OpHExpire, fmt.Sprint(i), "f").with(10, FlagIn))
	}
	r.now += 10 * millisecond
	r.do(cmd(OpTick))
	r.m.st.Work = 0
	if r.query(cmd(OpDBSize)); r.m.st.Work != removePerTick*store.VisitCost {
		t.Errorf("DBSIZE was charged %d", r.m.st.Work)
	}
	if got := r.query(cmd(OpRandomKey)); got != show(t, appendNil(nil)) || r.m.st.Work < 3*removePerTick*store.VisitCost {
		t.Errorf("RANDOMKEY: %s, charged %d", got, r.m.st.Work)
	}
}
