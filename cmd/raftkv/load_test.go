package main

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"unicode/utf16"

	"github.com/raftkv/raftkv/internal/fuzztest"
	"github.com/raftkv/raftkv/internal/testenv"
	"github.com/raftkv/raftkv/server/feed"
	"github.com/raftkv/raftkv/server/httpapi/apitest"
	"github.com/raftkv/raftkv/server/resp/resptest"
)

// Files as people save them are read right; where reading would change data, or leave some
// of it out, the place and the way out are named.
func TestLoadOfFilesAsPeopleSaveThem(t *testing.T) {
	const two = `{"key":"a","value":"José"}` + "\n" + `{"key":"b","value":"2"}` + "\n"
	const values = "a  José\nb  2\n"
	utf16With := func(order binary.AppendByteOrder, mark string) string {
		var b []byte
		for _, u := range utf16.Encode([]rune(mark + two)) {
			b = order.AppendUint16(b, u)
		}
		return string(b)
	}
	for _, tc := range []struct {
		name, file string
		fault      string // empty: read as values say
	}{
		{"as dump writes it", two, ""},
		{"byte-order mark", "\ufeff" + two, ""},
		{"two files one behind the other", "\ufeff" + strings.Replace(two, "\n", "\n\ufeff", 1), ""},
		{"CRLF", strings.ReplaceAll(two, "\n", "\r\n"), ""},
		{"blank lines", " \t\n" + strings.ReplaceAll(two, "\n", "\n \n\n\u00a0\n"), ""},
		{"no line end at the end", strings.TrimSpace(two), ""},
		{"spaces and other letter cases", strings.NewReplacer(`"key"`, ` "Key" `, `"value":`, `"VALUE" : `).Replace(two), ""},
		{"escapes", strings.Replace(two, "é", `\u00e9`, 1), ""},
		{"what scan and watch add", strings.ReplaceAll(two, "{", `{"index":3,"event":"changed","version":3,"place":"3.0",`), ""},

		{"Latin-1", strings.Replace(two, "é", "\xe9", 1), `:1: byte 0xe9 after "Jos" is not UTF-8`},
		{"UTF-16", utf16With(binary.LittleEndian, "\ufeff"), ":1: the file is UTF-16"},
		{"UTF-16, big end first", utf16With(binary.BigEndian, "\ufeff"), ":1: the file is UTF-16"},
		{"UTF-16 without its mark", utf16With(binary.LittleEndian, ""), ":1: the file is UTF-16"},
		{"UTF-16 without its mark, big end first", utf16With(binary.BigEndian, ""), ":1: the file is UTF-16"},
		{"compressed", "\x1f\x8b\x08", ":1: the file is compressed"},
		{"NUL", two + "\x00\x00\x00", ":3: a NUL byte"},
		{"cut off", two[:len(two)-5], ":2: the line ends in the middle"},
		{"half a character", strings.Replace(two, "2", `\ud83dx`, 1), `:2: \ud83d is an unpaired surrogate`},
		{"the other half", strings.Replace(two, "2", `\\\uDE00`, 1), `:2: \uDE00 is an unpaired surrogate`},
		{"unknown field", strings.Replace(two, `"2"`, `"2","expire":3`, 1), `:2: unknown field "expire", did you mean expires?`},
		{"repeated field", strings.Replace(two, `"2"`, `"2","value":"3"`, 1), ":2: value stands twice"},
		{"repeated in capitals", strings.Replace(two, `"2"`, `"2","Value":"3"`, 1), ":2: value stands twice"},
		{"number", strings.Replace(two, `"2"`, `42`, 1), `:2: value is not a string but 42: write "value":"42"`},
		{"truth", strings.Replace(two, `"2"`, `true`, 1), `:2: value is not a string but true: write "value":"true"`},
		{"null", strings.Replace(two, `"2"`, `null`, 1), `:2: value is missing; an empty one is "value":""`},
		{"object", strings.Replace(two, `"2"`, `{"a":1}`, 1), `:2: value is not a string but {"a":1}: put it in quotes`},
		{"text and base64", strings.Replace(two, `"2"`, `"2","value_base64":"Mg=="`, 1), ":2: value and value_base64 are mutually exclusive"},
		{"no base64", strings.Replace(two, `"value":"2"`, `"value_base64":"2"`, 1), ":2: value_base64: illegal base64"},
		{"a list", "[" + strings.TrimSpace(two) + "]", ":1: [{"},
		{"two on a line", strings.Replace(two, "\n", " ", 1), ":1: something follows the object"},
		{"CR alone", strings.Replace(two, "\n", "\r", 1), ":1: the lines end in CR alone"},
		{"no JSON", two + "{c = 3}\n", ":3: not JSON, want"},
		{"no object", two + "c = 3\n", ":3: c = 3 is not an object"},
		{"a deletion", two + `{"key":"a","event":"deleted"}`, `:3: event "deleted" sets no key`},
		{"ttl without a unit", strings.Replace(two, `"2"`, `"2","ttl":10`, 1), `:2: ttl 10 needs a unit: write "ttl":"10s"`},
		{"ttl in days", strings.Replace(two, `"2"`, `"2","ttl":"1d"`, 1), `:2: ttl "1d": d is not a duration unit; write 24h`},
		{"ttl of nothing", strings.Replace(two, `"2"`, `"2","ttl":"0s"`, 1), ":2: ttl 0s is below 1ms"},
		{"ttl and expires", strings.Replace(two, `"2"`, `"2","ttl":"9s","expires":4000000000000`, 1), ":2: ttl and expires are mutually exclusive"},
		{"expires as a text", strings.Replace(two, `"2"`, `"2","expires":"soon"`, 1), `:2: expires "soon" is not a number`},
		{"expires in seconds", strings.Replace(two, `"2"`, `"2","expires":4000000000`, 1), ":2: expires 4000000000 is in seconds: write milliseconds since 1970, 4000000000000"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			addr, _ := apitest.Serve(t, resptest.NewMemory(), feed.Config{}, nil)
			file := filepath.Join(t.TempDir(), "keys.jsonl")
			if err := os.WriteFile(file, []byte(tc.file), 0o600); err != nil {
				t.Fatal(err)
			}
			code, _, errOut := with("", addr, "load", file)
			if tc.fault != "" {
				if code != exitFail || !strings.Contains(errOut, "keys.jsonl"+tc.fault) || !strings.Contains(errOut, "; resume with --skip ") {
					t.Errorf("%d %s", code, errOut)
				}
				return
			}
			if _, out, _ := with("", addr, "scan", "--values"); code != exitOK || errOut != "loaded 2 keys\n" || out != values {
				t.Errorf("%d %s%s", code, errOut, out)
			}
		})
	}
}

