package failover

import (
	"errors"
	"net"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/raftkv/raftkv/selftest"
	"github.com/raftkv/raftkv/test/compat/cluster"
)

// The first Sentinel in the clients' list loses its peers, but clients still reach it. Its client port answers
// SENTINEL; that of the other nodes does not.
func TestCutOffNodeDoesNotStopSentinelClients(t *testing.T) {
	port := func(node int) string { return cluster.Host(0) + ":" + strconv.Itoa(25000+node) }
	must(t, cluster.CheckFree(port(1), port(2), port(3)))
	c := start(t, selftest.Options{Bin: build(t), YAML: "redis: {standalone: true}\n", Wrap: func(node int, argv []string) []string {
		return append([]string{"env", "RAFTKV_SENTINEL_LISTEN=" + port(node), "RAFTKV_SENTINEL_ON_CLIENT_PORT=" + strconv.FormatBool(node == 1)}, argv...)
	}})
	c.Close()
	links, err := selftest.NewLinks(c)
	must(t, err)
	t.Cleanup(links.Close)
	must(t, c.Start())
	must(t, c.Ready(deadline(t)))
	second := redis.NewSentinelClient(&redis.Options{Addr: c.Nodes[1].Client})
	defer second.Close()
	if err := second.Masters(deadline(t)).Err(); err == nil || !strings.Contains(err.Error(), "unknown command") {
		t.Errorf("with sentinel.on_client_port: false, SENTINEL MASTERS gives %v", err)
	}
	// Lettuce, Redisson and fred move on only from a port that refuses connections.
	await := func(what string, want error) {
		must(t, selftest.Until(deadline(t), what, func() (bool, error) {
			nc, err := net.Dial("tcp", port(1))
			if err == nil {
				nc.Close()
			}
			return errors.Is(err, want), err
		}))
	}

	links.Isolate(c.Nodes[0])
	await("the Sentinel port to close", syscall.ECONNREFUSED)
	advance(t, map[string]*output{
		"Predis, client port":   spawn(t, "php", "predis.php", "a", "sentinel", c.Nodes[0].Client, port(2), port(3)),
		"Predis, Sentinel port": spawn(t, "php", "predis.php", "b", "sentinel", port(1), port(2), port(3)),
	})
	links.Heal()
	await("the Sentinel port to reopen", nil)
}
