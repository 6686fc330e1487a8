package daemon

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"runtime/pprof"
	"slices"
	"time"

	systemd "github.com/coreos/go-systemd/v22/daemon"

	"github.com/raftkv/raftkv/internal/exit"
	"github.com/raftkv/raftkv/internal/sys"
	"github.com/raftkv/raftkv/node"
	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/server/httpapi"
)

type readCloser = io.ReadCloser

// run serves clients until ctx ends or something breaks, then stops in order. background
// is for what looks after the node, which end ends.
func (d *daemon) run(ctx, background context.Context, end func(), clients net.Listener) error {
	ended := make(chan error, 1)
	// Runs the node, with a life longer than ctx: an orderly stop needs it. Ends by
	// Shutdown below or by a fault; awaited below.
	go func() { ended <- d.node.Run(context.WithoutCancel(ctx)) }()
	d.running.Store(true)
	if d.network == nil {
		defer d.onAbort()()
	}
	d.phase.Store(nil)
	for _, ln := range []net.Listener{clients, d.socket} {
		if ln == nil {
			continue
		}
		d.serve("serve clients", func() error { return d.serveRESP(background, d.clients, ln) })
	}
	d.serve("watch", func() error { d.watch(background); return nil })
	d.serve("scrub files", func() error { d.scrubFiles(background); return nil })
	d.serve("repair files", func() error { d.repairFiles(background); return nil })
	d.serve("back up", func() error { d.backups.run(background); return nil })
	d.serve("maintain the memory limit", func() error { d.limit.run(background); return nil })
	d.serve("watch certificates", func() error { d.watchCertificates(background); return nil })
	d.serve("follow members that move", func() error { d.followMoves(background); return nil })
	d.serve("share notify-keyspace-events", func() error { d.clients.FollowEvents(background, d.reconnected); return nil })
	d.serve("look at the counters", func() error { d.cluster.Run(background); return nil })
	d.log.Info("serving", "clients", clients.Addr().String(), "peers", d.transport.Addr().String(), "http", d.http.Addr().String())
	_, _ = systemd.SdNotify(false, systemd.SdNotifyReady) // without systemd nobody listens

	select {
	case err := <-ended:
		return d.explain(err)
	case err := <-d.failed:
		_ = d.stop(ended, end)
		return err
	case <-ctx.Done():
		return d.stop(ended, end)
	}
}

// serve runs f in the background; its error ends the daemon.
func (d *daemon) serve(what string, f func() error) {
	d.all.Add(1)
	// Owns what f owns. Ends when stop closes that; stop waits for it. After a fault the process ends first.
	go func() {
		defer d.all.Done()
		if err := f(); err != nil {
			d.fail(fmt.Errorf("%s: %w", what, err))
		}
	}()
}

// explain gives the error that ended the node its exit code.
func (d *daemon) explain(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, node.ErrStore):
		return exit.With(exit.Disk, err)
	}
	return exit.With(exit.Internal, err)
}

// stop ends the daemon in order: leadership goes to another node, what is open
// is answered, the disk is closed. All of it within service.stop_timeout.
func (d *daemon) stop(ended <-chan error, end func()) error {
	_, _ = systemd.SdNotify(false, systemd.SdNotifyStopping)
	timeout := d.control.inForce().Service.StopTimeout
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	close(d.stopping)
	TellSupervisor("stopping")
	drainErr := d.drain(ctx, timeout)
	err := d.node.Shutdown(ctx)
	if err != nil {
		d.log.Warn("graceful shutdown timed out; pending requests were answered with an unknown outcome", "error", err)
	}
	runErr := <-ended
	end() // a loop that has ended stands still for good: no case for the watchdog
	if errors.Is(runErr, node.ErrStore) {
		return d.explain(runErr) // the store must not be touched again
	}
	d.peers.Close()
	err = errors.Join(d.explain(runErr), d.transport.Close(), d.store.Close(), drainErr, d.id.Close())
	d.awaitBackground(ctx)
	return err
}

// awaitBackground waits until ctx ends for the goroutines of serve, which have all been told to end. One may hang in
// outside storage; the node's own data is closed by now.
func (d *daemon) awaitBackground(ctx context.Context) {
	done := make(chan struct{})
	// Ends with the last of them, or with the process.
	go func() { d.all.Wait(); close(done) }()
	select {
	case <-done:
	case <-ctx.Done():
		d.log.Warn("service.stop_timeout has passed; not waiting for background work such as the last upload of the log archive")
	}
}

// serveHTTP opens the HTTP side early, so that probes can say what the start waits for.
func (d *daemon) serveHTTP() error {
	ln, err := d.listen(d.cfg.HTTP.Listen)
	if err != nil {
		return fmt.Errorf("listen for HTTP on %s: %w; free the address or choose another", d.cfg.HTTP.Listen, err)
	}
	if d.clientTLS != nil {
		ln = tls.NewListener(ln, d.clientTLS)
	}
	d.http = httpapi.New(ln, httpapi.Config{
		Live: d.live, Ready: d.ready, Voter: d.voter, Status: d.status, View: d.view, Metrics: d.metrics(), Debug: d.cfg.HTTP.Debug, Connections: d.cfg.HTTP.Connections, Log: d.log,
		StartTimeout: d.cfg.Limits.RequestTimeout,
		Trace:        func() ([]byte, error) { return d.trace("asked for over HTTP") },
	})
	d.serve("serve HTTP", d.http.Serve)
	return nil
}

