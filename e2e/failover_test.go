//go:build linux

package e2e

import (
	"bufio"
	"flag"
	"io"
	"net"
	"net/http"
	"testing"

	"github.com/raftkv/raftkv/selftest"
)

var (
	failoverKills    = flag.Int("kills", 2, "leader kills in TestClientsDoNotNoticeFailover")
	failoverFreezes  = flag.Int("freezes", 1, "leader freezes in TestClientsDoNotNoticeFailover")
	failoverRestarts = flag.Int("restarts", 2, "graceful restarts in TestClientsDoNotNoticeFailover")
)

func TestClientsDoNotNoticeFailover(t *testing.T) {
	parallel(t)
	res, err := selftest.Failover{
		Options: selftest.Options{Bin: binary, Dir: t.TempDir(), Host: host(), Voters: 3, YAML: selftest.FailoverYAML},
		Kills:   *failoverKills, Freezes: *failoverFreezes, Restarts: *failoverRestarts,
	}.Do(t.Context())
	if t.Logf("%+v", res); err != nil {
		t.Error(err)
	}
}

// An HTTP request is held while its node starts, and answered if it began before the shutdown.
func TestHTTPAcrossStartAndShutdown(t *testing.T) {
	parallel(t)
	c := prepare(t, selftest.Options{YAML: selftest.FailoverYAML})
	n := c.Nodes[0]
	if err := n.Start(); err != nil {
		t.Fatal(err)
	}
	var nc net.Conn
	until(t, "the HTTP port to open", func() (ok bool, err error) {
		nc, err = net.Dial("tcp", n.HTTP)
		return err == nil, err
	})
	defer nc.Close()
	replies := bufio.NewReader(nc)
	want := func(when string, class int) {
		t.Helper()
		r, err := http.ReadResponse(replies, nil)
		if err != nil {
			t.Fatalf("%s: %v", when, err)
		}
		if body, _ := io.ReadAll(r.Body); r.StatusCode/100 != class {
			t.Fatalf("%s: %s %s", when, r.Status, body)
		}
	}
	const put = "PUT /v1/kv/k HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n"
	io.WriteString(nc, put+"\r\na")
	startAll(t, c)
	want("sent before the cluster existed", 2)

	io.WriteString(nc, put+"Expect: 100-continue\r\n\r\n")
	want("before the body", 1)
	n.Terminate()
	until(t, "the HTTP port to close", func() (bool, error) {
		_, _, err := n.Get(t.Context(), "/livez")
		return err != nil, nil
	})
	io.WriteString(nc, "b")
	want("completed during the shutdown", 2)
	if err := n.Ends(deadline(t), 0); err != nil {
		t.Error(err)
	}
}
