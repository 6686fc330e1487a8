package testenv

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// Daemon puts the raftkv binary of the module at root into dir and returns its path. It copies
// the file that TEST_DAEMON names, which .ci/run builds once for all tests; otherwise it builds one.
func Daemon(ctx context.Context, root, dir string) (string, error) {
	bin := filepath.Join(dir, "raftkv")
	if built := os.Getenv("TEST_DAEMON"); built != "" {
		// Not in this process: a child that is forked meanwhile would keep the copy open for writing, and it could not run.
		if out, err := exec.CommandContext(ctx, "cp", built, bin).CombinedOutput(); err != nil {
			return "", fmt.Errorf("copy raftkv: %w\n%s", err, out)
		}
		return bin, nil
	}
	build := exec.CommandContext(ctx, "go", "build", "-o", bin, "./cmd/raftkv")
	build.Dir = root
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build raftkv: %w\n%s", err, out)
	}
	return bin, nil
}
