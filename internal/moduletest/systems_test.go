package moduletest

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/internal/testenv"
)

// listed is what the go command says of a package.
type listed struct {
	ImportPath, Dir string
	GoFiles         []string
	ImportMap       map[string]string
	Standard        bool
	Module          *struct{ Main bool }
}

// packages lists the module with its tests, for a system, each package behind those that it imports.
func packages(t *testing.T, system, arch string) (all []listed) {
	t.Helper()
	testenv.NotShort(t)
	cmd := exec.Command("go", "list", "-deps", "-test", "-json=ImportPath,Dir,GoFiles,ImportMap,Standard,Module", "./...")
	cmd.Dir = root
	cmd.Env = append(os.Environ(), "GOOS="+system, "GOARCH="+arch, "CGO_ENABLED=0")
	var said bytes.Buffer
	cmd.Stderr = &said
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list: %v\n%s", err, said.String())
	}
	for d := json.NewDecoder(bytes.NewReader(out)); ; {
		var p listed
		if err := d.Decode(&p); errors.Is(err, io.EOF) {
			return all
		} else if err != nil {
			t.Fatal(err)
		}
		all = append(all, p)
	}
}

// imports finds the packages that a package imports.
type imports func(path string) (*types.Package, error)

func (f imports) Import(path string) (*types.Package, error) { return f(path) }

// Code and tests fit the types of every system that raftkv is built for. Compilers find the same faults, and
// need many times as long for six systems: .ci/long runs them.
func TestTypesFitOnOtherSystems(t *testing.T) {
	testenv.FullOnly(t)
	fset, parsed := token.NewFileSet(), map[string]*ast.File{}
	for _, target := range []string{"darwin/arm64", "darwin/amd64", "freebsd/amd64", "windows/amd64", "linux/386", "linux/arm"} {
		system, arch, _ := strings.Cut(target, "/")
		done, own := map[string]*types.Package{"unsafe": types.Unsafe}, 0
		for _, p := range packages(t, system, arch) {
			if p.ImportPath == "unsafe" || strings.HasSuffix(p.ImportPath, ".test") { // the main package of a test is generated
				continue
			}
			var files []*ast.File
			for _, name := range p.GoFiles {
				path := filepath.Join(p.Dir, name)
				if parsed[path] == nil {
					f, err := parser.ParseFile(fset, path, nil, parser.SkipObjectResolution)
					if err != nil {
						t.Fatal(err)
					}
					parsed[path] = f
				}
				files = append(files, parsed[path])
			}
			main := p.Module != nil && p.Module.Main
			if main {
				own++
			}
			var faults []error
			check := types.Config{
				Importer: imports(func(path string) (*types.Package, error) {
					if to := p.ImportMap[path]; to != "" {
						path = to
					}
					if done[path] == nil {
						return nil, fmt.Errorf("%s is not listed", path)
					}
					return done[path], nil
				}),
				Sizes:            types.SizesFor("gc", arch),
				IgnoreFuncBodies: !main,
				Error:            func(err error) { faults = append(faults, err) },
			}
			path, _, _ := strings.Cut(p.ImportPath, " ") // behind it stands the test that it is compiled for
			done[p.ImportPath], _ = check.Check(path, fset, files, nil)
			if len(faults) > 0 && main {
				t.Errorf("%s: %s: %v", target, p.ImportPath, errors.Join(faults...))
			}
		}
		t.Logf("%s: %d packages of the module, with tests", target, own)
		if own == 0 {
			t.Errorf("%s: nothing was checked", target)
		}
	}
}
