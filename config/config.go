package config

import "time"

// Config is everything that one node is told. One struct a consumer.
//
// The tags: key is the name in YAML; default, min and max are written as in
// YAML, bounds are inclusive; one lists the allowed words; is names the form of
// a text. A text without default may be empty, unless it is required.
type Config struct {
	// Node configures this node's name and storage.
	Node Node `key:"node"`
	// Cluster configures the initial membership.
	Cluster Cluster `key:"cluster"`
	// Redis configures the Redis protocol server.
	Redis Redis `key:"redis"`
	// Sentinel configures how Redis Sentinel clients find the leader.
	Sentinel Sentinel `key:"sentinel"`
	// Peer configures connections between nodes.
	Peer Peer `key:"peer"`
	// HTTP configures the HTTP server: monitoring (/livez /readyz /status /metrics), the web UI and the API (/v1).
	HTTP HTTP `key:"http"`
	// Raft sets the protocol's timers and limits. Prefer the same values on all nodes; different ones are safe.
	Raft Raft `key:"raft"`
	// Snapshot configures snapshots and log compaction.
	Snapshot Snapshot `key:"snapshot"`
	// Limits apply to individual requests and request queues.
	Limits Limits `key:"limits"`
	// Memory bounds the memory of this node and the size of the data. See docs/memory.md.
	Memory Memory `key:"memory"`
	// Feed limits the change history kept for watchers.
	Feed Feed `key:"feed"`
	// Disk configures free space thresholds and disk timeouts.
	Disk Disk `key:"disk"`
	// Backup configures scheduled backups. Use the same settings on all nodes; one node takes each backup.
	Backup Backup `key:"backup"`
	// TLS secures connections. An empty cert leaves them in clear text.
	TLS TLS `key:"tls"`
	// Log configures logging to standard error.
	Log Log `key:"log"`
	// Service configures shutdown and self-checks.
	Service Service `key:"service"`
}

// Node says which node this is and where its data lies.
type Node struct {
	// Name is this node's name. It must be unique in the cluster and must not change.
	Name string `key:"name" is:"name" required:"true"`
	// DataDir holds the log, snapshots and identity. It is created if missing; only one process may use it. A relative
	// path is resolved from the configuration file, or from the working directory if set by a variable or flag.
	DataDir string `key:"data_dir" is:"path" required:"true"`
	// GuardFile is a marker that the node writes once it has data, in an existing directory on a different disk than
	// data_dir. If the data is missing at startup, the node then waits for its disk to be mounted instead of
	// bootstrapping a new cluster. Empty: disabled.
	GuardFile string `key:"guard_file" is:"path"`
	// Priority is this node's preference for leadership. The leader hands over to a healthy, caught-up voter with a
	// higher priority than its own. It does not affect elections.
	Priority int `key:"priority" default:"0" min:"0" max:"1000"`
}

// Cluster says who the other nodes are.
type Cluster struct {
	// Voters are the initial members; use the same list on every node. After bootstrap, the membership and the advertised
	// addresses are stored in the log, but an address that you change here overrides the log. A joining node contacts
	// these nodes. With auto_join these are also the names that may join, and edits apply without a reload.
	Voters []Voter `key:"voters"`
	// Join makes a node with an empty data directory wait to be added to a running cluster as a learner, instead of
	// bootstrapping a new cluster.
	Join bool `key:"join" default:"false"`
	// AutoJoin lets the nodes listed in voters join without a command: a node with an empty data directory replaces the
	// dead member of its name, and a new name becomes a voter. Set it on all nodes. A node that joins receives all
	// data, so a cluster with a password needs tls.peer.
	AutoJoin bool `key:"auto_join" default:"false"`
	// MaxVersion keeps the cluster version from rising above this number while this node is a member, so that an upgrade
	// can be rolled back. Set it with the environment variable: older releases refuse the key in a file. 0: no limit.
	MaxVersion int `key:"max_version" default:"0" min:"0" max:"1000"`
}

// Voter is one of the first members.
type Voter struct {
	// Name is its node.name.
	Name string `key:"name" is:"name" required:"true"`
	// Peer is its address for other nodes.
	Peer string `key:"peer" is:"advertise" required:"true"`
	// Client is its address for Redis clients.
	Client string `key:"client" is:"advertise" required:"true"`
	// HTTP is its HTTP address.
	HTTP string `key:"http" is:"advertise" required:"true"`
}

