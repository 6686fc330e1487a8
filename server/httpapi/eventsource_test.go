package httpapi

import (
	"testing"

	"github.com/raftkv/raftkv/server/feed"
)

// A browser's EventSource connects again by itself, but gives up for good at any
// status but 200. So a node that is starting, or full, must not end its watch.
func TestEventSourceComesBack(t *testing.T) {
	hub := feed.New(feed.Config{}, 0)
	s, base := listen(t, API{Feed: hub}) // without a Backend it is still starting
	w := open(t, base, "?prefix=a", "Accept: text/event-stream", "Last-Event-ID: 4.1")
	w.want(sse{"", "end", `{"error":"the node is still starting; /readyz says what it waits for","code":"not_ready","after":"4.1"}`})
	if _, _, ok := w.block(); ok || w.id != "" {
		t.Errorf("the stream goes on, or takes the client's place: %q", w.id)
	}
	m := newMemory(feed.Config{Subscribers: 1})
	s.Attach(API{Backend: m, Feed: m.hub})
	t.Cleanup(m.hub.Close)
	for range 3 {
		set(m, "a", "x")
	}
	open(t, base, "?prefix=a")
	w = open(t, base, "?prefix=a&after=3.0", "Accept: text/event-stream")
	if got := w.next(); got.event != "end" || got.data != `{"error":"too many subscribers to the feed of changes","code":"busy","after":"3.0"}` {
		t.Errorf("%+v", got)
	}
}

// Not every library takes an id from an event without data. The first event has both,
// so that a client that is cut off before any change goes on from there.
func TestEventSourceKnowsItsPlaceAtOnce(t *testing.T) {
	m := newMemory(feed.Config{})
	_, base := listen(t, API{Backend: m, Feed: m.hub})
	set(m, "a1", "x")
	w := open(t, base, "?prefix=a", "Accept: text/event-stream")
	first := w.next()
	if first.event != "begin" || first.id == "" || first.data != `{"after":"`+first.id+`"}` {
		t.Fatalf("%+v", first)
	}
	w.resp.Body.Close()
	set(m, "a2", "x")
	w = open(t, base, "?prefix=a", "Accept: text/event-stream", "Last-Event-ID: "+first.id)
	w.next()
	w.want(sse{"2.1", "put", `{"key":"a2","value":"x","version":2,"index":2,"command":"set"}`})
}
