package archtest

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/internal/testenv"
)

const module = "github.com/raftkv/raftkv/"

type pkg struct {
	ImportPath  string
	Dir         string
	GoFiles     []string
	Imports     []string
	TestImports []string
}

// packages asks the go command for every package of the module.
func packages(t *testing.T) []pkg {
	t.Helper()
	testenv.NotShort(t)
	cmd := exec.Command("go", "list", "-json=ImportPath,Dir,GoFiles,Imports", "./...")
	cmd.Dir = "../.."
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list: %v\n%s", err, stderr.Bytes())
	}
	var pkgs []pkg
	for d := json.NewDecoder(bytes.NewReader(out)); ; {
		var p pkg
		if err := d.Decode(&p); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			t.Fatal(err)
		}
		pkgs = append(pkgs, p)
	}
	if len(pkgs) < 10 {
		t.Fatalf("go list found %d packages, want the whole module", len(pkgs))
	}
	return pkgs
}

// room is a package's folder below the module, "" for one outside.
func room(path string) string {
	r, ok := strings.CutPrefix(path, module)
	if !ok {
		return ""
	}
	return r
}

// Each room may import these rooms of ours and no others. Packages under cmd may import
// everything and are not listed; a room that is missing here may import nothing.
var arrows = map[string][]string{
	"raft":                   {},
	"raft/rafttest":          {"raft"},
	"sim/search":             {"raft", "raft/rafttest"},
	"raftlog":                {"raft", "internal/smallfile", "internal/sys"},
	"raftlog/raftlogtest":    {"raft", "raftlog", "internal/testenv"},
	"snapshot":               {"raft", "internal/sys"},
	"snapshot/snapshottest":  {"raft", "snapshot", "statemachine"},
	"statemachine":           {"internal/rdb", "raft", "statemachine/internal/codec", "statemachine/internal/collection", "statemachine/internal/store", "statemachine/internal/stream", "statemachine/internal/hll"},
	"transport":              {"raft", "internal/pemfile", "internal/sys"},
	"node":                   {"raft"},
	"config":                 {},
	"resp":                   {"internal/floattext"},
	"client":                 {"internal/prefix", "resp"},
	"server/resp":            {"internal/sys", "internal/memory", "internal/hashslot", "internal/rdb", "internal/jsonvalue", "server/resp/internal/command", "server/feed", "server/access", "server/script", "node", "statemachine", "resp", "raft"},
	"server/script":          {"internal/floattext", "resp", "server/script/lua"},
	"server/script/lua":      {},
	"server/resp/resptest":   {"server/feed", "server/access", "node", "raft", "resp", "server/resp", "statemachine"},
	"server/access":          {"statemachine", "internal/pemfile"},
	"server/peers":           {"raft"},
	"server/live":            {"node", "raft"},
	"server/geo":             {},
	"server/feed":            {"statemachine", "raft"},
	"server/httpapi":         {"internal/jsonvalue", "internal/memory", "internal/prefix", "server/access", "server/feed", "node", "statemachine", "raft"},
	"server/httpapi/apitest": {"server/httpapi", "server/feed", "server/resp", "server/resp/resptest", "node"},
	"sim":                    {"internal/linear", "internal/rdb", "node", "raft", "raftlog", "server/feed", "snapshot", "statemachine"},
	"sim/cores":              {"raft", "raft/rafttest"},
	"selftest":               {"internal/backup", "internal/sys", "internal/linear", "resp", "internal/tcpproxy", "statemachine"},
	"internal/tcpproxy":      {},
	"e2e":                    {},
	"internal/archtest":      {},
	"internal/backup":        {"internal/rdb", "raft", "snapshot", "statemachine", "internal/sys"},
	"internal/cgroup":        {},
	"internal/exit":          {"internal/sys"},
	"internal/password":      {"internal/pemfile"},
	"internal/memory":        {},
	"internal/moduletest":    {},
	"internal/identity":      {"internal/sys", "raft", "internal/smallfile"},
	"internal/load":          {"resp"},
	"internal/mutants":       {},
	"internal/fuzztest":      {},
	"internal/smallfile":     {"internal/sys"},
	"internal/sys":           {},
	"internal/testcert":      {},
	"internal/linear":        {},
	"internal/jsonvalue":     {"internal/rdb", "statemachine"},
	"internal/rdb":           {},
	"internal/prefix":        {},
	"internal/hashslot":      {},
	"internal/floattext":     {},
	"internal/pemfile":       {},
	"internal/testenv":       {},

	"transport/transporttest": {"raft", "transport"},

	"server/resp/internal/command": {"internal/rdb", "resp", "server/access", "server/geo", "server/script", "statemachine"},

	"internal/testenv/internal/tier2": {},

	"statemachine/internal/hll":        {},
	"statemachine/internal/codec":      {},
	"statemachine/internal/collection": {"internal/floattext", "statemachine/internal/codec"},
	"statemachine/internal/store":      {"internal/rdb", "raft", "statemachine/internal/codec", "statemachine/internal/collection", "statemachine/internal/stream"},
	"statemachine/internal/stream":     {"internal/rdb", "statemachine/internal/codec", "statemachine/internal/collection"},
}

