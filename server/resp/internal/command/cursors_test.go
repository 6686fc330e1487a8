package command

import (
	"strings"
	"testing"
)

// A cursor lives until the next but one was drawn from it, and no longer.
func TestCursors(t *testing.T) {
	c := NewCursors(1 << 20)
	n := uint64(100)
	c.draw = func() uint64 { n++; return n }
	expect := func(id uint64, want string) {
		t.Helper()
		if got, ok := c.Find(id); ok != (want != "") || got != want {
			t.Errorf("cursor %d: %q %v, want %q", id, got, ok, want)
		}
	}
	one := c.next(0, "a")
	two := c.next(one, "b")
	expect(one, "a") // the reply may have been lost
	expect(two, "b")
	three := c.next(two, "c")
	expect(one, "")
	expect(two, "b")
	expect(three, "c")
	expect(99, "")

	c.left = 0
	other := c.next(0, "z")
	expect(two, "")
	expect(other, "z")
	c.left = 5
	c.next(0, strings.Repeat("x", 10))
	if len(c.byID) != 1 || c.order.Len() != 1 {
		t.Errorf("%d cursors are kept above the bytes for them", len(c.byID))
	}
}

// A drawn cursor is exact in a double and never 0.
func TestDrawnCursors(t *testing.T) {
	c := NewCursors(1 << 20)
	for range 1000 {
		if id := c.draw(); id == 0 || uint64(float64(id)) != id || id >= 1<<cursorBits {
			t.Fatal(id)
		}
	}
}
