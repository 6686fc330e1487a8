package statemachine

import "fmt"

// maxBlockReply bounds the replies of one block, in bytes: a few small commands
// can ask for a large value a hundred thousand times.
const maxBlockReply = 64 << 20

func init() {
	register([]operation{
		{op: OpBlock, name: "exec", level: 1, class: classWrite, most: unbounded, block: true,
			edits: noKeys, growth: transactionGrowth, undo: undoKey, control: (*Machine).block},
		{op: OpReadBlock, name: "exec", level: 1, class: classRead, most: unbounded, block: true, control: (*Machine).block},
	})
}

// inspectBlock checks the conditions and commands of a block. inner is scratch.
func inspectBlock(block, inner *Command) error {
	conditions := block.Num
	if conditions < 0 || conditions > int64(len(block.Args)/2) {
		return &refusedError{fmt.Sprintf("ERR block with %d conditions in %d arguments", conditions, len(block.Args))}
	}
	for i := range conditions {
		if _, _, ok := token(block.Args[2*i+1]); !ok {
			return &refusedError{fmt.Sprintf("ERR condition %d of a block has no token", i)}
		}
	}
	for _, b := range block.Args[2*conditions:] {
		i, err := decodeKnown(b, inner)
		if err != nil {
			return err
		}
		switch {
		case inner.Op == OpEval && block.Op == OpEvalBlock:
			if err := inspectEval(inner); err != nil {
				return err
			}
		case i.has(variesByCPU) && block.Op == OpBlock:
			return &refusedError{fmt.Sprintf("ERR '%v' can't stand inside '%v'", inner.Op, block.Op)}
		case i.class != classRead && (i.class != classWrite || block.Op == OpReadBlock) || i.block:
			return &refusedError{fmt.Sprintf("ERR '%v' can't stand inside '%v'", inner.Op, block.Op)}
		}
	}
	return nil
}

// block runs a block of commands, all at one moment: an array with the answer of
// each, errors too, or nil if a condition isn't met and nothing ran. Its bytes
// passed inspectBlock.
func (m *Machine) block(c *Command, _ *item, dst []byte) []byte {
	for i := range c.Num {
		if !m.st.holds(c.Args[2*i], c.Args[2*i+1]) {
			return appendNil(dst)
		}
	}
	commands := c.Args[2*c.Num:]
	if c.Op == OpBlock && m.st.level >= rollbackLevel {
		return m.transaction(c, commands, dst)
	}
	m.inTransaction = true
	defer func() { m.inTransaction = false }()
	dst = appendArray(dst, len(commands))
	start := len(dst)
	for _, b := range commands {
		inner := &m.nested
		switch err := inner.Decode(b); {
		case err != nil:
			dst = appendErrorf(dst, "ERR %v", err)
		case len(dst)-start > m.st.replyLimit(maxBlockReply):
			dst = appendErrorf(dst, "ERR '%v' did not run: the replies of the block before it exceed %d bytes", inner.Op, m.st.replyLimit(maxBlockReply))
		default:
			dst = m.dispatch(inner, dst)
		}
	}
	return dst
}

// transaction runs the commands of a block that writes, and rolls them back if a limit refuses one.
func (m *Machine) transaction(c *Command, commands [][]byte, dst []byte) []byte {
	s, start, n := m.st, len(dst), m.revocable(commands)
	dst = appendArray(dst, len(commands))
	first, steps := len(dst), m.steps
	s.begin()
	m.inTransaction = true
	dst = m.runUntilRefused(commands[:n], dst)
	if m.refused == "" && m.maySearchTooMuch(commands[n:]) {
		dst, n = m.runUntilRefused(commands[n:], dst), len(commands)
	}
	if m.inTransaction = false; m.refused != "" {
		s.rollback()
		if m.reclaimForRetry(c) {
			m.steps = steps
			return m.transaction(c, commands, dst[:start])
		}
		return appendError(dst[:start], "EXECABORT Transaction discarded because of: "+m.refused)
	}
	if s.held.dropped {
		// The transaction is now known to succeed. A second run needs no undo, reports its
		// changes as they happen, and carries out the removals that the first one deferred.
		s.restart()
		admitted, counter := m.admission, m.onLookup
		m.admission, m.steps, m.onLookup = admission{allowances: admitted.allowances}, steps, nil
		dst = m.runAll(commands[:n], dst[:first])
		m.admission, m.onLookup = admitted, counter
	}
	s.commit()
	return m.runAll(commands[n:], dst)
}

// runAll appends the results of commands that no limit refuses.
func (m *Machine) runAll(commands [][]byte, dst []byte) []byte {
	for _, b := range commands {
		if m.nested.Decode(b) == nil { // inspectBlock has checked it
			dst = m.dispatch(&m.nested, dst)
		}
	}
	return dst
}

// runUntilRefused appends the results of commands. m.refused is empty afterwards unless a limit stopped them.
func (m *Machine) runUntilRefused(commands [][]byte, dst []byte) []byte {
	start := len(dst)
	m.refused = ""
	for i := 0; i < len(commands) && m.refused == ""; i++ {
		m.admission.ran++
		switch err := m.nested.Decode(commands[i]); {
		case err != nil:
			dst = appendErrorf(dst, "ERR %v", err)
		case len(dst)-start > m.st.replyLimit(maxBlockReply):
			m.refusal("ERR the replies of the transaction exceed %d bytes", m.st.replyLimit(maxBlockReply))
		default:
			dst = m.dispatchRevocably(&m.nested, dst)
		}
	}
	return dst
}
