//go:build linux

package e2e

import (
	"strings"
	"testing"
	"time"

	"github.com/raftkv/raftkv/selftest"
)

// DE-10: the disk of the leader hangs, its process does not die and its sockets
// work. Another node leads soon, nobody reads an old value, and after the thaw
// the node is a good follower again.
func TestLeadersDiskHangs(t *testing.T) {
	parallel(t)
	c, disks := startOnDisks(t, 64, selftest.Options{YAML: lowSpace})
	before := pids(c)
	torment(t, c, func(w *selftest.Workload) {
		for range 3 {
			old := leader(t, c)
			d := diskOf(c, disks, old)
			d.freeze(t)
			began := time.Now() // the kernel writes out what is dirty before, for seconds where the machine is busy
			newLeader(t, c, old)
			t.Logf("another leader %v after the disk of %s hung", time.Since(began).Round(time.Millisecond), old.Name)
			notLeading(t, old)
			progress(t, w)
			d.thaw(t)
			caughtUp(t, old, leader(t, c))
			progress(t, w)
		}
	})
	samePids(t, c, before)
}

// DE-10: a disk that hangs for longer than disk.hang_timeout, while another node
// leads, ends the process with 74. The kernel lets it go once the disk answers. Longer than
// a write takes beside other tests: no other disk shall be taken for a hung one.
func TestDiskHangsForLong(t *testing.T) {
	parallel(t)
	c, disks := startOnDisks(t, 64, selftest.Options{YAML: "disk: {low_space_bytes: 2MiB, reserve_bytes: 1MiB, hang_timeout: 10s}\n"})
	torment(t, c, func(w *selftest.Workload) {
		old := leader(t, c)
		d := diskOf(c, disks, old)
		d.freeze(t)
		newLeader(t, c, old)
		until(t, old.Name+" to give up on its disk", func() (bool, error) {
			return strings.Contains(old.Tail(20), "a disk write is hanging"), nil
		})
		d.thaw(t)
		if err := old.Ends(deadline(t), 74); err != nil {
			t.Error(err)
		}
		progress(t, w)
	})
}

// DE-11: the disk of a follower hangs. The other nodes answer every request, and there is no election.
// The nodes' timeouts are long enough for a busy machine; the workload's clients notice a node that blocks for 4 s.
func TestFollowersDiskHangs(t *testing.T) {
	parallel(t)
	c, disks := startOnDisks(t, 64, selftest.Options{YAML: fixedLeader + patient + lowSpace})
	before := pids(c)
	hung := follower(t, c)
	var healthy []string
	for _, n := range others(c, hung) {
		healthy = append(healthy, n.Client)
	}
	tormentAt(t, c, healthy, func(w *selftest.Workload) {
		had := elections(t, c, func() {
			withoutFailures(t, c, w, func() {
				d := diskOf(c, disks, hung)
				d.freeze(t)
				for range 10 {
					progress(t, w)
					for _, n := range others(c, hung) {
						for _, command := range [][]string{{"INCR", "probe"}, {"GET", "probe"}} {
							if outcome, text := write(t, n, command...); outcome != selftest.OK {
								t.Fatalf("%s at %s while the disk of %s hangs: %s", command[0], n.Name, hung.Name, text)
							}
						}
					}
				}
				d.thaw(t)
				caughtUp(t, hung, leader(t, c))
			})
		})
		if had > 0 {
			t.Errorf("%d elections", had)
		}
	})
	samePids(t, c, before)
}
