package statemachine

import (
	"encoding/binary"
	"errors"
	"slices"

	"github.com/raftkv/raftkv/internal/rdb"
	"github.com/raftkv/raftkv/statemachine/internal/codec"
	"github.com/raftkv/raftkv/statemachine/internal/collection"
	"github.com/raftkv/raftkv/statemachine/internal/stream"
)

// Operations on values in the format of DUMP. Servers re-encode a client's payload before they
// propose it, so the log holds only the encodings that package rdb writes: teaching it to read
// another one changes the meaning of no entry.
const (
	OpRestore Op = 43 // (key, payload); FlagReplace; FlagIn or FlagAt with num as OpSet's
	OpXState  Op = 44 // (key, payload of a stream without entries): merges its counters and groups
	OpDump    Op = 77 // (key)
)

// Error results of these operations.
const (
	ErrorBusyKey      = "BUSYKEY Target key name already exists."
	ErrorBadPayload   = "ERR Bad data format"
	ErrorDumpTooLarge = "ERR the value is too large for DUMP; use raftkv dump --format rdb"
)

// maxPayload bounds the decoded size of a payload in the log.
const maxPayload = 512 << 20

func init() {
	register([]operation{
		{op: OpRestore, name: "restore", level: 5, class: classWrite, flags: FlagReplace | FlagIn | FlagAt, least: 2, most: 2, key: anyKey,
			edits: noKeys, growth: addsArguments, undo: undoKey, run: (*Machine).restoreKey},
		{op: OpXState, name: "raft|xstate", level: 5, class: classWrite, least: 2, most: 2, key: streamKey,
			edits: noKeys, growth: addsArguments, undo: undoKey, run: (*Machine).xstate},
		{op: OpDump, name: "dump", level: 5, class: classRead, least: 1, most: 1, key: anyKey, run: (*Machine).dumpKey},
	})
}

func (m *Machine) dumpKey(_ *Command, it *item, dst []byte) []byte {
	switch {
	case it == nil:
		return appendNil(dst)
	case it.size() > int64(m.maxReply()):
		return m.refuse(dst, ErrorDumpTooLarge)
	}
	var v rdb.Value
	if it.paged() { // exportValue would copy it
		for _, piece := range it.content().Pieces(0, int(it.size())) {
			v.Elements = append(v.Elements, piece)
		}
	} else {
		v = m.st.exportValue(it)
	}
	payload := v.Payload()
	return joined(binary.AppendUvarint(append(dst, byte(ResultBytes)), uint64(len(payload))), payload)
}

// parsePayload decodes a payload and converts the times of stream consumers to log time.
func (m *Machine) parsePayload(payload []byte) (v rdb.Value, fault string) {
	limit := m.st.replyLimit(maxPayload)
	v, err := rdb.ParsePayload(payload, limit)
	switch {
	case errors.Is(err, rdb.ErrTooLarge):
		return v, m.refusal("ERR the payload expands to more than %d bytes; use raftkv load", limit)
	case err != nil || v.Feature != "":
		return v, ErrorBadPayload
	case v.State != nil:
		convertConsumerTimes(v.State, m.st.toLog)
	}
	return v, ""
}

// convertConsumerTimes converts the seen and delivery times of a stream in place.
func convertConsumerTimes(s *rdb.StreamState, convert func(int64) int64) {
	for _, g := range s.Groups {
		for i, c := range g.Consumers {
			g.Consumers[i].Seen = convert(c.Seen)
			for j, p := range c.Pending {
				c.Pending[j].At = convert(p.At)
			}
		}
	}
}

func (m *Machine) restoreKey(c *Command, it *item, dst []byte) []byte {
	if it != nil && c.Flags&FlagReplace == 0 {
		return appendError(dst, ErrorBusyKey)
	}
	deadline, fault := m.st.newDeadline(c)
	if fault != "" {
		return appendError(dst, fault)
	}
	v, fault := m.parsePayload(c.Args[1])
	if fault != "" {
		return appendError(dst, fault)
	}
	dst, bad := m.elementTooLarge(it, c.Args[0], v.Elements, dst)
	for i := 0; i < len(v.Entries) && !bad; i++ {
		dst, bad = m.elementTooLarge(it, nil, v.Entries[i].Fields, dst)
	}
	if bad {
		return dst
	}
	if !m.allocate(max(importedSize(&v)-int64(len(c.Args[1])), 0)) {
		return appendError(dst, OutOfMemory)
	}
	switch x := m.st.importValue(&v); {
	case (v.Kind == rdb.String || !x.Empty()) && (deadline == 0 || deadline > m.st.nowMillis()):
		m.st.put(it, c.Args[0], x, deadline, "restore", ofAny)
	case it != nil:
		m.st.remove(it, "del", ofAny)
	}
	return appendOK(dst)
}

