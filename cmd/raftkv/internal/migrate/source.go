package migrate

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/raftkv/raftkv/client"
	"github.com/raftkv/raftkv/cmd/raftkv/internal/bulk"
	"github.com/raftkv/raftkv/internal/rdb"
	"github.com/raftkv/raftkv/resp"
)

// sourceError is a failure of Redis or of the connection to it.
type sourceError struct {
	err       error
	transient bool
	dialing   bool
}

func (e *sourceError) Error() string { return "source: " + e.err.Error() }

// IsSourceError reports whether Redis caused err, rather than the cluster.
func IsSourceError(err error) bool { return errors.As(err, new(*sourceError)) }

// IsDialError reports whether err is a failure to connect or to authenticate to the source.
func IsDialError(err error) bool {
	e, ok := errors.AsType[*sourceError](err)
	return ok && e.dialing
}

func fromSource(err error) error {
	switch code := replyCode(err); {
	case err == nil:
		return nil
	case code == "ASK" || code == "TRYAGAIN":
		return slotsMove("%v", err)
	}
	return &sourceError{err: err, transient: !refused(err)}
}

func dialFailed(err error) error {
	return &sourceError{err: err, transient: !refused(err), dialing: true}
}

// replyCode returns the first word of an error reply, or "" for any other error.
func replyCode(err error) string {
	if e, ok := errors.AsType[*client.ReplyError](err); ok {
		return e.Code()
	}
	return ""
}

// refused reports whether err is an error reply that a retry would get again.
func refused(err error) bool {
	return errors.As(err, new(*client.ReplyError)) &&
		!slices.Contains([]string{"LOADING", "BUSY", "NOMASTERLINK", "MASTERDOWN", "MOVED", "CLUSTERDOWN"}, replyCode(err))
}

// source is an ordinary client connection to Redis. It only reads.
type source struct {
	ctx     context.Context
	server  bulk.Server
	conn    *bulk.Conn
	db      int
	info    bulk.Info // when the connection was made
	exact   bool      // it has PEXPIRETIME, as from Redis 7 on
	touches bool      // it lacks CLIENT NO-TOUCH, so DUMP counts as a use of the key

	keyRanges map[string]keyRange // by command; nil until keysOf needs it
}

func dialSource(ctx context.Context, server bulk.Server) (*source, error) {
	conn, err := server.Dial(ctx)
	if err != nil {
		return nil, dialFailed(err)
	}
	replies, err := conn.Run(new(bulk.Pipeline).Add("INFO").Add("PEXPIRETIME", CheckpointKey).Add("RAFT", "ID").Add("CLIENT", "NO-TOUCH", "ON"))
	if err != nil {
		return nil, dialFailed(err)
	}
	info := bulk.ParseInfo(replies[0])
	switch err = bulk.FirstError(replies[0]); {
	case err != nil:
		err = dialFailed(err)
	case replies[2].Kind == resp.KindBulk:
		err = errors.New("the source is a raftkv node; use raftkv backup and raftkv load")
	case info["sentinel_masters"] != "":
		err = sentinelError(info)
	default:
		probe := bulk.FirstError(replies[1]) // a redirection shows that the command exists
		return &source{
			ctx: ctx, server: server, conn: conn, info: info,
			exact: !refused(probe) || replyCode(probe) == "ASK", touches: replies[3].Kind == resp.KindError,
		}, nil
	}
	conn.Close()
	return nil, err
}

// Run returns the replies to p in a database. Any error reply is an error too.
func (s *source) Run(db int, p *bulk.Pipeline) ([]resp.Value, error) {
	replies, err := s.exchange(db, p)
	if err == nil {
		err = fromSource(bulk.FirstError(replies...))
	}
	return replies, err
}

// try runs a command that the server may refuse, and then returns its error reply as the value.
func (s *source) try(args ...string) (resp.Value, error) {
	replies, err := s.exchange(s.db, new(bulk.Pipeline).Add(args...))
	if err != nil {
		return resp.Value{}, err
	}
	if err := bulk.FirstError(replies...); !refused(err) {
		return replies[0], fromSource(err)
	}
	return replies[0], nil
}

