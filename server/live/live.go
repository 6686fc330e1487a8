package live

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/raftkv/raftkv/node"
	"github.com/raftkv/raftkv/raft"
)

const (
	every   = 200 * time.Millisecond // between two views
	linger  = 5 * time.Second        // after the last look the others are still asked
	patient = time.Second            // for the answer of one node
	settle  = 500 * time.Millisecond // the first view waits so long for all nodes
	window  = 10                     // seconds that percentiles are of
	minute  = 60                     // seconds that a trend is of
)

// Config is what a Live needs of the node around it. The functions may be called from any goroutine.
type Config struct {
	Status func() node.Status
	Sample func() Sample
	Tap    *Tap
	// Ask returns the answer of another node's Live, or nil if none came until ctx ended.
	Ask func(ctx context.Context, to raft.NodeID, question []byte) []byte
	// Connected reports whether a connection to a node stands.
	Connected func(raft.NodeID) bool
	// Older reports whether a node is connected and runs a version that answers no questions.
	Older func(raft.NodeID) bool
	// Absent returns View.Absent. Optional.
	Absent func() []Absence
}

// Sample is what a node has counted since its start, and how much it has of what it needs.
type Sample struct {
	Disk, Quorum, Read, Write node.Counts

	Clients                           int
	DiskFree, MemoryUsed, MemoryLimit uint64 // bytes; 0: not known
	Keys                              int
	Backups                           Backups
	AutoJoin                          bool // see Own
}

// Live shows the cluster. Its methods may be called from any goroutine.
type Live struct {
	cfg    Config
	ctx    context.Context // ends with Close
	cancel context.CancelFunc
	all    sync.WaitGroup

	mu      sync.Mutex
	closed  bool
	samples []Sample // one a second, the newest last
	wanted  time.Time
	running bool // gather is
	since   time.Time
	others  map[string]*other // by id
	place   uint64            // in the notes of the own messages
	view    View
	encoded []byte
	changed chan struct{} // closed with the next view
}

// other is what is known of another node.
type other struct {
	asked    bool // an answer is under way
	known    bool
	own      Own
	at       time.Time // of the newest answer
	place    uint64
	messages []Message // that no view has shown yet
}

// answer is what a Live tells another one.
type answer struct {
	Own      Own       `json:"own"`
	Messages []Message `json:"messages"`
	Place    uint64    `json:"place"`
}

// New makes a Live. Call Run.
func New(cfg Config) *Live {
	l := &Live{cfg: cfg, others: make(map[string]*other), changed: make(chan struct{})}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	return l
}

// Run takes a sample of the counters each second until ctx ends.
func (l *Live) Run(ctx context.Context) {
	t := time.NewTicker(time.Second)
	defer t.Stop()
	for {
		s := l.cfg.Sample()
		l.mu.Lock()
		if l.samples = append(l.samples, s); len(l.samples) > minute+1 {
			l.samples = slices.Delete(l.samples, 0, 1)
		}
		l.mu.Unlock()
		select {
		case <-t.C:
		case <-ctx.Done():
			return
		}
	}
}

// Close ends what is under way, and waits for it.
func (l *Live) Close() {
	l.mu.Lock()
	l.closed = true
	l.mu.Unlock()
	l.cancel()
	l.all.Wait()
}

// ErrClosed is what Next returns after Close.
var ErrClosed = errors.New("this node is shutting down")

// Next returns the first view behind seq as JSON, and its own seq. It waits for one. Behind 0 it
// is the newest, with the trend of each node.
func (l *Live) Next(ctx context.Context, seq uint64) ([]byte, uint64, error) {
	for {
		l.mu.Lock()
		if l.closed {
			l.mu.Unlock()
			return nil, 0, ErrClosed
		}
		l.wanted = time.Now()
		if !l.running {
			l.running, l.since, l.encoded = true, l.wanted, nil
			for id, o := range l.others { // nobody has asked them since the last look: that is no silence of theirs
				l.others[id] = &other{at: l.since, place: o.place}
			}
			l.all.Add(1)
			// Owns what is asked of the others. Ends when nobody looks any more, or with Close, which waits for it.
			go l.gather()
		}
		b, now, changed := l.encoded, l.view.Seq, l.changed
		if b != nil && seq == 0 {
			b = l.withTrend()
		}
		l.mu.Unlock()
		if b != nil && now != seq {
			return b, now, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, 0, context.Cause(ctx)
		case <-l.ctx.Done():
			return nil, 0, ErrClosed
		}
	}
}

