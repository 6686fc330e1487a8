package mutants

// replicas is the simulation of whole nodes.
const replicas = "sim TestReplicas"

var nodeMutants = []mutant{
	{"no log is kept for an absent follower", "a follower gets only what it missed", "node/retention.go", []edit{
		{"case sn.logIsLong() && !tight:", "case false:"},
	}, []string{"node TestLogStaysForAnAbsentFollower"}},
	{"an unreadable log is not replaced", "after a failed read the leader offers a snapshot", "node/snapshotdue.go", []edit{
		{"case sn.long.unreadable > p.meta.Last.Index:", "case false:"},
	}, []string{"node TestUnreadableLog"}},
	{"a failed replay is retried", "a node that cannot read its own log exits", "node/longlog.go", []edit{
		{"case from > sn.handed:", "case false:"},
	}, []string{"node TestUnreadableLog"}},
	{"a follower releases its log without limit", "a follower that takes no snapshots cannot fill its disk", "node/longlog.go", []edit{
		{" || !sn.leads() && sn.logBytes() > sn.logLimit()", ""},
	}, []string{"node TestFollowerWithoutSnapshots"}},
	{"wrong entries from the disk are read again", "a read that returns other entries counts as failed", "node/longlog.go", []edit{
		{"ev.Err = sn.core.Loaded(", "_ = sn.core.Loaded("},
	}, []string{"node TestWrongEntriesFromDisk"}},
	{"a read of compacted entries raises an alarm", "a read of compacted entries is ignored", "node/longlog.go", []edit{
		{" || from <= sn.core.Status().Base.Index", ""},
	}, []string{"node TestFailedReadOfCompactedEntries"}},
	{"unsealed entries fill the memory", "entries that cannot be released are compacted", "node/longlog.go", []edit{
		{"return sn.logIsLong() && sn.core.LogBytes() > most", "return false && sn.core.LogBytes() > most"},
	}, []string{"node TestUnsealedLog"}},
	{"each write waits for a hung snapshot", "a snapshot that hangs does not stop writes", "node/pace.go", []edit{
		{"p.stalled = p.stalled || ", "p.stalled = "},
	}, []string{"node TestWritesDoNotWaitForAHungSnapshot"}},
	{"writes do not wait for the snapshot", "writers slow down before a snapshot is given up", "node/pace.go", []edit{
		{"grew > 0 && held > limit/4", "grew > 0 && held > limit"},
	}, []string{"node TestWritesWaitForTheSnapshot"}},
	{"a large overwrite pauses the node", "one entry does not wait for most of a snapshot", "node/pace.go", []edit{
		{"!p.off && ", ""},
	}, []string{"node TestOnlyARetriedSnapshot"}},
	{"large overwrites abort every snapshot", "a retried snapshot is always paced", "node/apply.go", []edit{
		{"a.pacer.strictNext = true", ""},
	}, []string{"node TestOnlyARetriedSnapshot"}},
	{"the log is long at any level", "an older binary can load the log", "node/longlog.go", []edit{
		{" && sn.level.inForce >= sn.cfg.LongLogLevel", ""},
	}, []string{"node TestLogStaysShortBelowItsLevel"}},
	{"snapshots are not spaced by the data", "a snapshot is due when the log is as large as the data", "node/snapshotdue.go", []edit{
		{"most = min(max(most, size), math.MaxInt/8)", ""},
	}, []string{"node TestLongLogSpacesSnapshots"}},
	{"a quiet node keeps its long log", "a snapshot is due after a quiet minute", "node/snapshotdue.go", []edit{
		{"case idle:", "case idle && false:"},
	}, []string{"node TestQuietNode"}},
	{"low space causes no snapshot", "space: deleting data frees the disk", "node/snapshotdue.go", []edit{
		{"case sn.snapshotFreesSpace():", "case false:"},
	}, []string{"node TestFreeSpaceDecides"}},
	{"a snapshot fills the disk", "space: the reserve stays for votes and deletes", "node/snapshotdue.go", []edit{
		{" || sn.snapshotCannotFit()", ""},
	}, []string{"node TestFreeSpaceDecides"}},
	{"a replaced write counts as applied", "outcomes: applied, surely not applied and unknown are never merged", "node/tickets.go", []edit{
		{"		if entries[id.Index-first.Index].Term == id.Term {\n			return isApplied\n		}\n		return isReplaced", "		return isApplied"},
	}, []string{"node TestJudge"}},
	{"a write that a snapshot jumped over did nothing", "outcomes: a jump is unknown", "node/jobs.go", []edit{
		{"	if v == isReplaced {", "	if v != isApplied {"},
	}, []string{"node TestJumpedWriteIsUnknown"}},
	{"the loss of leadership ends writes as not applied", "outcomes: a ticket outlives the loss of leadership", "node/replica.go", []edit{
		{"	if was.Leader != s.Leader || was.Term != s.Term {\n		r.members.onLeaderChanged", "	if was.Leader != s.Leader || was.Term != s.Term {\n		for r.tickets.q.len() > 0 {\n			k := r.tickets.q.pop()\n			r.refuse(&k.op, ErrLostLead)\n		}\n		r.members.onLeaderChanged"},
	}, []string{"node TestShutdownWaitsForAChange"}},
	{"a write that ran out of time did nothing", "outcomes: a deadline is unknown", "node/pump.go", []edit{
		{"	r.tickets.expire(r.tick, r.core.Commit(), func(o *op) { r.unknown(o, ErrTimeout) })", "	r.tickets.expire(r.tick, r.core.Commit(), func(o *op) { r.refuse(o, ErrTimeout) })"},
	}, []string{"node TestOutcomesAreTrue full"}},
	{"a lost link says that nothing was done", "forwarding: silence after the first byte is unknown", "node/forwarding.go", []edit{
		{"r.abandonForward(f, ErrLostLink)", "r.endForward(f, ErrLostLink)"},
	}, []string{"node TestOutcomesAreTrue full"}},
	{"a forward is resent when the link breaks", "forwarding: written once to one connection, never resent", "node/forwarding.go", []edit{
		{"r.abandonForward(f, ErrLostLink)", "r.endForward(f, ErrNoLeader)"},
	}, []string{"node TestOutcomesAreTrue full"}},
	{"a repeated forward runs again", "forwarding: the leader drops repeated ids", "node/serving.go", []edit{
		{"		if id <= seen[i].last {\n			return false\n		}\n", ""},
	}, []string{"node TestOutcomesAreTrue full"}},
	{"a forward goes on behind a refused command", "writes of one connection take effect in their order or not at all", "node/serving.go", []edit{
		{"			r.refuseRest(f, err)\n			return\n", "			f.next++\n			r.servedOne(&op{served: f, k: f.next - 1}, Reply{Outcome: NotApplied, Err: err})\n			continue\n"},
	}, []string{"node TestForwardIsCutAtItsFirstRefusal"}},
	{"forwards overtake each other", "a connection has one forward under way at most", "node/forwarding.go", []edit{
		{"	if l.open() > 0 {\n		return false // the next forward goes when this one has ended\n	}\n", ""},
	}, []string{"node TestLostLinkIsUnknown"}},
	{"an answer to an earlier boot counts", "an answer to an earlier boot means nothing to the present one", "node/replica.go", []edit{
		{"	case packetReplies:\n		if boot == r.fwd.boot {", "	case packetReplies:\n		if boot != 0 {"},
	}, []string{"node TestAnswerToAnEarlierBoot"}},
	{"a read id is used again", "reads: a fresh id at each attempt", "node/reads.go", []edit{
		{"	r.nextRead++\n	r.group = &group{", "	r.group = &group{"},
	}, []string{"node TestOutcomesAreTrue full"}},
	{"a read of a follower is asked under one id", "reads: a fresh id at each attempt", "node/forwarding.go", []edit{
		{"		f.nextID++\n		f.asks = append(f.asks, f.open)", "		f.asks = append(f.asks, f.open)"},
	}, []string{"node TestOvertakenReadOfAFollower"}},
	{"a read is answered before its round", "reads: the result is held until the round is confirmed", "node/applyreads.go", []edit{
		{"	if set.confirmed {\n		a.answerHeld(j, set, h)\n	}", "	a.answerHeld(j, set, h)"},
	}, []string{"node TestReadIsEvaluatedAtItsIndexAndHeld"}},
	{"a read does not wait for its index", "reads: evaluated at the first applied index that suffices", "node/applyreads.go", []edit{
		{"	if r.index <= a.applied.Index {\n		a.evaluate(j, set, len(set.reads)-1)\n		return\n	}\n", "	if true {\n		a.evaluate(j, set, len(set.reads)-1)\n		return\n	}\n"},
	}, []string{"node TestReadIsEvaluatedAtItsIndexAndHeld"}},
	{"a pipeline does not see its own writes", "reads: a pipeline sees its own earlier writes", "node/reads.go", []edit{
		{"		index = max(index, l.last.Index) // its own earlier writes, committed or not\n", ""},
	}, []string{"node TestOutcomesAreTrue full"}},
	{"a lost read is answered all the same", "reads: what was evaluated without a round is thrown away", "node/reads.go", []edit{
		{"	if len(g.reads) > 0 {\n		r.job.drop = append(r.job.drop, g.id)\n	}", "	if len(g.reads) > 0 {\n		r.job.release = append(r.job.release, g.id)\n	}"},
	}, []string{"node TestOutcomesAreTrue full"}},
	{"a read joins the group of an earlier batch", "reads: a later read could come after a write that the round does not cover", "node/replica.go", []edit{
		{"	r.group = nil // a later read could come after a write that this round doesn't cover\n", ""},
	}, []string{"node TestLateEchoConfirmsNoLaterRead"}},
	{"a lost read overtakes a later read", "reads: asked again only where that keeps the order", "node/reads.go", []edit{
		{"{ return l.readSeq > o.seq }", "{ return false }"},
	}, []string{"node TestOvertakenReadOfAFollower"}},
	{"a stale read goes before a read that is under way", "requests of a connection take effect in their order, whatever their levels", "node/pump.go", []edit{
		{"l.writes+l.reads == 0:", "l.writes == 0:"},
	}, []string{"node TestStaleReadBehindAReadSeesAsMuch"}},
	{"a stale read goes back", "READONLY never goes below what the connection was shown", "node/reads.go", []edit{
		{"	l := &c.lane\n	index := l.shown\n", "	l := &c.lane\n	index := raft.Index(0)\n"},
	}, []string{"node TestOutcomesAreTrue full"}},
	{"what waits behind an unknown write goes on", "writes of one connection take effect in their order or not at all", "node/pump.go", []edit{
		{"	if broken {\n		defer r.failWrites(c, ErrEarlier, ErrEarlier)\n	}\n", ""},
	}, []string{"node TestLostLinkIsUnknown"}},
	{"a write slips past a refused one", "none of a client's later writes may slip past an earlier one", "node/pump.go", []edit{
		{"		r.answer(c, o.req.Slot, NotApplied, err)\n		r.count(l, o, -1)\n		err = rest\n		return false", "		if err == nil {\n			return true\n		}\n		r.answer(c, o.req.Slot, NotApplied, err)\n		r.count(l, o, -1)\n		err = nil\n		return false"},
	}, []string{"node TestNoLeaderInTime"}},
	{"an older copy of the disk goes on", "a peer that heard of a later write reveals an older copy", "node/disk.go", []edit{
		{"	r.core.SetFence(raft.FenceForever)\n", ""},
	}, []string{"node TestOlderDiskIsFenced"}},
	{"a copy that was made during a write goes on", "a peer that heard of a later write reveals an older copy", "node/disk.go", []edit{
		{"max(r.wrote, r.forgiven) && !unused {", "max(r.wrote, r.forgiven) && (!unused || ev.Seq > r.dropped) {"},
	}, []string{"node TestPeerHeardOfADroppedWrite"}},
	{"log time follows a monotonic step", "a gap counts only as far as the wall clock confirms it", "node/clock.go", []edit{
		{"if step > c.maxStep {", "if false {"},
	}, []string{"node TestLogClock"}},
	{"every new leader trusts wall clocks", "a running log clock never jumps", "node/clock.go", []edit{
		{"cl.clock.running = cl.clock.running && cl.exchangesClocks()", "cl.clock.now = max(cl.clock.now, cl.clock.wall())"},
	}, []string{"node TestMinorityOfWrongClocksHasNoEffect", "sim TestClockStepsEndNoTTLEarly"}},
	{"downtime is measured by one clock", "a minority of clocks has no effect", "node/clock.go", []edit{
		{"min(v.lo-raft", "min(c.wall()-raft"},
	}, []string{"node TestMinorityOfWrongClocksHasNoEffect"}},
	{"downtime is measured without the offset", "log time is wall time minus the offset", "node/clock.go", []edit{
		{"v.lo-raft.Time(cl.walls.offset)", "v.lo"},
	}, []string{"node TestFullRestartCountsDowntimeAndKeepsTheOffset"}},
	{"log time slews by 10 %", "a running log clock slews by at most 0.1 %", "node/clock.go", []edit{
		{"slewDivisor = 1000", "slewDivisor = 10"},
	}, []string{"node TestSmallClockErrorIsSlewed"}},
	{"a follower keeps a clock that is ahead of its log", "log time never gains time", "node/clock.go", []edit{
		{"if cl.core.Role() == raft.Leader {", "if true {"},
	}, []string{"node TestTruncatedEntriesDoNotMoveLogTime"}},
	{"a write gets the time from before a pause", "log time never gains time", "node/clock.go", []edit{
		{"	cl.clock.turn(mono)\n", ""},
	}, []string{"node TestWriteAfterAPauseGetsTheCurrentTime"}},
	{"the clock of another log is adopted", "log time never gains time", "node/clockexchange.go", []edit{
		{"case p.base != c.base:", "case false:"},
	}, []string{"node TestFailoverDoesNotCatchUpLostTime"}},
	{"log clocks are not exchanged", "idle time survives a rolling restart", "node/clockexchange.go", []edit{
		{"	cl.adoptClock(from, p)\n", ""},
	}, []string{"node TestIdleTimeSurvivesARollingRestart"}},
	{"cluster time is corrected without a quorum", "a minority of clocks has no effect", "node/wallclock.go", []edit{
		{"= n >= q, min", "= true, min"},
	}, []string{"node TestNoCorrectionWithoutAQuorumOfClocks"}},
	{"the bounds of cluster time are swapped", "a minority of clocks has no effect", "node/wallclock.go", []edit{
		{"w.early[n-q], w.late[q-1]", "w.early[q-1], w.late[n-q]"},
	}, []string{"node TestTwoClocksThatDisagreeMoveNothing"}},
	{"network delay counts as skew", "a sample is uncertain by its round trip", "node/wallclock.go", []edit{
		{"s.wall+raft.Time(s.roundTrip)", "s.wall"},
	}, []string{"node TestDelayedClockAnswersAreNoSkew"}},
	{"the offset changes during a script", "nothing comes between a script and what it saw", "node/wallclock.go", []edit{
		{"index, ok := cl.proposeOwn(", "open := &env{core: cl.core, soft: cl.soft}\n	index, ok := open.proposeOwn("},
	}, []string{"node TestOffsetWaitsForScripts"}},
	{"absolute expiry ignores the offset", "clients see cluster time", "statemachine/expiry.go", []edit{
		{`return s.toLog(c.Num), ""`, `return c.Num, ""`},
	}, []string{"statemachine TestClientsSeeOnlyClusterTime"}},
	{"a snapshot that failed drops the log", "only a durable snapshot lets the log drop its prefix", "node/snapshotter.go", []edit{
		{"if ev.Err != nil {\n		p.failures++\n		p.retryAt", "if ev.Err != nil {\n		sn.core.Compact(raft.SnapshotMeta{Last: raft.EntryID{Term: sn.soft.Term, Index: sn.applied}, Config: sn.membership}, sn.applied)\n		p.failures++\n		p.retryAt"},
	}, []string{"node TestFailedSaveIsTriedAgain"}},
	{"a failed fetch is installed", "a snapshot is durable before it is adopted", "node/snapshotfetch.go", []edit{
		{"	f.running = false\n	if ev.Err != nil {\n", "	f.running = false\n	if ev.Err != nil && ev.Meta.Last.Index == 0 {\n"},
	}, []string{"node TestFailedFetchIsTriedAgain"}},
	{"a snapshot is fetched before the last one is restored", "one snapshot is kept, and the applier may not have read it yet", "node/snapshotfetch.go", []edit{
		{"return !sn.installing() &&", "return !sn.fetch.running &&"},
	}, []string{"node TestNothingIsFetchedBeforeTheLastIsRestored"}},
	{"the state is not replaced by an installed snapshot", "an installed snapshot replaces the state before later entries", "node/replica.go", []edit{
		{"			r.install(ev.Meta)\n", ""},
	}, []string{"node TestOutcomesAreTrue full"}},
	{"low space refuses deletes as well", "space: reads and deletes go on", "node/space.go", []edit{
		{"	return r.core.LowSpace() && (r.cfg.Frees == nil || !r.cfg.Frees(cmd))", "	return r.core.LowSpace()"},
	}, []string{"node TestLowSpace"}},
	{"low space is ignored", "space: writes that need more are refused", "node/space.go", []edit{
		{"	return r.core.LowSpace() && (r.cfg.Frees == nil || !r.cfg.Frees(cmd))", "	return false"},
	}, []string{"node TestLowSpace"}},
	{"the log fills at once while a snapshot is written", "writes are slowed down before they are refused", "node/brake.go", []edit{
		{"	if *share <= 0 {\n		return false\n	}\n", ""},
	}, []string{"node TestWritesSlowDownBeforeTheBound"}},
	{"who comes takes the room of who waits", "writes get room in the order in which they wait", "node/replica.go", []edit{
		{"	slices.Reverse(r.dirty[:came])\n	slices.Reverse(r.dirty[came:])\n	slices.Reverse(r.dirty)\n", "	_ = came\n"},
	}, []string{"node TestWritesSlowDownBeforeTheBound"}},
	{"a shutdown loses what was proposed", "shutdown: what is open is waited for", "node/shutdown.go", []edit{
		{"r.waiting+r.writes+r.reads+r.serve.open+r.members.pending() > 0 {", "r.waiting+r.reads+len(r.members.transfers) > 0 {"},
	}, []string{"node TestShutdownWaitsForAChange"}},
	{"ready before the log is replayed", "no reads before what was acknowledged is applied again", "node/replica.go", []edit{
		{"	serves := !r.closing && r.applied >= r.bootAt && inTouch", "	serves := !r.closing && inTouch"},
		{"	ready := r.trackCatchUp(inTouch) && serves", "	ready := serves"},
	}, []string{"node TestRestart"}},
	{"ready before catching up", "a node is ready only once it has applied what the leader had committed", "node/replica.go", []edit{
		{"	ready := r.trackCatchUp(inTouch) && serves", "	ready := serves"},
	}, []string{"node TestNotReadyUntilTheLeadersCommitIsApplied"}},
	{"a state that differs from the majority goes on", "a minority against an agreeing majority stops", "node/verifier.go", []edit{
		{"case most >= need && own.hash != right:", "case false && own.hash != right:"},
	}, []string{"node TestDivergedMinorityStops"}},
	{"half of the voters are a majority", "a majority of all voters, not of those that answered", "node/verifier.go", []edit{
		{"	need, missing, most := len(voters)/2+1, 0, 0", "	need, missing, most := len(voters)/2, 0, 0"},
	}, []string{"node TestDivergedMinorityStops"}},
	{"entries without a ticket are applied at another time", "the state hash is equal at equal index", "node/apply.go", []edit{
		{"			a.scratch = a.m.Apply(*e, a.scratch[:0])", "			f := *e\n			f.Time = 0\n			a.scratch = a.m.Apply(f, a.scratch[:0])"},
	}, []string{replicas}},
}