// The time to live has the words of put and of HTTP, too.
func TestLoadKeepsTimesToLive(t *testing.T) {
	addr, _ := apitest.Serve(t, resptest.NewMemory(), feed.Config{}, nil)
	in := `{"key":"short","value":"x","ttl":"100 H"}` + "\n" + `{"key":"frame","value":"x","expires":4000000000000.0}` + "\n" + `{"key":"sheet","value":"x","expires":"4000000000000"}` + "\n" + `{"key":"gone","value":"x","expires":1}` + "\n" + `{"key":"ever","value":"x","expires":0}`
	if code, _, errOut := with(in, addr, "load"); code != exitOK || errOut != "loaded 4 keys\nleft out 1 key that had expired\n" {
		t.Errorf("%d %s", code, errOut)
	}
	if _, out, _ := with("", addr, "ttl", "short"); !strings.HasPrefix(out, "99h") && !strings.HasPrefix(out, "100h") {
		t.Errorf("it lives %s", out)
	}
	if _, out, _ := with("", addr, "dump"); strings.Count(out, `"expires":4000000000000}`) != 2 {
		t.Error(out)
	}
	if _, out, _ := with("", addr, "ttl", "ever"); out != "forever\n" {
		t.Errorf("it lives %s", out)
	}
}

// A dump has the deadline itself and not what is left of the time: it is the same whenever
// it is made, and a key that went through it ends when it would have.
func TestDumpsOfOneStateAreEqual(t *testing.T) {
	addr, _ := apitest.Serve(t, resptest.NewMemory(), feed.Config{}, nil)
	for i := range 100 {
		with("", addr, "put", fmt.Sprintf("k%02d", i), "v", "--ttl", fmt.Sprintf("%dms", 3_600_000+i))
	}
	_, first, errOut := with("", addr, "dump")
	if strings.Count(first, `"expires":`) != 100 {
		t.Fatalf("%s%s", first, errOut)
	}
	other, _ := apitest.Serve(t, resptest.NewMemory(), feed.Config{}, nil)
	if code, _, errOut := with(first, other, "load"); code != exitOK {
		t.Fatal(errOut)
	}
	for name, at := range map[string]string{"the same cluster": addr, "one that it was loaded into": other} {
		if _, again, _ := with("", at, "dump"); again != first {
			t.Errorf("another dump of %s:\n%s\nthe first:\n%s", name, again, first)
		}
	}
}

