package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/config"
)

func TestUnchosenModeIsExplainedOnce(t *testing.T) {
	for yaml, want := range map[string]int{"": 1, "redis: {standalone: true}": 0, "redis: {standalone: false}": 0, "redis: {follower: moved}": 0} {
		file := filepath.Join(t.TempDir(), "node.yaml")
		if err := os.WriteFile(file, append(devYAML(0, config.Example().Cluster.Voters, false), yaml...), 0o600); err != nil {
			t.Fatal(err)
		}
		code, _, errOut := raftkv("config", "check", file)
		if got := strings.Count(errOut, "note: redis.standalone is not set"); code != exitOK || got != want {
			t.Errorf("%q: status %d and %d notes, want %d:\n%s", yaml, code, got, want, errOut)
		}
		if _, out, _ := raftkv("config", "check", file, "-o", "json"); strings.Count(out, "redis.standalone is not set") != want {
			t.Errorf("%q: want %d notes in\n%s", yaml, want, out)
		}
		log, err := process(t, "chatty", "serve", "--config", file).CombinedOutput()
		if got := strings.Count(string(log), "redis.standalone is not set"); err != nil || got != want {
			t.Errorf("%q: %v; %d notes in the log, want %d", yaml, err, got, want)
		}
	}
}

func TestDevStandalone(t *testing.T) {
	initialize := func(dir string, args ...string) (commands string, standalone int) {
		t.Helper()
		code, out, errOut := raftkv(append([]string{"dev", "--dir", dir, "--init-only"}, args...)...)
		if code != exitOK {
			t.Fatalf("%d: %s", code, errOut)
		}
		for i := range 3 {
			l, err := loadConfig(filepath.Join(dir, fmt.Sprintf("node%d.yaml", i+1)), nil)
			if err != nil {
				t.Fatal(err)
			}
			if l.Redis.Standalone {
				standalone++
			}
		}
		return out, standalone
	}
	dir := t.TempDir()
	if _, n := initialize(dir, "--standalone"); n != 3 {
		t.Errorf("%d of 3 new files are standalone", n)
	}
	if err := os.Remove(filepath.Join(dir, "node2.yaml")); err != nil {
		t.Fatal(err)
	}
	if out, n := initialize(dir); n != 3 || strings.Contains(out, "--set") {
		t.Errorf("without the flag, %d of 3 files are standalone:\n%s", n, out)
	}

	// The files of an existing cluster belong to the user: the flag overrides them for one run.
	dir = t.TempDir()
	if _, n := initialize(dir); n != 0 {
		t.Errorf("%d files are standalone by default", n)
	}
	if out, n := initialize(dir, "--standalone"); n != 0 || strings.Count(out, ".yaml --set redis.standalone=true\n") != 3 {
		t.Errorf("%d files were changed; the commands are:\n%s", n, out)
	}
}
