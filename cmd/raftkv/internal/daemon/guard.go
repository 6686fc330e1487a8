package daemon

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/google/uuid"

	"github.com/raftkv/raftkv/internal/exit"
	"github.com/raftkv/raftkv/internal/identity"
	"github.com/raftkv/raftkv/internal/smallfile"
	"github.com/raftkv/raftkv/transport"
)

// guardKind marks node.guard_file among small files.
const guardKind = "guard"

// guardTimeout is how long a start waits for its data before it ends. A unit's process may not
// see a disk that is mounted after it began; the next one does.
var guardTimeout = time.Minute

// joinTimeout is how long a node that has given up on its disk waits to be added before it ends, for the same reason.
const joinTimeout = time.Minute

// guard is what node.guard_file says, from another file system: the data directory has data of this cluster.
type guard struct {
	Cluster uuid.UUID `json:"cluster"`
}

func readGuard(file string) (g guard, err error) {
	b, err := smallfile.Read(file, guardKind)
	if err != nil {
		return guard{}, err
	}
	if err := json.Unmarshal(b, &g); err != nil {
		return guard{}, fmt.Errorf("read %s: %w: %w", file, smallfile.ErrDamaged, err)
	}
	return g, nil
}

// hasData reports whether a directory belongs to a node of some cluster. What is wrong with an identity that can't be
// read is told by identity.Open.
func hasData(dir string) bool {
	rec, err := identity.Read(dir)
	if err != nil {
		return !errors.Is(err, fs.ErrNotExist)
	}
	return rec.Birth != nil
}

// hasBackup reports whether raftkv restore put a backup there: a new cluster is meant.
func hasBackup(dir string) bool {
	_, err := os.Lstat(filepath.Join(dir, RestoreFile))
	return err == nil
}

// awaitData waits for a disk that is mounted after the daemon starts: on the empty directory below it, nodes
// would found a new cluster. One that joins never does. The wait also ends when another voter was given a backup.
// With cluster.auto_join the node gives the disk up after guardTimeout, if a leader is there to add it.
func (d *daemon) awaitData(ctx context.Context) error {
	dir, file := d.cfg.Node.DataDir, d.cfg.Node.GuardFile
	if file == "" || d.cfg.Cluster.Join {
		return nil
	}
	g, err := readGuard(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil && !errors.Is(err, smallfile.ErrDamaged) { // a damaged one was written, so there was data
		return fmt.Errorf("read node.guard_file: %w", err)
	}
	tick := time.NewTicker(watchEvery)
	defer tick.Stop()
	began := time.Now()
	for looks := 0; ; looks++ {
		if hasData(dir) || hasBackup(dir) {
			return nil
		}
		expired := time.Since(began) >= guardTimeout
		o, hasLeader := d.askVoters(ctx, expired && d.cfg.Cluster.AutoJoin)
		if hasLeader {
			d.log.Warn("the disk of node.data_dir did not appear; joining the cluster as a new node", "dir", dir)
			d.diskLost = true
			return nil
		}
		if o != nil {
			d.log.Info("another voter is restoring a backup; bootstrapping with an empty data directory", "backup", o.String())
			return nil
		}
		fault := fmt.Errorf("node.data_dir %s is empty, but %s says that this node has data of cluster %v there: mount its disk. If that "+
			"data is permanently lost, set cluster.join: true to rejoin the other members, or remove %s to bootstrap a new "+
			"cluster", dir, file, g.Cluster, file)
		if d.cfg.Cluster.AutoJoin {
			fault = fmt.Errorf("node.data_dir %s is empty, but %s says that this node has data of cluster %v there: mount its disk. After %v "+
				"the node joins with an empty directory, if the other members have a leader. Remove %s to bootstrap a new cluster",
				dir, file, g.Cluster, guardTimeout, file)
		}
		if looks == 0 {
			d.say("waiting for the disk of " + dir)
			d.log.Error("waiting: " + fault.Error())
		}
		if expired {
			return exit.With(exit.Disk, fault)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-tick.C:
		}
	}
}

// exitIfDiskAppeared ends a node that gave its disk up, if that disk has been mounted over its directory
// since. The node would otherwise write its vote and its log among the files of the old one.
func (d *daemon) exitIfDiskAppeared() {
	if !d.diskLost {
		return
	}
	if rec, err := identity.Read(d.cfg.Node.DataDir); errors.Is(err, fs.ErrNotExist) || err == nil && rec.Node != d.id.Node() {
		d.endAtOnce(exit.Disk, "node.data_dir was replaced while the node ran, probably by a late mount; exiting now", "dir", d.cfg.Node.DataDir)
	}
}

// askVoters returns the backup from which the other voters are bootstrapping, or nil, and with forLeader whether they
// have a leader. It writes nothing: the data directory may be a bare mount point.
func (d *daemon) askVoters(ctx context.Context, forLeader bool) (restoring *identity.Origin, hasLeader bool) {
	var peers []string
	for _, v := range d.cfg.Cluster.Voters {
		if v.Name != d.cfg.Node.Name {
			peers = append(peers, v.Peer)
		}
	}
	t, err := transport.Listen(d.peerConfig(identity.AnswerWithoutData))
	if err != nil {
		d.log.Debug("can't ask the other voters", "error", err)
		return nil, false
	}
	defer t.Close()
	self, _ := identity.Read(d.cfg.Node.DataDir) // there is one only after an interrupted bootstrap
	return identity.PendingRestore(ctx, t.Exchange, self, peers), forLeader && identity.HasLeader(ctx, t.Exchange, peers)
}

// noteData writes node.guard_file, once the data directory belongs to a cluster.
func (d *daemon) noteData() {
	file := d.cfg.Node.GuardFile
	if file == "" {
		return
	}
	now := guard{Cluster: d.id.Cluster()}
	if g, err := readGuard(file); err == nil && g == now {
		return
	}
	b, err := json.Marshal(now)
	if err == nil {
		err = smallfile.Write(file, guardKind, b)
	}
	if err != nil {
		d.log.Error("node.guard_file can't be written: this node could bootstrap a new cluster while its disk is missing; create the directory and make it writable for this user", "error", err)
	}
}
