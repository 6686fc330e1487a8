package raft

import (
	"fmt"
	"slices"
	"sort"
)

// A driver may release the applied part of the log from memory. The core then keeps only spans
// of it, and asks for the entries when a follower, or the replay after a start, needs them.
//
//	base | spans: on disk only | head | entries in memory | last
//
// Released entries are committed, so they never change and no truncation reaches them.

// Span describes consecutive entries of one term that are on disk but not in memory.
// It starts after the previous span, or after the log's base.
type Span struct {
	Last  EntryID
	Time  Time // of Last
	Bytes int  // as Config.MaxRetainedBytes counts them; an estimate once compaction has cut the span
}

// appendSpan adds an entry to the last span if that stays within limit bytes, or else starts a span.
func appendSpan(spans []Span, e *Entry, limit int) []Span {
	next := Span{e.EntryID, e.Time, e.size()}
	if n := len(spans) - 1; n >= 0 && spans[n].Last.Term == e.Term && spans[n].Bytes+next.Bytes <= limit {
		next.Bytes += spans[n].Bytes
		spans = spans[:n]
	}
	return append(spans, next)
}

// Release moves the entries up to through, which must be committed, from Entries into Spans of
// about spanBytes. It keeps no reference to their data.
func (d *Durable) Release(through Index, spanBytes int) {
	for ; len(d.Entries) > 0 && d.Entries[0].Index <= through; d.Entries = d.Entries[1:] {
		e := d.Entries[0]
		d.Spans = appendSpan(d.Spans, &e, spanBytes)
		if e.Type == EntryConfig {
			e.Data = slices.Clone(e.Data)
			d.SpanConfigs = append(d.SpanConfigs, e)
		}
	}
}

// loadSpans puts the spans of a starting node into its empty log.
func (l *raftLog) loadSpans(spans []Span, commit Index) error {
	for _, s := range spans {
		if head := l.head(); s.Last.Index <= head.Index || s.Last.Term < head.Term || s.Last.Index > commit {
			return fmt.Errorf("invalid span up to %v after %v, commit is %d", s.Last, head, commit)
		}
		l.spans = append(l.spans, s)
		l.spanBytes += s.Bytes
	}
	return nil
}

// head returns the entry before the first one in memory.
func (l *raftLog) head() EntryID {
	if n := len(l.spans); n > 0 {
		return l.spans[n-1].Last
	}
	return l.base
}

// spanOf returns the position of the span that holds i, which lies in base+1..head.
func (l *raftLog) spanOf(i Index) int {
	return sort.Search(len(l.spans), func(k int) bool { return l.spans[k].Last.Index >= i })
}

// spanCount returns the number of entries in the span at position k.
func (l *raftLog) spanCount(k int) Index {
	if k == 0 {
		return l.spans[0].Last.Index - l.base.Index
	}
	return l.spans[k].Last.Index - l.spans[k-1].Last.Index
}

// spanBytesOf estimates the size of n entries of the span at position k.
func (l *raftLog) spanBytesOf(k int, n Index) int {
	return int(uint64(l.spans[k].Bytes) * uint64(n) / uint64(l.spanCount(k)))
}

// release replaces the entries up to through, which lies in head+1..last, by spans.
func (l *raftLog) release(through Index, spanBytes int) {
	spans, bytes := l.spans, l.bytes // head must not move while the entries are read
	if n := len(spans); n > 0 {
		spans = append(make([]Span, 0, 2), spans[n-1])
	}
	for i := l.head().Index + 1; i <= through; i++ {
		spans = appendSpan(spans, l.at(i), spanBytes)
	}
	l.dropThrough(through)
	l.spans = append(l.spans[:max(len(l.spans)-1, 0)], spans...)
	l.spanBytes += bytes - l.bytes
}

// compactSpans drops the spans up to base, which lies in base+1..head.
func (l *raftLog) compactSpans(base EntryID) {
	k := l.spanOf(base.Index)
	if rest := l.spans[k].Last.Index - base.Index; rest > 0 {
		l.spans[k].Bytes = l.spanBytesOf(k, rest)
	} else {
		l.baseTime = l.spans[k].Time
		k++
	}
	l.base, l.spans, l.spanBytes = base, slices.Clone(l.spans[k:]), 0
	for _, s := range l.spans {
		l.spanBytes += s.Bytes
	}
}

