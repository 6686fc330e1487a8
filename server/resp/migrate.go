package resp

import (
	"cmp"
	"context"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/raftkv/raftkv/internal/rdb"
	"github.com/raftkv/raftkv/node"
	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/server/resp/internal/command"
	"github.com/raftkv/raftkv/statemachine"
)

// Redis blocks all clients during MIGRATE. Here they continue, so a key is deleted
// only if it still has the version that the target received.

const (
	migrateAttempts = 5   // to move a key that keeps changing
	migrateWindow   = 100 // commands in flight; their replies must fit into the socket's buffer
	migrateKeyUse   = command.RW | command.Access | command.Delete
)

func init() { register(migrateCommands) }

func migrateCommands(*Server) []row {
	return []row{{Spec: command.Spec{Name: "migrate", Arity: -6,
		Flags: command.Write | command.Secret | command.NoMulti | command.NoScript,
		ACL:   command.CatKeyspace | command.CatDangerous,
		Keys:  command.KeyAt(3, migrateKeyUse).And(command.KeySpecs{{Use: migrateKeyUse | command.Incomplete, Keyword: "KEYS", First: -2, Last: -1, Step: 1}}),
		Group: "generic", Since: "2.6.0", Cost: "O(n) in the values", FindKeys: migrateKeys,
		Syntax:  "host port key destination-db timeout [COPY] [REPLACE] [AUTH password | AUTH2 username password] [KEYS key [key ...]]",
		Summary: "Move keys to Redis or another cluster; a key that is written meanwhile is not deleted"}, run: migrate}}
}

// migrateOptions are the optional arguments of MIGRATE.
type migrateOptions struct {
	copy, replace bool
	credentials   [][]byte
	first, end    int // the keys among the arguments
}

func parseMigrateOptions(args [][]byte) (o migrateOptions, text string) {
	o.first, o.end = 3, 4
	for i := 6; i < len(args); i++ {
		switch option, rest := args[i], args[i+1:]; {
		case command.Is(option, "copy"):
			o.copy = true
		case command.Is(option, "replace"):
			o.replace = true
		case command.Is(option, "auth") && len(rest) >= 1:
			o.credentials, i = rest[:1], i+1
		case command.Is(option, "auth2") && len(rest) >= 2:
			o.credentials, i = rest[:2], i+2
		case !command.Is(option, "keys"):
			return o, command.ErrSyntax
		case len(args[3]) > 0:
			return o, "ERR When using MIGRATE KEYS option, the key argument must be set to the empty string"
		default:
			o.first, o.end = i+1, len(args)
			return o, ""
		}
	}
	return o, ""
}

func migrateKeys(args [][]byte, visit command.KeyVisitor) {
	o, _ := parseMigrateOptions(args)
	for i := o.first; i < o.end; i++ {
		if !visit(i, migrateKeyUse) {
			return
		}
	}
}

// keyMove is one MIGRATE command. Its methods return an error reply, or "".
type keyMove struct {
	migrateOptions
	c       *conn
	timeout time.Duration // without progress
	target  net.Conn
	replies *wire.ReplyReader
}

// dumpedKey is a key at one version.
type dumpedKey struct {
	name, payload []byte
	version, ttl  int64 // as WATCH returns and RESTORE takes them
}

func migrate(c *conn, args [][]byte) bool {
	began := time.Now()
	options, text := parseMigrateOptions(args)
	if options.credentials != nil || text != "" {
		c.slow = nil // keeps the password out of SLOWLOG
	}
	_, validDB := wire.ParseInt(args[4])
	millis, validTimeout := wire.ParseInt(args[5])
	millis = min(cmp.Or(max(millis, 0), 1000), (24 * time.Hour).Milliseconds())
	m := keyMove{migrateOptions: options, c: c, timeout: time.Duration(millis) * time.Millisecond}
	var keys []dumpedKey
	switch {
	case text != "":
	case !validDB || !validTimeout:
		text = command.ErrInteger
	case c.selected.Failed:
		text = command.ErrNoDatabase
	default:
		if keys, text = m.dump(args[m.first:m.end]); len(keys) > 0 {
			text = m.run(net.JoinHostPort(string(args[1]), string(args[2])), args[4], keys)
		}
	}
	switch {
	case text != "":
		c.w.Error(text)
	case len(keys) == 0:
		c.w.Status("NOKEY")
	default:
		c.w.Status("OK")
	}
	c.newest.stats.observe(time.Since(began), 1)
	c.answer()
	return c.ctx.Err() == nil
}

// run connects to the target and moves the keys.
func (m *keyMove) run(addr string, db []byte, keys []dumpedKey) string {
	target, err := (&net.Dialer{Timeout: m.timeout}).DialContext(m.c.ctx, "tcp", addr)
	if err != nil {
		return "IOERR error or timeout connecting to the client"
	}
	defer target.Close()
	defer context.AfterFunc(m.c.ctx, func() { target.Close() })()
	m.target, m.replies = target, wire.NewReplyReader(target, wire.ReplyLimits{Bytes: 4 << 10, Elements: 16})
	setup := [][][]byte{{[]byte("SELECT"), db}}
	if m.credentials != nil {
		setup = slices.Insert(setup, 0, append([][]byte{[]byte("AUTH")}, m.credentials...))
	}
	if text := m.exchange(setup, func(int, wire.Value) bool { return false }); text != "" {
		return text
	}
	for attempt := 1; ; attempt++ {
		restored, failure := m.restore(keys)
		if m.copy || len(restored) == 0 {
			return failure
		}
		changed, text := m.deleteUnchanged(restored)
		if text = cmp.Or(text, failure); text != "" || len(changed) == 0 {
			return text
		}
		if keys = nil; m.replace && attempt < migrateAttempts {
			keys, _ = m.dump(changed)
		}
		if len(keys) < len(changed) {
			return "ERR key '" + command.Clip(changed[0], 128) + "' changed during MIGRATE and was not moved; the target has an older copy, so retry with REPLACE"
		}
	}
}

