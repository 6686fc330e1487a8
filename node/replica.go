package node

import (
	"slices"
	"time"

	"github.com/raftkv/raftkv/raft"
)

// Replica is the synchronous logic of one node: it drives the Raft core and tracks client requests. It has no
// goroutine, channel or clock. Its owner calls Handle for each event and Flush after a batch of events, from one
// goroutine, and supplies a Driver whose methods do not block.
type Replica struct {
	env

	// Each part owns its fields. The Replica uses only their methods.
	snapshots snapshotter
	clocks    clocks
	members   members
	verifier  verifier

	now time.Duration // by the owner's clock, at the beginning of this turn

	// The disk.
	writing   []uint64 // seqs of the writes under way
	batcher   batcher
	commits   commits
	wrote     uint64 // highest seq on disk
	fencedFor uint64 // highest seq that a peer heard and this disk doesn't know
	dropped   uint64 // raft.Durable.Dropped
	resumed   uint64 // raft.Durable.Seq after a dropped write; else 0
	forgiven  uint64 // up to here what peers heard is explained by the one write that a fenced disk forgot

	// The applier.
	job        *Job // gathers until it is handed over
	jobs       int  // at the applier
	spare      []*Job
	appliedAt  uint64    // tick at which the applier began its current job
	handedTerm raft.Term // of the entry at handed; 0 before the first one
	hash       [16]byte  // of the state at applied

	// Requests.
	tickets  tickets
	dirty    []*Conn // have something to start
	stalled  []*Conn // wait for a leader, or for something else that a tick or a role may bring
	replying []*Conn
	waiting  int // requests in lanes
	writes   int // open writes, of connections only
	reads    int // open reads, stale ones too

	waitingBytes int // of the requests in lanes
	brake        brake
	throttle     throttleReport

	groups    []*group // reads that wait for confirmation, by id
	readLists opLists  // for groups and asks

	spareQueue ring[op] // an empty lane.waiting, for the next long pipeline

	group    *group // takes the reads of this batch
	nextRead uint64

	scripts scripts

	fwd   forwards // of this node, at a leader
	serve serving  // of other nodes, here

	silence silence

	timeEntry timeEntry
	drained   func()
	bootAt    raft.Index // commit at start, or what a fetched state must reach: below it the state is older than what was shown before
	wasReady  bool       // the state has reached bootAt under a leader: stale reads are served
	absurdAt  uint64     // tick from which a message with an absurd term is told of again
	inTouch   uint64     // tick at which this node last led, or heard a leader
}

// NewReplica makes the replica of a node from what its disk holds. The machine
// of its applier holds durable.Snapshot. tick is Machine.TickCommand.
func NewReplica(cfg Config, durable raft.Durable, d Driver, m *Metrics, tick []byte) (*Replica, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	protocol, err := raft.New(cfg.Raft, durable)
	if err != nil {
		return nil, err
	}
	r := &Replica{
		env: env{
			cfg: cfg, core: newCore(protocol, cfg.TraceEvents, cfg.TraceBytes), d: d, log: cfg.Logger, metrics: m,
			handed: durable.Snapshot.Last.Index, applied: durable.Snapshot.Last.Index, controlToken: firstControlToken,
		},
		wrote:    durable.Seq,
		job:      &Job{},
		hash:     durable.Snapshot.Hash,
		dropped:  durable.Dropped,
		bootAt:   max(durable.State.Commit, durable.Refetch),
		nextRead: 1,
	}
	if durable.Fence == raft.FenceOneBack {
		r.forgiven = durable.Seq + 1
	}
	if durable.Dropped != 0 {
		r.resumed = durable.Seq
	}
	logDriver, _ := d.(LogDriver)
	if logDriver == nil && (cfg.LongLogLevel != 0 || len(durable.Spans) > 0) {
		return nil, errNoLogReader
	}
	r.snapshots = snapshotter{env: &r.env, view: r, members: &r.members, long: longLog{driver: logDriver}}
	r.clocks = newClocks(&r.env)
	r.members = members{env: &r.env, clocks: &r.clocks, tickets: &r.tickets}
	r.verifier = verifier{env: &r.env, clocks: &r.clocks}
	r.timeEntry.command = tick
	if r.level.inForce = durable.Snapshot.Level; r.cfg.InForce != nil {
		r.cfg.InForce(r.level.inForce)
	}
	r.snapshots.setNewest(durable.Snapshot, durable.SnapshotBytes)
	r.fwd.init(cfg.Raft.ID, cfg.Raft.Boot)
	r.serve.init()
	s := r.core.Status()
	r.soft = raft.Soft{Role: s.Role, Term: s.Term, Leader: s.Leader}
	r.tellCommitted(s)
	return r, nil
}

