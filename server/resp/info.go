package resp

import (
	"fmt"
	"math"
	"net"
	"os"
	"runtime"
	"strings"
	"time"

	"github.com/raftkv/raftkv/internal/memory"
	"github.com/raftkv/raftkv/node"
	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/server/resp/internal/command"
	"github.com/raftkv/raftkv/statemachine"
)

// section is a part of INFO.
type section struct {
	name  string
	title string
	write func(s *Server, st *infoSource, add func(key string, value any))
}

// infoSource is the node's status with the result of the query that parseInfo made.
type infoSource struct {
	node.Status
	keyspace statemachine.Result
}

func sections() []section {
	return []section{
		{"server", "Server", infoServer},
		{"clients", "Clients", infoClients},
		{"memory", "Memory", infoMemory},
		{"persistence", "Persistence", infoPersistence},
		{"stats", "Stats", infoStats},
		{"replication", "Replication", infoReplication},
		{"cpu", "CPU", infoCPU},
		{"commandstats", "Commandstats", infoCommandStats},
		{"errorstats", "Errorstats", infoErrorStats},
		{"latencystats", "Latencystats", infoLatencyStats},
		{"cluster", "Cluster", infoCluster},
		{"raft", "Raft", infoRaft},
		{"keyspace", "Keyspace", infoKeyspace},
	}
}

func sectionNames() []string {
	var names []string
	for _, s := range sections() {
		names = append(names, s.name)
	}
	return names
}

// sectionMask has a bit for each section that the arguments of INFO name.
func sectionMask(args [][]byte) uint64 {
	if len(args) == 0 {
		args = [][]byte{[]byte("default")}
	}
	var mask uint64
	for _, arg := range args {
		for i, s := range sections() {
			if command.Is(arg, s.name) || command.Is(arg, "all") || command.Is(arg, "everything") || command.Is(arg, "default") && s.name != "commandstats" && s.name != "latencystats" {
				mask |= 1 << i
			}
		}
	}
	return mask
}

// replyInfo writes INFO. A node that can't tell the number of its keys (it is
// starting) leaves that section empty.
func (s *Server) replyInfo(_ *command.Env, w *wire.Writer, res statemachine.Result, aux uint64) {
	st := infoSource{s.backend.Status(), res}
	var b strings.Builder
	for i, sec := range sections() {
		if aux>>i&1 == 0 {
			continue
		}
		if b.Len() > 0 {
			b.WriteString("\r\n")
		}
		fmt.Fprintf(&b, "# %s\r\n", sec.title)
		sec.write(s, &st, func(key string, value any) { fmt.Fprintf(&b, "%s:%v\r\n", key, value) })
	}
	w.Verbatim(b.String())
}

func infoServer(s *Server, st *infoSource, add func(string, any)) {
	add("redis_version", redisVersion)
	add("redis_mode", s.mode())
	add("raftkv_version", s.cfg.Version)
	add("os", runtime.GOOS+" "+runtime.GOARCH)
	add("arch_bits", 32<<(^uint(0)>>63))
	add("go_version", runtime.Version())
	add("process_id", os.Getpid())
	add("run_id", st.ID)
	if a, ok := s.addr(); ok {
		_, port := splitAddr(a)
		add("tcp_port", port)
	}
	add("server_time_usec", time.Now().UnixMicro())
	add("uptime_in_seconds", int64(st.UptimeSeconds))
	add("uptime_in_days", int64(st.UptimeSeconds)/86400)
}

func infoClients(s *Server, st *infoSource, add func(string, any)) {
	add("connected_clients", s.Connections())
	add("maxclients", s.most.Load())
	add("blocked_clients", s.cfg.Waits.Len()+int(s.pause.clients.Load())+int(s.stats.replicaWaits.Load()))
	add("tracking_clients", s.hub.trackingSize().clients)
	add("clients_in_timeout_table", s.stats.timedWaits.Load())
	peers := 0
	for _, m := range st.Members {
		if m.ID != st.ID && (s.cfg.Connected == nil || s.cfg.Connected(m.ID)) {
			peers++
		}
	}
	add("cluster_connections", peers)
}

