package node

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/raftkv/raftkv/raft"
)

// Replicas that have applied the same entries must have the same state. The leader periodically proposes an entry that
// changes nothing (Config.Verify). Each node sends its state hash at that entry to all others, and compares:
//
//	a majority of all voters has its hash     nothing happens
//	a majority of all voters has another one  it stops, and fetches a snapshot at its next start
//	no hash has a majority                    it raises an alarm, because the right state is unknown
//
// A node that skipped the entry by installing a snapshot sends nothing, and lost reports are not resent.
// Hashes of different cluster versions are not comparable.

// DivergedError means that this node's state differs from that of a majority of the voters at the same entry.
// The state and its snapshots must not be used again; the log and the vote are valid. Restart with raft.Durable.Refetch.
type DivergedError struct {
	Index         raft.Index // where the states were compared
	Own, Right    [16]byte   // hashes
	Agree, Voters int        // Agree of Voters have the hash Right
}

func (e *DivergedError) Error() string {
	return fmt.Sprintf("the state of this node is wrong: at entry %d its hash is %x, and %x on %d of %d voters", e.Index, e.Own, e.Right, e.Agree, e.Voters)
}

// verifier compares this node's state hash with those of the other members.
type verifier struct {
	*env
	clocks *clocks

	points   []point       // ascending
	last     raft.Index    // newest applied verification entry
	proposed raft.Index    // newest one of this leadership
	next     uint64        // tick before which none is proposed
	agreed   raft.Index    // newest one at which a majority agreed with this node
	differ   []raft.NodeID // ascending: members whose hash differed at the last comparison
}

func (v *verifier) onElected() { v.proposed = 0 }

// onTuning applies a shorter Tuning.VerifyTicks at once.
func (v *verifier) onTuning() { v.next = min(v.next, v.tick+uint64(v.cfg.VerifyTicks)) }

// fillStatus sets the fields about verification.
func (v *verifier) fillStatus(s *Status) {
	s.AgreedIndex = uint64(v.agreed)
	for _, id := range v.differ {
		s.Differ = append(s.Differ, idText(id))
	}
}

// maxPoints is the number of entries whose reports are kept for a node that applies them late.
const maxPoints = 4

// point holds the reports for one verification entry.
type point struct {
	index   raft.Index
	reports []report // one per node, including this one
	at      uint64   // tick of this node's report, 0: none yet
	judged  bool     // further reports change nothing
}

// of returns a node's report.
func (p *point) of(id raft.NodeID) (report, bool) {
	i := slices.IndexFunc(p.reports, func(o report) bool { return o.from == id })
	if i < 0 {
		return report{}, false
	}
	return p.reports[i], true
}

// agree counts the voters that reported the same as rep.
func (p *point) agree(rep report, voters []raft.NodeID) (n int) {
	for _, o := range p.reports {
		if o.level == rep.level && o.hash == rep.hash && slices.Contains(voters, o.from) {
			n++
		}
	}
	return n
}

// report is one node's state at one entry.
type report struct {
	from  raft.NodeID
	index raft.Index
	level uint32
	hash  [16]byte
}

// propose proposes a verification entry if the interval has passed and anything was
// applied since the last one. It is called every lookTicks.
func (v *verifier) propose() {
	if v.cfg.VerifyTicks == 0 || len(v.cfg.Verify) == 0 || v.tick < v.next || v.applied <= max(v.last, v.proposed) {
		return
	}
	if index, ok := v.proposeOwn(v.clocks.now(), func() []byte { return v.cfg.Verify }); ok {
		v.proposed, v.next = index, v.tick+uint64(v.cfg.VerifyTicks)
	}
}

// onVerified sends this node's hash at an entry to the other members, and compares it.
func (v *verifier) onVerified(own report) {
	own.from = v.cfg.Raft.ID
	v.last = max(v.last, own.index)
	v.next = v.tick + uint64(v.cfg.VerifyTicks)
	b := appendReport(appendPacket(nil, packetReport, v.cfg.Raft.Boot), own)
	for _, m := range v.core.Status().Committed.Members {
		if m.ID != own.from {
			v.sendControl(m.ID, b)
		}
	}
	v.noteReport(own)
}

// onReport records another node's hashes.
func (v *verifier) onReport(from raft.NodeID, d *packetReader) {
	for d.more() {
		rep := d.report()
		rep.from = from
		if d.err == nil {
			v.noteReport(rep)
		}
	}
}