// beginTurn sets the monotonic time for the events that follow.
func (r *Replica) beginTurn(now time.Duration) {
	r.now = now
	r.clocks.beginTurn(now)
}

// Handle takes one event. Call Flush after a batch of them.
func (r *Replica) Handle(ev Event) {
	switch ev := ev.(type) {
	case *Submitted:
		r.onSubmitted(ev.Conn, ev.Requests)
	case Closed:
		r.onClosed(ev.Conn)
	case Received:
		r.onReceived(ev.Messages)
	case Wrote:
		r.onWrote(ev)
	case JobDone:
		r.onApplied(ev.Job)
	case Tick:
		r.onTick(ev)
	case Packet:
		r.onPacket(ev)
	case Overflow:
		r.onOverflow(ev.Refusal)
	case Unsent:
		r.onUnsent(ev)
	case Lost:
		r.onLost(ev)
	case Connected:
		r.clocks.askClock(ev.Peer)
		r.markStalled()
	case inTransit:
		r.core.InTransit(ev.peer)
		r.members.noteHeard(ev.peer)
		r.noteAlive(ev.peer)
	case Heard:
		r.onHeard(ev)
	case Saved:
		r.snapshots.onSaved(ev)
	case FetchProgress:
		r.snapshots.onFetchProgress(ev)
	case Fetched:
		if r.snapshots.onFetched(ev) {
			r.install(ev.Meta)
		}
	case Space:
		r.onSpace(ev)
	case FreeSpace:
		r.snapshots.onFreeSpace(ev)
	case LogRead:
		r.snapshots.onLogRead(ev)
	case Tuning:
		r.onTuning(ev)
	case Roster:
		r.members.setRoster(ev)
	case ChangeMember:
		r.members.onChangeMember(ev)
	case Transfer:
		r.members.onTransfer(ev)
	case TakeSnapshot:
		r.snapshots.request(ev)
	case rewriteSnapshot:
		r.snapshots.rewrite(ev)
	case discardLog:
		r.snapshots.discard(ev)
	case StatusQuery:
		ev.Done(r.Status())
	case Shutdown:
		r.onShutdown(ev)
	case Stop:
		r.onStop(ev)
	default:
		assert(false, "unknown event %T", ev)
	}
}

// onPacket passes a packet of another node to its handler.
func (r *Replica) onPacket(ev Packet) {
	d := packetReader{b: ev.Bytes}
	kind, boot := d.header()
	switch kind {
	case packetForward, packetMixedForward:
		r.onForward(ev, boot, kind == packetMixedForward, &d)
	case packetReadAsk:
		r.onReadAsk(ev, boot, 0, &d)
	case packetVouchedAsk:
		r.onReadAsk(ev, boot, raft.Term(d.uvarint()), &d)
	case packetReplies:
		if boot == r.fwd.boot {
			r.onReplies(ev.From, &d)
		}
	case packetReadTell:
		if boot == r.fwd.boot {
			r.onReadTell(ev.From, &d)
		}
	case packetClock:
		if roundTrip, ok := r.clocks.onClock(ev.From, boot, &d); ok {
			r.members.noteRoundTrip(ev.From, roundTrip)
		}
	case packetHealth:
		r.members.onHealth(ev.From, &d)
	case packetProbe:
		r.onProbe(ev.From, boot, &d)
	case packetProbeReply:
		if boot == r.fwd.boot {
			r.onProbeReply(ev.From, &d)
		}
	case packetReport:
		r.verifier.onReport(ev.From, &d)
	default:
		d.fault("unknown kind")
	}
	if d.err != nil {
		r.metrics.Malformed.Add(1)
		r.log.Warn("a packet could not be read", "from", ev.From.String(), "error", d.err)
	}
}