// Redis is the side of clients.
type Redis struct {
	// Listen is the address to listen on. Empty: this node's client address in cluster.voters, else 127.0.0.1:6479.
	Listen string `key:"listen" is:"listen"`
	// Advertise is the address announced to clients. Empty: this node's client address in cluster.voters, else listen.
	Advertise string `key:"advertise" is:"advertise"`
	// UnixSocket is the path of a unix socket on which clients are served as well, without TLS. Empty: none.
	UnixSocket string `key:"unix_socket" is:"path"`
	// UnixSocketAccess says who may connect to unix_socket: the node's user (mode 600), also its group (660), or everyone (666).
	UnixSocketAccess string `key:"unix_socket_access" default:"group" one:"owner group all"`
	// Databases is the number of databases that clients may select, numbered from 0. Use the same on all nodes.
	// Lowering it hides the keys of higher databases but does not delete them.
	Databases int `key:"databases" default:"16" min:"1" max:"1024"`
	// Clients is the maximum number of connections. It is lowered, with a warning, to fit the open file limit.
	Clients int `key:"clients" default:"10000" min:"1" max:"1000000"`
	// Pipeline is how many commands of one connection may be unanswered at a time; then it isn't read.
	Pipeline int `key:"pipeline" default:"4096" min:"1" max:"1048576"`
	// OutputBytes is the maximum size of unread replies per connection. Above it the node stops reading from the
	// connection, and closes it after write_timeout. At least limits.value_bytes.
	OutputBytes Bytes `key:"output_bytes" default:"64MiB" min:"64KiB" max:"4GiB"`
	// WriteTimeout is how long a client may stop reading replies before it is disconnected.
	WriteTimeout time.Duration `key:"write_timeout" default:"30s" min:"100ms" max:"1h"`
	// PasswordFile is a file with the password of the user default on its first line. It applies until ACL SETUSER
	// changes that user's passwords. Empty: no password. The same on all nodes.
	PasswordFile string `key:"password_file" is:"path"`
	// RecoveryPasswordFile enables the user raftkv-recovery on this node, with all permissions and the password in this
	// file. Set it only to regain access after a lockout.
	RecoveryPasswordFile string `key:"recovery_password_file" is:"path"`
	// Follower says what a node that doesn't lead does with a command on keys: forward it to the
	// leader, or answer MOVED with the leader's address, as Redis Cluster does.
	Follower string `key:"follower" default:"forward" one:"forward moved"`
	// Standalone makes this node report itself as a master without replicas or cluster support, even
	// as a follower. Set it on all nodes, unless clients run in cluster mode or read from Sentinel's replicas:
	// some clients that are given one address refuse a replica, or switch to cluster rules.
	Standalone bool `key:"standalone" default:"false"`
	// OnUnavailable says what happens to a command that the cluster cannot complete in time. error: the client gets
	// UNKNOWNOUTCOME, CLUSTERDOWN, TRYAGAIN or LOADING. close: its connection is closed, for workers that exit
	// on error replies; a client that then retries a write may apply it twice.
	OnUnavailable string `key:"on_unavailable" default:"error" one:"error close"`
	// NotifyKeyspaceEvents are the keyspace notification classes enabled at startup, as in Redis (KEA: all). CONFIG SET
	// changes them. Empty: none.
	NotifyKeyspaceEvents string `key:"notify_keyspace_events"`
}

// Sentinel configures how Redis Sentinel clients find the leader.
type Sentinel struct {
	// MasterName is the name that Sentinel clients ask for. The same on all nodes.
	MasterName string `key:"master_name" default:"mymaster" is:"name"`
	// Listen is an extra address on which this node is only a Sentinel, for clients that check its role. Keep its
	// port at the same distance from that of redis.listen on all nodes. It is closed while the node has no leader, so
	// that clients ask another node. Empty: none.
	Listen string `key:"listen" is:"listen"`
	// OnClientPort makes redis.listen answer SENTINEL and publish Sentinel's events. Turn it off for clients that then
	// take the node for a Sentinel, such as StackExchange.Redis with a user that may not run INFO.
	OnClientPort bool `key:"on_client_port" default:"true"`
	// Auth says who may use sentinel.listen: the users of the client port, or anyone (none), for clients that send
	// their Sentinels no password. That port gives no access to keys.
	Auth string `key:"auth" default:"users" one:"users none"`
}