// The last line of a key counts, though many lines are set at a time.
func TestLoadKeepsTheOrderOfAKey(t *testing.T) {
	addr, _ := apitest.Serve(t, resptest.NewMemory(), feed.Config{}, nil)
	var in strings.Builder
	for i := range 2000 {
		fmt.Fprintf(&in, "{\"key\":\"k%d\",\"value\":\"%d\"}\n", i%3, i)
	}
	if code, _, errOut := with(in.String(), addr, "load"); code != exitOK {
		t.Fatal(errOut)
	}
	if _, out, _ := with("", addr, "scan", "--values"); out != "k0  1998\nk1  1999\nk2  1997\n" {
		t.Error(out)
	}
}

// Interrupted, a load says where it goes on, and the rest is what was missing; it doesn't
// wait for a line that may never come.
func TestLoadInterrupted(t *testing.T) {
	addr, _ := apitest.Serve(t, resptest.NewMemory(), feed.Config{}, nil)
	in, feeder, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer in.Close()
	defer feeder.Close()
	lines := strings.Repeat("\n", 7)
	for i := range 50 {
		lines += fmt.Sprintf("{\"key\":\"k%02d\",\"value\":\"v\"}\n", i)
	}
	if _, err := feeder.WriteString(lines); err != nil {
		t.Fatal(err)
	}
	ended := make(chan exitCode)
	var out, errOut bytes.Buffer
	go func() { ended <- run([]string{"load", "--endpoints", addr}, in, &out, &errOut) }() // awaited below
	testenv.Eventually(t, "all keys", func() bool { _, n, _ := with("", addr, "len"); return n == "50\n" })
	me, err := os.FindProcess(os.Getpid())
	if err == nil {
		err = me.Signal(syscall.SIGTERM) // load listens: it has begun
	}
	if err != nil {
		t.Fatal(err)
	}
	if code := <-ended; code != exitInterrupted || !strings.Contains(errOut.String(), "interrupted: ") || !strings.Contains(errOut.String(), "resume with --skip ") {
		t.Errorf("%d %s", code, errOut.String())
	}
}

