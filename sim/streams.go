package sim

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/raftkv/raftkv/statemachine"
)

// What the model knows of streams and their groups. Times of deliveries are left out.

// journal is a stream.
type journal struct {
	last    statemachine.StreamID
	entries []drop
	groups  []circle
}

// drop is an entry.
type drop struct {
	id   statemachine.StreamID
	body []string
}

// circle is a group of consumers.
type circle struct {
	name    string
	last    statemachine.StreamID
	members []string
	pending []pending // by id
}

type pending struct {
	id statemachine.StreamID
	of string
}

func above(a, b statemachine.StreamID) bool { return a.MS > b.MS || a.MS == b.MS && a.Seq > b.Seq }

// copy is a journal to change.
func (f *journal) copy() *journal {
	c := journal{last: f.last, entries: slices.Clone(f.entries), groups: slices.Clone(f.groups)}
	for i := range c.groups {
		c.groups[i].members = slices.Clone(c.groups[i].members)
		c.groups[i].pending = slices.Clone(c.groups[i].pending)
	}
	return &c
}

// journal is a copy of the stream, an empty one if the key is missing.
func (v version) journal() *journal {
	if v.pile == nil || v.pile.journal == nil {
		return &journal{}
	}
	return v.pile.journal.copy()
}

func (m *model) write(key []byte, t moment, old version, f *journal) {
	m.keep(key, t, version{pile: &pile{kind: "stream", journal: f}}, old.deadline)
}

func (f *journal) group(name []byte) *circle {
	for i := range f.groups {
		if f.groups[i].name == string(name) {
			return &f.groups[i]
		}
	}
	return nil
}

func (f *journal) find(id statemachine.StreamID) *drop {
	for i := range f.entries {
		if f.entries[i].id == id {
			return &f.entries[i]
		}
	}
	return nil
}

// behind are the entries above an id, at most so many unless that is 0.
func (f *journal) behind(id statemachine.StreamID, most int64) (out []drop) {
	for _, e := range f.entries {
		if above(e.id, id) && (most == 0 || int64(len(out)) < most) {
			out = append(out, e)
		}
	}
	return out
}

func (d *drop) result() statemachine.Result {
	return resArray(resBytes(d.id.String()), resList(d.body))
}

func resDrops(all []drop) statemachine.Result {
	out := make([]statemachine.Result, 0, len(all))
	for i := range all {
		out = append(out, all[i].result())
	}
	return resArray(out...)
}

func (g *circle) join(name string) {
	if !slices.Contains(g.members, name) {
		g.members = append(g.members, name)
		slices.Sort(g.members)
	}
}

func id(b []byte) statemachine.StreamID {
	id, _ := statemachine.ParseStreamID(b, 0)
	return id
}

// says is the error that was answered if it begins like this: the rest are words of the state.
func says(got *statemachine.Result, begin string) statemachine.Result {
	if got.Kind == statemachine.ResultError && strings.HasPrefix(string(got.Bytes), begin) {
		return *got
	}
	return resError(begin)
}

func (m *model) stream(t moment, c *statemachine.Command, old version, got *statemachine.Result) (want statemachine.Result, known bool) {
	f, n, key := old.journal(), int64(0), c.Args[0]
	switch c.Op {
	case statemachine.OpXAdd: // clients leave the id to the state
		next := statemachine.StreamID{MS: uint64(t.millis() + t.offset)}
		if !above(next, f.last) {
			next = statemachine.StreamID{MS: f.last.MS, Seq: f.last.Seq + 1}
		}
		var body []string
		for _, b := range c.Args[3:] {
			body = append(body, string(b))
		}
		f.last, f.entries = next, append(f.entries, drop{next, body})
		if most, _ := strconv.Atoi(string(c.Args[2])); c.Flags&statemachine.FlagMaxLen != 0 && len(f.entries) > most {
			f.entries = f.entries[len(f.entries)-most:]
		}
		m.write(key, t, old, f)
		return resBytes(next.String()), true
	case statemachine.OpXDel:
		for _, b := range c.Args[1:] {
			if f.find(id(b)) != nil {
				f.entries = slices.DeleteFunc(f.entries, func(d drop) bool { return d.id == id(b) })
				n++
			}
		}
	case statemachine.OpXLen:
		return resInt(int64(len(f.entries))), true
	case statemachine.OpXRange: // clients ask for all
		return resDrops(f.entries), true
	case statemachine.OpXGroupCreate: // with FlagMake, from the beginning or the end
		if f.group(c.Args[1]) != nil {
			return resError("BUSYGROUP Consumer Group name already exists"), true
		}
		g := circle{name: string(c.Args[1])}
		if string(c.Args[2]) == "$" {
			g.last = f.last
		}
		f.groups = append(f.groups, g)
		m.write(key, t, old, f)
		return resOK(), true
	case statemachine.OpXAck:
		if g := f.group(c.Args[1]); g != nil {
			for _, b := range c.Args[2:] {
				was := len(g.pending)
				g.pending = slices.DeleteFunc(g.pending, func(p pending) bool { return p.id == id(b) })
				n += int64(was - len(g.pending))
			}
		}
	case statemachine.OpXGroupDestroy:
		if !old.there {
			return says(got, "ERR The XGROUP subcommand requires the key to exist"), true
		}
		if f.group(c.Args[1]) != nil {
			f.groups = slices.DeleteFunc(f.groups, func(g circle) bool { return g.name == string(c.Args[1]) })
			n++
		}
	case statemachine.OpXAutoClaim: // whatever it is idle
		return m.claim(t, c, old, got), true
	case statemachine.OpXPending:
		g := f.group(c.Args[1])
		switch {
		case g == nil:
			return says(got, "NOGROUP "), true
		case len(g.pending) == 0:
			return resArray(resInt(0), resNil(), resNil(), resNil()), true
		}
		var of []statemachine.Result
		for _, name := range g.members {
			has := 0
			for _, p := range g.pending {
				has += int(b2i(p.of == name))
			}
			if has > 0 {
				of = append(of, resArray(resBytes(name), resBytes(strconv.Itoa(has))))
			}
		}
		first, last := g.pending[0].id, g.pending[len(g.pending)-1].id
		return resArray(resInt(int64(len(g.pending))), resBytes(first.String()), resBytes(last.String()), resArray(of...)), true
	default:
		return want, false
	}
	if n > 0 {
		m.write(key, t, old, f)
	}
	return resInt(n), true
}

