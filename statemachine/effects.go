package statemachine

import (
	"encoding/binary"
	"fmt"

	"github.com/zeebo/xxh3"
)

// What a script did goes through the log, not its text: nothing has to run alike on
// all nodes for ever. The leader runs it over a View of its newest state and proposes
// OpEffects directly behind the entry that the view was made of:
//
//	num      the time that the script saw, which is this entry's: so times to live agree
//	seq      the index of this entry
//	origin   empty, or the session, number and request that it answers
//	result   what the client gets
//	command… the writes that changed something, in their order
//
// Each write meets the very state that the script saw, and does the same again.

// origin is the write of a session that a script was.
type origin struct {
	session int64
	seq     uint64
	request xxh3.Uint128
}

func init() {
	register([]operation{
		{op: OpEffects, name: "effects", level: scriptLevel, class: classEffects, least: 2, most: unbounded, control: (*Machine).effects},
	})
}

func (o *origin) append(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(o.session))
	dst = binary.AppendUvarint(dst, o.seq)
	dst = binary.LittleEndian.AppendUint64(dst, o.request.Hi)
	return binary.LittleEndian.AppendUint64(dst, o.request.Lo)
}

func readOrigin(b []byte) (o origin, ok bool) {
	session, n := binary.Uvarint(b)
	if n <= 0 {
		return o, false
	}
	b = b[n:]
	seq, n := binary.Uvarint(b)
	if n <= 0 || len(b) != n+16 || seq == 0 {
		return o, false
	}
	b = b[n:]
	return origin{int64(session), seq, xxh3.Uint128{Hi: binary.LittleEndian.Uint64(b), Lo: binary.LittleEndian.Uint64(b[8:])}}, true
}

// maxEffectsDepth bounds arrays in arrays in the result of OpEffects. It is a constant of the format.
const maxEffectsDepth = 8

func checkEffectsResult(b []byte) error {
	return new(Result).decodeAll(b, maxResultDepth-maxEffectsDepth, new([]Result))
}

// inspectEffects checks what a script did. inner is scratch.
func inspectEffects(c, inner *Command) error {
	if _, ok := readOrigin(c.Args[0]); !ok && len(c.Args[0]) > 0 {
		return &refusedError{"ERR effects of a script without a valid origin"}
	}
	if err := checkEffectsResult(c.Args[1]); err != nil {
		return &refusedError{"ERR effects of a script: " + err.Error()}
	}
	for _, b := range c.Args[2:] {
		i, err := decodeKnown(b, inner)
		if err != nil {
			return err
		}
		if i.class != classWrite || i.block {
			return &refusedError{fmt.Sprintf("ERR '%v' can't stand inside '%v'", inner.Op, c.Op)}
		}
	}
	return nil
}

// effects does what a script did, all of it, and answers what it answered.
func (m *Machine) effects(c *Command, _ *item, dst []byte) []byte {
	s := m.st
	// Leaders see to that. Should one be wrong, nothing happens, on all nodes alike.
	if c.Seq != uint64(s.Applied.Index) || c.Num != int64(s.Now) {
		return appendErrorf(dst, "ERR the script ran for entry %d at time %d, this is entry %d at time %d; it did nothing", c.Seq, c.Num, s.Applied.Index, s.Now)
	}
	m.steps = 0
	for _, b := range c.Args[2:] {
		if m.nested.Decode(b) == nil { // inspectEffects has looked
			m.waste = m.dispatch(&m.nested, m.waste[:0])
		}
	}
	if cap(m.waste) > maxWaste {
		m.waste = nil
	}
	if o, ok := readOrigin(c.Args[0]); ok {
		s.answered(o, c.Args[1])
	}
	return append(dst, c.Args[1]...)
}

// maxWaste is the room for results that nobody reads which stays from one script to the next.
const maxWaste = 64 << 10

// answered keeps the result of a script that was a write of a session.
func (s *state) answered(o origin, result []byte) {
	if e := s.session(o.session); e != nil && o.seq == e.last+1 {
		s.touch(e)
		s.keep(e, o.request, result)
	}
}
