package load

import (
	"bufio"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// serveSets answers the SETs of one connection with reply, and returns its address. Values must be empty.
func serveSets(t *testing.T, reply func(key string) string) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		c, err := l.Accept()
		if err != nil {
			return
		}
		defer c.Close()
		for lines := bufio.NewScanner(c); lines.Scan(); {
			if strings.HasPrefix(lines.Text(), "k") {
				io.WriteString(c, reply(lines.Text())+"\r\n")
			}
		}
	}()
	return l.Addr().String()
}

func TestEveryErrorReplyOfAPipelineIsCountedByKind(t *testing.T) {
	addr := serveSets(t, func(key string) string {
		switch key[len(key)-1] {
		case '1', '2':
			return "-OOM no memory"
		case '3':
			return "-BUSY try again"
		}
		return "+OK"
	})
	r, err := Run(Config{Proto: "resp", Addrs: []string{addr}, Clients: 1, Depth: 16, Keys: 30, Seq: true})
	if want := "BUSY 3, OOM 6"; err != nil || r.ErrorKinds != want {
		t.Errorf("errors %q, want %q: %v", r.ErrorKinds, want, err)
	}
}

func TestCountedRunStaysInItsKeys(t *testing.T) {
	keys := make(chan string, 1000)
	addr := serveSets(t, func(key string) string { keys <- key; return "+OK" })
	r, err := Run(Config{Proto: "resp", Addrs: []string{addr}, Clients: 1, Depth: 16, Keys: 3, Count: 100})
	if err != nil || r.Ops != 100 || len(keys) != 100 || r.ErrorKinds != "" {
		t.Fatalf("%d operations, %d received, want 100; errors %q: %v", r.Ops, len(keys), r.ErrorKinds, err)
	}
	for range 100 {
		if key := <-keys; key > "k000000000000002" {
			t.Fatalf("wrote %s, which is none of the first 3 keys", key)
		}
	}
}

func TestScatteredLoadWritesEachKeyOnce(t *testing.T) {
	keys := make(chan string, 1000)
	addr := serveSets(t, func(key string) string { keys <- key; return "+OK" })
	if _, err := Run(Config{Proto: "resp", Addrs: []string{addr}, Clients: 1, Depth: 16, Keys: 100, Seq: true, Scatter: true}); err != nil {
		t.Fatal(err)
	}
	var got []string
	for len(keys) > 0 {
		got = append(got, <-keys)
	}
	sorted := slices.Compact(slices.Sorted(slices.Values(got)))
	if len(got) != 100 || len(sorted) != 100 || sorted[99] != "k000000000000099" || slices.IsSorted(got) {
		t.Errorf("keys %q", got)
	}
}

func TestArrivalsDoNotWaitForReplies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, start := Config{Clients: 4, Depth: 1, Rate: 1000}, time.Now()
		time.Sleep(time.Hour) // the server has not replied for this long
		at := start
		for range 10_000 {
			at = c.arrival(at)
		}
		if took := at.Sub(start); took < 37*time.Second || took > 43*time.Second {
			t.Errorf("10,000 requests of one of four clients arrived in %v of virtual time, want 40 s", took)
		}
	})
}
