package mutants

// The memory budget, the replicated limit and eviction.
var memoryMutants = []mutant{
	{"growth is not estimated", "no entry allocates past the hard limit", "statemachine/growth.go", []edit{
		{" + more(s, c)", ""},
	}, []string{"statemachine TestSmallCommandsCannotAllocatePastTheHardLimit"}},
	{"each command of a transaction is checked", "a transaction is admitted as a whole", "statemachine/admission.go", []edit{
		{"	a.admitted = a.admitted || grows\n", ""},
	}, []string{"statemachine TestGrowingWritesAreRefusedAtTheLimit"}},
	{"effects are checked again", "a script is never applied in part", "statemachine/machine.go", []edit{
		{"if m.outer.Op != OpEffects {", "if true {"},
	}, []string{"statemachine TestScriptsAreCheckedTogetherAndOnlyOnce"}},
	{"waiters are checked", "a blocked command that was admitted is served", "statemachine/waiting.go", []edit{
		{"	m.admission = admission{serving: true}\n", ""},
	}, []string{"statemachine TestWaitersAreServedAtTheLimit"}},
	{"effects deliver all entries", "a script's effects repeat a limited XREADGROUP", "statemachine/view.go", []edit{
		{"cmp.Or(v.m.admission.replaySeq, c.Seq)", "cmp.Or(c.Seq)"},
	}, []string{"statemachine TestXReadGroupDeliversWhatFits"}},
	{"a second run delivers all entries", "both runs of a transaction deliver the same entries", "statemachine/block.go", []edit{
		{"admission{allowances: admitted.allowances}", "admission{}"},
	}, []string{"statemachine TestXReadGroupDeliversWhatFits"}},
	{"a failing request empties the cache", "a request that ends in OOM evicts at most an eighth", "statemachine/reclaim.go", []edit{
		{"return least <= p.cache", "return true"},
	}, []string{"statemachine TestRefusedRequestEvictsAtMostAnEighth"}},
	{"restored sessions take no memory", "accounting is identical after a restore", "statemachine/restore.go", []edit{
		{"		s.sessionBytes += sessionFootprint + e.bytes\n", ""},
	}, []string{"statemachine TestAccountingSurvivesARestore"}},
	{"the view keeps the old state", "a restore releases the old state", "statemachine/restore.go", []edit{
		{"m.st, m.over, m.err = s, nil, nil", "m.st, m.err = s, nil"},
	}, []string{"statemachine TestRestoreReleasesTheOldState"}},
	{"a deferred XACK assumes its group", "no committed entry makes Apply panic", "statemachine/groups.go", []edit{
		{"	if !known {\n		return 0, false\n	}\n	before := len(d.Names)\n", "	_ = known\n	before := len(d.Names)\n"},
	}, []string{"statemachine TestExploreOperations"}},
	{"a write evicts its own keys", "a command never evicts keys that it names", "statemachine/eviction.go", []edit{
		{" && !spared[v.it]", ""},
	}, []string{"statemachine TestWriteNeverEvictsItsKeys"}},
	{"STORE is charged its sources", "a STORE command is charged its result", "statemachine/growth.go", []edit{
		{"rule.computedFrom = reclaimLevel", "rule.computedFrom = 0"},
	}, []string{"statemachine TestStoreIsChargedItsResult"}},
	{"a cache refuses a transaction", "a cache evicts before a transaction", "statemachine/block.go", []edit{
		{"if m.reclaimForRetry(c) {", "if false {"},
	}, []string{"statemachine TestCacheEvictsBeforeATransaction"}},
	{"removals at the end search freely", "searches in a transaction are bounded", "statemachine/block.go", []edit{
		{"m.maySearchTooMuch(commands[n:])", "false"},
	}, []string{"statemachine TestRepeatedSearchesCountAgainstRequestElements"}},
	{"a view is charged shared values", "renewing TTLs aborts no snapshot", "statemachine/keptkeys.go", []edit{
		{"k.owner == nil || k.heldBy(k.owner)", "k.owner == nil"},
	}, []string{"statemachine TestViewIsChargedOnlyWhatItAloneHolds"}},
	{"eviction ignores the version", "a key written since it was picked stays", "statemachine/eviction.go", []edit{
		{" && ks.VersionOf(it) == binary.BigEndian.Uint64(condition[2:])", ""},
	}, []string{"statemachine TestEvictionRechecksItsVictims"}},
	{"keys are evicted inside a transaction", "a transaction sees no key vanish", "statemachine/reclaim.go", []edit{
		{"NoEviction || s.Revocable()", "NoEviction || s.below != nil"},
	}, []string{"statemachine TestWritesThatOutrunTheLeaderEvict"}},
	{"an absent member raises the capacity", "the smallest member can always rejoin", "cmd/raftkv/internal/daemon/datalimit.go", []edit{
		{"all && capacity > now.Capacity", "capacity > now.Capacity"},
	}, []string{"cmd/raftkv/internal/daemon TestSettingsFollowTheMembers"}},
	{"a discarded state is read", "a failed restore serves nothing", "node/applyreads.go", []edit{
		{"	if a.discarded {", "	if false {"},
	}, []string{"node TestDiscardedStateIsNeverRead"}},
	{"rollback memory is not checked", "no transaction or script exhausts the memory", "statemachine/admission.go", []edit{
		{"!m.admitUndo(c)", "false"},
	}, []string{"statemachine TestRollbackMemoryIsBounded"}},
	{"copies on write are free", "no transaction or script exhausts the memory", "statemachine/undocost.go", []edit{
		{"\tu.copied += copied\n", ""},
	}, []string{"statemachine TestRollbackMemoryIsBounded"}},
	{"a value is copied at every change", "a transaction may change one key many times", "statemachine/undocost.go", []edit{
		{"= shared - copied", "= shared"},
	}, []string{"statemachine TestRollbackMemoryIsBounded"}},
	{"removals need the journal", "removing data is not refused for its size", "statemachine/block.go", []edit{
		{"m.revocable(commands)", "len(commands)"},
	}, []string{"statemachine TestRollbackMemoryIsBounded"}},
	{"a transaction forgets its deferred removals", "a deferred removal takes place", "statemachine/deferred.go", []edit{
		{"if s.InTransaction() {", "if false {"},
	}, []string{"statemachine TestRemovalsWithoutMemoryAgainstThoseWithIt"}},
	{"writes overlook a deferred removal", "a limit never splits a transaction or script", "statemachine/internal/store/keys.go", []edit{
		{"if s.noteLookup(it); it != nil", "if it != nil"},
	}, []string{"statemachine TestTransactionThatNeedsADeferredKeyHasNoEffect"}},
	{"all events are buffered", "no transaction or script exhausts the memory", "statemachine/rollback.go", []edit{
		{"h.bytes > capacity/16", "false"},
	}, []string{"statemachine TestTransactionDoesNotBufferAllEvents"}},
	{"dropped events are not repeated", "observers see every change", "statemachine/block.go", []edit{
		{"if s.held.dropped {", "if false {"},
	}, []string{"statemachine TestTransactionDoesNotBufferAllEvents"}},
	{"the overlay outlives its run", "the leader holds a script's writes once", "statemachine/machine.go", []edit{
		{"\tm.releaseView()\n", ""},
	}, []string{"statemachine TestOverlayIsReleasedBeforeItsEffectsAreApplied"}},
	{"scripts do not report their work", "garbage does not outrun the collector", "statemachine/view.go", []edit{
		{", onWork: m.onWork", ""},
	}, []string{"statemachine TestWorkIsReportedInsideTransactionsAndScripts"}},
	{"temporary memory is not checked", "no command exhausts the memory", "statemachine/scratch.go", []edit{
		{"bytes > most", "bytes < 0"},
	}, []string{"statemachine TestTemporaryMemoryIsBounded"}},
	{"pending entries are free", "consumers that never acknowledge stop at the hard limit", "statemachine/groups.go", []edit{
		{"return checkHardLimit", "return checkNothing"},
	}, []string{"statemachine TestSessionsAndPendingEntriesStopAtTheHardLimit"}},
	{"sessions drop their newest result", "a retried pop gets its element", "statemachine/admission.go", []edit{
		{", int64(newest)+resultOverhead", ""},
	}, []string{"statemachine TestRetriedPopsKeepTheirResultsAboveTheHardLimit"}},
	{"requeued elements are refused", "no job is lost at the limit", "statemachine/growth.go", []edit{
		{"c.Flags&FlagRequeue != 0", "false"},
	}, []string{"statemachine TestGrowingWritesAreRefusedAtTheLimit"}},
	{"unconfirmed reads are free", "replies stay within their share", "node/memory.go", []edit{
		{"held += set.bytes", "held += 0 * set.bytes"},
	}, []string{"node TestLargeResultsShareTheReplyMemory"}},
	{"unconfirmed scripts are free", "replies stay within their share", "node/memory.go", []edit{
		{"add(g.scripts)", "add(g.scripts[:0])"},
	}, []string{"node TestScriptsWaitWhileLargeResultsAwaitAQuorum"}},
	{"forwarded results are all kept", "replies stay within their share", "node/memory.go", []edit{
		{"servedResult{dropped: true}", "servedResult{bytes: result}"},
	}, []string{"node TestFollowerComputesTheResultsThatTheLeaderDrops"}},
	{"untagged results are dropped", "a forwarded write gets its result", "node/memory.go", []edit{
		{" && f.tagged", ""},
	}, []string{"node TestFollowerComputesTheResultsThatTheLeaderDrops"}},
	{"a run of scripts has no size limit", "replies stay within their share", "server/resp/scripts.go", []edit{
		{" || size > runBytes", ""},
	}, []string{"server/resp TestLargeResultsEndARunOfScripts"}},
	{"stalled clients keep their replies", "replies stay within their share", "server/resp/conn.go", []edit{
		{"if size >= memory.Unit {", "if size < 0 {"},
	}, []string{"server/resp TestStalledClientIsClosedForAPromptOne"}},
	{"every pipeline gets the full window", "queues stay within their share", "server/resp/buffers.go", []edit{
		{"r.intake.deep.Add(1)", "r.intake.deep.Add(0)"},
	}, []string{"server/resp TestLongPipelinesDivideTheBuffers"}},
	{"messages ignore the hard limit", "clients stay within their pool", "server/resp/backlog.go", []edit{
		{"if grew {", "if grew && false {"},
	}, []string{"server/resp TestSlowestSubscriberIsClosedAboveTheHardLimit"}},
	{"the largest client is closed", "a client that reads is not closed for one that does not", "internal/memory/pool.go", []edit{
		{"float64(waited+time.Millisecond)", "float64(time.Millisecond)"},
	}, []string{"internal/memory TestReaderOutlivesSmallerStalledClients"}},
	{"reading is no progress", "a client that reads is not closed for one that does not", "server/resp/write.go", []edit{
		{"Progress(memory.Replies, memory.Messages)", "Progress(memory.Messages)"},
	}, []string{"server/resp TestClientThatReadsALargeReplyOutlivesAStalledOne"}},
	{"a blocked client counts as stalled", "a client that waits is not closed for one that does not read", "server/resp/conn.go", []edit{
		{"Excuse(memory.Input)", "Progress(memory.Input)"},
	}, []string{"server/resp TestWorkerThatBlocksAfterALargeRequestIsNotStalled"}},
	{"HTTP responses ignore the soft limit", "clients stay within their pool", "internal/memory/pool.go", []edit{
		{"free <= -own ||", "free <= -own && false ||"},
	}, []string{"server/httpapi TestFullPoolRefusesOnlyLargeRequests"}},
	{"the flight recorder keeps old logs", "the log fits its share of the budget", "node/trace.go", []edit{
		{"		w.bytes += len(data)\n", ""},
	}, []string{"node TestRecorderReleasesCompactedEntries"}},
	{"pressure ends at once", "clients stay within their pool", "cmd/raftkv/internal/daemon/pressure.go", []edit{
		{"now.Add(pressureLasts)", "now.Add(pressureCheckEvery)"},
	}, []string{"cmd/raftkv/internal/daemon TestPoolShrinksUnderPressure"}},
}
