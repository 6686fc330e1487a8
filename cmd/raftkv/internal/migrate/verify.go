package migrate

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/raftkv/raftkv/cmd/raftkv/internal/bulk"
	"github.com/raftkv/raftkv/internal/hashslot"
	"github.com/raftkv/raftkv/internal/rdb"
	"github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/statemachine"
)

// namedKeys is how many differing keys are reported by name.
const namedKeys = 10

// verifyAll reconciles every key of either side. Replaying may clear m.verified meanwhile.
func (m *migration) verifyAll() error {
	err := m.pollEvictions()
	if err != nil {
		return err
	}
	m.verified, m.evictions.suspected = true, false
	m.dirty, m.postponed, m.stale = keySet{}, keySet{}, keySet{}
	m.skipped, m.large = map[bulk.Key]string{}, map[bulk.Key]time.Time{}
	// Deleting comes first, because it frees memory for the copies.
	if m.others, err = m.scan(m.cluster, "looking for deleted keys", m.reconcileMissing); err == nil {
		err = m.scanShards("verifying", m.reconcileGroups)
	}
	m.verified = m.verified && err == nil
	return err
}

// reconcileMissing reconciles those keys that the source lacks.
func (m *migration) reconcileMissing(db int, page []string) error {
	var missing []string
	for i, keys := range groupBy(page, m.shardOf) {
		absent, err := absentFrom(m.shards[i].source, db, keys)
		if err != nil {
			return err
		}
		missing = append(missing, absent...)
	}
	return m.reconcilePage(db, missing)
}

// verifyKeys reconciles the keys that are in a set now.
func (m *migration) verifyKeys(set keySet) error {
	left := len(set)
	for db, keys := range set.byDatabase() {
		for page := range slices.Chunk(keys, pageKeys) {
			m.Status("verifying changed keys: %d left", left)
			left -= len(page)
			if err := m.reconcilePage(db, page); err != nil {
				return err
			}
		}
	}
	return nil
}

// reconcilePage reconciles keys of any shards.
func (m *migration) reconcilePage(db int, page []string) error {
	for i, keys := range groupBy(page, m.shardOf) {
		if err := m.reconcileGroups(m.shards[i], db, keys); err != nil {
			return err
		}
	}
	return nil
}

// reconcileGroups reconciles keys of one shard, a bounded amount of data at a time.
func (m *migration) reconcileGroups(sh *shard, db int, keys []string) error {
	sizes, err := sh.source.sizes(db, keys)
	if err != nil {
		return err
	}
	for i, size := range sizes {
		if size != unknownSize {
			m.noteSize(bulk.Key{DB: db, Name: keys[i]}, size >= largeBytes)
		}
	}
	return inGroups(keys, sizes, func(keys []string) error { return m.reconcile(sh, db, keys) })
}

// reconcile compares keys of one shard at the same replication offset, and copies those that differ.
// Keys for which that is not possible now are marked stale.
func (m *migration) reconcile(sh *shard, db int, keys []string) error {
	switch {
	case sh.replica == nil:
		want, err := sh.source.dump(db, keys, dumpPlain)
		if err != nil {
			return err
		}
		return m.compare(sh, db, keys, want.values)
	case !m.sharded() || len(keys) == 1:
		return m.reconcileAtomically(sh, db, keys)
	}
	// A transaction per slot would cost a round trip to both sides for nearly every key.
	touched, err := m.reconcileUntouched(sh, db, keys)
	for _, keys := range groupBy(touched, hashslot.Of) {
		if err == nil {
			err = m.reconcileAtomically(sh, db, keys)
		}
	}
	return err
}

func (m *migration) reconcileAtomically(sh *shard, db int, keys []string) error {
	want, err := m.dump(sh, db, keys, dumpAtomic)
	if errors.Is(err, errSourceFull) {
		touched, err := m.reconcileUntouched(sh, db, keys)
		for _, key := range touched {
			m.markStale(bulk.Key{DB: db, Name: key})
		}
		return err
	}
	if err == nil {
		err = m.catchUp(sh, want.after)
	}
	if err != nil {
		return err
	}
	return m.compare(sh, db, keys, want.values)
}

// reconcileUntouched reads keys without a transaction. A key that the stream does not mention meanwhile
// had the same value throughout, and is reconciled. The others are returned.
func (m *migration) reconcileUntouched(sh *shard, db int, keys []string) (touched []string, err error) {
	want, err := m.dump(sh, db, keys, dumpWindow)
	if err == nil {
		err = m.catchUp(sh, want.before)
	}
	if err != nil {
		return nil, err
	}
	window := keySet{}
	sh.touched = window
	err = m.catchUp(sh, want.after)
	if sh.touched = nil; err != nil {
		return nil, err
	}
	var names []string
	var values []dumped
	for i, key := range keys {
		if window.has(bulk.Key{DB: db, Name: key}) {
			touched = append(touched, key)
		} else {
			names, values = append(names, key), append(values, want.values[i])
		}
	}
	return touched, m.compare(sh, db, names, values)
}

// compare makes the cluster's keys equal to their dumped values.
func (m *migration) compare(sh *shard, db int, keys []string, want []dumped) error {
	m.lastContact = time.Now()
	p := new(bulk.Pipeline)
	for _, key := range keys {
		p.Add("PEXPIRETIME", key).Add("DUMP", key)
	}
	replies, err := m.cluster.Run(db, p)
	if err != nil {
		return err
	}
	for i, name := range keys {
		key := bulk.Key{DB: db, Name: name}
		if err := m.reconcileKey(sh, key, want[i], replies[2*i], replies[2*i+1]); err != nil {
			return fmt.Errorf("verify key %.80q: %w", name, err)
		}
		delete(m.dirty, key)
		delete(m.postponed, key)
		delete(m.stale, key)
	}
	return m.writer.Flush()
}

