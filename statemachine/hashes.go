package statemachine

import (
	"math"
	"strconv"

	"github.com/raftkv/raftkv/statemachine/internal/codec"
	"github.com/raftkv/raftkv/statemachine/internal/collection"
	"github.com/raftkv/raftkv/statemachine/internal/store"
)

// Operations on hashes.
const (
	OpHSet         Op = 128 // (key, field, value, field, value...): how many fields are new; FlagNX: one field, only if it is missing
	OpHDel         Op = 129 // (key, field...)
	OpHIncrBy      Op = 130 // (key, field); num is added
	OpHIncrByFloat Op = 131 // (key, field, increment)

	OpHGet    Op = 192 // (key, field)
	OpHMGet   Op = 193 // (key, field...)
	OpHAll    Op = 194 // (key); FlagNames and FlagValues say what is answered
	OpHLen    Op = 195 // (key)
	OpHStrlen Op = 196 // (key, field)
	OpHExists Op = 197 // (key, field)
	OpHRandom Op = 198 // (key): see executor.random; num is the count, seq the seed; FlagValues
	OpHScan   Op = 199 // (key, pattern): next cursor, then fields and values; num is the count, seq the cursor
)

// Flags of reads of collections.
const (
	FlagNames  Flags = 1 << iota // answer the names
	FlagValues                   // answer the values
)

func init() {
	register([]operation{
		{op: OpHSet, name: "hset", level: collectionLevel, class: classWrite, flags: FlagNX, least: 3, most: unbounded, key: hashKey,
			edits: firstKey, growth: addsArguments, undo: undoPairs, run: (*executor).hset},
		{op: OpHDel, name: "hdel", level: collectionLevel, class: classWrite, least: 2, most: unbounded, key: hashKey, frees: true,
			edits: firstKey, growth: addsNothing, undo: undoArguments, traits: neverRefused, run: (*executor).hdel},
		{op: OpHIncrBy, name: "hincrby", level: collectionLevel, class: classWrite, least: 2, most: 2, key: hashKey,
			edits: firstKey, growth: addsArguments, undo: undoArguments, run: (*executor).hincr},
		{op: OpHIncrByFloat, name: "hincrbyfloat", level: collectionLevel, class: classWrite, least: 3, most: 3, key: hashKey,
			edits: firstKey, growth: addsArguments, undo: undoArguments, run: (*executor).hincrFloat},
		{op: OpHGet, name: "hget", level: collectionLevel, class: classRead, least: 2, most: 2, key: hashKey, run: (*executor).hget},
		{op: OpHMGet, name: "hmget", level: collectionLevel, class: classRead, least: 2, most: unbounded, key: hashKey, run: (*executor).hmget},
		{op: OpHAll, name: "hgetall", level: collectionLevel, class: classRead, flags: FlagNames | FlagValues, least: 1, most: 1, key: hashKey, run: (*executor).hall},
		{op: OpHLen, name: "hlen", level: collectionLevel, class: classRead, least: 1, most: 1, key: hashKey,
			traits: neverRefused, run: (*executor).hlen},
		{op: OpHStrlen, name: "hstrlen", level: collectionLevel, class: classRead, least: 2, most: 2, key: hashKey, run: (*executor).hstrlen},
		{op: OpHExists, name: "hexists", level: collectionLevel, class: classRead, least: 2, most: 2, key: hashKey, run: (*executor).hexists},
		{op: OpHRandom, name: "hrandfield", level: collectionLevel, class: classRead, flags: FlagValues, least: 1, most: 1, key: hashKey,
			traits: seedInSeq, run: (*executor).hrandfield},
		{op: OpHScan, name: "hscan", level: collectionLevel, class: classRead, least: 1, most: 2, key: hashKey,
			traits: searchesElements, run: (*executor).hscan},
	})
}

func (ex *executor) hlen(_ *Command, it *item, dst []byte) []byte {
	return appendInt(dst, int64(it.Dict().Len()))
}

func (ex *executor) hstrlen(c *Command, it *item, dst []byte) []byte {
	value, _ := it.Dict().Get(c.Args[1])
	return appendInt(dst, int64(len(value)))
}

func (ex *executor) hexists(c *Command, it *item, dst []byte) []byte {
	_, ok := it.Dict().Get(c.Args[1])
	return appendBool(dst, ok)
}

func (ex *executor) hrandfield(c *Command, it *item, dst []byte) []byte {
	return ex.random(c, it.Dict(), dst)
}

func (ex *executor) hscan(c *Command, it *item, dst []byte) []byte {
	return ex.page(c, it.Dict(), dst)
}

func (ex *executor) hset(c *Command, it *item, dst []byte) []byte {
	pairs := c.Args[1:]
	if len(pairs)%2 != 0 || c.Flags&FlagNX != 0 && len(pairs) != 2 {
		return appendError(dst, "ERR wrong number of arguments for 'hset' command")
	}
	if dst, bad := ex.elementTooLarge(it, c.Args[0], pairs, dst); bad {
		return dst
	}
	if c.Flags&FlagNX != 0 {
		if _, there := it.Dict().Get(pairs[0]); there {
			return appendInt(dst, 0)
		}
	}
	var added int64
	ex.st.Edit(it, c.Args[0], collection.KindHash, "hset", store.OfHashes, func(x *collection.Content) {
		d := collection.Dict{Content: x}
		added = d.Fill(pairs)
		for i := 0; i < len(pairs); i += 2 {
			d.SetDeadline(pairs[i], 0)
		}
	})
	return appendInt(dst, added)
}

