package daemon

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"github.com/raftkv/raftkv/internal/exit"
	"github.com/raftkv/raftkv/internal/identity"
	"github.com/raftkv/raftkv/internal/smallfile"
	"github.com/raftkv/raftkv/internal/sys"
	"github.com/raftkv/raftkv/transport"
)

// guardKind marks node.guard_file among small files.
const guardKind = "guard"

// recoveredFile marks a data directory from raftkv data recover-cluster until its next start.
const recoveredFile = "recovered"

// MarkRecovered lets the next start accept a data directory, whichever cluster node.guard_file names.
func MarkRecovered(dir string) error { return marker{dir, recoveredFile}.write() }

// guardTimeout is how long a start waits for its data before it ends. A unit's process may not
// see a disk that is mounted after it began; the next one does.
var guardTimeout = time.Minute

// joinTimeout is how long a node that has given up on its disk waits to be added before it ends, for the same reason.
const joinTimeout = time.Minute

// guard is what node.guard_file says, from another file system: the data directory has data of this cluster.
type guard struct {
	Cluster uuid.UUID `json:"cluster"`
	// Volume is the mount point of the data's file system. It is empty if that is the root or holds the guard too,
	// and in the files of releases up to 0.4.
	Volume string `json:"volume,omitempty"`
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

// volumeOf returns guard.Volume for a data directory and a guard file.
func volumeOf(dir, file string) (string, error) {
	volume, err := sys.MountPoint(dir)
	if err != nil {
		return "", err
	}
	home, err := sys.MountPoint(filepath.Dir(file))
	if err != nil || volume == home || volume == filepath.Dir(volume) {
		return "", err
	}
	return volume, nil
}

// unmounted reports whether the data's volume is missing, given the volume that holds the directory now. Data that
// has moved to an unrelated volume is not missing.
func (g guard) unmounted(now string) bool {
	if g.Volume == "" || now == g.Volume {
		return false
	}
	below, err := filepath.Rel(now, g.Volume)
	return now == "" || err == nil && filepath.IsLocal(below)
}

// diskFault is a difference between node.guard_file and the data directory.
type diskFault struct {
	brief string // for other nodes
	err   error  // for the operator, with the next steps
	empty bool   // the right volume is there, without data
}

// checkDisk returns nil if the node may open its data directory.
func (d *daemon) checkDisk() (*diskFault, error) {
	dir, file := d.cfg.Node.DataDir, d.cfg.Node.GuardFile
	g, err := readGuard(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil && !errors.Is(err, smallfile.ErrDamaged) { // a damaged one was written, so there was data
		return nil, fmt.Errorf("read node.guard_file: %w", err)
	}
	for _, name := range []string{RestoreFile, recoveredFile} { // the operator means a new cluster
		if _, err := os.Lstat(filepath.Join(dir, name)); err == nil {
			return nil, nil
		}
	}
	if volume, err := volumeOf(dir, file); err == nil && g.unmounted(volume) {
		return &diskFault{brief: "its volume is not mounted", err: fmt.Errorf("the volume of node.data_dir %s is not mounted at %s, where %s says that this "+
			"node has data of cluster %v: mount its disk. To continue without that volume, remove %s", dir, g.Volume, file, g.Cluster, file)}, nil
	}
	rec, err := identity.Read(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, nil // identity.Open reports it
	}
	if b := rec.Birth; b != nil {
		// A node may stop after joining a restored cluster and before rewriting the guard.
		if g.Cluster == uuid.Nil || b.Cluster == g.Cluster || b.Origin != nil && b.Origin.Cluster == g.Cluster {
			return nil, nil
		}
		return &diskFault{brief: "it holds data of another cluster", err: fmt.Errorf("node.data_dir %s holds data of cluster %v (raftkv data check shows its "+
			"indexes), but %s says that this node belongs to cluster %v: mount its disk. To use the data that is there, remove %s", dir, b.Cluster, file, g.Cluster, file)}, nil
	}
	next := "If that data is permanently lost, set cluster.join: true to rejoin the other members, or remove " + file
	if d.cfg.Cluster.AutoJoin {
		next = fmt.Sprintf("After %v the node joins with an empty directory, if the other members have a leader. Remove %s", guardTimeout, file)
	}
	return &diskFault{brief: "it is empty", empty: true, err: fmt.Errorf("node.data_dir %s is empty, but %s says that this node has data of cluster %v there: "+
		"mount its disk. %s to bootstrap a new cluster", dir, file, g.Cluster, next)}, nil
}

// awaitData waits for a disk that is mounted after the daemon starts: on the directory below it, nodes would
// bootstrap a new cluster or use the wrong data. If the volume is there but empty, the wait also ends when another
// voter was given a backup, and with cluster.auto_join after guardTimeout, if a leader is there to add the node.
func (d *daemon) awaitData(ctx context.Context) error {
	dir := d.cfg.Node.DataDir
	if d.cfg.Node.GuardFile == "" || d.cfg.Cluster.Join {
		return nil
	}
	var last atomic.Pointer[diskFault]
	var t *transport.Transport // tells the other nodes what this one waits for
	defer func() {
		if t != nil {
			t.Close()
		}
	}()
	tick := time.NewTicker(watchEvery)
	defer tick.Stop()
	for began := time.Now(); ; {
		fault, err := d.checkDisk()
		if fault == nil {
			return err
		}
		was := last.Swap(fault)
		if t == nil {
			if t, err = transport.Listen(d.peerConfig(func([]byte) []byte { return identity.AnswerWithoutData(last.Load().brief) })); err != nil {
				d.log.Debug("can't ask the other voters", "error", err)
			}
		}
		expired := time.Since(began) >= guardTimeout
		if t != nil { // also without the volume: being asked makes the others look for this node
			switch o, hasLeader := d.askVoters(ctx, t, expired && d.cfg.Cluster.AutoJoin); {
			case !fault.empty:
			case hasLeader:
				d.log.Warn("the disk of node.data_dir did not appear; joining the cluster as a new node", "dir", dir)
				d.diskLost = true
				return nil
			case o != nil:
				d.log.Info("another voter is restoring a backup; bootstrapping with an empty data directory", "backup", o.String())
				return nil
			}
		}
		if was == nil || was.brief != fault.brief {
			d.say("waiting for the disk of " + dir)
			d.log.Error("waiting: " + fault.err.Error())
		}
		if expired {
			return exit.With(exit.Disk, fault.err)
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
func (d *daemon) askVoters(ctx context.Context, t *transport.Transport, forLeader bool) (restoring *identity.Origin, hasLeader bool) {
	var peers []string
	for _, v := range d.cfg.Cluster.Voters {
		if v.Name != d.cfg.Node.Name {
			peers = append(peers, v.Peer)
		}
	}
	self, _ := identity.Read(d.cfg.Node.DataDir) // there is one after an interrupted bootstrap
	if self.Birth != nil {
		self = identity.Record{} // it is on the wrong disk
	}
	return identity.PendingRestore(ctx, t.Exchange, self, peers), forLeader && identity.HasLeader(ctx, t.Exchange, peers)
}

// noteData writes node.guard_file, once the data directory belongs to a cluster.
func (d *daemon) noteData() {
	if err := d.writeGuard(); err != nil {
		d.log.Error("node.guard_file can't be written: this node could bootstrap a new cluster while its disk is missing; create the directory and make it writable for this user", "error", err)
		return
	}
	if err := d.marker(recoveredFile).remove(); err != nil && !errors.Is(err, fs.ErrNotExist) {
		d.log.Warn("removing the marker of recover-cluster failed", "error", err)
	}
}

func (d *daemon) writeGuard() error {
	file := d.cfg.Node.GuardFile
	if file == "" {
		return nil
	}
	volume, err := volumeOf(d.cfg.Node.DataDir, file)
	if err != nil {
		return err
	}
	now := guard{Cluster: d.id.Cluster(), Volume: volume}
	if g, err := readGuard(file); err == nil && g == now {
		return nil
	}
	b, _ := json.Marshal(now) // plain fields
	return smallfile.Write(file, guardKind, b)
}
