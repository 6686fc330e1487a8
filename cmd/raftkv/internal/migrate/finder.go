package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/raftkv/raftkv/cmd/raftkv/internal/bulk"
	"github.com/raftkv/raftkv/internal/hashslot"
	"github.com/raftkv/raftkv/resp"
)

const (
	watchInterval = 2 * time.Second
	// recheckTimeout is how long a server may stall when it is asked for a topology that is known already.
	recheckTimeout = 3 * time.Second
)

// finder finds the source's primaries. Copies of it may be used concurrently.
type finder struct {
	given                        bulk.Server
	masterName, sentinelPassword string
	peers                        []string // asked if the given server does not answer
}

func (f finder) server(addr string) bulk.Server {
	s := f.given
	s.Addr = addr
	return s
}

func (f *finder) learn(t topology) {
	f.peers = slices.DeleteFunc(slices.Clone(t.peers), func(addr string) bool { return addr == f.given.Addr })
}

// find returns the topology according to the first server that answers.
func (f finder) find(ctx context.Context) (topology, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	addrs := append([]string{f.given.Addr}, f.peers...)
	return bulk.Hedge(ctx, len(addrs), func(ctx context.Context, i int) (topology, error) {
		if f.masterName != "" {
			return f.askSentinel(ctx, addrs[i])
		}
		return f.askNode(ctx, addrs[i])
	})
}

// recheck is find with a short timeout.
func (f finder) recheck(ctx context.Context) (topology, error) {
	f.given.Timeout = recheckTimeout
	return f.find(ctx)
}

// watch calls abort when the topology is no longer t. Without it, a request to a
// primary that hangs would wait for its timeout although another has taken over.
func (f finder) watch(ctx context.Context, t topology, abort context.CancelCauseFunc) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(watchInterval):
		}
		if now, err := f.recheck(ctx); err == nil && t.requireSame(now) != nil {
			abort(t.requireSame(now))
		}
	}
}

func (f finder) askNode(ctx context.Context, addr string) (topology, error) {
	s, err := dialSource(ctx, f.server(addr))
	if err != nil {
		return topology{}, err
	}
	defer func() { s.conn.Close() }()
	if s.info["cluster_enabled"] != "1" {
		return topology{addrs: []string{addr}}, nil
	}
	return s.slots()
}

func (s *source) slots() (topology, error) {
	reply, err := ask(s, 0, "CLUSTER", "SLOTS")
	if err != nil {
		return topology{}, err
	}
	return parseSlots(reply, s.server.Addr)
}

// parseSlots reads the reply of CLUSTER SLOTS that the node at asked gave.
func parseSlots(reply resp.Value, asked string) (topology, error) {
	t := topology{owner: make([]int, hashslot.Count)}
	primaries, ids := make([]string, hashslot.Count), map[string]string{}
	for _, r := range reply.Array {
		if len(r.Array) < 3 || r.Array[0].Int < 0 || r.Array[1].Int >= hashslot.Count ||
			slices.ContainsFunc(r.Array[2:], func(node resp.Value) bool { return len(node.Array) < 2 }) {
			return topology{}, errors.New("source: unexpected reply to CLUSTER SLOTS")
		}
		for i, node := range r.Array[2:] { // the primary, then its replicas
			host, port := node.Array[0].Text(), node.Array[1].Text()
			if host == "" { // the node does not know its address, or clients share one
				host, _, _ = net.SplitHostPort(asked)
			}
			addr := net.JoinHostPort(host, port)
			if _, seen := ids[addr]; !seen {
				t.peers = append(t.peers, addr)
			}
			if ids[addr] = addr; len(node.Array) > 2 {
				ids[addr] = node.Array[2].Text()
			}
			for slot := r.Array[0].Int; i == 0 && slot <= r.Array[1].Int; slot++ {
				primaries[slot] = addr
			}
		}
	}
	for slot, addr := range primaries {
		switch {
		case addr == "":
			return topology{}, fromSource(fmt.Errorf("slot %d of the Redis Cluster has no primary; see redis-cli --cluster check", slot))
		case slot > 0 && addr == primaries[slot-1]:
			t.owner[slot] = t.owner[slot-1]
		case slices.Contains(t.addrs, addr):
			t.owner[slot] = slices.Index(t.addrs, addr)
		default:
			t.owner[slot], t.addrs, t.ids = len(t.addrs), append(t.addrs, addr), append(t.ids, ids[addr])
		}
	}
	return t, nil
}

// askSentinel asks for the primary and the other Sentinels. A Sentinel without a password
// of its own is asked without one first, and then with that of Redis.
func (f finder) askSentinel(ctx context.Context, addr string) (topology, error) {
	query := func(s bulk.Server) ([]resp.Value, error) {
		conn, err := s.Dial(ctx)
		if err != nil {
			return nil, err
		}
		defer conn.Close()
		replies, err := conn.Run(new(bulk.Pipeline).Add("SENTINEL", "GET-MASTER-ADDR-BY-NAME", f.masterName).Add("SENTINEL", "SENTINELS", f.masterName))
		if err != nil {
			return nil, err
		}
		return replies, bulk.FirstError(replies[0])
	}
	sentinel := f.server(addr)
	sentinel.User, sentinel.Password = "", f.sentinelPassword
	replies, err := query(sentinel)
	if replyCode(err) == "NOAUTH" && f.given.Password != "" {
		replies, err = query(f.server(addr))
	}
	switch {
	case err != nil:
		return topology{}, dialFailed(fmt.Errorf("ask the Sentinel at %s: %w", addr, err))
	case len(replies[0].Array) != 2:
		return topology{}, fmt.Errorf("the Sentinel at %s knows no master named %q", addr, f.masterName)
	}
	primary := []string{net.JoinHostPort(replies[0].Array[0].Text(), replies[0].Array[1].Text())}
	t := topology{addrs: primary, ids: primary, peers: []string{addr}}
	for _, other := range replies[1].Array {
		t.peers = append(t.peers, net.JoinHostPort(bulk.Field(other, "ip").Text(), bulk.Field(other, "port").Text()))
	}
	return t, nil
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
