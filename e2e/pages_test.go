//go:build linux

package e2e

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/raftkv/raftkv/internal/testenv"
	"github.com/raftkv/raftkv/selftest"
)

// blocks are the blocks of a page that have a language, by the heading above them.
func blocks(t *testing.T, page, language string) map[string][]string {
	t.Helper()
	b, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	all := map[string][]string{}
	heading, fence, ours := "", false, false
	for line := range strings.Lines(string(b)) {
		switch in := all[heading]; {
		case strings.HasPrefix(line, "```"):
			fence = !fence
			ours = fence && line == "```"+language+"\n"
			if ours {
				all[heading] = append(in, "")
			}
		case ours:
			in[len(in)-1] += line
		case !fence && strings.HasPrefix(line, "#"):
			heading = strings.TrimSpace(strings.TrimLeft(line, "#"))
		}
	}
	return all
}

// play runs a script of testdata/pages, with the tools there before those of the system, in
// namespaces that end with it.
func play(t *testing.T, dir, name string, scripts ...string) (string, error) {
	t.Helper()
	tools, err := filepath.Abs("testdata/pages")
	if err != nil {
		t.Fatal(err)
	}
	alone := filepath.Join(dir, "alone")
	args := append([]string{"--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc", "sh", "-c", `
		findmnt --raw --noheadings --output TARGET | grep "^${TMPDIR:-/tmp}/Test" | xargs --no-run-if-empty umount --lazy
		touch "$0" && exec "$@"`, alone, filepath.Join(tools, name)}, scripts...)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute) // a starved machine needs one
	defer cancel()
	cmd := exec.CommandContext(ctx, "unshare", args...)
	cmd.Env = append(os.Environ(), "PATH="+filepath.Join(tools, "bin")+":"+os.Getenv("PATH"),
		"MACHINES="+dir, "BINARY="+binary, "REPO="+filepath.Dir(filepath.Dir(filepath.Dir(tools))))
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	ended := make(chan error, 1)
	mounts.Lock()
	if err := cmd.Start(); err != nil {
		mounts.Unlock()
		return "", err
	}
	go func() { ended <- cmd.Wait() }() // ends with the command, at the latest with ctx; awaited below
	_ = selftest.Until(ctx, "the copies of mounts to be gone", func() (bool, error) {
		_, err := os.Stat(alone)
		return err == nil || len(ended) > 0, err
	})
	mounts.Unlock()
	err = <-ended
	return out.String(), err
}