// Peer is the side of the other nodes.
type Peer struct {
	// Listen is the address to listen on. Empty: this node's peer address in cluster.voters, else 127.0.0.1:6480.
	Listen string `key:"listen" is:"listen"`
	// Advertise is the address announced to other nodes. Empty: this node's peer address in cluster.voters, else listen.
	Advertise string `key:"advertise" is:"advertise"`
	// HandshakeTimeout is how long a new connection has to complete its handshake.
	HandshakeTimeout time.Duration `key:"handshake_timeout" default:"3s" min:"100ms" max:"1m"`
	// BackoffMax is the maximum delay before reconnecting. The backoff starts at 20ms, or at this value if lower.
	BackoffMax time.Duration `key:"backoff_max" default:"1s" min:"1ms" max:"1m"`
	// QueueBytes is the size of the send queue per peer. Excess messages are dropped, and Raft resends them. At least
	// frame_bytes.
	QueueBytes Bytes `key:"queue_bytes" default:"64MiB" min:"1MiB" max:"4GiB"`
	// FrameBytes is the maximum size of a frame, sent or received. It must hold a command and an append.
	FrameBytes Bytes `key:"frame_bytes" default:"64MiB" min:"1MiB" max:"1GiB"`
}

// HTTP is the side of monitors, and of clients that speak no Redis protocol.
type HTTP struct {
	// Listen is the address to listen on. Empty: this node's http address in cluster.voters, else 127.0.0.1:6481.
	Listen string `key:"listen" is:"listen"`
	// Advertise is the address announced to others. Empty: this node's http address in cluster.voters, else listen.
	Advertise string `key:"advertise" is:"advertise"`
	// ProbeListen is a second address that serves only /livez and /readyz, always without TLS. Empty: none.
	ProbeListen string `key:"probe_listen" is:"listen"`
	// Debug serves /debug/pprof and /debug/trace, without a password. On a loopback address they are always served.
	Debug bool `key:"debug" default:"false"`
	// Hosts are the allowed Host names, separated by spaces, in addition to IP addresses, localhost and the http
	// addresses of members. Other names are rejected to prevent DNS rebinding.
	Hosts string `key:"hosts"`
	// Connections is the maximum number of connections. Like redis.clients, it is lowered to fit the open file limit.
	Connections int `key:"connections" default:"10000" min:"1" max:"1000000"`
	// Requests is the maximum number of /v1 requests in flight, excluding watches; more are rejected as busy.
	Requests int `key:"requests" default:"1024" min:"1" max:"1048576"`
	// BodyBytes is the maximum total size of request bodies in flight; further requests are rejected as busy.
	BodyBytes Bytes `key:"body_bytes" default:"256MiB" min:"1MiB" max:"64GiB"`
	// WriteTimeout is how long a client may stop reading a response before it is disconnected.
	WriteTimeout time.Duration `key:"write_timeout" default:"30s" min:"100ms" max:"1h"`
}

// Raft times and bounds the protocol.
type Raft struct {
	// Tick is the unit of all timers here.
	Tick time.Duration `key:"tick" default:"10ms" min:"1ms" max:"1s"`
	// ElectionTicks is the election timeout in ticks, randomized up to twice this value. At least 3 heartbeats.
	ElectionTicks int `key:"election_ticks" default:"50" min:"3" max:"100000"`
	// HeartbeatTicks is the heartbeat interval in ticks.
	HeartbeatTicks int `key:"heartbeat_ticks" default:"5" min:"1" max:"10000"`
	// AppendBytes is how much of the log goes into one message, but at least one entry.
	AppendBytes Bytes `key:"append_bytes" default:"1MiB" min:"1KiB" max:"256MiB"`
	// InflightMessages is how many messages may be in flight to one follower.
	InflightMessages int `key:"inflight_messages" default:"64" min:"1" max:"65536"`
	// InflightBytes is how many bytes may be in flight to one follower. At least append_bytes.
	InflightBytes Bytes `key:"inflight_bytes" default:"16MiB" min:"1KiB" max:"4GiB"`
	// WriteBytes is how much of the log goes into one transaction on disk, but at least one entry.
	WriteBytes Bytes `key:"write_bytes" default:"8MiB" min:"1KiB" max:"1GiB"`
	// UncommittedBytes is the maximum size of uncommitted entries. Further writes are queued up to the same size, then
	// rejected as busy. At least limits.command_bytes.
	UncommittedBytes Bytes `key:"uncommitted_bytes" default:"64MiB" min:"64KiB" max:"16GiB"`
	// RetainedBytes is the maximum size of the log in memory. Above three quarters of it, writes are throttled. From 64MiB
	// on, applied entries leave memory; below that they stay until a snapshot covers them. At least uncommitted_bytes and twice
	// snapshot.log_bytes. It is raised to four times limits.command_bytes if lower.
	RetainedBytes Bytes `key:"retained_bytes" default:"1GiB" min:"1MiB" max:"256GiB"`
}

