package statemachine

import (
	"cmp"
	"fmt"

	"github.com/zeebo/xxh3"

	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/statemachine/internal/codec"
	"github.com/raftkv/raftkv/statemachine/internal/store"
)

// View is the state as scripts see it, who run one after the other: with what those
// before them did. The Machine that it is made of stays as it is, and must do so as
// long as the view is used; to query it is allowed (but see AllowInPlace).
//
//	View(now) ──> Run ──> Run ──> ...
//	               │       └─ proposed as entry Applied+2, if both changed something
//	               └─ proposed as entry Applied+1, with this time
type View struct {
	base    *Machine
	m       *Machine
	entries [][]byte // what the log must take, one behind the other
	most    int      // bytes of an entry, and of a result without one
	held    undoCost // of the earlier requests, whose copies are still in the overlay
	started bool     // a request has run
	ended   bool     // the overlay is no longer exact, so no other request may run

	allowInPlace bool
	rollingBack  bool   // giveBack has begun and not ended
	aborted      string // see Abort

	allowEviction bool
	eviction      []byte // see Eviction

	// Of the request that runs.
	commands [][]byte // its writes
	bytes    int      // of them
	changed  bool
	fault    string // why nothing of it may happen
}

// Bounds of one script.
const (
	// MaxEffects bounds the entry with what a script did below level 5, in bytes.
	MaxEffects = 16 << 20
	// callCost is what a command costs in the budget script-bytes, besides the bytes that it processes.
	callCost = 128
)

func init() {
	register([]operation{
		{op: OpEval, name: "eval", level: scriptLevel, class: classScript, flags: FlagSHA | FlagNoWrites | FlagCommand | FlagFunction, least: 2, most: unbounded, needs: evalNeeds},
		{op: OpEvalBlock, name: "exec", level: scriptLevel, class: classScript, most: unbounded, block: true},
	})
}

func evalNeeds(c *Command) uint32 {
	if c.Flags&FlagFunction != 0 {
		return functionLevel
	}
	if c.Flags&FlagCommand != 0 {
		return collectionLevel
	}
	return scriptLevel
}

// View makes a view for scripts that run at a time, or at Now if that is later. There is one at a time.
func (m *Machine) View(now raft.Time) *View {
	if m.over == nil {
		m.over = &Machine{executor: executor{st: new(state), searcher: m.searcher, onLookup: m.onLookup}, known: m.known, since: m.since, onWork: m.onWork}
	}
	v := &View{base: m, m: m.over, most: MaxEffects}
	if m.st.level >= budgetLevel {
		v.most = codec.MaxValueBytes
	}
	v.reset(max(now, m.st.Now))
	return v
}

// releaseView frees what scripts wrote, which applying their effects allocates again.
func (m *Machine) releaseView() {
	if m.over != nil && m.over.st.below != nil {
		s := m.over.st
		s.DropOverlay()
		s.below, m.over.admission = nil, admission{}
		s.observe = nil // the observer refers to the View
	}
}

// reset makes the view as it was before the first script.
func (v *View) reset(now raft.Time) {
	v.giveBack()
	s := v.m.st
	s.lieOver(v.base.st)
	s.Now = now
	s.observe = func(c Change) { v.changed = v.changed || c.Class != store.OfExpiry }
	s.Applied.Index++
}

// Limit lowers the size of an entry for this view to what the log and the wire of this node can carry.
func (v *View) Limit(bytes int) { v.most = min(v.most, bytes) }

// Steps returns the setting script-steps.
func (v *View) Steps() int64 { return v.m.st.budget().scriptSteps }

// Time is what the scripts take for now, in nanoseconds: the time of their entries.
func (v *View) Time() raft.Time { return v.m.st.Now }

// Run runs one request, see IsScript, and returns the data of an entry that must stand
// behind those that were returned before, the first one directly behind the Machine's Applied and all with
// the view's time. If there is nothing for the log it returns the result alone,
// unless the request is tagged: then the entry carries only the result.
//
// Both are nil if the request needs a new view, because earlier ones have used up this one's memory. The
// caller must then leave it and all later requests for the next run. That happens to the first request only after AllowEviction.
//
// eval runs a script: by Do, Source and Load it sees the state and changes it. The reply
// that it returns is opaque here and becomes a result of kind ResultBytes.
//
// If Run panics and InPlace then reports true, the Machine is damaged and must be discarded. Otherwise see Abort.
func (v *View) Run(request []byte, eval func(*Command) (reply []byte)) (entry, result []byte) {
	if v.ended {
		return nil, nil
	}
	entry, result = v.runTagged(request, eval)
	v.giveBack() // not deferred: an edit that a panic has interrupted may be impossible to undo
	return entry, result
}

