package statemachine

import (
	"bytes"
	"fmt"
	"runtime"
	"slices"

	"github.com/raftkv/raftkv/statemachine/internal/collection"
)

// A row's growth column and the limits on replies and temporary memory are claims. The meter checks them
// for every request of the explorers. It counts allocated bytes, which bound the memory that was needed.

// uncharged lists the writes that add something although they run at any size. docs/memory.md names them.
var uncharged = map[Op]func(*Command) int64{
	OpExpire:     func(*Command) int64 { return 16 },                      // once per key
	OpGetEx:      func(*Command) int64 { return 16 },                      // likewise
	OpScriptLoad: func(c *Command) int64 { return int64(len(c.Args[0])) }, // up to maxScriptsBytes
}

// garbage lists the rows that allocate in proportion to the data that they go through, but keep little of it
// at a time. The factor is of the size of the data.
var garbage = map[Op]int64{
	OpLRem:       2, // rewrites the list in parts
	OpXTrimRefs:  2, // lists the pending entries of each chunk
	OpXAddRefs:   2,
	OpXAutoClaim: 2, // moves pending entries between trees
	OpZRemRange:  1, // these list what they remove, in about a quarter of its size
	OpSPop:       1,
}

// decodingGarbage is the same for the rows that decode a payload. The factor is of the size of the request.
var decodingGarbage = map[Op]int64{OpRestore: 48, OpXState: 48}

// paged lists the rows that answer a page of at most collection.ScanBytes, which is below minReplyBytes unless a test lowers that.
var paged = []Op{OpHScan, OpSScan, OpZScan}

// What any request may allocate.
const (
	allocatedAlways      = 256 << 10 // a small collection turns into a tree; an eviction samples keys
	allocatedPerArgument = 6 << 10   // a small collection is rewritten, or a node of a tree copied
	allocatedPerByte     = 4         // of its arguments, its reply, its growth and its temporary memory: slices grow by copying
)

// meter measures one request.
type meter struct {
	m    *Machine
	c    Command   // without OpOnce
	all  []Command // c and the commands that it carries
	size int64     // of the request

	before   Memory
	data     int64 // see dataBytes
	waits    int
	charge   int64 // the most that the row lets the data grow, or -1 if only the hard limit does
	scratch  int64
	reply    int64 // the limit
	longest  int64 // string
	mallocs  uint64
	verdicts []string
}

func allocatedBytes() uint64 {
	var s runtime.MemStats
	runtime.ReadMemStats(&s)
	return s.TotalAlloc
}

// dataBytes is the accounted size without sessions and blocked commands, which have shares of their own.
func dataBytes(m *Machine) int64 {
	n := m.st.used() - m.st.sessionBytes
	if m.st.waits != nil {
		n -= int64(m.st.waits.bytes)
	}
	return n
}

func carried(c Command) []Command {
	list := []Command{c}
	if o := c.Op.info(); o.block || o.class != classRead && o.class != classWrite {
		for _, b := range c.Args {
			var inner Command
			if _, err := decodeKnown(b, &inner); err == nil {
				list = append(list, carried(inner)...)
			}
		}
	}
	return list
}

// startMeter must be called directly before the request runs. longest is the size of the longest string.
func startMeter(m *Machine, request []byte, longest int64) *meter {
	x := &meter{m: m, size: int64(len(request)), before: m.Memory(), data: dataBytes(m), waits: m.st.waits.len(), charge: -1, longest: longest}
	x.scratch, x.reply = m.st.scratchLimit(x.before.Used), int64(m.maxReply())
	if _, err := decodeKnown(request, &x.c); err == nil {
		if x.all = carried(x.c); x.c.Op == OpOnce && len(x.all) > 1 {
			x.c = x.all[1]
		}
		x.charge = rowCharge(m.st, &x.c)
	}
	x.mallocs = allocatedBytes()
	return x
}

