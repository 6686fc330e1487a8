package statemachine

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/raftkv/raftkv/raft"
)

// reload replaces the rig's machine by one restored from its snapshot.
func (r *rig) reload() {
	r.t.Helper()
	m := New(DefaultLimits())
	if err := m.Restore(meta(r.m), bytes.NewReader(encode(r.t, r.m))); err != nil {
		r.t.Fatal(err)
	}
	r.m = m
}

// Fields expire on time whether or not their hash was swept, across renames and snapshots.
func TestFieldTTLsAgainstModel(t *testing.T) {
	const keys, db = 1000, 3
	r, rnd := levelled(t), rand.New(rand.NewPCG(1, 2))
	model := map[string]map[string]int64{} // deadlines by key and field
	live := func(key string) map[string]int64 {
		if model[key] == nil {
			model[key] = map[string]int64{}
		}
		maps.DeleteFunc(model[key], func(_ string, at int64) bool { return at != 0 && at <= int64(r.now/millisecond) })
		return model[key]
	}
	unswept := 0
	for step := range 60_000 {
		if step%3000 == 0 {
			r.now += 100 * millisecond
			r.m.st.check(t)
			r.reload()
		}
		key, name, at := fmt.Sprint("k", rnd.IntN(keys)), fmt.Sprint("f", rnd.IntN(3)), int64(r.now/millisecond)+rnd.Int64N(150)
		h := live(key)
		old, there := h[name]
		var c Command
		switch n := rnd.IntN(24); {
		case n == 20:
			c, h[name] = cmd(OpHSetEx, key, name, "1").with(at, FlagAt), at
		case n == 21:
			c, h[name] = cmd(OpHSetEx, key, name, "1").with(0, FlagKeepTTL), old
		case n == 22:
			if c = cmd(OpHGetEx, key, name).with(at, FlagAt); there {
				h[name] = at
			}
		case n == 23:
			c = cmd(OpHGetDel, key, name)
			delete(h, name)
		case n < 5:
			c, h[name] = cmd(OpHSet, key, name, "1"), 0
		case n < 8:
			c, h[name] = cmd(OpHIncrBy, key, name), old
		case n < 17:
			if c = cmd(OpHExpire, key, name).with(at, FlagAt); there {
				h[name] = at
			}
		case n < 18:
			if c = cmd(OpHPersist, key, name); there {
				h[name] = 0
			}
		case n < 19:
			c = cmd(OpHDel, key, name)
			delete(h, name)
		default:
			if c = cmd(OpRename, key, "k0"); len(h) > 0 {
				delete(model, key)
				model["k0"] = h
			}
		}
		r.m.Apply(r.entry(AppendCommand(nil, c.In(db))), nil)
		if r.m.st.NextDeadline() <= r.m.st.NowMillis() {
			r.m.st.database(db).Keys().Scan(func(it *item) bool {
				if r.m.st.FieldsDue(it) {
					key, unswept = it.Key(), unswept+1
				}
				return !r.m.st.FieldsDue(it)
			})
		}
		want, there := live(key)[name]
		if !there {
			want = fieldMissing
		} else if want == 0 {
			want = fieldHasNoTTL
		}
		got := r.query(cmd(OpHTTL, key, name).with(0, FlagAt).In(db)) + r.query(cmd(OpHLen, key).In(db)) + r.query(cmd(OpExists, key).In(db))
		if n := int64(len(live(key))); got != show(t, appendInt(appendArray(nil, 1), want))+show(t, appendInt(nil, n))+show(t, appendBool(nil, n > 0)) {
			t.Fatalf("step %d: %s %s is %s, want %v", step, key, name, got, live(key))
		}
	}
	if unswept == 0 {
		t.Error("no read met a hash that was not swept")
	}
}

// A script runs later than the state's time. Its effects must meet the fields that it saw.
func TestScriptSeesNoExpiredField(t *testing.T) {
	r := levelled(t)
	r.do(cmd(OpHSet, "h", "a", "5", "b", "5"))
	r.do(cmd(OpHExpire, "h", "a").with(10, FlagIn))
	if at, ok := r.m.Deadline(); !ok || at != r.now+10*millisecond {
		t.Fatalf("next deadline %d, %v; now %d", at, ok, r.now)
	}
	r.now += raft.Time(10 * millisecond)
	v := r.m.View(r.now)
	entry, _ := v.Run(AppendCommand(nil, cmd(OpEval, "user", "script")), func(*Command) []byte {
		for _, c := range []Command{cmd(OpHLen, "h"), cmd(OpHIncrBy, "h", "a").with(1)} {
			if got := v.Do(&c, nil); !bytes.Equal(got, appendInt(nil, 1)) {
				t.Errorf("%v: %s, want 1", c.Op, show(t, got))
			}
		}
		return nil
	})
	r.m.st.check(t)
	r.raw(entry)
	if got := r.query(cmd(OpHGet, "h", "a")); got != show(t, appendBytes(nil, "1")) {
		t.Errorf("after the script a is %s, want 1", got)
	}
	if at, ok := r.m.Deadline(); ok {
		t.Errorf("a timer is left at %d", at)
	}
}