// Snapshot says when the log is replaced by a snapshot. What comes first counts.
type Snapshot struct {
	// LogBytes is the log size that triggers a snapshot of a small state. For a large one the log grows longer: see
	// Snapshots in docs/operations.md.
	LogBytes Bytes `key:"log_bytes" default:"128MiB" min:"64KiB" max:"64GiB"`
	// LogEntries is the number of entries that triggers a snapshot. For a large state it grows in proportion to
	// log_bytes. Must exceed keep_entries.
	LogEntries int `key:"log_entries" default:"1000000" min:"10" max:"1000000000"`
	// KeepEntries is how many entries are retained before the snapshot, up to a quarter of log_bytes, so that a slightly
	// lagging follower needs no snapshot.
	KeepEntries int `key:"keep_entries" default:"10000" min:"0" max:"100000000"`
	// StepBytes is roughly how much is encoded between applying entries. Lower values reduce request latency; higher ones
	// finish the snapshot sooner.
	StepBytes Bytes `key:"step_bytes" default:"256KiB" min:"4KiB" max:"64MiB"`
	// OverlayBytes is how much memory a snapshot may hold for keys that are written meanwhile. Writes slow down to stay below it.
	OverlayBytes Bytes `key:"overlay_bytes" default:"512MiB" min:"1MiB" max:"64GiB"`
	// FreezeTimeout is how long a snapshot may take for each started 4 GiB of data, before it is aborted.
	FreezeTimeout time.Duration `key:"freeze_timeout" default:"10m" min:"1s" max:"24h"`
}

// Limits bound single requests and the queues that they wait in.
type Limits struct {
	// KeyBytes is the maximum key size in a request. The cluster setting key-bytes (1MiB) limits stored keys.
	KeyBytes Bytes `key:"key_bytes" default:"64KiB" min:"16" max:"1MiB"`
	// ValueBytes is the longest value that a request may carry. What may be stored at all is the
	// cluster's setting value-bytes (RAFT LIMITS). The default shrinks to fit command_bytes and redis.output_bytes.
	ValueBytes Bytes `key:"value_bytes" default:"32MiB" min:"1KiB" max:"511MiB"`
	// CommandBytes is the maximum size of a command with all its arguments. It must hold one key and one value.
	// The default shrinks to fit peer.frame_bytes, raft.uncommitted_bytes and raft.retained_bytes.
	CommandBytes Bytes `key:"command_bytes" default:"48MiB" min:"4KiB" max:"512MiB"`
	// RequestTimeout is the server-side timeout of a request. Keep it below your clients' timeout, often 3 or 5 s: a
	// client that times out first may retry a write that took effect.
	RequestTimeout time.Duration `key:"request_timeout" default:"2500ms" min:"10ms" max:"10m"`
	// InboxRequests is how many requests of clients may wait for the node's loop; more are refused as busy.
	InboxRequests int `key:"inbox_requests" default:"16384" min:"1" max:"1048576"`
	// InboxMessages is how many messages of peers may wait for the node's loop; more are dropped.
	InboxMessages int `key:"inbox_messages" default:"4096" min:"16" max:"1048576"`
	// ApplyBytes is how much committed log may wait to be applied.
	ApplyBytes Bytes `key:"apply_bytes" default:"16MiB" min:"64KiB" max:"4GiB"`
}

