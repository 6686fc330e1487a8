package daemon

import (
	"errors"
	"fmt"
	"strings"

	"github.com/raftkv/raftkv/config"
)

// FileChecked records the result of loading the changed configuration file. The status shows an error until the next call.
func (c *Control) FileChecked(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.fileErr = err
}

// Reloaded records the result of a reload. The status shows an error until the next call.
func (c *Control) Reloaded(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reloadErr = err
}

// warnings returns what the node has rejected of its configuration.
func (c *Control) warnings() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.fileErr != nil:
		return []string{"the configuration file is invalid, and this version would not start with it: " + firstFault(c.fileErr)}
	case c.reloadErr != nil:
		return []string{"the last reload changed nothing: " + firstFault(c.reloadErr)}
	}
	return nil
}

// firstFault shortens an error to one line. It leaves out the value, because the status has more readers than the file.
func firstFault(err error) string {
	faults, ok := errors.AsType[config.Faults](err)
	if !ok {
		return strings.Join(strings.Fields(err.Error()), " ")
	}
	first := faults[0]
	first.Value, first.Want = "", ""
	if len(faults) > 1 {
		return fmt.Sprintf("%v (and %d more in the log)", first, len(faults)-1)
	}
	return first.Error()
}
