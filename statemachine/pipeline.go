package statemachine

import (
	"fmt"
	"slices"
)

// OpPipeline (id, kinds, command...) runs consecutive commands of one client, so that blocking commands whose
// elements are ready can share a commit. kinds has a byte per command, which is not 0 for a blocking one.
//
// It stops before the first blocking command that would wait, and once its results exceed pipelineResultBytes.
// It answers an array with the results of the commands that ran, and reports that under id as OpWait does.
// It is no transaction: each command has its own limits, and blocked clients are served after each.
const OpPipeline Op = 188

// pipelineResultBytes is a constant of the format.
const pipelineResultBytes = 64 << 10

func init() {
	register([]operation{
		{op: OpPipeline, name: "pipeline", level: PipelineLevel, class: classPlain, least: 3, most: unbounded, control: (*Machine).pipeline},
	})
}

// InPipeline reports whether OpPipeline may carry the operation.
func (o Op) InPipeline() bool {
	i := o.info()
	return (i.class == classRead || i.class == classWrite) && !i.block && !i.has(variesByCPU)
}

// inspectPipeline checks the commands of an OpPipeline. inner is scratch.
func inspectPipeline(c, inner *Command) error {
	kinds, commands := c.Args[1], c.Args[2:]
	if len(kinds) != len(commands) {
		return &refusedError{fmt.Sprintf("ERR pipeline with %d kinds for %d commands", len(kinds), len(commands))}
	}
	for i, b := range commands {
		if _, err := decodeKnown(b, inner); err != nil {
			return err
		}
		if !inner.Op.InPipeline() || kinds[i] != 0 && inner.awaited() == nil {
			return &refusedError{fmt.Sprintf("ERR '%v' is not allowed inside '%v'", inner.Op, c.Op)}
		}
	}
	return nil
}

func (m *Machine) pipeline(c *Command, _ *item, dst []byte) []byte {
	kinds, commands := c.Args[1], c.Args[2:]
	start, ran := len(dst), 0
	for ; ran < len(commands) && len(dst)-start <= pipelineResultBytes && m.nested.Decode(commands[ran]) == nil; ran++ {
		from := len(dst)
		m.steps = 0
		m.beginAdmission()
		if dst = m.dispatch(&m.nested, dst); kinds[ran] != 0 && isNil(dst[from:]) {
			dst = dst[:from]
			break
		}
		m.serve()
	}
	dst = slices.Insert(dst, start, appendArray(nil, ran)...)
	if m.waitEnded != nil { // the reply may be lost on its way
		m.waitEnded(c.Args[0], slices.Clone(dst[start:]))
	}
	return dst
}
