package daemon

import (
	"log/slog"
	"os"
	"runtime/debug"
)

// warnOfHeapLimit logs if GOGC or GOMEMLIMIT lets the heap outgrow the memory that the process may use.
// With either variable the node sets no limit of its own: see ownsCollector.
func warnOfHeapLimit(log *slog.Logger, memory uint64) {
	if ownsCollector() || debug.SetMemoryLimit(-1) <= heapLimit(memory) {
		return
	}
	log.Warn("GOGC or GOMEMLIMIT is set, so the heap can outgrow the memory budget and the node can be killed; "+
		"unset both, or set GOMEMLIMIT to at most heap_limit",
		"GOGC", os.Getenv("GOGC"), "GOMEMLIMIT", os.Getenv("GOMEMLIMIT"), "heap_limit", heapLimit(memory))
}
