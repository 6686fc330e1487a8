package rdb

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/raftkv/raftkv/internal/fuzztest"
	"github.com/raftkv/raftkv/internal/testenv"
)

var servers = []string{"redis-6.2", "redis-7.0", "redis-7.4", "redis-8.8", "valkey-9.1"}

func fixture(t testing.TB, server string) []byte {
	b, err := os.ReadFile("testdata/" + server + ".rdb")
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func readAll(file []byte) (list []Record, err error) {
	err = Read(iotest.HalfReader(bytes.NewReader(file)), func(r *Record) error {
		list = append(list, *r)
		return nil
	})
	return list, err
}

func describe(r Record) string {
	if r.Feature != "" {
		return r.Feature
	}
	var words []string
	for m := range slices.Chunk(r.Elements, r.Kind.Width()) {
		word := string(bytes.Join(m, []byte("=")))
		if r.Kind == ZSet {
			word = fmt.Sprintf("%s=%v", m[1], math.Float64frombits(binary.BigEndian.Uint64(m[0])))
		} else if r.FieldExpiry != nil {
			word += fmt.Sprint("@", r.FieldExpiry[len(words)])
		}
		words = append(words, word)
	}
	if r.Kind != List {
		slices.Sort(words)
	}
	for _, e := range r.Entries {
		words = append(words, fmt.Sprintf("%v%s", e.ID, e.Fields))
	}
	if s := r.State; s != nil {
		g := s.Groups[0]
		words = append(words, fmt.Sprintf("%v%v%d %s%v%d", s.Last, s.MaxDeleted, s.Added, g.Name, g.Last, g.Read))
		for _, c := range g.Consumers {
			for _, p := range c.Pending {
				words = append(words, fmt.Sprintf("%q%v%d", c.Name, p.ID, p.Count))
			}
		}
	}
	if r.ExpireAt != 0 || r.DB != 0 {
		words = append(words, fmt.Sprint("db", r.DB, "@", r.ExpireAt))
	}
	return r.Kind.String() + " " + strings.ReplaceAll(strings.Join(words, " "), strings.Repeat("ab", 3000), "LONG")
}

// The expectations follow from the commands in testdata/generate.sh.
func TestFilesOfRealServers(t *testing.T) {
	for _, server := range servers {
		want := map[string]string{
			"text": "string \x00\xff", "int8": "string -7", "int16": "string 300", "int32": "string -70000", "long": "string LONG",
			"ttl": "string v db0@4000000000000", "other": "string db db3@0",
			"list":   "list  0 12 13 -1 127 128 -4096 4096 -32769 8388608 -2147483649 007 LONG " + strings.Repeat("ab", 50),
			"intset": "set -70000 1", "set": "set a b", "set-table": "set a LONG", "hash": "hash a=1 b=x", "hash-table": "hash a=LONG",
			"zset": "zset a=-Inf b=0.1 c=3", "zset-table": "zset a=0.1 LONG=+Inf",
			"stream":   `stream {1 5}[a 1] {3 0}[b 3 c 4] {3 0}{2 0}3 g{2 0}2 "c"{1 5}1 "c"{2 0}1`,
			"released": `stream {1 0}[a 1] {1 0}{0 0}1 g{1 0}1 "c"{1 0}1`,
			"fields":   "hash a=1@4000000000000 b=2@4000000000005 c=3@0", "fields-table": "hash a=1@4000000000000 b=2@4000000000005 c=LONG@0",
			"": "function #!lua name=lib\nredis.register_function('f', function() return 1 end)",
		}
		switch server {
		case "redis-6.2":
			delete(want, "")
			want["stream"] = strings.Replace(want["stream"], "{2 0}3 g{2 0}2", "{0 0}2 g{2 0}-1", 1)
			fallthrough
		case "redis-7.0":
			want["fields"], want["fields-table"] = "hash a=1 b=2 c=3", "hash a=1 b=2 c=LONG"
		case "redis-8.8":
			want["released"] = strings.Replace(want["released"], `"c"`, `""`, 1)
			maps.Copy(want, map[string]string{"producers": "idempotent stream producers (XADD IDMP)", "array": "the array type", "vectors": "module type vectorset"})
		}
		records, err := readAll(fixture(t, server))
		if err != nil || len(records) != len(want) {
			t.Errorf("%s: %d records, want %d: %v", server, len(records), len(want), err)
		}
		for _, r := range records {
			if got := describe(r); got != want[string(r.Key)] {
				t.Errorf("%s: %s is %q, want %q", server, r.Key, got, want[string(r.Key)])
			}
		}
	}
}

func TestEveryTruncationAndChangedByteIsReported(t *testing.T) {
	testenv.NotShort(t)
	file := fixture(t, "redis-8.8")
	for i := range file {
		if _, err := readAll(file[:i]); !errors.Is(err, ErrDamaged) {
			t.Fatalf("cut at %d: %v", i, err)
		}
		changed := slices.Clone(file)
		changed[i] ^= 1 << (i % 8)
		if _, err := readAll(changed); err == nil {
			t.Fatalf("a change of byte %d went unnoticed", i)
		}
	}
	if _, err := readAll(append(file, "*1\r\n"...)); !errors.Is(err, ErrAOF) {
		t.Errorf("an append-only file: %v", err)
	}
	if _, err := readAll([]byte("REDIS0080")); !errors.Is(err, ErrVersion) {
		t.Errorf("Valkey's version in Redis's header: %v", err)
	}
}

// sealed returns a file with one string, then body, and a correct checksum.
func sealed(header, body string) []byte {
	b := []byte(header + "\x00\x01k\x01v" + body + "\xff")
	return binary.LittleEndian.AppendUint64(b, checksum(0, b))
}

func TestNewerVersionsAreReadAsFarAsTheirTypesAreKnown(t *testing.T) {
	for _, header := range []string{"REDIS0015", "REDIS0079", "VALKEY081"} {
		if records, err := readAll(sealed(header, "")); err != nil || len(records) != 1 {
			t.Errorf("%s: %d records, %v", header, len(records), err)
		}
	}
	if v, err := ParsePayload(seal([]byte("\x00\x01v"), 15), 100); err != nil || string(v.Elements[0]) != "v" {
		t.Errorf("a payload of version 15: %q, %v", v.Elements, err)
	}
}

func TestUnsupportedEncodingsAreNamed(t *testing.T) {
	for _, tc := range []struct{ header, body, want string }{
		{"REDIS0003", "\x09\x03old\x00", `in key "old": unsupported RDB data: a hash in the zipmap encoding`},
		{"REDIS0008", "\x06\x01m", "Redis 4.0 release candidate"},
		{"REDIS0010", "\xf6\x81", "FUNCTION FLUSH"},
		{"REDIS0012", "\x16\x01h", "start Redis 7.4 or newer"},
		{"REDIS0012", "\x17\x01h", "start Redis 7.4 or newer"},
		{"REDIS0015", "\xf2\x81", "hash templates"},
		{"REDIS0015", "\x1e\x01h" + strings.Repeat("x", 3*blockBytes), "hash templates"},
		{"REDIS0016", "\x30\x03new", `in key "new": unsupported RDB data: type 48 of RDB version 16`},
		{"VALKEY081", "\x18\x03new", "type 24 of RDB version 81"},
	} {
		file := sealed(tc.header, tc.body)
		if _, err := readAll(file); !errors.Is(err, ErrUnsupported) || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%s %.10q: %v, want %s", tc.header, tc.body, err, tc.want)
		}
		file[len(file)-1]++
		if _, err := readAll(file); tc.header != "REDIS0003" && !errors.Is(err, ErrChecksum) {
			t.Errorf("%s %.10q with a wrong checksum: %v", tc.header, tc.body, err)
		}
	}
}

