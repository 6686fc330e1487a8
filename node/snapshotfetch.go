package node

import "github.com/raftkv/raftkv/raft"

// fetchState tracks the snapshot that this node fetches from another one.
type fetchState struct {
	running bool
	// restoring means that the applier has not finished reading the last fetched file.
	// The next fetch must wait, because it would replace that file.
	restoring bool

	grewAt   uint64 // tick of the last progress
	bytes    uint64
	failures int
	retryAt  uint64 // tick
}

// mayFetch reports whether a fetch may start.
func (sn *snapshotter) mayFetch() bool { return !sn.installing() && sn.tick >= sn.fetch.retryAt }

func (sn *snapshotter) startFetch(in raft.Install) {
	assert(!sn.fetch.running, "a second fetch while one is under way")
	sn.fetch.running, sn.fetch.grewAt, sn.fetch.bytes = true, sn.tick, 0
	sn.log.Info("fetching a snapshot", "from", in.From.String(), "last", in.Meta.Last.String())
	sn.d.Fetch(in.From, in.Meta)
}

func (sn *snapshotter) onFetchProgress(ev FetchProgress) {
	if ev.Bytes > sn.fetch.bytes {
		sn.fetch.bytes, sn.fetch.grewAt = ev.Bytes, sn.tick
	}
	sn.core.Fetching(ev.Last, ev.Bytes)
}

// onFetched ends a fetch, and reports whether the snapshot must replace the state.
func (sn *snapshotter) onFetched(ev Fetched) (replace bool) {
	f := &sn.fetch
	f.running = false
	if ev.Err != nil {
		f.failures++
		f.retryAt = sn.tick + uint64(sn.cfg.SnapshotRetryTicks)<<min(f.failures-1, 6)
		sn.metrics.FetchErrors.Add(1)
		sn.core.Fetching(raft.EntryID{}, 0) // the leader must not keep its log for this fetch
		sn.log.Warn("a snapshot could not be fetched; it will be retried", "last", ev.Meta.Last.String(), "error", ev.Err)
		return false
	}
	f.failures, f.retryAt = 0, 0
	sn.metrics.Fetches.Add(1)
	replace = sn.core.Installed(ev.Meta)
	sn.log.Info("snapshot fetched", "last", ev.Meta.Last.String(), "replaces", replace)
	if ev.Meta.Last.Index > sn.save.meta.Last.Index {
		sn.setNewest(ev.Meta, f.bytes)
	}
	return replace
}

// checkFetch aborts a fetch that has received nothing for Config.FetchTicks.
func (sn *snapshotter) checkFetch() {
	if sn.fetch.running && sn.tick-sn.fetch.grewAt > uint64(sn.cfg.FetchTicks) {
		sn.d.StopFetch()
		sn.fetch.grewAt = sn.tick
	}
}

// beginRestore notes that the applier was asked to restore the fetched snapshot.
func (sn *snapshotter) beginRestore() {
	sn.fetch.restoring = true
	sn.save.since, sn.save.sinceBytes = 0, 0
}

func (sn *snapshotter) endRestore() { sn.fetch.restoring = false }

// restoring reports whether the applier is replacing the state, which cannot be read meanwhile.
func (sn *snapshotter) restoring() bool { return sn.fetch.restoring }

// installing reports whether a snapshot is being fetched or restored.
func (sn *snapshotter) installing() bool { return sn.fetch.running || sn.fetch.restoring }