// importValue builds content that shares no bytes with v. Expired fields are left out.
func (s *state) importValue(v *rdb.Value) (c collection.Content) {
	switch v.Kind {
	case rdb.String:
		c.Flat = codec.Clone(v.Elements[0])
	case rdb.List:
		c.Kind = collection.KindList
		collection.List{Content: &c}.Push(v.Elements, true)
	case rdb.Set:
		c.Kind = collection.KindSet
		collection.Set{Content: &c}.Add(v.Elements)
	case rdb.Hash:
		c.Kind = collection.KindHash
		d := collection.Dict{Content: &c}
		d.Fill(v.Elements)
		for i, at := range v.FieldExpiry {
			if at != 0 {
				d.SetDeadline(v.Elements[2*i], s.toLog(min(at, maxFieldExpiry)))
			}
		}
		d.RemoveExpired(s.nowMillis())
	case rdb.ZSet:
		if c.Kind = collection.KindZSet; c.BuildZSet(v.Elements) {
			break
		}
		for part := range slices.Chunk(v.Elements, 256) { // each part lets a flat set turn into a tree
			z := c.ZSet()
			for pair := range slices.Chunk(part, 2) {
				z.Put(pair[1], collection.ReadScore(pair[0]))
			}
			z.Keep(&c)
		}
	case rdb.Stream:
		x := stream.New()
		x.Merge(v)
		c.Kind, c.Large = collection.KindStream, x
	}
	return c
}

func (m *Machine) xstate(c *Command, it *item, dst []byte) []byte {
	v, fault := m.parsePayload(c.Args[1])
	if fault != "" {
		return appendError(dst, fault)
	}
	if v.State == nil || len(v.Entries) > 0 {
		return appendError(dst, ErrorBadPayload)
	}
	if dst, bad := m.elementTooLarge(it, c.Args[0], nil, dst); bad {
		return dst
	}
	if it != nil {
		if top, ok := it.stream().Edge(true); ok && v.State.Last.Compare(rdb.ID(top.ID)) < 0 {
			return appendError(dst, "ERR the payload's last ID is smaller than the stream's top item")
		}
	}
	m.editGroups(it, c.Args[0], "xsetid", func(s *stream.Stream) { s.Merge(&v) })
	return appendOK(dst)
}

// Footprint estimates how much a record adds to Memory.Used once it is stored.
func Footprint(r *rdb.Record) int64 {
	const flatBytes = 2048 // about where collections turn into trees
	members := int64(len(r.Elements) / r.Kind.Width())
	size := int64(r.Size() + len(r.Elements))
	for i, e := range r.Entries {
		size += int64(3 + len(e.Fields)/2)
		for j := 0; i > 0 && j < len(e.Fields); j += 2 { // entries usually share their names
			size -= int64(len(e.Fields[j]))
		}
	}
	key, n := keyFootprint+int64(len(r.Key)), size+size/8
	if r.ExpireAt != 0 {
		key += timerFootprint
	}
	switch {
	case r.Kind == rdb.String || r.Kind != rdb.Stream && !r.Continued && r.FieldExpiry == nil && size <= flatBytes:
		return key + allocated(size)
	case r.Kind == rdb.List:
		key, n = key+listFootprint, n+size/8
	case r.Kind == rdb.ZSet:
		n += members * (fieldFootprint + rankFootprint)
	default:
		n += members * fieldFootprint
	}
	for i := 0; r.State != nil && i < len(r.State.Groups); i++ {
		for _, c := range r.State.Groups[i].Consumers {
			n += int64(1+len(c.Pending)) * pendingFootprint
		}
	}
	if r.Continued {
		return n
	}
	return key + largeFootprint + n
}
