package statemachine

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/raftkv/raftkv/raft"
)

// queueRig is two machines that apply the same, one of which is restored from a snapshot now and then.
type queueRig struct {
	*generator
	a, b *Machine
	term raft.Term
	got  map[string]int // how often each element was given to somebody
}

func (r *queueRig) apply(data []byte, kind raft.EntryType) string {
	e := r.next(r.a, data)
	e.Term, e.Type = r.term, kind
	got := answer(r.t, r.a.Apply(e, nil))
	if other := answer(r.t, r.b.Apply(e, nil)); other != got {
		r.t.Fatalf("two machines answer %s and %s", got, other)
	}
	return got
}

func (r *queueRig) take(result []byte) {
	res, err := DecodeResult(result)
	if err != nil {
		r.t.Fatal(err)
	}
	if res.Kind == ResultArray && len(res.Array) == 2 {
		for _, e := range res.Array[1].Array {
			r.got[string(e.Bytes)]++
		}
	}
}

// Whatever clients, scripts and leaders do: each element goes to one, and nobody waits beside a list that has some.
func TestEachElementGoesToOne(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r := &queueRig{generator: newGenerator(t), a: newLevelled(), b: newLevelled(), term: 1, got: map[string]int{}}
		waiting := map[string]bool{}
		served := 0
		r.a.OnWaits(func(id, result []byte) {
			if !waiting[string(id)] && result != nil {
				t.Fatalf("the wait %s ends and was none", id)
			}
			delete(waiting, string(id))
			if result != nil {
				served++
				r.take(result)
			}
		}, nil)
		key := func() string { return fmt.Sprintf("q%d", r.draw("key", 3)) }
		pushed, ids := 0, 0
		push := func() Command {
			pushed++
			return cmd(OpPush, key(), fmt.Sprint("e", pushed)).with(0, Flags(r.draw("side", 2)))
		}
		for range rapid.SampledFrom([]int{60, 200}).Draw(t, "commands") {
			switch r.draw("what", 12) {
			case 0, 1, 2:
				r.apply(AppendCommand(nil, push()), raft.EntryCommand)
			case 3:
				r.apply(AppendCommand(nil, cmd(OpListMove, key(), key())), raft.EntryCommand)
			case 4: // the second script sees what became of the first
				v := r.a.View(r.a.Now())
				var entries [][]byte
				for _, c := range []Command{push(), cmd(OpLMPop, "q0", "q1", "q2").with(1)} {
					entry, result := v.Run(AppendCommand(nil, cmd(OpEval, "al", "x")), func(*Command) []byte { return v.Do(&c, nil) })
					if entry != nil {
						entries = append(entries, entry)
						result = entryResult(t, entry)
					}
					res, err := DecodeResult(result) // the reply of a script, which is a result in bytes
					if err != nil {
						t.Fatal(err)
					}
					r.take(res.Bytes)
				}
				for _, e := range entries {
					r.apply(e, raft.EntryCommand)
				}
			case 5:
				e := r.next(r.a, AppendCommand(nil, cmd(OpLMPop, key(), key()).with(1+int64(r.draw("count", 2)))))
				e.Term = r.term
				got := r.a.Apply(e, nil)
				r.b.Apply(e, nil)
				r.take(got)
			case 6:
				r.apply(AppendCommand(nil, cmd(OpUnwait, fmt.Sprint("node", r.draw("node", 2)))), raft.EntryCommand)
			case 7:
				if r.draw("elected", 4) == 0 {
					r.term++
					r.apply(nil, raft.EntryNoop)
					if len(waiting) > 0 {
						t.Fatalf("%d wait in a new term", len(waiting))
					}
				}
			case 8:
				if err := r.b.Restore(meta(r.a), bytes.NewReader(encode(t, r.a))); err != nil {
					t.Fatal(err)
				}
			default:
				ids++
				id := fmt.Sprintf("node%d-%d", r.draw("node", 2), ids)
				inner := cmd(OpLMPop, key(), key()).with(1)
				if r.draw("moves", 4) == 0 {
					inner = cmd(OpListMove, key(), key())
				}
				waiting[id] = true
				e := r.next(r.a, AppendCommand(nil, Command{Op: OpWait, Args: [][]byte{[]byte(id), AppendCommand(nil, inner)}}))
				e.Term = r.term
				got := r.a.Apply(e, nil)
				r.b.Apply(e, nil)
				if waits := ResultKind(got[0]) == ResultOK; waits != waiting[id] {
					t.Fatalf("%s was told to wait: %v, and to the node: %v", id, waits, waiting[id])
				}
			}
			if r.a.Hash() != r.b.Hash() || r.a.Recompute() != r.a.Hash() {
				t.Fatalf("hashes %x, %x; anew %x", r.a.Hash(), r.b.Hash(), r.a.Recompute())
			}
			if n := r.a.st.waits.len(); n != len(waiting) {
				t.Fatalf("%d wait, want %d", n, len(waiting))
			}
			if n := r.a.st.waits.len(); n > 0 {
				r.a.st.waits.queue.Scan(func(p queued) bool {
					if _, live := r.a.st.Find([]byte(p.key.name)); live {
						t.Fatalf("%v waits for %v, which is there", p.wait.id, p.key)
					}
					return true
				})
			}
		}
		for _, k := range []string{"q0", "q1", "q2"} {
			all := cmd(OpLRange, k)
			all.Seq = math.MaxUint64 // -1
			res, _ := DecodeResult(r.a.Query(AppendCommand(nil, all), nil))
			for _, e := range res.Array {
				r.got[string(e.Bytes)]++
			}
		}
		for i := 1; i <= pushed; i++ {
			if n := r.got[fmt.Sprint("e", i)]; n != 1 {
				t.Fatalf("element %d of %d went to %d", i, pushed, n)
			}
		}
	})
}

