package daemon

import (
	"errors"
	"fmt"
	"slices"

	"github.com/raftkv/raftkv/node"
)

// serveProbes opens http.probe_listen, if it is set.
func (d *daemon) serveProbes() error {
	addr := d.cfg.HTTP.ProbeListen
	if addr == "" {
		return nil
	}
	ln, err := d.listen(addr)
	if err != nil {
		return fmt.Errorf("listen for probes on %s: %w; free the address or choose another", addr, err)
	}
	d.serve("serve probes", func() error { return d.http.ServeProbes(ln) })
	return nil
}

// voter returns why a running node could not help to elect a leader, or nil.
func (d *daemon) voter() error {
	s := d.node.Status()
	switch {
	case s.Fence != "":
		return errors.New("this node is fenced and does not vote: " + s.Fence)
	case !slices.ContainsFunc(s.Members, func(m node.MemberStatus) bool { return m.ID == s.ID && !m.Learner }):
		if _, listed := d.joiner.voter(s.Name); listed && d.control.AutoJoins() {
			return errors.New("this node is a learner and does not vote yet; raftkv status shows what the leader waits for")
		}
		return errors.New("this node is a learner and does not vote; run: raftkv member promote " + s.Name)
	}
	return d.reach.check(d, s)
}
