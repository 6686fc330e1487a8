package command

import (
	"container/list"
	"math/rand/v2"
	"sync"
)

// Cursors maps the SCAN cursors of this node to keys. A Redis cursor is a number, and a key does not fit into one.
//
// Cursors are random, so one from another node or from before a restart is not mistaken for a local one. Any
// connection may use a cursor, because clients have pools. It stays valid until its successor has been used, so
// that a client can retry after a lost reply.
//
// Above their memory limit, the least recently used cursor is dropped.
type Cursors struct {
	mu    sync.Mutex
	left  int // bytes that are still free
	byID  map[uint64]*list.Element
	order *list.List // of cursor, oldest use first
	draw  func() uint64
}

type cursor struct {
	id    uint64
	prev  uint64 // its predecessor in the scan
	after string
}

const (
	// CursorOverhead is about the memory of a cursor without its key: map slot, list element and value.
	CursorOverhead = 128
	// cursorBits keeps a cursor exact in clients that hold numbers as doubles.
	cursorBits = 53
)

// NewCursors returns an empty set of cursors that takes at most maxBytes of memory.
func NewCursors(maxBytes int) *Cursors {
	return &Cursors{
		left: maxBytes,
		byID: make(map[uint64]*list.Element), order: list.New(),
		draw: func() uint64 { return rand.Uint64()>>(64-cursorBits) | 1<<(cursorBits-1) },
	}
}

// Find returns the key after which the scan continues.
func (c *Cursors) Find(id uint64) (after string, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.byID[id]
	if e == nil {
		return "", false
	}
	c.order.MoveToBack(e)
	return e.Value.(cursor).after, true
}

// next returns a new cursor for a key. prev is the cursor that the client sent.
func (c *Cursors) next(prev uint64, after string) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e := c.byID[prev]; e != nil {
		c.drop(c.byID[e.Value.(cursor).prev])
	}
	id := c.draw()
	for c.byID[id] != nil {
		id = c.draw()
	}
	c.byID[id] = c.order.PushBack(cursor{id, prev, after})
	c.left -= CursorOverhead + len(after)
	for c.left < 0 && c.order.Len() > 1 {
		c.drop(c.order.Front())
	}
	return id
}

func (c *Cursors) drop(e *list.Element) {
	if e == nil {
		return
	}
	old := c.order.Remove(e).(cursor)
	c.left += CursorOverhead + len(old.after)
	delete(c.byID, old.id)
}
