package daemon

import (
	"crypto/tls"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/raftkv/raftkv/config"
	"github.com/raftkv/raftkv/node"
	"github.com/raftkv/raftkv/server/httpapi"
	"github.com/raftkv/raftkv/server/resp"
)

// clientConfig is what the YAML says of clients.
func (d *daemon) clientConfig() resp.Config {
	c := d.cfg
	return resp.Config{
		Memory: d.limit.memory, RequestBytes: d.shares.requestBytes(), ScriptBytes: d.shares.scriptBytes(),
		Frequency: d.limit.frequency, CursorBytes: max(d.shares.share(64), 4<<20),
		CallBytes: d.shares.conversionBytes(), Pool: &d.pool, MayConnect: d.pressure.mayConnect,
		MakeRoom:  func(bytes int64) bool { return d.lastBudget().makeRoom(bytes) },
		Databases: c.Redis.Databases, Clients: c.Redis.Clients, Pipeline: c.Redis.Pipeline, OutputBytes: int(c.Redis.OutputBytes),
		KeyBytes: int(c.Limits.KeyBytes), ValueBytes: int(c.Limits.ValueBytes), CommandBytes: int(c.Limits.CommandBytes),
		WriteTimeout: c.Redis.WriteTimeout, Access: d.access, Moved: c.Redis.Follower == "moved", Encrypted: d.clientTLS != nil, Stop: func() { d.fail(nil) }, Feed: d.feed, Events: c.Redis.NotifyKeyspaceEvents, Version: d.version, Log: d.log, LogLevel: d.control.level,
		CloseUnavailable: c.Redis.OnUnavailable == "close", Presentation: d.presentation(), MasterName: c.Sentinel.MasterName,
		NoSentinel: !c.Sentinel.OnClientPort, CutOffAfter: cutOffAfter(c),
	}
}

// cutOffAfter is how long a node has no leader before it ends subscriptions, tracking and watches.
// No ordinary election takes as long.
func cutOffAfter(c config.Config) time.Duration {
	return max(10*c.Raft.ElectionTimeout(), 5*time.Second)
}

// listenClients binds the port of clients, last of all.
func (d *daemon) listenClients() (net.Listener, error) {
	c := d.cfg
	ln, err := d.listen(c.Redis.Listen)
	if err != nil {
		return nil, fmt.Errorf("listen for clients on %s: %w; free the address or choose another", c.Redis.Listen, err)
	}
	if c.Redis.UnixSocket != "" {
		if d.socket, err = listenUnix(c.Redis.UnixSocket, c.Redis.UnixSocketAccess); err != nil {
			ln.Close()
			return nil, err
		}
	}
	if d.clientTLS != nil {
		ln = tls.NewListener(ln, d.clientTLS)
	}
	clients := d.clientConfig()
	clients.Scripts, clients.Waits, clients.Ask, clients.Connected, clients.View = d.scripts, d.waits, d.peers.Ask, d.connected, d.view
	clients.Now, clients.OutOfService = d.now, d.refusesClients
	clients.ExportRDB, clients.RefreshStatus = d.exportRDB, d.node.RefreshStatus
	d.clients = resp.New(clients, backend{d}, &admin{d})
	d.peers.Answer(d.answer)
	d.attachHTTP(c)
	d.control.serves(d)
	return ln, nil
}

// attachHTTP serves /v1 by the limits of c, from the next request on.
func (d *daemon) attachHTTP(c config.Config) {
	d.http.Attach(httpapi.API{
		Backend: httpBackend{d}, Feed: d.feed, Users: d.access, Backup: d.backup, Hosts: strings.Fields(c.HTTP.Hosts),
		KeyBytes: int(c.Limits.KeyBytes), ValueBytes: int(c.Limits.ValueBytes), CommandBytes: int(c.Limits.CommandBytes),
		Databases: c.Redis.Databases, Requests: c.HTTP.Requests, BodyBytes: int64(c.HTTP.BodyBytes), WriteTimeout: c.HTTP.WriteTimeout,
		CutOffAfter: cutOffAfter(c), ResponseBytes: int64(d.shares.conversionBytes()), Pool: &d.pool, OutOfService: d.refusesClients,
	})
}

// httpBackend is backend for the other interface.
type httpBackend struct{ d *daemon }

func (b httpBackend) Connect(s node.Sink) httpapi.Submitter { return b.d.node.Connect(s) }
func (b httpBackend) Status() node.Status                   { return b.d.nodeStatus() }

// backend gives the servers their view of the node.
type backend struct{ d *daemon }

func (b backend) Connect(s node.Sink) resp.Submitter { return b.d.node.Connect(s) }
func (b backend) Status() node.Status                { return b.d.nodeStatus() }
