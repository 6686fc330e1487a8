package httpapi

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/server/feed"
	"github.com/raftkv/raftkv/statemachine"
)

func TestLongValuesAreEncodedInPieces(t *testing.T) {
	m := newMemory(feed.Config{})
	s, base := listen(t, API{Backend: m, Feed: m.hub})
	watch := open(t, base, "")
	for _, value := range []string{
		strings.Repeat("v", valuePiece), strings.Repeat("\x00\"\"<\n", valuePiece),
		"v" + strings.Repeat("€", valuePiece), strings.Repeat("\xff", 2*valuePiece+1),
	} {
		set(m, `k"`, value)
		items, _ := listed(t, s, "")
		for _, doc := range []string{ask(t, s, "GET /v1/kv/k%22\nAccept: application/json").Body.String(), watch.next().data} {
			var it item
			if err := json.Unmarshal([]byte(doc), &it); err != nil {
				t.Fatalf("%.80s: %v", doc, err)
			}
			items = append(items, it)
		}
		for i, it := range items {
			if got, _, _ := bytesOf("value", it.Value, it.ValueBase64); string(got) != value || *it.Key != `k"` || len(items) != 3 {
				t.Errorf("item %d of %d: %.20q of %d bytes, want %.20q of %d", i, len(items), got, len(got), value, len(value))
			}
		}
	}
}

func TestEscapesCountTowardTheResponseBudget(t *testing.T) {
	for element, fits := range map[string]bool{"v": true, "\x00": false} {
		result := statemachine.AppendArray(nil, 10)
		for range 10 {
			result = statemachine.AppendResult(result, statemachine.Result{Kind: statemachine.ResultBytes, Bytes: []byte(strings.Repeat(element, 10_000))})
		}
		x := &exchange{api: newAPI(API{ResponseBytes: 1 << 20}, nil, nil)}
		x.account = x.Pool.Open(nil)
		if f := x.reserveJSON(result); (f == nil) != fits {
			t.Errorf("elements of %q: %v", element, f)
		}
	}
}