// claim gives a consumer what is pending from an entry on, and forgets what was removed.
func (m *model) claim(t moment, c *statemachine.Command, old version, got *statemachine.Result) statemachine.Result {
	f := old.journal()
	g := f.group(c.Args[1])
	if g == nil {
		return says(got, "NOGROUP ")
	}
	var taken []drop
	var lost []string
	next := statemachine.StreamID{}
	kept := g.pending[:0:0]
	for _, p := range g.pending {
		d := f.find(p.id)
		switch full := uint64(len(taken)+len(lost)) == c.Seq; {
		case above(id(c.Args[3]), p.id):
		case full:
			if next == (statemachine.StreamID{}) {
				next = p.id
			}
		case d == nil:
			lost = append(lost, p.id.String())
			continue
		default:
			taken = append(taken, *d)
			p.of = string(c.Args[2])
		}
		kept = append(kept, p)
	}
	g.pending = kept
	g.join(string(c.Args[2]))
	m.write(c.Args[0], t, old, f)
	return resArray(resBytes(next.String()), resDrops(taken), resList(lost))
}

// xread reads one stream.
func (m *model) xread(t moment, c *statemachine.Command) statemachine.Result {
	v := m.find(c.Args[0], t)
	if v.there && v.holds() != "stream" {
		return resError(wrongType)
	}
	f := v.journal()
	after := f.last
	if string(c.Args[1]) != "$" {
		after = id(c.Args[1])
	}
	all := f.behind(after, c.Num)
	if len(all) == 0 {
		return resNil()
	}
	return resArray(resBytes(string(c.Args[0])), resDrops(all))
}

// xreadGroup reads one stream for a consumer: what nobody got yet, or what it has and did not acknowledge.
func (m *model) xreadGroup(t moment, c *statemachine.Command) statemachine.Result {
	key, who := c.Args[2], string(c.Args[1])
	old := m.find(key, t)
	if old.there && old.holds() != "stream" {
		return resError(wrongType)
	}
	f := old.journal()
	g := f.group(c.Args[0])
	if g == nil {
		return resError(fmt.Sprintf("NOGROUP No such key '%s' or consumer group '%s' in XREADGROUP with GROUP option", key, c.Args[0]))
	}
	var out []statemachine.Result
	if string(c.Args[3]) == ">" {
		fresh := f.behind(g.last, c.Num)
		if len(fresh) == 0 {
			if !m.serving {
				g.join(who)
				m.write(key, t, old, f)
			}
			return resNil()
		}
		for i := range fresh {
			out = append(out, fresh[i].result())
			g.pending = append(g.pending, pending{fresh[i].id, who})
			g.last = fresh[i].id
		}
	} else {
		for _, p := range g.pending {
			if p.of != who || !above(p.id, id(c.Args[3])) || c.Num > 0 && int64(len(out)) == c.Num {
				continue
			}
			if d := f.find(p.id); d != nil {
				out = append(out, d.result())
			} else {
				out = append(out, resArray(resBytes(p.id.String()), resNil()))
			}
		}
	}
	g.join(who)
	m.write(key, t, old, f)
	return resArray(resBytes(string(key)), resArray(out...))
}