// withTrend encodes the newest view with what is left out of the others.
func (l *Live) withTrend() []byte {
	v := l.view
	v.Nodes = slices.Clone(v.Nodes)
	for i := range v.Nodes {
		if o := l.others[v.Nodes[i].ID]; o != nil {
			v.Nodes[i].Trend = o.own.Trend
		}
	}
	return encode(v)
}

func encode(v any) []byte {
	b, err := json.Marshal(v)
	if err != nil {
		panic("live: " + err.Error()) // plain values always have a form
	}
	return b
}

// gather makes views as long as somebody looks.
func (l *Live) gather() {
	defer l.all.Done()
	t := time.NewTicker(every)
	defer t.Stop()
	for {
		if !l.look() {
			return
		}
		select {
		case <-t.C:
		case <-l.ctx.Done():
			return
		}
	}
}

// look asks the others and makes a view of what is known. It returns false once nobody wants one.
func (l *Live) look() bool {
	l.cfg.Tap.notes.watch(linger)
	st := l.cfg.Status()
	messages, place := l.cfg.Tap.notes.since(l.placeNow())
	own := l.own(st)
	var absent []Absence
	if l.cfg.Absent != nil {
		absent = l.cfg.Absent()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	if now.Sub(l.wanted) > linger {
		l.running = false
		return false
	}
	l.place = place
	v := View{Seq: l.view.Seq + 1, From: st.Name, Cluster: st.Cluster, Nodes: []Node{}, Messages: []Message{}, Advice: []Advice{}, Absent: absent}
	waits := false
	for _, m := range st.Members {
		o := l.others[m.ID]
		if o == nil {
			o = &other{at: now}
			l.others[m.ID] = o
		}
		if m.ID == st.ID {
			o.own, o.at, o.known = own, now, true
			o.messages = append(o.messages, messages...)
		} else if l.is(l.cfg.Older, m.ID) {
			*o = other{at: now}
		} else if !o.asked {
			o.asked = true
			l.all.Add(1)
			// Ends with the answer, or after patient. Close waits for it.
			go l.ask(m.ID, o, o.place)
		}
		n := Node{ID: m.ID, Name: m.Name, Client: m.Client, HTTP: m.HTTP, Learner: m.Learner, Known: o.known, Own: o.own}
		if quiet := now.Sub(o.at); quiet > silence || quiet > 0 && !o.known && !l.is(l.cfg.Connected, m.ID) {
			n.Silent = quiet.Seconds()
			if i := slices.IndexFunc(absent, func(a Absence) bool { return a.Name == m.Name }); i >= 0 {
				n.Absence = &absent[i]
			}
		}
		if !o.known && m.ID == st.Leader { // this much its followers know
			n.Own = Own{Role: "leader", Leader: m.ID, LeaderSeconds: st.LeaderSeconds, Term: st.Term}
		}
		n.Trend = nil
		v.Nodes = append(v.Nodes, n)
		for _, e := range o.messages {
			e.From = m.ID
			v.Messages = append(v.Messages, e)
		}
		waits = waits || !o.known && n.Silent == 0 && !l.is(l.cfg.Older, m.ID)
		if !waits || l.encoded != nil || now.Sub(l.since) >= settle {
			o.messages = nil
		}
	}
	if waits && l.encoded == nil && now.Sub(l.since) < settle {
		return true
	}
	slices.SortFunc(v.Nodes, func(a, b Node) int { return cmp.Compare(a.Name, b.Name) })
	v.Advice = append(v.Advice, advise(v.Nodes)...)
	for _, a := range absent {
		if a.Role == RoleWaiting && !slices.ContainsFunc(v.Nodes, func(n Node) bool { return n.Name == a.Name }) {
			v.Advice = append(v.Advice, Advice{Level: hint, Node: a.Name, Text: a.sentence()})
		}
	}
	v.Data, v.Verdict = dataOf(v.Nodes), Judge(&v)
	l.view, l.encoded = v, encode(v)
	close(l.changed)
	l.changed = make(chan struct{})
	return true
}

// silence is how long a node may tell nothing until that is worth to be told: an answer over a
// long way, or one that was lost.
const silence = 1500 * time.Millisecond

func (l *Live) placeNow() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.place
}

