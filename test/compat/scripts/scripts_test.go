// Package scripts runs scripts on Redis 7.4 and on our engine, and compares what
// clients read, byte by byte. The commands of our scripts run on the same Redis.
package scripts

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/server/script"
	"github.com/raftkv/raftkv/test/compat/redistest"
)

// link is a connection to Redis.
type link struct {
	*redistest.Link
	version int // that Call chose last
}

func dial(t *testing.T, socket string) *link { return &link{Link: redistest.Dial(t, "unix", socket)} }

// Call makes link a Host.
func (l *link) Call(args [][]byte, version int) resp.Value {
	if l.version != version {
		l.Do("HELLO", fmt.Sprint(version))
		l.version = version
	}
	text := make([]string, len(args))
	for i, a := range args {
		text[i] = string(a)
	}
	v := l.Do(text...)
	if v.Kind == resp.KindError && bytes.HasPrefix(v.Bytes, []byte("ERR wrong number of arguments")) {
		v.Bytes = []byte("ERR Wrong number of args calling Redis command from script") // as Redis says it there
	}
	switch raw := l.Raw.Bytes(); resp.Kind(raw[0]) {
	case resp.KindSet, resp.KindBig:
		v.Kind = resp.Kind(raw[0])
	case resp.KindVerbatim:
		v.Kind = resp.KindVerbatim
		v.Bytes = append(bytes.Clone(raw[bytes.IndexByte(raw, '\n')+1:][:4]), v.Bytes...)
	}
	return v
}

func (l *link) Log(int, string) {}

func (l *link) Permitted(args [][]byte) (permitted, known bool) {
	v := l.Do("COMMAND", "INFO", string(args[0]))
	return true, v.Array[0].Kind == resp.KindArray
}

// golden has the scripts, and behind each the reply of Redis in version 2, for the tests of the engine itself.
const golden = "../../../server/script/testdata/scripts.txt"

var update = flag.Bool("update", false, "write the replies of Redis to "+golden)

func TestRepliesAreThoseOfRedis(t *testing.T) {
	socket := redistest.Start(t)
	b, err := os.ReadFile(golden)
	if err != nil {
		t.Fatal(err)
	}
	var engine script.Engine
	theirs, host := dial(t, socket), dial(t, socket)
	host.Do("DEBUG", "SET-DISABLE-DENY-SCRIPTS", "1") // DEBUG PROTOCOL has a reply of every kind
	var replies bytes.Buffer
	for _, proto := range []int{2, 3} {
		theirs.Do("HELLO", fmt.Sprint(proto))
		for line := range strings.Lines(string(b)) {
			if line[0] == '#' || line[0] == '\t' {
				if line[0] == '#' && proto == 2 {
					replies.WriteString(line)
				}
				continue
			}
			source := strings.ReplaceAll(strings.TrimSuffix(line, "\n"), "¶", "\n")
			args := []string{"a", "b", "\xff\x00c"}
			theirs.Do("FLUSHALL")
			theirs.Do(append([]string{"EVAL", source, "2", "k1", "k2"}, args...)...)
			want := theirs.Raw.String()
			if proto == 2 {
				fmt.Fprintf(&replies, "%s\t%q\n", line, want)
			}
			theirs.Do("FLUSHALL")
			w := resp.Writer{Proto: proto}
			if s, err := script.Compile([]byte(source)); err != nil {
				w.Error(err.Error())
			} else {
				w.Value(engine.Run(s, script.Run{Keys: [][]byte{[]byte("k1"), []byte("k2")}, Args: [][]byte{[]byte(args[0]), []byte(args[1]), []byte(args[2])}}, host))
			}
			if got := string(w.Bytes()); got != want {
				t.Errorf("version %d\n%s\n got %.400q\nwant %.400q", proto, source, got, want)
			}
		}
	}
	if *update {
		if err := os.WriteFile(golden, replies.Bytes(), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if !bytes.Equal(b, replies.Bytes()) {
		t.Errorf("%s is out of date: run this test with -update", golden)
	}
}
