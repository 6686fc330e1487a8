package resp_test

import (
	"context"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/node"
	"github.com/raftkv/raftkv/server/access"
	"github.com/raftkv/raftkv/server/resp"
	"github.com/raftkv/raftkv/server/resp/resptest"
)

// followerOfThree returns node 1 of a cluster that node 2 leads.
func followerOfThree() *resptest.Memory {
	m := resptest.NewMemory()
	m.SetStatus(func(s *node.Status) {
		s.Role, s.Leader, s.Term = "follower", "2", 7
		s.Members = []node.MemberStatus{{ID: "1", Client: "a:1"}, {ID: "2", Client: "b:2"}, {ID: "3", Client: "[::1]:3"}}
	})
	return m
}

func (k *talker) expectParts(request string, parts ...string) {
	k.t.Helper()
	got := k.say(request)
	for _, part := range parts {
		if !strings.Contains(got, part) {
			k.t.Errorf("%s: no %q in %q", request, part, got)
		}
	}
}

func TestSentinelDiscovery(t *testing.T) {
	m := followerOfThree()
	addr, _ := resptest.Start(t, m, resp.Config{MasterName: "jobs", Connected: func(id string) bool { return id == "2" }})
	k := newTalker(t, addr)
	k.expect("[b 2]", "sentinel get-master-addr-by-name jobs")
	k.expect("nil", "sentinel get-master-addr-by-name mymaster")
	k.expect("-ERR No such master with that name", "sentinel master mymaster")
	k.expectParts("sentinel masters", "[[name jobs ip b port 2 ", "flags master ", "config-epoch 7 num-slaves 2 num-other-sentinels 2 quorum 2")
	k.expectParts("sentinel replicas jobs", "ip a port 1", "1 flags slave ", "ip ::1 port 3", "3 flags s_down,slave,disconnected")
	k.expectParts("sentinel sentinels jobs", "ip b port 2", "2 flags sentinel ", "last-hello-message 0")
	k.expectParts("sentinel ckquorum jobs", "+OK 2 usable")
	k.expect("+OK", "sentinel failover jobs")
	k.expect(":1", "sentinel reset j*")
	k.expect(":0", "sentinel reset mymaster")
	for _, leader := range []string{"", "3"} { // none, and one that is unreachable
		m.SetStatus(func(s *node.Status) { s.Leader, s.SilenceSeconds = leader, 60 })
		k.expectParts("sentinel get-master-addr-by-name jobs", "-IDONTKNOW ")
		k.expect("nil", "sentinel get-master-addr-by-name mymaster")
		k.expectParts("sentinel master jobs", "flags s_down,master,disconnected")
		k.expectParts("sentinel replicas jobs", "3 flags s_down,slave,disconnected")
		k.expectParts("sentinel ckquorum jobs", "+OK 2 usable")
		k.expectParts("sentinel failover jobs", "-NOGOODSLAVE")
	}
}

func TestSentinelFailoverAtAFollower(t *testing.T) {
	m := followerOfThree()
	m.SetStatus(func(s *node.Status) { s.ID, s.Role = "2", "leader" })
	_, leader := resptest.Start(t, m, resp.Config{})
	addr, _ := resptest.Start(t, followerOfThree(), resp.Config{Ask: func(_ context.Context, q []byte) [][]byte { return [][]byte{leader.Answer(q)} }})
	k := newTalker(t, addr)
	k.expectParts("sentinel failover mymaster", "-NOGOODSLAVE")
	m.SetStatus(func(s *node.Status) { s.Members[0].Active = true })
	k.expect("+OK", "sentinel failover mymaster")
	m.SetStatus(func(s *node.Status) { s.Term++ })
	k.expectParts("sentinel failover mymaster", "-UNKNOWNOUTCOME")
}

