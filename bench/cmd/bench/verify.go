package main

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/raftkv/raftkv/bench/load"
)

var errNoQuorumRead = errors.New("no read was confirmed by a quorum")

// verified runs a load and checks that the cluster did the work that lc claims: every node
// stored the writes, and linearizable reads asked a quorum.
func (c *cluster) verified(lc load.Config, run func(load.Config) (load.Result, error)) (load.Result, error) {
	before, err := c.written()
	if err != nil {
		return load.Result{}, err
	}
	rounds := c.readRounds()
	r, err := run(lc)
	if err != nil {
		return r, err
	}
	after, err := c.written()
	if err != nil {
		return r, err
	}
	if r.Ops == 0 {
		return r, fmt.Errorf("no request succeeded: %s", r.FirstError)
	}
	for i, w := range after {
		if lc.ReadPct < 100 && w == before[i] {
			return r, fmt.Errorf("node %d wrote nothing to disk (-keep keeps its log)", i+1)
		}
	}
	if lc.ReadPct > 0 && !lc.Stale && c.s.ReadMetric != "" && c.readRounds() <= rounds {
		return r, fmt.Errorf("%s did not grow: %w", c.s.ReadMetric, errNoQuorumRead)
	}
	return r, nil
}

// readRounds returns the sum of the system's ReadMetric over all nodes, or 0 if it has none.
func (c *cluster) readRounds() (sum float64) {
	if c.s.ReadMetric == "" {
		return 0
	}
	for _, n := range c.nodes {
		sum += n.metric(c.s.ReadMetric)
	}
	return sum
}

func (n *node) metricsURL() string { return fmt.Sprintf("http://127.0.0.1:%d/metrics", n.HTTPPort) }

// metric returns one of the node's metrics, and ends the bench if it cannot.
func (n *node) metric(name string) float64 {
	v, err := metric(n.metricsURL(), name)
	check(err)
	return v
}

// metric returns the value of a Prometheus metric without labels.
func metric(url, name string) (float64, error) {
	client := http.Client{Timeout: 30 * time.Second}
	res, err := client.Get(url)
	if err != nil {
		return 0, err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(body)) {
		if v, ok := strings.CutPrefix(line, name+" "); ok {
			return strconv.ParseFloat(strings.TrimSpace(v), 64)
		}
	}
	return 0, fmt.Errorf("%s has no metric %s", url, name)
}
