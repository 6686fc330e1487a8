package selftest

import (
	"flag"
	"testing"
)

// The example starts real nodes, and has no testing.T with which it could skip itself.
func TestMain(m *testing.M) {
	if flag.Parse(); testing.Short() {
		_ = flag.Set("test.skip", "^Example$") // package testing defines it
	}
	m.Run()
}
