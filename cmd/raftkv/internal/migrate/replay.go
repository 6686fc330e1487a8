package migrate

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/raftkv/raftkv/cmd/raftkv/internal/bulk"
	"github.com/raftkv/raftkv/resp"
)

// replay adds one command to the writer's transaction and advances the checkpoint that ends it.
func (m *migration) replay(sh *shard, args [][]byte) (err error) {
	size := wireSize(args)
	if err := m.writer.Reserve(size); err != nil {
		return err
	}
	switch name := strings.ToLower(string(args[0])); name {
	case "ping", "replconf", "multi", "exec", "publish", "spublish", "script":
	case "select":
		sh.at.DB, err = strconv.Atoi(string(args[len(args)-1]))
	case "function":
		m.replayFunction(sh, args)
	case "flushall", "flushdb", "swapdb":
		m.replayFlush(sh, name, args)
	default:
		err = m.replayWrite(sh, name, args)
	}
	if err == nil {
		sh.at.Offset += int64(size)
	}
	return err
}

// wrote records a write of a client of the source.
func (m *migration) wrote() { m.lastWrite = m.lastContact }

// skipsFailures reports whether commands that may fail are left to verification, after a rewind.
func (m *migration) skipsFailures(sh *shard) bool {
	return sh.index < len(m.abortedAt) && sh.at.Offset < m.abortedAt[sh.index]
}

// replayFunction may fail or leave the command out, because libraries are copied again at the end.
func (m *migration) replayFunction(sh *shard, args [][]byte) {
	if !m.Selection.All() {
		return
	}
	if m.wrote(); !m.sharded() && !m.skipsFailures(sh) && m.writer.Limits().Accepts(args) {
		m.Replayed++
		m.writer.Try(0, nil, args...)
	}
}

// replayFlush handles the commands that change whole databases.
func (m *migration) replayFlush(sh *shard, name string, args [][]byte) {
	selected := func(arg []byte) bool {
		db, _ := strconv.Atoi(string(arg))
		return m.Selection.HasDB(db)
	}
	if name == "flushdb" && !m.Selection.HasDB(sh.at.DB) || name == "swapdb" && !slices.ContainsFunc(args[1:], selected) {
		return
	}
	m.wrote()
	m.Replayed++
	if m.sharded() || !m.Selection.All() { // the cluster has keys that the command must not reach
		m.verified = false
		return
	}
	if name == "swapdb" {
		m.writer.Command(0, []byte("DEL"), []byte(CheckpointKey)) // or it would move
	}
	m.verified = m.verified && name != "swapdb" && sh.touched == nil && len(m.skipped) == 0
	m.writer.Command(sh.at.DB, args...)
}

func (m *migration) replayWrite(sh *shard, name string, args [][]byte) error {
	if name == "restore-asking" && m.sharded() {
		return slotsMove("%s imports keys", sh.source.server.Addr)
	}
	db, script := sh.at.DB, strings.HasPrefix(name, "eval")
	if !m.Selection.HasDB(db) && name != "move" && name != "copy" && !script {
		return nil
	}
	runs := m.known[name] && !script && m.writer.Limits().Accepts(args)
	uncertain := uncertainKeys(db, name, args)
	if !runs || m.sharded() || !m.Selection.All() || len(m.skipped) > 0 || sh.touched != nil {
		keys, err := sh.source.keysOf(db, name, args)
		if err != nil {
			return err
		}
		if len(keys) == 0 || script { // a script may write keys that it does not declare
			m.wrote()
			m.verified = false
			return nil
		}
		if name == "move" || name == "copy" { // they may reach another database
			keys = append(keys, uncertain...)
		}
		all := len(keys)
		if keys, err = m.ownKeys(sh, keys); err != nil || len(keys) == 0 {
			return err
		}
		if name == "del" || name == "unlink" { // a deleted key is no longer left out, and its expiry is no write
			for _, k := range keys {
				delete(m.skipped, k)
			}
		}
		if !runs || len(keys) < all || slices.ContainsFunc(keys, m.isSkipped) {
			m.wrote()
			m.copyLater(name, keys)
			return nil
		}
	}
	if fits, err := m.fits(sh, db, name, args); err != nil {
		return err
	} else if !fits {
		return m.skipForMemory(sh, name, args, uncertain)
	}
	m.Replayed++
	m.noteWrite(db, name, args)
	// Equal hashes stay equal under HDEL. Otherwise expiring fields would have a hash dumped over and over at the switch.
	if name != "hdel" {
		m.markDirty(uncertain...)
	}
	if len(m.stale) > 0 && (len(uncertain) > 1 || derives(name)) &&
		slices.ContainsFunc(args[1:], func(arg []byte) bool { return m.stale.has(bulk.Key{DB: db, Name: string(arg)}) }) {
		m.markStale(uncertain...) // the difference spreads
	}
	switch {
	case len(uncertain) == 0:
		m.writer.Command(db, args...)
	case !m.skipsFailures(sh):
		m.writer.Try(db, func(v resp.Value) {
			// Redis replicates only those changes of a TTL that succeeded: the key has expired here first.
			if v.Kind == resp.KindError || (name == "pexpireat" || name == "persist") && v.Int == 0 {
				m.markStale(uncertain...)
			}
		}, args...)
	}
	return nil
}

