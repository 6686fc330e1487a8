package moduletest

import (
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/mod/zip"

	"github.com/raftkv/raftkv/internal/testenv"
)

const root = "../.."

// file is one file of the module, by its path with slashes below root.
type file string

func (f file) Path() string                 { return string(f) }
func (f file) Lstat() (fs.FileInfo, error)  { return os.Lstat(filepath.Join(root, string(f))) }
func (f file) Open() (io.ReadCloser, error) { return os.Open(filepath.Join(root, string(f))) }

// files lists what a commit of this tree would hold. Without a repository of its own, as in an
// unpacked archive, the tree is the list.
func files(t *testing.T) []zip.File {
	t.Helper()
	testenv.NotShort(t)
	cmd := exec.Command("git", "ls-files", "-z", "--cached", "--others", "--exclude-standard")
	cmd.Dir = root
	out, err := cmd.Output()
	var all []zip.File
	var module bool
	for name := range strings.SplitSeq(string(out), "\x00") {
		f := file(name)
		if _, err := f.Lstat(); name == "" || err != nil {
			continue // removed, and not yet from the index
		}
		module = module || name == "go.mod"
		all = append(all, f)
	}
	if err == nil && module {
		return all
	}
	t.Logf("git doesn't know this tree (%v): all files in it are checked", err)
	all = nil
	err = fs.WalkDir(os.DirFS(root), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		switch {
		case d.IsDir() && name == ".git":
			return fs.SkipDir
		case !d.IsDir() && name != ".git": // in a linked worktree it is a file
			all = append(all, file(name))
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// One file that a module archive may not hold, and `go install` and `go get` fail for
// everybody. Windows refuses to check such files out, those of the nested modules too.
func TestFilesFitModuleArchive(t *testing.T) {
	var all []zip.File
	for _, f := range files(t) {
		// A nested go.mod would have the files beside it left out of the check.
		if name := f.Path(); name == "go.mod" || filepath.Base(name) != "go.mod" {
			all = append(all, f)
		}
	}
	checked, err := zip.CheckFiles(all)
	if err != nil {
		t.Error(err)
	}
	for _, f := range checked.Omitted {
		t.Errorf("the module archive leaves out %v", f)
	}
	if len(checked.Valid) < 100 {
		t.Errorf("only %d files were checked, want the whole module", len(checked.Valid))
	}
}
