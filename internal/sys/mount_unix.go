//go:build unix

package sys

import (
	"os"
	"path/filepath"
	"syscall"
)

// MountPoint returns the top directory of the file system that holds path, or that would hold it if it were
// created. A bind mount within one file system does not count.
func MountPoint(path string) (string, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return "", err
	}
	for {
		resolved, err := filepath.EvalSymlinks(path)
		if err == nil {
			path = resolved
			break
		}
		if path == filepath.Dir(path) {
			return "", err
		}
		path = filepath.Dir(path)
	}
	info, err := os.Stat(path)
	if err != nil {
		return "", err
	}
	for ; path != filepath.Dir(path); path = filepath.Dir(path) {
		parent, err := os.Stat(filepath.Dir(path))
		if err != nil {
			return "", err
		}
		if parent.Sys().(*syscall.Stat_t).Dev != info.Sys().(*syscall.Stat_t).Dev {
			break
		}
	}
	return path, nil
}
