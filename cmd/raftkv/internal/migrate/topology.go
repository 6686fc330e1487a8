package migrate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/zeebo/xxh3"

	"github.com/raftkv/raftkv/cmd/raftkv/internal/bulk"
	"github.com/raftkv/raftkv/internal/hashslot"
)

// topology says which servers hold the source's keys.
type topology struct {
	addrs []string // of the primaries, ordered by their lowest slot; one unless the source is a Redis Cluster
	owner []int    // index into addrs by hash slot; nil unless the source is a Redis Cluster
	ids   []string // of the primaries; unlike their addresses, all nodes of a Redis Cluster agree on them
	peers []string // addresses of the Redis Cluster's nodes, or of the other Sentinels
}

// sharded reports whether the source is a Redis Cluster, even one of a single shard.
func (t topology) sharded() bool { return t.owner != nil }

// shardOf returns the index of the server that holds a key.
func (t topology) shardOf(key string) int {
	if !t.sharded() {
		return 0
	}
	return t.owner[hashslot.Of(key)]
}

// layout identifies the assignment of slots to shards. A failover does not change it.
func (t topology) layout() string {
	if !t.sharded() {
		return ""
	}
	return fmt.Sprintf("%016x", xxh3.HashString(fmt.Sprint(t.owner)))
}

// requireSame returns an error if other servers now hold the keys.
func (t topology) requireSame(now topology) error {
	switch {
	case !slices.Equal(now.owner, t.owner):
		return slotsMove("their owners changed")
	case !slices.Equal(now.ids, t.ids):
		return fromSource(errors.New("a failover has changed the primary"))
	}
	return nil
}

// slotsMove returns the error that ends a migration from a Redis Cluster that is resharded.
// Two streams then carry the same key, and nothing orders them.
func slotsMove(format string, args ...any) error {
	return fmt.Errorf("slots of the Redis Cluster are moving or have moved (%s); let the resharding finish, then run this command again with --replace",
		fmt.Sprintf(format, args...))
}

// shard is one server of the source.
type shard struct {
	index   int
	source  *source
	replica *replica  // nil in SCAN mode
	at      *position // in the migration's checkpoint; nil until the cluster holds a copy
	touched keySet    // if not nil, it collects the keys of replayed commands
}

// connect finds the source's servers and connects to each, until ctx ends. disconnect undoes it, also after an error.
func (m *migration) connect(ctx context.Context) error {
	found, err := m.finder.find(ctx)
	if err != nil {
		return err
	}
	m.topology, m.shards = found, nil
	m.finder.learn(found)
	for i, addr := range found.addrs {
		s, err := dialSource(ctx, m.finder.server(addr))
		if err != nil {
			return err
		}
		m.shards = append(m.shards, &shard{index: i, source: s})
		if err := m.requireCurrent(s, s.info); err != nil {
			return err
		}
		m.warnOfTouching(s)
	}
	return m.requireSettledSlots()
}

// warnOfTouching says once that reading all keys changes which of them the source evicts.
func (m *migration) warnOfTouching(s *source) {
	policy := s.info["maxmemory_policy"]
	if m.warnedOfTouching || !s.touches || s.info["role"] != "master" || s.info.Int("maxmemory") == 0 ||
		!strings.HasSuffix(policy, "-lru") && !strings.HasSuffix(policy, "-lfu") {
		return
	}
	m.warnedOfTouching = true
	m.Event("warning: %s evicts by %s and does not accept CLIENT NO-TOUCH (Redis 7.2), so migrating counts as a use of every key; "+
		"a replica as the source avoids that", s.server.Addr, policy)
}

func (m *migration) disconnect() {
	for _, sh := range m.shards {
		sh.source.conn.Close()
		sh.detach()
	}
	m.shards = nil
}

func (sh *shard) detach() {
	if sh.replica != nil {
		sh.replica.close()
		sh.replica = nil
	}
}

// requireCurrent refuses a server that may lack writes, given its INFO replication.
func (m *migration) requireCurrent(s *source, info bulk.Info) error {
	switch {
	case info["role"] != "slave":
		return nil
	case m.sharded() || m.MasterName != "":
		return fromSource(fmt.Errorf("%s is no longer a primary", s.server.Addr))
	case info["master_link_status"] == "down":
		return fromSource(fmt.Errorf("%s is a replica whose link to its primary is down, so its data may be stale; repair the link, or migrate from the primary", s.server.Addr))
	}
	return nil
}

// confirmTopology checks that no other server has taken writes. Of a Redis Cluster it asks
// only the primaries, each of which knows best which slots it has given away.
func (m *migration) confirmTopology() error {
	if m.MasterName != "" {
		now, err := m.finder.recheck(m.ctx)
		if err != nil {
			return err
		}
		return m.requireSame(now)
	}
	// Open slots come first: one that closes between the two questions has a new owner by the second.
	err := m.requireSettledSlots()
	for i := 0; err == nil && m.sharded() && i < len(m.shards); i++ {
		var now topology
		if now, err = m.shards[i].source.slots(); err == nil {
			err = m.requireSame(now)
		}
	}
	return err
}

// requireSettledSlots refuses a slot that is half migrated, which only the two nodes involved report.
func (m *migration) requireSettledSlots() error {
	for i := 0; m.sharded() && i < len(m.shards); i++ {
		s := m.shards[i].source
		nodes, err := s.try("CLUSTER", "NODES") // if it is refused, a redirection will tell
		if err != nil {
			return err
		}
		for word := range strings.FieldsSeq(nodes.Text()) {
			if word[0] == '[' && (strings.Contains(word, "->-") || strings.Contains(word, "-<-")) {
				slot, _, _ := strings.Cut(word[1:], "-")
				return slotsMove("slot %s is open on %s", slot, s.server.Addr)
			}
		}
	}
	return nil
}
