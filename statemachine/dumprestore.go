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

var addsPayload = &growthRule{check: always(checkLimit), bytes: argumentsAsFields, computedFrom: growthLevel}

// The memory of an rdb.Value apart from its bytes.
const (
	decodedElement = 24 // a slice header
	decodedEntry   = 40 // of a stream, or a pending entry
)

func init() {
	register([]operation{
		{op: OpRestore, name: "restore", level: 5, class: classWrite, flags: FlagReplace | FlagIn | FlagAt, least: 2, most: 2, key: anyKey,
			edits: noKeys, growth: addsPayload, undo: undoKey, run: (*executor).restoreKey},
		{op: OpXState, name: "raft|xstate", level: 5, class: classWrite, least: 2, most: 2, key: streamKey,
			edits: noKeys, growth: addsPayload, undo: undoKey, run: (*executor).xstate},
		{op: OpDump, name: "dump", level: 5, class: classRead, least: 1, most: 1, key: anyKey, run: (*executor).dumpKey},
	})
}

func (ex *executor) dumpKey(c *Command, it *item, dst []byte) []byte {
	switch {
	case it == nil:
		return appendNil(dst)
	case it.Size() > int64(ex.maxReply()):
		return ex.refuse(dst, ErrorDumpTooLarge)
	}
	if fault := ex.needNewScratch(c.Op, exportScratch(it)); fault != "" {
		return appendError(dst, fault)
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

// exportScratch returns the memory that exportValue takes for a collection.
func exportScratch(it *item) (n int64) {
	switch it.Kind() {
	case collection.KindString:
		return 0
	case collection.KindList:
		return int64(it.List().Len()) * decodedElement
	case collection.KindSet:
		return int64(it.Set().Len()) * decodedElement
	case collection.KindStream:
		it.Stream().Ascend(stream.MinID, func(e stream.Entry) bool {
			n += decodedEntry + 2*int64(e.Pairs)*decodedElement
			return true
		})
		return n + int64(it.Stream().Rows())*decodedEntry
	}
	return int64(it.Dict().Len()) * (2*decodedElement + 8) // with a field's expiry
}

// admitDecoding returns a refusal if the decoded payload needs too much temporary memory. It decodes it in parts.
func (ex *executor) admitDecoding(c *Command, payload []byte) (fault string) {
	if ex.admission.storing == nil || ex.st.memory.Capacity == 0 || int64(len(payload))*decodedElement <= ex.st.scratchLimit(ex.st.used()) {
		return ""
	}
	n := int64(0)
	_ = rdb.ReadPayload(payload, func(r *rdb.Record) error { // parsePayload reports errors
		n += int64(len(r.Elements)) * decodedElement
		for i := range r.Entries {
			n += decodedEntry + int64(len(r.Entries[i].Fields))*decodedElement
		}
		return nil
	})
	return ex.needScratch(c.Op, n)
}

// parsePayload decodes a payload and converts the times of stream consumers to log time.
func (ex *executor) parsePayload(c *Command) (v rdb.Value, fault string) {
	payload, limit := c.Args[1], ex.st.replyLimit(maxPayload)
	if fault = ex.admitDecoding(c, payload); fault != "" {
		return v, fault
	}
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
	v, fault := ex.parsePayload(c)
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
	if ex.st.level < growthLevel && !ex.allocate(max(importedSize(&v)-int64(len(c.Args[1])), 0)) || !ex.charge(importBound(c.Args[0], &v)) {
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
	v, fault := ex.parsePayload(c)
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
	if !ex.charge(importBound(c.Args[0], &v)) {
		return appendError(dst, OutOfMemory)
	}
	ex.editGroups(it, c.Args[0], "xsetid", func(s *stream.Stream) { s.Merge(&v) })
	return appendOK(dst)
}

// Footprint estimates how much a record adds to Memory.Used once it is stored.
func Footprint(r *rdb.Record) int64 { return store.RecordFootprint(r) }
