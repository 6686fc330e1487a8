package sim

import (
	"encoding/binary"
	"fmt"
	"strconv"
	"strings"

	"github.com/raftkv/raftkv/internal/linear"
	"github.com/raftkv/raftkv/node"
	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/statemachine"
)

// Scripts of the simulator are a few Go functions: what matters is their way through
// the system. Each reads a key and writes what it makes of it, beside plain writes to the
// same keys, and tells what it saw. So the observer can check, at the entry with what it
// did, that nothing came in between.
const (
	scriptLook   = "look"   // reads
	scriptIncr   = "incr"   // a counter
	scriptAppend = "append" // tokens
	scriptSwap   = "swap"   // a register; nothing if it holds that already
	scriptLease  = "lease"  // a key that lives for a while, if it is missing
	scriptFail   = "fail"   // writes, and exceeds a limit
)

// scripter meets node.Scripter.
type scripter struct{ h *host }

func (scripter) IsScript(cmd []byte) bool { return statemachine.IsScript(cmd) }

func (s scripter) Run(now raft.Time, requests [][]byte, stop func() bool) (raft.Time, []node.Ran) {
	w := s.h.w
	view := s.h.machine.View(now)
	var ran []node.Ran
	for i, b := range requests {
		if i > 0 && w.chance(8) {
			break // the time for scripts is over
		}
		entry, result := view.Run(b, func(c *statemachine.Command) []byte { return runScript(view, c) })
		if entry == nil && result == nil {
			break // it needs a new view
		}
		ran = append(ran, node.Ran{Entry: entry, Result: result})
	}
	w.count.Seen["scripts together"] += max(len(ran)-1, 0)
	return view.Time(), ran
}

// runScript runs a request that client.script made.
func runScript(v *statemachine.View, c *statemachine.Command) []byte {
	name, key, n, arg := string(c.Args[1]), string(c.Args[2]), string(c.Args[3]), string(c.Args[4])
	do := func(c statemachine.Command) statemachine.Result {
		res, err := statemachine.DecodeResult(v.Do(&c, nil))
		if err != nil {
			panic(err)
		}
		return res
	}
	seen := string(do(command(statemachine.OpGet, key)).Bytes)
	now := seen
	switch name {
	case scriptIncr:
		a, _ := strconv.Atoi(seen)
		b, _ := strconv.Atoi(arg)
		now = strconv.Itoa(a + b)
	case scriptAppend:
		now += arg
	case scriptSwap, scriptFail:
		now = arg
	case scriptLease:
		if seen == "" {
			lease := command(statemachine.OpSet, key, arg)
			lease.Flags, lease.Num = statemachine.FlagIn, 500
			do(lease)
		}
		now = seen
	}
	if now != seen {
		do(command(statemachine.OpSet, key, now))
	}
	if name == scriptFail {
		v.Fail("ERR " + scriptReply{n: n}.String())
	}
	reply := scriptReply{n: n, key: key, seen: seen, now: now}
	for i := range leaseKeys {
		if name == scriptLook && do(command(statemachine.OpGet, leaseKey(i))).Kind == statemachine.ResultNil {
			reply.freeLeases += strconv.Itoa(i)
		}
	}
	return []byte(reply.String())
}

// leaseKeys is how many keys scriptLease uses. At most 10: a reply has one digit for each.
const leaseKeys = 5

func leaseKey(i int) string { return fmt.Sprint("lease-", i) }

// scriptReply is what a script tells.
type scriptReply struct {
	n, key, seen, now string
	freeLeases        string // the leases that scriptLook found missing
}

func (s scriptReply) String() string {
	return strings.Join([]string{"#" + s.n, s.key, s.seen, s.now, s.freeLeases}, "\x00")
}

// readReply is the inverse. ok is false for what no script said.
func readReply(b []byte) (s scriptReply, ok bool) {
	parts := strings.Split(strings.TrimPrefix(string(b), "ERR "), "\x00")
	if len(parts) != 5 || !strings.HasPrefix(parts[0], "#") {
		return s, false
	}
	return scriptReply{parts[0][1:], parts[1], parts[2], parts[3], parts[4]}, true
}

// script makes a request for a script.
func (c *client) script(o *op) statemachine.Command {
	w := c.w
	name := pick(w, scriptLook, scriptIncr, scriptIncr, scriptAppend, scriptSwap, scriptLease, scriptFail)
	o.script, o.verb, o.value = name, "script "+name, w.value()
	switch name {
	case scriptLook:
		o.key = c.key(pick(w, "reg", "tok", "num"))
		o.scripted("get", func(x *linear.Op, s scriptReply) { x.Seen = s.now })
	case scriptIncr:
		o.key, o.value = c.key("num"), fmt.Sprint(1+w.rand.IntN(9))
		o.scripted("incr", func(x *linear.Op, s scriptReply) { x.Length, _ = strconv.Atoi(s.now) })
	case scriptAppend:
		o.token = w.token()
		o.key, o.value = c.key("tok"), o.token
		o.scripted("append", func(x *linear.Op, s scriptReply) { x.Length = len(s.now) })
	case scriptSwap:
		o.key = c.key("reg")
		o.scripted("swap", func(x *linear.Op, s scriptReply) { x.Seen = s.seen })
	case scriptLease:
		o.key = leaseKey(w.rand.IntN(leaseKeys))
	default:
		o.key = c.key("reg")
	}
	cmd := command(statemachine.OpEval, "", name, o.key, fmt.Sprint(o.n), o.value)
	cmd.Num = 1
	return cmd
}

