package statemachine

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/internal/testenv"
	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/statemachine/internal/codec"
)

const exploreValueBytes = 32 << 10

// shrinkThresholds lets a state of 200 KB reach the limits that otherwise need megabytes.
// The test must not be parallel.
func shrinkThresholds(t *testing.T) {
	share, scratch, reply, listed := scratchShare, minScratchBytes, minReplyBytes, maxListed
	scratchShare, minScratchBytes, minReplyBytes, maxListed = 32, 0, 0, 100
	t.Cleanup(func() { scratchShare, minScratchBytes, minReplyBytes, maxListed = share, scratch, reply, listed })
}

// Random commands of every row of the operation table run alone, in transactions and in scripts, on keys of
// every type and size, mostly on a full node. Nothing panics, a refused request leaves no trace, the hash
// equals Recompute, memory stays within the charge (see meter), and a snapshot taken meanwhile restores and replays to the same results and state.
func TestExploreOperations(t *testing.T) {
	shrinkThresholds(t)
	runs, seeds := 40, testenv.Rand(t)
	if testenv.Full() {
		runs = 400
	}
	for _, at := range []struct{ level, runs int }{{5, runs / 4}, {level, runs}} {
		source, unlearned := newCommandSource(t, uint32(at.level), exploreExamples(t))
		for _, o := range unlearned {
			t.Errorf("found no valid command of %d (%v): add one to exploreExamples", o.op, o.op)
		}
		start, reached := rigAt(t, int64(at.level)), make(map[string]int)
		for _, c := range append(exploreFixture(), cmd(OpLimit, "value-bytes").with(exploreValueBytes), cmd(OpLimit, "key-bytes").with(100)) {
			start.do(c)
		}
		fresh := start.copier()
		for range at.runs {
			source.Rand = rand.New(rand.NewPCG(seeds.Uint64(), 0))
			x := &explorer{commandSource: source, t: t, r: fresh(), reached: make(map[string]bool)}
			x.run(500)
			for what := range x.reached {
				reached[what]++
			}
		}
		t.Logf("level %d: of %d runs, so many reached: %v", at.level, at.runs, reached)
		for _, what := range []string{"OOM", "eviction", "rollback", "rollback memory", "deferral", "in place", "expired key", "replay"} {
			if at.level == level && reached[what] <= at.runs/2 {
				t.Errorf("%s occurred in only %d of %d runs", what, reached[what], at.runs)
			}
		}
	}
}

// explorer is one run. r is the leader. The follower starts anew from each snapshot.
type explorer struct {
	*commandSource
	t       *testing.T
	r       *rig
	reached map[string]bool
	trace   []string // the requests so far
	changes []Change // of the last entry

	session int64
	seq     uint64

	follower *Machine
	frozen   *frozenRun // nil unless a snapshot is being taken
}

type frozenRun struct {
	at      raft.SnapshotMeta
	content []byte
	entries []raft.Entry // since
	results [][]byte
}

func (x *explorer) fatalf(format string, args ...any) {
	x.t.Helper()
	x.t.Fatalf("level %d, %+v, after\n%s\n%s", x.r.m.Level(), x.r.m.Memory(), strings.Join(x.trace[max(len(x.trace)-4, 0):], "\n"), fmt.Sprintf(format, args...))
}

func (x *explorer) run(steps int) {
	defer func() {
		if p := recover(); p != nil {
			x.fatalf("panic: %v\n%s", p, debug.Stack())
		}
	}()
	m := x.r.m
	m.ObserveLazily(func(c Change) { x.changes = append(x.changes, c) })
	m.OnLookup(func(bool) { x.note("deferral", m.st.Deferring()) })
	m.OnSearch(func(s Scores, question [][]byte, dst []byte) []byte {
		s.Of(nil)
		s.Each(0, 100, func([]byte, float64) bool { return true })
		return appendInt(dst, int64(s.Len()))
	})
	x.limitMemory()
	for step := range steps {
		switch n := x.IntN(100); {
		case n < 30:
			x.submit(x.commands(1)[0])
		case n < 55:
			x.transaction()
		case n < 80:
			x.scripts()
		case n < 84:
			x.blocking()
		case n < 88:
			x.other()
		case n < 92:
			x.limitMemory()
		case n < 94:
			x.passTime()
		case n < 96:
			x.lowLimit()
		default:
			x.refill()
		}
		if x.snapshot(); step%50 == 0 {
			x.verify()
		}
	}
	for x.frozen != nil {
		x.snapshot()
	}
	x.verify()
}

func (x *explorer) note(what string, happened bool) {
	if happened {
		x.reached[what] = true
	}
}

