# One node of three. Copy it to the three machines as raftkv.yaml and change node.name: all else is
# the same. Keys at their defaults may be left out; only node and cluster.voters are required.
# Each key can be set by a variable too: RAFTKV_RAFT_TICK is raft.tick.
# raftkv config check FILE tells every fault at once.

# node configures this node's name and storage.
node:
  # name is this node's name. It must be unique in the cluster and must not change. Required.
  name: n1
  # data_dir holds the log, snapshots and identity. It is created if missing; only one process may
  # use it. A relative path is resolved from the configuration file, or from the working directory
  # if set by a variable or flag. Required.
  data_dir: /var/lib/raftkv
  # guard_file is a marker that the node writes once it has data, in an existing directory on a
  # different disk than data_dir. If the data is missing at startup, the node then waits for its
  # disk to be mounted instead of bootstrapping a new cluster. Empty: disabled.
  guard_file: ""
  # priority is this node's preference for leadership. The leader hands over to a healthy, caught-up
  # voter with a higher priority than its own. It does not affect elections. Default 0. From 0 to
  # 1000.
  priority: 0

# cluster configures the initial membership.
cluster:
  # voters are the initial members; use the same list on every node. After bootstrap, the membership
  # and the advertised addresses are stored in the log, but an address that you change here
  # overrides the log. A joining node contacts these nodes. With auto_join these are also the names
  # that may join, and edits apply without a reload.
  # - name is its node.name.
  # - peer is its address for other nodes.
  # - client is its address for Redis clients.
  # - http is its HTTP address.
  voters:
    - name: n1
      peer: 192.0.2.1:6480
      client: 192.0.2.1:6479
      http: 192.0.2.1:6481
    - name: n2
      peer: 192.0.2.2:6480
      client: 192.0.2.2:6479
      http: 192.0.2.2:6481
    - name: n3
      peer: 192.0.2.3:6480
      client: 192.0.2.3:6479
      http: 192.0.2.3:6481
  # join makes a node with an empty data directory wait to be added to a running cluster as a
  # learner, instead of bootstrapping a new cluster. Default false.
  join: false
  # auto_join lets the nodes listed in voters join without a command: a node with an empty data
  # directory replaces the dead member of its name, and a new name becomes a voter. Set it on all
  # nodes. A node that joins receives all data, so a cluster with a password needs tls.peer. Default
  # false.
  auto_join: false
  # max_version keeps the cluster version from rising above this number while this node is a member,
  # so that an upgrade can be rolled back. Set it with the environment variable: older releases
  # refuse the key in a file. 0: no limit. Default 0. From 0 to 1000.
  max_version: 0

# redis configures the Redis protocol server.
redis:
  # listen is the address to listen on. Empty: this node's client address in cluster.voters, else
  # 127.0.0.1:6479.
  listen: ""
  # advertise is the address announced to clients. Empty: this node's client address in
  # cluster.voters, else listen.
  advertise: ""
  # unix_socket is the path of a unix socket on which clients are served as well, without TLS.
  # Empty: none.
  unix_socket: ""
  # unix_socket_access says who may connect to unix_socket: the node's user (mode 600), also its
  # group (660), or everyone (666). Default group. One of owner, group, all.
  unix_socket_access: group
  # databases is the number of databases that clients may select, numbered from 0. Use the same on
  # all nodes. Lowering it hides the keys of higher databases but does not delete them. Default 16.
  # From 1 to 1024.
  databases: 16
  # clients is the maximum number of connections. It is lowered, with a warning, to fit the open
  # file limit. Default 10000. From 1 to 1000000.
  clients: 10000
  # pipeline is how many commands of one connection may be unanswered at a time; then it isn't read.
  # Default 4096. From 1 to 1048576.
  pipeline: 4096
  # output_bytes is the maximum size of unread replies per connection. Above it the node stops
  # reading from the connection, and closes it after write_timeout. At least limits.value_bytes.
  # Default 64MiB. From 64KiB to 4GiB.
  output_bytes: 64MiB
  # write_timeout is how long a client may stop reading replies before it is disconnected. Default
  # 30s. From 100ms to 1h.
  write_timeout: 30s
  # password_file is a file with the password of the user default on its first line. It applies
  # until ACL SETUSER changes that user's passwords. Empty: no password. The same on all nodes.
  password_file: ""
  # recovery_password_file enables the user raftkv-recovery on this node, with all permissions and
  # the password in this file. Set it only to regain access after a lockout.
  recovery_password_file: ""
  # follower says what a node that doesn't lead does with a command on keys: forward it to the
  # leader, or answer MOVED with the leader's address, as Redis Cluster does. Default forward. One
  # of forward, moved.
  follower: forward
  # standalone makes this node report itself as a master without replicas or cluster support, even
  # as a follower. Set it on all nodes, unless clients run in cluster mode or read from Sentinel's
  # replicas: some clients that are given one address refuse a replica, or switch to cluster rules.
  # Default false.
  standalone: false
  # on_unavailable says what happens to a command that the cluster cannot complete in time. error:
  # the client gets UNKNOWNOUTCOME, CLUSTERDOWN, TRYAGAIN or LOADING. close: its connection is
  # closed, for workers that exit on error replies; a client that then retries a write may apply it
  # twice. Default error. One of error, close.
  on_unavailable: error
  # notify_keyspace_events are the keyspace notification classes enabled at startup, as in Redis
  # (KEA: all). CONFIG SET changes them. Empty: none.
  notify_keyspace_events: ""

