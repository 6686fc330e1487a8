package rdb

import (
	"bytes"
	"encoding/binary"
	"slices"
)

// Redis's default bounds of a stream node. Approximate trimming removes whole nodes.
const (
	nodeEntries = 100
	nodeBytes   = 4096
)

func appendID(dst []byte, id ID) []byte { return appendLength(appendLength(dst, id.MS), id.Seq) }

func appendRawID(dst []byte, id ID) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(dst, id.MS), id.Seq)
}

// streamBound returns an upper bound of the bytes that appendStream writes.
func (v *Value) streamBound() int {
	// The most that the encoding adds to names and values, in bytes.
	const counters, node, entry, field, group, consumer, pending = 80, 48, 30, 4, 48, 32, 49
	n := counters + node
	for _, e := range v.Entries {
		n += entry + field*len(e.Fields) + totalLen(e.Fields)
	}
	n += (len(v.Entries)/nodeEntries + 2*n/nodeBytes) * node // doubled for the longer headers of long fields
	for _, g := range v.State.Groups {
		n += group + len(g.Name)
		for _, c := range g.Consumers {
			n += consumer + len(c.Name) + pending*len(c.Pending)
		}
	}
	return n
}

func (v *Value) appendStream(dst []byte, encoding byte) []byte {
	var nodes [][]Entry
	start, size := 0, 0
	for i, e := range v.Entries {
		if size += totalLen(e.Fields); size >= nodeBytes || i+1-start == nodeEntries || i+1 == len(v.Entries) {
			nodes = append(nodes, v.Entries[start:i+1])
			start, size = i+1, 0
		}
	}
	dst = appendLength(dst, len(nodes))
	var p packer
	for _, entries := range nodes {
		dst = p.appendNode(dst, entries)
	}
	s := v.State
	dst = appendID(appendLength(dst, len(v.Entries)), s.Last)
	if encoding >= typeStreamCounters {
		var first ID
		if len(v.Entries) > 0 {
			first = v.Entries[0].ID
		}
		dst = appendLength(appendID(appendID(dst, first), s.MaxDeleted), s.Added)
	}
	dst = appendLength(dst, len(s.Groups))
	for _, g := range s.Groups {
		dst = appendGroup(dst, g, encoding)
	}
	return dst
}

func (p *packer) appendNode(dst []byte, entries []Entry) []byte {
	p.body, p.count = p.body[:0], 0
	base := entries[0]
	p.int(int64(len(entries)))
	p.int(0) // deleted entries
	p.int(int64(len(base.Fields) / 2))
	for pair := range slices.Chunk(base.Fields, 2) {
		p.string(pair[0])
	}
	p.int(0)
	for _, e := range entries {
		start, flags := p.count, int64(0)
		shared := sameNames(e.Fields, base.Fields)
		if shared {
			flags = entrySharedNames
		}
		p.int(flags)
		p.int(int64(e.ID.MS - base.ID.MS))
		p.int(int64(e.ID.Seq - base.ID.Seq))
		if !shared {
			p.int(int64(len(e.Fields) / 2))
		}
		for i, f := range e.Fields {
			if !shared || i%2 == 1 {
				p.string(f)
			}
		}
		p.int(int64(p.count - start))
	}
	return p.appendTo(appendString(dst, appendRawID(nil, base.ID)))
}

func sameNames(a, b [][]byte) bool {
	same := len(a) == len(b)
	for i := 0; same && i < len(a); i += 2 {
		same = bytes.Equal(a[i], b[i])
	}
	return same
}

// appendGroup appends a group in the encoding typeStreamCounters or typeStreamActive.
func appendGroup(dst []byte, g Group, encoding byte) []byte {
	dst = appendLength(appendID(appendString(dst, g.Name), g.Last), g.Read)
	count := 0
	for _, c := range g.Consumers {
		count += len(c.Pending)
	}
	all := make([]Pending, 0, count)
	for _, c := range g.Consumers {
		all = append(all, c.Pending...)
	}
	slices.SortFunc(all, func(a, b Pending) int { return a.ID.Compare(b.ID) })
	dst = appendLength(dst, len(all))
	for _, p := range all {
		dst = appendLength(appendTime(appendRawID(dst, p.ID), p.At), p.Count)
	}
	dst = appendLength(dst, len(g.Consumers))
	for _, c := range g.Consumers {
		dst = appendTime(appendString(dst, c.Name), c.Seen)
		if encoding == typeStreamActive && c.ActiveAgo == NeverActive {
			dst = appendTime(dst, -1)
		} else if encoding == typeStreamActive {
			dst = appendTime(dst, max(c.Seen-c.ActiveAgo, 0))
		}
		dst = appendLength(dst, len(c.Pending))
		for _, p := range c.Pending {
			dst = appendRawID(dst, p.ID)
		}
	}
	return dst
}