func (ex *executor) hdel(c *Command, it *item, dst []byte) []byte {
	return ex.dictRemove(c, it, "hdel", store.OfHashes, dst)
}

// dictRemove removes names from a collection and answers how many there were.
func (ex *executor) dictRemove(c *Command, it *item, event string, class byte, dst []byte) []byte {
	d, removed := it.Dict(), int64(0)
	for _, name := range c.Args[1:] {
		if _, there := d.Get(name); there {
			removed = 1
			break
		}
	}
	if removed == 0 {
		return appendInt(dst, 0)
	}
	removed = 0
	ex.st.Edit(it, c.Args[0], it.Kind(), event, class, func(x *collection.Content) {
		for _, name := range c.Args[1:] {
			if !x.Empty() && (collection.Dict{Content: x}).Remove(name) {
				removed++
			}
		}
	})
	return appendInt(dst, removed)
}

func (ex *executor) hincr(c *Command, it *item, dst []byte) []byte {
	old := int64(0)
	if value, there := it.Dict().Get(c.Args[1]); there {
		var ok bool
		if old, ok = codec.ParseInteger(value); !ok {
			return appendError(dst, "ERR hash value is not an integer")
		}
	}
	if c.Num > 0 && old > math.MaxInt64-c.Num || c.Num < 0 && old < math.MinInt64-c.Num {
		return appendError(dst, errOverflow)
	}
	if dst, bad := ex.elementTooLarge(it, c.Args[0], c.Args[1:], dst); bad {
		return dst
	}
	value := strconv.AppendInt(nil, old+c.Num, 10)
	ex.st.Edit(it, c.Args[0], collection.KindHash, "hincrby", store.OfHashes, func(x *collection.Content) { collection.Dict{Content: x}.Fill([][]byte{c.Args[1], value}) })
	return appendInt(dst, old+c.Num)
}

func (ex *executor) hincrFloat(c *Command, it *item, dst []byte) []byte {
	old, there := it.Dict().Get(c.Args[1])
	if !there {
		old = []byte("0")
	}
	if fault := FloatFault(c.Args[2]); fault != "" {
		return appendError(dst, fault)
	}
	value, fault := addFloats(old, c.Args[2])
	if fault == errFloat {
		fault = "ERR hash value is not a float"
	}
	if fault != "" {
		return appendError(dst, fault)
	}
	if dst, bad := ex.elementTooLarge(it, c.Args[0], c.Args[1:], dst); bad {
		return dst
	}
	ex.st.Edit(it, c.Args[0], collection.KindHash, "hincrbyfloat", store.OfHashes, func(x *collection.Content) { collection.Dict{Content: x}.Fill([][]byte{c.Args[1], value}) })
	return appendBytes(dst, value)
}

func (ex *executor) hget(c *Command, it *item, dst []byte) []byte {
	value, there := it.Dict().Get(c.Args[1])
	if !there {
		return appendNil(dst)
	}
	return appendBytes(dst, value)
}

func (ex *executor) hmget(c *Command, it *item, dst []byte) []byte {
	d, size := it.Dict(), 0
	for _, name := range c.Args[1:] {
		value, _ := d.Get(name)
		size += len(value)
	}
	if size > ex.maxReply() {
		return ex.refuse(dst, "ERR the values of these fields are %d bytes, a reply can have %d", size, ex.maxReply())
	}
	dst = appendArray(reserve(dst, int64(size+elementHead*len(c.Args))), len(c.Args)-1)
	for _, name := range c.Args[1:] {
		if value, there := d.Get(name); there {
			dst = appendBytes(dst, value)
		} else {
			dst = appendNil(dst)
		}
	}
	return dst
}

func (ex *executor) hall(c *Command, it *item, dst []byte) []byte {
	d := it.Dict()
	if d.Bytes() > int64(ex.maxReply()) {
		return ex.refuse(dst, "ERR the hash has %d bytes, a reply can have %d; use HSCAN", d.Bytes(), ex.maxReply())
	}
	each := 0
	for _, f := range []Flags{FlagNames, FlagValues} {
		if c.Flags&f != 0 {
			each++
		}
	}
	if each == 2 {
		dst = reserve(dst, d.Bytes())
	} else if d.Bytes() >= largeResultBytes {
		size := int64(0)
		d.Each(func(element, value []byte) bool {
			if c.Flags&FlagValues != 0 {
				element = value
			}
			size += int64(len(element) + elementHead)
			return true
		})
		dst = reserve(dst, size)
	}
	dst = appendArray(dst, each*d.Len())
	d.Each(func(name, value []byte) bool {
		if c.Flags&FlagNames != 0 {
			dst = appendBytes(dst, name)
		}
		if c.Flags&FlagValues != 0 {
			dst = appendBytes(dst, value)
		}
		return true
	})
	return dst
}
