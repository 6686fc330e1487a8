package statemachine

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
)

func swapOf(a, b DB) Command { return Command{Op: OpSwapDB, Num: int64(a), Seq: uint64(b)} }

func (r *rig) answers(want string, c Command) {
	r.t.Helper()
	if got := r.any(c); got != want && !(want[0] == '-' && strings.HasPrefix(got, want)) {
		r.t.Errorf("%v %q in database %d: %s, want %s", c.Op, c.Args, c.DB, got, want)
	}
	r.m.st.check(r.t)
}

// dbModel holds the strings of a few databases.
type dbModel [4]map[string]string

// step applies a random write to the model and returns it.
func (m *dbModel) step(rng *rand.Rand) Command {
	db, other := DB(rng.IntN(len(m))), DB(rng.IntN(len(m)))
	key, text := strconv.Itoa(rng.IntN(6)), strconv.Itoa(rng.IntN(1000))
	c := cmd(OpAppend, key, text)
	switch n := rng.IntN(40); {
	case n == 0:
		c = cmd(OpFlush).with(FlushAll)
		*m = dbModel{{}, {}, {}, {}}
	case n < 3:
		c = cmd(OpFlush)
		clear(m[db])
	case n < 7:
		third := DB(rng.IntN(len(m)))
		c = swapOf(other, third)
		m[other], m[third] = m[third], m[other]
	case n < 12:
		c = cmd(OpMove, key).with(int64(other))
		if m[db][key] != "" && m[other][key] == "" {
			m[other][key] = m[db][key]
			delete(m[db], key)
		}
	case n < 17:
		c = cmd(OpCopy, key, "0").with(int64(other), FlagToDB, FlagReplace)
		if m[db][key] != "" {
			m[other]["0"] = m[db][key]
		}
	case n < 20:
		c = cmd(OpDel, key)
		delete(m[db], key)
	default:
		m[db][key] += text
	}
	return c.In(db)
}

func (m *dbModel) compare(t *testing.T, query func(Command) string) {
	t.Helper()
	for db, want := range m {
		got := map[string]string{}
		for i := range 6 {
			if v := query(cmd(OpGet, strconv.Itoa(i)).In(DB(db))); v != "nil" {
				got[strconv.Itoa(i)] = strings.Trim(v, `"`)
			}
		}
		if size := query(cmd(OpDBSize).In(DB(db))); !maps.Equal(got, want) || size != strconv.Itoa(len(want)) {
			t.Fatalf("database %d has %s keys %v, want %v", db, size, got, want)
		}
	}
}

// Commands, transactions and scripts run while a snapshot is encoded a few bytes at a time.
func TestDatabasesAgainstModel(t *testing.T) {
	for seed := range uint64(20) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			rng, r, model := rand.New(rand.NewPCG(seed, 0)), levelled(t), &dbModel{{}, {}, {}, {}}
			write := func() {
				switch rng.IntN(3) {
				case 0:
					r.do(model.step(rng))
				case 1:
					r.do(block(OpBlock, nil, model.step(rng), model.step(rng)))
				default:
					v := r.m.View(r.now)
					do := func(c Command) string { return show(t, v.Do(&c, nil)) }
					entry, _ := v.Run(AppendCommand(nil, cmd(OpEval, "", "")), func(*Command) []byte {
						do(model.step(rng))
						do(model.step(rng))
						model.compare(t, do)
						return nil
					})
					if entry != nil {
						r.raw(entry)
					}
				}
				model.compare(t, r.query)
				r.m.st.check(t)
			}
			for range 8 {
				want, at := encode(t, r.m), meta(r.m)
				err := r.m.Freeze()
				var got []byte
				for done := false; !done && err == nil; {
					write()
					got, done, err = r.m.Step(got, 8)
				}
				if r.m.Thaw(); err != nil || !bytes.Equal(got, want) {
					t.Fatalf("writes changed the frozen snapshot (%v)", err)
				}
				restored := New(DefaultLimits())
				if err := restored.Restore(at, bytes.NewReader(got)); err != nil || !bytes.Equal(encode(t, restored), want) {
					t.Fatalf("the snapshot does not survive a restore (%v)", err)
				}
			}
		})
	}
}

