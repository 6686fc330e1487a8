package testenv

import (
	"cmp"
	"hash/fnv"
	"math/rand/v2"
	"os"
	"strconv"
	"sync"
	"testing"
)

// Rand returns a generator seeded by the test's name and TEST_SEED, which is constant in
// .ci/run. Without that variable it picks a new seed. It logs the seed and is safe for concurrent use.
func Rand(t testing.TB) *rand.Rand {
	t.Helper()
	seed := cmp.Or(os.Getenv("TEST_SEED"), strconv.FormatUint(rand.Uint64(), 10))
	t.Logf("replay with TEST_SEED=%s", seed)
	return rand.New(&lockedSource{source: rand.NewPCG(hash(seed), hash(t.Name()))})
}

func hash(s string) uint64 {
	h := fnv.New64a()
	h.Write([]byte(s))
	return h.Sum64()
}

type lockedSource struct {
	mu     sync.Mutex
	source rand.Source
}

func (s *lockedSource) Uint64() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.source.Uint64()
}