func (v *verifier) noteReport(rep report) {
	i, found := slices.BinarySearchFunc(v.points, rep.index, func(p point, i raft.Index) int { return int(int64(p.index) - int64(i)) })
	if !found {
		if i == 0 && len(v.points) == maxPoints {
			return // too old
		}
		v.points = slices.Insert(v.points, i, point{index: rep.index})
		if len(v.points) > maxPoints {
			v.points = slices.Delete(v.points, 0, 1)
			i--
		}
	}
	p := &v.points[i]
	if slices.ContainsFunc(p.reports, func(o report) bool { return o.from == rep.from }) {
		return // the first report counts; a restarted node may repeat it
	}
	p.reports = append(p.reports, rep)
	if rep.from == v.cfg.Raft.ID {
		p.at = v.tick
	}
	v.judge(p, false)
}

// judge compares this node's hash at p with the reports so far. With final it stops waiting for missing reports.
func (v *verifier) judge(p *point, final bool) {
	own, ok := p.of(v.cfg.Raft.ID)
	if !ok || p.judged {
		return // not applied here yet
	}
	members := v.core.Status().Committed
	v.differ = slices.DeleteFunc(v.differ, func(id raft.NodeID) bool { _, is := members.Find(id); return !is })
	voters := members.Voters()
	need, missing, most := len(voters)/2+1, 0, 0
	var right [16]byte
	for _, id := range voters {
		rep, ok := p.of(id)
		if !ok || rep.level != own.level {
			missing++
			continue
		}
		if n := p.agree(rep, voters); n > most {
			most, right = n, rep.hash
		}
	}
	others := slices.DeleteFunc(slices.Clone(p.reports), func(o report) bool { return o.from == own.from || o.level != own.level })
	switch {
	case most >= need && own.hash != right:
		p.judged = true
		v.d.Fatal(&DivergedError{p.index, own.hash, right, most, len(voters)})
	case most >= need:
		v.agreed = max(v.agreed, p.index)
		for _, o := range others {
			v.noteDifference(p, own, o, members, "the state of another node differs from that of the majority; it stops and fetches it again")
		}
		p.judged = missing == 0 || final
	case most+missing < need || final:
		p.judged = true
		for _, o := range others {
			v.noteDifference(p, own, o, members, "the states of two nodes differ and no majority agrees on either; stop writing, and compare both with a backup")
		}
	}
	v.metrics.Differ.Store(int64(len(v.differ)))
	v.statusChanged()
}

// noteDifference records whether another node's hash matches, and logs each change.
func (v *verifier) noteDifference(p *point, own, other report, members raft.Configuration, what string) {
	i, known := slices.BinarySearch(v.differ, other.from)
	switch {
	case own.hash == other.hash && known:
		v.differ = slices.Delete(v.differ, i, i+1)
		v.log.Info("the state of another node matches again", "other", other.from.String(), "index", uint64(p.index))
	case own.hash != other.hash && !known:
		v.differ = slices.Insert(v.differ, i, other.from)
		v.metrics.Diverged.Add(1)
		m, _ := members.Find(other.from)
		v.log.Error(what, "other", other.from.String(), "name", m.Name, "index", uint64(p.index),
			"here", fmt.Sprintf("%x", own.hash), "there", fmt.Sprintf("%x", other.hash))
	}
}

// expireReports stops waiting for overdue reports. It is called every lookTicks.
func (v *verifier) expireReports() {
	for i := range v.points {
		if p := &v.points[i]; !p.judged && p.at > 0 && v.tick-p.at > reportTimeouts*uint64(v.cfg.Raft.ElectionTicks) {
			v.judge(p, true)
		}
	}
}

// reportTimeouts is how long reports are waited for, in election timeouts.
const reportTimeouts = 10

// appendReport appends one report: index level hash(16).
func appendReport(dst []byte, rep report) []byte {
	dst = binary.AppendUvarint(dst, uint64(rep.index))
	dst = binary.AppendUvarint(dst, uint64(rep.level))
	return append(dst, rep.hash[:]...)
}

func (d *packetReader) report() report {
	rep := report{index: raft.Index(d.uvarint())}
	level := d.uvarint()
	if d.err == nil && (level > 1<<32-1 || rep.index == 0 || rep.index >= 1<<62) {
		d.fault("index or level")
	}
	rep.level = uint32(level)
	if d.err == nil && len(d.b) < len(rep.hash) {
		d.fault("hash")
	}
	if d.err != nil {
		return report{}
	}
	d.b = d.b[copy(rep.hash[:], d.b):]
	return rep
}
