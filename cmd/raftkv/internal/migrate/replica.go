package migrate

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftkv/raftkv/client"
	"github.com/raftkv/raftkv/cmd/raftkv/internal/bulk"
	"github.com/raftkv/raftkv/internal/rdb"
	"github.com/raftkv/raftkv/resp"
)

var errForbidden = errors.New("the source does not allow replication")

// replica is a replication connection to Redis.
//
//	socket ──> spool (a temporary file) ──> commands
//
// The socket is always drained, because Redis disconnects a replica whose output buffer grows.
type replica struct {
	conn     *bulk.Conn
	history  string        // replication id
	full     bool          // a snapshot precedes the stream
	snapshot rdb.Metadata  // set when the snapshot is read
	from     int64         // offset at which the stream begins
	received atomic.Int64  // offset up to which it is read from the socket
	tail     []byte        // the last bytes read
	asked    chan struct{} // Redis wants an acknowledgement

	spool    *spool
	commands chan [][]byte // closed when the stream ends
	err      error         // why it ended
	gap      bool          // a command was taken and not replayed, so no later one may be
	stop     chan struct{}
	workers  sync.WaitGroup
}

// attach asks to continue at a position, or for a snapshot if that has no history.
func attach(ctx context.Context, server bulk.Server, at position) (*replica, error) {
	conn, err := server.Dial(ctx)
	if err != nil {
		return nil, fromSource(err)
	}
	r := &replica{conn: conn, commands: make(chan [][]byte, 16), asked: make(chan struct{}, 1), stop: make(chan struct{})}
	if err = r.handshake(at); refused(err) {
		err = fmt.Errorf("%w (%.80v)", errForbidden, err)
	} else if err = fromSource(err); err == nil {
		r.spool, err = newSpool()
	}
	if err != nil {
		conn.Close()
		return nil, err
	}
	return r, nil
}

func (r *replica) handshake(at position) error {
	// Valkey sends its own RDB version only to replicas that claim to read it. Redis refuses the option.
	if _, err := r.conn.Do("REPLCONF", "version", "9.0.0"); err != nil && !refused(err) {
		return err
	}
	if _, err := r.conn.Do("REPLCONF", "capa", "eof", "capa", "psync2"); err != nil {
		return err
	}
	request := []string{"PSYNC", "?", "-1"}
	if at.History != "" {
		request = []string{"PSYNC", at.History, strconv.FormatInt(at.Offset+1, 10)}
	}
	if err := r.conn.Send(request...); err != nil {
		return err
	}
	line, err := r.line()
	switch words := strings.Fields(line); {
	case err != nil:
	case words[0] == "+FULLRESYNC" && len(words) == 3:
		r.full, r.history = true, words[1]
		at.Offset, err = strconv.ParseInt(words[2], 10, 64)
	case words[0] == "+CONTINUE" && len(words) == 2 && at.History != "":
		r.history = words[1]
	default:
		err = &client.ReplyError{Text: line[1:]}
	}
	r.from = at.Offset
	r.received.Store(at.Offset)
	return err
}

// line skips the empty lines that Redis sends while it prepares a snapshot.
func (r *replica) line() (string, error) {
	for {
		b, err := r.conn.ReadSlice('\n')
		if b = bytes.TrimSpace(b); err != nil || len(b) > 0 {
			return string(b), err
		}
	}
}

// download copies the snapshot to w and returns its size. More bytes may follow it in w.
func (r *replica) download(w io.Writer, progress func(bytes int64)) (int64, error) {
	line, err := r.line()
	if err != nil {
		return 0, fromSource(err)
	}
	// A diskless transfer ends with a marker, and Redis then waits for an acknowledgement.
	marker, diskless := strings.CutPrefix(line, "$EOF:")
	size, err := strconv.ParseInt(line[1:], 10, 64)
	if !diskless && (err != nil || line[0] != '$') {
		return 0, fmt.Errorf("source: expected a snapshot, got %.200q", line)
	}
	var tail []byte
	buf := make([]byte, 256<<10)
	for done := int64(0); diskless || done < size; {
		if !diskless {
			buf = buf[:min(int64(len(buf)), size-done)]
		}
		n, err := r.conn.Read(buf)
		if err != nil {
			return 0, fromSource(fmt.Errorf("download the snapshot: %w", err))
		}
		if _, err := w.Write(buf[:n]); err != nil {
			return 0, err
		}
		done += int64(n)
		progress(done)
		tail = append(tail, buf[max(0, n-len(marker)):n]...)
		if tail = tail[max(0, len(tail)-len(marker)):]; diskless && string(tail) == marker {
			return done - int64(len(marker)), nil
		}
	}
	return size, nil
}

// start begins to receive the stream. close stops the goroutines and waits for them.
func (r *replica) start() {
	r.workers.Go(func() { r.spool.fill(r) })
	r.workers.Go(r.acknowledge)
	r.workers.Go(func() {
		r.err = r.parse()
		close(r.commands)
	})
}

// Read reads the stream from the socket, and notices REPLCONF GETACK however far replaying is behind.
// The same word in a value only causes a needless acknowledgement.
func (r *replica) Read(b []byte) (int, error) {
	const word = "GETACK"
	n, err := r.conn.Read(b)
	r.received.Add(int64(n))
	r.tail = append(r.tail, b[:min(n, len(word))]...)
	if bytes.Contains(r.tail, []byte(word)) || bytes.Contains(b[:n], []byte(word)) {
		select {
		case r.asked <- struct{}{}:
		default:
		}
	}
	if n > len(word) {
		r.tail = append(r.tail, b[n-len(word):n]...)
	}
	r.tail = append(r.tail[:0], r.tail[max(0, len(r.tail)-len(word)):]...)
	return n, err
}

// acknowledge reports what was received, not what the cluster has applied: WAIT on the source
// must not wait for the initial copy or for a failover of the cluster.
func (r *replica) acknowledge() {
	for r.conn.Send("REPLCONF", "ACK", strconv.FormatInt(r.received.Load(), 10)) == nil {
		select {
		case <-r.stop:
			return
		case <-r.asked:
		case <-time.After(250 * time.Millisecond):
		}
	}
}

func (r *replica) parse() error {
	in := bulk.NewReplyReader(bufio.NewReader(r.spool))
	for {
		v, err := in.Read()
		if err != nil {
			return err
		}
		if v.Kind != resp.KindArray || len(v.Array) == 0 {
			return fmt.Errorf("source: %.80q in the replication stream is not a command", v.Text())
		}
		args := make([][]byte, len(v.Array))
		for i, a := range v.Array {
			args[i] = a.Bytes
		}
		select {
		case r.commands <- args:
		case <-r.stop:
			return nil
		}
	}
}

func (r *replica) close() {
	close(r.stop)
	r.conn.Close()
	r.workers.Wait()
	r.spool.file.Close()
}

// wireSize returns how far a command advances the replication offset.
func wireSize(args [][]byte) int {
	header := func(n int) int { return 1 + len(strconv.Itoa(n)) + 2 }
	size := header(len(args))
	for _, a := range args {
		size += header(len(a)) + len(a) + 2
	}
	return size
}
