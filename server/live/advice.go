package live

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

const (
	slowDisk  = 100  // milliseconds that one write in a hundred takes; two heartbeats
	fewWrites = 50   // are no reason to speak of a slow disk: one late write would be enough
	farBehind = 5000 // entries
	tight     = 0.92 // of the memory; the garbage collector alone fills it to 0.9
)

// The levels of Advice.
const (
	bad     = "bad"     // the cluster, or a part of it, doesn't serve
	warning = "warning" // it will not, if nobody does anything
	hint    = "hint"
)

// Where a command is typed.
const (
	here  = "here"
	there = "node"
)

// advise says what is wrong with a cluster, the most urgent first.
func advise(nodes []Node) (all []Advice) {
	add := func(level, node, where, command, format string, args ...any) {
		all = append(all, Advice{Level: level, Node: node, Text: fmt.Sprintf(format, args...), Command: command, Where: where})
	}
	var voters int
	var down, stopped []string // voters that are silent; those without a known reason
	var reasons string         // of the others
	autoJoin := false
	var slow []string // with a slow disk
	var slowest float64
	leader := false
	var commit uint64
	for _, n := range nodes {
		silent := n.Silent > 0
		if !n.Learner {
			voters++
			if silent {
				down = append(down, n.Name)
			}
			if n.Absence != nil {
				reasons += " " + n.Absence.sentence()
			} else if silent {
				stopped = append(stopped, n.Name)
			}
		}
		autoJoin = autoJoin || n.AutoJoin
		if n.Role == RoleRefusing {
			add(bad, n.Name, "", "", "%s.", n.NotReady)
			return all
		}
		leader = leader || !silent && n.Role == "leader"
		if !silent && n.Known {
			commit = max(commit, n.Commit)
		}
	}
	few := TooFew(voters, len(down))
	switch {
	case few != "" && len(stopped) == 0:
		add(bad, "", "", "", "%s: nothing can be written.%s", few, reasons)
	case few != "":
		add(bad, "", there, "sudo systemctl start raftkv", "%s: nothing can be written.%s Start %s.", few, reasons, List(stopped))
	case !leader:
		add(bad, "", here, "raftkv status", "No node leads at present. An election takes a second at most; if it doesn't end, look at the nodes' logs.")
	}
	for _, n := range nodes {
		switch {
		case n.Silent > 0:
			switch {
			case few != "":
			case n.Absence != nil:
				add(bad, n.Name, "", "", "%s", n.Absence.sentence())
			case !n.Learner && slices.ContainsFunc(nodes, func(o Node) bool { return o.Name == n.Name && o.Learner && o.Silent == 0 }):
				add(warning, n.Name, "", "", "%s is being replaced: the new node gets the vote once it has caught up.", n.Name)
			default:
				add(bad, n.Name, there, "sudo systemctl status raftkv", "%s doesn't answer. The others continue without it.", n.Name)
			}
			continue
		case !n.Known:
			add(hint, n.Name, here, "raftkv status", "%s reports no status: it runs an older version, or has just started.", n.Name)
			continue
		}
		switch {
		case n.AutoJoin && strings.Contains(n.Fence, "remove"):
			add(bad, n.Name, "", "", "%s takes no part in elections: its disk is an older copy. Stop it, move its data aside and start it: it joins again automatically.", n.Name)
		case n.Fence != "" && strings.Contains(n.Fence, "remove"):
			add(bad, n.Name, here, "raftkv member remove "+n.Name, "%s takes no part in elections: its disk is an older copy. Remove it, and let it join again with an empty directory.", n.Name)
		case n.Fence != "":
			add(warning, n.Name, "", "", "%s takes no part in elections until it has caught up: %s.", n.Name, n.Fence)
		}
		if n.Differ {
			add(bad, n.Name, here, "raftkv status", "%s has seen a node whose state differs from its own, and no majority agrees. Stop writing, and compare with a backup.", n.Name)
		}
		switch {
		case n.Full:
			add(bad, n.Name, there, "df -h", "%s takes no writes: its disk is full.", n.Name)
		case n.Low:
			add(warning, n.Name, there, "df -h", "%s is short of disk space: %s are free.", n.Name, bytesText(n.DiskFree))
		}
		for _, w := range n.Warnings {
			add(warning, n.Name, "", "", "%s: %s.", n.Name, strings.TrimSuffix(w, "."))
		}
		if n.Disk.P99 >= slowDisk && n.Disk.Count >= fewWrites {
			slow = append(slow, n.Name)
			slowest = max(slowest, n.Disk.P99)
		}
		if n.MemoryLimit > 0 && float64(n.MemoryUsed) > tight*float64(n.MemoryLimit) {
			add(warning, n.Name, there, "systemctl show raftkv -p MemoryMax -p MemoryHigh", "%s uses %s of its %s memory limit. All keys and values are in memory: raise the limit.",
				n.Name, bytesText(n.MemoryUsed), bytesText(n.MemoryLimit))
		}
		behind := commit - min(commit, n.Applied)
		if n.Ready { // the reports of other nodes may be newer
			behind = n.Commit - min(n.Commit, n.Applied)
		}
		switch {
		case n.Refetch || behind >= farBehind:
			add(hint, n.Name, here, "raftkv status", "%s is catching up: it is %d entries behind.", n.Name, behind)
		case n.NotReady != "" && !n.Ready:
			if leader && !n.Full { // else the cause is already listed
				add(warning, n.Name, "", "", "%s is not ready: %s.", n.Name, n.NotReady)
			}
		case n.Learner && n.AutoJoin:
			add(hint, n.Name, "", "", "%s has caught up, and the leader gives it a vote automatically.", n.Name)
		case n.Learner:
			add(hint, n.Name, here, "raftkv member promote "+n.Name, "%s has caught up and has no vote yet.", n.Name)
		}
	}
	switch len(slow) {
	case 0:
	case 1:
		add(warning, slow[0], there, "iostat -x 1", "The disk of %s is slow: p99 write latency is %.0f ms.", slow[0], slowest)
	default:
		add(warning, "", there, "iostat -x 1", "The disks of %s are slow: p99 write latency is up to %.0f ms.", List(slow), slowest)
	}
	switch {
	case voters == 0 || voters%2 == 1:
	case autoJoin:
		add(hint, "", "", "", "%d voters tolerate no more failures than %d would: list an odd number in cluster.voters, and start them all.", voters, voters-1)
	default:
		add(hint, "", here, "raftkv member add NAME ADDRESS:6480", "%d voters tolerate no more failures than %d would: add one.", voters, voters-1)
	}
	if text := upgrade(nodes); text != "" {
		add(hint, "", here, "raftkv status", "%s", text)
	}
	order := []string{bad, warning, hint}
	slices.SortStableFunc(all, func(a, b Advice) int { return slices.Index(order, a.Level) - slices.Index(order, b.Level) })
	return all
}