// is reports whether what holds for a node.
func (l *Live) is(what func(raft.NodeID) bool, id string) bool {
	n, err := strconv.ParseUint(id, 16, 64)
	return err == nil && what(raft.NodeID(n))
}

// ask asks one node.
func (l *Live) ask(id string, o *other, place uint64) {
	defer l.all.Done()
	ctx, cancel := context.WithTimeout(l.ctx, patient)
	defer cancel()
	var a answer
	n, err := strconv.ParseUint(id, 16, 64)
	heard := false
	if err == nil {
		b := l.cfg.Ask(ctx, raft.NodeID(n), strconv.AppendUint([]byte(question), place, 10))
		heard = b != nil && json.Unmarshal(b, &a) == nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	o.asked = false
	if heard {
		o.known, o.own, o.at, o.place = true, a.Own, time.Now(), a.Place
		o.messages = append(o.messages, a.Messages...)
	}
}

// question begins what one Live asks another; the place in its messages follows. A node that
// doesn't know it answers an error.
const question = "live "

// Answer answers the Live of another node. ok is false if the question is for somebody else.
func (l *Live) Answer(q []byte) (b []byte, ok bool) {
	if string(q) == fitQuestion {
		return l.answerFit(), true
	}
	rest, ok := bytes.CutPrefix(q, []byte(question))
	if !ok {
		return nil, false
	}
	place, _ := strconv.ParseUint(string(rest), 10, 64) // what can't be read begins anew
	l.cfg.Tap.notes.watch(linger)
	a := answer{Own: l.own(l.cfg.Status())}
	a.Messages, a.Place = l.cfg.Tap.notes.since(place)
	return encode(a), true
}

// ownState returns the part of Own that comes from the node's status.
func ownState(st node.Status) *Own {
	o := &Own{
		Version: st.Version, Role: st.Role, Leader: st.Leader, LeaderSeconds: st.LeaderSeconds, Term: st.Term,
		First: st.LogFirstIndex, Last: st.LastIndex, Stable: st.StableIndex, Commit: st.CommitIndex, Applied: st.AppliedIndex,
		LogBytes: st.LogBytes, SnapshotBytes: st.SnapshotBytes,
		Ready: st.Ready, NotReady: st.NotReady, Fence: st.Fence, Refetch: st.Refetch, Differ: len(st.Differ) > 0, UptimeSeconds: st.UptimeSeconds, Warnings: st.Warnings,
	}
	for _, m := range st.Members {
		if m.ID == st.ID {
			o.Low, o.Full = m.Low, m.Full
		}
	}
	return o
}

// own is what this node tells of itself.
func (l *Live) own(st node.Status) Own {
	o := *ownState(st)
	l.mu.Lock()
	samples := slices.Clone(l.samples)
	l.mu.Unlock()
	if len(samples) == 0 {
		return o
	}
	s := samples[len(samples)-1]
	o.Clients, o.DiskFree, o.MemoryUsed, o.MemoryLimit = s.Clients, s.DiskFree, s.MemoryUsed, s.MemoryLimit
	o.AutoJoin = s.AutoJoin
	o.Data = &Data{Bytes: st.DataBytes, LimitBytes: st.DataLimitBytes, Keys: s.Keys, Level: st.Level, MaxLevel: st.MaxLevel, HeldLevel: st.HeldLevel, Backups: s.Backups}
	was := samples[max(0, len(samples)-1-window)]
	o.Disk, o.Quorum = latency(s.Disk.Minus(samples[0].Disk)), latency(s.Quorum.Minus(was.Quorum)) // a disk has its moments
	o.Read, o.Write = latency(s.Read.Minus(was.Read)), latency(s.Write.Minus(was.Write))
	o.Trend = make([]Rate, 0, len(samples))
	for i := range samples[1:] {
		a, b := &samples[i], &samples[i+1]
		o.Trend = append(o.Trend, Rate{b.Read.Total() - a.Read.Total(), b.Write.Total() - a.Write.Total()})
	}
	if n := len(o.Trend); n > 0 {
		o.Reads, o.Writes = float64(o.Trend[n-1][0]), float64(o.Trend[n-1][1])
	}
	return o
}

func latency(c node.Counts) Latency {
	ms := func(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
	return Latency{ms(c.Quantile(0.5)), ms(c.Quantile(0.99)), c.Total()}
}