// scripted says what a script does to its key for the history.
func (o *op) scripted(verb string, tell func(*linear.Op, scriptReply)) {
	o.history = linear.Op{Verb: verb, Key: o.key, Value: o.value}
	if verb == "get" {
		o.history.Value = ""
	}
	o.tell = func(x *linear.Op, res *statemachine.Result) bool {
		s, ok := readReply(res.Bytes)
		if !ok {
			o.c.w.rules.broken(scriptRule, "%v is answered %q", o, res.Bytes)
		}
		tell(x, s)
		return true
	}
}

// runEffects judges the entry with what a script did.
func (t *truth) runEffects(e *raft.Entry, c *statemachine.Command, result []byte) string {
	at := t.moment(e.Index)
	if string(c.Args[1]) != string(result) {
		return fmt.Sprintf("what a script did answers %q, want %q", result, c.Args[1])
	}
	res, err := statemachine.DecodeResult(result)
	if err != nil {
		return err.Error()
	}
	s, ok := readReply(res.Bytes)
	if _, repeated := t.did[s.n]; len(c.Args) == 2 && len(c.Args[0]) == 0 && (!ok || repeated) {
		return "" // a tagged request that its session answered without running it
	}
	if !ok {
		return fmt.Sprintf("a script answers %q", res.Bytes)
	}
	if before, twice := t.did[s.n]; twice {
		return fmt.Sprintf("script %s did something at %d already", s.n, before)
	}
	t.did[s.n] = e.Index
	if res.Kind != statemachine.ResultError {
		if was := t.model.find([]byte(s.key), at); was.value != s.seen {
			return fmt.Sprintf("script %s saw %q in %s, which holds %q", s.n, s.seen, s.key, was.value)
		}
	}
	if k := t.scripts[s.n]; k != nil {
		k.applied++
	}
	for _, b := range c.Args[2:] {
		var inner statemachine.Command
		if err := inner.Decode(b); err != nil {
			return err.Error()
		}
		if _, known := t.model.run(at, &inner, &statemachine.Result{}); !known {
			return fmt.Sprintf("the observer does not know operation %v", inner.Op)
		}
	}
	if len(c.Args[0]) == 0 {
		return ""
	}
	// The origin: session, number, hash of the request.
	id, n := binary.Uvarint(c.Args[0])
	seq, _ := binary.Uvarint(c.Args[0][n:])
	session := int64(id)
	open := t.session(session, at)
	if open == nil || seq != open.last+1 {
		return fmt.Sprintf("script %s ran as number %d of session %d, which is not next", s.n, seq, session)
	}
	open.last, open.used, open.at = seq, at.index, at.now
	t.ran[ticket{session, seq}] = string(result)
	return ""
}

const scriptRule = "scripts see all and do it once"

// scriptsSeeAll: a script that changed nothing saw what the log makes of its key at
// the entry at which it is said to have run. What the others saw is checked at their
// entries (truth.runEffects).
func scriptsSeeAll(w *world) *rule {
	r := &rule{name: scriptRule, source: "ARCHITECTURE, Scripts"}
	r.replied = func(o *op, p *node.Reply) {
		if o.script == "" || p.Outcome != node.Applied {
			return
		}
		res, err := statemachine.DecodeResult(p.Result)
		if err != nil {
			r.broken(w, "%v: %v", o, err)
		}
		s, ok := readReply(res.Bytes)
		if !ok {
			return // of its session
		}
		if s.n != fmt.Sprint(o.n) {
			r.broken(w, "%v is answered what script %s is", o, s.n)
		}
		if _, did := w.truth.did[s.n]; did || o.seq > 0 {
			return
		}
		if was := w.truth.model.find([]byte(s.key), w.truth.moment(p.Index)); was.value != s.seen && o.script != scriptLease {
			r.broken(w, "%v saw %q, which was %q at %d", o, s.seen, was.value, p.Index)
		}
	}
	return r
}

// quiet tells whether an answer is that of a script which has no entry of its own there, or
// may have none: a repeated one can be answered right behind what its first attempt did.
func (w *world) quiet(o *op, p *node.Reply) bool {
	return o.script != "" && (w.truth.did[fmt.Sprint(o.n)] != p.Index || o.attempts > 1)
}

// scriptOf is the number of the request that an entry with what a script did answers, "" for others.
func scriptOf(cmd []byte) string {
	var c statemachine.Command
	if len(cmd) == 0 || statemachine.Op(cmd[0]) != statemachine.OpEffects || c.Decode(cmd) != nil {
		return ""
	}
	res, err := statemachine.DecodeResult(c.Args[1])
	if err != nil {
		return ""
	}
	s, _ := readReply(res.Bytes)
	return s.n
}
