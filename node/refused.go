package node

import "errors"

// Repeated reports whether clients of Redis repeat by themselves what was refused
// with err, and with it the whole pipeline: see docs/decisions/0003-refused-pipelines.md.
// Load, a full disk and a bug are not among those reasons.
func Repeated(err error) bool {
	return !isBusy(err) && !errors.Is(err, ErrNoSpace) && !errors.Is(err, ErrInternal)
}

// noteRefused makes requests refuse that stand behind one that surely did nothing.
// Those that were started go on: nobody can take them back.
func (r *Replica) noteRefused(c *Conn, err error) {
	l := &c.lane
	if l.refused != nil || err == nil || !Repeated(err) {
		return
	}
	l.refused = err
	if l.waiting.len() > 0 {
		r.markDirty(c)
	}
}
