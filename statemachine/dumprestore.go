package statemachine

import (
	"encoding/binary"
	"errors"
	"slices"

	"github.com/raftkv/raftkv/internal/rdb"
	"github.com/raftkv/raftkv/statemachine/internal/codec"
	"github.com/raftkv/raftkv/statemachine/internal/collection"
	"github.com/raftkv/raftkv/statemachine/internal/store"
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
			edits: noKeys, growth: addsArguments, undo: undoKey, run: (*executor).restoreKey},
		{op: OpXState, name: "raft|xstate", level: 5, class: classWrite, least: 2, most: 2, key: streamKey,
			edits: noKeys, growth: addsArguments, undo: undoKey, run: (*executor).xstate},
		{op: OpDump, name: "dump", level: 5, class: classRead, least: 1, most: 1, key: anyKey, run: (*executor).dumpKey},
	})
}

func (ex *executor) dumpKey(_ *Command, it *item, dst []byte) []byte {
	switch {
	case it == nil:
		return appendNil(dst)
	case it.Size() > int64(ex.maxReply()):
		return ex.refuse(dst, ErrorDumpTooLarge)
	}
	var v rdb.Value
	if it.Paged() { // exportValue would copy it
		for _, piece := range it.Content().Pieces(0, int(it.Size())) {
			v.Elements = append(v.Elements, piece)
		}
	} else {
		v = ex.st.exportValue(it)
	}
	payload := v.Payload()
	return joined(binary.AppendUvarint(append(dst, byte(ResultBytes)), uint64(len(payload))), payload)
}

// parsePayload decodes a payload and converts the times of stream consumers to log time.
func (ex *executor) parsePayload(payload []byte) (v rdb.Value, fault string) {
	limit := ex.st.replyLimit(maxPayload)
	v, err := rdb.ParsePayload(payload, limit)
	switch {
	case errors.Is(err, rdb.ErrTooLarge):
		return v, ex.refusal("ERR the payload expands to more than %d bytes; use raftkv load", limit)
	case err != nil || v.Feature != "":
		return v, ErrorBadPayload
	case v.State != nil:
		convertConsumerTimes(v.State, ex.st.toLog)
		if ex.st.level < redis74Level {
			v.State.DropActiveTimes()
		}
	}
	return v, ""
}

func (ex *executor) restoreKey(c *Command, it *item, dst []byte) []byte {
	if it != nil && c.Flags&FlagReplace == 0 {
		return appendError(dst, ErrorBusyKey)
	}
	deadline, fault := ex.st.newDeadline(c)
	if fault != "" {
		return appendError(dst, fault)
	}
	v, fault := ex.parsePayload(c.Args[1])
	if fault != "" {
		return appendError(dst, fault)
	}
	dst, bad := ex.elementTooLarge(it, c.Args[0], v.Elements, dst)
	for i := 0; i < len(v.Entries) && !bad; i++ {
		dst, bad = ex.elementTooLarge(it, nil, v.Entries[i].Fields, dst)
	}
	if bad {
		return dst
	}
	if !ex.allocate(max(importedSize(&v)-int64(len(c.Args[1])), 0)) {
		return appendError(dst, OutOfMemory)
	}
	switch x := ex.st.importValue(&v); {
	case (v.Kind == rdb.String || !x.Empty()) && (deadline == 0 || deadline > ex.st.NowMillis()):
		ex.st.Put(it, c.Args[0], x, deadline, "restore", store.OfAny)
	case it != nil:
		ex.st.Remove(it, "del", store.OfAny)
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
		d.RemoveExpired(s.NowMillis())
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

func (ex *executor) xstate(c *Command, it *item, dst []byte) []byte {
	v, fault := ex.parsePayload(c.Args[1])
	if fault != "" {
		return appendError(dst, fault)
	}
	if v.State == nil || len(v.Entries) > 0 {
		return appendError(dst, ErrorBadPayload)
	}
	if dst, bad := ex.elementTooLarge(it, c.Args[0], nil, dst); bad {
		return dst
	}
	if it != nil {
		if top, ok := it.Stream().Edge(true); ok && v.State.Last.Compare(rdb.ID(top.ID)) < 0 {
			return appendError(dst, "ERR the payload's last ID is smaller than the stream's top item")
		}
	}
	ex.editGroups(it, c.Args[0], "xsetid", func(s *stream.Stream) { s.Merge(&v) })
	return appendOK(dst)
}

// Footprint estimates how much a record adds to Memory.Used once it is stored.
func Footprint(r *rdb.Record) int64 { return store.RecordFootprint(r) }