// entryResult is the result that the entry of a script carries.
func entryResult(t *rapid.T, entry []byte) []byte {
	var c Command
	if err := c.Decode(entry); err != nil || c.Op != OpEffects {
		t.Fatalf("%v: %v", c.Op, err)
	}
	return slices.Clone(c.Args[1])
}

// One entry serves all whom its elements are enough for, in the order of waiting, and passes over those who wait for
// another type. Who was served waits no more.
func TestOnePushServesSeveral(t *testing.T) {
	r := levelled(t)
	told := ""
	r.m.OnWaits(func(id, result []byte) { told += string(id) + " " + show(t, result) + "; " }, nil)
	for _, id := range []string{"z", "a", "b", "c"} {
		pop := cmd(OpLMPop, "q").with(1)
		if id == "z" {
			pop.Op = OpZPop
		}
		r.do(Command{Op: OpWait, Args: [][]byte{[]byte(id), AppendCommand(nil, pop)}})
	}
	r.do(cmd(OpPush, "q", "1", "2"))
	r.do(cmd(OpPush, "q", "3"))
	r.do(cmd(OpPush, "q", "4"))
	if want := `a ["q" ["2"]]; b ["q" ["1"]]; c ["q" ["3"]]; `; told != want {
		t.Errorf("told %q, want %q", told, want)
	}
	if got := r.do(cmd(OpLMPop, "q").with(1)); got != `["q" ["4"]]` {
		t.Errorf("the list gives %s", got)
	}
}

