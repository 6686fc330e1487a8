package bulk

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/raftkv/raftkv/client"
	"github.com/raftkv/raftkv/internal/rdb"
	"github.com/raftkv/raftkv/server/resp"
	"github.com/raftkv/raftkv/server/resp/resptest"
)

func testWriter(t *testing.T) (*Cluster, *Writer) {
	t.Helper()
	return testWriterIn(t.Context(), t)
}

func testWriterIn(ctx context.Context, t *testing.T) (*Cluster, *Writer) {
	t.Helper()
	addr, _ := resptest.Start(t, resptest.NewMemory(), resp.Config{})
	c := NewCluster(ctx, client.Config{Endpoints: []string{addr}, Timeout: time.Minute})
	t.Cleanup(func() { c.Close() })
	w, err := NewWriter(c)
	if err != nil {
		t.Fatal(err)
	}
	return c, w
}

// A staging key has a TTL, so every eviction policy may remove it.
func TestPutNoticesALostStagingKey(t *testing.T) {
	c, w := testWriter(t)
	put := func(first bool) error {
		w.Put(&rdb.Record{Key: []byte("k"), More: first, Continued: !first, Value: rdb.Value{Kind: rdb.List, Elements: [][]byte{[]byte("x")}}})
		return w.Flush()
	}
	for _, first := range []bool{true, false, true} {
		if err := put(first); err != nil {
			t.Fatal(err)
		}
	}
	if n, err := c.Do("DEL", "k:raftkv-staging:"+w.Session()); n.Text() != "1" {
		t.Fatalf("deleting the staging key: %s, %v", n.Text(), err)
	}
	if put(false) == nil {
		t.Error("half of a list was loaded without an error")
	}
	if n, err := c.Do("LLEN", "k"); n.Text() != "2" {
		t.Errorf("the list has %s elements, want the earlier 2; %v", n.Text(), err)
	}
}

func TestStagingKeyGoneAtTheRename(t *testing.T) {
	for _, evicted := range []bool{true, false} {
		c, w := testWriter(t)
		if _, err := c.Do("SET", "k", "old"); err != nil {
			t.Fatal(err)
		}
		r := &rdb.Record{Key: []byte("k"), Value: rdb.Value{Kind: rdb.List, Elements: [][]byte{make([]byte, 2*batchBytes)}}}
		if evicted {
			w.Trailer = func() []string { return []string{"DEL", "k:raftkv-staging:" + w.Session()} }
		} else {
			r.ExpireAt = 1
		}
		w.Put(r)
		err := w.Flush()
		if v, _ := c.Do("GET", "k"); (err != nil) != evicted || (v.Text() == "old") != evicted {
			t.Errorf("evicted %t: error %v, value %q", evicted, err, v.Text())
		}
	}
}

func listPart(key string, continued, more bool) *rdb.Record {
	return &rdb.Record{Key: []byte(key), Continued: continued, More: more, Value: rdb.Value{Kind: rdb.List, Elements: [][]byte{[]byte("x")}}}
}

func TestCloseDeletesAnUnfinishedValue(t *testing.T) {
	for _, interrupt := range []bool{true, false} {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		c, w := testWriterIn(ctx, t)
		observer := NewCluster(t.Context(), c.cfg)
		defer observer.Close()
		w.Put(listPart("k", false, true))
		if err := w.Flush(); err != nil {
			t.Fatal(err)
		}
		if n, err := observer.Do("DBSIZE"); n.Int != 1 {
			t.Fatalf("%d keys are staged, %v", n.Int, err)
		}
		if w.Put(listPart("k", true, true)); interrupt {
			cancel()
		}
		if err := w.Close(); err != nil {
			t.Error(err)
		}
		if n, err := observer.Do("DBSIZE"); n.Int != 0 || err != nil {
			t.Errorf("interrupt %t: %d keys remain, %v", interrupt, n.Int, err)
		}
	}
}

