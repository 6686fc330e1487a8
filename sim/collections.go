package sim

import (
	"fmt"
	"math"
	"strings"

	"github.com/raftkv/raftkv/node"
	"github.com/raftkv/raftkv/statemachine"
)

// What clients ask of collections. Each kind has a few keys of its own:
//
//	hash-N, set-N, list-N, zset-N, stream-N   everything
//	que-N, pri-N                              queues: what is pushed there goes to one client, see asleep.go and rule_elements.go

var kindsOfPiles = []string{"hash", "set", "list", "zset", "stream"}

// collection makes a request on collections.
func (c *client) collection(o *op) statemachine.Command {
	w := c.w
	kind := kindsOfPiles[w.rand.IntN(len(kindsOfPiles))]
	o.verb, o.key = kind, fmt.Sprintf("%s-%d", kind, w.rand.IntN(3))
	if w.chance(100) {
		o.verb, o.kind, o.backs = "backup", node.Read, true
		return command(statemachine.OpDBSize)
	}
	var cmd statemachine.Command
	switch n := w.rand.IntN(20); {
	case n < 6 || w.plan.workers:
		return c.queue(o)
	case n == 6:
		cmd = w.anyPile(kind, o.key)
	case n == 7:
		one, two := w.onPile(kind, o.key), w.onPile("set", "set-0")
		for one.Op.ReadOnly() || two.Op.ReadOnly() {
			one, two = w.onPile(kind, o.key), w.onPile("set", "set-0")
		}
		return blockOf(statemachine.OpBlock, one, two)
	case n == 8 && kind != "stream" && w.chance(4): // of another kind
		cmd = w.onPile(kind, fmt.Sprintf("%s-0", kindsOfPiles[w.rand.IntN(len(kindsOfPiles))]))
	default:
		cmd = w.onPile(kind, o.key)
	}
	if cmd.Op == statemachine.OpXReadGroup {
		o.value = string(cmd.Args[0])
	}
	if cmd.Op.ReadOnly() {
		c.reads(o, kind, o.key)
	}
	return cmd
}

// handedOut notes an entry that a consumer got: somebody will acknowledge it.
func (w *world) handedOut(o *op, res *statemachine.Result) {
	if o.op == statemachine.OpXReadGroup && len(res.Array) == 2 && len(res.Array[1].Array) > 0 {
		w.handed[o.key+o.value] = string(res.Array[1].Array[0].Array[0].Bytes)
	}
}

// anyPile makes a command that fits a key of any kind.
func (w *world) anyPile(kind, key string) statemachine.Command {
	other := fmt.Sprintf("%s-%d", kind, 3+w.rand.IntN(2))
	if w.chance(2) {
		key, other = other, key
	}
	switch w.rand.IntN(7) {
	case 0:
		return command(statemachine.OpRename, key, other)
	case 1:
		cmd := command(statemachine.OpCopy, key, other)
		cmd.Flags = pick(w, 0, statemachine.FlagReplace)
		return cmd
	case 2:
		return command(statemachine.OpDel, key)
	case 3:
		return command(statemachine.OpTTL, key)
	case 4:
		if kind != "stream" {
			return command(statemachine.OpWhole, key)
		}
		return command(statemachine.OpExists, key, other)
	default:
		cmd := command(statemachine.OpExpire, key)
		cmd.Flags, cmd.Num = statemachine.FlagIn, 1+w.rand.Int64N(3000)
		return cmd
	}
}

// names draws some of thirty names, of all lengths up to that of values.
func (w *world) names(most int) (out []string) {
	for range 1 + w.rand.IntN(most) {
		n := w.rand.IntN(30)
		out = append(out, fmt.Sprintf("m%d", n)+strings.Repeat("m", n*w.plan.valueBytes/30))
	}
	return out
}