func (x *explorer) verify() {
	if m := x.r.m; m.Hash() != m.Recompute() {
		x.fatalf("the hash is %x, recomputed %x", m.Hash(), m.Recompute())
	}
	x.r.m.st.check(x.t)
}

// commands returns n commands. Often most are about one key and its type, so that they interact.
func (x *explorer) commands(n int) (list []Command) {
	first, removals := oneOf(x.Rand, x.data...), x.chance(4)
	if removals {
		first = oneOf(x.Rand, x.deferrable...)
	}
	key, focused := x.keyFor(first), removals || !x.chance(3)
	for len(list) < n {
		o, on := oneOf(x.Rand, x.data...), key
		if removals && x.chance(4) {
			o = oneOf(x.Rand, x.deferrable...)
		}
		switch {
		case !focused || x.chance(5):
			on = oneOf(x.Rand, key, x.keyFor(o))
		case keyTypeOf(o) != keyTypeOf(first) || o.class == classRead && x.chance(2):
			continue
		}
		if o.op == OpFlush && !x.chance(10) {
			continue // it would leave little to work on
		}
		list = append(list, x.command(o, on).In(DB(x.IntN(21)/20)))
	}
	return list
}

// unit returns the commands of a transaction or script.
func (x *explorer) unit() []Command {
	list := x.commands(1 + x.IntN(8))
	list = append(list, cmd(OpExists, "s")) // its lookup notes a deferral
	if x.chance(6) {
		return append(list, cmd(OpSet, strings.Repeat("k", 101), "refused"))
	}
	return append(list, x.commands(x.IntN(2))...)
}

func (x *explorer) conditions() (list []condition) {
	for x.chance(8) {
		key := oneOf(x.Rand, exploreKeys...)
		if tokens, _ := DecodeResult(x.r.result(cmd(OpWatch, key))); len(tokens.Array) == 1 {
			list = append(list, condition{key, tokens.Array[0].Int + int64(x.IntN(4)/3)})
		}
	}
	return list
}

func (x *explorer) transaction() {
	op, list := OpBlock, x.unit()
	if x.chance(10) {
		op, list = OpReadBlock, slices.DeleteFunc(list, func(c Command) bool { return !c.Op.ReadOnly() })
	}
	x.submit(block(op, x.conditions(), list...))
}

// inSession sometimes wraps a write in OpOnce, mostly with the next sequence number.
func (x *explorer) inSession(c Command) Command {
	if class := c.Op.info().class; class != classWrite && class != classScript || !x.chance(8) {
		return c
	}
	if last, _ := DecodeResult(x.r.result(cmd(OpSession).with(x.session))); last.Kind == ResultInt && !x.chance(8) {
		x.seq = uint64(last.Int) + 1
	}
	return once(x.session, x.seq, c)
}

func (x *explorer) submit(c Command) {
	c = x.inSession(c)
	x.trace = append(x.trace, describe(c))
	if data := AppendCommand(nil, c); !c.Op.ReadOnly() {
		if _, unknown := errors.AsType[*unknownError](Check(data)); !unknown { // servers keep those out of the log
			x.apply(data)
		}
		return
	}
	hash := x.r.m.Hash()
	if show(x.t, x.metered(AppendCommand(nil, c), func(b []byte) []byte { return x.r.m.QueryAt(x.r.now, b, nil) })); x.r.m.Hash() != hash {
		x.fatalf("a read changed the state")
	}
}

// metered runs a request, and at the newest level checks its memory.
func (x *explorer) metered(request []byte, run func([]byte) []byte) []byte {
	if x.r.m.Level() < level {
		return run(request)
	}
	meter := startMeter(x.r.m, request, exploreValueBytes)
	result := run(request)
	if verdicts := meter.stop(result, 0); len(verdicts) > 0 {
		x.fatalf("%s", verdicts[0])
	}
	return result
}

// describe formats a command with those that it carries.
func describe(c Command) string {
	text := fmt.Sprintf("%v(%d db=%d flags=%#x num=%d seq=%d", c.Op, c.Op, c.DB, c.Flags, c.Num, int64(c.Seq))
	for i, a := range c.Args {
		var inner Command
		if len(a) >= 5 && inner.Decode(a) == nil && inner.Op.known() {
			text += "\n\t" + describe(inner)
		} else if i < 8 {
			text += fmt.Sprintf(" %.24q", a)
		}
	}
	return text + fmt.Sprintf(" /%d)", len(c.Args))
}