// rowCharge returns the most that a command's row lets it add, or -1 if its handler decides.
func rowCharge(s *state, c *Command) int64 {
	o := c.Op.info()
	switch {
	case o.class == classRead:
		return 0
	case o.class != classWrite || o.block || o.growth.computed(s.level):
		return -1
	case uncharged[c.Op] != nil:
		return uncharged[c.Op](c)
	case o.growth.check(c) == checkNothing && (o.flags&c.Flags&FlagRequeue == 0 || o.growth.bytes == nil):
		return 0
	}
	defer s.use(s.use(c.DB))
	charge := o.growth.bytes(s, c) + 8<<10 // a long string takes whole pages
	for _, key := range slices.Concat(o.edits(c), c.Args[:min(1, len(c.Args))]) {
		it, live := s.Find(key)
		if !live || it.Content().Large == nil || it.Kind() == collection.KindString {
			return charge + conversionBytes
		}
	}
	return charge
}

func (x *meter) failf(format string, args ...any) {
	x.verdicts = append(x.verdicts, fmt.Sprintf(format, args...))
}

// stop returns what the request did wrong. served is the size of the results for blocked commands.
func (x *meter) stop(result []byte, served int64) []string {
	allocated := int64(allocatedBytes() - x.mallocs)
	grew := dataBytes(x.m) - x.data
	x.checkGrowth(grew)
	if x.before.Capacity > 0 && x.c.Op != OpEffects {
		x.checkTemporary(allocated, max(grew, 0), result, served)
	}
	return x.verdicts
}

func (x *meter) checkGrowth(grew int64) {
	served := int64(max(x.waits-x.m.st.waits.len(), 0))
	if x.charge >= 0 && served == 0 && grew > x.charge {
		x.failf("the data grew by %d bytes, and the row allows %d", grew, x.charge)
	}
	// Each write that is admitted finds the data below the hard limit, so there is one conversion at most.
	over, converts := served*(4<<10), false
	for _, c := range x.all {
		switch o := c.Op.info(); {
		case o.class != classWrite && c.Op != OpUserSet:
		case uncharged[c.Op] != nil:
			over += uncharged[c.Op](&c)
		case c.Op == OpUserSet || o.flags&c.Flags&FlagRequeue != 0:
			over += 2*int64(EncodedSize(c)) + int64(len(c.Args))*128 + conversionBytes
		case c.Op == OpXReadGroup:
			over += int64(len(c.Args)/2) * pendingBytes
		case !o.block && o.growth != addsNothing && !o.growth.computed(x.m.Level()):
			converts = true
		}
	}
	if converts {
		over += conversionBytes
	}
	// Effects were admitted under the limit of their view, and a unit that shrinks the data runs at any size.
	if room := max(x.before.hardLimit()-x.before.Used, 0); grew-over > room && x.c.Op != OpCapacity {
		x.failf("the data grew by %d bytes, with %d left below the hard limit", grew, room)
	}
}

func (x *meter) checkTemporary(allocated, grew int64, result []byte, served int64) {
	reply := int64(len(result))
	if slices.Contains(paged, x.c.Op) {
		x.reply = max(x.reply, collection.ScanBytes)
		reply = x.reply
	}
	if len(x.all) == 1 && reply > x.reply+x.reply/2+2*x.longest+4*x.size+(64<<10) {
		x.failf("the reply has %d bytes, and the limit is %d", reply, x.reply)
	}
	if bytes.Contains(result[:min(len(result), 400)], []byte(" bytes")) || len(x.all) > 1 { // it may have been refused, or thrown away
		reply += x.reply
	}
	allowed := allocatedAlways + allocatedPerByte*(x.size+reply+served+grew+x.scratch)
	for _, c := range x.all {
		allowed += int64(len(c.Args))*allocatedPerArgument + 2*x.longest + garbage[c.Op]*x.before.Used + decodingGarbage[c.Op]*x.size
	}
	if allocated > allowed {
		x.failf("%d bytes were allocated, and %d are allowed with %d of data and a reply of %d", allocated, allowed, x.before.Used, len(result))
	}
}
