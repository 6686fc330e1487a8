package mutants

const (
	ofQueues = "statemachine TestEachElementGoesToOne"
	ofPushes = "statemachine TestOnePushServesSeveral"
)

// Sorted sets, streams, those who wait, collections in snapshots, and backups.
var collectionMutants = []mutant{
	{"who waited for a dead leader waits on", "a new term ends all waits", "statemachine/machine.go", []edit{
		{"		m.dropWaits(\"\")\n", ""},
	}, []string{replicas}},
	{"one who waits is served for an entry", "nobody waits beside a list that has elements", "statemachine/waiting.go", []edit{
		{"ok && next.line == q.line {", "ok && false {"},
		{"for len(s.ready) > 0 {", "if len(s.ready) > 0 {"}, // or the pop makes the key ready again
	}, []string{ofPushes}},
	{"an element is served and waited for on", "each element goes to one client, and each client gets one", "statemachine/waiting.go", []edit{
		{"		s.waits.remove(q.wait)\n", "		s.waits.remove(q.wait)\n		defer s.waits.add(q.wait)\n"},
	}, []string{ofPushes}},
	{"an answer at once is not told to the node", "the answer to a wait may be lost on its way", "statemachine/waiting.go", []edit{
		{"		if m.waitEnded != nil { // the answer may be lost on its way\n", "		if false {\n"},
	}, []string{replicas}},
	{"a client that leaves takes the clients of its node along", "OpUnwait ends the waits whose ids begin so", "statemachine/waiting.go", []edit{
		{"	n := m.dropWaits(string(c.Args[0]))\n", "	n := m.dropWaits(string(c.Args[0][:min(8, len(c.Args[0]))]))\n"},
	}, []string{replicas}},
	{"the order of waiting is lost in a snapshot", "who waited first is served first, over snapshots too", "statemachine/waiting.go", []edit{
		{"since: r.Uvarint()}", "since: min(1, r.Uvarint())}"},
	}, []string{ofQueues}},
	{"time takes a stream and tells nobody", "a snapshot leaves nothing to be done", "statemachine/machine.go", []edit{
		{"		m.serve() // the time that passed may have taken a stream away\n", ""},
	}, []string{"statemachine TestAStreamThatExpiresEndsWaitsByTheSameEntry"}},
	{"XREAD waits for what comes behind the last push", "$ is the end at the moment at which the wait begins", "statemachine/waitrules.go", []edit{
		{"		c.Args[len(keys)+i] = []byte(last.String())\n", "		_ = last\n"},
	}, []string{replicas}},
	{"a sorted set serves who waits for a list", "what else appears under a key serves nobody", "statemachine/waitrules.go", []edit{
		{"kind: kind,", "kind: collection.KindList,"},
	}, []string{replicas}},
	{"an older snapshot ends a wait", "a snapshot ends the waits that it covers", "server/resp/waits.go", []edit{
		{"x.began != 0 && x.began <= to", "true"},
	}, []string{"server/resp TestASnapshotFromBeforeAWaitEndsNothing"}},
	{"members with one score are in any order", "a sorted set is in order of score, then name", "statemachine/internal/collection/score.go", []edit{
		{"a.Score == b.Score && a.Name < b.Name", "a.Score == b.Score && a.Name > b.Name"},
	}, []string{replicas}},
	{"ACKED ignores other groups", "an entry stays until every group has acknowledged it", "statemachine/streamrefs.go", []edit{
		{" || s.PendingElsewhere(id, d.group.Number)", ""},
	}, []string{"statemachine TestEventsOfRedis8Commands"}},
	{"a group gets an entry twice", "an entry goes to one consumer of a group", "statemachine/internal/stream/stats.go", []edit{
		{"	g.Last = id\n", ""},
	}, []string{replicas}},
	{"what is acknowledged stays pending", "XACK ends a delivery", "statemachine/internal/stream/groups.go", []edit{
		{"	s.disown(of, old)\n	of.Pending--\n", "	s.disown(of, old)\n"},
	}, []string{replicas}},
	{"a frozen view follows a large collection", "a frozen view is a point in time", "statemachine/internal/store/keys.go", []edit{
		{"	s.listener.BeforeChange(s.selected, it)\n", "	if it.Content().Large == nil {\n		s.listener.BeforeChange(s.selected, it)\n	}\n"},
	}, []string{replicas}},
	{"a backup has no end", "a backup that was cut off is no backup", "internal/backup/backup.go", []edit{
		{"	return z.Close()\n}\n\n// Reader reads", "	return z.Flush()\n}\n\n// Reader reads"},
	}, []string{"internal/backup TestWriteAndSurvey"}},
	{"what stands before the data of a backup is believed", "any byte of a backup that is changed is found", "internal/backup/backup.go", []edit{
		{"	if crc32.Checksum(body, castagnoli) != sum {\n", "	if crc32.Checksum(body, castagnoli) != sum && false {\n"},
	}, []string{"internal/backup TestDamage"}},
	{"a snapshot on demand is the newest there is", "a backup holds what was acknowledged before it", "node/snapshotter.go", []edit{
		{"	case sn.handed <= p.meta.Last.Index:\n", "	case p.meta.Last.Index > 0:\n"},
	}, []string{replicas}},
	{"reads see expired fields", "a hash field is invisible from its deadline on", "statemachine/internal/store/keys.go", []edit{
		{"live && s.FieldsDue(it)", "false"},
	}, []string{"statemachine TestFieldTTLsAgainstModel"}},
	{"writes see expired fields", "a script's effects meet the fields that it saw", "statemachine/internal/store/keys.go", []edit{
		{"it != nil && s.FieldsDue(it)", "false"},
	}, []string{"statemachine TestScriptSeesNoExpiredField"}},
	{"a rollback keeps a library change", "a refused transaction has no effect", "statemachine/functions.go", []edit{
		{"s.OnUndo(func() { swap(old) })", "_ = old"},
	}, []string{"statemachine TestLibrariesSurviveFailedLoadsFlushAndSnapshot"}},
}
