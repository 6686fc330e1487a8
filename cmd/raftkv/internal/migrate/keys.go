package migrate

import (
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/raftkv/raftkv/cmd/raftkv/internal/bulk"
	"github.com/raftkv/raftkv/resp"
)

// pageKeys is how many keys are listed and compared at a time.
const pageKeys = 500

// store is the source or the cluster.
type store interface {
	Run(db int, p *bulk.Pipeline) ([]resp.Value, error)
}

func ask(s store, db int, args ...string) (resp.Value, error) {
	replies, err := s.Run(db, new(bulk.Pipeline).Add(args...))
	if err != nil {
		return resp.Value{}, err
	}
	return replies[0], bulk.FirstError(replies[0])
}

// selects reports whether a key is migrated.
func (m *migration) selects(k bulk.Key) bool {
	return k != bulk.Key{Name: CheckpointKey} && m.Selection.Has(k)
}

func (m *migration) isSkipped(k bulk.Key) bool { return m.skipped[k] != "" }

// keyspace returns the selected databases that hold keys, and the number of all their keys.
func (m *migration) keyspace(s store) (dbs []int, total int64, err error) {
	// A node answers INFO even when it is cut off from the leader, but not DBSIZE.
	replies, err := s.Run(0, new(bulk.Pipeline).Add("DBSIZE").Add("INFO", "keyspace").Add("DBSIZE"))
	if err == nil {
		err = bulk.FirstError(replies...)
	}
	if err != nil {
		return nil, 0, err
	}
	info := bulk.ParseInfo(replies[1])
	// A proxy or a managed service may leave the databases out, which must not pass for an empty source.
	_, listed := info["# Keyspace"]
	listed = listed && min(replies[0].Int, replies[2].Int) == 0
	for name, value := range info {
		var db int
		var keys int64
		if _, err := fmt.Sscanf(name+" "+value, "db%d keys=%d", &db, &keys); err != nil {
			continue
		}
		if listed = true; m.Selection.HasDB(db) {
			dbs, total = append(dbs, db), total+keys
		}
	}
	switch {
	case listed:
		slices.Sort(dbs)
		return dbs, total, nil
	case m.Selection.DB != 0:
		return []int{m.Selection.DB}, 0, nil
	case m.Selection.OneDB || m.sharded():
		return []int{0}, replies[2].Int, nil
	}
	return nil, 0, errors.New("INFO keyspace does not list the databases; migrate one at a time with --db")
}

// scan calls visit with pages of all selected keys that exist throughout the call.
// It returns how many other keys the selected databases hold.
func (m *migration) scan(s store, activity string, visit func(db int, keys []string) error) (others int64, err error) {
	dbs, total, err := m.keyspace(s)
	if err != nil {
		return 0, err
	}
	done := 0
	for _, db := range dbs {
		for cursor, before := "0", others; ; {
			page, err := ask(s, db, "SCAN", cursor, "COUNT", strconv.Itoa(pageKeys))
			if refused(err) && cursor != "0" { // the node that knew the cursor is gone
				cursor, others = "0", before
				continue
			} else if err != nil {
				return 0, err
			}
			if len(page.Array) != 2 {
				return 0, errors.New("unexpected reply to SCAN")
			}
			var keys []string
			for _, key := range page.Array[1].Array {
				if name := key.Text(); m.selects(bulk.Key{DB: db, Name: name}) {
					keys = append(keys, name)
				} else {
					others++
				}
			}
			if err := visit(db, keys); err != nil {
				return 0, err
			}
			done += len(page.Array[1].Array)
			m.Status("%s: %d of %d keys", activity, done, total)
			if cursor = page.Array[0].Text(); cursor == "0" {
				break
			}
		}
	}
	return others, nil
}

// scanShards is scan for every shard.
func (m *migration) scanShards(activity string, visit func(sh *shard, db int, keys []string) error) error {
	for _, sh := range m.shards {
		_, err := m.scan(sh.source, m.describe(activity, sh), func(db int, page []string) error {
			if i := slices.IndexFunc(page, func(key string) bool { return m.shardOf(key) != sh.index }); i >= 0 {
				return slotsMove("%s holds key %.60q of another shard", sh.source.server.Addr, page[i])
			}
			return visit(sh, db, page)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// absentFrom returns those keys that a store lacks.
func absentFrom(s store, db int, keys []string) (absent []string, err error) {
	p := new(bulk.Pipeline)
	for _, key := range keys {
		p.Add("EXISTS", key)
	}
	replies, err := s.Run(db, p)
	for i, exists := range replies {
		if exists.Int == 0 {
			absent = append(absent, keys[i])
		}
	}
	return absent, err
}

// describe names the shard in an activity, if there are several.
func (m *migration) describe(activity string, sh *shard) string {
	if len(m.shards) == 1 {
		return activity
	}
	return fmt.Sprintf("%s shard %d of %d", activity, sh.index+1, len(m.shards))
}

// groupBy returns keys by the number that index gives each, in their order.
func groupBy(keys []string, index func(key string) int) map[int][]string {
	groups := map[int][]string{}
	for _, key := range keys {
		i := index(key)
		groups[i] = append(groups[i], key)
	}
	return groups
}

type keySet map[bulk.Key]struct{}

func (s keySet) has(k bulk.Key) bool {
	_, ok := s[k]
	return ok
}

// byDatabase returns a copy of the set.
func (s keySet) byDatabase() map[int][]string {
	keys := map[int][]string{}
	for k := range s {
		keys[k.DB] = append(keys[k.DB], k.Name)
	}
	return keys
}
