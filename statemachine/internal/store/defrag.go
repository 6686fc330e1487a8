package store

import (
	"math/bits"
	"slices"
	"unsafe"

	"github.com/raftkv/raftkv/statemachine/internal/codec"
)

// Go's heap gives each size class its own spans and never moves an object, so a span stays in use for its last value.
// When value sizes change, most of the heap can be gaps that no new value fits. A round of defragmentation frees them:
//
//	count     measure how full the values of each size class keep their pages, by region of the heap
//	park      copy the values of the emptiest regions into large blocks
//	(wait)    the collector frees those spans; until then a new copy could land in their gaps
//	unpark    copy each value into an allocation of its own again, which fills other gaps or a new span
//
// No byte of a value is ever overwritten and only the collector frees memory, so a slice that a reply, event or
// snapshot holds stays valid. Addresses decide only what is copied. See docs/decisions/0034-defragmentation.md.
type defrag struct {
	phase    DefragPhase
	parking  bool
	database int // the walk's position: an index of Store.databases,
	part     int // and one of its table's parts

	classes []int
	groups  []valueGroup
	groupAt map[groupKey]int

	budget int64 // bytes that may still be parked
	block  []byte
	parked []parkedValue
}

// DefragPhase is the state of defragmentation.
type DefragPhase int

const (
	DefragIdle    DefragPhase = iota
	DefragWalking             // counting or parking
	DefragParked              // ResumeDefrag must follow once the collector has run
	DefragUnparking
)

// The layout of Go's heap. Other values would make defragmentation less effective, but not wrong.
const (
	heapPageShift = 13
	regionShift   = heapPageShift + 5 // one bit of valueGroup.pages per page
	tinyBytes     = 16                // smaller objects share their slots
	largestClass  = 32 << 10          // larger objects have their own pages
)

const (
	parkingBlockBytes = 256 << 10
	// Fullness is measured in sixteenths. Full spans reach 14, since Go wastes up to an eighth of a span.
	fullnessSteps, sparseBelow = 16, 13
	unparkPerStep              = 256
)

// groupKey names the values of one size class in one region.
type groupKey struct {
	region uintptr
	class  int
}

type valueGroup struct {
	pages uint32 // that its values touch
	bytes int32  // of their slots
	park  bool
}

func (g valueGroup) fullness() int {
	return int(g.bytes) * fullnessSteps / (bits.OnesCount32(g.pages) << heapPageShift)
}

type parkedValue struct {
	it *Item
	at *byte
}

// sizeClasses returns the sizes of the allocator's slots, as append reveals them.
func sizeClasses() (sizes []int) {
	for size := 0; size < largestClass; {
		size = cap(slices.Grow([]byte(nil), size+1))
		sizes = append(sizes, size)
	}
	return sizes
}

// StartDefrag starts a round that copies at most so many bytes at a time, unless one is running. StepDefrag does its work.
func (s *Store) StartDefrag(budget int64) {
	if s.defrag.phase == DefragIdle {
		s.defrag = defrag{phase: DefragWalking, budget: budget, classes: sizeClasses(), groupAt: make(map[groupKey]int)}
	}
}

// ResumeDefrag reports that a whole collection has run since the round reached DefragParked.
func (s *Store) ResumeDefrag() {
	if s.defrag.phase == DefragParked {
		s.defrag.phase = DefragUnparking
	}
}

// StepDefrag handles up to about a thousand keys, and returns the phase afterwards.
func (s *Store) StepDefrag() DefragPhase {
	switch d := &s.defrag; d.phase {
	case DefragWalking:
		d.walk(s.databases)
	case DefragUnparking:
		d.unpark()
	}
	return s.defrag.phase
}