// Time alone can take a stream away, by any entry. Who waits there is told by that entry: a snapshot behind it
// knows nothing that is yet to be done.
func TestAStreamThatExpiresEndsWaitsByTheSameEntry(t *testing.T) {
	for name, e := range map[string]raft.Entry{
		"a tick":             {Type: raft.EntryCommand, Data: AppendCommand(nil, Command{Op: OpTick})},
		"a change of nodes":  {Type: raft.EntryConfig},
		"a malformed entry":  {Type: raft.EntryCommand, Data: []byte{byte(OpSet), 0xff}},
		"a script's request": {Type: raft.EntryCommand, Data: AppendCommand(nil, cmd(OpEval, "al", "x"))},
		"a write elsewhere":  {Type: raft.EntryCommand, Data: AppendCommand(nil, cmd(OpSet, "k", "v"))},
		"a comparison":       {Type: raft.EntryCommand, Data: AppendCommand(nil, cmd(OpVerify))},
	} {
		t.Run(name, func(t *testing.T) {
			r := levelled(t)
			told := ""
			r.m.OnWaits(func(id, result []byte) { told += string(id) + " " + show(t, result) }, nil)
			r.do(cmd(OpXGroupCreate, "s", "g", "$").with(-1, FlagMake))
			r.do(cmd(OpExpire, "s").with(5, FlagIn))
			r.do(Command{Op: OpWait, Args: [][]byte{[]byte("c"), AppendCommand(nil, cmd(OpXReadGroup, "g", "a", "s", ">"))}})
			r.now += 10 * millisecond
			id := r.m.Applied()
			e.EntryID, e.Time = raft.EntryID{Term: id.Term, Index: id.Index + 1}, r.now
			result := r.m.Apply(e, nil)
			if h := r.m.Hash(); name == "a comparison" && !bytes.Contains(result, h[:]) {
				t.Errorf("the comparison answers %x, the state has %x", result, h)
			}
			if want := "c -NOGROUP"; !strings.HasPrefix(told, want) {
				t.Errorf("the node was told %q, want %q", told, want)
			}
			other := New(DefaultLimits())
			if err := other.Restore(meta(r.m), bytes.NewReader(encode(t, r.m))); err != nil {
				t.Fatal(err)
			}
			next := r.entry(AppendCommand(nil, cmd(OpSet, "k", "w")))
			r.m.Apply(next, nil)
			other.Apply(next, nil)
			if r.m.Hash() != other.Hash() {
				t.Error("who comes from a snapshot has another state")
			}
		})
	}
}

func TestIdleConsumersCostNothing(t *testing.T) {
	allocations := func(consumers int) float64 {
		r := levelled(t)
		r.do(cmd(OpXGroupCreate, "s", "g", "$").with(-1, FlagMake))
		for i := range consumers {
			r.do(cmd(OpWait, benchMember(i), string(AppendCommand(nil, cmd(OpXReadGroup, "g", benchMember(i), "s", ">")))))
		}
		n := testing.AllocsPerRun(9, func() { r.do(cmd(OpXAdd, "s", "*", "", "f", "v")) })
		if r.m.st.waits.len() != consumers-10 || r.m.st.waits.has(benchMember(9)) {
			t.Fatalf("%d of %d consumers still wait, want all but the first 10", r.m.st.waits.len(), consumers)
		}
		return n
	}
	if few, many := allocations(20), allocations(2000); many > 2*few {
		t.Errorf("XADD allocates %v times with 20 consumers and %v with 2000", few, many)
	}
}

func TestLinesAreServedInOrderOfArrival(t *testing.T) {
	r := levelled(t)
	served := ""
	r.m.OnWaits(func(id, _ []byte) { served += string(id) }, nil)
	pop, move := cmd(OpLMPop, "l").with(1), cmd(OpListMove, "l", "to")
	for i, c := range []Command{
		cmd(OpZPop, "l").with(1), pop, move, move, pop, move,
		cmd(OpXRead, "s", "9-0"), cmd(OpXRead, "s", "s", "9-0", "1-0"), cmd(OpXRead, "s", "1-0"),
	} {
		r.do(cmd(OpWait, fmt.Sprint(i), string(AppendCommand(nil, c))))
	}
	r.do(cmd(OpPush, "l", "a", "b", "c", "d"))
	if r.do(cmd(OpXAdd, "s", "5-0", "", "f", "v")); served != "12348" {
		t.Errorf("served %s, want 12348", served)
	}
}
