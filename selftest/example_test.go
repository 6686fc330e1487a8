//go:build linux

package selftest_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/raftkv/raftkv/client"
	"github.com/raftkv/raftkv/selftest"
)

// Run your own code against three real nodes, and kill and restart the leader meanwhile.
// Node.Pause and Node.Resume freeze a node instead. Any Redis client can use Cluster.Endpoints.
func Example() {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	dir := must(os.MkdirTemp("", "cluster")) // in a test: t.TempDir()
	defer os.RemoveAll(dir)
	bin := filepath.Join(dir, "raftkv") // or an installed binary
	check(exec.Command("go", "build", "-o", bin, "github.com/raftkv/raftkv/cmd/raftkv").Run())

	cluster := must(selftest.New(selftest.Options{Bin: bin, Dir: dir, Host: "127.99.1.1", Voters: 3}))
	defer cluster.Close()
	check(cluster.Start())
	check(cluster.Ready(ctx))

	kv := must(client.New(client.Config{Endpoints: cluster.Endpoints()}))
	defer kv.Close()
	check(kv.Put(ctx, "job", []byte("queued")))

	leader := must(cluster.Leader(ctx))
	leader.Kill()
	value, err := kv.Get(ctx, "job")
	fmt.Println(string(value), err)

	check(leader.Start())
	check(cluster.Ready(ctx))
	// Output: queued <nil>
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}
