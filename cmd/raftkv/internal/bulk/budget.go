package bulk

import (
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/raftkv/raftkv/internal/rdb"
	"github.com/raftkv/raftkv/statemachine"
)

// ErrFull means that a Bounded Writer has stopped because the next value does not fit below maxmemory.
var ErrFull = errors.New("stopped before the cluster runs out of memory")

// budgetLifetime bounds how long other clients can use up memory unnoticed.
const budgetLifetime = 250 * time.Millisecond

// margin returns how far below a limit a Bounded Writer stays. It covers errors of the estimates.
func margin(limit int64) int64 { return min(limit/64, 16<<20) }

// budget is the cluster's memory at the last measurement, and the estimated growth since.
type budget struct {
	measured    time.Time
	used, limit int64
	spent       int64
}

func (b *budget) free() int64 {
	if b.limit == 0 {
		return math.MaxInt64
	}
	return b.limit - margin(b.limit) - b.used
}

// Afford reports whether the data may grow by so many bytes, and if so charges them. It may flush.
// It also returns false once the Writer has failed.
func (w *Writer) Afford(bytes int64) bool {
	b := &w.budget
	// Measuring again when half is spent keeps low estimates from adding up.
	if b.spent > 0 && b.spent+bytes > b.free()/2 || time.Since(b.measured) > budgetLifetime {
		w.measure()
	}
	if w.err != nil || b.spent+bytes > b.free() {
		return false
	}
	b.spent += bytes
	return true
}

func (w *Writer) measure() {
	if w.Flush() != nil {
		return
	}
	replies, err := w.cluster.Run(0, new(Pipeline).Add("DBSIZE").Add("INFO", "memory")) // DBSIZE lets a follower catch up
	if w.err = err; err == nil {
		info := ParseInfo(replies[1])
		w.budget = budget{measured: time.Now(), used: info.Int("used_memory"), limit: info.Int("maxmemory")}
	}
}

// admit stops the Writer unless a record fits, if need be after the value that it replaces is deleted.
func (w *Writer) admit(r *rdb.Record) error {
	need := statemachine.Footprint(r)
	if r.Kind == rdb.Function || w.Afford(need) {
		return w.err
	}
	if !r.Continued {
		w.Command(r.DB, []byte("DEL"), r.Key)
	}
	if w.measure(); !w.Afford(need) && w.err == nil {
		w.err = fmt.Errorf("%w: it holds %s of its maxmemory of %s", ErrFull, mebibytes(w.budget.used), mebibytes(w.budget.limit))
	}
	return w.err
}