// exchange connects again once if the connection was closed, as Redis does with idle clients.
// Giving up instead would discard the spooled stream.
func (s *source) exchange(db int, p *bulk.Pipeline) ([]resp.Value, error) {
	replies, err := s.send(db, p)
	if err == nil || replyCode(err) != "" || errors.Is(err, os.ErrDeadlineExceeded) {
		return replies, fromSource(err)
	}
	fresh, err := dialSource(s.ctx, s.server)
	if err != nil {
		return nil, err
	}
	if fresh.info["run_id"] != s.info["run_id"] {
		fresh.conn.Close()
		return nil, fromSource(fmt.Errorf("%s has restarted", s.server.Addr))
	}
	s.conn, s.db = fresh.conn, 0
	replies, err = s.send(db, p)
	return replies, fromSource(err)
}

func (s *source) send(db int, p *bulk.Pipeline) ([]resp.Value, error) {
	if db != s.db {
		if _, err := s.conn.Do("SELECT", strconv.Itoa(db)); err != nil {
			return nil, err
		}
		s.db = db
	}
	return s.conn.Run(p)
}

// keyRange is where a command's keys are among its arguments. A negative last counts from the end.
type keyRange struct{ first, last, step int }

// keysOf returns the keys that a command reads or writes; none if the server does not tell.
func (s *source) keysOf(db int, name string, args [][]byte) (keys []bulk.Key, err error) {
	if s.keyRanges == nil {
		if err := s.learnKeyRanges(); err != nil {
			return nil, err
		}
	}
	if r, ok := s.keyRanges[name]; ok {
		if r.last < 0 {
			r.last += len(args)
		}
		for i := r.first; i <= min(r.last, len(args)-1); i += r.step {
			keys = append(keys, bulk.Key{DB: db, Name: string(args[i])})
		}
		return keys, nil
	}
	request := []string{"COMMAND", "GETKEYS"}
	for _, a := range args {
		request = append(request, string(a))
	}
	names, err := s.try(request...)
	for _, key := range names.Array {
		keys = append(keys, bulk.Key{DB: db, Name: key.Text()})
	}
	return keys, err
}

func (s *source) learnKeyRanges() error {
	table, err := s.try("COMMAND")
	if err != nil {
		return err
	}
	// XGROUP is a container, whose entry names no keys.
	s.keyRanges = map[string]keyRange{"xgroup": {2, 2, 1}}
	for _, c := range table.Array {
		if f := c.Array; len(f) >= 6 && f[3].Int > 0 && f[5].Int > 0 &&
			!slices.ContainsFunc(f[2].Array, func(flag resp.Value) bool { return flag.Text() == "movablekeys" }) {
			s.keyRanges[strings.ToLower(f[0].Text())] = keyRange{int(f[3].Int), int(f[4].Int), int(f[5].Int)}
		}
	}
	return nil
}

// dumped is a key's state.
type dumped struct {
	payload  []byte // nil if the key is missing
	expireAt int64  // 0 without a TTL
}

// records returns the key as a source of records.
func (d dumped) records(key bulk.Key) rdb.Source {
	return func(yield func(*rdb.Record) error) error {
		if d.payload == nil {
			return nil
		}
		name := func(r *rdb.Record) error {
			named := *r
			named.DB, named.Key, named.ExpireAt = key.DB, []byte(key.Name), d.expireAt
			return yield(&named)
		}
		err := rdb.ReadPayload(d.payload, name)
		if e, ok := errors.AsType[*rdb.UnsupportedError](err); ok { // unlike in a file, the next key can still be read
			err = name(&rdb.Record{Value: rdb.Value{Kind: rdb.Unsupported, Feature: e.Feature}})
		}
		if err != nil {
			return fmt.Errorf("copy key %.80q: %w", key.Name, err)
		}
		return nil
	}
}

// dumpMode says how reading keys is tied to the replication stream.
type dumpMode int

const (
	dumpPlain  dumpMode = iota // not at all
	dumpWindow                 // the keys are read between two offsets
	dumpAtomic                 // at one offset; in a Redis Cluster they must share a slot
)