# sentinel configures how Redis Sentinel clients find the leader.
sentinel:
  # master_name is the name that Sentinel clients ask for. The same on all nodes. Default mymaster.
  master_name: mymaster
  # listen is an extra address on which this node is only a Sentinel, for clients that check its
  # role. Keep its port at the same distance from that of redis.listen on all nodes. It is closed
  # while the node has no leader, so that clients ask another node. Empty: none.
  listen: ""
  # on_client_port makes redis.listen answer SENTINEL and publish Sentinel's events. Turn it off for
  # clients that then take the node for a Sentinel, such as StackExchange.Redis with a user that may
  # not run INFO. Default true.
  on_client_port: true
  # auth says who may use sentinel.listen: the users of the client port, or anyone (none), for
  # clients that send their Sentinels no password. That port gives no access to keys. Default users.
  # One of users, none.
  auth: users

# peer configures connections between nodes.
peer:
  # listen is the address to listen on. Empty: this node's peer address in cluster.voters, else
  # 127.0.0.1:6480.
  listen: ""
  # advertise is the address announced to other nodes. Empty: this node's peer address in
  # cluster.voters, else listen.
  advertise: ""
  # handshake_timeout is how long a new connection has to complete its handshake. Default 3s. From
  # 100ms to 1m.
  handshake_timeout: 3s
  # backoff_max is the maximum delay before reconnecting. The backoff starts at 20ms, or at this
  # value if lower. Default 1s. From 1ms to 1m.
  backoff_max: 1s
  # queue_bytes is the size of the send queue per peer. Excess messages are dropped, and Raft
  # resends them. At least frame_bytes. Default 64MiB. From 1MiB to 4GiB.
  queue_bytes: 64MiB
  # frame_bytes is the maximum size of a frame, sent or received. It must hold a command and an
  # append. Default 64MiB. From 1MiB to 1GiB.
  frame_bytes: 64MiB

# http configures the HTTP server: monitoring (/livez /readyz /status /metrics), the web UI and the
# API (/v1).
http:
  # listen is the address to listen on. Empty: this node's http address in cluster.voters, else
  # 127.0.0.1:6481.
  listen: ""
  # advertise is the address announced to others. Empty: this node's http address in cluster.voters,
  # else listen.
  advertise: ""
  # probe_listen is a second address that serves only /livez and /readyz, always without TLS. Empty:
  # none.
  probe_listen: ""
  # debug serves /debug/pprof and /debug/trace, without a password. On a loopback address they are
  # always served. Default false.
  debug: false
  # hosts are the allowed Host names, separated by spaces, in addition to IP addresses, localhost
  # and the http addresses of members. Other names are rejected to prevent DNS rebinding.
  hosts: ""
  # connections is the maximum number of connections. Like redis.clients, it is lowered to fit the
  # open file limit. Default 10000. From 1 to 1000000.
  connections: 10000
  # requests is the maximum number of /v1 requests in flight, excluding watches; more are rejected
  # as busy. Default 1024. From 1 to 1048576.
  requests: 1024
  # body_bytes is the maximum total size of request bodies in flight; further requests are rejected
  # as busy. Default 256MiB. From 1MiB to 64GiB.
  body_bytes: 256MiB
  # write_timeout is how long a client may stop reading a response before it is disconnected.
  # Default 30s. From 100ms to 1h.
  write_timeout: 30s

