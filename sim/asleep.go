package sim

import (
	"slices"
	"strings"

	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/statemachine"
)

// What the model knows of those who wait for an element: a list in the order of waiting, tried from its
// beginning for every key that an entry changed.

// asleep is a command that waits.
type asleep struct {
	id      string
	command statemachine.Command // of one key
	key     string
	kind    string // what it waits for
}

// ended is what a node is told of a wait: the result, or "" for none.
type ended struct{ id, result string }

// inOrder sorts by id.
func inOrder(all []ended) []ended {
	all = slices.Clone(all)
	slices.SortFunc(all, func(a, b ended) int { return strings.Compare(a.id, b.id) })
	return all
}

// begins is called before each entry. In a new term nobody waits, and a stream that has expired ends waits for its groups.
func (m *model) begins(t moment, term raft.Term) {
	m.changed, m.told = m.changed[:0], m.told[:0]
	if m.term != term {
		m.term = term
		m.unwait("")
	}
	for _, x := range m.waits {
		if v := newest(m.keys[x.key], t.index); v.there && !m.find([]byte(x.key), t).there {
			m.changed = append(m.changed, x.key)
		}
	}
}

// wait runs a command, and lets it wait if there is nothing for it.
func (m *model) wait(t moment, c *statemachine.Command, got *statemachine.Result) (want statemachine.Result, known bool) {
	x := asleep{id: string(c.Args[0])}
	if x.command.Decode(c.Args[1]) != nil {
		return want, false
	}
	want, known = m.run(t, &x.command, got)
	if !known || want.Kind != statemachine.ResultNil {
		m.told = append(m.told, ended{x.id, string(statemachine.AppendResult(nil, want))})
		return want, known
	}
	at := 0
	switch x.command.Op {
	case statemachine.OpZPop:
		x.kind = "zset"
	case statemachine.OpXRead:
		x.kind = "stream"
		if string(x.command.Args[1]) == "$" { // the end as it is now
			x.command.Args[1] = []byte(m.find(x.command.Args[0], t).journal().last.String())
		}
	case statemachine.OpXReadGroup:
		x.kind, at = "stream", 2
	default:
		x.kind = "list"
	}
	x.key = string(x.command.Args[at])
	m.waits = append(m.waits, x)
	return resOK(), true
}

// unwait ends the waits whose ids begin so, and tells how many there were.
func (m *model) unwait(prefix string) int64 {
	var gone []ended
	m.waits = slices.DeleteFunc(m.waits, func(x asleep) bool {
		if strings.HasPrefix(x.id, prefix) {
			gone = append(gone, ended{id: x.id})
			return true
		}
		return false
	})
	m.told = append(m.told, gone...)
	if len(gone) == 0 && prefix != "" {
		m.told = append(m.told, ended{id: prefix})
	}
	return int64(len(gone))
}

// serve is called behind each entry.
func (m *model) serve(t moment) {
	m.serving = true
	defer func() { m.serving = false }()
	for ; len(m.changed) > 0; m.changed = m.changed[1:] {
		for _, x := range slices.Clone(m.waits) {
			if x.key != m.changed[0] {
				continue
			}
			result := resNil()
			if m.find([]byte(x.key), t).holds() == x.kind || x.command.Op == statemachine.OpXReadGroup {
				result, _ = m.run(t, &x.command, &statemachine.Result{})
			}
			if result.Kind != statemachine.ResultNil {
				m.waits = slices.DeleteFunc(m.waits, func(y asleep) bool { return x.id == y.id })
				m.told = append(m.told, ended{x.id, string(statemachine.AppendResult(nil, result))})
			}
		}
	}
}
