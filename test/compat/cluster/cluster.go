// Package cluster runs three daemons for programs that try real clients on them.
//
// A program builds raftkv with Build, starts nodes with Start, and ends them with
// Stop; they end with the program, too.
package cluster

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"syscall"

	"github.com/raftkv/raftkv/internal/testenv"
	"github.com/raftkv/raftkv/selftest"
)

// Calm keeps a busy machine from electing leaders: a client that meets that in a check sees an unknown outcome, as it must.
// Where a leader is killed, its connections tell the others at once.
const Calm = "raft: {election_ticks: 250}\n"

// Patient keeps requests from timing out on a busy machine, for tests that expect no error reply.
const Patient = "limits: {request_timeout: 30s}\n"

// Cluster is three daemons.
type Cluster struct {
	Nodes []*Node
}

// Node is one daemon. Client and HTTP are its addresses.
type Node struct {
	Name, Client, HTTP string
	process            *selftest.Node
}

// Build compiles the daemon of the project at root into dir, and returns its path.
func Build(ctx context.Context, root, dir string) (string, error) {
	return testenv.Daemon(ctx, root, dir)
}

// Host returns an address of 127.0.0.0/8 that the k-th cluster of this process has for itself.
func Host(k int) string {
	pid := os.Getpid()
	return fmt.Sprintf("127.%d.%d.%d", 200+k, pid>>8&0xff, pid&0xff|1)
}

// CheckFree returns an error if one of the addresses is in use. A test would take whatever listens there
// for its own node, and overwrite its data.
func CheckFree(addrs ...string) error {
	syscall.ForkLock.RLock() // a child forked meanwhile would hold the port until its exec
	defer syscall.ForkLock.RUnlock()
	for _, addr := range addrs {
		ln, err := net.Listen("tcp", addr)
		if err != nil {
			return fmt.Errorf("the test needs this address for its own node: %w", err)
		}
		ln.Close()
	}
	return nil
}

// Start writes the configurations, with more YAML at their end, and starts
// three nodes at the ports 5001 and so on of host.
func Start(ctx context.Context, bin, dir, host, more string) (*Cluster, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	processes, err := selftest.New(selftest.Options{Bin: bin, Dir: dir, Host: host, Voters: 3, YAML: more})
	if err != nil {
		return nil, err
	}
	c := &Cluster{}
	for _, n := range processes.Nodes {
		if err := CheckFree(n.Client, n.HTTP); err != nil {
			return nil, err
		}
		c.Nodes = append(c.Nodes, &Node{Name: n.Name, Client: n.Client, HTTP: n.HTTP, process: n})
	}
	err = processes.Start()
	for i := 0; err == nil && i < len(c.Nodes); i++ {
		err = c.Ready(ctx, c.Nodes[i])
	}
	if err != nil {
		c.Stop()
		return nil, err
	}
	return c, nil
}

// Start starts a node that doesn't run.
func (c *Cluster) Start(d *Node) error { return d.process.Start() }

// Kill ends the process with SIGKILL.
func (d *Node) Kill() { d.process.Kill() }

// Stop kills all nodes.
func (c *Cluster) Stop() {
	for _, d := range c.Nodes {
		d.Kill()
	}
}

// Ready waits until a node serves linearizable reads.
func (c *Cluster) Ready(ctx context.Context, d *Node) error {
	err := selftest.Until(ctx, d.Name+" to be ready", func() (bool, error) {
		code, _, err := d.process.Get(ctx, "/readyz")
		return code == http.StatusOK, err
	})
	if err != nil {
		return fmt.Errorf("%w\n%s", err, d.process.Tail(10))
	}
	return nil
}

// Leader returns the node that leads, and a follower.
func (c *Cluster) Leader(ctx context.Context) (leader, follower *Node, err error) {
	err = selftest.Until(ctx, "a leader and a follower", func() (bool, error) {
		leader, follower = nil, nil
		for _, d := range c.Nodes {
			switch status, _ := d.process.Status(ctx); status.Role { // a node that is down has none
			case "leader":
				leader = d
			case "follower":
				follower = d
			}
		}
		return leader != nil && follower != nil, nil
	})
	return leader, follower, err
}

// PauseLeaders pauses the leader until another node leads, n times, with between
// before each and at the end.
func (c *Cluster) PauseLeaders(ctx context.Context, n int, between func() error) error {
	for range n {
		if err := between(); err != nil {
			return err
		}
		leader, _, err := c.Leader(ctx)
		if err != nil {
			return err
		}
		leader.process.Pause()
		others := &Cluster{}
		for _, d := range c.Nodes {
			if d != leader {
				others.Nodes = append(others.Nodes, d)
			}
		}
		_, _, err = others.Leader(ctx)
		leader.process.Resume()
		if err == nil {
			err = c.Ready(ctx, leader)
		}
		if err != nil {
			return err
		}
	}
	return between()
}