// Abort answers the request for which Run has just panicked with an error text, as Run would have after Fail.
// Entries that Run returned earlier stay valid, but no further request runs in this view.
func (v *View) Abort(request []byte, text string) (entry, result []byte) {
	v.undo()
	v.aborted = text
	entry, result = v.runTagged(request, nil)
	v.ended = true
	return entry, result
}

func (v *View) runTagged(request []byte, eval func(*Command) (reply []byte)) (entry, result []byte) {
	tag, request := Tags{}.Split(request)
	entry, result = v.runRequest(request, eval)
	v.started, v.ended = true, v.ended || v.m.st.Deferring()
	if entry != nil || result == nil || tag == nil {
		return entry, result
	}
	entry = v.encode(nil, result)
	v.serve()
	v.entries = append(v.entries, entry)
	return entry, nil
}

func (v *View) runRequest(request []byte, eval func(*Command) (reply []byte)) (entry, result []byte) {
	m, s := v.m, v.m.st
	defer m.forget()
	v.begin()
	if err := inspect(request, &m.outer, &m.inner, &m.nested); err != nil {
		return nil, appendError(nil, err.Error())
	}
	c := &m.outer
	if s.level < scriptLevel {
		return nil, m.dispatch(&Command{Op: OpEval}, nil) // which says so
	}
	var from []byte
	var o origin
	if c.Op == OpOnce {
		o = origin{c.Num, c.Seq, xxh3.Hash128(c.Args[0])}
		e := s.session(c.Num)
		if e == nil {
			return nil, appendExpired(nil, c.Num)
		}
		if kept, ok := e.answer(c.Seq, o.request, nil); ok {
			return nil, kept
		}
		from, c = o.append(nil), &m.inner
	}
	m.beginAdmission()
	m.admission.script, m.usage = c.Op == OpEval, v.base.usage
	m.admission.undo = v.held
	if v.fault = v.aborted; v.fault == "" {
		result = v.run(c, eval)
	}
	if v.held = m.admission.undo; v.held.exceeded && v.started || v.awaitsEviction(c, request) {
		v.ended, m.outOfMemory = true, 0
		return nil, nil
	}
	v.held.exceeded, v.held.deferring = false, false
	v.base.outOfMemory, m.outOfMemory = v.base.outOfMemory+m.outOfMemory, 0
	if v.fault == "" {
		size := len(result)
		if v.changed || from != nil {
			entry = v.encode(from, result)
			size = len(entry)
		}
		if size > v.most {
			v.fault = fmt.Sprintf("ERR the script did nothing: what it wrote and its reply are %d bytes, at most %d", size, v.most)
		} else if entry == nil {
			return nil, result
		}
	}
	if v.fault != "" {
		result = appendError(nil, v.fault)
		v.undo()
		if from == nil {
			return nil, result
		}
		entry = v.encode(from, result) // its number is used: the next one would meet a gap
	}
	if from != nil {
		s.answered(o, result)
	}
	v.serve()
	v.entries = append(v.entries, entry)
	return entry, nil
}

// serve serves blocked commands, as each node will after the entry. Nodes remove expired keys
// first, so a reader that was limited here may get more there.
func (v *View) serve() {
	v.m.serve()
	v.ended = v.ended || v.m.admission.replaySeq != 0
}

func (v *View) begin() {
	v.commands, v.bytes, v.m.st.Work, v.changed, v.fault = nil, 0, 0, false, ""
	v.m.steps = 0
	v.m.st.Applied.Index = v.base.st.Applied.Index + raft.Index(len(v.entries)) + 1
}

func (v *View) encode(from, result []byte) []byte {
	c := Command{Op: OpEffects, Num: int64(v.m.st.Now), Seq: uint64(v.m.st.Applied.Index), Args: append([][]byte{from, result}, v.commands...)}
	return AppendCommand(make([]byte, 0, EncodedSize(c)), c)
}

