//go:build linux

package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/raftkv/raftkv/internal/testenv"
	"github.com/raftkv/raftkv/selftest"
)

// hangShare covers dir with a FUSE mount whose server never answers, like an NFS server that is gone.
func hangShare(t *testing.T, dir string) {
	t.Helper()
	fuse, err := syscall.Open("/dev/fuse", syscall.O_RDWR|syscall.O_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	if err := syscall.Mount("hung", dir, "fuse", 0, fmt.Sprintf("fd=%d,rootmode=40000,user_id=0,group_id=0", fuse)); err != nil {
		syscall.Close(fuse)
		t.Fatal(err)
	}
	// Some waits in the kernel outlast even SIGKILL. Aborting the mount ends them, so that the test fails and does not hang.
	abort := time.AfterFunc(2*time.Minute, func() {
		t.Errorf("the test still waits for %s", dir)
		syscall.Close(fuse)
	})
	t.Cleanup(func() {
		if abort.Stop() {
			syscall.Close(fuse)
		}
		if err := syscall.Unmount(dir, syscall.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
}

// Backups and the password are on shares that hang. The node keeps serving; config check, a reload, a stop
// and a stop during startup all end.
func TestHungShareBlocksNothing(t *testing.T) {
	testenv.FullOnly(t)
	testenv.NeedRoot(t)
	parallel(t)
	// The kernel queues lookups in one directory uninterruptibly, so no two processes look up the password at once.
	share, secrets := t.TempDir(), t.TempDir()
	password := filepath.Join(secrets, "password")
	if err := os.WriteFile(password, []byte("a long recovery password\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	c := start(t, selftest.Options{Voters: 1, YAML: patient + "service: {stop_timeout: 5s}\n" +
		"backup: {every: 1s, archive_log: true, to: " + share + "}\nredis: {recovery_password_file: " + password + "}\n"})
	n := c.Nodes[0]
	logSays(t, n, "backed up")
	hangShare(t, share)
	hangShare(t, secrets)
	do(t, n, "SET", "k", "v")

	out, err := exec.CommandContext(deadline(t), binary, "config", "check", n.Config).CombinedOutput()
	if err != nil || !strings.Contains(string(out), "backup.to = "+share+" was not checked") {
		t.Fatalf("config check: %v\n%s", err, out)
	}
	if err := syscall.Kill(n.Pid(), syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	logSays(t, n, "reload: nothing was changed")
	n.Terminate()
	if err := n.Ends(deadline(t), 0); err != nil {
		t.Fatal(err)
	}

	if err := n.Start(); err != nil {
		t.Fatal(err)
	}
	until(t, "the start to hang", func() (bool, error) {
		log, err := os.ReadFile(n.Log)
		return strings.Count(string(log), "memory budget") == 2, err // logged before the password is read
	})
	n.Terminate()
	if err := n.Ends(deadline(t), 0); err != nil {
		t.Fatal(err)
	}
	logSays(t, n, "startup did not end")
}