// contentHash returns the state hash without the index and time of the last entry.
func contentHash(m *Machine) codec.Sum {
	h, at := m.Hash(), m.Applied()
	sum := codec.Sum{Hi: binary.BigEndian.Uint64(h[:]), Lo: binary.BigEndian.Uint64(h[8:])}
	sum.Sub(codec.Element([8]uint64{codec.TagInstant, uint64(at.Index), uint64(at.Term), uint64(m.Now()), uint64(m.Level())}))
	return sum
}

// apply applies an entry to the leader and the follower, and checks it.
func (x *explorer) apply(data []byte) {
	m, e := x.r.m, x.r.entry(data)
	hash, used, sessions := contentHash(m), m.Memory().Used, m.Stats().Sessions
	x.changes = x.changes[:0]
	dataset := m.Memory().Dataset
	result := x.metered(data, func([]byte) []byte { return m.Apply(e, nil) })
	if deadline, ok := m.Deadline(); ok {
		x.note("expired key", deadline <= m.Now())
	}
	var c Command
	if res, err := DecodeResult(result); err != nil || c.Decode(data) != nil {
		x.fatalf("result %q: %v", result, err)
	} else if res.Kind == ResultError && c.Op != OpEffects {
		x.noteRefusal(res.Bytes)
		x.checkRefused(res.Bytes)
		onlyEvicted := !slices.ContainsFunc(x.changes, func(c Change) bool { return c.Event != "evicted" })
		if left := m.Memory().Dataset; m.Level() >= growthLevel && onlyEvicted && bytes.Contains(res.Bytes, []byte("OOM")) && left < dataset-dataset/8 {
			x.fatalf("%s, after evicting %d of %d bytes", res.Bytes, dataset-left, dataset)
		}
		if len(x.changes) == 0 && c.Op != OpOnce && m.Stats().Sessions == sessions && (contentHash(m) != hash || m.Memory().Used != used) {
			x.fatalf("%s, but the state changed", res.Bytes)
		}
	}
	x.checkEvictions(c)
	x.replicate(e, result)
}

// replicate hands an entry that the leader has applied to the present follower and the next.
func (x *explorer) replicate(e raft.Entry, result []byte) {
	if f := x.frozen; f != nil {
		f.entries, f.results = append(f.entries, e), append(f.results, result)
	}
	if x.follower != nil {
		x.replay(e, result)
		x.compare()
	}
}

func (x *explorer) noteRefusal(text []byte) {
	for what, words := range map[string]string{"OOM": "OOM", "rollback": "EXECABORT", "rollback memory": "for a rollback", "temporary memory": "temporary memory"} {
		x.note(what, bytes.Contains(text, []byte(words)))
	}
}

// checkRefused allows only expiry and eviction in an entry that was refused.
func (x *explorer) checkRefused(text []byte) {
	for i, c := range x.changes {
		emptied := c.Event == "del" && i > 0 && x.changes[i-1].Event == "hexpired"
		if c.Event != "expired" && c.Event != "hexpired" && c.Event != "evicted" && !emptied {
			x.fatalf("%s, but key %q had the event %q", text, c.Key, c.Event)
		}
	}
}

// checkEvictions checks that a write evicts only before it changes anything, and from level 6 never its own key.
func (x *explorer) checkEvictions(c Command) {
	written := false
	for _, change := range x.changes {
		if change.Event != "evicted" {
			written = written || change.Event != "expired" && change.Event != "hexpired" && change.Event != "del"
			continue
		}
		x.note("eviction", true)
		if written && c.Op != OpPipeline {
			x.fatalf("key %q was evicted after the first write", change.Key)
		}
		if x.r.m.Level() >= reclaimLevel && namesKey(c, change.Key) {
			x.fatalf("key %q was evicted for a request that names it", change.Key)
		}
	}
}

// namesKey reports whether key is the first argument of a write on a typed key, or of one in a transaction.
func namesKey(c Command, key []byte) bool {
	if c.Op != OpOnce && c.Op != OpBlock {
		return keyTypeOf(c.Op.info()) != noKey && bytes.Equal(c.Args[0], key)
	}
	return slices.ContainsFunc(c.Args, func(b []byte) bool {
		var inner Command
		_, err := decodeKnown(b, &inner)
		return err == nil && namesKey(inner, key)
	})
}