// undo makes the view as if the request had not run: it does again what those before it did.
func (v *View) undo() {
	v.reset(v.m.st.Now)
	v.held.shared = nil // the request's copies are dropped, and may be made again
	entries := v.entries
	v.entries = nil
	again := &Machine{executor: executor{st: v.m.st}, known: v.m.known, since: v.m.since}
	for _, b := range entries {
		v.begin()
		if again.outer.Decode(b) == nil {
			again.dispatch(&again.outer, nil)
			again.serve()
		}
		v.entries = append(v.entries, b)
	}
	v.begin()
}

// run runs a script or a block with scripts and returns the result.
func (v *View) run(c *Command, eval func(*Command) []byte) []byte {
	if c.Op == OpEval {
		return appendBytes(nil, eval(c))
	}
	for i := range c.Num {
		if !v.m.st.holds(c.Args[2*i], c.Args[2*i+1]) {
			return appendNil(nil)
		}
	}
	commands := c.Args[2*c.Num:]
	dst := appendArray(nil, len(commands))
	for _, b := range commands {
		inner := new(Command) // eval may run others
		switch err := inner.Decode(b); {
		case err != nil:
			dst = appendErrorf(dst, "ERR %v", err)
		case len(dst) > v.m.st.replyLimit(maxBlockReply):
			v.fault = fmt.Sprintf("ERR the block did nothing: its replies exceed %d bytes", v.m.st.replyLimit(maxBlockReply))
			return dst
		case inner.Op == OpEval:
			dst = appendBytes(dst, eval(inner))
		default:
			dst = v.Do(inner, dst)
		}
	}
	// The log would refuse the entry, and later scripts of this view would have seen its writes.
	if v.fault == "" && checkEffectsResult(dst) != nil {
		v.fault = "ERR the transaction did nothing: its replies are nested too deeply for one that has a script"
	}
	return dst
}

// Fail lets nothing of the request that runs happen, and answers the error text instead.
func (v *View) Fail(text string) { v.fault = text }

// Do runs a command of a script and appends the result to dst. It keeps arguments. Too
// much of them is an error, and nothing of the script happens then.
func (v *View) Do(c *Command, dst []byte) []byte {
	i := c.Op.info()
	switch {
	case v.fault != "":
		return appendError(dst, v.fault)
	case i.class != classWrite && i.class != classRead || i.block || i.noScript || !c.fits(i):
		return appendErrorf(dst, "ERR '%v' can't be run by a script", c.Op)
	}
	from := len(dst)
	v.m.refused = ""
	if i.class == classRead {
		dst = v.dispatch(c, dst)
	} else {
		was, scripts := v.changed, v.m.st.lasting
		v.changed, v.m.admission.replaySeq = false, 0
		dst = v.dispatch(c, dst)
		if v.changed || v.m.st.lasting != scripts {
			v.changed = true
			done := *c
			done.Seq = cmp.Or(v.m.admission.replaySeq, c.Seq)
			b := AppendCommand(make([]byte, 0, EncodedSize(done)), done)
			v.commands = append(v.commands, b)
			if v.bytes += len(b); v.bytes > v.most || len(v.commands) > MaxArgs-2 {
				v.fault = fmt.Sprintf("ERR the script did nothing: what it wrote is more than %d bytes or %d commands", v.most, MaxArgs-2)
			}
		}
		// As in Redis, a script that has written is not stopped halfway.
		v.m.admission.admitted = v.m.admission.admitted || !i.has(keyless) && ResultKind(dst[from]) != ResultError
		v.changed = v.changed || was
	}
	s := v.m.st
	s.Charge(int64(callCost + EncodedSize(*c) + len(dst) - from))
	if most := s.budget().scriptBytes; s.Work > most {
		v.m.refusal("ERR the commands of the script process more than %d bytes (script-bytes)", most)
	}
	if v.m.refused != "" && c.Flags&i.optional == 0 {
		v.fault = v.m.refused + "; the script did nothing"
	}
	return dst
}

// Source is the source of a loaded script, by its SHA1 in lower-case digits.
func (v *View) Source(sha string) (source string, ok bool) {
	at, ok := v.m.st.script(sha)
	if !ok {
		return "", false
	}
	return v.m.st.scripts[at].Source, true
}

// Load keeps the source of a script that ran, so that its SHA1 names it from now on. What
// is too large for that is left out.
func (v *View) Load(source []byte) {
	if len(source) > v.most/2 {
		return // what it writes needs room, too
	}
	v.Do(&Command{Op: OpScriptLoad, Flags: FlagSpare, Args: [][]byte{source}}, nil)
}
