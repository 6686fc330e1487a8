package statemachine

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
)

func TestViewIsChargedOnlyWhatItAloneHolds(t *testing.T) {
	expire := func(key string) Command { return cmd(OpExpire, key).with(1e6, FlagIn) }
	base := levelled(t)
	for _, c := range append(fixture(200), cmd(OpCopy, "H", "equal"), cmd(OpSet, "page", strings.Repeat("p", 100_000)),
		cmd(OpSet, "other", strings.Repeat("o", 50_000)), cmd(OpSet, "short", strings.Repeat("s", 4000))) {
		base.do(c)
	}
	fresh := base.copier()
	refused := cmd(OpSet, strings.Repeat("k", 2<<20), "")
	for i, tc := range []struct {
		commands []Command
		held     int64 // apart from the records
		shared   bool
	}{
		{commands: []Command{expire("page"), expire("short"), expire("H"), expire("X"), expire("P")}},
		{commands: []Command{cmd(OpGetEx, "page").with(1e6, FlagIn), cmd(OpPersist, "page")}},
		{commands: []Command{cmd(OpRename, "page", "a"), cmd(OpRename, "a", "zz"), cmd(OpMove, "zz").with(1), cmd(OpRename, "L", "list")}},
		{commands: []Command{cmd(OpCopy, "page", "copy"), cmd(OpDel, "copy")}},
		{commands: []Command{block(OpBlock, nil, cmd(OpDel, "page", "H"), refused)}},
		{commands: []Command{cmd(OpAppend, "page", "x")}, shared: true},
		{commands: []Command{cmd(OpSetBit, "page").with(0, FlagOne)}, shared: true},
		{commands: []Command{expire("page"), cmd(OpSetRange, "page", "x").with(7)}, shared: true},
		{commands: []Command{field(OpBitField, "page", Field{Op: FieldIncr, Bits: 8, Value: 1})}, shared: true},
		{commands: []Command{cmd(OpHSet, "H", "f", "v"), cmd(OpPush, "L", "v"), cmd(OpXAdd, "X", "*", "", "f", "v")}, shared: true},
		{commands: []Command{cmd(OpDel, "H", "equal")}, shared: true},
		{commands: []Command{cmd(OpSet, "page", "v")}, held: 100_000},
		{commands: []Command{expire("page"), cmd(OpDel, "page")}, held: 100_000},
		{commands: []Command{cmd(OpRename, "page", "a"), cmd(OpSet, "a", "v")}, held: 100_000},
		{commands: []Command{expire("other"), cmd(OpRename, "page", "other")}, held: 50_000},
		{commands: []Command{cmd(OpRename, "page", "other"), cmd(OpDel, "other")}, held: 150_000},
		{commands: []Command{expire("short"), cmd(OpSetBit, "short").with(0, FlagOne)}, held: 4000},
	} {
		r := fresh()
		want := encode(t, r.m)
		if err := r.m.Freeze(); err != nil {
			t.Fatal(err)
		}
		for _, c := range tc.commands {
			r.do(c)
		}
		name := fmt.Sprintf("case %d (%v)", i, tc.commands[0].Op)
		if got := r.m.Stats().ViewBytes; got < tc.held || got > tc.held+1000 || r.m.SharedViewBytes() > 0 != tc.shared {
			t.Errorf("%s: charged %d bytes, want %d; %d shared", name, got, tc.held, r.m.SharedViewBytes())
		}
		got, _, err := r.m.Step(nil, 1<<30)
		if err != nil || !bytes.Equal(got, want) || r.m.Stats().ViewBytes != 0 {
			t.Errorf("%s: the snapshot differs, or %d bytes are still charged: %v", name, r.m.Stats().ViewBytes, err)
		}
		r.m.st.check(t)
	}
}

// Writers are slowed down by ViewBytes, so it must grow with the collections that only the view keeps alive.
func TestChangedCollectionsCountForPacing(t *testing.T) {
	r := levelled(t)
	for _, key := range []string{"deleted", "replaced", "edited"} {
		for i := range 100 {
			r.quick(cmd(OpHSet, key, fmt.Sprint(i), strings.Repeat("v", 1000)))
		}
	}
	for i := range 10 {
		r.quick(cmd(OpHSet, "huge", fmt.Sprint(i), strings.Repeat("v", 1<<20)))
	}
	r.m.LimitView(10_000) // which they do not abort
	if err := r.m.Freeze(); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		c           Command
		least, most int64
	}{
		{cmd(OpDel, "deleted"), 100_000, 150_000},
		{cmd(OpSet, "replaced", "v"), 100_000, 150_000},
		{cmd(OpHSet, "edited", "f", "v"), 1000, 10_000},
		{cmd(OpDel, "huge"), 1 << 20, 2 << 20},
	} {
		before, _ := r.m.ViewBytes()
		r.do(step.c)
		if held, _ := r.m.ViewBytes(); held-before < step.least || held-before > step.most {
			t.Errorf("%v counts as %d bytes", step.c.Op, held-before)
		}
	}
	_, done, err := r.m.Step(nil, 1<<30)
	if held, _ := r.m.ViewBytes(); !done || held != 0 {
		t.Errorf("%d bytes count after the last step: %v", held, err)
	}
}

// What is not charged must not be held either.
func TestSmallWritesToFrozenValuesAllocateLittle(t *testing.T) {
	const keys, size = 100, 100_000
	for _, write := range []Command{cmd(OpExpire, anyName).with(1e6, FlagIn), cmd(OpAppend, anyName, "x"), cmd(OpSetBit, anyName).with(0, FlagOne)} {
		r := levelled(t)
		for i := range keys {
			r.quick(cmd(OpSet, fmt.Sprint(i), strings.Repeat("p", size)))
		}
		r.m.LimitView(size)
		before := liveHeap()
		if err := r.m.Freeze(); err != nil {
			t.Fatal(err)
		}
		for i := range keys {
			r.quick(write.on(fmt.Sprint(i)))
		}
		if grew := liveHeap() - before; grew > keys*size/8 {
			t.Errorf("%v: the heap grew by %d bytes", write.Op, grew)
		}
		if _, done, err := r.m.Step(nil, 1<<30); !done {
			t.Errorf("%v: %v", write.Op, err)
		}
	}
}
