package statemachine

import (
	"github.com/zeebo/xxh3"

	"github.com/raftkv/raftkv/statemachine/internal/store"
)

// listener connects the store to snapshots, WATCH, blocked clients, eviction and keyspace events.
type listener struct{ s *state }

func (l listener) BeforeChange(ks *store.Keyspace, it *item) { l.s.view.keepKey(ks, it) }

func (l listener) BeforeFlush(ks *store.Keyspace) {
	l.s.flushed()
	l.s.view.keepAll(ks)
}

func (l listener) Created(key xxh3.Uint128) { l.s.born(key) }

func (l listener) Touched(it *item) {
	l.s.view.stored(it)
	l.s.touched(it)
}

func (l listener) Used(it *item) {
	t := l.s.tracking
	t.to.Touch(usageKey(l.s.selected(), it), l.s.Applied.Index, t.replicated)
}

func (l listener) Changed(it *item, event string, class byte) { l.s.changed(it, event, class) }

func (l listener) Noted(it *item, event string, class byte) { l.s.noted(it, event, class) }

func (l listener) Removed(key, event string, class byte) { l.s.gone(key, event, class) }

func (l listener) Flushed() {
	if s := l.s; s.observe != nil {
		s.observe(Change{Kind: ChangeFlush, pages: s.pagesOf(nil), DB: s.selected(), Index: s.Applied.Index, Time: s.Now})
	}
}