# raft sets the protocol's timers and limits. Prefer the same values on all nodes; different ones
# are safe.
raft:
  # tick is the unit of all timers here. Default 10ms. From 1ms to 1s.
  tick: 10ms
  # election_ticks is the election timeout in ticks, randomized up to twice this value. At least 3
  # heartbeats. Default 50. From 3 to 100000.
  election_ticks: 50
  # heartbeat_ticks is the heartbeat interval in ticks. Default 5. From 1 to 10000.
  heartbeat_ticks: 5
  # append_bytes is how much of the log goes into one message, but at least one entry. Default 1MiB.
  # From 1KiB to 256MiB.
  append_bytes: 1MiB
  # inflight_messages is how many messages may be in flight to one follower. Default 64. From 1 to
  # 65536.
  inflight_messages: 64
  # inflight_bytes is how many bytes may be in flight to one follower. At least append_bytes.
  # Default 16MiB. From 1KiB to 4GiB.
  inflight_bytes: 16MiB
  # write_bytes is how much of the log goes into one transaction on disk, but at least one entry.
  # Default 8MiB. From 1KiB to 1GiB.
  write_bytes: 8MiB
  # uncommitted_bytes is the maximum size of uncommitted entries. Further writes are queued up to
  # the same size, then rejected as busy. At least limits.command_bytes. Default 64MiB. From 64KiB
  # to 16GiB.
  uncommitted_bytes: 64MiB
  # retained_bytes is the maximum size of the log in memory. Above three quarters of it, writes are
  # throttled. From 64MiB on, applied entries leave memory; below that they stay until a snapshot
  # covers them. At least uncommitted_bytes and twice snapshot.log_bytes. It is raised to four times
  # limits.command_bytes if lower. Default 1GiB. From 1MiB to 256GiB.
  retained_bytes: 1GiB

# snapshot configures snapshots and log compaction.
snapshot:
  # log_bytes is the log size that triggers a snapshot of a small state. For a large one the log
  # grows longer: see Snapshots in docs/operations.md. Default 128MiB. From 64KiB to 64GiB.
  log_bytes: 128MiB
  # log_entries is the number of entries that triggers a snapshot. For a large state it grows in
  # proportion to log_bytes. Must exceed keep_entries. Default 1000000. From 10 to 1000000000.
  log_entries: 1000000
  # keep_entries is how many entries are retained before the snapshot, up to a quarter of log_bytes,
  # so that a slightly lagging follower needs no snapshot. Default 10000. From 0 to 100000000.
  keep_entries: 10000
  # step_bytes is roughly how much is encoded between applying entries. Lower values reduce request
  # latency; higher ones finish the snapshot sooner. Default 256KiB. From 4KiB to 64MiB.
  step_bytes: 256KiB
  # overlay_bytes is how much memory a snapshot may hold for keys that are written meanwhile. Writes
  # slow down to stay below it. Default 512MiB. From 1MiB to 64GiB.
  overlay_bytes: 512MiB
  # freeze_timeout is how long a snapshot may take for each started 4 GiB of data, before it is
  # aborted. Default 10m. From 1s to 24h.
  freeze_timeout: 10m

# limits apply to individual requests and request queues.
limits:
  # key_bytes is the maximum key size in a request. The cluster setting key-bytes (1MiB) limits
  # stored keys. Default 64KiB. From 16 to 1MiB.
  key_bytes: 64KiB
  # value_bytes is the longest value that a request may carry. What may be stored at all is the
  # cluster's setting value-bytes (RAFT LIMITS). The default shrinks to fit command_bytes and
  # redis.output_bytes. Default 32MiB. From 1KiB to 511MiB.
  value_bytes: 32MiB
  # command_bytes is the maximum size of a command with all its arguments. It must hold one key and
  # one value. The default shrinks to fit peer.frame_bytes, raft.uncommitted_bytes and
  # raft.retained_bytes. Default 48MiB. From 4KiB to 512MiB.
  command_bytes: 48MiB
  # request_timeout is the server-side timeout of a request. Keep it below your clients' timeout,
  # often 3 or 5 s: a client that times out first may retry a write that took effect. Default 2.5s.
  # From 10ms to 10m.
  request_timeout: 2.5s
  # inbox_requests is how many requests of clients may wait for the node's loop; more are refused as
  # busy. Default 16384. From 1 to 1048576.
  inbox_requests: 16384
  # inbox_messages is how many messages of peers may wait for the node's loop; more are dropped.
  # Default 4096. From 16 to 1048576.
  inbox_messages: 4096
  # apply_bytes is how much committed log may wait to be applied. Default 16MiB. From 64KiB to 4GiB.
  apply_bytes: 16MiB

# memory bounds the memory of this node and the size of the data. See docs/memory.md.
memory:
  # budget is the memory that this node may use, at least 64MiB. 0: the cgroup's limit, or else the
  # host's memory. The sizes of log, feed, buffers and requests are lowered to fit it. Default 0.
  # From 0 to 1024TiB.
  budget: 0
  # maxmemory limits the data to less than the budget allows, like Redis's maxmemory. 0: no lower
  # limit. A change takes effect once all nodes have it, and overrides CONFIG SET. Default 0. From 0
  # to 1024TiB.
  maxmemory: 0
  # maxmemory_policy says what happens at the limit: noeviction refuses growing writes, the others
  # delete keys as in Redis. A change takes effect once all nodes have it, and overrides CONFIG SET.
  # Default noeviction. One of noeviction, allkeys-lru, allkeys-lfu, allkeys-random, volatile-lru,
  # volatile-lfu, volatile-random, volatile-ttl.
  maxmemory_policy: noeviction

