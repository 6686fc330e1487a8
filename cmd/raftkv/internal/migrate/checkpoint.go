package migrate

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/raftkv/raftkv/cmd/raftkv/internal/bulk"
	"github.com/raftkv/raftkv/resp"
)

// CheckpointKey exists in database 0 while a migration is unfinished.
const CheckpointKey = "raftkv:migrate"

// checkpoint is the value of CheckpointKey.
type checkpoint struct {
	Session   string     `json:"session"`             // of the only run that may write
	Copied    bool       `json:"copied"`              // the initial copy is complete
	Selection string     `json:"selection,omitempty"` // as bulk.Selection.String gives it
	Layout    string     `json:"layout,omitempty"`    // of a Redis Cluster's slots
	Shards    []position `json:"shards"`
}

// position is how far one server of the source has been followed.
type position struct {
	History string `json:"history"` // its replication id, or its run id in SCAN mode
	Offset  int64  `json:"offset"`  // bytes of the replication stream that are applied
	DB      int    `json:"db"`      // selected in the stream at Offset
	Addr    string `json:"addr"`
	RunID   string `json:"run_id"`
}

// String encodes the checkpoint. Earlier releases keep one position in the outer object; a history
// that no server has makes them refuse to continue.
func (c *checkpoint) String() string {
	b, _ := json.Marshal(struct { // cannot fail for these fields
		*checkpoint
		History string `json:"history"`
	}{c, "see shards"})
	return string(b)
}

func (c *checkpoint) parse(b []byte) error {
	*c = checkpoint{}
	if err := json.Unmarshal(b, c); err != nil || len(c.Shards) > 0 {
		return err
	}
	c.Shards = make([]position, 1)
	return json.Unmarshal(b, &c.Shards[0])
}

// takeOver loads the checkpoint of an earlier run, or checks that the cluster may be overwritten.
func (m *migration) takeOver() error {
	for {
		v, err := m.cluster.Do("GETV", CheckpointKey)
		switch {
		case err != nil:
			return err
		case v.Kind == resp.KindNull:
			m.at = checkpoint{}
			return m.requireEmpty()
		case m.DryRun:
			return nil
		case len(v.Array) != 2 || m.at.parse(v.Array[0].Bytes) != nil:
			return fmt.Errorf("key %s is not a migration checkpoint; delete it first", CheckpointKey)
		case !m.Replace && m.at.Selection != m.Selection.String():
			return cannotContinue("it was made with other values of --db and --match (" + cmp.Or(m.at.Selection, "none") + ")")
		case m.at.Session == m.writer.Session():
			m.writer.Trailer = m.saveCheckpoint
			return nil
		}
		// The earlier run may have a transaction in flight. After its session is closed, that
		// has either changed the checkpoint's version or will never be applied.
		p := new(bulk.Pipeline).Add("SESSION", "CLOSE", m.at.Session)
		m.at.Session = m.writer.Session()
		replies, err := m.cluster.Run(0, p.Add("SETV", CheckpointKey, v.Array[1].Text(), m.at.String()))
		if err != nil {
			return err
		}
		if err := bulk.FirstError(replies[1]); err != nil {
			if m.full = replyCode(err) == "OOM"; m.full { // startOver claims it
				return nil
			}
			return err
		}
	}
}

// claim is takeOver for a run that cannot go on in a full cluster.
func (m *migration) claim() error {
	m.full = false
	if err := m.takeOver(); err != nil || !m.full {
		return err
	}
	return errors.New("the cluster is above its maxmemory; raise that or delete data, then run this command again")
}

func (m *migration) saveCheckpoint() []string { return []string{"SET", CheckpointKey, m.at.String()} }

func (m *migration) requireEmpty() error {
	if m.Replace {
		return nil
	}
	if !m.Selection.All() {
		_, err := m.scan(m.cluster, "looking for existing keys", func(db int, keys []string) error {
			if len(keys) > 0 {
				return fmt.Errorf("the cluster already has selected keys, such as %.60q in database %d; --replace deletes the selected keys first", keys[0], db)
			}
			return nil
		})
		return err
	}
	_, keys, err := m.keyspace(m.cluster)
	if err == nil && keys > 0 {
		return fmt.Errorf("the cluster is not empty (keys: %d); --replace deletes its keys first", keys)
	} else if err != nil {
		return err
	}
	libraries, err := m.cluster.Do("FUNCTION", "LIST")
	if n := len(libraries.Array); n > 0 {
		return fmt.Errorf("the cluster is not empty (function libraries: %d); --replace deletes them first", n)
	}
	return err
}

