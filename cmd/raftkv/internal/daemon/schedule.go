package daemon

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftkv/raftkv/config"
	"github.com/raftkv/raftkv/internal/backup"
	"github.com/raftkv/raftkv/internal/exit"
	"github.com/raftkv/raftkv/node"
	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/server/live"
	"github.com/raftkv/raftkv/statemachine"
)

// Scheduled backups are made by one node: the first voter by name that answers and whose last try did not
// fail. Each node asks the others now and then, finds out for itself whether it is the one, and so takes over
// when that one is gone. Two that both believe it make one backup too many, and do no harm.

// schedule makes backups on time. Its fields below mu may be read from any goroutine.
type schedule struct {
	d       *daemon
	archive *archive
	woken   chan struct{} // ends the pause of run
	forced  time.Time     // when run last made a backup for the archive

	mu       sync.Mutex
	plan     backupPlan
	replaced chan struct{} // closed when plan is another one
	own      backupReport
	newest   backupReport // of all nodes
	failures uint64
	looked   bool // at what the store has: since then own.Taken is right

	pruneFailures uint64
	pruneErr      error // of the last attempt
}

// backupPlan is what the configuration asks for.
type backupPlan struct {
	config.Backup // Every is 0: no backups are made
	free          uint64
	store         backup.Store
}

// backupReport is what a node tells the others of its backups.
type backupReport struct {
	Node   string `json:"node"`
	Able   bool   `json:"able"`   // it is a voter that serves, and makes backups
	Making bool   `json:"making"` // one now
	Began  int64  `json:"began"`  // when it began that, in seconds since 1970
	Taken  int64  `json:"taken"`  // when its newest sound one was taken, in seconds since 1970; 0: it knows of none
	Failed int64  `json:"failed"` // when its last try failed
	Error  string `json:"error"`  // of that

	Index raft.Index `json:"index,omitempty"` // of its newest sound backup
}

// clocksApart is how far the clocks of two nodes may differ. A time that lies further ahead is that of a clock that was wrong.
const clocksApart = 10 * time.Minute

// ahead tells whether a time is that of a clock that was wrong. Nothing would be due until then.
func ahead(t int64, now time.Time) bool { return t > now.Add(clocksApart).Unix() }

// believed is the report without such times.
func (r backupReport) believed(now time.Time) backupReport {
	if ahead(r.Taken, now) {
		r.Taken = 0
	}
	if ahead(r.Failed, now) {
		r.Failed = 0
	}
	return r
}

// stuck tells whether it has been making a backup for so long that another node had better make one: a network share
// that is gone can hold up a write for ever.
func (r backupReport) stuck(every time.Duration, now time.Time) bool {
	return r.Making && r.Began != 0 && now.Sub(time.Unix(r.Began, 0)) > max(2*every, time.Hour)
}

// failing tells whether it has tried in vain since the newest backup of all.
func (r backupReport) failing(newest int64) bool { return r.Failed > newest }

// backupQuestion is what nodes ask. It is no request of the Redis protocol, as all other questions are.
var backupQuestion = []byte("backup?")

const (
	backupAsk   = 2 * time.Second // how long the others are waited for
	backupRetry = 5 * time.Minute // until a try that failed everywhere is made again, or backup.every if that is less
)

func newBackupPlan(c config.Config) (backupPlan, error) {
	p := backupPlan{Backup: c.Backup, free: uint64(c.Disk.LowSpaceBytes)}
	switch {
	case c.Backup.Every == 0:
	case backup.IsS3(c.Backup.To):
		s3, err := backup.NewS3(backup.S3Config{To: c.Backup.To, Endpoint: c.Backup.S3Endpoint, Region: c.Backup.S3Region, Credentials: c.Backup.S3Credentials})
		if err != nil {
			return p, exit.With(exit.Config, fmt.Errorf("backup.to %s: %w", c.Backup.To, err))
		}
		p.store = s3
	default:
		p.store = &backup.Share{Store: backup.Dir{Path: c.Backup.To, Free: p.free}}
	}
	return p, nil
}

func newSchedule(d *daemon, p backupPlan) *schedule {
	return &schedule{d: d, archive: newArchive(d, p), woken: make(chan struct{}, 1), plan: p, replaced: make(chan struct{}), own: backupReport{Node: d.cfg.Node.Name}}
}

