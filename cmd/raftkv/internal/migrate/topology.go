package migrate

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/zeebo/xxh3"

	"github.com/raftkv/raftkv/cmd/raftkv/internal/bulk"
	"github.com/raftkv/raftkv/internal/hashslot"
	"github.com/raftkv/raftkv/resp"
)

// topology says which servers hold the source's keys.
type topology struct {
	addrs []string // of the primaries, ordered by their lowest slot; one unless the source is a Redis Cluster
	owner []int    // index into addrs by hash slot; nil unless the source is a Redis Cluster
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

// connect finds the source's servers and connects to each. disconnect undoes it, also after an error.
func (m *migration) connect() error {
	found, err := m.discover()
	if err != nil {
		return err
	}
	m.topology, m.shards = found, nil
	for i, addr := range found.addrs {
		s, err := dialSource(m.ctx, m.server(addr))
		if err != nil {
			return err
		}
		m.shards = append(m.shards, &shard{index: i, source: s})
		if err := m.requireCurrent(s, s.info); err != nil {
			return err
		}
	}
	return m.requireSettledSlots()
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

func (m *migration) server(addr string) bulk.Server {
	s := m.Source
	s.Addr = addr
	return s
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

// confirmTopology checks before the switch that no other server has taken writes.
func (m *migration) confirmTopology() error {
	if !m.sharded() && m.MasterName == "" {
		return nil
	}
	now, err := m.discover()
	switch {
	case err != nil:
		return err
	case now.layout() != m.layout():
		return slotsMove("their owners changed")
	case !slices.Equal(now.addrs, m.addrs):
		return fromSource(errors.New("a failover has changed the primary"))
	}
	return m.requireSettledSlots()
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

func (m *migration) discover() (topology, error) {
	if m.MasterName != "" {
		addr, err := m.askSentinel()
		return topology{addrs: []string{addr}}, err
	}
	t, err := m.askNode(m.Source.Addr)
	for i := 0; err != nil && m.sharded() && i < len(m.addrs); i++ { // the node that was given may be the one that failed
		t, err = m.askNode(m.addrs[i])
	}
	return t, err
}

func (m *migration) askNode(addr string) (topology, error) {
	s, err := dialSource(m.ctx, m.server(addr))
	if err != nil {
		return topology{}, err
	}
	defer func() { s.conn.Close() }()
	if s.info["cluster_enabled"] != "1" {
		return topology{addrs: []string{addr}}, nil
	}
	slots, err := ask(s, 0, "CLUSTER", "SLOTS")
	if err != nil {
		return topology{}, err
	}
	return parseSlots(slots, addr)
}

// parseSlots reads the reply of CLUSTER SLOTS that the node at asked gave.
func parseSlots(reply resp.Value, asked string) (topology, error) {
	primaries := make([]string, hashslot.Count)
	for _, r := range reply.Array {
		if len(r.Array) < 3 || len(r.Array[2].Array) < 2 || r.Array[0].Int < 0 || r.Array[1].Int >= hashslot.Count {
			return topology{}, errors.New("source: unexpected reply to CLUSTER SLOTS")
		}
		host, port := r.Array[2].Array[0].Text(), r.Array[2].Array[1].Text()
		if host == "" { // the node does not know its address, or clients share one
			host, _, _ = net.SplitHostPort(asked)
		}
		addr := net.JoinHostPort(host, port)
		for slot := r.Array[0].Int; slot <= r.Array[1].Int; slot++ {
			primaries[slot] = addr
		}
	}
	t := topology{owner: make([]int, hashslot.Count)}
	for slot, addr := range primaries {
		if addr == "" {
			return topology{}, fromSource(fmt.Errorf("slot %d of the Redis Cluster has no primary; see redis-cli --cluster check", slot))
		}
		if t.owner[slot] = slices.Index(t.addrs, addr); t.owner[slot] < 0 {
			t.owner[slot], t.addrs = len(t.addrs), append(t.addrs, addr)
		}
	}
	return t, nil
}

// askSentinel returns the address of the primary. A Sentinel without a password of its own
// is asked without one first, and then with that of Redis.
func (m *migration) askSentinel() (string, error) {
	query := func(s bulk.Server) (resp.Value, error) {
		conn, err := s.Dial(m.ctx)
		if err != nil {
			return resp.Value{}, err
		}
		defer conn.Close()
		return conn.Do("SENTINEL", "GET-MASTER-ADDR-BY-NAME", m.MasterName)
	}
	sentinel := m.Source
	sentinel.User, sentinel.Password = "", m.SentinelPassword
	v, err := query(sentinel)
	if replyCode(err) == "NOAUTH" && m.Source.Password != "" {
		v, err = query(m.Source)
	}
	switch {
	case err != nil:
		return "", dialFailed(fmt.Errorf("ask the Sentinel at %s: %w", sentinel.Addr, err))
	case len(v.Array) != 2:
		return "", fmt.Errorf("the Sentinel at %s knows no master named %q", sentinel.Addr, m.MasterName)
	}
	return net.JoinHostPort(v.Array[0].Text(), v.Array[1].Text()), nil
}

// sentinelError says how to migrate through the Sentinel that gave this INFO.
func sentinelError(info bulk.Info) error {
	var names []string
	for i := range info.Int("sentinel_masters") {
		name, _, _ := strings.Cut(strings.TrimPrefix(info[fmt.Sprint("master", i)], "name="), ",")
		if name == "" {
			break
		}
		names = append(names, name)
	}
	return fmt.Errorf("the source is a Sentinel; choose a master with --master-name: %s", cmp.Or(strings.Join(names, ", "), "it monitors none"))
}
