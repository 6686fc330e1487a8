package mutants

// Limits, rollback and the cost of commands.
var limitMutants = []mutant{
	{"a refused transaction keeps its writes", "a limit never splits a transaction or script", "statemachine/block.go", []edit{
		{"s.rollback()\n		if m.reclaimForRetry", "s.commit()\n		if m.reclaimForRetry"},
	}, []string{"statemachine TestRefusedTransactionLeavesNoTrace"}},
	{"a script survives a refusal", "a limit never splits a transaction or script", "statemachine/view.go", []edit{
		{"v.m.refused != \"\" && c.Flags&i.optional == 0", "v.m.refused != \"\" && c.Flags&i.optional != 0"},
	}, []string{"statemachine TestLimitsNeverSplitTransactionsOrScripts"}},
	{"old transactions roll back", "old entries keep their meaning", "statemachine/block.go", []edit{
		{" && m.st.level >= rollbackLevel", ""},
	}, []string{"statemachine TestOnlyRefusalsRollBack"}},
	{"the journal shares a collection", "a limit never splits a transaction or script", "statemachine/internal/store/journal.go", []edit{
		{"step.content = step.content.Clone()", "_ = step"},
	}, []string{"statemachine TestRefusedTransactionLeavesNoTrace"}},
	{"a rollback forgets deleted keys", "a limit never splits a transaction or script", "statemachine/internal/store/journal.go", []edit{
		{"\t\td.in.reinsert(d.it, d.deadline)\n", ""},
	}, []string{"statemachine TestRefusedTransactionLeavesNoTrace"}},
	{"a rollback forgets field TTLs", "a limit never splits a transaction or script", "statemachine/internal/collection/fieldttl.go", []edit{
		{"t.edits != nil && old.deadline != deadline", "false"},
	}, []string{"statemachine TestRollbackRestoresFieldTTLs"}},
	{"a script's changes in place stay", "only the log changes the state", "statemachine/inplace.go", []edit{
		{"s.Rollback()", "s.Commit()"},
	}, []string{"statemachine TestScriptRemovesAnyNumberOfMembers"}},
	{"reads run beside a script in place", "only the log changes the state", "server/resp/scripts.go", []edit{
		{"!h.view.InPlace() && ", ""},
	}, []string{"server/resp TestReadsNeverSeeAScriptThatRunsInPlace"}},
	{"a snapshot repeats a restored key", "a rollback leaves a snapshot intact", "statemachine/freeze.go", []edit{
		{"if d.any && it.Key() == d.key {", "if false {"},
	}, []string{"statemachine TestRefusedTransactionLeavesNoTrace"}},
	{"an oversized value leaves its transaction open", "a limit never splits a transaction or script", "server/resp/conn.go", []edit{
		{"c.multi.failed = true", "c.multi.failed = false"},
	}, []string{"server/resp TestNodeLimitsNeverSplitATransaction"}},
	{"removals count against the budget", "removing data is never refused for its size", "statemachine/budgets.go", []edit{
		{"if ex.st.level >= budgetLevel {", "if false {"},
	}, []string{"statemachine TestRemovingIsNeverRefusedForItsSize"}},
	{"a patch writes into a shared page", "old versions of a string never change", "statemachine/internal/collection/paged.go", []edit{
		{"*leaf = *(*page)(n.to)", "leaf = (*page)(n.to)"},
	}, []string{"statemachine TestPagedStringsEqualFlatOnes"}},
	{"an upgrade keeps the old hash of long strings", "the running hash equals that of a restored state", "statemachine/internal/store/digest.go", []edit{
		{"ks.rehashLongStrings()", "_ = ks"},
	}, []string{"statemachine TestUpgradeRehashesLongStrings"}},
	{"a burst overruns the pub/sub reader", "a large transaction disconnects no subscriber", "server/feed/pace.go", []edit{
		{"p != nil && p.next.Load() == h.tail.Load()", "false"},
	}, []string{"server/feed TestLosslessSubscriptionSurvivesABurst"}},
	{"a changed library is used again", "a function keeps no state between calls", "server/script/engine.go", []edit{
		{" && !state.Dirty()", ""},
	}, []string{"server/script TestFunctionKeepsNoStateBetweenCalls"}},
	{"a large entry counts as a hung disk", "the largest request causes no election", "raft/leader.go", []edit{
		{"*(1+largest/slowWriteBytes)", ""},
	}, []string{"raft TestLeaderAllowsItsDiskTimeForALargeEntry"}},
	{"lines are served one after the other", "blocked clients are served in order of arrival", "statemachine/waiting.go", []edit{
		{"slices.Insert(heads, at, next)", "slices.Insert(heads, max(at, len(heads)), next)"},
	}, []string{"statemachine TestLinesAreServedInOrderOfArrival"}},
	{"any long frame postpones an election", "only the leader keeps a follower from campaigning", "raft/raft.go", []edit{
		{"case r.role == Follower && id == r.leader:", "case r.role == Follower:"},
	}, []string{"raft TestLongMessagePostponesTimeouts"}},
	{"expiry pauses despite a backlog", "mass expiry does not delay other events for long", "node/timeentry.go", []edit{
		{"case r.deadline <= t.at:", "case false:"},
	}, []string{"node TestTimeEntries"}},
}
