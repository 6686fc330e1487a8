package cgroup

import (
	"math"
	"strconv"
	"strings"
)

// FreeMemory returns how many more bytes this process can use before it or a neighbour is killed: the least that the
// machine, the group or one above it has left. The page cache counts as free. math.MaxUint64 means unknown.
func (g Group) FreeMemory() uint64 {
	free := uint64(math.MaxUint64)
	if kib := sum(g.read("proc/meminfo"), "MemAvailable:", "SwapFree:"); kib > 0 {
		free = kib << 10
	}
	usage, cache := "/memory.usage_in_bytes", []string{"total_active_file", "total_inactive_file"}
	if g.v2 {
		usage, cache = "/memory.current", []string{"active_file", "inactive_file"}
	}
	for i, dir := range g.dirs {
		limit := Group{g.root, g.v2, g.dirs[i:]}.Memory()
		if limit == math.MaxUint64 {
			break
		}
		used, _ := strconv.ParseUint(g.read(dir+usage), 10, 64)
		used -= min(used, sum(g.read(dir+"/memory.stat"), cache...))
		free = min(free, limit-min(limit, used))
	}
	return free
}

// sum adds the numbers in the lines of text that begin with one of the names.
func sum(text string, names ...string) (total uint64) {
	for line := range strings.Lines(text) {
		for _, name := range names {
			if f := strings.Fields(line); len(f) >= 2 && f[0] == name {
				n, _ := strconv.ParseUint(f[1], 10, 64)
				total += n
			}
		}
	}
	return total
}
