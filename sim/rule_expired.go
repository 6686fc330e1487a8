package sim

import (
	"github.com/raftkv/raftkv/node"
	"github.com/raftkv/raftkv/raft"
	"github.com/raftkv/raftkv/statemachine"
)

// expiredStaysExpired checks that a script's reply says a key has expired only once the committed log says so too.
// Scripts see the leader's clock, but all other requests see log time, and readsNeverGoBack covers those.
func expiredStaysExpired(w *world) *rule {
	r := &rule{name: "what was seen expired stays expired", source: "docs/clocks.md"}
	r.replied = func(o *op, p *node.Reply) {
		if o.script != scriptLook || p.Outcome != node.Applied || o.seq > 0 {
			return // a session may answer with an earlier result
		}
		res, err := statemachine.DecodeResult(p.Result)
		s, ok := readReply(res.Bytes)
		if err != nil || !ok {
			return // scriptsSeeAll judges that
		}
		at := w.truth.moment(p.Index)
		at.now = w.truth.moment(raft.Index(len(w.truth.log))).now
		for _, digit := range s.freeLeases {
			key := leaseKey(int(digit - '0'))
			if v := w.truth.model.find([]byte(key), at); v.there {
				r.broken(w, "%v saw %s expired, but a read would find it for another %d ms", o, key, v.deadline-at.millis())
			}
		}
	}
	return r
}