// A file that is there is neither replaced nor called cut off.
func TestFilesAreNotReplaced(t *testing.T) {
	addr, _ := apitest.Serve(t, resptest.NewMemory(), feed.Config{}, nil)
	file := filepath.Join(t.TempDir(), "f")
	if err := os.WriteFile(file, []byte("mine"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, command := range []string{"dump", "backup"} {
		code, _, errOut := with("", addr, command, file)
		if code != exitFail || !strings.Contains(errOut, "already exists and was not overwritten: choose another name") || strings.Contains(errOut, " written") {
			t.Errorf("%s: %d %s", command, code, errOut)
		}
		if b, err := os.ReadFile(file); string(b) != "mine" {
			t.Errorf("after %s it holds %q, %v", command, b, err)
		}
	}
}

// What was not written whole is not taken for a dump: no file appears, and a pipe gets a line
// that no reader takes for a key.
func TestDumpCutOff(t *testing.T) {
	addr, _ := apitest.Serve(t, resptest.NewMemory(), feed.Config{}, nil)
	with("", addr, "put", "k", "v")
	dir := t.TempDir()
	file := filepath.Join(dir, "d")
	if code, _, errOut := with("", "127.0.0.1:1", "dump", file, "--timeout", "10ms"); code != exitNoLeader || !strings.Contains(errOut, "d was not written") {
		t.Errorf("%d %s", code, errOut)
	}
	if left, _ := os.ReadDir(dir); len(left) != 0 {
		t.Errorf("%v is left", left)
	}
	_, out, _ := with("", "127.0.0.1:1", "dump", "--timeout", "10ms")
	if out != "\"the dump was cut off after 0 keys\"\n" {
		t.Errorf("%q", out)
	}
	if code, _, errOut := with(out, addr, "load"); code != exitFail || !strings.Contains(errOut, "line 1: \"the dump was cut off after 0 keys\" is not an object") {
		t.Errorf("%d %s", code, errOut)
	}
}

// A line of a file that load reads is refused or a key and a value: the ones that the library
// finds in it, and what dump writes of those is read as the same.
func FuzzLoadLine(f *testing.F) {
	for _, s := range []string{
		`{"key":"a","value":"1"}`, `{"key_base64":"/w==","value_base64":"/wA=","expires":1700000000000}`, `{"key":"a","key_base64":"YQ==","value":""}`,
		`{"key":"\ud800","value":"\u0000"}`, `{"key":null}`, `{"key":"a","value":"<&>\u2028"}`, "{}", "[1]", `{"key":"\ud83d\ude00","value":"\\ud800","ttl":"1h"}`, `{"KEY":"a","value":"1","Value":"2"}`,
	} {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, line []byte) {
		if line = bytes.TrimSpace(line); len(line) == 0 {
			return // load passes over it
		}
		fuzztest.Bounded(t, len(line), 64<<10, 256, func() {
			it, err := parseLoadLine(line)
			if err != nil {
				return
			}
			var r record
			if err := json.Unmarshal(line, &r); err == nil {
				if k, v, err := r.pair(); err != nil || k != it.key || v != it.value {
					t.Errorf("%q is %q and %q, the library says %q and %q, %v", line, it.key, it.value, k, v, err)
				}
			}
			var out bytes.Buffer
			if err := printLine(&out, recordOf(it.key, []byte(it.value))); err != nil {
				t.Fatal(err)
			}
			if bytes.Count(out.Bytes(), []byte("\n")) != 1 {
				t.Errorf("%q stands on more than one line", out.Bytes())
			}
			if again, err := parseLoadLine(out.Bytes()); err != nil || again.key != it.key || again.value != it.value {
				t.Errorf("%q and %q became %q and %q, %v", it.key, it.value, again.key, again.value, err)
			}
		})
	})
}

func BenchmarkLoadLine(b *testing.B) {
	line := []byte(`{"key":"user/000012345/profile","value":"` + strings.Repeat("some text ", 20) + `","expires":4000000000000}`)
	b.Run("strict", func(b *testing.B) {
		for b.Loop() {
			if _, err := parseLoadLine(line); err != nil {
				b.Fatal(err)
			}
		}
	})
	b.Run("library alone", func(b *testing.B) {
		for b.Loop() {
			var r record
			if err := json.Unmarshal(line, &r); err != nil {
				b.Fatal(err)
			}
		}
	})
}

// What is no string comes back as it was, whatever its bytes are.
func TestDumpAndLoadOfCollections(t *testing.T) {
	lines := []string{
		`{"key":"hash","type":"hash","value":{"a":"1","<b>":"","c":"x"},"expires":4000000000000}`,
		`{"key_base64":"/w==","type":"hash","value_base64":{"/w==":"AQ=="}}`,
		`{"key":"list","type":"list","value":["b","a","b"]}`,
		`{"key":"set","type":"set","value":["3","17"]}`,
		`{"key":"stream","type":"stream","value":{"entries":[{"id":"2-0","fields":["a","1"]},{"id":"5-1","fields":["a","2","b",""]}],"last":"7-0","added":4,"deleted":"7-0",` +
			`"groups":[{"name":"g","last":"2-0","read":2,"consumers":["idle","me"],"pending":[{"id":"2-0","consumer":"me","at":4000,"times":3}]},{"name":"h","last":"0-0"}]}}`,
		`{"key":"stream without entries","type":"stream","value":{"entries":[],"last":"0-0","deleted":"0-0"}}`,
		`{"key":"string","value":"{\"a\":1}"}`,
		`{"key":"zset","type":"zset","value":{"b":-1.5,"a":0.1,"c":"inf"}}`,
	}
	in := strings.Join(lines, "\n") + "\n"
	addr, _ := apitest.Serve(t, resptest.NewMemory(), feed.Config{}, nil)
	with("", addr, "put", "hash", "was something else")
	for range 2 {
		if code, _, errOut := with(in, addr, "load"); code != exitOK {
			t.Fatal(errOut)
		}
		if code, out, errOut := with("", addr, "dump"); code != exitOK || out != strings.Join(append(slices.Delete(slices.Clone(lines), 1, 2), lines[1]), "\n")+"\n" {
			t.Fatalf("%s\n%s", out, errOut)
		}
	}
	for in, want := range map[string]string{
		`{"key":"a","type":"hash"}`:                          "value is missing",
		`{"key":"a","type":"hash","value":"x"}`:              "no object",
		`{"key":"a","type":"hash","value":{}}`:               "cannot be empty",
		`{"key":"a","type":"hash","value":{"a":["b"]}}`:      "must be strings",
		`{"key":"a","type":"zset","value":{"a":"b"}}`:        "no score",
		`{"key":"a","type":"Hash","value":{"a":"b"}}`:        `"Hash"`,
		`{"key":"a","type":"table","value":{"a":"b"}}`:       `"table"`,
		`{"key":"a","type":"hash","value_base64":{"a":"b"}}`: "base64",
	} {
		if code, _, errOut := with(in, addr, "load"); code == exitOK || !strings.Contains(errOut, want) {
			t.Errorf("%s: %v, %s", in, code, errOut)
		}
	}
}
