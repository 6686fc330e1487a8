package cgroup

import (
	"math"
	"testing"
	"testing/fstest"
)

func TestFreeMemory(t *testing.T) {
	v2 := func(files ...string) []string {
		return append(files, "proc/self/cgroup", "0::/pod/node\n", "proc/self/mountinfo", "1 0 0:1 / /cg rw - cgroup2 none rw\n")
	}
	for name, tc := range map[string]struct {
		files []string // name, content
		want  uint64
	}{
		"unknown": {nil, math.MaxUint64},
		"machine": {v2("proc/meminfo", "MemFree: 1 kB\nMemAvailable:  5 kB\nSwapFree: 2 kB\n"), 7 << 10},
		"the page cache is free": {v2("cg/pod/node/memory.max", "1000", "cg/pod/node/memory.current", "900",
			"cg/pod/node/memory.stat", "anon 300\nactive_file 400\ninactive_file 200\n"), 700},
		"a neighbour in the group above": {v2("cg/pod/node/memory.max", "1000", "cg/pod/node/memory.current", "100",
			"cg/pod/memory.max", "2000", "cg/pod/memory.current", "1800"), 200},
		"above memory.high": {v2("cg/pod/node/memory.high", "1000", "cg/pod/node/memory.current", "1100"), 0},
		"version 1": {[]string{"proc/self/cgroup", "4:memory:/\n", "proc/self/mountinfo", "1 0 0:1 / /cg rw - cgroup none rw,memory\n",
			"cg/memory.usage_in_bytes", "900", "cg/memory.stat", "hierarchical_memory_limit 1000\ntotal_inactive_file 500\n"}, 600},
	} {
		root := fstest.MapFS{}
		for i := 0; i < len(tc.files); i += 2 {
			root[tc.files[i]] = &fstest.MapFile{Data: []byte(tc.files[i+1])}
		}
		if got := Find(root, "memory").FreeMemory(); got != tc.want {
			t.Errorf("%s: %d, want %d", name, got, tc.want)
		}
	}
}