// follow takes another plan. A backup that is being made goes on.
func (s *schedule) follow(p backupPlan) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p.Backup == s.plan.Backup && p.free == s.plan.free {
		return
	}
	s.plan, s.looked = p, false
	s.own.Taken, s.own.Failed, s.own.Error, s.newest = 0, 0, "", backupReport{}
	s.own.Index, s.pruneErr = 0, nil
	s.archive.follow(p)
	close(s.replaced)
	s.replaced = make(chan struct{})
}

func (s *schedule) current() (p backupPlan, replaced <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.plan, s.replaced
}

// answer answers the question of another node; nil: it is another question.
func (s *schedule) answer(question []byte) []byte {
	if !bytes.Equal(question, backupQuestion) {
		return s.archive.answer(question)
	}
	b, err := json.Marshal(s.report())
	if err != nil {
		return []byte{}
	}
	return b
}

// report is what this node tells of itself.
func (s *schedule) report() backupReport {
	st := s.d.node.Status()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.plan.Every == 0 {
		return backupReport{}
	}
	r := s.own
	for _, m := range st.Members {
		if m.ID == st.ID {
			r.Able = st.Ready && !m.Learner && s.looked
		}
	}
	return r
}

// run makes backups until the daemon stops.
func (s *schedule) run(ctx context.Context) {
	s.d.serve("archive the log", func() error { s.archive.run(ctx); return nil })
	first := true // look at this plan
	for {
		plan, replaced := s.current()
		var tick <-chan time.Time
		if plan.Every > 0 {
			tick = time.After(backupPause(plan.Every, first || s.archiveNeedsBackup()))
		}
		select {
		case <-ctx.Done():
			return
		case <-s.d.stopping:
			return
		case <-replaced:
			first = true
			continue
		case <-s.woken:
			first = true
			continue
		case <-tick:
		}
		first = false
		s.look(ctx, plan)
		if s.due(ctx, plan, time.Now()) {
			if made, ok := s.make(ctx, plan); ok {
				s.prune(ctx, plan, made)
			}
		}
	}
}

// wake makes run check soon whether a backup is due.
func (s *schedule) wake() {
	select {
	case s.woken <- struct{}{}:
	default:
	}
}

// archiveNeedsBackup reports whether the newest part of the log archive has no backup to start from.
func (s *schedule) archiveNeedsBackup() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.newest.Index != 0 && s.newest.Index+1 < s.archive.Status().Archived.First
}

// backupPause is the time between two looks at whether a backup is due. The first one is soon: whoever
// has just set backup.to sees whether it works.
func backupPause(every time.Duration, first bool) time.Duration {
	if first {
		return time.Second
	}
	return min(max(every/20, time.Second), time.Minute)
}

// look finds the newest backup that is there already, once for each plan.
func (s *schedule) look(ctx context.Context, plan backupPlan) {
	s.mu.Lock()
	looked := s.looked
	s.mu.Unlock()
	if looked {
		return
	}
	backups, err := backup.List(ctx, plan.store, s.d.id.Cluster().String())
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.plan != plan {
		return
	}
	s.looked = true
	if err != nil {
		s.own.Failed, s.own.Error = time.Now().Unix(), err.Error()+hiddenByUnit(err)
		s.d.log.Error("backups can't be listed", "to", plan.store.String(), "error", s.own.Error)
		return
	}
	for _, b := range backups {
		if !ahead(b.Taken.Unix(), time.Now()) {
			s.own.Taken, s.own.Index = b.Taken.Unix(), b.Index
			break
		}
	}
}

// due asks the others and tells whether this node is to make a backup now.
func (s *schedule) due(ctx context.Context, plan backupPlan, now time.Time) bool {
	own := s.report()
	all := append(askPeers[backupReport](ctx, s.d, backupQuestion, backupAsk), own)
	for i, r := range all {
		all[i] = r.believed(now)
	}
	newest := newestOf(all)
	s.mu.Lock()
	s.newest = newest
	s.mu.Unlock()
	// The pause keeps a store that is too slow for the log from also getting one backup after another.
	if s.archiveNeedsBackup() && now.Sub(s.forced) > backupRetry && nextMaker(all, newest.Taken, plan.Every, now) == own.Node {
		s.forced = now
		return true
	}
	return own.Able && maker(all, newest.Taken, plan.Every, now) == own.Node
}

