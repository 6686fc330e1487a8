package daemon

import "github.com/raftkv/raftkv/config"

// An entry that does not fit into a member's peer.frame_bytes could never be replicated to it, and
// would block every entry after it. Members differ during a rolling upgrade, so requests are
// limited by the smallest.

// frameHeadroom is what a frame needs besides a command.
const frameHeadroom = 64 << 10

// fitFrames lowers the request size of c to what every member accepts.
func (d *daemon) fitFrames(c config.Config) config.Config {
	if most := config.Bytes(d.transport.SmallestFrame() - frameHeadroom); most < c.Limits.CommandBytes {
		d.log.Warn("limits.command_bytes is lowered to fit the peer.frame_bytes of another member", "command_bytes", most.String())
		c.Limits.CommandBytes = max(most, 4<<10)
		c.Limits.ValueBytes = min(c.Limits.ValueBytes, max(most-c.Limits.KeyBytes, 1<<10))
	}
	return c
}

// peerConnected signals reconnected, and applies the configuration again if the smallest frame has changed.
func (d *daemon) peerConnected() {
	select {
	case d.reconnected <- struct{}{}:
	default:
	}
	c := d.control
	shortfall := int64(d.cfg.Peer.FrameBytes) - int64(d.transport.SmallestFrame())
	if c.frameShortfall.Swap(shortfall) == shortfall {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	refit := func(d *daemon) { d.follow(d.shares.fit(c.now)) }
	if c.node != nil {
		refit(d)
	} else if c.late == nil {
		c.late = refit
	}
}
