package daemon

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/raftkv/raftkv/internal/sys"
)

// listen binds a TCP address.
func (d *daemon) listen(addr string) (net.Listener, error) {
	if d.network != nil {
		return d.network.Listen(addr)
	}
	return net.Listen("tcp", addr)
}

// whenThere calls listen until its address exists on this machine: an interface, a lease or a
// name may come after the daemon at boot. It returns every other error of listen, and ctx's.
func (d *daemon) whenThere(ctx context.Context, key, addr string, listen func() error) error {
	tick := time.NewTicker(watchEvery)
	defer tick.Stop()
	for waits := false; ; waits = true {
		err := listen()
		if !notThereYet(err) {
			return err
		}
		if !waits {
			d.say("waiting for the address " + addr + " of " + key)
			d.log.Warn("no interface of this machine has the address to listen on; waiting for it; correct the configuration if the address is wrong",
				"key", key, "address", addr, "error", err)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-tick.C:
		}
	}
}

// notThereYet reports whether an error of listening can pass when the network comes up.
func notThereYet(err error) bool {
	_, unresolved := errors.AsType[*net.DNSError](err)
	return unresolved || errors.Is(err, sys.EADDRNOTAVAIL)
}
