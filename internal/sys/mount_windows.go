package sys

import "path/filepath"

// MountPoint returns the root of the drive that holds path. Volumes mounted in folders do not count.
func MountPoint(path string) (string, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return "", err
	}
	return filepath.VolumeName(path) + `\`, nil
}
