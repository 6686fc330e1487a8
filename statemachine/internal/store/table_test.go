package store

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/raftkv/raftkv/internal/testenv"
)

// A table and Go's map stay the same while keys come and go, through all sizes of a
// part and several divisions.
func TestTableIsAMap(t *testing.T) {
	seed := testenv.Rand(t).Uint64()
	random := rand.New(rand.NewPCG(seed, 0))
	tab, want := newTable(0), map[string]*Item{}
	for step := range 40_000 {
		key := binary.BigEndian.AppendUint16(nil, uint16(random.IntN(12_000)))
		remove := step%10 < 3
		if step > 25_000 {
			remove = step%10 < 8 // until little is left
		}
		it := tab.get(key)
		if it != want[string(key)] {
			t.Fatalf("seed %d, step %d: key %x is %v, want %v", seed, step, key, it, want[string(key)])
		}
		switch {
		case remove && it != nil:
			tab.remove(it)
			delete(want, string(key))
		case !remove && it == nil:
			it = NewItem(key)
			tab.add(it)
			want[string(key)] = it
		}
		if step%1000 == 0 {
			checkTable(t, &tab)
		}
	}
	checkTable(t, &tab)
	if len(tab.parts) < 8 || tab.count != len(want) {
		t.Errorf("seed %d: %d parts, %d items, want %d", seed, len(tab.parts), tab.count, len(want))
	}
	for key, it := range want {
		if tab.get([]byte(key)) != it {
			t.Errorf("seed %d: key %x is lost", seed, key)
		}
	}
}

// A table with room for its items takes them without growing, and wastes little, at any size.
func TestTableHasTheRoomThatIsAskedFor(t *testing.T) {
	for _, n := range []int{0, 1, 5, 6, 100, 700, 831, 832, 3000, 10_000, 60_000} {
		tab := newTable(n)
		parts := len(tab.parts)
		for i := range n {
			tab.add(NewItem(fmt.Append(nil, i)))
		}
		checkTable(t, &tab)
		places := 0
		for _, p := range tab.parts {
			places += len(p.tags)
		}
		if len(tab.parts) > parts || places > max(7, 5*n/2) {
			t.Errorf("%d items: %d parts, made for it %d; %d places", n, len(tab.parts), parts, places)
		}
	}
}

func checkTable(t *testing.T, tab *table) {
	t.Helper()
	if err := tab.check(); err != nil {
		t.Fatal(err)
	}
}