// resumable reports whether the cluster holds a complete copy that is to be continued.
func (m *migration) resumable() bool { return m.at.Copied && !m.Replace && !m.full }

func cannotContinue(reason string) error {
	return fmt.Errorf("the cluster holds a copy that this source cannot continue: %s; "+
		"--replace deletes the copy and starts over, and \"raftkv del %s\" keeps it as it is", reason, CheckpointKey)
}

// requireLayout checks that the checkpoint has a position for each shard.
func (m *migration) requireLayout() error {
	switch {
	case m.Replace || m.at.Session == "" || m.at.Layout == m.layout() && len(m.at.Shards) == len(m.shards):
		return nil
	case m.sharded() && m.at.Layout != "":
		return slotsMove("their owners differ from those of the unfinished migration")
	}
	return cannotContinue("it is another server")
}

// requireHistory protects the cluster from a source that has, for example, restarted without its data.
func (m *migration) requireHistory(sh *shard, history string) error {
	if m.Replace || m.at.Session == "" {
		return nil
	}
	switch was, info := m.at.Shards[sh.index], sh.source.info; {
	case was.History == history:
	case was.RunID != "" && was.RunID == info["run_id"] && info["role"] == "master": // it takes a new id when it drops its backlog
	case was.Addr != "" && was.Addr != sh.source.server.Addr && was.History == info["master_replid2"]: // a failover
	default:
		return cannotContinue("it restarted, or it is another server")
	}
	return nil
}

// history returns the value of position.History for the present connections.
func (sh *shard) history() string {
	if sh.replica == nil {
		return "scan:" + sh.source.info["run_id"]
	}
	return sh.replica.history
}

// bindPositions points each shard at its position in the checkpoint, and records which server it is now.
func (m *migration) bindPositions() {
	for i, sh := range m.shards {
		sh.at = &m.at.Shards[i]
		sh.at.History, sh.at.Addr, sh.at.RunID = sh.history(), sh.source.server.Addr, sh.source.info["run_id"]
	}
}

// startOver deletes the selected keys and marks the cluster as holding an incomplete copy.
func (m *migration) startOver() error {
	if m.full { // only deletions are accepted
		if err := m.deleteSelected(); err != nil {
			return err
		}
		if err := m.claim(); err != nil {
			return err
		}
	}
	fresh := m.at.Session == ""
	m.at = checkpoint{Session: m.writer.Session(), Selection: m.Selection.String(), Layout: m.layout(), Shards: make([]position, len(m.shards))}
	m.bindPositions()
	if fresh {
		// Checking the source took time, in which others may have written.
		if err := m.requireEmpty(); err != nil {
			return err
		}
		old, err := m.cluster.Do("SET", CheckpointKey, m.at.String(), "NX", "GET")
		if err != nil {
			return err
		}
		if old.Kind != resp.KindNull && old.Text() != m.at.String() {
			return errors.New("another migration into this cluster has just started")
		}
	}
	m.verified, m.abortedAt, m.writer.Trailer = false, nil, m.saveCheckpoint
	m.Replace = false // from here on a lost connection resumes
	return m.deleteSelected()
}

func (m *migration) deleteSelected() error {
	if m.Selection.All() {
		m.writer.Command(0, []byte("FLUSHALL"))
		m.writer.Command(0, []byte("FUNCTION"), []byte("FLUSH"))
		return m.writer.Flush()
	}
	_, err := m.scan(m.cluster, "deleting the selected keys", func(db int, keys []string) error {
		if len(keys) == 0 {
			return nil
		}
		for _, key := range keys {
			m.writer.Reserve(len(key))
			m.writer.Command(db, []byte("DEL"), []byte(key))
		}
		return m.writer.Flush()
	})
	return err
}

// finish removes the checkpoint, after which no run touches the cluster without Replace.
func (m *migration) finish() error {
	if err := m.confirmTopology(); err != nil {
		return err
	}
	_, total, err := m.keyspace(m.cluster)
	if err != nil {
		return err
	}
	m.Keys, m.Skipped = total-m.others, nil
	for key, reason := range m.skipped {
		m.Skipped = append(m.Skipped, bulk.Skipped{Key: key, Reason: reason})
	}
	slices.SortFunc(m.Skipped, func(a, b bulk.Skipped) int { return cmp.Or(a.DB-b.DB, cmp.Compare(a.Name, b.Name)) })
	if err := m.syncFunctions(); err != nil {
		return err
	}
	m.writer.Trailer = func() []string { return []string{"DEL", CheckpointKey} }
	return m.writer.Flush()
}