// scripts evaluates a few scripts over one view, as a leader does, and applies their effects.
func (x *explorer) scripts() {
	m := x.r.m
	var requests []Command
	for range oneOf(x.Rand, 1, 1, 3) {
		request := evalOf("any")
		if x.chance(5) {
			request = block(OpEvalBlock, x.conditions(), append(x.commands(2), request)...)
		}
		requests = append(requests, x.inSession(request))
	}
	hash, v := m.Hash(), m.View(x.r.now)
	if !x.chance(5) {
		v.AllowInPlace()
		v.AllowEviction()
	}
	var entries [][]byte
	for _, request := range requests {
		commands := x.unit()
		x.trace = append(x.trace, describe(request)+" runs "+describe(block(OpBlock, nil, commands...)))
		refused := false
		entry, result := v.Run(AppendCommand(nil, request), func(*Command) []byte {
			if x.chance(5) && !v.Admit(x.chance(2)) {
				return nil
			}
			for _, c := range commands {
				res, err := DecodeResult(v.Do(&c, nil))
				if err != nil {
					x.fatalf("%v: %v", c.Op, err)
				}
				refused = res.Kind == ResultError && bytes.HasSuffix(res.Bytes, []byte("the script did nothing"))
				x.noteRefusal(res.Bytes)
				x.note("in place", v.InPlace())
				x.note("deferral", v.m.st.Deferring())
			}
			return nil
		})
		if entry == nil && result == nil {
			if v.Eviction() != nil {
				entries = append(entries, v.Eviction())
			}
			break
		}
		var effects Command
		if entry != nil {
			if entries = append(entries, entry); effects.Decode(entry) != nil || refused && len(effects.Args) > 2 {
				x.fatalf("a refused script has the effects %s", describe(effects))
			}
		}
	}
	if m.Hash() != hash {
		x.fatalf("evaluating scripts changed the state")
	}
	for _, entry := range entries {
		x.apply(entry)
	}
}

// blocking submits a command that may block, or a pipeline with such commands.
func (x *explorer) blocking() {
	op := oneOf(x.Rand, OpLMPop, OpListMove, OpZPop, OpXRead, OpXReadGroup)
	id := fmt.Sprint("client", x.IntN(5))
	text := func(c Command) string { return string(AppendCommand(nil, c)) }
	wait := text(x.command(op.info(), oneOf(x.Rand, "none", "to", "l", "z", "x", "X")))
	if x.chance(3) {
		others := x.commands(2)
		x.submit(cmd(OpPipeline, id, "\x00\x01\x00", text(others[0]), wait, text(others[1])))
	} else {
		x.submit(cmd(OpWait, id, wait))
	}
}

// other submits any row with guessed arguments, or a valid command of the rows that carry no data.
func (x *explorer) other() {
	switch o := oneOf(x.Rand, x.rows...); x.IntN(8) {
	case 0:
		x.session = int64(x.r.m.Applied().Index + 1)
		x.submit(cmd(OpSessionOpen))
	case 1:
		x.submit(oneOf(x.Rand, cmd(OpSessionKeep).with(x.session), cmd(OpSessionClose).with(x.session), cmd(OpUnwait, "client1"), cmd(OpClock).with(x.Int64N(5000)-2000)))
	case 2:
		x.submit(cmd(OpLimit, "script-bytes").with(oneOf[int64](x.Rand, 20_000, 1<<20, 1<<20)))
		x.newTerm()
	case 3:
		if victims, _ := DecodeResult(x.r.result(cmd(OpVictims).with(x.Int64()))); victims.Kind == ResultBytes {
			x.trace = append(x.trace, "the leader evicts")
			x.apply(victims.Bytes)
		}
	default:
		for o.class == classRead || o.class == classWrite || o.op == OpLevel || o.op == OpCapacity {
			o = oneOf(x.Rand, x.rows...)
		}
		x.submit(x.guess(o).on(x.keyFor(o)))
	}
}

// limitMemory puts the capacity near the size of the data, and picks a policy.
func (x *explorer) limitMemory() {
	used := x.r.m.Memory().Used
	x.submit(capacityOf(used + oneOf(x.Rand, -used/8, -used/32, 0, 500, 3000, 3000, 10_000, 10_000, used)))
	policy := NoEviction
	if x.chance(3) {
		policy = Policy(1 + x.IntN(int(VolatileTTL)))
	}
	x.submit(cmd(OpMaxMemory).with(oneOf(x.Rand, 0, 0, 0, 0, used), FlagBytes, FlagPolicy).seq(int64(policy)))
}

