package daemon

import (
	"errors"
	"log/slog"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftkv/raftkv/config"
	"github.com/raftkv/raftkv/internal/password"
	"github.com/raftkv/raftkv/internal/sys"
	"github.com/raftkv/raftkv/node"
	"github.com/raftkv/raftkv/server/resp"
)

// Control changes a node while it runs, or before. Its methods may be called from any goroutine.
type Control struct {
	frameShortfall atomic.Int64 // of the smallest member's frame below ours, see peerConnected

	level *slog.LevelVar // of the log

	mu     sync.Mutex
	now    config.Config // what is in force, or will be once the node serves
	node   *daemon       // nil: the start hasn't come so far
	late   func(*daemon) // what the node takes over then; nil: nothing was changed since the start began
	events string        // redis.notify_keyspace_events as the node was told last

	fileErr, reloadErr error // see FileChecked and Reloaded
}

// NewControl returns the control of a node that is about to start. level is that of the log.
func NewControl(start config.Config, level *slog.LevelVar) *Control {
	return &Control{level: level, now: start, events: start.Redis.NotifyKeyspaceEvents}
}

// liveKeys are the keys that change while a node runs. A group of them waits for a restart where it doesn't fit
// what waits for one itself: larger requests need larger frames between nodes, for instance.
func liveKeys() [][]string {
	return [][]string{
		{"log.level"},
		{"node.priority"}, {"cluster.voters"}, {"cluster.auto_join"},
		{"memory.maxmemory"}, {"memory.maxmemory_policy"},
		{"redis.clients"}, {"redis.write_timeout"}, {"redis.password_file"}, {"redis.recovery_password_file"}, {"redis.notify_keyspace_events"},
		{"http.connections"}, {"http.debug"}, {"http.hosts"}, {"http.requests"}, {"http.body_bytes"}, {"http.write_timeout"},
		{"limits.key_bytes", "limits.value_bytes", "limits.command_bytes"}, {"limits.request_timeout"}, {"limits.apply_bytes"},
		{"snapshot.log_bytes"}, {"snapshot.log_entries", "snapshot.keep_entries"}, {"snapshot.freeze_timeout"},
		{"disk.low_space_bytes", "disk.reserve_bytes"}, {"disk.hang_timeout"},
		{"backup.every", "backup.keep", "backup.to", "backup.archive_log", "backup.s3_endpoint", "backup.s3_region", "backup.s3_credentials"},
		{"service.stop_timeout"}, {"service.watchdog_timeout"}, {"service.verify_interval"},
	}
}

// Apply takes over what can change while a node runs, and reads the password file anew. It returns the keys
// that have changed by that, and those that differ and wait for a restart. After an error nothing was changed.
func (c *Control) Apply(next config.Config) (changed, waiting []string, err error) {
	secret, err := readPassword(next.Redis.PasswordFile)
	if err != nil {
		return nil, nil, fileFault("redis.password_file", err)
	}
	recovery, err := readPassword(next.Redis.RecoveryPasswordFile)
	if err != nil {
		return nil, nil, fileFault("redis.recovery_password_file", err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.now
	for _, keys := range liveKeys() {
		if with := now.With(next, keys...); with.Validate() == nil {
			now = with
		}
	}
	plan, err := newBackupPlan(now)
	if err != nil {
		return nil, nil, err
	}
	changed, waiting = c.now.Differences(now), now.Differences(next)
	c.now = now
	SetLevel(c.level, now.Log.Level)
	c.late = func(d *daemon) {
		d.access.SetPassword(secret.Clean, secret.Other...)
		d.access.SetRecoveryPassword(recovery.Clean, recovery.Other...)
		// CONFIG SET may have changed the classes since: that stays, unless the file has changed too.
		if classes := now.Redis.NotifyKeyspaceEvents; classes != c.events {
			d.clients.SetEvents(classes)
			c.events = classes
		}
		d.backups.follow(plan)
		d.follow(d.shares.fitAndWarn(now, d.log))
	}
	if c.node != nil {
		c.late(c.node)
	}
	return changed, waiting, nil
}

// readPassword is password.Read with a timeout: a reload that hangs would block all later ones.
func readPassword(name string) (password.Password, error) {
	return sys.Await(FileTimeout, func() (password.Password, error) { return password.Read(name) })
}

// follow takes over what the servers and the node do differently from now on.
func (d *daemon) follow(now config.Config) {
	now = d.fitFrames(now)
	clients, connections := d.shareFiles(now)
	d.clients.SetClients(clients)
	d.clients.SetWriteTimeout(now.Redis.WriteTimeout)
	d.clients.SetSizes(resp.Sizes{Key: int(now.Limits.KeyBytes), Value: int(now.Limits.ValueBytes), Command: int(now.Limits.CommandBytes)})
	d.http.SetConnections(connections)
	d.http.SetDebug(now.HTTP.Debug)
	d.attachHTTP(now)
	if err := d.node.Tune(tuning(now)); err != nil {
		d.log.Error("the node keeps its settings", "error", err) // no configuration that is valid comes here
	}
}

// tuning turns the YAML's words into the node's.
func tuning(c config.Config) node.Tuning {
	t := node.DefaultConfig().Tuning
	t.RequestTicks = max(1, int(c.Limits.RequestTimeout/c.Raft.Tick))
	t.Priority = c.Node.Priority
	t.ApplyBytes = int(c.Limits.ApplyBytes)
	t.SnapshotEntries, t.SnapshotBytes = c.Snapshot.LogEntries, int(min(c.Snapshot.LogBytes, math.MaxInt/8))
	t.TrailingEntries = c.Snapshot.KeepEntries
	t.MaxTrailingEntries = max(t.MaxTrailingEntries, t.TrailingEntries)
	t.FreezeTicks = max(1, int(c.Snapshot.FreezeTimeout/c.Raft.Tick))
	t.VerifyTicks = int((c.Service.VerifyInterval + c.Raft.Tick - 1) / c.Raft.Tick)
	return t
}

// serves gives the control what it changes.
func (c *Control) serves(d *daemon) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.node = d; c.late != nil {
		c.late(d)
	}
}

// AwaitStop returns the result of Run, which ended delivers, after a stop was requested. It returns ErrStartupHangs
// if the node is still starting after service.stop_timeout: startup reads files that can hang, and exiting during it is safe.
func (c *Control) AwaitStop(ended <-chan error) error {
	select {
	case err := <-ended:
		return err
	case <-time.After(c.inForce().Service.StopTimeout):
	}
	c.mu.Lock()
	starting := c.node == nil
	c.mu.Unlock()
	if starting {
		return ErrStartupHangs
	}
	return <-ended
}

// ErrStartupHangs is the result of a stop that did not wait for startup.
var ErrStartupHangs = errors.New("startup did not end within service.stop_timeout")

// inForce is the configuration that holds now. Keys that wait for a restart have the values of the start.
func (c *Control) inForce() config.Config {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.now
}

// SetLevel takes one of the four words that package config allows.
func SetLevel(v *slog.LevelVar, word string) {
	var level slog.Level
	if err := level.UnmarshalText([]byte(word)); err == nil {
		v.Set(level)
	}
}