func TestMissingStagesNothingForAnExistingKey(t *testing.T) {
	c, w := testWriter(t)
	w.Missing = true
	c.Do("SET", "k", "mine")
	w.Put(listPart("k", false, true))
	w.Flush()
	if n, err := c.Do("DBSIZE"); n.Int != 1 {
		t.Errorf("%d keys, %v", n.Int, err)
	}
	w.Put(listPart("k", true, false))
	w.Put(listPart("new", false, true))
	w.Put(listPart("new", true, false))
	if err := w.Flush(); err != nil || w.Kept != 1 {
		t.Errorf("kept %d, %v", w.Kept, err)
	}
	if n, err := c.Do("LLEN", "new"); n.Int != 2 {
		t.Errorf("the missing list has %d elements, %v", n.Int, err)
	}
}

func TestMissingStopsAtMemoryPressure(t *testing.T) {
	large := strings.Repeat("x", 3<<20)
	for want, pressure := range map[string][][]string{
		"does not fit": {{"CONFIG", "SET", "maxmemory", "1"}},
		"begun to evict": {
			{"CONFIG", "SET", "maxmemory", "1mb", "maxmemory-policy", "allkeys-random"},
			{"SET", "a", large}, {"SET", "b", large}, {"CONFIG", "SET", "maxmemory", "1gb"},
		},
	} {
		c, w := testWriter(t)
		w.Missing = true
		w.Put(listPart("first", false, false))
		if err := w.Flush(); err != nil {
			t.Fatal(err)
		}
		for _, command := range pressure {
			if _, err := c.Do(command...); err != nil {
				t.Fatal(err)
			}
		}
		w.Put(listPart("second", false, false))
		if err := w.Flush(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want %q", err, want)
		}
		if n, err := c.Do("EXISTS", "second"); n.Text() != "0" {
			t.Errorf("the load went on: %s, %v", n.Text(), err)
		}
	}
}

func TestKeyThatVanishesAfterTheCheckIsNotReverted(t *testing.T) {
	c, w := testWriter(t)
	src := func(yield func(*rdb.Record) error) error {
		yield(listPart("evicted", false, false))
		return yield(listPart("lost", false, false))
	}
	c.Do("SET", "evicted", "new")
	plan, err := Check(c, src, Options{Missing: true})
	if err != nil {
		t.Fatal(err)
	}
	c.Do("DEL", "evicted")
	w.Missing = true
	plan.Writes(src)(w.Put)
	w.Flush()
	if keys, err := c.Do("KEYS", "*"); len(keys.Array) != 1 || keys.Array[0].Text() != "lost" {
		t.Errorf("keys %v, %v", keys.Array, err)
	}
}

func TestHoldsNoticesEveryDifference(t *testing.T) {
	const later = "4000000000000"
	one, two := []byte("\x3f\xf0\x00\x00\x00\x00\x00\x00"), []byte("\x40\x00\x00\x00\x00\x00\x00\x00")
	a, b := []byte("a"), []byte("b")
	for _, tc := range []struct {
		value   rdb.Value
		changes string
	}{
		{rdb.Value{Kind: rdb.List, Elements: [][]byte{a, b}}, "LSET k 1 x,RPUSH k x,RPOP k,SET k x,PEXPIREAT k " + later},
		{rdb.Value{Kind: rdb.Set, Elements: [][]byte{a, b}}, "SADD k x,SREM k b,DEL k"},
		{rdb.Value{Kind: rdb.ZSet, Elements: [][]byte{one, a, two, b}}, "ZADD k 3 b,ZADD k 3 x,ZREM k a"},
		{rdb.Value{Kind: rdb.Hash, Elements: [][]byte{a, nil, b, b}, FieldExpiry: []int64{0, 4000000000000}}, "HSET k a x,HSET k x x,HPERSIST k FIELDS 1 b,HPEXPIREAT k " + later + " FIELDS 1 a"},
	} {
		c, w := testWriter(t)
		src := func(yield func(*rdb.Record) error) error {
			return yield(&rdb.Record{Key: []byte("k"), Value: tc.value})
		}
		for change := range strings.SplitSeq("PING,"+tc.changes, ",") {
			src(w.Put)
			w.Flush()
			if _, err := c.Do(strings.Fields(change)...); err != nil {
				t.Fatal(err)
			}
			if same, err := Holds(c, src); same != (change == "PING") || err != nil {
				t.Errorf("%v after %s: same %t, %v", tc.value.Kind, change, same, err)
			}
		}
	}
}