// onPile makes a command on a collection of a kind.
func (w *world) onPile(kind, key string) statemachine.Command {
	names := w.names(3)
	with := func(op statemachine.Op, of ...string) statemachine.Command {
		return command(op, append([]string{key}, of...)...)
	}
	num := func(cmd statemachine.Command, num int64, flags ...statemachine.Flags) statemachine.Command {
		cmd.Num = num
		for _, f := range flags {
			cmd.Flags |= f
		}
		return cmd
	}
	// places are the first and the last one of a range.
	places := func(cmd statemachine.Command) statemachine.Command {
		last := w.rand.Int64N(25) - 5
		cmd.Num, cmd.Seq = w.rand.Int64N(8)-3, uint64(last)
		return cmd
	}
	n := w.rand.IntN(12)
	switch kind {
	case "hash":
		switch n {
		case 0, 1, 2, 3:
			var pairs []string
			for _, name := range names {
				pairs = append(pairs, name, w.value())
			}
			return with(statemachine.OpHSet, pairs...)
		case 4:
			return num(with(statemachine.OpHSet, names[0], w.value()), 0, statemachine.FlagNX)
		case 5:
			return with(statemachine.OpHDel, names...)
		case 6:
			return num(with(statemachine.OpHIncrBy, fmt.Sprintf("number%d", w.rand.IntN(3))), w.rand.Int64N(20)-5)
		case 7:
			return with(statemachine.OpHGet, names[0])
		case 8:
			return with(statemachine.OpHMGet, names...)
		case 9:
			return with(statemachine.OpHLen)
		case 10:
			return with(statemachine.OpHExists, names[0])
		}
		return num(with(statemachine.OpHAll), 0, statemachine.FlagNames, statemachine.FlagValues)
	case "set":
		switch n {
		case 0, 1, 2, 3:
			return with(statemachine.OpSAdd, names...)
		case 4:
			return with(statemachine.OpSRem, names...)
		case 5, 6: // whoever sends it again sends the same seed
			cmd := num(with(statemachine.OpSPop), 1+w.rand.Int64N(4))
			cmd.Draw(w.rand.Uint64())
			return cmd
		case 7:
			return with(statemachine.OpSMove, fmt.Sprintf("set-%d", w.rand.IntN(3)), names[0])
		case 8:
			return with(statemachine.OpSIsMember, names[0])
		case 9:
			return with(statemachine.OpSCard)
		case 10:
			cmd := num(with(statemachine.OpSRandom), w.rand.Int64N(5))
			cmd.Draw(w.rand.Uint64())
			return cmd
		}
		return with(statemachine.OpSMembers)
	case "list":
		right := pick(w, 0, statemachine.FlagRight)
		switch n {
		case 0, 1, 2, 3:
			return num(with(statemachine.OpPush, w.value(), names[0]), 0, right, pick(w, 0, 0, statemachine.FlagXX))
		case 4:
			return num(with(statemachine.OpPop), 0, right)
		case 5:
			return num(with(statemachine.OpListMove, fmt.Sprintf("list-%d", w.rand.IntN(3))), 0, right, pick(w, 0, statemachine.FlagToRight))
		case 6:
			return num(with(statemachine.OpLSet, w.value()), w.rand.Int64N(12)-5)
		case 7:
			return with(statemachine.OpLRem, names[0])
		case 8:
			return places(with(statemachine.OpLTrim))
		case 9:
			return with(statemachine.OpLLen)
		}
		return places(with(statemachine.OpLRange))
	case "zset":
		back := pick(w, 0, statemachine.FlagRev)
		switch n {
		case 0, 1, 2:
			var pairs []string
			for _, name := range names {
				pairs = append(pairs, points(float64(w.rand.IntN(30)-10)/2), name)
			}
			return num(with(statemachine.OpZAdd, pairs...), 0, pick(w, 0, statemachine.FlagGT))
		case 3:
			return num(with(statemachine.OpZAdd, points(float64(w.rand.IntN(9)-4)), names[0]), 0, statemachine.FlagIncr)
		case 4:
			return with(statemachine.OpZRem, names...)
		case 5, 6:
			return num(with(statemachine.OpZPop), 1+w.rand.Int64N(3), back)
		case 7:
			return with(statemachine.OpZScore, names[0])
		case 8:
			return with(statemachine.OpZCard)
		case 9:
			return num(with(statemachine.OpZRank, names[0]), 0, back)
		}
		return num(places(with(statemachine.OpZRange)), w.rand.Int64N(6)-2, back, statemachine.FlagValues)
	}
	group, who := pick(w, "g", "g", "g", "h"), pick(w, "ann", "bob", "cid")
	some := fmt.Sprintf("%d-%d", int64(epoch)/perMilli+w.now.Milliseconds()-w.rand.Int64N(200), w.rand.IntN(2))
	switch n {
	case 0, 1, 2:
		cmd := with(statemachine.OpXAdd, "*", "30", "token", w.value())
		cmd.Flags = pick(w, 0, statemachine.FlagMaxLen)
		return cmd
	case 3, 4:
		return num(with(statemachine.OpXGroupCreate, group, pick(w, "0", "$")), -1, statemachine.FlagMake)
	case 5, 6:
		return num(command(statemachine.OpXReadGroup, group, who, key, pick(w, ">", ">", "0")), w.rand.Int64N(4))
	case 7:
		if at := w.handed[key+group]; at != "" {
			some = at
		}
		if w.chance(4) {
			return with(statemachine.OpXDel, some)
		}
		return with(statemachine.OpXAck, group, some)
	case 8:
		if w.chance(8) {
			return with(statemachine.OpXGroupDestroy, group)
		}
		cmd := with(statemachine.OpXAutoClaim, group, who, "0")
		cmd.Seq = uint64(1 + w.rand.IntN(5))
		return cmd
	case 9:
		return with(statemachine.OpXPending, group)
	case 10:
		if w.chance(2) {
			return with(statemachine.OpXLen)
		}
		return with(statemachine.OpXRead, some)
	}
	return num(with(statemachine.OpXRange, "0", fmt.Sprint(uint64(math.MaxUint64))), -1)
}

// queue pushes elements to queues and takes them, at once or by waiting.
func (c *client) queue(o *op) statemachine.Command {
	w := c.w
	kind := pick(w, "que", "que", "pri")
	o.verb, o.key = "queue", fmt.Sprintf("%s-%d", kind, w.rand.IntN(3))
	right := pick(w, 0, statemachine.FlagRight)
	if !c.sessions && len(c.open) == 0 && w.chance(2) {
		return c.fallAsleep(o, kind)
	}
	switch n := w.rand.IntN(8); {
	case n < 5 && (n < 3 || !w.plan.workers):
		o.element = w.token()
		o.value = o.element
		if kind == "pri" {
			return command(statemachine.OpZAdd, o.key, points(float64(w.rand.IntN(9))), o.value)
		}
		cmd := command(statemachine.OpPush, o.key, o.value)
		cmd.Flags = right
		return cmd
	case n == 5 && kind == "que":
		return command(statemachine.OpListMove, o.key, fmt.Sprintf("que-%d", w.rand.IntN(3)))
	}
	o.takes = true
	cmd := command(statemachine.OpZPop, o.key)
	if kind == "que" {
		cmd.Op, cmd.Flags = statemachine.OpLMPop, right
	}
	cmd.Num = 1 + w.rand.Int64N(2)
	return cmd
}
