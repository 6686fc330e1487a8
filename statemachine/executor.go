package statemachine

import "fmt"

// executor is the receiver of the handlers of reads and writes. It has the state, and what limits
// and counts the running request. It cannot run other commands: that takes the Machine.
type executor struct {
	st *state

	admission   admission
	evicted     uint64 // see Memory
	outOfMemory uint64 // see Memory.Refused
	steps       int64  // see goThrough
	refused     string // the error of the last refusal, see refuse

	onLookup func(found bool) // see OnLookup
	reading  bool             // the lookups of the running command count

	searcher func(s Scores, question [][]byte, dst []byte) []byte // see OnSearch

	found  []string // scratch of scan
	counts hllCounts
}

// refuse appends the error of a limit that Redis does not have, and aborts the enclosing transaction
// or script. The command itself must not have changed anything.
func (ex *executor) refuse(dst []byte, format string, args ...any) []byte {
	return appendError(dst, ex.refusal(format, args...))
}

// refusal is refuse for a caller that returns the text.
func (ex *executor) refusal(format string, args ...any) string {
	ex.refused = fmt.Sprintf(format, args...)
	return ex.refused
}