# feed limits the change history kept for watchers.
feed:
  # events is how many recent changes are kept, for watchers that reconnect or are slow. It is
  # rounded up to a power of two. Default 65536. From 16 to 16777216.
  events: 65536
  # bytes is the maximum total size of the retained keys and values. Default 64MiB. From 64KiB to
  # 64GiB.
  bytes: 64MiB
  # lag is how many changes a watcher may fall behind before it is disconnected with a cursor to
  # resume from. At most events; a lower value keeps that cursor valid while the watcher reconnects.
  # Default 32768. From 1 to 16777216.
  lag: 32768
  # watchers is the maximum number of concurrent watchers. Default 10000. From 1 to 1000000.
  watchers: 10000

# disk configures free space thresholds and disk timeouts.
disk:
  # low_space_bytes is the free space below which writes that add data are rejected until space is
  # freed. Reads and deletes still work. Must exceed reserve_bytes. Default 256MiB. From 1MiB to
  # 1TiB.
  low_space_bytes: 256MiB
  # reserve_bytes is the free space below which the node writes only what it needs to stay in the
  # cluster. Default 64MiB. From 256KiB to 1TiB.
  reserve_bytes: 64MiB
  # open_timeout is how long to wait for a data directory that another process has locked. Default
  # 1s. From 10ms to 1m.
  open_timeout: 1s
  # hang_timeout is how long one write may hang, while another node leads, before the process exits.
  # Default 1m. From 1s to 1h.
  hang_timeout: 1m

# backup configures scheduled backups. Use the same settings on all nodes; one node takes each
# backup.
backup:
  # every is the interval between backups. It requires backup.to. 0s: disabled. Default 0s. From 0s
  # to 8760h.
  every: 0s
  # keep is the number of backups to retain. An old one is removed only after a newer one is read
  # back and verified. Default 24. From 1 to 100000.
  keep: 24
  # to is the destination: s3://bucket/prefix, or the absolute path of an existing directory outside
  # data_dir, preferably on another machine's disk.
  to: ""
  # archive_log also copies every committed write there within seconds, for point-in-time recovery.
  # Default false.
  archive_log: false
  # archive_buffer_bytes is how much log each node keeps in memory until it is archived. An outage
  # of the destination that overflows it leaves a gap in the archive. Default 64MiB. From 1MiB to
  # 64GiB.
  archive_buffer_bytes: 64MiB
  # s3_endpoint is the URL of the S3 service, such as https://s3.example.com. Empty: Amazon S3.
  s3_endpoint: ""
  # s3_region is the region of the bucket. Empty: detected automatically.
  s3_region: ""
  # s3_credentials is a file in the format of ~/.aws/credentials, for a user who may list, read,
  # write and delete objects. Empty: the variables AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
  s3_credentials: ""

# tls secures connections. An empty cert leaves them in clear text.
tls:
  # peer configures mutual TLS between nodes.
  peer:
    # cert is the file of this node's certificate, PEM.
    cert: ""
    # key is the file of its private key, PEM.
    key: ""
    # ca is the PEM file of the CAs that verify peer certificates.
    ca: ""
  # client configures TLS for redis.listen and http.listen.
  client:
    # cert is the file of this node's certificate, PEM.
    cert: ""
    # key is the file of its private key, PEM.
    key: ""
    # ca is the PEM file of the CAs that verify client certificates. Empty: no client certificate is
    # requested.
    ca: ""
    # require_cert refuses clients without a certificate. It needs ca. Default false.
    require_cert: false

# log configures logging to standard error.
log:
  # level is the minimum severity to log. Default info. One of debug, info, warn, error.
  level: info
  # format is text for people or json for machines; auto is text on a terminal and json elsewhere.
  # Default auto. One of auto, text, json.
  format: auto

# service configures shutdown and self-checks.
service:
  # stop_timeout limits a graceful shutdown: transferring leadership, finishing pending requests and
  # syncing. Default 20s. From 100ms to 10m.
  stop_timeout: 20s
  # watchdog_timeout is how long the event loop may stall before the process exits with a goroutine
  # dump. Must exceed the election timeout. Default 30s. From 1s to 1h.
  watchdog_timeout: 30s
  # verify_interval is the interval between comparisons of all nodes' state hashes, skipped if
  # nothing was written. A node that differs from the majority exits and fetches the state at its
  # next start. 0s: disabled while this node leads. Default 30s. From 0s to 24h.
  verify_interval: 30s
