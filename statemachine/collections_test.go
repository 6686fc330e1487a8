package statemachine

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/statemachine/internal/collection"
)

// typeModel is one type of value as one would write it in ten minutes. The test below
// runs its commands against the machine, over snapshots, scripts and keys of other types.
type typeModel struct {
	kind collection.Kind
	// draw makes a command on the key; what names there are it chooses by name.
	draw func(g *generator, key string) Command
	// apply answers what the machine must answer. now is nil for a missing key, and so is then.
	apply func(now any, c Command) (then any, answer string)
}

// collections are all types. Each has its model in a file of its own.
func collections() []typeModel {
	return []typeModel{hashModel(), setModel(), zsetModel(), listModel()}
}

// element draws a short name, or now and then a long one: so that small collections become large.
func (g *generator) element() string {
	if g.draw("long", 5) == 0 {
		return strings.Repeat("long", 250) + fmt.Sprint(g.draw("of", 9))
	}
	return fmt.Sprintf("%c%d", 'a'+g.draw("element", 20), g.draw("and", 3))
}

func (g *generator) elements(most int) (list []string) {
	for range 1 + g.draw("elements", most) {
		list = append(list, g.element())
	}
	return list
}

// modelled is a key of the model.
type modelled struct {
	kind  collection.Kind
	value any
}

func TestCollections(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		g := newGenerator(t)
		all := append(collections(), streamModel())
		most := g.draw("type of most commands", len(all)) // else they would mostly meet another type
		a, b := newLevelled(), newLevelled()
		keys := map[string]modelled{}
		var frozen []byte // what was encoded of the view so far
		var at [16]byte
		for range rapid.SampledFrom([]int{120, 400, 30}).Draw(t, "commands") {
			x := all[most]
			if g.draw("another type", 8) == 0 {
				x = all[g.draw("type", len(all))]
			}
			key := fmt.Sprintf("k%d", g.draw("key", 3))
			var c Command
			want := ""
			switch g.draw("what", 30) {
			case 0:
				c, want = cmd(OpDel, key), "0"
				if _, ok := keys[key]; ok {
					want = "1"
				}
				delete(keys, key)
			case 1:
				c, want = cmd(OpSet, key, "text"), "OK"
				keys[key] = modelled{value: "text"}
			case 2:
				other := fmt.Sprintf("k%d", g.draw("other", 3))
				c, want = cmd(OpRename, key, other), "OK"
				if k, ok := keys[key]; !ok {
					want = "-ERR"
				} else if other != key {
					delete(keys, key)
					keys[other] = k
				}
			default:
				c = x.draw(g, key)
				k, there := keys[key]
				if there && k.kind != x.kind {
					want = "-WRONGTYPE"
					break
				}
				var then any
				if then, want = x.apply(k.value, c); then == nil {
					delete(keys, key)
				} else {
					keys[key] = modelled{x.kind, then}
				}
			}
			got := ""
			switch {
			case c.Op.ReadOnly():
				got = answer(t, a.Query(AppendCommand(nil, c), nil))
			case g.draw("by a script", 5) == 0:
				got = script(t, g, c, a, b)
			default:
				e := g.next(a, AppendCommand(nil, c))
				got = answer(t, a.Apply(e, nil))
				if other := answer(t, b.Apply(e, nil)); other != got {
					t.Fatalf("%v: two machines answer %s and %s", c.Op, got, other)
				}
			}
			if got != want {
				t.Fatalf("%v %q, num %d, flags %b: got %s, want %s", c.Op, c.Args, c.Num, c.Flags, got, want)
			}
			if a.Hash() != a.Recompute() {
				t.Fatalf("%v %q: the running hash differs from the state", c.Op, c.Args)
			}
			if a.st.view == nil {
				if g.draw("freeze", 8) == 0 {
					if err := a.Freeze(); err != nil {
						t.Fatal(err)
					}
					frozen, at = nil, a.Hash()
					b.st.check(t)
				}
				continue
			}
			head := a.st.view.head
			out, done, err := a.Step(frozen, g.draw("step", 700))
			if err != nil {
				t.Fatal(err)
			}
			if frozen = out; !done {
				continue
			}
			a.Thaw()
			m := raft.SnapshotMeta{Last: head.applied, Time: head.now, Level: head.level, Hash: at}
			if err := b.Restore(m, bytes.NewReader(frozen)); err != nil {
				t.Fatalf("restore what was frozen while writes went on: %v", err)
			}
			b.st.check(t)
			if err := b.Restore(meta(a), bytes.NewReader(encode(t, a))); err != nil {
				t.Fatal(err)
			}
		}
		a.st.check(t)
		if b.st.check(t); a.Hash() != b.Hash() {
			t.Fatal("two machines differ")
		}
		n := 0
		for _, key := range slices.Sorted(maps.Keys(keys)) {
			if it, live := a.st.Find([]byte(key)); !live || it.Kind() != keys[key].kind {
				t.Fatalf("key %q is missing, or no %v", key, keys[key].kind)
			}
			n++
		}
		if a.st.Count() != n {
			t.Fatalf("%d keys, want %d", a.st.Count(), n)
		}
	})
}

// script runs one command as a script does, and applies what it did to both machines.
func script(t *rapid.T, g *generator, c Command, a, b *Machine) (got string) {
	v := a.View(a.Now())
	entry, result := v.Run(AppendCommand(nil, evalOf("this")), func(*Command) []byte {
		got = answer(t, v.Do(&c, nil))
		return nil
	})
	if entry == nil {
		if answer(t, result) != `""` {
			t.Fatalf("%v %q: the script answered %s", c.Op, c.Args, answer(t, result))
		}
		return got
	}
	saw := v.m.st.Count()
	e := g.next(a, entry)
	e.Time = v.Time()
	if x, y := answer(t, a.Apply(e, nil)), answer(t, b.Apply(e, nil)); x != `""` || y != x {
		t.Fatalf("%v %q: the effects of a script answered %s and %s", c.Op, c.Args, x, y)
	}
	if saw != a.st.Count() {
		t.Fatalf("%v %q: the script saw %d keys, then there are %d", c.Op, c.Args, saw, a.st.Count())
	}
	return got
}

// answer shows a result with errors cut after their first word.
func answer(t *rapid.T, b []byte) string {
	res, err := DecodeResult(b)
	if err != nil {
		t.Fatalf("result %x: %v", b, err)
	}
	return showResult(prefixes(res))
}

// MEMORY USAGE counts the places of elements, too. The figures are those of the benchmarks of each kind, see memory.
func TestMemoryOfCollections(t *testing.T) {
	const n = 10_000
	for _, tc := range []struct {
		op    Op
		parts []string // of an element, with its name
		each  int64
	}{
		{OpSAdd, nil, 65}, {OpHSet, []string{"0123456789"}, 81}, {OpZAdd, []string{string(scored(1))}, 101}, {OpPush, nil, 17},
	} {
		c := cmd(tc.op, "k")
		for i := range n {
			name := benchMember(i)
			if tc.op == OpZAdd {
				c.Args = append(c.Args, []byte(tc.parts[0]), []byte(name))
				continue
			}
			c.Args = append(c.Args, []byte(name))
			for _, p := range tc.parts {
				c.Args = append(c.Args, []byte(p))
			}
		}
		r := levelled(t)
		r.do(c)
		got, err := strconv.ParseInt(r.query(cmd(OpMemory, "k")), 10, 64)
		if err != nil || got < n*tc.each*9/10 || got > n*tc.each*11/10 {
			t.Errorf("%v: %d bytes, error %v; want about %d", tc.op, got, err, n*tc.each)
		}
	}
}