// askPeers returns the JSON answers that other members give within timeout.
func askPeers[T any](ctx context.Context, d *daemon, question []byte, timeout time.Duration) (answers []T) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for _, b := range d.peers.Ask(ctx, question) {
		var answer T
		if json.Unmarshal(b, &answer) == nil {
			answers = append(answers, answer)
		}
	}
	return answers
}

func newestOf(all []backupReport) backupReport {
	newest := all[0]
	for _, r := range all[1:] {
		newest.Taken, newest.Index = max(newest.Taken, r.Taken), max(newest.Index, r.Index)
	}
	return newest
}

// maker is the name of the node that is to make a backup now; empty: none is.
func maker(all []backupReport, newest int64, every time.Duration, now time.Time) string {
	if now.Sub(time.Unix(newest, 0)) < every {
		return ""
	}
	return nextMaker(all, newest, every, now)
}

// nextMaker is maker for a backup that is due.
func nextMaker(all []backupReport, newest int64, every time.Duration, now time.Time) string {
	var best *backupReport
	for i := range all {
		r := &all[i]
		if r.Making && !r.stuck(every, now) {
			return ""
		}
		if !r.Able || r.Making {
			continue
		}
		before := best == nil || cmp.Or(cmp.Compare(rank(r, newest), rank(best, newest)), cmp.Compare(r.Node, best.Node)) < 0
		if before {
			best = r
		}
	}
	if best == nil || best.failing(newest) && now.Sub(time.Unix(best.Failed, 0)) < min(backupRetry, every) {
		return ""
	}
	return best.Node
}

// rank puts those whose try failed behind the others, the latest last.
func rank(r *backupReport, newest int64) int64 {
	if r.failing(newest) {
		return r.Failed
	}
	return 0
}

// make makes one backup and tells how it went.
func (s *schedule) make(ctx context.Context, plan backupPlan) (made backup.Info, ok bool) {
	s.mu.Lock()
	began := time.Now()
	s.own.Making, s.own.Began = true, began.Unix()
	s.mu.Unlock()
	name, err := s.one(ctx, plan)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.own.Making = false
	select {
	case <-s.d.stopping:
		return made, false // no failure: the next one makes it
	default:
	}
	if s.plan != plan {
		return made, false // what became of it says nothing of the new one
	}
	if err != nil {
		s.failures++
		s.own.Failed, s.own.Error = time.Now().Unix(), err.Error()+hiddenByUnit(err)
		s.d.log.Error("the scheduled backup failed; this or another node will retry", "to", plan.store.String(), "error", s.own.Error)
		return made, false
	}
	made, ok = backup.ParseName(name)
	s.own.Taken, s.own.Index, s.own.Error = made.Taken.Unix(), made.Index, ""
	s.newest = s.own
	s.d.log.Info("backed up", "to", plan.store.String(), "name", name, "took", time.Since(began).Round(time.Millisecond).String())
	return made, ok
}

// prune removes old backups and log segments. A failure doesn't count against the backup that was just made.
func (s *schedule) prune(ctx context.Context, plan backupPlan, made backup.Info) {
	var spacing time.Duration
	if plan.ArchiveLog { // gaps trigger extra backups
		spacing = (plan.Every - plan.Every/10).Truncate(time.Second) // names have whole seconds, from different clocks
	}
	err := backup.Prune(ctx, plan.store, made, plan.Keep, spacing)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.pruneErr = err; err != nil && ctx.Err() == nil {
		s.pruneFailures++
		s.d.log.Warn("removing old backups failed; retrying after the next backup", "error", err)
	}
}

// one makes a backup and verifies it.
func (s *schedule) one(ctx context.Context, plan backupPlan) (name string, err error) {
	if err := s.d.catchUp(ctx); err != nil {
		return "", err
	}
	b, err := s.d.backup(ctx)
	if err != nil {
		return "", err
	}
	defer b.Close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	// Ends what goes over a network when the daemon stops. It ends with ctx at the latest.
	go func() {
		select {
		case <-s.d.stopping:
			cancel()
		case <-ctx.Done():
		}
	}()
	return b.Name, backup.PutVerified(ctx, plan.store, b.Name, b.Write)
}

