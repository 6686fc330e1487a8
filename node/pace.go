package node

// A frozen view holds the old values of keys that are written before it has encoded them, and is given up at
// a limit. To stay below it, an entry that makes the view hold more first pays for that by encoding: the share
// of the remaining state that it took of the remaining memory. Other entries do not wait.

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
}

func (p *pacer) begin(total uint64) {
	p.total, p.encoded, p.held, p.debt, p.stalled = int64(total), 0, 0, 0, false
}

// pace encodes what the entry that was just applied owes.
func (a *Applier) pace() {
	p := &a.pacer
	held, limit := p.meter.ViewBytes()
	if grew := held - p.held; grew > 0 && held > limit/4 {
		remaining := max(p.total-p.encoded, 0) + p.total/16
		p.debt += float64(remaining) * float64(grew) / float64(max(limit-limit/8-held, grew))
	}
	for a.frozen && p.debt >= float64(p.stepBytes) {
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