// skipForMemory leaves a command that may not fit to verification, which knows the size of the result.
// A peak that is over by then does not stop the migration, nor a run that resumes before it.
func (m *migration) skipForMemory(sh *shard, name string, args [][]byte, keys []bulk.Key) (err error) {
	if len(keys) == 0 {
		keys, err = sh.source.keysOf(sh.at.DB, name, args)
	}
	m.wrote()
	m.verified = m.verified && len(keys) > 0
	m.markStale(keys...)
	return err
}

// ownKeys returns the selected ones among the keys of a command in a shard's stream.
func (m *migration) ownKeys(sh *shard, keys []bulk.Key) ([]bulk.Key, error) {
	for _, k := range keys {
		if m.shardOf(k.Name) != sh.index {
			return nil, slotsMove("%s wrote key %.60q of another shard", sh.source.server.Addr, k.Name)
		}
		if sh.touched != nil {
			sh.touched[k] = struct{}{}
		}
	}
	return slices.DeleteFunc(keys, func(k bulk.Key) bool { return !m.selects(k) }), nil
}

// noteWrite records a command as a client's write unless it is an expiry. Redis replicates
// an expiry as a deletion, so the two differ only in the TTL that the data has left.
func (m *migration) noteWrite(db int, name string, args [][]byte) {
	var probe [][]byte
	switch {
	case !m.Finish: // the difference does not matter yet
	case (name == "del" || name == "unlink") && len(args) == 2:
		probe = [][]byte{[]byte("PTTL"), args[1]}
	case name == "hdel" && len(args) > 2:
		probe = append([][]byte{[]byte("HPTTL"), args[1], []byte("FIELDS"), strconv.AppendInt(nil, int64(len(args)-2), 10)}, args[2:]...)
	}
	if probe == nil {
		m.wrote()
		return
	}
	// The tolerance covers clocks that differ.
	alive := func(ttl resp.Value) bool {
		return ttl.Kind == resp.KindError || ttl.Int == -1 || ttl.Int > clockTolerance.Milliseconds()
	}
	m.writer.Try(db, func(v resp.Value) {
		if alive(v) || slices.ContainsFunc(v.Array, alive) {
			m.lastWrite = time.Now()
		}
	}, probe...)
}

// copyLater leaves the keys of a command that is not replayed to verification.
func (m *migration) copyLater(name string, keys []bulk.Key) {
	for _, k := range keys {
		if m.isSkipped(k) {
			m.markDirty(k)
			continue
		}
		if m.markStale(k); !m.known[name] && !m.announced[name] {
			m.announced[name] = true
			m.Event("the cluster lacks the command %.40s; each key that it changes is copied again", strings.ToUpper(name))
		}
	}
}

func (m *migration) markDirty(keys ...bulk.Key) {
	if m.verified = m.verified && len(m.dirty) < dirtyMax; m.verified {
		for _, k := range keys {
			m.dirty[k] = struct{}{}
		}
	}
}

func (m *migration) markStale(keys ...bulk.Key) {
	if m.markDirty(keys...); m.verified {
		for _, k := range keys {
			m.stale[k] = struct{}{}
		}
	}
}

// uncertainKeys returns the keys that a command writes, unless the result is independent
// of the existing data and of the time at which it runs.
func uncertainKeys(db int, name string, args [][]byte) (keys []bulk.Key) {
	arg := func(i int) string { return string(args[min(i, len(args)-1)]) }
	is := func(i int, word string) bool { return strings.EqualFold(arg(i), word) }
	key := func(i int) bulk.Key { return bulk.Key{DB: db, Name: arg(i)} }
	first, second := key(1), key(2)
	switch name {
	case "del", "unlink", "mset":
		return nil
	case "set":
		if len(args) == 3 || len(args) == 5 && is(3, "pxat") {
			return nil
		}
	case "rename", "renamenx", "lmove", "rpoplpush", "blmove", "brpoplpush", "smove":
		return []bulk.Key{first, second}
	case "bitop", "xgroup", "pfdebug":
		return []bulk.Key{second}
	case "move":
		to, _ := strconv.Atoi(arg(2))
		return []bulk.Key{first, {DB: to, Name: first.Name}}
	case "copy":
		for i := 3; i < len(args); i++ {
			if is(i, "db") {
				second.DB, _ = strconv.Atoi(arg(i + 1))
			}
		}
		return []bulk.Key{second}
	case "msetnx":
		for i := 3; i < len(args); i += 2 {
			keys = append(keys, key(i))
		}
	case "msetex":
		count, _ := strconv.Atoi(arg(1))
		for i := 2; i < len(args) && len(keys) < count; i += 2 {
			keys = append(keys, key(i))
		}
		return keys
	case "sort", "georadius", "georadiusbymember":
		for i := 2; i < len(args); i++ {
			if is(i, "store") || is(i, "storedist") {
				keys = append(keys, key(i+1))
			}
		}
	}
	return append(keys, first)
}
