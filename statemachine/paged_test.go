package statemachine

import (
	"bytes"
	"runtime"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/raftkv/raftkv/internal/testenv"
	"github.com/raftkv/raftkv/statemachine/internal/store"
)

// A node that restored a snapshot holds flat strings where others hold pages. Nothing may show that.
func TestPagedStringsEqualFlatOnes(t *testing.T) {
	testenv.NotShort(t)
	rapid.Check(t, func(t *rapid.T) {
		g := newGenerator(t)
		m, flat := newLevelled(), newLevelled()
		var changes []Change
		var values [][]byte
		m.ObserveLazily(func(c Change) { changes = append(changes, c) })
		flat.Observe(func(c Change) { values = append(values, bytes.Clone(c.Value)) })
		var model []byte
		write := func(at int, data []byte) {
			model = append(model, make([]byte, max(at+len(data)-len(model), 0))...)
			copy(model[at:], data)
		}
		offset := func() int { return max(g.draw("page", 20)*store.ChunkBytes+g.draw("near", 9)-4, 0) }
		bit := func() int64 { return int64(8*offset() + g.draw("bit", 8)) }
		for range 12 {
			at, data := offset(), bytes.Repeat([]byte{byte(255 - g.draw("byte", 256))}, 1+offset()/8)
			var c Command
			switch g.draw("write", 3) {
			case 0:
				c = cmd(OpSetRange, "k", string(data)).with(int64(at))
			case 1:
				c, at = cmd(OpAppend, "k", string(data)), len(model)
			case 2:
				other := offset()
				c = field(OpBitField, "k", Field{Op: FieldSet, Bits: 8, Offset: 8 * int64(other), Value: 7}, Field{Op: FieldSet, Bits: 24, Offset: 8 * int64(at), Value: 0x010203})
				write(other, []byte{7})
				data = []byte{1, 2, 3}
			}
			write(at, data)
			for _, c := range []Command{c, cmd(OpBitOp, "to", "k", "to").with(int64(BitAnd + g.draw("op", 3))), cmd(OpSetBit, "to").with(bit(), FlagOne)} {
				e := g.next(m, AppendCommand(nil, c))
				if !bytes.Equal(m.Apply(e, nil), flat.Apply(e, nil)) || m.Hash() != flat.Hash() {
					t.Fatalf("%v differs", c.Op)
				}
				if err := flat.Restore(meta(m), bytes.NewReader(encode(t, m))); err != nil {
					t.Fatal(err)
				}
				values = values[:len(values)-1] // of the restore
			}
			if m.Memory().Used != flat.Memory().Used || !bytes.Equal(m.Query(AppendCommand(nil, cmd(OpGet, "k")), nil), appendBytes(nil, model)) {
				t.Fatal("the value or its accounted size is wrong")
			}
			for _, op := range []Op{OpGetRange, OpGetBit, OpBitCount, OpBitPos, OpStrlen, OpEncoding, OpMemory, OpGetV} {
				c := cmd(op, "k").with(bit(), op.info().flags&^Flags(g.draw("without", 4)))
				if c.Seq = uint64(bit()); op == OpGetRange {
					c.Num /= 8
				}
				if b := AppendCommand(nil, c); !bytes.Equal(m.Query(b, nil), flat.Query(b, nil)) {
					t.Fatalf("%+v differs", c)
				}
			}
		}
		for i := range changes {
			if !bytes.Equal(changes[i].LoadValue(), values[i]) {
				t.Fatalf("change %d does not have the value of its time", i)
			}
		}
	})
}

func TestSetBitCopiesOnePage(t *testing.T) {
	r := levelled(t)
	var last Change
	r.m.ObserveLazily(func(c Change) { last = c })
	r.do(cmd(OpSet, "k", strings.Repeat("x", 4<<20)))
	set := cmd(OpSetBit, "k").with(9, FlagOne)
	r.do(set)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	r.do(set)
	r.do(block(OpBlock, nil, set, cmd(OpStrlen, "k"), cmd(OpGetBit, "k"), cmd(OpEncoding, "k"), cmd(OpAppend, "k", "x")))
	r.run(block(OpEvalBlock, nil, set))
	runtime.ReadMemStats(&after)
	if n := after.TotalAlloc - before.TotalAlloc; n > 1<<20 || last.RetainedBytes() > 2*store.ChunkBytes {
		t.Errorf("allocated %d bytes; the change retains %d", n, last.RetainedBytes())
	}
	if r.do(cmd(OpDel, "k")); last.RetainedBytes() < 4<<20 {
		t.Errorf("earlier changes now keep the value alive, but only %d bytes are counted", last.RetainedBytes())
	}
}