// Release drops entries up to through from memory. It keeps those that are not yet applied or not yet on disk,
// and those that an active follower is about to get, unless memory is short. The driver must be able to read
// released entries until they are compacted: see Missing.
func (r *Raft) Release(through Index) {
	through = min(through, r.applied, r.w.stable)
	if r.log.bytes < r.cfg.MaxRetainedBytes/4 {
		for i := range r.lead.windows {
			if w := &r.lead.windows[i]; w.active(&r.cfg) && w.next > r.log.base.Index {
				through = min(through, w.next-1)
			}
		}
	}
	if through > r.log.head().Index {
		r.log.release(through, r.cfg.MaxAppendBytes)
	}
}

// Released returns the last entry that is not in memory, and the size of the log that is only on disk.
func (r *Raft) Released() (last Index, bytes int) { return r.log.head().Index, r.log.spanBytes }

// Missing returns released entries that the core needs, to apply them or to send them to a follower.
// The driver reads them, or the first of them, and calls Loaded. Until then Missing returns them again.
// A leader that cannot read them must compact them, which makes it offer its snapshot.
func (r *Raft) Missing() (from, to Index, ok bool) {
	if len(r.log.spans) == 0 {
		return 0, 0, false
	}
	from = r.handed + 1
	ok = !r.refetch && r.lacks(from, r.replay)
	for i := 0; !ok && i < len(r.lead.windows); i++ {
		w := &r.lead.windows[i]
		from, ok = w.next, !w.probe && r.lacks(w.next, w.loaded)
	}
	if !ok {
		return 0, 0, false
	}
	return from, r.log.spans[r.log.spanOf(from)].Last.Index, true
}

// lacks reports whether the entry at i is released, and loaded does not start with it.
func (r *Raft) lacks(i Index, loaded []Entry) bool {
	return i > r.log.base.Index && i <= r.log.head().Index && !startsAt(loaded, i)
}

func startsAt(entries []Entry, i Index) bool { return len(entries) > 0 && entries[0].Index == i }

// Loaded answers Missing. It ignores entries that are not needed any more. An error means that
// the disk returned other entries than the log has.
func (r *Raft) Loaded(entries []Entry) error {
	if len(entries) == 0 || entries[0].Index <= r.log.base.Index {
		return nil
	}
	from := entries[0].Index
	for k, e := range entries {
		if e.Index != from+Index(k) || !r.log.has(e.EntryID) {
			return fmt.Errorf("entry %v was read for index %d, but is not in the log", e.EntryID, from+Index(k))
		}
	}
	if from == r.handed+1 && !r.refetch && r.lacks(from, nil) {
		r.replay = entries
	}
	for i := range r.lead.windows {
		if w := &r.lead.windows[i]; from == w.next && r.lacks(from, nil) {
			w.loaded = entries
		}
	}
	return nil
}

// entriesFrom returns entries from lo up to hi that fit into bytes, but at least one. If lo
// is released, they come from loaded, and there are none unless that starts at lo.
func (r *Raft) entriesFrom(lo, hi Index, bytes int, loaded []Entry) []Entry {
	if lo > r.log.head().Index {
		return r.log.slice(lo, hi, bytes)
	}
	if !startsAt(loaded, lo) {
		return nil
	}
	n := 1
	for bytes -= loaded[0].size(); n < len(loaded) && loaded[n].Index <= hi; n++ {
		if bytes -= loaded[n].size(); bytes < 0 {
			break
		}
	}
	return loaded[:n:n]
}

// loadedFrom returns the part of loaded from index i on. It is nil if that is empty, which frees the memory.
func loadedFrom(loaded []Entry, i Index) []Entry {
	if len(loaded) == 0 || i < loaded[0].Index || i > loaded[len(loaded)-1].Index {
		return nil
	}
	return loaded[i-loaded[0].Index:]
}
