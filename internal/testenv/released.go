package testenv

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
)

// ReleasedCommit is the latest release, and ReleasedLevel the highest level that it knows.
// Upgrade tests start from it, and .ci/apidiff compares the API with it.
const (
	ReleasedCommit = "d69405c"
	ReleasedLevel  = 6
)

// Level4Commit is the last release without tags on forwarded writes and without cluster time.
const Level4Commit = "dac477c"

var buildingReleased sync.Mutex

// Released returns the path of the raftkv binary of ReleasedCommit.
func Released(t testing.TB) string {
	t.Helper()
	return Release(t, ReleasedCommit)
}

// Release returns the path of the raftkv binary of a commit. It builds the binary
// from the git history once and keeps it in the user's cache directory.
func Release(t testing.TB, commit string) string {
	t.Helper()
	buildingReleased.Lock()
	defer buildingReleased.Unlock()
	cache, err := os.UserCacheDir()
	if err != nil {
		Unavailable(t, err.Error())
	}
	bin := filepath.Join(cache, "raftkv-compat", "raftkv-"+commit)
	if _, err := os.Stat(bin); err == nil {
		return bin
	}
	Need(t, "git", "tar")
	top, err := exec.Command("git", "rev-parse", "--show-toplevel").Output()
	if err != nil || exec.Command("git", "cat-file", "-e", commit).Run() != nil {
		Unavailable(t, "needs a clone with commit "+commit+": git fetch --unshallow")
	}
	if err := os.MkdirAll(filepath.Dir(bin), 0o755); err != nil {
		t.Fatal(err)
	}
	src, err := os.MkdirTemp(filepath.Dir(bin), "src") // on the same file system, for the rename
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(src)
	archive := filepath.Join(src, "src.tar")
	for _, args := range [][]string{
		{"git", "-C", string(bytes.TrimSpace(top)), "archive", "-o", archive, commit},
		{"tar", "-xf", archive, "-C", src},
		{"go", "build", "-C", src, "-buildvcs=false", "-o", "raftkv", "./cmd/raftkv"},
	} {
		if out, err := exec.Command(args[0], args[1:]...).CombinedOutput(); err != nil {
			t.Fatalf("%v: %v\n%s", args, err, out)
		}
	}
	if err := os.Rename(filepath.Join(src, "raftkv"), bin); err != nil {
		t.Fatal(err)
	}
	return bin
}
