package node

// A frozen view holds the old values of keys that are written before it has encoded them, and is given up at
// a limit. To stay below it, an entry that makes the view hold more first pays for that by encoding: the share
// of the remaining state that it took of the remaining memory. Other entries do not wait.
//
// One large overwrite can owe most of the snapshot. A retry costs less than that pause, so such an entry ends the
// pacing instead, unless the previous snapshot was given up or had such entries too.

// maxDebt is the most bytes that one entry encodes without that exception: about a second on a slow disk.
const maxDebt = 128 << 20

// viewMeter is a Machine that reports the memory that its frozen view holds, and the limit for it.
type viewMeter interface {
	ViewBytes() (held, limit int64)
}

// pacer is the state of that rule during one snapshot.
type pacer struct {
	meter     viewMeter // nil: no pacing
	stepBytes int
	await     func() bool // waits for the Saver to take a part; false if that takes too long. Nil: never wait

	total, encoded int64   // bytes: the estimated size of the view, and what Step has produced
	held           int64   // after the previous entry
	debt           float64 // bytes to encode before the next entry
	stalled        bool    // the Saver hangs or has failed
	off            bool    // an entry owed more than maxDebt

	strict, strictNext bool // entries pay any debt: in this snapshot, and in the next
}

func (p *pacer) begin(total uint64) {
	p.total, p.encoded, p.held, p.debt, p.stalled = int64(total), 0, 0, 0, false
	p.off, p.strict, p.strictNext = false, p.strictNext, false
}

// pace encodes what the entry that was just applied owes.
func (a *Applier) pace() {
	p := &a.pacer
	held, limit := p.meter.ViewBytes()
	if grew := held - p.held; grew > 0 && held > limit/4 {
		remaining := max(p.total-p.encoded, 0) + p.total/16
		owed := float64(remaining) * float64(grew) / float64(max(limit-limit/8-held, grew))
		if p.debt += owed; owed > maxDebt {
			p.off, p.strictNext = !p.strict, p.strict
		}
	}
	for a.frozen && !p.off && p.debt >= float64(p.stepBytes) {
		if a.Step(p.stepBytes) {
			continue
		}
		a.deliver()
		if p.stalled = p.stalled || p.await == nil || !p.await(); p.stalled {
			break
		}
		a.metrics.SnapshotWaits.Add(1)
	}
	p.held, _ = p.meter.ViewBytes()
}

// stepped notes that a part of so many bytes was encoded.
func (p *pacer) stepped(bytes int) {
	p.encoded += int64(bytes)
	p.debt, p.stalled = max(p.debt-float64(bytes), 0), false
	if p.meter != nil {
		p.held, _ = p.meter.ViewBytes()
	}
}