func (d *daemon) live() error {
	if !d.running.Load() {
		return nil
	}
	if stuck := time.Duration(d.stuck.Load()); stuck > d.control.inForce().Service.WatchdogTimeout/2 {
		return fmt.Errorf("the node's event loop has been stalled for %v", stuck)
	}
	return nil
}

func (d *daemon) ready() error {
	if err := d.refusesClients(); err != nil {
		return err
	}
	switch {
	case !d.running.Load():
		if p := d.phase.Load(); p != nil {
			return errors.New(*p)
		}
		return errors.New("starting")
	case d.node.Ready():
		return nil
	}
	s := d.node.Status()
	switch {
	case s.Refetch && s.LogFirstIndex <= 1 && d.id.Birth().Origin != nil:
		return fmt.Errorf("waiting for the state of %v from the node where it was restored; if that node is lost: empty all data "+
			"directories, and run raftkv restore again", d.id.Birth().Origin)
	case s.Refetch:
		return fmt.Errorf("no usable snapshot here reaches the log, which begins at entry %d: waiting for one of another node; "+
			"if there is no other node, restore this one from a backup", s.LogFirstIndex)
	case s.ApplyStallSeconds > 0:
		return errors.New(s.NotReady)
	case s.Leader == "":
		return errors.New("no leader at present")
	}
	if slices.ContainsFunc(s.Members, func(m node.MemberStatus) bool { return m.ID == s.ID && m.Full }) {
		return errors.New("disk space is below disk.reserve_bytes: this node accepts no entries")
	}
	return fmt.Errorf("catching up as %s of term %d: %s", s.Role, s.Term, lagText(s))
}

// lagText says how far a node is behind its leader.
func lagText(s node.Status) string {
	if s.LagUnknown {
		return "lag unknown"
	}
	return fmt.Sprintf("%d entries behind", s.Lag)
}

// now returns the system time, corrected if the cluster has found this node's clock to be wrong.
func (d *daemon) now() time.Time {
	if skew := time.Duration(d.node.Status().ClockSkewSeconds * float64(time.Second)); skew.Abs() > node.MaxClockSkew {
		return time.Now().Add(-skew)
	}
	return time.Now()
}

// nodeStatus is that of the node, with what only the daemon knows.
func (d *daemon) nodeStatus() node.Status {
	s := d.servingStatus()
	if !s.Ready {
		if err := d.ready(); err != nil {
			s.NotReady = err.Error()
		}
	}
	s.Warnings = slices.Concat(d.conflictWarnings(), s.Warnings, d.access.Warnings())
	if w := d.warnings.Load(); w != nil {
		s.Warnings = append(s.Warnings, *w...)
	}
	if d.running.Load() {
		s.Warnings = append(s.Warnings, d.clients.Warnings()...)
	}
	memory := d.limit.memory()
	s.DataBytes, s.DataLimitBytes = memory.Used, memory.Limit()
	s.Warnings = append(s.Warnings, d.scrub.warnings()...)
	s.Warnings = append(s.Warnings, d.limit.warnings()...)
	s.Warnings = append(s.Warnings, d.backups.warnings(time.Now())...)
	s.Warnings = append(s.Warnings, d.control.warnings()...)
	d.joiner.addTo(&s)
	return s
}

func (d *daemon) status(context.Context) (any, error) {
	if !d.running.Load() {
		return nil, d.ready()
	}
	return d.nodeStatus(), nil
}

// watchEvery is how often the free space is looked at, and the status told.
const watchEvery = time.Second

// watch looks after what no request notices: free space, the watchdog, the
// status line of the supervisor.
func (d *daemon) watch(ctx context.Context) {
	var accessWarnings []string
	check := func() {
		d.checkAccess(&accessWarnings)
		d.exitIfDiskAppeared()
		d.checkSpace()
		d.checkRefetch()
		d.checkProgress()
	}
	last := ""
	tell := func() {
		select {
		case <-d.stopping: // stop has told that
			return
		default:
		}
		if s := d.statusLine(); s != last {
			last = s
			TellSupervisor(s)
		}
	}
	tick := time.NewTicker(watchEvery)
	defer tick.Stop()
	// Whoever has started a unit looks at its status next: the first leader is there soon.
	soon := time.NewTicker(watchEvery / 20)
	defer soon.Stop()
	check()
	for {
		tell()
		select {
		case <-ctx.Done():
			return
		case <-soon.C:
			if d.node.Status().Leader != "" {
				soon.Stop()
			}
		case <-tick.C:
			check()
		}
	}
}

