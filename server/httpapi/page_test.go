package httpapi

import (
	"bufio"
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftkv/raftkv/server/feed"
)

// looked is a server that shows the views 1 to 3, and then nothing new until the request ends.
func looked(t *testing.T) (s *Server, m *memoryNode) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	m = newMemory(feed.Config{})
	s = New(ln, Config{
		Live: func() error { return nil }, Ready: func() error { return nil }, Status: func(context.Context) (any, error) { return nil, nil },
		Metrics: prometheus.NewRegistry(), Log: slog.New(slog.DiscardHandler),
		View: func(ctx context.Context, seq uint64) ([]byte, uint64, error) {
			if seq == 3 {
				<-ctx.Done()
			}
			return fmt.Appendf(nil, `{"seq":%d}`, seq+1), seq + 1, ctx.Err()
		},
	})
	s.Attach(API{Backend: m, Feed: m.hub})
	return s, m
}

// What browsers get needs nothing from elsewhere, and runs nothing that somebody put into it. Programs get
// JSON, as before there was a page.
func TestPageIsForBrowsers(t *testing.T) {
	s, _ := looked(t)
	if w := ask(t, s, "GET /"); !strings.HasPrefix(w.Body.String(), "{") || w.Header().Get("Content-Type") != "application/json" {
		t.Errorf("a program gets %s: %.80s", w.Header().Get("Content-Type"), w.Body)
	}
	w := ask(t, s, "GET /\nAccept: text/html,application/xhtml+xml,*/*;q=0.8")
	index := w.Body.String()
	if w.Code != 200 || !strings.HasPrefix(w.Header().Get("Content-Type"), "text/html") {
		t.Fatalf("a browser gets %d %s", w.Code, w.Header().Get("Content-Type"))
	}
	policy := w.Header().Get("Content-Security-Policy")
	if !strings.HasPrefix(policy, "default-src 'none'; script-src 'self'; style-src 'self'") || strings.Contains(policy, "unsafe") {
		t.Errorf("the policy lets in too much: %s", policy)
	}
	kinds := map[string]string{".js": "text/javascript", ".css": "text/css", ".svg": "image/svg+xml"}
	parts := regexp.MustCompile(`(?:src|href)="(page/[^"]+)"`).FindAllStringSubmatch(index, -1)
	if len(parts) < 3 {
		t.Fatalf("the page has the parts %q", parts)
	}
	for i := 0; i < len(parts); i++ {
		name := parts[i][1]
		w := ask(t, s, "GET /"+name)
		if kind := kinds[name[strings.LastIndex(name, "."):]]; w.Code != 200 || !strings.HasPrefix(w.Header().Get("Content-Type"), kind) {
			t.Errorf("GET /%s: %d %s, want %s", name, w.Code, w.Header().Get("Content-Type"), kind)
		}
		for _, m := range regexp.MustCompile(`from '\./([^']+)'`).FindAllStringSubmatch(w.Body.String(), -1) {
			if len(parts) < 20 {
				parts = append(parts, []string{"", "page/" + m[1]})
			}
		}
		index += w.Body.String()
	}
	if m := regexp.MustCompile(`(?i)innerHTML|outerHTML|insertAdjacentHTML|document\.write|<script>|<style| on[a-z]+="|https?://[^$w]`).FindString(index); m != "" {
		t.Errorf("the page has %q: text of users could become markup, or the policy forbids it", m)
	}
	if w := ask(t, s, "GET /page/..%2Fpage.go"); w.Code != http.StatusNotFound {
		t.Errorf("a file beside the page: %d", w.Code)
	}
}

func TestLookAtTheCluster(t *testing.T) {
	s, m := looked(t)
	if w := ask(t, s, "GET /status/live"); w.Code != 200 || w.Body.String() != "{\"seq\":1}\n" {
		t.Errorf("once: %d %s", w.Code, w.Body)
	}
	if w := ask(t, s, "GET /status/live\nHost: evil.example"); w.Code != http.StatusMisdirectedRequest {
		t.Errorf("under the name of another page: %d", w.Code)
	}
	base := run(t, s, m.hub)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, base+"/status/live", nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Accept", "text/event-stream")
	var open []*http.Response
	for range maxLooks {
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		open = append(open, resp)
	}
	lines := bufio.NewScanner(open[0].Body)
	for i := 1; i <= 3; i++ {
		if lines.Scan(); lines.Text() != fmt.Sprintf(`data: {"seq":%d}`, i) {
			t.Errorf("event %d is %q", i, lines.Text())
		}
		lines.Scan()
	}
	if code, body := get(t, "GET", base+"/status/live"); code != http.StatusTooManyRequests {
		t.Errorf("one more than %d: %d %s", maxLooks, code, body)
	}
}
