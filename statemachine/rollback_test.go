package statemachine

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// Whatever ran before the refused command, the transaction leaves no trace: not in the state,
// not in a snapshot that is being written, and not for observers.
func TestRefusedTransactionLeavesNoTrace(t *testing.T) {
	tooLong := cmd(OpSetRange, "never", "x").with(400 << 20)
	rapid.Check(t, func(t *rapid.T) {
		g := newGenerator(t)
		m, same := newLevelled(), newLevelled()
		events := 0
		m.Observe(func(Change) { events++ })
		// In half of the runs, m has no memory to buffer a change, and so runs each transaction twice.
		twice := g.draw("twice", 2) == 0
		for _, x := range []*Machine{m, same} {
			x.st.memory.Capacity = 1 << 30
		}
		models := append(collections(), streamModel())
		write := func() Command {
			i := g.draw("type", len(models))
			key := fmt.Sprint("k", i)
			c := models[i].draw(g, key)
			if g.draw("other", 3) == 0 {
				c = rapid.SampledFrom([]Command{
					cmd(OpSet, "s", g.element()), cmd(OpAppend, "s", g.element()), cmd(OpSetRange, "s", "x").with(int64(g.draw("at", 40_000))),
					cmd(OpDel, key, "s"), cmd(OpRename, key, "r"), cmd(OpCopy, "r", key), cmd(OpMove, key).with(1),
					cmd(OpExpire, key).with(5000, FlagIn), cmd(OpPersist, key), cmd(OpPublish, "c", "m"),
					cmd(OpFlush), cmd(OpFlush).with(FlushAll), cmd(OpSwapDB).with(1),
					cmd(OpScriptLoad, g.element()), cmd(OpScriptFlush), cmd(OpLimit, "sessions").with(int64(1 + g.draw("sessions", 9))),
				}).Draw(t, "command")
			}
			return c.In(DB(g.draw("db", 4) / 3))
		}
		var got, want []byte
		for range 20 {
			if m.st.view == nil {
				got, want = nil, encode(t, same)
				if err := m.Freeze(); err != nil {
					t.Fatal(err)
				}
			}
			var list []Command
			for range g.draw("commands", 10) {
				list = append(list, write())
			}
			data := AppendCommand(nil, block(OpBlock, nil, list...))
			if twice {
				m.st.held.bytes = m.st.memory.Capacity
			}
			if g.draw("refused", 2) == 0 {
				before := events
				refused := block(OpBlock, nil, append(list, tooLong, write())...)
				if reply := answer(t, m.Apply(g.next(m, AppendCommand(nil, refused)), nil)); reply != "-EXECABORT" || events != before {
					t.Fatalf("reply %s and %d events", reply, events-before)
				}
				data = m.TickCommand(nil)
			} else {
				m.Apply(g.next(m, data), nil)
			}
			same.Apply(g.next(same, data), nil)
			if m.st.check(t); m.Hash() != same.Hash() {
				t.Fatal("the state differs from one that never saw the refused transactions")
			}
			out, done, err := m.Step(got, g.draw("step", 2000))
			if got = out; err != nil || done && !bytes.Equal(got, want) {
				t.Fatalf("the snapshot differs; error %v", err)
			}
			if done {
				m.Thaw()
			}
		}
	})
}

func TestLimitsNeverSplitTransactionsOrScripts(t *testing.T) {
	r := stepped(t)
	r.do(cmd(OpSet, "large", strings.Repeat("x", 1<<20)))
	r.do(cmd(OpHSet, "hash", "large", strings.Repeat("x", 1<<20)))
	r.do(cmd(OpLimit, "key-bytes").with(8))
	r.do(cmd(OpLimit, "value-bytes").with(8))
	often := strings.Fields(strings.Repeat("large ", 300))
	for _, c := range []Command{
		cmd(OpZCombineStore, "to", "za", "zb", "za", "zb").with(4),
		sortOf(cmd(OpSort, "za", "nosort", "#", "#", "#", "#").with(0, FlagBy)),
		cmd(OpSet, "k", "123456789"), cmd(OpRename, "sb", "123456789"), cmd(OpPush, "l", "123456789"), cmd(OpSetBit, "k").with(64),
		cmd(OpMGet, often...), cmd(OpHMGet, append([]string{"hash"}, often...)...), cmd(OpHRandom, "hash").with(-300, FlagValues),
		cmd(OpSRandom, "sb").with(-maxDrawn - 1), cmd(OpLCS, "large", "large"), cmd(OpScriptLoad, strings.Repeat("x", maxScriptBytes+1)),
	} {
		list := []Command{cmd(OpDel, "sa"), c, cmd(OpDel, "za")}
		if got := r.do(block(OpBlock, nil, list...)); !strings.HasPrefix(got, "-EXECABORT ") {
			t.Errorf("%v in a transaction: %.100s", c.Op, got)
		}
		if got := r.run(block(OpEvalBlock, nil, list...))[0]; !strings.HasSuffix(got, "the script did nothing") {
			t.Errorf("%v in a script: %.100s", c.Op, got)
		}
		if got := r.query(cmd(OpExists, "sa", "za")); got != "2" {
			t.Fatalf("%v: %s of 2 keys are left", c.Op, got)
		}
	}
	list := []Command{cmd(OpDel, "sa")}
	for range 70 {
		list = append(list, cmd(OpGet, "large"))
	}
	if got := r.do(block(OpBlock, nil, list...)); !strings.HasPrefix(got, "-EXECABORT ") || r.query(cmd(OpExists, "sa")) != "1" {
		t.Errorf("too many replies: %.100s", got)
	}
}

func TestOnlyRefusalsRollBack(t *testing.T) {
	for name, tc := range map[string]struct {
		level   int64
		failing Command
	}{
		"an error that Redis returns too": {level, cmd(OpIncrBy, "a")},
		"a limit that Redis has too":      {level, cmd(OpSetRange, "a", "x").with(512 << 20)},
		"an entry of an older level":      {rollbackLevel - 1, cmd(OpSetRange, "a", "x").with(400 << 20)},
	} {
		r := rigAt(t, tc.level)
		r.do(cmd(OpSetRange, "refused before", "x").with(400 << 20))
		got := r.do(block(OpBlock, nil, cmd(OpSet, "a", "x"), tc.failing, cmd(OpSet, "b", "x")))
		if !strings.HasPrefix(got, "[OK -ERR") || r.query(cmd(OpDBSize)) != "2" {
			t.Errorf("%s: %s", name, got)
		}
	}
}

func TestRollbackRestoresFieldTTLs(t *testing.T) {
	r := levelled(t)
	r.quick(cmd(OpHSet, "h", "deleted", "1", "persisted", "2", "incremented", "3", "plain", "4"))
	r.quick(cmd(OpHExpire, "h", "deleted", "persisted", "incremented").with(1e6, FlagIn))
	r.quick(cmd(OpSet, "to", "v"))
	before := r.m.st.Digest()
	got := r.quick(block(OpBlock, nil,
		cmd(OpSet, "to", "w"), cmd(OpHDel, "h", "deleted"), cmd(OpHSet, "h", "deleted", "5", "new", "6"), cmd(OpHPersist, "h", "persisted"),
		cmd(OpRename, "h", "to"), cmd(OpHIncrBy, "to", "incremented").with(1), cmd(OpHExpire, "to", "plain", "new").with(5, FlagIn),
		cmd(OpSetRange, "never", "x").with(400<<20)))
	if r.m.st.check(t); !strings.HasPrefix(got, "-EXECABORT") || r.m.st.Digest() != before {
		t.Errorf("the transaction left a trace, or was not refused: %s", got)
	}
}
