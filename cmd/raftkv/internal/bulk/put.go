package bulk

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/raftkv/raftkv/internal/rdb"
	"github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/statemachine"
)

// Put writes a record. The parts of a value must be put one after the other.
// Clients see a key's old value or all of the new one: a value that does not fit
// into one transaction is built under a staging key and then renamed.
func (w *Writer) Put(r *rdb.Record) error {
	if reason := w.limits.Refuses(r); reason != "" {
		return fmt.Errorf("the cluster cannot hold key %.80q: %s", r.Key, reason)
	}
	if w.Bounded && w.admit(r) != nil {
		return w.err
	}
	large := needsStaging(r)
	if large && w.Missing && w.keeps(r) {
		return w.err
	}
	w.Reserve(len(r.Key) + r.Size())
	w.use(r.DB)
	if w.Missing {
		w.batch.footprint += statemachine.Footprint(r)
	}
	switch {
	case r.Kind == rdb.Function && w.Missing:
		w.addText(optional, "FUNCTION", "LOAD", string(r.Elements[0]))
	case r.Kind == rdb.Function:
		w.addText(required, "FUNCTION", "LOAD", "REPLACE", string(r.Elements[0]))
	case r.Kind == rdb.String:
		w.putString(r)
	case w.Missing || large && !w.InPlace:
		w.putStaged(r, large)
	default:
		w.putInPlace(r, large)
	}
	return w.err
}

// keeps reports whether a record belongs to a key that existed at its first part.
func (w *Writer) keeps(r *rdb.Record) bool {
	if !r.Continued && w.Flush() == nil {
		var exists resp.Value
		exists, w.err = single(w.cluster.Run(r.DB, new(Pipeline).Add("EXISTS", string(r.Key))))
		if w.keeping = exists.Int == 1; w.keeping {
			w.Kept++
		}
	}
	return w.keeping || w.err != nil
}

func (w *Writer) putInPlace(r *rdb.Record, large bool) {
	if !r.Continued {
		w.addText(required, "DEL", string(r.Key))
		if large { // a transaction frees what it deletes only at its end
			w.send()
		}
	}
	build(r.Key, &r.Value, func(args ...[]byte) {
		if large {
			w.Reserve(totalLen(args))
		}
		w.Command(r.DB, args...)
	})
	if r.ExpireAt != 0 && !r.More {
		w.Command(r.DB, []byte("PEXPIREAT"), r.Key, decimal(r.ExpireAt))
	}
}

// commands estimates the work of building a collection, in small commands.
func commands(r *rdb.Record) int {
	n := len(r.Elements)/8 + len(r.Entries) + len(r.FieldExpiry)
	if r.State != nil {
		for _, g := range r.State.Groups {
			n++
			for _, c := range g.Consumers {
				n += 1 + len(c.Pending)/8
			}
		}
	}
	return n
}

func (w *Writer) putString(r *rdb.Record) {
	if r.ExpireAt == 0 && !w.Missing {
		w.addPair(r.Key, r.Elements[0])
		return
	}
	args := [][]byte{[]byte("SET"), r.Key, r.Elements[0]}
	if r.ExpireAt != 0 {
		args = append(args, []byte("PXAT"), decimal(r.ExpireAt))
	}
	if w.Missing {
		args = append(args, []byte("NX"))
	}
	w.add(conditional, args...)
}