func TestSentinelEvents(t *testing.T) {
	m := followerOfThree()
	addr, s := resptest.Start(t, m, resp.Config{})
	c, channel, pattern, app := newTalker(t, addr), newTalker(t, addr), newTalker(t, addr), newTalker(t, addr)
	channel.say("subscribe +switch-master")
	pattern.say("psubscribe [-+]slave")
	app.say("psubscribe *")
	c.expectParts("publish +switch-master forged", "-ERR")
	m.SetStatus(func(s *node.Status) { s.Leader = "3" })
	if got := channel.hear(); got != "[message +switch-master mymaster b 2 ::1 3]" {
		t.Errorf("channel: %s", got)
	}
	if got := pattern.hear(); got != "[pmessage [-+]slave +slave slave a:1 a 1 @ mymaster ::1 3]" {
		t.Errorf("pattern: %s", got)
	}
	m.SetStatus(func(s *node.Status) { s.Leader = "2" })
	beginShutdown(t, s, c)
	if got := channel.rest(); !strings.Contains(got, "mymaster ::1 3 b 2") {
		t.Errorf("a stopping node did not announce its successor: %q", got)
	}
	if got := app.rest(); got != "" {
		t.Errorf("an application's pattern got %q", got)
	}
}

func TestSentinelPort(t *testing.T) {
	cfg := resp.Config{Presentation: resp.AsSentinel, SentinelPortOffset: 20000, Access: access.NewStore(resp.Catalog(), "secret", nil)}
	k := newTalker(t, resptest.Serve(t, resp.New(cfg, followerOfThree(), nil)))
	k.expectParts("sentinel masters", "-NOAUTH")
	k.expectParts("hello 2 auth default secret", "mode sentinel modules")
	k.expect("[sentinel [mymaster]]", "role")
	k.expectParts("info", "redis_mode:sentinel", "master0:name=mymaster,status=ok,address=b:2,slaves=2,sentinels=3")
	k.expect("[b 2]", "sentinel get-master-addr-by-name mymaster")
	k.expectParts("sentinel sentinels mymaster", "ip b port 20002")
	k.expectParts("sentinel failover mymaster", "-ERR")
	for _, request := range []string{"get k", "set k v", "eval x 0", "publish a b", "acl list", "raft status", "client kill id 1", "shutdown"} {
		k.expectParts(request, "-ERR unknown")
	}
}

func TestStandaloneFollowerIsAMaster(t *testing.T) {
	addr, _ := resptest.Start(t, followerOfThree(), resp.Config{Presentation: resp.AsStandalone})
	k := newTalker(t, addr)
	k.expect("[master :0 []]", "role")
	k.expectParts("hello", "mode standalone role master")
	k.expectParts("info", "\nrole:master", "connected_slaves:0", "cluster_enabled:0", "raft_role:follower")
	for _, request := range []string{"cluster info", "cluster nodes", "cluster countkeysinslot 0"} {
		k.expect("-ERR This instance has cluster support disabled", request)
	}
}

// Predis, redis-rs and redis-client refuse a listed replica whose ROLE is master.
func TestStandaloneNodesAreNotListedAsReplicas(t *testing.T) {
	for _, cfg := range []resp.Config{{Presentation: resp.AsStandalone}, {Presentation: resp.AsSentinel, HideReplicas: true}} {
		m := followerOfThree()
		addr, _ := resptest.Start(t, m, cfg)
		k, events := newTalker(t, addr), newTalker(t, addr)
		k.expect("[]", "sentinel replicas mymaster")
		k.expectParts("sentinel master mymaster", "num-slaves 0 num-other-sentinels 2")
		events.say("psubscribe +*")
		for _, step := range [][2]string{{"3", "b 2 ::1 3"}, {"2", "::1 3 b 2"}} { // no +slave lies between them
			m.SetStatus(func(s *node.Status) { s.Leader = step[0] })
			if got := events.hear(); got != "[pmessage +* +switch-master mymaster "+step[1]+"]" {
				t.Errorf("%v: %s", cfg.Presentation, got)
			}
		}
	}
}

// StackExchange.Redis takes a server for a Sentinel if SENTINEL MASTERS succeeds and its user may not run INFO.
func TestClientPortWithoutSentinel(t *testing.T) {
	m := followerOfThree()
	addr, s := resptest.Start(t, m, resp.Config{NoSentinel: true})
	k, events := newTalker(t, addr), newTalker(t, addr)
	k.expectParts("sentinel masters", "-ERR unknown command")
	k.expect("[nil]", "command info sentinel")
	events.say("subscribe +switch-master")
	m.SetStatus(func(s *node.Status) { s.Leader = "3" })
	beginShutdown(t, s, k) // which would announce the successor
	if got := events.rest(); got != "" {
		t.Errorf("a subscriber got %q", got)
	}
}