// Flush does everything that the events since the last Flush call for: the
// network first, then the disk, so that both work at once.
func (r *Replica) Flush() {
	for turn := 0; ; turn++ {
		// Output derives from state, so it comes to an end by itself; a core that
		// does not is wrong, and would spin here.
		assert(turn < 10_000, "the core never runs out of output")
		r.pumpDirty()
		r.lookAtScripts()
		room := raft.Room{
			Write:   len(r.writing) < r.cfg.Raft.MaxWrites,
			Install: r.snapshots.mayFetch(),
			Hold:    !r.gate.closed && r.holdsBatch(),
		}
		if r.jobs < r.cfg.MaxJobs && len(r.job.entries) == 0 {
			room.Apply = r.cfg.ApplyBytes
		}
		out := r.core.Output(room)
		if !r.carryOut(&out) && len(r.dirty) == 0 {
			break
		}
	}
	r.group = nil // a later read could come after a write that this round doesn't cover
	r.clocks.followLog()
	r.sendPackets()
	r.snapshots.readLog()
	r.handJob()
	r.deliver()
	r.finishShutdown()
	r.metrics.Waiting.Store(int64(r.waiting))
	r.metrics.Open.Store(int64(r.writes + r.reads))
}

// carryOut does what one Output says and tells whether it said anything.
func (r *Replica) carryOut(out *raft.Output) bool {
	some := false
	if out.Soft != nil {
		r.onSoft(*out.Soft)
		some = true
	}
	if len(out.Messages) > 0 {
		r.d.Send(out.Messages)
		r.metrics.Messages.Add(uint64(len(out.Messages)))
		some = true
	}
	if out.Write != nil {
		r.onWrite(out.Write)
		some = true
	}
	if len(out.Committed) > 0 {
		r.onCommitted(out.Committed)
		some = true
	}
	for _, ready := range out.Reads {
		r.onConfirmed(ready.ID)
		some = true
	}
	if len(out.Lost) > 0 {
		r.onReadsLost(out.Lost)
		some = true
	}
	if out.Install != nil {
		r.snapshots.startFetch(*out.Install)
		some = true
	}
	return some
}

// onSoft notes a change of role, term or leader, and logs it once.
func (r *Replica) onSoft(s raft.Soft) {
	was := r.soft
	r.soft = s
	if s.Role == raft.Leader && (was.Role != raft.Leader || was.Term != s.Term) {
		r.clocks.onElected()
		r.timeEntry.elected()
		r.silence = silence{}
		r.verifier.onElected()
		r.level.proposed, r.level.known = 0, r.core.Last().Index
	}
	if was.Role == raft.Leader && (s.Role != raft.Leader || was.Term != s.Term) {
		r.endScripts(ErrLostLead)
		r.commits.lost()
	}
	r.log.Info("role changed", "role", s.Role.String(), "term", uint64(s.Term), "leader", s.Leader.String(), "reason", s.Reason)
	r.metrics.RoleChanges.Add(1)
	if was.Leader != s.Leader || was.Term != s.Term {
		r.members.onLeaderChanged(was.Leader)
		r.ledSince = r.tick
		r.clocks.askClocks()
		r.forgetAsks()
	}
	r.members.endTransfers()
	r.setReady()
	r.statusOld = true
	r.markStalled()
}

