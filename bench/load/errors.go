package load

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
)

// errorKinds counts the failures of a run: error replies by their first word, and all others as "connection".
type errorKinds struct {
	mu     sync.Mutex
	counts map[string]int
}

func (k *errorKinds) add(err error) {
	kind := "connection"
	if reply, ok := errors.AsType[respError](err); ok {
		kind, _, _ = strings.Cut(string(reply), " ")
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.counts == nil {
		k.counts = map[string]int{}
	}
	k.counts[kind]++
}

// String returns the counts as "BUSY 3, OOM 1", or "" if nothing failed.
func (k *errorKinds) String() string {
	k.mu.Lock()
	defer k.mu.Unlock()
	var parts []string
	for _, kind := range slices.Sorted(maps.Keys(k.counts)) {
		parts = append(parts, fmt.Sprintf("%s %d", kind, k.counts[kind]))
	}
	return strings.Join(parts, ", ")
}
