package main

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/raftkv/raftkv/internal/rdb"
	"github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/server/feed"
	"github.com/raftkv/raftkv/server/httpapi/apitest"
	"github.com/raftkv/raftkv/server/resp/resptest"
)

func rdbRecord(kind rdb.Kind, key string, elements ...string) rdb.Record {
	r := rdb.Record{Key: []byte(key), Value: rdb.Value{Kind: kind}}
	for _, e := range elements {
		r.Elements = append(r.Elements, []byte(e))
	}
	return r
}

func rdbOf(t testing.TB, records ...rdb.Record) string {
	src := func(yield func(*rdb.Record) error) (err error) {
		for i := 0; i < len(records) && err == nil; i++ {
			err = yield(&records[i])
		}
		return err
	}
	var file strings.Builder
	layout, err := rdb.Measure(src)
	if err := errors.Join(err, rdb.Write(&file, layout, src)); err != nil {
		t.Fatal(err)
	}
	return file.String()
}

func TestLoadRDBReportsProblemsBeforeWriting(t *testing.T) {
	addr, _ := apitest.Serve(t, resptest.NewMemory(), feed.Config{}, nil)
	modules, err := os.ReadFile("../../internal/rdb/testdata/redis-8.8.rdb")
	if err != nil {
		t.Fatal(err)
	}
	good := rdbRecord(rdb.String, "good", strings.Repeat("v", 1<<20)) // fills a transaction
	far := good
	far.DB = 5000
	file := rdbOf(t, good, good, good)
	for want, in := range map[string]string{
		`module type vectorset: "vectors"`: string(modules),
		"truncated":                        file[:len(file)-20],
		"checksum":                         strings.Replace(file, "vv", "vw", 1),
		"database 5000":                    rdbOf(t, good, good, far),
		"limits.key_bytes":                 rdbOf(t, good, good, rdbRecord(rdb.String, strings.Repeat("k", 2<<20), "")),
	} {
		if code, _, errOut := with(in, addr, "load"); code != exitFail || !strings.Contains(errOut, want) || !strings.Contains(errOut, "nothing was written") {
			t.Errorf("want %q, got %d %s", want, code, errOut)
		}
	}
	if code, out, errOut := with(file, addr, "load", "--dry-run"); code != exitOK || !strings.HasPrefix(out, "3 keys") {
		t.Errorf("dry run: %d %s%s", code, out, errOut)
	}
	if _, out, _ := with("", addr, "len"); out != "0\n" {
		t.Errorf("keys written: %s", out)
	}
}

func TestLoadRDBSelectsKeys(t *testing.T) {
	addr, _ := apitest.Serve(t, resptest.NewMemory(), feed.Config{}, nil)
	with("", addr, "put", "a1", "mine")
	with("", addr, "put", "a2", "mine")
	expired := rdbRecord(rdb.String, "a4", "x")
	expired.ExpireAt = 1
	file := rdbOf(t, rdbRecord(rdb.String, "a1", "x"), rdbRecord(rdb.List, "a2", "x"), rdbRecord(rdb.List, "a3", "x"), expired, rdbRecord(rdb.String, "b", "x"))
	if _, _, errOut := with(file, addr, "load", "--missing", "--match", "a*"); errOut != "loaded 1 key\nkept 2 keys that already existed\nleft out 1 key that had expired\n" {
		t.Error(errOut)
	}
	if _, out, _ := with("", addr, "scan", "--values", "-o", "plain"); out != "a1\tmine\na2\tmine\na3\tlist [\"x\"]\n" {
		t.Error(out)
	}
}

// loseReplies returns a proxy that closes the connection instead of passing on every second array reply.
func loseReplies(t *testing.T, addr string, arrays *atomic.Int64) string {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var all sync.WaitGroup
	t.Cleanup(func() { ln.Close(); all.Wait() })
	relay := func(near net.Conn) {
		defer near.Close()
		far, err := net.Dial("tcp", addr)
		if err != nil {
			return
		}
		all.Go(func() { io.Copy(far, near); far.Close() })
		for in := resp.NewReplyReader(far, resp.ReplyLimits{}); ; {
			v, err := in.Read()
			if err != nil || v.Kind == resp.KindArray && arrays.Add(1)%2 == 0 {
				return
			}
			var w resp.Writer
			w.Value(v)
			near.Write(w.Bytes())
		}
	}
	all.Go(func() {
		for near, err := ln.Accept(); err == nil; near, err = ln.Accept() {
			all.Go(func() { relay(near) })
		}
	})
	return ln.Addr().String()
}

func TestLoadRDBAppliesRetriedPartsOnce(t *testing.T) {
	addr, _ := apitest.Serve(t, resptest.NewMemory(), feed.Config{}, nil)
	var arrays atomic.Int64
	file := rdbOf(t, rdbRecord(rdb.List, "list", slices.Repeat([]string{"x"}, 30_000)...))
	if code, _, errOut := with(file, loseReplies(t, addr, &arrays), "load"); code != exitOK || arrays.Load() < 8 {
		t.Fatalf("%d after %d replies: %s", code, arrays.Load(), errOut)
	}
	if _, out, _ := with("", addr, "dump"); out != `{"key":"list","type":"list","value":[`+strings.Repeat(`"x",`, 29_999)+`"x"]}`+"\n" {
		t.Errorf("%d elements: %.80s", strings.Count(out, `"x"`), out)
	}
}

func TestLoadReadsWhateverDumpWrites(t *testing.T) {
	addr, _ := apitest.Serve(t, resptest.NewMemory(), feed.Config{}, nil)
	var in bytes.Buffer
	for _, size := range []int{1, 2 * storeBytes} {
		fmt.Fprintf(&in, `{"key":"hash%d","type":"hash","value_base64":{"/w==":"%s"},"field_expires":{"/w==":4000000000000}}`+"\n", size, strings.Repeat("AAAA", size))
	}
	fmt.Fprintf(&in, `{"key":"list","type":"list","value":[%s"z"],"expires":4000000000000}`+"\n", strings.Repeat(`"`+strings.Repeat("x", 10_000)+`",`, 1000))
	in.WriteString(`{"key":"pending but deleted","type":"stream","value":{"entries":[],"last":"2-0","added":1,"deleted":"2-0",` +
		`"groups":[{"name":"g","last":"2-0","read":1,"consumers":["c"],"pending":[{"id":"2-0","consumer":"c","at":4000,"times":3}]}]}}` + "\n")
	if code, _, errOut := with(in.String(), addr, "load"); code != exitOK {
		t.Fatal(errOut)
	}
	if _, out, _ := with("", addr, "dump"); out != in.String() {
		t.Errorf("%d bytes, want %d, ending in %s", len(out), in.Len(), out[max(0, len(out)-400):])
	}
}

func TestModuleDataIsReportedOnce(t *testing.T) {
	id, _ := base64.URLEncoding.DecodeString("scdtype00AA=") // nine characters of name, ten bits of version
	aux := "\xf7\x81" + string(id) + "\x02\x02\x05\x03idx\x00"
	var warnings strings.Builder
	read := rdbReader(&warnings, "")
	for range 2 {
		if err := read(strings.NewReader("REDIS0009"+aux+aux+"\xff"+strings.Repeat("\x00", 8)), nil); err != nil {
			t.Fatal(err)
		}
	}
	if strings.Count(warnings.String(), "scdtype00") != 1 {
		t.Errorf("warnings: %q", &warnings)
	}
}