func (w *Writer) putStaged(r *rdb.Record, large bool) {
	key := string(r.Key)
	staging, ttl := stagingPrefix(key)+w.session, strconv.Itoa(stagingSeconds)
	protect := func() { w.addText(suspends, "EXPIRE", staging, ttl) }
	resume := func() {
		w.use(r.DB)
		w.addText(resumes, "EXPIRE", staging, ttl)
	}
	if large {
		w.staging = Key{r.DB, staging}
	}
	if r.Continued {
		resume()
	}
	used, count := 0, 0
	build([]byte(staging), &r.Value, func(args ...[]byte) {
		size := totalLen(args)
		if count > 0 && used+size > batchBytes || count == batchCommands {
			protect()
			w.send()
			resume()
			used, count = 0, 0
		}
		w.add(required, args...)
		used, count = used+size, count+1
	})
	if large { // rename only once every part has succeeded
		protect()
		w.send()
	}
	if r.More {
		return
	}
	if large {
		resume()
	}
	w.use(r.DB)
	if r.ExpireAt != 0 {
		w.addText(required, "PEXPIREAT", staging, strconv.FormatInt(r.ExpireAt, 10))
	} else {
		w.addText(required, "PERSIST", staging)
	}
	if w.Missing {
		w.addText(conditional, "RENAMENX", staging, key)
		w.addText(required, "DEL", staging)
	} else {
		w.addText(renames, "RENAME", staging, key)
	}
	if !large || w.Flush() != nil {
		return
	}
	w.staging, w.staged = Key{}, false
	// A new value that has expired replaces the old one too, but one that was evicted must not. Only the results
	// tell them apart.
	if w.expired {
		w.expired = false
		w.Command(r.DB, []byte("DEL"), r.Key)
	}
}

// PutStreamState overwrites the counters of a stream and of the given groups, and leaves its entries alone.
func (w *Writer) PutStreamState(db int, key []byte, s *rdb.StreamState) error {
	buildStreamState(key, s, func(args ...[]byte) {
		w.Reserve(totalLen(args))
		w.Command(db, args...)
	})
	return w.err
}

// build emits commands of bounded size that append a collection to key.
func build(key []byte, v *rdb.Value, emit func(args ...[]byte)) {
	name := [...]string{rdb.List: "RPUSH", rdb.Set: "SADD", rdb.Hash: "HSET", rdb.ZSet: "ZADD", rdb.Stream: "XADD"}[v.Kind]
	args, size := [][]byte{[]byte(name), key}, 0
	for member := range slices.Chunk(v.Elements, v.Kind.Width()) {
		if len(args) >= commandArgs || size > 0 && size+totalLen(member) > batchBytes {
			emit(args...)
			args, size = args[:2], 0
		}
		args, size = append(args, member...), size+totalLen(member)
		if v.Kind == rdb.ZSet {
			args[len(args)-2] = strconv.AppendFloat(nil, statemachine.Score(member[0]), 'g', -1, 64)
		}
	}
	if len(args) > 2 {
		emit(args...)
	}
	for i, at := range v.FieldExpiry {
		if at != 0 {
			emit([]byte("HPEXPIREAT"), key, decimal(at), []byte("FIELDS"), []byte("1"), v.Elements[2*i])
		}
	}
	for _, e := range v.Entries {
		args = append(append(args[:2], fmt.Appendf(nil, "%d-%d", e.ID.MS, e.ID.Seq)), e.Fields...)
		emit(args...)
	}
	if v.State != nil {
		buildStreamState(key, v.State, emit)
	}
}

// buildStreamState uses RAFT XSTATE because no Redis command makes a deleted entry pending.
func buildStreamState(key []byte, s *rdb.StreamState, emit func(args ...[]byte)) {
	const pendingPerCommand = 4096
	merge := func(groups ...rdb.Group) {
		part := *s
		part.Groups = groups
		emit([]byte("RAFT"), []byte("XSTATE"), key, (&rdb.Value{Kind: rdb.Stream, State: &part}).Payload())
	}
	if len(s.Groups) == 0 {
		merge()
	}
	for _, g := range s.Groups {
		if len(g.Consumers) == 0 {
			merge(g)
		}
		for _, c := range g.Consumers {
			for from := 0; from == 0 || from < len(c.Pending); from += pendingPerCommand {
				part := c
				part.Pending = c.Pending[from:min(from+pendingPerCommand, len(c.Pending))]
				merge(rdb.Group{Name: g.Name, Last: g.Last, Read: g.Read, Consumers: []rdb.Consumer{part}})
			}
		}
	}
}

func decimal(n int64) []byte { return strconv.AppendInt(nil, n, 10) }

func totalLen(args [][]byte) (n int) {
	for _, a := range args {
		n += len(a)
	}
	return n
}