// walk visits the next part of a hash table. If tables grow meanwhile it sees some keys twice, which only skews its counts.
func (d *defrag) walk(databases []*Keyspace) {
	if d.database >= len(databases) || d.parking && d.budget <= 0 {
		d.endWalk()
		return
	}
	t := &databases[d.database].keys
	if d.part >= len(t.parts) {
		d.database, d.part = d.database+1, 0
		return
	}
	p := t.parts[d.part]
	d.part += 1 << (t.depth - p.depth)
	for _, it := range p.items {
		if it != nil {
			d.visit(it)
		}
	}
}

func (d *defrag) visit(it *Item) {
	value := it.contiguous()
	size := len(value)
	if it.keyLen&valueRoom != 0 {
		size = roomFor(size)
	}
	if size <= tinyBytes || size > largestClass {
		return
	}
	class, _ := slices.BinarySearch(d.classes, size)
	at := uintptr(unsafe.Pointer(unsafe.SliceData(value)))
	key := groupKey{at >> regionShift, class}
	i, known := d.groupAt[key]
	if d.parking {
		if known && d.groups[i].park {
			d.park(it, value)
		}
		return
	}
	if !known {
		i = len(d.groups)
		d.groupAt[key], d.groups = i, append(d.groups, valueGroup{})
	}
	slot := d.classes[class]
	for page := at >> heapPageShift; page <= (at+uintptr(slot)-1)>>heapPageShift; page++ {
		d.groups[i].pages |= 1 << (page % 32)
	}
	d.groups[i].bytes += int32(slot)
}

func (d *defrag) endWalk() {
	switch {
	case !d.parking && d.chooseGroups():
		d.parking, d.database, d.part = true, 0, 0
	case len(d.parked) > 0:
		*d = defrag{phase: DefragParked, parked: d.parked}
	default:
		*d = defrag{}
	}
}

// chooseGroups marks the emptiest groups that the budget allows, and reports whether there are any.
func (d *defrag) chooseGroups() (any bool) {
	var allowed [sparseBelow]int64 // bytes to park, by fullness
	for _, g := range d.groups {
		if f := g.fullness(); f < sparseBelow {
			allowed[f] += int64(g.bytes)
		}
	}
	left := d.budget
	for f := range allowed {
		allowed[f] = min(allowed[f], left)
		left -= allowed[f]
	}
	for i, g := range d.groups {
		if f := g.fullness(); f < sparseBelow && allowed[f] >= int64(g.bytes) {
			allowed[f] -= int64(g.bytes)
			d.groups[i].park, any = true, true
		}
	}
	return any
}

func (d *defrag) park(it *Item, value []byte) {
	if len(d.block) < len(value) {
		d.block = make([]byte, parkingBlockBytes)
	}
	n := copy(d.block, value)
	it.relocate(d.block[:n:n])
	d.parked = append(d.parked, parkedValue{it, &d.block[0]})
	d.block, d.budget = d.block[n:], d.budget-int64(n+int(unsafe.Sizeof(parkedValue{})))
}

// unpark takes values out of their blocks, in which overwritten ones would leave gaps for good.
func (d *defrag) unpark() {
	n := min(len(d.parked), unparkPerStep)
	for _, p := range d.parked[:n] {
		if value := p.it.contiguous(); unsafe.SliceData(value) == p.at {
			p.it.relocate(codec.Clone(value))
		}
	}
	clear(d.parked[:n])
	if d.parked = d.parked[n:]; len(d.parked) == 0 {
		*d = defrag{}
	}
}

// contiguous returns the bytes of a value that is one allocation: a string that is not in pages, or a small collection.
func (it *Item) contiguous() []byte {
	if it.keyLen&valueLarge == 0 {
		return unsafe.Slice(it.data, it.valueLen)
	}
	if l := it.Long(); l != nil && !l.Paged() {
		return it.Value()
	}
	return nil
}

// relocate replaces the result of contiguous with a copy.
func (it *Item) relocate(value []byte) {
	c := it.Content()
	if l := it.Long(); l != nil {
		c.Large = l.At(value)
	} else {
		c.Flat = value
	}
	it.setContent(c)
}
