package daemon

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/transport"
)

// listenPeers binds the peer port. Until the node runs it only answers other
// starting nodes.
func (d *daemon) listenPeers() error {
	c := d.peerConfig(d.id.Answer)
	// Replies to forwarded requests wait there. An empty queue takes a frame of any size.
	c.Limits.QueueBytes = int(min(d.cfg.Peer.QueueBytes, d.shares.log()/2))
	t, err := transport.Listen(c)
	if errors.Is(err, transport.ErrTLS) {
		return fileFault("tls.peer", err)
	} else if err != nil {
		return err
	}
	d.transport = t
	return nil
}

// peerConfig returns the configuration of the transport. answer serves bootstrap requests.
func (d *daemon) peerConfig(answer func([]byte) []byte) transport.Config {
	c := transport.Config{
		Listen:    d.cfg.Peer.Listen,
		Advertise: d.cfg.Peer.Advertise,
		Network:   d.network,
		Limits: transport.Limits{
			MaxFrame:         int(d.cfg.Peer.FrameBytes),
			QueueBytes:       int(d.cfg.Peer.QueueBytes),
			HandshakeTimeout: d.cfg.Peer.HandshakeTimeout,
			RetryMax:         d.cfg.Peer.BackoffMax,
			RetryMin:         min(10*time.Millisecond, d.cfg.Peer.BackoffMax),
		},
		Logger:          d.log,
		ElectionTimeout: d.cfg.Raft.ElectionTimeout(),
		Addr:            d.peerAddr,
		Exchange:        answer,
		Source:          d.snapshotSource,
		Removed:         func(id raft.NodeID) bool { return d.committed.Load().WasRemoved(id) },
		OnRefused:       d.onRefused,
	}
	if t := d.cfg.TLS.Peer; t.Cert != "" {
		c.TLS = &transport.TLS{Cert: t.Cert, Key: t.Key, CA: t.CA}
	}
	return c
}

// peerAddr is where a member is dialled, and where else it may be. The log knows where members are, once they have told.
// Of a first member, an address in the own YAML wins if somebody has changed it since the cluster's birth;
// else it may be right again after a move back. An address that was edited while this node runs
// is only the alternative, because the member may still run at the old one.
func (d *daemon) peerAddr(m raft.Member) (addr, other string) {
	v, listed := d.joiner.voter(m.Name)
	born, first := d.firstVoter(m.ID)
	atStart, _ := d.cfg.Voter(m.Name)
	switch {
	case !listed || !first || v.Peer == m.Peer:
		return m.Peer, ""
	case v.Peer == born.Peer || v.Peer != atStart.Peer:
		return m.Peer, v.Peer
	}
	return v.Peer, ""
}

// others are the members but this node.
func (d *daemon) others() (ids []raft.NodeID) {
	for _, m := range d.committed.Load().Members {
		if m.ID != d.id.ID() {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// snapshotSource serves the files to followers, from the moment that there are any.
func (d *daemon) snapshotSource(last raft.EntryID, offset uint64) (file readCloser, size uint64, err error) {
	if !d.running.Load() {
		return nil, 0, fmt.Errorf("snapshot %v: this node is still starting: %w", last, fs.ErrNotExist)
	}
	d.scrub.onServed(last)
	return d.snapshots.Source(last, offset)
}

// connected reports whether the node with this id is connected.
func (d *daemon) connected(id string) bool {
	return slices.ContainsFunc(d.others(), func(o raft.NodeID) bool { return o.String() == id && d.peers.Connected(o) })
}
