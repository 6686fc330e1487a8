package httpapi

import (
	"context"
	"math"
	"net/http"
	"time"

	"github.com/raftkv/raftkv/internal/memory"
	"github.com/raftkv/raftkv/statemachine"
)

// A request charges its account with its body, the node's result and the conversion of that result to JSON.

const (
	jsonCopies       = 4   // of a value, while it is converted
	jsonElementBytes = 128 // per decoded element
	headerEscapes    = 10  // what escapeBytes counts for the kind and length of an element
	stringElements   = 5   // in the result of OpWhole for a string, with its array
	budgetPoll       = 5 * time.Millisecond
)

// UnsentBytes returns about how much memory the responses in progress hold.
func (s *Server) UnsentBytes() int64 {
	if a := s.api.Load(); a != nil {
		return a.Pool.Used(memory.Replies)
	}
	return 0
}

// evictKey is the context key of a function that closes the request's connection.
type evictKey struct{}

// evict closes the connection of a response that holds memory which others need.
func (x *exchange) evict(memory.Kind) {
	if evict, ok := x.r.Context().Value(evictKey{}).(func()); ok {
		evict()
	}
}

// meteredWriter reports the progress of a response to its account, and gives the client timeout for each chunk.
type meteredWriter struct {
	http.ResponseWriter
	account *memory.Account
	timeout time.Duration
}

func (w meteredWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func (w meteredWriter) Write(b []byte) (written int, err error) {
	for {
		// The conversion is over, or the last chunk was sent.
		w.account.Progress(memory.Replies)
		_ = http.NewResponseController(w.ResponseWriter).SetWriteDeadline(time.Now().Add(w.timeout)) // a recorder in a test has none
		n, err := w.ResponseWriter.Write(b[written:min(written+watchChunk, len(b))])
		if written += n; err != nil || written == len(b) {
			return written, err
		}
	}
}

// stringBytes returns the memory for converting a string. A long one is converted in pieces.
func stringBytes(length int64) int64 { return jsonCopies * min(length, valuePiece) }

// reserveJSON reserves the memory to convert the result of a read.
func (x *exchange) reserveJSON(result []byte) *failure {
	elements := int64(statemachine.CountResults(result))
	need := stringBytes(int64(len(result)))
	if outer, _, _ := statemachine.CutArray(result); elements > stringElements+1 || elements > stringElements && outer > 1 {
		need = jsonCopies*(int64(len(result))+max(escapeBytes(result)-headerEscapes*elements, 0)) + jsonElementBytes*elements
		if need >= memory.Unit && need > x.ResponseBytes && elements > stringElements+1 { // one element is always served
			return refuse(http.StatusRequestEntityTooLarge, "too_large",
				"the response needs %d bytes of memory, and the memory budget allows %d; read it over the Redis protocol", need, x.ResponseBytes)
		}
	}
	if need = min(need, x.ResponseBytes); need < memory.Unit || x.rawString && elements <= stringElements {
		return nil
	}
	if !x.account.Reserve(int(min(int64(len(result))+need, math.MaxInt)), func(others int64) bool { return x.fits(others, need) }) {
		return busy("the responses in flight take too much memory (%d bytes)", x.Pool.Used(memory.Replies))
	}
	return nil
}

// awaitJSON reserves the memory to send a value to a watcher, waiting for it. It returns false if ctx ends first.
// Watchers take only about half of the pool, so that they do not cause reads to be refused.
func (x *exchange) awaitJSON(ctx context.Context, valueBytes int64) bool {
	need := min(valueBytes+stringBytes(valueBytes), x.ResponseBytes)
	for need >= memory.Unit {
		free := x.Pool.Free()
		if x.account.Reserve(int(need), func(others int64) bool { return others <= free && x.fits(others, need) }) {
			break
		}
		used := x.Pool.Used(memory.Replies)
		half := used + (free-used)/2 // what closing frees is free afterwards
		x.Pool.Evict(memory.Stalled, func() bool { return x.Pool.Used(memory.Replies) > half }, memory.Replies)
		select {
		case <-ctx.Done():
			return false
		case <-time.After(budgetPoll):
		}
	}
	return true
}

// fits applies ResponseBytes and MustYield to a conversion, if the server has a pool of its own.
func (a *api) fits(others, need int64) bool {
	if others == 0 || a.Pool.Limits != nil {
		return true
	}
	var headroom int64 // so that stalled watchers and large responses do not block small ones
	if need <= a.ResponseBytes/16 {
		headroom = a.ResponseBytes / 4
	}
	return others+need-headroom <= a.ResponseBytes && (a.MustYield == nil || !a.MustYield(others+need))
}
