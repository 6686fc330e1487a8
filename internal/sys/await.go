package sys

import (
	"errors"
	"fmt"
	"time"
)

// ErrStalled means that a file system did not answer in time.
var ErrStalled = errors.New("the file system does not respond")

// Await returns the result of f, or ErrStalled after the timeout. A system call on a hung network share cannot be
// interrupted, so f then keeps running and must not share memory with the caller.
func Await[T any](timeout time.Duration, f func() (T, error)) (T, error) {
	type result struct {
		value T
		err   error
	}
	done := make(chan result, 1)
	// Ends with f; nobody waits for it past the timeout.
	go func() {
		value, err := f()
		done <- result{value, err}
	}()
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case r := <-done:
		return r.value, r.err
	case <-timer.C:
		var zero T
		return zero, fmt.Errorf("%w within %v", ErrStalled, timeout)
	}
}
