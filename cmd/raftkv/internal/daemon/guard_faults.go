//go:build faults

package daemon

import "time"

// Tests of what follows the wait for a disk should not take a minute.
func init() { guardTimeout = 3 * time.Second }