func infoMemory(s *Server, st *infoSource, add func(string, any)) {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	used, peak := s.sampleMemory()
	add("used_memory", used)
	add("used_memory_human", fmt.Sprintf("%.2fM", float64(used)/(1<<20)))
	add("used_memory_peak", peak)
	add("used_memory_peak_human", fmt.Sprintf("%.2fM", float64(peak)/(1<<20)))
	add("used_memory_rss", m.Sys-m.HeapReleased)
	add("mem_fragmentation_ratio", fmt.Sprintf("%.2f", float64(m.Sys-m.HeapReleased)/float64(m.HeapAlloc)))
	add("mem_fragmentation_bytes", int64(m.Sys-m.HeapReleased-m.HeapAlloc))
	resident := m.HeapSys - m.HeapReleased
	add("allocator_allocated", m.HeapAlloc)
	add("allocator_active", m.HeapInuse)
	add("allocator_resident", resident)
	add("allocator_frag_ratio", fmt.Sprintf("%.2f", float64(m.HeapInuse)/float64(m.HeapAlloc)))
	add("allocator_frag_bytes", m.HeapInuse-m.HeapAlloc)
	add("allocator_rss_ratio", fmt.Sprintf("%.2f", float64(resident)/float64(m.HeapInuse)))
	add("allocator_rss_bytes", resident-m.HeapInuse)
	clients := s.cfg.Pool.Used(memory.Input, memory.Requests, memory.Bodies, memory.Replies, memory.Messages, memory.Tracked, memory.Kept)
	add("mem_clients_normal", clients)
	add("mem_not_counted_for_evict", clients+int64(st.LogBytes))
	if data := s.memory(); s.cfg.Memory != nil {
		add("used_memory_dataset", data.Dataset)
		add("used_memory_overhead", data.Used-data.Dataset)
		add("used_memory_scripts", data.ScriptBytes)
		add("number_of_cached_scripts", data.Scripts)
		add("number_of_libraries", data.Libraries)
	}
	limit := s.memory().Limit()
	add("maxmemory", limit)
	add("maxmemory_human", fmt.Sprintf("%.2fM", float64(limit)/(1<<20)))
	add("maxmemory_policy", s.memory().Max.Policy)
}

func infoPersistence(s *Server, st *infoSource, add func(string, any)) {
	loading := 1
	if st.Ready {
		loading = 0
	}
	// Clients wait while loading is 1. A node without a leader still answers them.
	if st.Cluster != "" && st.AppliedIndex > 0 {
		loading = 0
	}
	add("loading", loading)
	saving, current, last := 0, int64(-1), int64(-1)
	if s.saving.Load() || st.Saves.Running {
		saving, current = 1, int64(st.Saves.Elapsed.Seconds())
	}
	if st.Saves.Count > 0 {
		last = int64(st.Saves.LastTook.Seconds())
	}
	status := map[bool]string{false: "ok", true: "err"}
	add("rdb_bgsave_in_progress", saving)
	add("rdb_changes_since_last_save", st.AppliedIndex-min(st.AppliedIndex, st.SnapshotIndex)) // log entries
	add("rdb_last_save_time", st.SnapshotTime)
	add("rdb_last_bgsave_status", status[st.Saves.LastFailed])
	add("rdb_last_bgsave_time_sec", last)
	add("rdb_current_bgsave_time_sec", current)
	add("rdb_saves", st.Saves.Count)
	add("aof_enabled", 1)
	add("aof_last_write_status", status[st.LowSpace])
	add("aof_current_size", st.LogBytes)
	add("log_bytes", st.LogBytes)
	add("snapshot_index", st.SnapshotIndex)
	add("snapshot_bytes", st.SnapshotBytes)
}

func infoStats(s *Server, _ *infoSource, add func(string, any)) {
	now, since := s.Stats(), s.since.Load()
	add("total_connections_received", now.Accepted-since.Accepted)
	add("total_commands_processed", now.Commands-since.Commands)
	r := s.looks.now.Load()
	if r == nil {
		r = &rates{}
	}
	add("instantaneous_ops_per_sec", int64(math.Round(r.Commands)))
	add("total_net_input_bytes", now.InputBytes-since.InputBytes)
	add("total_net_output_bytes", now.OutputBytes-since.OutputBytes)
	add("instantaneous_input_kbps", fmt.Sprintf("%.2f", r.Input/1024))
	add("instantaneous_output_kbps", fmt.Sprintf("%.2f", r.Output/1024))
	add("total_reads_processed", s.stats.reads.Load())
	add("total_writes_processed", s.stats.writes.Load())
	add("total_error_replies", s.errors.total.Load())
	expiredBefore := s.stats.expiredAtReset.Load()
	add("expired_keys", s.cfg.Feed.Stats().Expired-expiredBefore)
	add("keyspace_hits", now.Hits-since.Hits)
	add("keyspace_misses", now.Misses-since.Misses)
	add("evicted_keys", s.memory().Evicted-s.stats.evictedAtReset.Load())
	add("rejected_connections", now.Refused-since.Refused)
	add("protocol_errors", now.ProtocolErrors-since.ProtocolErrors)
	add("slow_clients_closed", now.Slow-since.Slow)
	add("pubsub_channels", s.hub.size(plainChannel))
	add("pubsub_patterns", s.hub.size(channelPattern))
	add("pubsubshard_channels", s.hub.size(shardChannel))
	tracked := s.hub.trackingSize()
	add("tracking_total_keys", tracked.keys)
	add("tracking_total_items", tracked.items)
	add("tracking_total_prefixes", tracked.prefixes)
	add("dump_payload_sanitizations", s.env.Payloads.Load())
}

