package live

// View is the cluster as one node sees it.
type View struct {
	Seq      uint64    `json:"seq"`  // grows with each view of this node
	From     string    `json:"from"` // name of the node that shows it
	Cluster  string    `json:"cluster"`
	Nodes    []Node    `json:"nodes"` // the members, by name
	Messages []Message `json:"messages"`
	Advice   []Advice  `json:"advice"` // the most urgent first
	Verdict  Verdict   `json:"verdict"`
	// Absent lists the members and listed voters that are not connected for a known reason.
	Absent []Absence `json:"absent,omitempty"`
	// Data comes from the most up-to-date node that answers; nil if none reports it.
	Data *Data `json:"data,omitempty"`
}

// Roles of nodes that take no part in the cluster.
const (
	RoleWaiting  = "waiting"  // for its disk, or to join
	RoleForeign  = "foreign"  // its address answers as another cluster
	RoleRefusing = "refusing" // its own word for that, if it refuses clients
)

// Absence explains a node that runs, but takes no part in the cluster.
type Absence struct {
	Name   string `json:"name"`
	Client string `json:"client,omitempty"` // host:port
	Role   string `json:"role"`             // RoleWaiting or RoleForeign
	Text   string `json:"text"`             // follows "NAME is", and has the next step
}

// Data describes the replicated state as one node has it.
type Data struct {
	Bytes      int64   `json:"bytes"`                // accounted size
	LimitBytes int64   `json:"limit_bytes"`          // 0: not set yet
	Keys       int     `json:"keys"`                 // in all databases
	Level      uint32  `json:"level"`                // cluster version in force
	MaxLevel   uint32  `json:"max_level"`            // that the node's binary supports
	HeldLevel  uint32  `json:"held_level,omitempty"` // at which the node holds the cluster version
	Backups    Backups `json:"backups"`
}

// Backups describes the scheduled backups of the cluster.
type Backups struct {
	EverySeconds float64 `json:"every_seconds"` // 0: none are scheduled
	Taken        int64   `json:"taken"`         // of the newest, in seconds since the Unix epoch; 0: there is none
	AgeSeconds   int64   `json:"age_seconds"`   // of the newest, by the node's clock
}

// dataOf picks View.Data.
func dataOf(nodes []Node) *Data {
	var best *Node
	var backups Backups
	for i := range nodes {
		n := &nodes[i]
		if n.Silent > 0 || n.Data == nil {
			continue
		}
		if best == nil || n.Applied > best.Applied {
			best = n
		}
		// The others learn of a new backup up to a minute after the node that made it.
		if b := n.Data.Backups; b.EverySeconds > 0 && b.Taken >= backups.Taken {
			backups = b
		}
	}
	if best == nil {
		return nil
	}
	data := *best.Data
	data.Backups = backups
	return &data
}

// Node is one member.
type Node struct {
	ID      string `json:"id"`
	Name    string `json:"name"`
	Client  string `json:"client"` // host:port
	HTTP    string `json:"http"`   // host:port
	Learner bool   `json:"learner,omitempty"`
	// Silent is for how many seconds it has told nothing. What follows is then as old.
	Silent float64 `json:"silent,omitempty"`
	// Known is false while it has told nothing yet, or runs a version that can't. What follows then
	// says at most that it leads.
	Known bool `json:"known"`
	// Absence is set if the reason for its silence is known.
	Absence *Absence `json:"absence,omitempty"`
	Own
}

// Own is what a node tells of itself.
type Own struct {
	Version       string  `json:"version"`
	Role          string  `json:"role"`
	Leader        string  `json:"leader"`         // id, empty if it knows none
	LeaderSeconds float64 `json:"leader_seconds"` // that it has led, or known this leader
	Term          uint64  `json:"term"`
	First         uint64  `json:"first"` // index of the first entry in its log; those before are in the snapshot
	Last          uint64  `json:"last"`
	Stable        uint64  `json:"stable"` // up to here the log is on its disk
	Commit        uint64  `json:"commit"`
	Applied       uint64  `json:"applied"`
	LogBytes      int     `json:"log_bytes"`
	SnapshotBytes uint64  `json:"snapshot_bytes"`
	Ready         bool    `json:"ready"`
	NotReady      string  `json:"not_ready,omitempty"` // why
	AutoJoin      bool    `json:"auto_join,omitempty"` // it is listed in cluster.voters, with cluster.auto_join
	Fence         string  `json:"fence,omitempty"`
	Refetch       bool    `json:"refetch,omitempty"`
	Differ        bool    `json:"differ,omitempty"`
	Low           bool    `json:"low,omitempty"`  // its disk is short of space
	Full          bool    `json:"full,omitempty"` // so much that it takes no entries
	UptimeSeconds float64 `json:"uptime_seconds"`
	// Warnings are what else is wrong there, with the next step: certificates that end, say.
	Warnings []string `json:"warnings,omitempty"`

	Reads   float64 `json:"reads"`  // requests a second
	Writes  float64 `json:"writes"` // the same
	Read    Latency `json:"read"`
	Write   Latency `json:"write"`
	Disk    Latency `json:"disk"`   // of a write to the log with its sync, in the last minute
	Quorum  Latency `json:"quorum"` // from the leader's write until a majority has it
	Clients int     `json:"clients"`

	DiskFree    uint64 `json:"disk_free"`
	MemoryUsed  uint64 `json:"memory_used"`
	MemoryLimit uint64 `json:"memory_limit"`
	Data        *Data  `json:"data,omitempty"` // nil from an older version

	// Trend has the reads and writes a second of the last minute, the newest last. It is
	// told when somebody begins to look, who then goes on by himself.
	Trend []Rate `json:"trend,omitempty"`
}

// Rate is how many reads and writes there were in one second.
type Rate [2]uint64

// Latency has percentiles in milliseconds; both are 0 if nothing was measured lately.
type Latency struct {
	P50   float64 `json:"p50"`
	P99   float64 `json:"p99"`
	Count uint64  `json:"count"` // of what was measured
}

// Message stands for the messages of one kind that a node sent to another at about the same time.
type Message struct {
	From    string `json:"from"` // ids
	To      string `json:"to"`
	Kind    string `json:"kind"` // append, ack, snapshot, vote, granted, refused, ask, yes, no (pre-votes), handover
	Term    uint64 `json:"term"`
	Count   int    `json:"count"`
	Entries int    `json:"entries,omitempty"`
	Ago     int    `json:"ago"` // milliseconds
}

// Advice says what is wrong and which command helps.
type Advice struct {
	Level   string `json:"level"` // bad, warning, hint
	Node    string `json:"node,omitempty"`
	Text    string `json:"text"`
	Command string `json:"command,omitempty"`
	Where   string `json:"where,omitempty"` // the command is typed: here (where raftkv reaches the cluster) or on the node's machine
}

// Line returns the text with its command.
func (a Advice) Line() string {
	switch {
	case a.Command == "":
		return a.Text
	case a.Where == there && a.Node != "":
		return a.Text + " On " + a.Node + ": " + a.Command
	}
	return a.Text + " Type: " + a.Command
}
