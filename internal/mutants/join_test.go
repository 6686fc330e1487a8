package mutants

const joinSim = "sim TestNodesJoinAutomatically"

// The rules of docs/decisions/0017-automatic-joining.md and 0018-leader-placement.md.
var joinMutants = []mutant{
	{"an empty node takes the name of a live voter", "a live member is never displaced", "node/autojoin.go", []edit{
		{"case voter != nil && !ms.silent(voter.ID):", "case false:"},
	}, []string{"node TestShortSilenceDoesNotCostTheName"}},
	{"silence counts from before the election", "followers do not hear each other", "node/autojoin.go", []edit{
		{"max(p.heardAt, p.addedAt, ms.ledSince)", "max(p.heardAt, p.addedAt)"},
	}, []string{"node TestNewLeaderCountsSilenceAfresh"}},
	{"a voter is removed though it came back", "a voter that returns before its removal stays", "node/autojoin.go", []edit{
		{"	case voter != nil && ms.answers(voter.ID):\n", "	case false:\n"},
		{"	case !ms.silent(voter.ID):\n", "	case false:\n"},
	}, []string{"node TestReturningVoterStays"}},
	{"a new leader removes the voter at once", "silence is checked again at the removal", "node/autojoin.go", []edit{
		{"	case !ms.silent(voter.ID):\n", "	case false:\n"},
	}, []string{"node TestNextLeaderFinishesAReplacement"}},
	{"the leader judges a learner by its log", "no voter is removed without a caught-up replacement", "node/autojoin.go", []edit{
		{"return ms.healthy(m.ID) && ms.core", "return ms.core"},
	}, []string{"node TestDeadVoterStaysWithoutACaughtUpReplacement", joinSim}},
	{"a learner reports entries that are not on its disk", "no voter is removed without a caught-up replacement", "node/health.go", []edit{
		{"h.goal > 0 && min(ms.applied, s.Stable) >= h.goal", "min(ms.applied, s.Stable) >= h.goal"},
	}, []string{"node TestLearnerWithAStalledDiskReplacesNobody"}},
	{"every learner is promoted", "a standby learner stays one", "node/autojoin.go", []edit{
		{"	for _, name := range j.roster.Voters {\n", "	names := slices.Clone(j.roster.Voters)\n	for _, m := range s.Config.Members {\n		names = append(names, m.Name)\n	}\n	for _, name := range names {\n"},
	}, []string{"node TestUnlistedNamesNeitherJoinNorVote"}},
	{"names are shared below their level", "an older binary knows unique names only", "node/autojoin.go", []edit{
		{"case ms.cfg.HealthLevel == 0 || ms.level.inForce < ms.cfg.HealthLevel:", "case false:"},
	}, []string{"node TestJoiningWaitsForTheClusterVersion"}},
	{"a node rejoins without a pause", "a node that keeps losing its disk backs off", "node/autojoin.go", []edit{
		{"c.name != name || c.count < 2", "true"},
	}, []string{"node TestNodeThatKeepsLosingItsDiskBacksOff"}},
	{"a replacement is promoted beside the dead voter", "removal comes before promotion", "raft/membership.go", []edit{
		{"(member || !r.replaceable(o))", "!r.replaceable(o)"},
	}, []string{"node TestManualChangesKeepNamesUnique"}},
	{"a learner shares the name of a live voter", "only a silent voter's name is shared", "raft/membership.go", []edit{
		{" && w.silent >= r.cfg.ElectionTicks", ""},
	}, []string{"node TestManualChangesKeepNamesUnique"}},
	{"any empty node is a candidate", "a node joins only the cluster that it asks for", "internal/identity/message.go", []edit{
		{"r.Wants == rec.Birth.Cluster", "r.Birth == nil"},
	}, []string{"internal/identity TestOnlyNodesThatAskForThisClusterAreCandidates"}},
	{"leadership goes to a node that lags", "only a healthy voter is preferred", "node/health.go", []edit{
		{"if h.keepsUp && ms.isReady.Load()", "if ms.isReady.Load()"},
	}, []string{"node TestUnhealthyNodeDoesNotGetLeadership"}},
	{"equal priorities hand over", "leadership does not flap", "node/placement.go", []edit{
		{"p.priority <= ms.cfg.Priority", "p.priority < ms.cfg.Priority"},
	}, []string{"node TestEqualPrioritiesMoveNothing"}},
	{"a flapping node gets leadership at once", "leadership does not flap", "node/placement.go", []edit{
		{"ms.elections(steadyElections)<<p.strikes", "ms.elections(steadyElections)"},
	}, []string{"node TestFlappingNodeGetsLeadershipEverMoreRarely"}},
}