// owner returns the package whose rules apply to an import path: a package's rules cover its internal folder.
func owner(path string) string {
	parent, _, _ := strings.Cut(room(path), "/internal/")
	return parent
}

func TestArrows(t *testing.T) {
	page := strings.Join(lines(t, "../../docs/ARCHITECTURE.md"), "\n")
	checked := 0
	for _, p := range packages(t) {
		from := room(p.ImportPath)
		if strings.HasPrefix(from, "cmd/") {
			continue
		}
		if !strings.Contains(page, "`"+from+"`") {
			t.Errorf("docs/ARCHITECTURE.md does not list %s in its table of packages", from)
		}
		allowed, known := arrows[from]
		if !known {
			t.Errorf("room %q is not on the map: add it to arrows here and to docs/ARCHITECTURE.md", from)
			continue
		}
		for _, to := range p.Imports {
			if r := room(to); r != "" {
				checked++
				if !slices.Contains(allowed, r) {
					t.Errorf("%s imports %s: not an arrow of the architecture", from, r)
				}
			}
		}
	}
	if checked == 0 {
		t.Fatal("no arrow was checked")
	}
}

// One library, one room.
func TestLibrariesStayInTheirRoom(t *testing.T) {
	owners := map[string]string{
		"go.etcd.io/bbolt":                   "raftlog",
		"github.com/hashicorp/go-msgpack/v2": "transport",
		"github.com/spf13/viper":             "config",
		"github.com/spf13/cobra":             "cmd/raftkv",
		"github.com/tidwall/btree":           "statemachine",
		"github.com/peterh/liner":            "cmd/raftkv",
	}
	seen := map[string]bool{}
	for _, p := range packages(t) {
		for _, imp := range p.Imports {
			for lib, want := range owners {
				if imp != lib && !strings.HasPrefix(imp, lib+"/") {
					continue
				}
				seen[lib] = true
				if owner(p.ImportPath) != want {
					t.Errorf("%s imports %s, which belongs to %s", p.ImportPath, imp, want)
				}
			}
		}
	}
	for lib := range owners {
		if !seen[lib] {
			t.Errorf("nobody imports %s: this test does not see what it guards", lib)
		}
	}
}

func TestDeterministicRoomsImportNoWorld(t *testing.T) {
	forbidden := map[string][]string{
		"raft":         {"os", "io", "net", "time", "context", "sync", "sync/atomic", "log", "log/slog", "math/rand", "runtime", "unsafe"},
		"statemachine": {"os", "net", "time", "context", "sync", "sync/atomic", "log", "log/slog", "math/rand", "math/rand/v2", "runtime"},
	}
	found := 0
	for _, p := range packages(t) {
		for _, imp := range p.Imports {
			list, ok := forbidden[owner(p.ImportPath)]
			if ok {
				found++
			}
			if slices.Contains(list, imp) {
				t.Errorf("%s imports %s", room(p.ImportPath), imp)
			}
		}
	}
	if found == 0 {
		t.Fatal("no import was checked")
	}
}
