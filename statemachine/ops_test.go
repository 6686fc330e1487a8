package statemachine

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

// releasedLevel is the highest level in testdata/released-operations.txt.
const releasedLevel = 6

// A released binary stops at an operation or flag that it does not know, so everything it knows
// must stay as it is, and everything else must need a higher level.
func TestOperationTableKeepsWhatWasReleased(t *testing.T) {
	golden, err := os.ReadFile("testdata/released-operations.txt")
	if err != nil {
		t.Fatal(err)
	}
	var released [256]bool
	for want := range strings.Lines(string(golden)) {
		var op Op
		var flags Flags
		if _, err := fmt.Sscanf(want, "%d flags=%v", &op, &flags); err != nil {
			t.Fatalf("%q: %v", want, err)
		}
		released[op] = true
		o := op.info()
		got := fmt.Sprintf("%d flags=%#x %v level=%d class=%d read=%t args=%d..%d/%d block=%t frees=%t\n",
			op, o.flags&flags, op, o.level, o.class, op.ReadOnly(), o.least, o.most, o.step, o.block, o.frees)
		if got != want {
			t.Errorf("got  %swant %s", got, want)
		}
		for f := Flags(1); f != 0; f <<= 1 {
			if o.flags&^flags&f != 0 && sinceLevel(&Command{Op: op, Flags: f, Args: make([][]byte, o.least)}) <= releasedLevel {
				t.Errorf("new flag %#x of %v needs no new level", f, op)
			}
		}
	}
	for _, o := range operations {
		if o.op.known() && !released[o.op] && o.level <= releasedLevel {
			t.Errorf("new operation %v has the released level %d", o.op, o.level)
		}
	}
}

func TestIncompleteRowsAreRefused(t *testing.T) {
	valid := *OpGet.info()
	for valid.op.known() {
		valid.op++
	}
	if err := valid.validate(); err != nil {
		t.Fatal(err)
	}
	for name, damage := range map[string]func(*operation){
		"no level":             func(o *operation) { o.level = 0 },
		"future level":         func(o *operation) { o.level = level + 1 },
		"taken opcode":         func(o *operation) { o.op = OpSet },
		"no class":             func(o *operation) { o.class = classNone },
		"no handler":           func(o *operation) { o.run = nil },
		"key without argument": func(o *operation) { o.least = 0 },
	} {
		o := valid
		if damage(&o); o.validate() == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}