func infoReplication(s *Server, _ *infoSource, add func(string, any)) {
	st := new(s.presentedStatus())
	if st.Role == "leader" {
		add("role", "master")
		replicas, connected := replicasOf(st)
		add("connected_slaves", connected)
		for n, m := range replicas {
			host, port := splitAddr(m.Client)
			state := "online"
			if !m.Active {
				state = "offline"
			}
			add(fmt.Sprintf("slave%d", n), fmt.Sprintf("ip=%s,port=%s,state=%s,offset=%d,lag=%d", host, port, state, m.Match, int64(s.silent(m.ID, time.Now()).Seconds())))
		}
	} else {
		add("role", "slave")
		host, port, link := "", "0", "down"
		if m, ok := leaderOf(st); ok {
			host, port = splitAddr(m.Client)
			link = "up"
		}
		add("master_host", host)
		add("master_port", port)
		add("master_link_status", link)
		add("master_last_io_seconds_ago", int64(st.SilenceSeconds))
		add("slave_repl_offset", st.AppliedIndex)
		add("slave_read_only", 0) // writes are forwarded to the leader
		add("connected_slaves", 0)
	}
	add("repl_backlog_first_byte_offset", st.LogFirstIndex) // offsets are log indexes
	add("repl_backlog_histlen", st.LogBytes)
	add("master_replid", st.Cluster)
	add("master_repl_offset", st.CommitIndex)
}

func infoCPU(_ *Server, _ *infoSource, add func(string, any)) {
	system, user := cpuSeconds()
	add("used_cpu_sys", fmt.Sprintf("%.6f", system))
	add("used_cpu_user", fmt.Sprintf("%.6f", user))
}

// infoCluster says that clients may use their cluster mode, which redis-py asks
// here and others in CLUSTER INFO. They need not: see mode.
func infoCluster(s *Server, _ *infoSource, add func(string, any)) {
	if s.cfg.Presentation == AsStandalone {
		add("cluster_enabled", 0)
		return
	}
	add("cluster_enabled", clusterEnabled)
}

// mode is what clients are told in HELLO and INFO.
func (s *Server) mode() string {
	if s.cfg.Presentation == AsSentinel {
		return "sentinel"
	}
	if s.cfg.Moved {
		return "cluster"
	}
	return "standalone"
}

func infoRaft(_ *Server, st *infoSource, add func(string, any)) {
	add("raft_node", st.Name)
	add("raft_role", st.Role)
	add("raft_leader", st.LeaderName)
	add("raft_term", st.Term)
	add("raft_last_index", st.LastIndex)
	add("raft_commit_index", st.CommitIndex)
	add("raft_applied_index", st.AppliedIndex)
	if st.LagUnknown {
		add("raft_lag", -1)
	} else {
		add("raft_lag", st.Lag)
	}
	add("raft_members", len(st.Members))
}

func infoKeyspace(_ *Server, st *infoSource, add func(string, any)) {
	if keys := st.keyspace.Int; keys > 0 { // the result of OpDBSize, see exec
		add("db0", fmt.Sprintf("keys=%d,expires=0,avg_ttl=0", keys))
	}
	for _, db := range st.keyspace.Array {
		n := db.Array
		add(fmt.Sprintf("db%d", n[0].Int), fmt.Sprintf("keys=%d,expires=%d,avg_ttl=%d", n[1].Int, n[2].Int, n[3].Int))
	}
}

func splitAddr(addr string) (host, port string) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return addr, "0"
	}
	return host, port
}