func (a *Absence) sentence() string { return a.Name + " is " + a.Text + "." }

// upgrade describes a rolling upgrade that has not reached all nodes; empty: there is none.
func upgrade(nodes []Node) string {
	names := map[string][]string{} // by version
	var unknown, holding []string
	var level, supported uint32
	for _, n := range nodes {
		if n.Silent > 0 || !n.Known {
			unknown = append(unknown, n.Name)
			continue
		}
		version := strings.TrimPrefix(n.Version, "raftkv ")
		names[version] = append(names[version], n.Name)
		if n.Data != nil {
			level, supported = max(level, n.Data.Level), max(supported, n.Data.MaxLevel)
			if n.Data.HeldLevel != 0 {
				holding = append(holding, n.Name)
			}
		}
	}
	held := "New features are enabled once all are upgraded."
	if len(holding) > 0 {
		held = fmt.Sprintf("The cluster version is held at %d by cluster.max_version on %s.", level, List(holding))
	} else if level < supported {
		held = fmt.Sprintf("The cluster version stays at %d, and rises to %d once all are upgraded.", level, supported)
	}
	switch {
	case len(names) > 1:
		var groups []string
		for _, version := range slices.Sorted(maps.Keys(names)) {
			groups = append(groups, List(names[version])+": "+version)
		}
		return fmt.Sprintf("An upgrade is unfinished: the nodes run different versions. %s. %s", strings.Join(groups, "; "), held)
	case level < supported && len(unknown) > 0:
		return fmt.Sprintf("An upgrade is unfinished: the version of %s is unknown. %s", List(unknown), held)
	case len(holding) > 0:
		return held
	}
	return ""
}

// TooFew says that the voters that answer are too few to lead, if they are.
func TooFew(voters, down int) string {
	up, need, answer := voters-down, voters/2+1, "answer"
	if up >= need {
		return ""
	}
	if up == 1 {
		answer = "answers"
	}
	return fmt.Sprintf("%d of %d voters %s, and %d are needed", up, voters, answer, need)
}

// List joins names as people do.
func List(names []string) string {
	if len(names) < 2 {
		return strings.Join(names, "")
	}
	return strings.Join(names[:len(names)-1], ", ") + " and " + names[len(names)-1]
}

func bytesText(n uint64) string {
	const mib = 1 << 20
	if n >= 1<<30 {
		return fmt.Sprintf("%.1f GiB", float64(n)/(1<<30))
	}
	return fmt.Sprintf("%d MiB", n/mib)
}