// Memory bounds the memory of this node and the size of the data.
type Memory struct {
	// Budget is the memory that this node may use, at least 64MiB. 0: the cgroup's limit, or else the host's memory.
	// The sizes of log, feed, buffers and requests are lowered to fit it.
	Budget Bytes `key:"budget" default:"0" min:"0" max:"1024TiB"`
	// MaxMemory limits the data to less than the budget allows, like Redis's maxmemory. 0: no lower limit.
	// A change takes effect once all nodes have it, and overrides CONFIG SET.
	MaxMemory Bytes `key:"maxmemory" default:"0" min:"0" max:"1024TiB"`
	// MaxMemoryPolicy says what happens at the limit: noeviction refuses growing writes, the others
	// delete keys as in Redis. A change takes effect once all nodes have it, and overrides CONFIG SET.
	MaxMemoryPolicy string `key:"maxmemory_policy" default:"noeviction" one:"noeviction allkeys-lru allkeys-lfu allkeys-random volatile-lru volatile-lfu volatile-random volatile-ttl"`
}

// Feed bounds what is kept for those who watch changes. All of it is in memory.
type Feed struct {
	// Events is how many recent changes are kept, for watchers that reconnect or are slow. It is rounded up to a power of
	// two.
	Events int `key:"events" default:"65536" min:"16" max:"16777216"`
	// Bytes is the maximum total size of the retained keys and values.
	Bytes Bytes `key:"bytes" default:"64MiB" min:"64KiB" max:"64GiB"`
	// Lag is how many changes a watcher may fall behind before it is disconnected with a cursor to resume from. At most
	// events; a lower value keeps that cursor valid while the watcher reconnects.
	Lag int `key:"lag" default:"32768" min:"1" max:"16777216"`
	// Watchers is the maximum number of concurrent watchers.
	Watchers int `key:"watchers" default:"10000" min:"1" max:"1000000"`
}

// Disk says how space and a slow or held disk are handled.
type Disk struct {
	// LowSpaceBytes is the free space below which writes that add data are rejected until space is freed. Reads and
	// deletes still work. Must exceed reserve_bytes.
	LowSpaceBytes Bytes `key:"low_space_bytes" default:"256MiB" min:"1MiB" max:"1TiB"`
	// ReserveBytes is the free space below which the node writes only what it needs to stay in the cluster.
	ReserveBytes Bytes `key:"reserve_bytes" default:"64MiB" min:"256KiB" max:"1TiB"`
	// OpenTimeout is how long to wait for a data directory that another process has locked.
	OpenTimeout time.Duration `key:"open_timeout" default:"1s" min:"10ms" max:"1m"`
	// HangTimeout is how long one write may hang, while another node leads, before the process exits.
	HangTimeout time.Duration `key:"hang_timeout" default:"1m" min:"1s" max:"1h"`
}

// Backup makes backups on time. The first voter by name makes them; when it is gone or fails, the next one.
type Backup struct {
	// Every is the interval between backups. It requires backup.to. 0s: disabled.
	Every time.Duration `key:"every" default:"0s" min:"0s" max:"8760h"`
	// Keep is the number of backups to retain. An old one is removed only after a newer one is read back and verified.
	Keep int `key:"keep" default:"24" min:"1" max:"100000"`
	// To is the destination: s3://bucket/prefix, or the absolute path of an existing directory outside data_dir,
	// preferably on another machine's disk.
	To string `key:"to"`
	// ArchiveLog also copies every committed write there within seconds, for point-in-time recovery.
	ArchiveLog bool `key:"archive_log" default:"false"`
	// ArchiveBufferBytes is how much log each node keeps in memory until it is archived. An outage of the destination
	// that overflows it leaves a gap in the archive.
	ArchiveBufferBytes Bytes `key:"archive_buffer_bytes" default:"64MiB" min:"1MiB" max:"64GiB"`
	// S3Endpoint is the URL of the S3 service, such as https://s3.example.com. Empty: Amazon S3.
	S3Endpoint string `key:"s3_endpoint"`
	// S3Region is the region of the bucket. Empty: detected automatically.
	S3Region string `key:"s3_region"`
	// S3Credentials is a file in the format of ~/.aws/credentials, for a user who may list, read, write and delete
	// objects. Empty: the variables AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
	S3Credentials string `key:"s3_credentials" is:"path"`
}

// TLS secures connections.
type TLS struct {
	// Peer configures mutual TLS between nodes.
	Peer PeerTLS `key:"peer"`
	// Client configures TLS for redis.listen and http.listen.
	Client ClientTLS `key:"client"`
}

