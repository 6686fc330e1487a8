package migrate

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/raftkv/raftkv/cmd/raftkv/internal/bulk"
)

// evictionRounds is how many searches for lost keys in a row may be overtaken by new evictions.
const evictionRounds = 3

// evictionWatch collects signs that the cluster has lost verified keys. evicted_keys is only such a sign:
// each process counts by itself, and a restart or CONFIG RESETSTAT clears it.
type evictionWatch struct {
	connection int   // of the cluster, at the last poll
	evicted    int64 // evicted_keys, likewise
	rising     bool  // the last poll found new evictions
	rounds     int   // searches in a row after which it did
	allowed    bool  // some poll found an eviction policy
	suspected  bool  // keys may have been lost since the last search or full verification began
}

// pollEvictions updates m.evictions. It also fails if another run has taken over.
func (m *migration) pollEvictions() error {
	// DBSIZE lets a follower catch up.
	replies, err := m.cluster.Run(0, new(bulk.Pipeline).Add("SESSION", "KEEPALIVE", m.writer.Session()).Add("DBSIZE").Add("INFO", "memory", "stats"))
	if err == nil {
		err = bulk.FirstError(replies...)
	}
	if err != nil {
		return err
	}
	w, info := &m.evictions, bulk.ParseInfo(replies[2])
	evicted, sameNode := info.Int("evicted_keys"), w.connection == m.cluster.Connections()
	w.rising = sameNode && evicted > w.evicted
	w.suspected = w.suspected || !sameNode || evicted != w.evicted
	w.allowed = w.allowed || info["maxmemory_policy"] != "noeviction"
	w.connection, w.evicted = m.cluster.Connections(), evicted
	if w.rising { // a replayed command may have recreated part of an evicted key
		for _, changed := range []keySet{m.dirty, m.postponed} {
			for k := range changed {
				m.markStale(k)
			}
		}
	}
	return nil
}

// restoreLost copies the keys that the cluster lacks. It compares key counts, and lists the source's keys only if
// those leave a doubt. m.evictions.suspected is set afterwards if it has to be repeated.
func (m *migration) restoreLost() error {
	w := &m.evictions
	if err := m.pollEvictions(); err != nil {
		return err
	}
	possible := w.suspected || w.allowed
	w.suspected = false
	complete, lacking, err := m.compareCounts()
	if err == nil && !complete && (possible || lacking) {
		err = m.scanShards("looking for lost keys", m.reconcileAbsent)
	}
	if err == nil {
		err = m.pollEvictions()
	}
	if err != nil {
		w.suspected = true
		return err
	}
	if !w.rising {
		w.rounds = 0
	} else if w.rounds++; w.rounds == evictionRounds {
		return errors.New("the cluster keeps evicting keys; raise its maxmemory and run this command again")
	}
	return nil
}

// keyCount is a number of keys in the selected databases.
type keyCount struct{ all, withoutTTL int64 }

func (c *keyCount) add(info bulk.Info, s bulk.Selection) {
	for name, value := range info {
		var db int
		var keys, expires int64
		if !strings.HasPrefix(name, "db") {
			continue
		}
		if _, err := fmt.Sscanf(name+" "+value, "db%d keys=%d,expires=%d", &db, &keys, &expires); err == nil && s.HasDB(db) {
			c.all, c.withoutTTL = c.all+keys, c.withoutTTL+keys-expires
		}
	}
}

// compareCounts counts the keys of both sides at the same replication offset, where the cluster has no key that the source lacks.
// Neither result is set if the counts do not tell: Redis also counts keys that have expired, and nothing counts by pattern.
func (m *migration) compareCounts() (complete, lacking bool, err error) {
	if m.Selection.Match != "" {
		return false, false, nil
	}
	var want, got keyCount
	for _, sh := range m.shards {
		v, err := ask(sh.source, 0, "INFO")
		info := bulk.ParseInfo(v)
		if err == nil && sh.replica != nil {
			err = m.catchUp(sh, info)
		}
		if err != nil {
			return false, false, err
		}
		want.add(info, m.Selection)
	}
	replies, err := m.cluster.Run(0, new(bulk.Pipeline).Add("EXISTS", CheckpointKey).Add("INFO", "keyspace"))
	if err != nil {
		return false, false, err
	}
	got.add(bulk.ParseInfo(replies[1]), m.Selection)
	absent := int64(len(m.skipped))
	if m.Selection.HasDB(0) {
		absent -= replies[0].Int
	}
	return want.all > 0 && got.all+absent == want.all, got.withoutTTL+absent < want.withoutTTL, nil
}

// reconcileAbsent reconciles those keys of the source that the cluster lacks.
func (m *migration) reconcileAbsent(sh *shard, db int, page []string) error {
	page = slices.DeleteFunc(page, func(key string) bool { return m.isSkipped(bulk.Key{DB: db, Name: key}) })
	if len(page) == 0 {
		return nil
	}
	if n, err := ask(m.cluster, db, append([]string{"EXISTS"}, page...)...); err != nil || n.Int == int64(len(page)) {
		return err
	}
	lost, err := absentFrom(m.cluster, db, page)
	if err != nil {
		return err
	}
	return m.reconcileGroups(sh, db, lost)
}
