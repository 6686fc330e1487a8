package store

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"runtime"
	"testing"

	"github.com/raftkv/raftkv/statemachine/internal/collection"
)

func spansInUse() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapInuse)
}

// defragment runs one round, and calls between before each of its steps.
func defragment(s *Store, budget int64, between func()) {
	s.StartDefrag(budget)
	for phase := DefragWalking; phase != DefragIdle; phase = s.StepDefrag() {
		between()
		if phase == DefragParked {
			runtime.GC()
			s.ResumeDefrag()
		}
	}
}

func TestDefragFreesTheGapsOfDeletedValues(t *testing.T) {
	const total = 32 << 20
	for _, size := range []int{500, 1000, 2300, 5000, 10_000} {
		s, random := sample(), rand.New(rand.NewPCG(1, 2))
		s.SumLongStrings()
		for i := range total / size {
			s.SetString(nil, fmt.Append(nil, i), make([]byte, size), 0, "set")
		}
		full := spansInUse()
		for i := range total / size {
			if random.IntN(4) > 0 {
				s.Delete(s.Get(fmt.Append(nil, i)))
			}
		}
		digest, sparse := s.Digest(), spansInUse()
		for range 3 {
			defragment(s, total/8, func() {})
		}
		// The values that are left need a quarter.
		if dense := spansInUse(); full-dense < total/2 || sparse-dense < total/8 {
			t.Errorf("values of %d bytes: %d MiB in use when full, %d after deleting, %d after defragmentation", size, full>>20, sparse>>20, dense>>20)
		}
		if s.Recompute() != digest || s.Digest() != digest {
			t.Errorf("values of %d bytes: the hash has changed", size)
		}
	}
}

// Keys are written, appended to, deleted, rolled back and flushed between the steps. Values that were handed out never change.
func TestDefragChangesNoValue(t *testing.T) {
	s, random := new(Store), rand.New(rand.NewPCG(3, 4))
	s.Init(silent{})
	s.SumLongStrings()
	s.Applied.Index = 1
	model := map[string][]byte{}
	var held [][2][]byte
	write := func() {
		key := fmt.Append(nil, random.IntN(4000))
		value := bytes.Repeat([]byte{byte(random.Uint32())}, random.IntN(20<<random.IntN(10)))
		switch it := s.FindForWrite(key); {
		case it != nil && random.IntN(2) == 0:
			held = append(held, [2][]byte{it.Value(), model[string(key)]})
			s.Delete(it)
			delete(model, string(key))
		case it != nil && random.IntN(2) == 0:
			s.Append(it, value[:len(value)/50])
			model[string(key)] = append(bytes.Clone(model[string(key)]), value[:len(value)/50]...)
		default:
			s.Put(it, key, collection.Content{Flat: bytes.Clone(value)}, 0, "set", OfStrings)
			model[string(key)] = value
		}
	}
	moved := 0
	for round := range 6 {
		for range 5000 {
			write()
		}
		defragment(s, 1<<20, func() {
			moved = max(moved, len(s.defrag.parked))
			for range 50 {
				write()
			}
			s.Begin()
			s.Flush()
			s.StepDefrag()
			s.Rollback()
			if round == 3 && s.defrag.phase == DefragParked {
				s.Flush()
				clear(model)
			}
		})
		for key, want := range model {
			if got := s.Get([]byte(key)).Value(); !bytes.Equal(got, want) {
				t.Fatalf("key %s has %.20q, want %.20q", key, got, want)
			}
		}
		if s.Stored() != len(model) || s.Recompute() != s.Digest() {
			t.Fatalf("%d keys, want %d, or the hash is wrong", s.Stored(), len(model))
		}
	}
	for _, h := range held {
		if !bytes.Equal(h[0], h[1]) {
			t.Fatalf("a value that was handed out is now %.20q, want %.20q", h[0], h[1])
		}
	}
	if moved == 0 {
		t.Error("no value was moved")
	}
}