// PeerTLS is for connections between nodes. All three files or none.
type PeerTLS struct {
	// Cert is the file of this node's certificate, PEM.
	Cert string `key:"cert" is:"path"`
	// Key is the file of its private key, PEM.
	Key string `key:"key" is:"path"`
	// CA is the PEM file of the CAs that verify peer certificates.
	CA string `key:"ca" is:"path"`
}

// ClientTLS is for connections of clients. Cert and key, or neither. All files are read again when they change.
type ClientTLS struct {
	// Cert is the file of this node's certificate, PEM.
	Cert string `key:"cert" is:"path"`
	// Key is the file of its private key, PEM.
	Key string `key:"key" is:"path"`
	// CA is the PEM file of the CAs that verify client certificates. Empty: no client certificate is requested.
	CA string `key:"ca" is:"path"`
	// RequireCert refuses clients without a certificate. It needs ca.
	RequireCert bool `key:"require_cert" default:"false"`
}

// Log says what the daemon writes to its standard error.
type Log struct {
	// Level is the minimum severity to log.
	Level string `key:"level" default:"info" one:"debug info warn error"`
	// Format is text for people or json for machines; auto is text on a terminal and json elsewhere.
	Format string `key:"format" default:"auto" one:"auto text json"`
}

// Service is for whoever supervises the process.
type Service struct {
	// StopTimeout limits a graceful shutdown: transferring leadership, finishing pending requests and syncing.
	StopTimeout time.Duration `key:"stop_timeout" default:"20s" min:"100ms" max:"10m"`
	// WatchdogTimeout is how long the event loop may stall before the process exits with a goroutine dump. Must exceed
	// the election timeout.
	WatchdogTimeout time.Duration `key:"watchdog_timeout" default:"30s" min:"1s" max:"1h"`
	// VerifyInterval is the interval between comparisons of all nodes' state hashes, skipped if nothing was written. A
	// node that differs from the majority exits and fetches the state at its next start. 0s: disabled while this node
	// leads.
	VerifyInterval time.Duration `key:"verify_interval" default:"30s" min:"0s" max:"24h"`
}

// The ports of an unconfigured node, on loopback.
const (
	defaultRedis = "127.0.0.1:6479"
	defaultPeer  = "127.0.0.1:6480"
	defaultHTTP  = "127.0.0.1:6481"
)

// Default has the default of every key that has one.
func Default() Config {
	var c Config
	for _, f := range schema() {
		if f.def == "" {
			continue
		}
		v, what := f.parse(f.def)
		if what != "" {
			panic("default of " + f.key + ": " + what)
		}
		f.set(&c, v)
	}
	return c
}

// Example is a whole configuration that is valid: Default, and a cluster of one
// node on the default ports.
func Example() Config {
	c := Default()
	c.Node = Node{Name: "n1", DataDir: "raftkv-data"}
	c.Cluster.Voters = []Voter{{Name: "n1", Peer: defaultPeer, Client: defaultRedis, HTTP: defaultHTTP}}
	return c
}

// Voter returns the entry of this name in cluster.voters.
func (c *Config) Voter(name string) (Voter, bool) {
	for _, v := range c.Cluster.Voters {
		if v.Name == name {
			return v, true
		}
	}
	return Voter{}, false
}

// ElectionTimeout is the least time that a follower waits for a leader.
func (r Raft) ElectionTimeout() time.Duration { return r.Tick * time.Duration(r.ElectionTicks) }

// Heartbeat is the pause between heartbeats.
func (r Raft) Heartbeat() time.Duration { return r.Tick * time.Duration(r.HeartbeatTicks) }

// resolve fills the addresses that follow from others.
func (c *Config) resolve() {
	self, _ := c.Voter(c.Node.Name)
	fill := func(listen, advertise *string, own, def string) {
		*listen = first(*listen, own, def)
		*advertise = first(*advertise, own, *listen)
	}
	fill(&c.Redis.Listen, &c.Redis.Advertise, self.Client, defaultRedis)
	fill(&c.Peer.Listen, &c.Peer.Advertise, self.Peer, defaultPeer)
	fill(&c.HTTP.Listen, &c.HTTP.Advertise, self.HTTP, defaultHTTP)
}

func first(s ...string) string {
	for _, s := range s {
		if s != "" {
			return s
		}
	}
	return ""
}
