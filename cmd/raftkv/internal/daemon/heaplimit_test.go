package daemon

import (
	"log/slog"
	"math"
	"runtime/debug"
	"strings"
	"testing"
)

func TestWarnsWhenTheEnvironmentRemovesTheHeapLimit(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	for _, tc := range []struct {
		gogc, gomemlimit string
		limit            int64 // what the runtime makes of GOMEMLIMIT
		warns            bool
	}{
		{"", "", math.MaxInt64, false},
		{"200", "", math.MaxInt64, true},
		{"", "off", math.MaxInt64, true},
		{"", "8GiB", 8 << 30, true},
		{"200", "7GiB", 7 << 30, false},
	} {
		t.Setenv("GOGC", tc.gogc)
		t.Setenv("GOMEMLIMIT", tc.gomemlimit)
		debug.SetMemoryLimit(tc.limit)
		var out strings.Builder
		warnOfHeapLimit(slog.New(slog.NewTextHandler(&out, nil)), 8<<30)
		if warned := strings.Contains(out.String(), "level=WARN"); warned != tc.warns {
			t.Errorf("GOGC=%s GOMEMLIMIT=%s: logged %q", tc.gogc, tc.gomemlimit, out.String())
		}
	}
}
