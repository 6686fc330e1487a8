package bulk

import (
	"context"
	"slices"
	"time"
)

// hedgeDelay is how long a server may take to answer before the next one is asked too.
const hedgeDelay = 300 * time.Millisecond

// Hedge calls try for servers 0 to n-1 and returns the first success, so that a server that hangs delays it only briefly.
// It starts the next call when one fails or is slow. The contexts of all calls but the successful one are cancelled.
// If all fail, it returns an error reply if there was one, and otherwise the error of server 0.
func Hedge[T any](ctx context.Context, n int, try func(ctx context.Context, i int) (T, error)) (value T, err error) {
	type result struct {
		index int
		value T
		err   error
	}
	results, errs, winner := make(chan result, n), make([]error, n), -1
	var cancels []context.CancelFunc
	defer func() {
		for i, cancel := range cancels {
			if i != winner {
				cancel()
			}
		}
	}()
	for failed := 0; failed < n; {
		var slow <-chan time.Time
		if i := len(cancels); i < n {
			ctx, cancel := context.WithCancel(ctx)
			cancels, slow = append(cancels, cancel), time.After(hedgeDelay)
			go func() { // ends with its context; nobody waits for it
				v, err := try(ctx, i)
				results <- result{i, v, err}
			}()
		}
		select {
		case <-slow:
		case r := <-results:
			if r.err == nil {
				winner = r.index
				return r.value, nil
			}
			failed++
			errs[r.index] = r.err
		}
	}
	return value, errs[max(slices.IndexFunc(errs, isReply), 0)]
}