func (d *daemon) statusLine() string {
	if err := d.refusesClients(); err != nil {
		return err.Error()
	}
	s := d.node.Status()
	leader := s.LeaderName
	if leader == "" {
		leader = "nobody"
	}
	return fmt.Sprintf("%s of term %d; %s leads; %s", s.Role, s.Term, leader, lagText(s))
}

// petUntilRunning tells the supervisor that the node is up, and keeps its watchdog
// quiet until watch does.
func (d *daemon) petUntilRunning() {
	_, _ = systemd.SdNotify(false, systemd.SdNotifyReady)
	tick := time.NewTicker(watchEvery)
	defer tick.Stop()
	for !d.running.Load() {
		_, _ = systemd.SdNotify(false, systemd.SdNotifyWatchdog)
		<-tick.C
	}
}

// startBytes is the free space that a start needs at least: for the fence, a vote,
// the no-op of a term, and what a file system takes for itself.
const startBytes = 256 << 10

// waitForSpace waits until the node can start at all. Without it a full disk would
// end every start in the middle, again and again. It fails when ctx ends.
func (d *daemon) waitForSpace(ctx context.Context) error {
	tick := time.NewTicker(watchEvery)
	defer tick.Stop()
	for waits := false; ; waits = true {
		free, err := d.freeSpace()
		if err != nil {
			d.log.Warn("free space is not known", "error", err)
			return nil
		}
		if free >= startBytes {
			return nil
		}
		if !waits {
			d.say("waiting for disk space: free some in " + d.cfg.Node.DataDir)
			d.log.Error("the disk is full, or has no inodes left; waiting until there is space", "free", free, "need", startBytes, "dir", d.cfg.Node.DataDir)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-tick.C:
		}
	}
}

// reserveInodes is how many files a file system must still take: a node makes some for each
// vote, start, snapshot and segment.
const reserveInodes = 32

// freeSpace is how many bytes this process may still write to the data directory. Where
// no file can be made any more, that is none.
func (d *daemon) freeSpace() (uint64, error) {
	free, files, err := sys.FreeSpace(d.cfg.Node.DataDir)
	if files < reserveInodes {
		return 0, err
	}
	return free, err
}

// checkSpace tells the node when the disk is nearly full, before a write fails for it.
func (d *daemon) checkSpace() {
	free, err := d.freeSpace()
	if err != nil {
		d.log.Warn("free space is not known", "error", err)
		return
	}
	disk := d.control.inForce().Disk
	low := free < uint64(disk.LowSpaceBytes)
	d.node.SetSpace(low, free < uint64(disk.ReserveBytes))
	d.reportFreeSpace(free, disk)
	if low {
		d.leaveLead()
	}
}

// leaveLead hands leadership to a voter with room on its disk: a leader without
// any could take no writes, though the others could. It does so when it has little: at the floor it
// would have to pause writes for it.
func (d *daemon) leaveLead() {
	s := d.node.Status()
	if s.Leader != s.ID || s.Role != raft.Leader.String() {
		return
	}
	roomy := slices.ContainsFunc(s.Members, func(m node.MemberStatus) bool {
		return m.ID != s.ID && !m.Learner && m.Active && !m.Full && !m.Low
	})
	if !roomy {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), watchEvery)
	defer cancel()
	err := d.node.Transfer(ctx, raft.None) // it picks one with room
	d.log.Warn("disk space is low; transferring leadership to a node with free space", "error", err)
}

// checkProgress pets the supervisor's watchdog while loop and disk get on, and
// ends the process with a dump of its goroutines when they don't.
func (d *daemon) checkProgress() {
	p := d.node.Progress()
	loop, write := d.loop.look(p.Turn), time.Duration(0)
	d.stuck.Store(int64(loop))
	if p.Write != 0 {
		write = d.write.look(p.Write)
	}
	now := d.control.inForce()
	if limit := now.Service.WatchdogTimeout; loop > limit {
		// At once: an orderly stop would wait for the loop.
		_ = pprof.Lookup("goroutine").WriteTo(os.Stderr, 2)
		d.writeTrace("watchdog: the event loop is stalled")
		d.endAtOnce(exit.Internal, "watchdog: the event loop is stalled; exiting, see the goroutine dump above", "for", loop.String())
	}
	if limit := now.Disk.HangTimeout; write > limit && d.othersLead() {
		d.endAtOnce(exit.Disk, "a disk write is hanging while another node leads; exiting", "for", write.String()) // touches no file
	}
	_, _ = systemd.SdNotify(false, systemd.SdNotifyWatchdog)
}

// patience tells how long something has not got on, in looks that are watchEvery
// apart, and not by the clock: that jumps, and while the process is stopped
// or its machine is asleep, nobody is late.
type patience struct {
	last  int64
	looks int
}

// look takes a number that changes whenever the thing gets on.
func (p *patience) look(now int64) time.Duration {
	if now != p.last {
		p.last, p.looks = now, 0
		return 0
	}
	p.looks++
	return time.Duration(p.looks) * watchEvery
}

func (d *daemon) othersLead() bool {
	s := d.node.Status()
	return s.Leader != "" && s.Leader != s.ID
}
