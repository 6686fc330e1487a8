package daemon

import (
	"context"
	"runtime/metrics"
	"time"

	"github.com/raftkv/raftkv/node"
	"github.com/raftkv/raftkv/server/live"
)

// openLive makes what shows the cluster to people.
func (d *daemon) openLive(tap *live.Tap) {
	d.cluster = live.New(live.Config{Status: d.nodeStatus, Sample: d.sample, Tap: tap, Ask: d.peers.AskOne, Connected: d.peers.Connected, Older: d.peers.Older, Absent: d.absences})
}

// view is the cluster as it is now, for the page and raftkv top.
func (d *daemon) view(ctx context.Context, seq uint64) (view []byte, next uint64, err error) {
	if !d.running.Load() {
		return nil, 0, d.ready()
	}
	return d.cluster.Next(ctx, seq)
}

// answer answers the questions of other nodes.
func (d *daemon) answer(question []byte) []byte {
	if b, ok := d.cluster.Answer(question); ok {
		return b
	}
	if b := d.backups.answer(question); b != nil {
		return b
	}
	if b := d.limit.answer(question); b != nil {
		return b
	}
	if b := d.answerActive(question); b != nil {
		return b
	}
	return d.clients.Answer(question)
}

// sample reads the counters that people see.
func (d *daemon) sample() live.Sample {
	m := d.node.Metrics()
	read, write := d.times()
	free, _ := d.freeSpace() // checkSpace tells what is wrong
	return live.Sample{
		Disk: m.WriteTime.Counts(), Quorum: m.CommitTime.Counts(), Read: read, Write: write,
		Clients: d.clients.Connections(), DiskFree: free, MemoryUsed: usedMemory(), MemoryLimit: d.usableMemory(),
		Keys: d.limit.memory().Keys, Backups: d.backups.summary(time.Now()), AutoJoin: d.joiner.joinsItself(d.cfg.Node.Name),
	}
}

// times are those of requests of both protocols.
func (d *daemon) times() (read, write node.Counts) {
	a, b := d.clients.Times(), d.http.Times()
	return a.Read.Counts().Plus(b.Read.Counts()), a.Write.Counts().Plus(b.Write.Counts())
}

// usedMemory is what Go holds of the memory, without what it gave back.
func usedMemory() uint64 {
	s := []metrics.Sample{{Name: gcTotalMetric}, {Name: gcReleasedMetric}}
	metrics.Read(s)
	return s[0].Value.Uint64() - s[1].Value.Uint64()
}