// oneReply takes the only reply of a request.
type oneReply chan node.Reply

// Deliver implements node.Sink.
func (o oneReply) Deliver(replies []node.Reply) {
	for _, r := range replies {
		o <- r
	}
}

// catchUp returns once everything is applied here that was acknowledged before.
func (d *daemon) catchUp(ctx context.Context) error {
	reply := make(oneReply, 1)
	way := d.node.Connect(reply)
	defer way.Close()
	size := statemachine.AppendCommand(nil, statemachine.Command{Op: statemachine.OpDBSize})
	if err := way.Submit(ctx, []node.Request{{Kind: node.Read, Data: size}}); err != nil {
		return err
	}
	select {
	case r := <-reply:
		if r.Outcome != node.Applied {
			return cmp.Or(r.Err, errors.New("a linearizable read was not answered"))
		}
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// warnings returns the lines about backups and the log archive for raftkv status.
func (s *schedule) warnings(now time.Time) []string {
	lines := []string{s.warning(now), s.archive.lagWarning()}
	if s.archiveNeedsBackup() {
		lines = append(lines, "the log archive has a gap: later writes can't be recovered until the next backup completes")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.pruneErr != nil && s.own.Taken >= s.newest.Taken {
		lines = append(lines, "old backups are not being removed: "+s.pruneErr.Error())
	}
	return slices.DeleteFunc(lines, func(line string) bool { return line == "" })
}

// summary describes the backups for the web UI and raftkv top.
func (s *schedule) summary(now time.Time) live.Backups {
	s.mu.Lock()
	defer s.mu.Unlock()
	b := live.Backups{EverySeconds: s.plan.Every.Seconds(), Taken: s.newest.Taken}
	if b.Taken != 0 {
		b.AgeSeconds = max(0, now.Unix()-b.Taken)
	}
	return b
}

// warning says that there is no fresh backup; empty: there is one.
func (s *schedule) warning(now time.Time) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.plan.Every == 0 {
		return ""
	}
	why := ""
	if s.own.failing(s.newest.Taken) {
		why = "; here it failed: " + s.own.Error
	}
	switch age := now.Sub(time.Unix(s.newest.Taken, 0)); {
	case !s.looked || age < 2*s.plan.Every:
		return ""
	case s.newest.Taken == 0 && why == "":
		return "" // the first is on its way
	case s.newest.Taken == 0:
		return "there is no backup in backup.to yet" + why
	default:
		return fmt.Sprintf("the newest backup is %v old, and backup.every is %v%s", age.Round(time.Second), s.plan.Every, why)
	}
}

var (
	backupTaken    = prometheus.NewDesc("raftkv_backup_taken_seconds", "When the newest scheduled backup of any node was taken, in seconds since the Unix epoch; 0: there is none.", nil, nil)
	backupFailures = prometheus.NewDesc("raftkv_backup_failures_total", "Scheduled backups of this node that failed.", nil, nil)
	pruneFailures  = prometheus.NewDesc("raftkv_backup_prune_failures_total", "Backups after which this node could not remove old files.", nil, nil)
)

// Describe implements prometheus.Collector.
func (s *schedule) Describe(all chan<- *prometheus.Desc) {
	all <- backupTaken
	all <- backupFailures
	all <- pruneFailures
	s.archive.Describe(all)
}

// Collect implements prometheus.Collector. Nodes that make no backups tell nothing, so that no rule takes them for late.
func (s *schedule) Collect(all chan<- prometheus.Metric) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.plan.Every == 0 {
		return
	}
	all <- prometheus.MustNewConstMetric(backupTaken, prometheus.GaugeValue, float64(s.newest.Taken))
	all <- prometheus.MustNewConstMetric(backupFailures, prometheus.CounterValue, float64(s.failures))
	all <- prometheus.MustNewConstMetric(pruneFailures, prometheus.CounterValue, float64(s.pruneFailures))
	s.archive.Collect(all)
}
