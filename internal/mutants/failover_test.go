package mutants

const (
	failoverSim   = "sim TestFailoverIsInvisible"
	failoverSteps = "node TestFailoverAtEveryStep"
)

// The rules of docs/decisions/0010-forwarded-writes.md.
var failoverMutants = []mutant{
	{"tags are used below their level", "an older leader knows no tags", "node/tags.go", []edit{
		{" && r.level.inForce >= r.cfg.Tags.Level()", ""},
	}, []string{"node TestUntaggedForwardIsNotRetried"}},
	{"a forward is valid in any term", "a forward is proposed in one term only", "node/tags.go", []edit{
		{" && r.core.Term() == term", ""},
	}, []string{"node TestRetriedForwardIsNotProposedInALaterTerm"}},
	{"a script loses its tag", "the effects of a script carry its tag", "node/tags.go", []edit{
		{"return slices.Concat(request[:n], effects)", "return effects"},
	}, []string{failoverSteps, failoverSim}},
	{"a read-only script leaves a gap", "applied positions form a prefix", "node/tags.go", []edit{
		{" && o.k == len(o.served.replies)-1", ""},
	}, []string{failoverSteps, failoverSim}},
	{"the term is checked before the tags", "a write is retried only if its tag is not in the log", "node/jobs.go", []edit{
		{"	r.claimTagged(entries)\n	r.closeForwards()\n", "	r.closeForwards()\n	r.claimTagged(entries)\n"},
	}, []string{failoverSteps, failoverSim}},
	{"a lost link ends a tagged forward", "a lost link settles nothing", "node/forwarding.go", []edit{
		{"!f.tagged && f.to == ev.Peer", "f.to == ev.Peer"},
	}, []string{failoverSteps, failoverSim}},
	{"the leader's unknown is final", "a leader's unknown settles nothing", "node/forwarding.go", []edit{
		{"f.tagged && p.Outcome == Unknown", "false"},
	}, []string{"node TestLeadersUnknownSettlesNothing"}},
	{"a retry gets a new deadline", "a retry keeps its deadline", "node/conn.go", []edit{
		{"	l.waiting.pushFront(o)\n", "	o.deadline = r.tick + uint64(r.cfg.RequestTicks)\n	l.waiting.pushFront(o)\n"},
	}, []string{"node TestRetriesKeepTheirDeadline"}},
	{"a write is retried across a snapshot", "a snapshot hides tags", "node/tags.go", []edit{
		{"f.term <= snapshot.Term", "f.term < snapshot.Term"},
	}, []string{"node TestForwardHiddenInASnapshotIsUnknown"}},
	{"lost packets are not noticed", "a link can drop without an election", "node/replica.go", []edit{
		{"	r.probeForwards()\n", ""},
	}, []string{failoverSteps, failoverSim}},
	{"a restarted leader answers probes", "only the leader of the term bounds a forward", "node/tags.go", []edit{
		{"!r.leadsTerm(term) ||", "r.core.Term() != term ||"},
	}, []string{"node TestRestartedLeaderIgnoresProbes"}},
	{"a probe ends a queued forward", "a probed forward gets no more entries", "node/tags.go", []edit{
		{" || r.serve.active[forwardID{from, boot, id}]", ""},
	}, []string{"node TestProbeDoesNotEndAQueuedForward"}},
	{"a forward starts after its probe", "a probed forward gets no more entries", "node/tags.go", []edit{
		{"r.serve.fresh(from, boot, id)", ""},
	}, []string{"node TestProbedForwardIsDroppedWhenItArrives"}},
	{"a deposed leader discards its reads", "a read before a committed write keeps its result", "node/reads.go", []edit{
		{"		case isApplied:\n			r.onConfirmed(g.id)\n", ""},
	}, []string{failoverSteps, failoverSim}},
	{"a read misses the replaced write before it", "requests are retried in order", "node/apply.go", []edit{
		{"			a.recall(j, e.Term)\n", ""},
	}, []string{"node TestReadAfterAReplacedWriteIsRetried"}},
	{"a long pipeline times out", "a pipeline that makes progress is not refused", "node/conn.go", []edit{
		{"max(o.deadline, l.renewed)", "o.deadline"},
	}, []string{"node TestProgressingPipelineDoesNotTimeOut"}},
	{"a carried read is evaluated late", "a read sees none of its connection's later writes", "node/tags.go", []edit{
		{"f.settled, e.Index, false)", "f.settled, r.handed, false)"},
	}, []string{failoverSteps, "node TestOutcomesAreTrue", "sim TestReplicas"}},
	{"a carried read is evaluated early", "a read sees its connection's earlier writes", "node/carried.go", []edit{
		{"op.read(index, f.group)", "op.read(index-1, f.group)"},
	}, []string{failoverSteps, "node TestOutcomesAreTrue", "sim TestReplicas"}},
	{"a carried read survives a snapshot", "a read sees none of its connection's later writes", "node/carried.go", []edit{
		{"if passed && !last {", "if false {"},
	}, []string{"node TestSnapshotNeverShowsACarriedReadALaterWrite"}},
	{"a silent node keeps its waits", "a silent node takes no elements", "node/silence.go", []edit{
		{"o.silent = r.tick-o.heardAt >= r.elections(1)", "o.silent = false"},
	}, []string{"node TestWaitsOfASilentNodeAreCancelledOnce", "sim TestSilentNodesTakeNoElements"}},
}
