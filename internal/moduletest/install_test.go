package moduletest

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/internal/testenv"
	"github.com/raftkv/raftkv/server/feed"
	"github.com/raftkv/raftkv/server/httpapi/apitest"
	"github.com/raftkv/raftkv/server/resp/resptest"
)

const (
	modulePath = "github.com/raftkv/raftkv"
	version    = "v0.0.1"
)

// program is what somebody writes first.
const program = `package main

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/raftkv/raftkv/client"
)

func main() {
	c, err := client.New(client.Config{Endpoints: os.Args[1:]})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	if err := c.Put(context.Background(), "greeting", []byte("hello")); err != nil {
		log.Fatal(err)
	}
	value, err := c.Get(context.Background(), "greeting")
	fmt.Println(string(value), err)
}
`

// outside is a machine on which nobody has a checkout: all that the go command finds
// of this module is a repository under its address.
type outside struct {
	t   *testing.T
	dir string
	env []string
}

func newOutside(t *testing.T) *outside {
	testenv.NotShort(t)
	o := &outside{t: t, dir: t.TempDir()}
	cache, err := exec.Command("go", "env", "GOMODCACHE", "GOPROXY", "GOCACHE").Output()
	if err != nil {
		t.Fatalf("go env: %v", err)
	}
	env := strings.Split(string(cache), "\n")
	o.env = append(os.Environ(),
		"GIT_CONFIG_GLOBAL="+filepath.Join(o.dir, "gitconfig"), "GIT_CONFIG_SYSTEM="+os.DevNull, "GIT_ALLOW_PROTOCOL=file",
		"HOME="+o.dir, "GOCACHE="+env[2], "GOBIN="+filepath.Join(o.dir, "bin"),
		"GOMODCACHE="+filepath.Join(o.dir, "mod"), "GOENV=off", "GOWORK=off", "GOFLAGS=-modcacherw -trimpath", "GOTOOLCHAIN=local",
		// Dependencies come from where this build has them, this module from its repository.
		"GOPROXY=file://"+filepath.ToSlash(filepath.Join(env[0], "cache", "download"))+","+env[1],
		"GONOPROXY="+modulePath, "GOSUMDB=off")
	return o
}

// run runs a command in a folder and returns what it says.
func (o *outside) run(dir, name string, args ...string) string {
	o.t.Helper()
	cmd := exec.Command(name, args...)
	cmd.Dir, cmd.Env = filepath.Join(o.dir, dir), o.env
	out, err := cmd.CombinedOutput()
	if err != nil {
		o.t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, out)
	}
	return string(out)
}

func (o *outside) write(name, content string) {
	o.t.Helper()
	if err := os.WriteFile(filepath.Join(o.dir, name), []byte(content), 0o600); err != nil {
		o.t.Fatal(err)
	}
}

// publish makes a repository of this tree, as a commit of it would be, and puts it under the module's address.
func (o *outside) publish() {
	repo := filepath.Join(o.dir, "repo")
	for _, f := range files(o.t) {
		to := filepath.Join(repo, filepath.FromSlash(f.Path()))
		if err := os.MkdirAll(filepath.Dir(to), 0o700); err != nil {
			o.t.Fatal(err)
		}
		from, err := f.Open()
		if err != nil {
			o.t.Fatal(err)
		}
		b, err := io.ReadAll(from)
		from.Close()
		if err != nil {
			o.t.Fatal(err)
		}
		if err := os.WriteFile(to, b, 0o600); err != nil {
			o.t.Fatal(err)
		}
	}
	o.write("gitconfig", `[user]
	name = raftkv
	email = raftkv@localhost
[url "file://`+filepath.ToSlash(repo)+`"]
	insteadOf = https://`+modulePath+"\n")
	o.run("repo", "git", "init", "--quiet")
	o.run("repo", "git", "add", "--all", "--force")
	o.run("repo", "git", "commit", "--quiet", "--message", "A release")
	o.run("repo", "git", "tag", version)
}

// What the first lines of every manual say must work for whoever has nothing but Go.
func TestInstallFromRepository(t *testing.T) {
	testenv.FullOnly(t)
	testenv.Need(t, "git")
	o := newOutside(t)
	o.publish()

	o.run(".", "go", "install", modulePath+"/cmd/raftkv@"+version)
	raftkv := filepath.Join(o.dir, "bin", "raftkv")
	if runtime.GOOS == "windows" {
		raftkv += ".exe"
	}
	if got, want := o.run(".", raftkv, "version"), "raftkv "+version+" "; !strings.HasPrefix(got, want) {
		t.Errorf("the installed command is %q, want %q", got, want)
	}

	if err := os.Mkdir(filepath.Join(o.dir, "hello"), 0o700); err != nil {
		t.Fatal(err)
	}
	o.write("hello/main.go", program)
	o.run("hello", "go", "mod", "init", "example.com/hello")
	o.run("hello", "go", "get", modulePath+"/client@"+version)
	addr, _, stop, err := apitest.Start(resptest.NewMemory(), feed.Config{}, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer stop()
	if got := o.run("hello", "go", "run", ".", addr); got != "hello <nil>\n" {
		t.Errorf("the program says %q", got)
	}
}
