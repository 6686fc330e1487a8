package daemon

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/internal/testenv"

	"github.com/prometheus/client_golang/prometheus"
)

// The dashboard and the alert rules ask for metrics that a node has, in words that Prometheus understands.
func TestMonitorsKnowTheMetrics(t *testing.T) {
	testenv.NotShort(t)
	reg := measured(t).metrics()
	descs := make(chan *prometheus.Desc, 1000)
	reg.Describe(descs)
	close(descs)
	known := map[string]bool{}
	for d := range descs {
		if m := regexp.MustCompile(`fqName: "(\w+)"`).FindStringSubmatch(d.String()); m != nil {
			known[m[1]] = true
		}
	}
	name := regexp.MustCompile(`\braftkv_\w+`)
	const dashboard, alerts = "../../../../deploy/grafana/raftkv.json", "../../../../deploy/prometheus/alerts.yml"
	found := 0
	for _, file := range []string{dashboard, alerts} {
		b, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range name.FindAllString(string(b), -1) {
			found++
			if m = regexp.MustCompile(`_(bucket|count|sum)$`).ReplaceAllString(m, ""); !known[m] {
				t.Errorf("%s asks for %s, which no node has", file, m)
			}
		}
	}
	if found < 30 {
		t.Errorf("found %d metrics: this test does not see what it guards", found)
	}

	promtool, err := exec.LookPath("promtool")
	if err != nil {
		testenv.Unavailable(t, "the rest needs promtool, of Debian's prometheus")
	}
	b, err := os.ReadFile(dashboard)
	if err != nil {
		t.Fatal(err)
	}
	var doc struct {
		Panels []struct{ Targets []struct{ Expr string } }
	}
	if err := json.Unmarshal(b, &doc); err != nil {
		t.Fatal(err)
	}
	rules := "groups:\n- name: dashboard\n  rules:\n"
	for _, p := range doc.Panels {
		for _, q := range p.Targets {
			rules += fmt.Sprintf("  - {record: r%d, expr: %q}\n", len(rules), strings.NewReplacer("$__rate_interval", "1m", "$job", "kv").Replace(q.Expr))
		}
	}
	file := filepath.Join(t.TempDir(), "rules.yml")
	if err := os.WriteFile(file, []byte(rules), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command(promtool, "check", "rules", file).CombinedOutput(); err != nil {
		t.Errorf("the dashboard: %v\n%s", err, out)
	}
}