func (r *Replica) onReceived(ms []raft.Message) {
	for i := range ms {
		if r.core.AbsurdTerm(ms[i].Term) {
			r.noteAbsurd(&ms[i])
		}
		r.core.Receive(ms[i])
		r.noteLeaderCommit(&ms[i])
		r.members.noteHeard(ms[i].From)
		if ms[i].Kind == raft.MsgAppendReply {
			r.noteAlive(ms[i].From)
		}
	}
	r.metrics.Received.Add(uint64(len(ms)))
}

// noteAbsurd tells the operator of a message that the core doesn't believe.
func (r *Replica) noteAbsurd(m *raft.Message) {
	if r.tick < r.absurdAt {
		return
	}
	r.absurdAt = r.tick + absurdTicks
	r.log.Error("ignoring a message with an impossibly high term: it is forged, or the sender's data or memory is damaged; if "+
		"this recurs, remove that node and let it rejoin with an empty directory",
		"peer", m.From.String(), "message", m.Kind.String(), "claims", uint64(m.Term), "term", uint64(r.core.Term()))
}

// absurdTicks is the pause between two such lines: whoever is wrong may be so with each heartbeat.
const absurdTicks = 1000

// setMembers tells the network whom to know. A configuration counts as soon as
// it is in the log; one that was truncated is noticed by the next check.
func (r *Replica) setMembers(c raft.Configuration) {
	if slices.Equal(c.Members, r.membership.Members) && slices.Equal(c.Removed, r.membership.Removed) {
		return
	}
	r.membership = c
	r.statusOld = true
	r.d.SetMembers(c)
}

// onTick lets one tick pass.
func (r *Replica) onTick(ev Tick) {
	r.tick++
	r.metrics.Ticks.Add(1)
	r.clocks.onTick(ev)
	r.core.Tick()
	r.snapshots.releaseLog()
	if r.leads() {
		used, bound := r.snapshots.logUsage()
		r.brake.renew(used, bound, max(r.snapshots.untrimmableTicks(), r.cfg.RequestTicks))
		r.findSilentNodes()
		r.proposeTime()
	}
	// Who waited comes before who came in this turn: room may be scarce.
	came := len(r.dirty)
	r.markStalled()
	slices.Reverse(r.dirty[:came])
	slices.Reverse(r.dirty[came:])
	slices.Reverse(r.dirty)
	if !r.isReady.Load() || r.tick%lookTicks == 0 {
		r.setReady()
	}
	if r.tick%lookTicks != 0 {
		return
	}
	r.statusOld = true
	r.expire()
	r.probeForwards()
	s := r.core.Status()
	if s.Ready {
		r.inTouch = r.tick
	}
	r.setMembers(s.Config)
	r.snapshots.maintain(s)
	r.reportThrottling(s)
	r.members.endTransfers()
	r.verifier.propose()
	r.proposeLevel()
	r.verifier.expireReports()
	r.members.maintain(s)
}

// lookTicks is the pause between looks at what needs no haste: deadlines, snapshots, members.
const lookTicks = 10

// setReady notes whether the node has caught up and can serve linearizable reads.
func (r *Replica) setReady() {
	inTouch := r.core.Status().Ready
	serves := !r.closing && r.applied >= r.bootAt && inTouch
	r.wasReady = r.wasReady || serves
	ready := r.trackCatchUp(inTouch) && serves && r.applyStall() == 0
	r.statusOld = r.isReady.Swap(ready) != ready || r.statusOld
}

// Ready tells whether linearizable reads can be served now. Anybody may ask.
func (r *Replica) Ready() bool { return r.isReady.Load() }

// deliver hands out the replies that the loop made.
func (r *Replica) deliver() {
	for _, c := range r.replying {
		l := &c.lane
		c.sink.Deliver(l.replies)
		clear(l.replies)
		l.replies, l.queued = l.replies[:0], false
	}
	clear(r.replying)
	r.replying = r.replying[:0]
}

// reply answers a request from the loop.
func (r *Replica) reply(c *Conn, p Reply) {
	l := &c.lane
	if l.closed {
		return
	}
	l.replies = append(l.replies, p)
	if !l.queued {
		l.queued = true
		r.replying = append(r.replying, c)
	}
}