func TestWrittenFileHasTheOldestVersion(t *testing.T) {
	all, _ := readAll(fixture(t, "redis-7.4"))
	newer := map[string]int{"": 10, "stream": 10, "released": 10, "fields": 12, "fields-table": 12}
	for _, r := range all {
		src := func(yield func(*Record) error) error { return yield(&r) }
		var file bytes.Buffer
		l, err := Measure(src)
		if err := errors.Join(err, Write(&file, l, src)); err != nil || l.Version != max(9, newer[string(r.Key)]) || l.Bytes != int64(file.Len()) {
			t.Errorf("%s: %+v, %d bytes, %v", r.Key, l, file.Len(), err)
		}
		if back, err := readAll(file.Bytes()); err != nil || !reflect.DeepEqual(back, []Record{r}) {
			t.Errorf("%s came back as %+v, %v", r.Key, back, err)
		}
	}
}

func TestLargeValuesComeInParts(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	text := func() []byte { return bytes.Repeat([]byte{byte(rng.Int())}, rng.IntN(1<<rng.IntN(16))) }
	hash, stream := Value{Kind: Hash}, Value{Kind: Stream, State: &StreamState{Last: ID{MS: math.MaxUint64}, Added: 500}}
	for i := range uint64(500) {
		hash.Elements = append(hash.Elements, text(), text())
		stream.Entries = append(stream.Entries, Entry{ID{i << 55, rng.Uint64()}, [][]byte{text(), text()}})
	}
	hash.FieldExpiry = make([]int64, 500)
	hash.FieldExpiry[250] = 7
	for _, v := range []Value{hash, stream, {Kind: Hash, Elements: hash.Elements}, {Kind: List, Elements: hash.Elements}} {
		payload, parts, more := v.Payload(), 0, false
		if len(payload) > v.payloadBound() {
			t.Errorf("%v: %d bytes, above the bound of %d", v.Kind, len(payload), v.payloadBound())
		}
		err := ReadPayload(payload, func(r *Record) error {
			if r.Continued != more || r.Size() > 2*partBytes {
				t.Errorf("%v: part %d has %d bytes, continued %v", v.Kind, parts, r.Size(), r.Continued)
			}
			parts, more = parts+1, r.More
			return nil
		})
		if err != nil || parts < 3 || more {
			t.Errorf("%v: %d parts, more %v, %v", v.Kind, parts, more, err)
		}
		if back, err := ParsePayload(payload, len(payload)*2); err != nil || !reflect.DeepEqual(back, v) {
			t.Errorf("%v changed: %v", v.Kind, err)
		}
		if _, err := ParsePayload(payload, 1000); !errors.Is(err, ErrTooLarge) {
			t.Errorf("%v above the limit: %v", v.Kind, err)
		}
	}
}

