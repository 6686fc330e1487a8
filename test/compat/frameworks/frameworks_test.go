// Package frameworks runs web frameworks with their usual Redis settings against a follower of a three-node cluster.
package frameworks

import (
	"context"
	"net"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/raftkv/raftkv/internal/testenv"
	"github.com/raftkv/raftkv/test/compat/redistest"
)

func TestFrameworks(t *testing.T) {
	addr := redistest.StartFollower(t)
	for _, tc := range []struct {
		script    string
		installed []string // a command that succeeds if the framework is there
		want      string
	}{
		{"django_cache.py", []string{"/usr/bin/python3", "-c", "import django_redis"}, "cached=2 cleared=None jobs=1"},
		{"laravel.php", []string{"php", "-r", "require 'Illuminate/Queue/autoload.php'; new Redis;"}, "cached=2 cleared=gone job=SendMail"},
		{"socketio.mjs", []string{"node", "-e", "require('@socket.io/redis-adapter')"}, "broadcast=hello sockets=1"},
	} {
		t.Run(tc.script, func(t *testing.T) {
			program := tc.installed[0]
			if out, err := exec.Command(program, tc.installed[1:]...).CombinedOutput(); err != nil {
				testenv.Unavailable(t, "not installed, see tools in .ci/run: "+string(out))
			}
			redistest.Dial(t, "tcp", addr).Do("FLUSHALL")
			host, port, _ := net.SplitHostPort(addr)
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			out, err := exec.CommandContext(ctx, program, "testdata/"+tc.script, host, port).CombinedOutput()
			if err != nil || !strings.Contains(string(out), tc.want) {
				t.Errorf("want %q: %v\n%s", tc.want, err, out)
			}
		})
	}
}
