// Package redistest starts Redis, and keeps the bytes that servers answer.
package redistest

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/raftkv/raftkv/resp"
)

// Start starts the version of Redis that raftkv reports, and returns the path of its socket.
func Start(t testing.TB) string { return StartVersion(t, "7.4") }

// StartVersion is Start for another version of Redis, which ".ci/run tools" installs.
func StartVersion(t testing.TB, version string) string {
	cache, err := os.UserCacheDir()
	if err != nil {
		t.Fatal(err)
	}
	return start(t, filepath.Join(cache, "raftkv-compat/conda/redis-"+version, "bin/redis-server"))
}

func start(t testing.TB, path string) string {
	dir, err := os.MkdirTemp("", "raftkv-redis")
	if err != nil {
		t.Fatal(err)
	}
	socket := filepath.Join(dir, "redis")
	cmd := exec.Command(path, "--port", "0", "--unixsocket", socket, "--save", "", "--dir", dir, "--enable-debug-command", "yes")
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
		os.RemoveAll(dir)
	})
	said := make([]byte, 0, 1<<16)
	for !bytes.Contains(bytes.ToLower(said), []byte("ready to accept connections")) {
		n, err := out.Read(said[len(said):cap(said)])
		if err != nil {
			t.Fatalf("redis-server: %v\n%s", err, said)
		}
		said = said[:len(said)+n]
	}
	go io.Copy(io.Discard, out) // until the server ends
	return socket
}

// Link is a connection.
type Link struct {
	conn net.Conn
	Raw  bytes.Buffer // of the last reply
	in   *resp.ReplyReader
}

// Dial connects until the test ends.
func Dial(t testing.TB, network, addr string) *Link {
	conn, err := net.Dial(network, addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	l := &Link{conn: conn}
	l.in = resp.NewReplyReader(io.TeeReader(conn, &l.Raw), resp.ReplyLimits{})
	return l
}

// Do sends a request and waits for its reply.
func (l *Link) Do(args ...string) resp.Value {
	l.Raw.Reset()
	if _, err := l.conn.Write(resp.AppendRequest(nil, args...)); err != nil {
		panic(err)
	}
	v, err := l.in.Read()
	if err != nil {
		panic(fmt.Sprintf("%.200q: %v", args, err))
	}
	return v
}