func TestSwapChangesVersionsAndTokens(t *testing.T) {
	r := levelled(t)
	watching := func(db DB, key string) Command {
		token, _ := strconv.ParseInt(strings.Trim(r.query(cmd(OpWatch, key).In(db)), "[]"), 10, 64)
		return Command{Op: OpBlock, Num: 1, Args: [][]byte{[]byte(key), AppendTokenIn(nil, token, db)}}
	}
	r.do(block(OpBlock, nil, cmd(OpSet, "k", "a"), cmd(OpMSet, "k", "b", "only", "b").In(1), cmd(OpSet, "k", "c").In(2)))
	present, missing, bystander, unborn := watching(1, "k"), watching(0, "only"), watching(2, "k"), watching(2, "new")
	r.answers("[]", present)
	r.do(swapOf(0, 1))
	r.answers("nil", present)
	r.answers(`["b" 4]`, cmd(OpGetV, "k"))
	r.answers("nil", Command{Op: OpSetV, Seq: 2, Args: cmd(0, "k", "x").Args})
	r.answers("0", Command{Op: OpDelV, Seq: 2, Args: cmd(0, "k").Args})
	r.answers("1", Command{Op: OpDelV, Seq: 4, Args: cmd(0, "k").Args})
	r.do(swapOf(0, 1))
	r.answers("nil", missing) // it was there in between
	r.do(cmd(OpSet, "new", "x").In(3))
	r.answers("[]", bystander)
	r.answers("[]", unborn)
}

func TestBlockedCommandsStayInTheirDatabase(t *testing.T) {
	r := levelled(t)
	served := ""
	r.m.OnWaits(func(id, result []byte) { served += string(id) + show(t, result) }, nil)
	for db := range DB(3) {
		r.do(cmd(OpWait, fmt.Sprint(db), string(AppendCommand(nil, cmd(OpLMPop, "q").with(1).In(db)))))
	}
	if err := r.m.Restore(meta(r.m), bytes.NewReader(encode(t, r.m))); err != nil {
		t.Fatal(err)
	}
	r.do(cmd(OpPush, "q", "c", "b", "a").In(2))
	r.do(swapOf(2, 0))
	r.do(cmd(OpMove, "q").with(1))
	if want := `2["q" ["a"]]0["q" ["b"]]1["q" ["c"]]`; served != want {
		t.Errorf("served %s, want %s", served, want)
	}
}

func TestKeysExpireByDeadlineThenDatabase(t *testing.T) {
	r := levelled(t)
	r.do(cmd(OpSet, "a", "").with(20, FlagIn).In(2))
	r.do(cmd(OpSet, "b", "").with(20, FlagIn))
	r.do(cmd(OpSet, "c", "").with(10, FlagIn).In(2))
	r.do(cmd(OpSet, "d", "").In(2))
	r.answers("[[0 1 1 20] [2 3 2 15]]", cmd(OpDatabases))
	if at, _ := r.m.Deadline(); at != r.now+10*millisecond {
		t.Errorf("next deadline %d at %d", at, r.now)
	}
	order := ""
	r.m.Observe(func(c Change) { order += fmt.Sprintf("%d%s ", c.DB, c.Key) })
	r.now += 20 * millisecond
	if r.answers("OK", cmd(OpTick)); order != "2c 0b 2a " {
		t.Errorf("expired %s", order)
	}
}

func TestDatabasesNeedTheirLevel(t *testing.T) {
	set := cmd(OpSet, "k", "v").In(1)
	for _, c := range []Command{
		set, once(1, 1, set), block(OpBlock, nil, cmd(OpGet, "k").In(1)), cmd(OpEval, "", "").In(1), swapOf(0, 1),
		cmd(OpCopy, "a", "b").with(1, FlagToDB), cmd(OpWait, "id", string(AppendCommand(nil, cmd(OpLMPop, "q").In(1)))),
		cmd(OpBlock, "k", string(AppendTokenIn(nil, 1, 1))).with(1), cmd(OpEvalBlock, "k", string(AppendTokenIn(nil, 1, 1))).with(1),
	} {
		if b := AppendCommand(nil, c); Needs(b) != DatabaseLevel || len(b) != EncodedSize(c) {
			t.Errorf("%v %q needs level %d and has %d bytes", c.Op, c.Args, Needs(b), len(b))
		}
	}
	rigAt(t, 4).answers("-ERR 'set' needs level 5", set)
	if !IsScript(AppendCommand(nil, once(1, 1, cmd(OpEval, "", "").In(1)))) || !Frees(AppendCommand(nil, cmd(OpDel, "k").In(1))) {
		t.Error("the database hides the operation")
	}
}

func TestHashAndSessionsTellDatabasesApart(t *testing.T) {
	r := levelled(t)
	r.answers("2", cmd(OpSessionOpen))
	r.answers("OK", once(2, 1, cmd(OpSet, "k", "v").In(1)))
	r.answers("-SEQREUSED", once(2, 1, cmd(OpSet, "k", "v").In(2)))
	before := r.m.Hash()
	if r.query(cmd(OpGet, "k").In(9)); r.m.Hash() != before {
		t.Error("a read changed the hash")
	}
}
