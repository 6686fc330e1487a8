package main

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestFindsTestsThatReachTheTierIndirectly(t *testing.T) {
	const source = `package p
var rounds = func() bool { return testenv.Full() }
func (d disk) mount() { testenv.FullOnly(nil) }
func helper() { disk{}.mount() }
func TestDirect() { testenv.Sample(nil, 2) }
func TestThroughVariable() { rounds() }
func TestThroughMethod() { helper() }
func TestSameInBoth() { testenv.Need(nil, "sh"); other.Full() }
`
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "p_test.go"), []byte(source), 0o600); err != nil {
		t.Fatal(err)
	}
	got, err := tier2Tests(dir)
	if want := []string{"TestDirect", "TestThroughMethod", "TestThroughVariable"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}