// script writes what is typed into a file.
func script(t *testing.T, dir, name string, typed ...string) string {
	t.Helper()
	path := filepath.Join(dir, name)
	if err := os.WriteFile(path, []byte(strings.Join(typed, "\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// Each line of the README's first screen and of its session does what is printed, typed in its order in two terminals.
// A command without output there has only to succeed.
func TestReadmeWorksAsPrinted(t *testing.T) {
	testenv.FullOnly(t)
	testenv.NeedRoot(t)
	testenv.Need(t, "unshare", "ip", "script", "redis-cli", "curl")
	parallel(t)
	const page, session = "../README.md", "Try it"
	first, second := blocks(t, page, "sh")["raftkv"], blocks(t, page, "console")[session]
	if len(first) != 2 || len(second) != 1 || !strings.HasSuffix(first[0], "raftkv dev --standalone\n") || first[1] != "go test ./...\n" { // which .ci/run runs
		t.Fatalf("this test doesn't play all blocks of the page: %q %q", first, second)
	}
	type step struct{ command, want string }
	var steps []step
	typed := ""
	for line := range strings.Lines(second[0]) {
		if command, ok := strings.CutPrefix(line, "$ "); ok {
			typed += fmt.Sprintf("echo; echo @%d\n%s[ $? = 0 ] || echo failed\n", len(steps), strings.Replace(command, " LEADER", " $LEADER", 1))
			steps = append(steps, step{command: command})
			continue
		}
		steps[len(steps)-1].want += line
	}
	dir := t.TempDir()
	out, err := play(t, dir, "readme", script(t, dir, "first", "set -e", first[0]), script(t, dir, "second", "cd raftkv", typed))
	if err != nil {
		t.Errorf("%v", err)
	}
	out = strings.ReplaceAll(out, "\r\n", "\n")
	for i, s := range steps {
		_, got, _ := strings.Cut(out, fmt.Sprintf("\n@%d\n", i))
		got, _, _ = strings.Cut(got, fmt.Sprintf("\n@%d\n", i+1))
		if strings.Contains(got, "failed") || s.want != "" && strings.TrimSpace(got) != strings.TrimSpace(s.want) {
			t.Errorf("$ %sprints\n%s\nwant\n%s", s.command, got, s.want)
		}
	}
	if t.Failed() {
		log, err := os.ReadFile(filepath.Join(dir, "dev.log"))
		t.Logf("%s\nfirst terminal (%v):\n%s", out, err, log)
	}
}

// ownSteps, eachSteps and wellSteps are the steps of deploy/README.md.
const ownSteps, eachSteps, wellSteps = "1. On your own machine, once", "2. On each of the three machines", "3. Check the cluster"

// playMachines types the lines of deploy/README.md on four machines, and what comes then in the terminal of
// the last step. What they run is real but for systemd, sudo, scp and the network between the machines (testdata/pages).
func playMachines(t *testing.T, then func(on func(machine int, typed string) string) string) (out, logs string) {
	t.Helper()
	testenv.FullOnly(t)
	testenv.NeedRoot(t)
	testenv.Need(t, "unshare", "nsenter", "setpriv", "ip", "openssl", "curl", "systemd-analyze", "useradd")
	parallel(t)
	page := blocks(t, "../deploy/README.md", "sh")
	if len(page) != 3 || len(page[ownSteps]) == 0 || len(page[eachSteps]) != 1 || len(page[wellSteps]) != 2 {
		t.Fatalf("not all blocks of the page are played: %q", page)
	}
	const strict = "set -exo pipefail"
	dir, scripts := t.TempDir(), 0
	on := func(machine int, typed string) string {
		scripts++
		return fmt.Sprintf("on-machine 192.0.2.%d %s\n", machine, script(t, dir, fmt.Sprint("typed", scripts), strict, typed))
	}
	out, err := play(t, dir, "machines", script(t, dir, "own", strict, strings.Join(page[ownSteps], "\n"),
		on(1, page[eachSteps][0]), on(2, page[eachSteps][0]), on(3, page[eachSteps][0]), page[wellSteps][0], on(2, page[wellSteps][1]), then(on)))
	for _, name := range []string{"192.0.2.1", "192.0.2.2", "192.0.2.3"} {
		b, err := os.ReadFile(filepath.Join(dir, name, "log"))
		if err != nil {
			t.Error(err)
		}
		logs += string(b)
	}
	if err != nil {
		t.Fatalf("%v:\n%s%s", err, out, logs)
	}
	return out, logs
}

// The lines of deploy/README.md, typed in their order, make a cluster that serves with TLS and
// a password, and no node warns of what it was given.
func TestDeployPageWorksAsPrinted(t *testing.T) {
	out, logs := playMachines(t, func(func(int, string) string) string {
		return "openssl verify -x509_strict -purpose sslserver -CAfile ca.pem n1/node.pem" // as Python 3.13 does
	})
	for _, want := range []string{"n1", "n2", "n3", "leader", "\nOK\n", "\nhello", `"msg":"serving"`} {
		if !strings.Contains(out, want) {
			t.Errorf("the page doesn't lead to %q:\n%s", want, out)
		}
	}
	for line := range strings.Lines(logs) {
		for _, about := range []string{"is open to others", "can read the password", "reached from this machine only"} {
			if strings.Contains(line, about) {
				t.Errorf("a node warns: %s", line)
			}
		}
	}
}

// The lines of docs/operations.md do what it says: a lost node is replaced, a certificate renewed, a program
// upgraded, everything is lost and restored from a backup, and a cluster is made of the copy of a stopped node.
func TestOperationsPageWorksAsPrinted(t *testing.T) {
	page := blocks(t, "../docs/operations.md", "sh")
	recovery := blocks(t, "../docs/backup.md", "sh")
	automatic := page["Replace a node"]
	replace, backup := page["Without auto_join"], append(recovery["Backup and restore"], recovery["Copy of a data directory"]...)
	upgrade, renew := page["Rolling upgrade and rollback"], page["Certificates"]
	if len(automatic) != 2 || len(replace) != 3 || len(backup) != 6 || len(upgrade) != 1 || len(renew) != 1 || len(page["Rotate the CA"]) != 3 {
		t.Fatalf("not all blocks of the page are played: %q", page)
	}
	const day = "2026-12-18"
	drill, back := backup[:4], backup[5]
	copied := strings.ReplaceAll(backup[4], "$(date +%F)", day)
	if !strings.Contains(copied, day) || !strings.Contains(back, day) {
		t.Fatalf("the copy of %q is not that of %q", backup[4], back)
	}
	out, logs := playMachines(t, func(on func(int, string) string) string {
		return strings.Join([]string{
			// People take longer than a new cluster needs to raise its version.
			`until curl -sS --cacert ca.pem https://$a1:6481/status | grep '"level": [6-9]'; do sleep 0.1; done`,
			on(2, automatic[0]), automatic[1],
			on(2, "sudo systemctl stop raftkv\nsudo sed -i /auto_join/d /etc/raftkv/raftkv.yaml"), // as if it were lost
			replace[0], on(2, replace[1]), replace[2],
			renew[0],
			strings.Join(page["Rotate the CA"], "\nraftkv get greeting\n"), "openssl verify -x509_strict -CAfile ca.pem n1/node.pem",
			"cp raftkv $MACHINES/192.0.2.1/home/", on(1, upgrade[0]),
			drill[0], on(1, drill[1]), on(2, drill[1]), on(3, drill[1]), on(1, drill[2]), on(2, drill[2]), on(3, drill[2]), drill[3], "echo drilled: $(raftkv get greeting)",
			on(3, copied),
			"raftkv put greeting later",
			on(1, "sudo systemctl stop raftkv"), on(2, "sudo systemctl stop raftkv"), on(3, "sudo systemctl stop raftkv\n"+back),
			"export RAFTKV_ENDPOINTS=$a3:6479", "raftkv member list -o plain", "echo restored: $(raftkv get greeting)",
		}, "\n")
	})
	if !strings.Contains(logs, "automatic join: promoting") {
		t.Errorf("n2 did not join by itself:\n%s", logs)
	}
	for _, want := range []string{"n2 is a voter now", "\ndrilled: hello\n", "\nrestored: hello\n"} {
		if !strings.Contains(out, want) {
			t.Errorf("the page doesn't lead to %q:\n%s", want, out)
		}
	}
}
