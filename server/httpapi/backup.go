package httpapi

import (
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/raftkv/raftkv/node"
	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/statemachine"
)

// Backup is one backup on its way to a client.
type Backup struct {
	Name  string     // a name for the file
	Index raft.Index // of the last entry that it holds
	Write func(io.Writer) error
	Close func()
}

// maxBackups is how many backups may be under way at a time: each reads the state from the disk and compresses it.
const maxBackups = 2

// backupNeeds are the commands of the other protocol whose permissions a backup needs, with that to read every
// key: it holds the users, too.
var backupNeeds = []string{"raft|snapshot", "acl|list"}

// backup serves the whole state.
func (x *exchange) backup() *failure {
	if x.Backup == nil {
		return notFound("this node makes no backups")
	}
	if f := x.mayRead("", backupNeeds...); f != nil {
		return f
	}
	if !x.backups.take(1) {
		return busy("%d backups are already running on this node", maxBackups)
	}
	defer x.backups.give(1)
	// Once this is answered, whatever was acknowledged before the request is applied here.
	if _, _, f := x.read(statemachine.Command{Op: statemachine.OpDBSize}); f != nil {
		return f
	}
	// It may take longer than any other answer until the first byte.
	_ = http.NewResponseController(x.w).SetWriteDeadline(time.Time{})
	b, err := x.Backup(x.r.Context())
	if err != nil {
		return outcomeFailure(node.Reply{Outcome: node.NotApplied, Err: fmt.Errorf("make a snapshot: %w", err)}, true)
	}
	defer b.Close()
	x.head()
	h := x.w.Header()
	h.Set(headerIndex, strconv.FormatUint(uint64(b.Index), 10))
	h.Set("Content-Type", "application/zstd")
	h.Set("Content-Disposition", fmt.Sprintf("attachment; filename=%q", b.Name))
	x.w.WriteHeader(http.StatusOK)
	if x.r.Method == http.MethodHead {
		return nil
	}
	if err := b.Write(x.w); err != nil {
		panic(http.ErrAbortHandler) // the client must not take what it has for whole
	}
	return nil
}
