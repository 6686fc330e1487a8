package statemachine

import (
	"slices"

	"github.com/raftkv/raftkv/statemachine/internal/collection"
	"github.com/raftkv/raftkv/statemachine/internal/store"
)

// Operations that read or set hash fields and change their TTLs.
const (
	OpHGetDel Op = 134 // (key, field...): the values, which are removed
	OpHGetEx  Op = 135 // (key, field...): the values; FlagIn, FlagAt or FlagPersist, and num, set their TTL
	OpHSetEx  Op = 143 // (key, field, value...): 1, or 0 if FlagNX or FlagXX fails for a field; FlagIn, FlagAt or FlagKeepTTL, and num
)

func init() {
	register([]operation{
		{op: OpHGetDel, name: "hgetdel", level: 6, class: classWrite, least: 2, most: unbounded, key: hashKey, frees: true,
			edits: firstKey, growth: addsNothing, undo: undoArguments, run: (*executor).hgetDel},
		{op: OpHGetEx, name: "hgetex", level: 6, class: classWrite, flags: FlagIn | FlagAt | FlagPersist, least: 2, most: unbounded, key: hashKey,
			edits: firstKey, growth: addsTTLs(checkNewTTLs, 1), undo: undoArguments, run: (*executor).hgetEx},
		{op: OpHSetEx, name: "hsetex", level: 6, class: classWrite, flags: FlagIn | FlagAt | FlagKeepTTL | FlagNX | FlagXX, least: 3, most: unbounded, key: hashKey,
			edits: firstKey, growth: addsTTLs(always(checkLimit), 2), undo: undoPairs, run: (*executor).hsetEx},
	})
}

// checkNewTTLs lets HGETEX run above maxmemory, as in Redis. A first TTL enlarges a small hash, so the hard limit applies.
func checkNewTTLs(c *Command) memoryCheck {
	if c.Flags&(FlagIn|FlagAt) != 0 {
		return checkHardLimit
	}
	return checkNothing
}

func (ex *executor) hgetDel(c *Command, it *item, dst []byte) []byte {
	from, d := len(dst), it.Dict()
	dst = ex.hmget(c, it, dst) // checks the size of the reply, and allocates it
	if ResultKind(dst[from]) == ResultError || !slices.ContainsFunc(c.Args[1:], d.Has) {
		return dst
	}
	dst = appendArray(dst[:from], len(c.Args)-1) // a repeated field answers nil
	ex.st.Edit(it, c.Args[0], collection.KindHash, "hdel", store.OfHashes, func(x *collection.Content) {
		d := collection.Dict{Content: x}
		for _, name := range c.Args[1:] {
			if value, there := d.Get(name); there {
				dst = appendBytes(dst, value)
				d.Remove(name)
			} else {
				dst = appendNil(dst)
			}
		}
	})
	return dst
}

func (ex *executor) hgetEx(c *Command, it *item, dst []byte) []byte {
	if c.Flags == 0 {
		return ex.hmget(c, it, dst)
	}
	deadline, event := int64(0), "hpersist"
	if c.Flags != FlagPersist {
		at, passed, fault := ex.st.fieldDeadline(c)
		switch {
		case fault != "":
			return appendError(dst, fault)
		case passed:
			return ex.hgetDel(c, it, dst)
		}
		deadline, event = at, "hexpire"
	}
	from, d := len(dst), it.Dict()
	dst = ex.hmget(c, it, dst)
	changes := func(name []byte) bool { return d.Has(name) && (deadline != 0 || d.Deadline(name) != 0) }
	if ResultKind(dst[from]) == ResultError || !slices.ContainsFunc(c.Args[1:], changes) {
		return dst
	}
	ex.st.Edit(it, c.Args[0], collection.KindHash, event, store.OfHashes, func(x *collection.Content) {
		d := collection.Dict{Content: x}
		for _, name := range c.Args[1:] {
			if d.Has(name) {
				d.SetDeadline(name, deadline)
			}
		}
	})
	return dst
}

func (ex *executor) hsetEx(c *Command, it *item, dst []byte) []byte {
	s, key, pairs := ex.st, c.Args[0], c.Args[1:]
	timed := c.Flags&(FlagIn|FlagAt) != 0
	if len(pairs)%2 != 0 || timed && c.Flags&FlagKeepTTL != 0 {
		return appendError(dst, errSyntax)
	}
	deadline, passed, fault := int64(0), false, ""
	if timed {
		deadline, passed, fault = s.fieldDeadline(c)
	}
	if fault != "" {
		return appendError(dst, fault)
	}
	if dst, bad := ex.elementTooLarge(it, key, pairs, dst); bad {
		return dst
	}
	for i := 0; i < len(pairs) && c.Flags&(FlagNX|FlagXX) != 0; i += 2 {
		if !allowsPresence(c.Flags, it.Dict().Has(pairs[i])) {
			return appendInt(dst, 0)
		}
	}
	it = s.Edit(it, key, collection.KindHash, "hset", store.OfHashes, func(x *collection.Content) {
		d := collection.Dict{Content: x}
		d.Fill(pairs)
		for i := 0; i < len(pairs) && !passed && c.Flags&FlagKeepTTL == 0; i += 2 {
			d.SetDeadline(pairs[i], deadline)
		}
	})
	switch {
	case passed: // as in Redis, the fields are set and then deleted
		s.Edit(it, key, collection.KindHash, "hdel", store.OfHashes, func(x *collection.Content) {
			for i := 0; i < len(pairs); i += 2 {
				collection.Dict{Content: x}.Remove(pairs[i])
			}
		})
	case timed:
		s.noted(it, "hexpire", store.OfHashes)
	}
	return appendInt(dst, 1)
}