func TestCountInPayloadDoesNotDecideAllocation(t *testing.T) {
	for _, count := range []uint64{2, 1 << 24, 1 << 63} {
		payload := seal(append(appendLength([]byte{typeHash}, count), 0, 0), versionRedis5)
		fuzztest.Bounded(t, len(payload), 1<<20, 100, func() {
			if _, err := ParsePayload(payload, maxString); !errors.Is(err, ErrDamaged) {
				t.Errorf("%d fields: %v", count, err)
			}
		})
	}
}

// Any input is refused or read in bounded memory, and each value read survives being written.
func FuzzRead(f *testing.F) {
	for _, server := range servers {
		f.Add(fixture(f, server))
	}
	f.Fuzz(func(t *testing.T, file []byte) {
		var records []Record
		// LZF expands 88 times, and an element of two bytes needs slice headers.
		fuzztest.Bounded(t, len(file), 1<<20, 88*200, func() { records, _ = readAll(file) })
		for _, r := range records {
			if r.Kind > Stream || r.More || r.Continued {
				continue
			}
			payload := r.Payload()
			if v, err := ParsePayload(payload, maxString); err != nil || !bytes.Equal(v.Payload(), payload) {
				t.Errorf("%+v became %+v, %v", r.Value, v, err)
			}
		}
	})
}