// unsupportedValue says why the cluster cannot hold a value.
type unsupportedValue string

func (u unsupportedValue) Error() string {
	return "the cluster cannot hold " + string(u) + "; --skip-unsupported leaves out keys with such values, and lists them"
}

// reconcileKey takes the cluster's replies to PEXPIRETIME and DUMP.
func (m *migration) reconcileKey(sh *shard, key bulk.Key, want dumped, expiry, payload resp.Value) error {
	// Keys and fields that expire between the two reads are no difference.
	now := time.Now().UnixMilli()
	a, state, err := m.digest(want.records(key), now)
	delete(m.skipped, key)
	if reason, ok := errors.AsType[unsupportedValue](err); ok && m.SkipUnsupported {
		if m.skipped[key] = string(reason); payload.Kind == resp.KindNull {
			return nil
		}
		return m.overwrite(key, dumped{})
	} else if err != nil {
		return err
	}
	if payload.Kind == resp.KindError && payload.Text() == statemachine.ErrorDumpTooLarge {
		return m.reconcileLarge(key, want)
	}
	if err := bulk.FirstError(expiry, payload); err != nil {
		return err
	}
	got := dumped{payload: payload.Bytes, expireAt: max(0, expiry.Int)}
	b, _, err := m.digest(got.records(key), now)
	if err != nil && !errors.As(err, new(unsupportedValue)) { // a value that grew beyond a lowered limit just differs
		return err
	}
	tolerance := int64(0)
	if !sh.source.exact {
		tolerance = 1000 // the expiry was computed from PTTL and TIME
	}
	drift := max(want.expireAt-got.expireAt, got.expireAt-want.expireAt)
	switch {
	case a != b || a != 0 && drift > tolerance:
		if m.Recopied++; m.Recopied <= namedKeys && !m.scanning {
			m.Event("key %.80q in database %d differs; copying it again", key.Name, key.DB)
		}
		return m.overwrite(key, want)
	case state != nil:
		// Redis does not replicate every change of idle times and counters.
		err = m.writer.PutStreamState(key.DB, []byte(key.Name), state)
		if want.expireAt != 0 { // had the key just expired, it would now exist without a TTL
			m.writer.Command(key.DB, []byte("PEXPIREAT"), []byte(key.Name), fmt.Append(nil, want.expireAt))
		}
	}
	return err
}

// reconcileLarge handles a value that is too large for the cluster's DUMP. If it cannot be
// shown to be equal it is copied, which does not count as a difference.
func (m *migration) reconcileLarge(key bulk.Key, want dumped) error {
	if err := m.writer.Flush(); err != nil {
		return err
	}
	if equal, err := bulk.Holds(m.cluster, want.records(key)); err != nil || equal {
		return err
	}
	return m.overwrite(key, want)
}

func (m *migration) overwrite(key bulk.Key, want dumped) error {
	if want.payload != nil {
		return want.records(key)(m.writer.Put)
	}
	m.writer.Command(key.DB, []byte("DEL"), []byte(key.Name))
	return m.writer.Reserve(0)
}

// digest hashes what clients can see of one key at a time, whatever its encoding. A missing
// key has 0. It leaves out the idle times and counters of a stream.
func (m *migration) digest(key rdb.Source, now int64) (sum uint64, state *rdb.StreamState, err error) {
	expired := func(at int64) bool { return at != 0 && at <= now }
	position := uint64(0)
	err = key(func(r *rdb.Record) error {
		add := func(a, b uint64, parts ...[]byte) {
			h := xxh3.Hash(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64([]byte{byte(r.Kind)}, a), b))
			for _, p := range parts {
				h = xxh3.HashSeed(p, h)
			}
			sum += h
		}
		if reason := m.writer.Limits().Refuses(r); reason != "" {
			return unsupportedValue(reason)
		}
		if expired(r.ExpireAt) {
			return nil
		}
		for i, width := 0, r.Kind.Width(); i < len(r.Elements); i += width {
			switch member := r.Elements[i : i+width]; {
			case r.Kind == rdb.List:
				position++
				add(position, 0, member...)
			case r.Kind == rdb.ZSet && statemachine.Score(member[0]) == 0: // small sets drop the sign of zero
				add(0, 0, member[1])
			case r.Kind == rdb.String && len(member[0]) >= 16 && string(member[0][:4]) == "HYLL":
				add(0, 0, member[0][:8], member[0][16:]) // without the count that only Redis caches
			case r.FieldExpiry == nil:
				add(0, 0, member...)
			case !expired(r.FieldExpiry[i/2]):
				add(uint64(r.FieldExpiry[i/2]), 0, member...)
			}
		}
		for _, e := range r.Entries {
			add(e.ID.MS, e.ID.Seq, e.Fields...)
		}
		if state = r.State; state == nil {
			return nil
		}
		add(state.Last.MS, state.Last.Seq)
		for _, g := range state.Groups {
			add(g.Last.MS, g.Last.Seq, g.Name)
			for _, c := range g.Consumers {
				// Replication may omit a new consumer, which PutStreamState adds, but never a deletion.
				if m.scanning {
					add(0, 0, g.Name, c.Name)
				}
				for _, p := range c.Pending {
					add(p.ID.MS, p.ID.Seq, g.Name, c.Name, nil)
				}
			}
		}
		return nil
	})
	return sum, state, err
}
