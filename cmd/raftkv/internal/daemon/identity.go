package daemon

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync"
	"syscall"

	"github.com/raftkv/raftkv/config"
	"github.com/raftkv/raftkv/internal/exit"
	"github.com/raftkv/raftkv/internal/identity"
)

// openIdentity takes the data directory for this process.
func (d *daemon) openIdentity() error {
	dir := d.cfg.Node.DataDir
	if err := makeDataDir(dir); err != nil {
		return outsideUnit(dir, err)
	}
	place := func(v config.Voter) identity.Place {
		return identity.Place{Name: v.Name, Peer: v.Peer, Client: v.Client, HTTP: v.HTTP}
	}
	c := identity.Config{
		Self: identity.Place{Name: d.cfg.Node.Name, Peer: d.cfg.Peer.Advertise, Client: d.cfg.Redis.Advertise, HTTP: d.cfg.HTTP.Advertise},
		Join: d.cfg.Cluster.Join || d.diskLost,

		AutoJoin: d.cfg.Cluster.AutoJoin,
		Capacity: d.shares.capacity(),
	}
	for _, v := range d.cfg.Cluster.Voters {
		c.Voters = append(c.Voters, place(v))
	}
	if err := d.describeRestore(&c); err != nil {
		return err
	}
	id, err := identity.Open(dir, c, RestoreFile)
	if err != nil {
		return exit.With(IdentityCode(err), outsideUnit(dir, err))
	}
	d.id = id
	return nil
}

// makeDataDir makes the data directory, unless it is there.
func makeDataDir(dir string) error {
	err := os.MkdirAll(dir, 0o700)
	for _, wrong := range []error{syscall.ENOTDIR, syscall.EEXIST, syscall.ELOOP, syscall.ENAMETOOLONG} {
		if errors.Is(err, wrong) { // a file, a link to nothing: it will be the same after a restart
			return exit.With(exit.Config, fmt.Errorf("create node.data_dir %s: %w; it must be a directory, or a path where one can be created", dir, err))
		}
	}
	if err != nil {
		return fmt.Errorf("make data directory: %w%s", err, hiddenByUnit(err))
	}
	return nil
}

// IdentityCode is the exit code for an error of package identity.
func IdentityCode(err error) exit.Code {
	switch {
	case errors.Is(err, identity.ErrDamaged):
		return exit.Damaged
	case errors.Is(err, identity.ErrRefused):
		return exit.Identity
	case errors.Is(err, identity.ErrPermission), errors.Is(err, fs.ErrPermission):
		return exit.Permission
	case errors.Is(err, identity.ErrInUse):
		return exit.Taken
	}
	return exit.OfDaemon(err)
}

// bootstrap waits until this node belongs to a cluster. To the supervisor it is ready while it
// waits: the first of three hosts must not hold up its boot until somebody starts the others.
func (d *daemon) bootstrap(ctx context.Context) error {
	waiting := sync.OnceFunc(func() {
		d.serve("tell the supervisor", func() error { d.petUntilRunning(); return nil })
	})
	if d.diskLost { // the disk may still come, and only the next start would see it
		var cancel func()
		ctx, cancel = context.WithTimeout(ctx, joinTimeout)
		defer cancel()
	}
	err := d.id.Bootstrap(ctx, d.transport.Exchange, func(state string) {
		waiting()
		d.say(state)
		d.log.Info("not part of a cluster yet", "state", state)
	})
	if d.diskLost && errors.Is(err, context.DeadlineExceeded) {
		return exit.With(exit.Disk, fmt.Errorf("node.data_dir %s is empty, and the cluster has not added this node: %w", d.cfg.Node.DataDir, err))
	}
	if err != nil {
		return exit.With(IdentityCode(err), err)
	}
	d.log.Info("identity", "id", d.id.ID().String(), "cluster", d.id.Cluster().String())
	return nil
}