// await runs a command in this cluster.
func (m *keyMove) await(kind node.Kind, cmd statemachine.Command) (statemachine.Result, string) {
	res, text, ok := m.c.await(kind, statemachine.AppendCommand(nil, cmd))
	if !ok {
		text = outcomeText(node.Unknown, m.c.ctx.Err(), kind != node.Write)
	}
	return res, text
}

func (m *keyMove) encode(op statemachine.Op, keys ...[]byte) []byte {
	return statemachine.AppendCommand(nil, statemachine.Command{Op: op, DB: m.c.selected.DB, Args: keys})
}

// dump atomically reads those of the keys that exist.
func (m *keyMove) dump(names [][]byte) (keys []dumpedKey, text string) {
	block := statemachine.Command{Op: statemachine.OpReadBlock}
	for _, name := range names {
		block.Args = append(block.Args, m.encode(statemachine.OpWatch, name), m.encode(statemachine.OpTTL, name), m.encode(statemachine.OpDump, name))
	}
	if len(block.Args) > statemachine.MaxArgs || statemachine.EncodedSize(block) > m.c.sizes.Command {
		return nil, "ERR too many keys for one MIGRATE"
	}
	res, text := m.await(node.Read, block)
	for i, r := range res.Array {
		switch {
		case r.Kind == statemachine.ResultError:
			return nil, string(r.Bytes)
		case i%3 == 2 && r.Kind != statemachine.ResultNil:
			key := dumpedKey{name: names[i/3], payload: r.Bytes, version: res.Array[i-2].Array[0].Int}
			if ttl := res.Array[i-1].Int; ttl >= 0 {
				key.ttl = max(ttl, 1)
			}
			keys = append(keys, key)
		}
	}
	return keys, text
}

// restore returns the keys that the target has confirmed, and the first failure.
func (m *keyMove) restore(keys []dumpedKey) (restored []dumpedKey, text string) {
	requests := make([][][]byte, len(keys))
	for i, key := range keys {
		if requests[i] = [][]byte{[]byte("RESTORE"), key.name, strconv.AppendInt(nil, key.ttl, 10), key.payload}; m.replace {
			requests[i] = append(requests[i], []byte("REPLACE"))
		}
	}
	var again []dumpedKey // in another encoding, in case the target refused them for that reason
	text = m.exchange(requests, func(i int, reply wire.Value) bool {
		key := keys[i]
		if reply.Kind != wire.KindError {
			restored = append(restored, key)
		} else if strings.HasPrefix(reply.Text(), "ERR") {
			if key.payload = rdb.FallbackPayload(key.payload); key.payload != nil {
				again = append(again, key)
				return true
			}
		}
		return false
	})
	if len(again) == 0 || strings.HasPrefix(text, "IOERR") {
		return restored, text
	}
	more, failure := m.restore(again)
	return append(restored, more...), cmp.Or(text, failure)
}

// exchange sends requests to the target, and calls answered for each that it answers with OK or an error.
// It returns the first error, except those for which answered reports that it will retry.
func (m *keyMove) exchange(requests [][][]byte, answered func(i int, reply wire.Value) (retries bool)) (text string) {
	sent := 0
	for i := range requests {
		for ; sent < min(len(requests), i+migrateWindow); sent++ {
			for chunk := range slices.Chunk(wire.AppendRequest(nil, requests[sent]...), writeChunk) {
				m.target.SetDeadline(time.Now().Add(m.timeout))
				if _, err := m.target.Write(chunk); err != nil {
					return "IOERR error or timeout writing to target instance"
				}
			}
		}
		m.target.SetDeadline(time.Now().Add(m.timeout))
		v, err := m.replies.Read()
		if err != nil || v.Kind != wire.KindError && v.Text() != "OK" {
			return "IOERR error or timeout reading to target instance"
		}
		if retries := answered(i, v); v.Kind == wire.KindError && !retries {
			text = cmp.Or(text, "ERR Target instance replied with error: "+v.Text())
		}
	}
	return text
}

// deleteUnchanged deletes the keys that still have their version, and returns the names of the others.
func (m *keyMove) deleteUnchanged(keys []dumpedKey) (changed [][]byte, text string) {
	block := statemachine.Command{Op: statemachine.OpBlock, Num: int64(len(keys))}
	var names [][]byte
	for _, key := range keys {
		names = append(names, key.name)
		block.Args = append(block.Args, key.name, statemachine.AppendTokenIn(nil, key.version, m.c.selected.DB))
	}
	block.Args = append(block.Args, m.encode(statemachine.OpDel, names...))
	switch res, text := m.await(node.Write, block); {
	case text != "": // not with its own prefix, which may promise that nothing happened
		return nil, "IOERR the target has the keys, and they may remain here too: " + text
	case res.Kind != statemachine.ResultNil:
		return nil, ""
	case len(keys) == 1:
		return names, ""
	}
	for half := range slices.Chunk(keys, (len(keys)+1)/2) {
		if names, text = m.deleteUnchanged(half); text != "" {
			return nil, text
		}
		changed = append(changed, names...)
	}
	return changed, ""
}