// errSourceFull means that the server refuses transactions, as Redis 6.2 and 7.0 do above maxmemory.
var errSourceFull = errors.New("the source is above its maxmemory")

// dumpedKeys is the state of some keys, with INFO replication from before and after they were read.
type dumpedKeys struct {
	values        []dumped
	before, after bulk.Info
}

func (s *source) dump(db int, keys []string, mode dumpMode) (d dumpedKeys, err error) {
	p, expiry := new(bulk.Pipeline), "PTTL"
	if s.exact {
		expiry = "PEXPIRETIME"
	}
	switch mode {
	case dumpWindow:
		p.Add("INFO", "replication")
	case dumpAtomic:
		p.Add("MULTI")
	}
	for _, key := range keys {
		p.Add(expiry, key).Add("DUMP", key)
	}
	if p.Add("TIME"); mode != dumpPlain {
		p.Add("INFO", "replication")
	}
	if mode == dumpAtomic {
		p.Add("EXEC")
	}
	replies, err := s.Run(db, p)
	switch {
	case mode == dumpAtomic && replyCode(bulk.FirstError(replies...)) == "OOM":
		return d, errSourceFull
	case err != nil:
	case mode == dumpAtomic:
		replies = replies[len(replies)-1].Array
		err = fromSource(bulk.FirstError(replies...))
	case mode == dumpWindow:
		d.before, replies = bulk.ParseInfo(replies[0]), replies[1:]
	}
	if err != nil {
		return d, err
	}
	if len(replies) <= 2*len(keys) || len(replies[2*len(keys)].Array) != 2 {
		return d, errors.New("source: unexpected reply to TIME or EXEC")
	}
	var now int64
	if clock := replies[2*len(keys)].Array; !s.exact {
		seconds, _ := resp.ParseInt(clock[0].Bytes)
		micros, _ := resp.ParseInt(clock[1].Bytes)
		now = 1000*seconds + micros/1000
	}
	d.values, d.after = make([]dumped, len(keys)), bulk.ParseInfo(replies[len(replies)-1])
	for i := range keys {
		d.values[i].payload = replies[2*i+1].Bytes
		if ttl := replies[2*i].Int; ttl >= 0 {
			d.values[i].expireAt = now + ttl
		}
	}
	return d, nil
}

// pageBytes bounds the values that are dumped together, unless one alone is larger.
const pageBytes = 8 << 20

// unknownSize is the size of a key on a server that refuses MEMORY USAGE.
const unknownSize = -1

// sizes returns the MEMORY USAGE of keys.
func (s *source) sizes(db int, keys []string) ([]int64, error) {
	replies, err := s.exchange(db, memoryUsage(keys))
	sizes := make([]int64, len(replies))
	for i, v := range replies {
		if sizes[i] = v.Int; v.Kind == resp.KindError {
			sizes[i] = unknownSize
		}
	}
	return sizes, err
}

// inGroups calls visit with groups of keys of about pageBytes, and with each large key alone.
func inGroups(keys []string, sizes []int64, visit func(keys []string) error) (err error) {
	start, bytes := 0, int64(0)
	for i := 0; err == nil && i < len(keys); i++ {
		if bytes += sizes[i]; bytes >= pageBytes || i+1 == len(keys) || max(sizes[i], sizes[i+1]) >= largeBytes {
			err, start, bytes = visit(keys[start:i+1]), i+1, 0
		}
	}
	return err
}

// functions returns the function libraries, or the reply with which the server refuses to list them.
func (s *source) functions() (libraries []*rdb.Record, refusal string, err error) {
	list, err := s.try("FUNCTION", "LIST", "WITHCODE")
	if list.Kind == resp.KindError {
		refusal = list.Text()
	}
	for _, library := range list.Array {
		libraries = append(libraries, &rdb.Record{Value: rdb.Value{Kind: rdb.Function, Elements: [][]byte{bulk.Field(library, "library_code").Bytes}}})
	}
	return libraries, refusal, err
}
