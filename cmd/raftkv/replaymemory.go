package main

import (
	"fmt"
	"math"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"sync"

	"github.com/raftkv/raftkv/internal/cgroup"
)

var memoryGroup = sync.OnceValue(func() cgroup.Group { return cgroup.Find(os.DirFS("/"), "memory") })

// freeMemory returns the bytes that this process can still use. Only tests replace it.
var freeMemory = func() int64 { return int64(min(memoryGroup().FreeMemory(), math.MaxInt64/2)) }

// replayMemory returns the live heap of this process, and how large that may become. It keeps garbage within the
// free memory too. A replay often shares a container with a node, and the kernel would kill either or both.
func replayMemory() (live, most int64) {
	s := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(s)
	usable := freeMemory() + int64(s[1].Value.Uint64()-s[2].Value.Uint64())
	heap := max(usable-max(usable/8, 32<<20), 0) // the rest is for the node and for mapped files
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(heap)
	}
	return int64(s[0].Value.Uint64()), heap - heap/8
}

// replayTooLarge returns the error for a replay that needs more than the most bytes that it may have.
// base is the backup from which it starts.
func replayTooLarge(need string, most int64, base string) error {
	return fmt.Errorf("replaying the log archive needs %s of memory, and %s is available here. Run this command where more is free, "+
		"such as another machine or a pod without a node. Or name the backup %s, without --to-time and --to-index: "+
		"it needs little memory, but lacks the writes after it", need, bytesText(most), base)
}
