package mutants

// Scripts: from the state that they see to the entry with what they did.
var scriptMutants = []mutant{
	{"what a script did holds at any place", "an entry stands behind exactly what its script saw", "statemachine/effects.go", []edit{
		{"\tif c.Seq != uint64(s.Applied.Index) || c.Num != int64(s.Now) {", "\tif false {"},
	}, []string{"statemachine TestEffectsOfAnotherPlaceDoNothing"}},
	{"a key that a script removed is still seen", "scripts see what those before them did", "statemachine/internal/store/overlay.go", []edit{
		{"\ts.over.taken[it.Key()] = struct{}{}\n", ""},
	}, []string{"statemachine TestViewAgainstMachine"}},
	{"a script that exceeds a limit leaves what it wrote", "a script that exceeds a limit did nothing", "statemachine/view.go", []edit{
		{"		v.undo()\n", ""},
	}, []string{"statemachine TestAFailedScriptDoesNothing"}},
	{"what a script did may have any size", "too large ones are refused before the log", "statemachine/view.go", []edit{
		{"		if size > v.most {", "		if false {"},
		{"if v.bytes += len(b); v.bytes > v.most ||", "if v.bytes += len(b);"},
	}, []string{"statemachine TestAFailedScriptDoesNothing"}},
	{"a repeated script of a session runs again", "a kept result is looked for before the script runs", "statemachine/view.go", []edit{
		{"o.request, nil); ok {", "o.request, nil); ok && c.Seq > e.last {"},
	}, []string{"statemachine TestScriptsInSessions", replicas}},
	{"the hash forgets scripts", "the state hash covers everything", "statemachine/scripts.go", []edit{
		{"[8]uint64{codec.TagScript, h.Hi, h.Lo, x.Version, spare}", "[8]uint64{codec.TagScript, h.Hi * 0, h.Lo * 0, x.Version, spare * 0}"},
	}, []string{"statemachine TestTheHashCoversScripts"}},
	{"snapshots have a part that older programs don't know", "a snapshot without anything new stays readable by them", "statemachine/freeze.go", []edit{
		{"if v.phase = inEnd; v.head.level >= scriptLevel {", "if v.phase = inEnd; true {"},
	}, []string{"statemachine TestNoScriptsBelowTheirLevel"}},
	{"scripts run below their level", "an old program never meets what it doesn't know", "statemachine/view.go", []edit{
		{"	if s.level < scriptLevel {", "	if false {"},
	}, []string{"statemachine TestNoScriptsBelowTheirLevel"}},
	{"another node says what a script did", "only leaders propose what scripts did", "statemachine/check.go", []edit{
		{"	if outer.Op == OpEffects {", "	if false {"},
	}, []string{"statemachine TestScriptsAndTheLog"}},
	{"a write comes between a script and what it saw", "while scripts wait nothing new is proposed", "node/pump.go", []edit{
		{"	case r.gate.closed:\n		r.batcher", "	case false:\n		r.batcher"},
	}, []string{"node TestNothingComesBetweenAScriptAndWhatItSaw"}},
	{"a forwarded write comes between", "while scripts wait nothing new is proposed", "node/serving.go", []edit{
		{"			if r.gate.closed && !r.forwardJoinsScripts(f) {", "			if false {"},
	}, []string{"node TestNothingComesBetweenAScriptAndWhatItSaw"}},
	{"an entry of the node's own comes between", "while scripts wait nothing new is proposed", "node/gate.go", []edit{
		{"	if e.gate.closed {", "	if false {"},
	}, []string{"node TestNothingComesBetweenAScriptAndWhatItSaw"}},
	{"scripts run before all is applied", "scripts see all that was proposed before them", "node/scripts.go", []edit{
		{"	if r.applied != last.Index || r.batcher", "	if r.batcher"},
		{"base: last, now", "base: raft.EntryID{Term: last.Term, Index: r.applied}, now"},
		{"run.void.Load() || r.core.Last() != run.base", "run.void.Load()"},
		{"			assert(id.Index == last.Index+1, \"what a script did stands at %v, behind %v\", id, last)\n", ""},
	}, []string{"node TestScriptsInPipelines", replicas}},
	{"what a script did is sent again", "only the script is run again", "node/scripts.go", []edit{
		{"			r.tickets.add(id, *o)\n", "			o.req.Data = ran.Entry\n			r.tickets.add(id, *o)\n"},
	}, []string{"node TestAScriptRunsAgainAfterItsEntryWasReplaced"}},
	{"what comes behind a script starts before it", "later requests of a connection wait until its script is proposed", "node/pump.go", []edit{
		{"l.scripting.open > 0 && !r.joinsScripts(l, o)", "false"},
	}, []string{"node TestScriptsInPipelines"}},
	{"a script that read is answered before what it saw is certain", "its reply waits until all that it saw is applied", "node/scripts.go", []edit{
		{"		r.scripts.done = append(r.scripts.done, quiet...)\n", "		for i := range quiet {\n			r.answerScript(&quiet[i])\n		}\n"},
	}, []string{"node TestAnswersWaitForWhatTheScriptSaw", replicas}},
	{"a script that read is answered without asking who leads", "its reply waits until leadership is confirmed", "node/scripts.go", []edit{
		{"		g.scripts = append(g.scripts, quiet...)\n", "		for i := range quiet {\n			r.answerScript(&quiet[i])\n		}\n"},
	}, []string{"node TestAnswersWaitForWhatTheScriptSaw"}},
	{"a script that saw a refused one is proposed", "scripts that saw what will not happen run again", "node/scripts.go", []edit{
		{"				refused = err\n				break\n", "				n++\n				continue\n"},
	}, []string{"node TestRefusedScripts"}},
	{"a script behind a refused one is proposed", "of a connection nothing happens behind what was refused", "node/scripts.go", []edit{
		{"		_, behind := told[o.turns()]\n", "		behind := false\n"},
	}, []string{"node TestScriptsBehindARefusedOne"}},
	{"reads wait for scripts", "reads go on while scripts run", "node/scripts.go", []edit{
		{"		if a.Meanwhile != nil {", "		if false {"},
	}, []string{"node TestReadsGoOnWhileScriptsRun"}},
	{"entries have another time than scripts saw", "times to live count from the time that the script saw", "node/scripts.go", []edit{
		{"	return r.core.Propose(entry, at)", "	return r.core.Propose(entry, at+1)"},
	}, []string{replicas}},
	{"a script may do what its user may not", "each call is checked against the user", "server/resp/scripts.go", []edit{
		{"		text = h.refused(cmd, args)\n", "		text = \"\"\n"},
	}, []string{"server/resp TestScriptsHaveTheRightsOfTheirUser"}},
	{"a script that only reads writes", "EVAL_RO refuses writes", "server/resp/scripts.go", []edit{
		{"h.readOnly && cmd.Flags&command.Write != 0", "false"},
	}, []string{"server/resp TestCallsOfScripts"}},
}
