package resp

import (
	"strings"
	"testing"
	"time"
)

func TestLatencyBucketsBoundTheirDurations(t *testing.T) {
	for d := time.Duration(0); d < 4*time.Minute; d += 1 + d/100 {
		if bound := time.Duration(latencyBound(latencyBucket(d))) * time.Microsecond; bound < d || bound > d+d/8+time.Microsecond {
			t.Fatalf("%v is counted as %v", d, bound)
		}
	}
}

func TestLatencyIsReported(t *testing.T) {
	c := &conn{srv: &Server{table: newTable(nil)}}
	c.w.Proto = 3
	get := c.srv.table.byName["config|get"].stats
	get.observe(100*time.Microsecond, 90)
	get.observe(1024*time.Microsecond, 9)
	get.observe(time.Hour, 1)
	c.srv.table.byName["set"].stats.observe(0, 1)

	info := map[string]any{}
	infoLatencyStats(c.srv, nil, func(name string, value any) { info[name] = value })
	if len(info) != 2 || info["latency_percentiles_usec_config|get"] != "p50=104.000,p99=1024.000,p99.9=268435456.000" {
		t.Error(info)
	}
	latencyHistogram(c, [][]byte{nil, nil, []byte("CONFIG"), []byte("get"), []byte("unknown")})
	const want = "%1 $10 config|get %2 $5 calls :100 $14 histogram_usec %3 :128 :90 :1024 :99 :268435456 :100 "
	if got := strings.ReplaceAll(string(c.w.Bytes()), "\r\n", " "); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