// lowLimit runs a few requests under a limit so low that it refuses many.
func (x *explorer) lowLimit() {
	settings := oneOf(x.Rand,
		[2]Command{cmd(OpLimit, "value-bytes").with(2), cmd(OpLimit, "value-bytes").with(exploreValueBytes)},
		[2]Command{cmd(OpLimit, "key-bytes").with(1), cmd(OpLimit, "key-bytes").with(100)},
		[2]Command{cmd(OpLimit, "request-elements").with(20), cmd(OpLimit, "request-elements").with(1 << 20)},
		[2]Command{capacityOf(4000), capacityOf(x.r.m.Memory().Capacity)}, // replies of 1,000 bytes
	)
	x.submit(policyOf(NoEviction))
	x.submit(capacityOf(1 << 20))
	x.submit(settings[0])
	for _, c := range x.commands(20) {
		x.submit(c)
	}
	x.transaction()
	x.scripts()
	x.submit(settings[1])
	x.limitMemory()
}

// newTerm applies the empty entry of a new leader.
func (x *explorer) newTerm() {
	e := x.r.entry(nil)
	e.Type, e.Term = raft.EntryNoop, e.Term+1
	x.replicate(e, x.r.m.Apply(e, nil))
}

// withoutLimit submits commands that must not be refused for lack of memory.
func (x *explorer) withoutLimit(commands ...Command) {
	free := x.r.m.Memory().Capacity - x.r.m.Memory().Used
	x.submit(capacityOf(1 << 20))
	x.submit(cmd(OpMaxMemory).with(0, FlagBytes))
	x.apply(AppendCommand(nil, block(OpBlock, nil, commands...)))
	x.submit(capacityOf(max(x.r.m.Memory().Used+free, 1)))
}

// passTime lets keys and hash fields expire, behind so many others that the next entries do not remove them.
func (x *explorer) passTime() {
	var list []Command
	for i := range 200 {
		list = append(list, cmd(OpSet, fmt.Sprint("early", i), "").with(1, FlagIn))
	}
	x.withoutLimit(append(list, cmd(OpExpire, oneOf(x.Rand, exploreKeys...)).with(2, FlagIn), cmd(OpSet, "due", "1").with(2, FlagIn),
		cmd(OpHExpire, oneOf(x.Rand, "h", "H"), fixtureMember(x.IntN(3))).with(2, FlagIn))...)
	x.r.now += oneOf[raft.Time](x.Rand, 2, 2, 6000) * millisecond
}

// refill creates some keys of the fixture anew.
func (x *explorer) refill() {
	keys := []string{oneOf(x.Rand, exploreKeys...), oneOf(x.Rand, "H", "E", "L", "Z"), oneOf(x.Rand, "S", "P", "W", "X")}
	list := []Command{cmd(OpDel, keys...)}
	for _, c := range exploreFixture() {
		key := c.Args[0]
		if c.Op == OpXReadGroup {
			key = c.Args[2]
		} else if c.Op == OpCopy {
			key = c.Args[1]
		}
		if slices.Contains(keys, string(key)) {
			list = append(list, c)
		}
	}
	x.withoutLimit(list...)
}

// snapshot begins a snapshot or continues it. A finished one replaces the follower.
func (x *explorer) snapshot() {
	m, f := x.r.m, x.frozen
	if f == nil {
		if x.chance(20) {
			x.frozen = &frozenRun{at: meta(m)}
			if err := m.Freeze(); err != nil {
				x.fatalf("freeze: %v", err)
			}
		}
		return
	}
	content, done, err := m.Step(f.content, 1+x.IntN(8000))
	if f.content = content; err != nil {
		x.fatalf("snapshot: %v", err)
	} else if !done {
		return
	}
	if held := m.Stats().ViewBytes; held != 0 {
		x.fatalf("the finished view is still charged %d bytes", held)
	}
	m.Thaw()
	x.frozen, x.follower = nil, New(DefaultLimits())
	if err := x.follower.Restore(f.at, bytes.NewReader(f.content)); err != nil {
		x.fatalf("restore the snapshot of entry %v: %v", f.at.Last, err)
	}
	for i, e := range f.entries {
		x.replay(e, f.results[i])
	}
	x.compare()
	x.note("replay", len(f.entries) > 0)
}

func (x *explorer) replay(e raft.Entry, want []byte) {
	if got := x.follower.Apply(e, nil); !bytes.Equal(got, want) {
		x.fatalf("entry %d %.300q: the follower answers\n%.2000s, the leader\n%.2000s", e.Index, e.Data, show(x.t, got), show(x.t, want))
	}
}

func (x *explorer) compare() {
	if m, f := x.r.m, x.follower; f.Hash() != m.Hash() || f.Memory().Used != m.Memory().Used {
		x.fatalf("the follower has hash %x and %d bytes, the leader %x and %d", f.Hash(), f.Memory().Used, m.Hash(), m.Memory().Used)
	}
}
