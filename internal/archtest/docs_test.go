package archtest

import (
	"flag"
	"go/ast"
	"go/doc/comment"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const root = "../.."

// lines reads a document.
func lines(t *testing.T, name string) []string {
	t.Helper()
	b, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return strings.Split(string(b), "\n")
}

// code matches what stands between backquotes in a line of a document.
var code = regexp.MustCompile("`([^`\n]+)`")

// functions returns the functions that a Go file declares: Name, or Type.Name for a method.
func functions(t *testing.T, file string) map[string]*ast.FuncDecl {
	t.Helper()
	f, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	found := map[string]*ast.FuncDecl{}
	for _, d := range f.Decls {
		fn, ok := d.(*ast.FuncDecl)
		if !ok {
			continue
		}
		name := fn.Name.Name
		if fn.Recv != nil {
			of := fn.Recv.List[0].Type
			if p, ok := of.(*ast.StarExpr); ok {
				of = p.X
			}
			if g, ok := of.(*ast.IndexExpr); ok { // of a generic type
				of = g.X
			}
			if id, ok := of.(*ast.Ident); ok {
				name = id.Name + "." + name
			}
		}
		found[name] = fn
	}
	return found
}

// testSource is what the tests of a package are: their functions, and their text.
type testSource struct {
	functions map[string]bool
	text      strings.Builder
}

// testSources reads all tests of the repository, by folder.
func testSources(t *testing.T) map[string]*testSource {
	t.Helper()
	found := map[string]*testSource{}
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (d.Name() == "node_modules" || d.Name() == ".git"):
			return filepath.SkipDir
		case d.IsDir() || !strings.HasSuffix(path, "_test.go"):
			return nil
		}
		dir, err := filepath.Rel(root, filepath.Dir(path))
		if err != nil {
			return err
		}
		if found[dir] == nil {
			found[dir] = &testSource{functions: map[string]bool{}}
		}
		b, err := os.ReadFile(path)
		found[dir].text.Write(b)
		for name := range functions(t, path) {
			found[dir].functions[name] = true
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

// pages are the documents that name files, functions and tests of the source.
func pages(t *testing.T) []string {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(root, "docs/*.md"))
	if err != nil || len(names) == 0 {
		t.Fatalf("no documents: %v", err)
	}
	formats, err := filepath.Glob(filepath.Join(root, "docs/formats/*.md"))
	if err != nil || len(formats) == 0 {
		t.Fatalf("no format pages: %v", err)
	}
	return append(append(names, formats...), filepath.Join(root, "e2e/scenarios.md"))
}

// Documents lead into the source: `file.go` and `file.go: function` exist, below the
// root or in a package that the same line names.
func TestDocsNameWhatExists(t *testing.T) {
	files, named := 0, 0
	for _, page := range pages(t) {
		for i, line := range lines(t, page) {
			dirs := append(folders(line), ".")
			for _, m := range code.FindAllStringSubmatch(line, -1) {
				file, function, hasFunction := strings.Cut(m[1], ": ")
				if !strings.HasSuffix(file, ".go") || strings.ContainsAny(file, " *") {
					continue
				}
				files++
				path := ""
				for _, dir := range dirs {
					if p := filepath.Join(root, dir, file); path == "" && exists(p) {
						path = p
					}
				}
				if path == "" {
					t.Errorf("%s:%d: there is no %s", page, i+1, file)
					continue
				}
				if hasFunction {
					named++
					if functions(t, path)[function] == nil {
						t.Errorf("%s:%d: %s declares no %s", page, i+1, file, function)
					}
				}
			}
		}
	}
	if files < 50 || named < 20 {
		t.Errorf("found %d files and %d functions: this test does not see what it guards", files, named)
	}
}

// folders returns the packages that a line names.
func folders(line string) (dirs []string) {
	for _, m := range code.FindAllStringSubmatch(line, -1) {
		if info, err := os.Stat(filepath.Join(root, m[1])); err == nil && info.IsDir() {
			dirs = append(dirs, m[1])
		}
	}
	return dirs
}

var (
	// testName matches package/TestName and package/TestName/subtest. Without package it is one that the line names.
	testName = regexp.MustCompile(`^(?:([\w/-]+)/)?((?:Test|Fuzz|Benchmark|Example)\w*)(?:/(.+))?$`)
	// goTest matches a command that runs a test of one package.
	goTest = regexp.MustCompile(`go test [^` + "`" + `|#]*`)
	inPkg  = regexp.MustCompile(` \./([\w/]+)`)
	toRun  = regexp.MustCompile(` -run '?\^?(\w+)`)
	// faultName matches the name of a fault of the simulator or the self test.
	faultName = regexp.MustCompile(`^[a-z]+(-[a-z]+)+$`)
)

// Each test that a document names exists, and so do its subtests, scenarios and faults.
func TestDocsNameTestsThatExist(t *testing.T) {
	sources := testSources(t)
	var faults strings.Builder
	for _, dir := range []string{"sim", "sim/cores", "selftest"} {
		names, err := filepath.Glob(filepath.Join(root, dir, "*.go"))
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range names {
			b, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			faults.Write(b)
		}
	}
	count := 0
	for _, page := range pages(t) {
		for i, line := range lines(t, page) {
			fault := func(format string, args ...any) { t.Errorf("%s:%d: "+format, append([]any{page, i + 1}, args...)...) }
			for _, m := range code.FindAllStringSubmatch(line, -1) {
				if filepath.Base(page) == "scenarios.md" && faultName.MatchString(m[1]) && !strings.Contains(faults.String(), `"`+m[1]+`"`) {
					fault("no fault is called %s", m[1])
				}
				name := testName.FindStringSubmatch(m[1])
				if name == nil {
					continue
				}
				count++
				dir, function, sub := name[1], name[2], name[3]
				for _, d := range folders(line) {
					if src := sources[d]; dir == "" && src != nil && src.functions[function] {
						dir = d
					}
				}
				switch src := sources[dir]; {
				case dir == "":
					fault("no package is named that has %s: write PACKAGE/%s", function, function)
				case src == nil:
					fault("no tests in %q", dir)
				case !src.functions[function]:
					fault("%s has no %s", dir, function)
				case !hasSubtest(dir, src.text.String(), sub):
					fault("%s/%s has no %s", dir, function, sub)
				}
			}
			for _, command := range goTest.FindAllString(line, -1) {
				pkg, run := inPkg.FindStringSubmatch(command), toRun.FindStringSubmatch(command)
				if pkg == nil || run == nil || run[1] == "xxx" || run[1] == "NAME" || pkg[1] == "PACKAGE" {
					continue
				}
				count++
				if src := sources[pkg[1]]; src == nil || !hasTest(src.functions, run[1]) {
					fault("%s runs nothing", command)
				}
			}
		}
	}
	if count < 300 {
		t.Errorf("found %d names of tests: this test does not see what it guards", count)
	}
}

// hasSubtest reports whether the tests of a package have a subtest: a file in testdata or a
// text in the source. Parts with a placeholder or a number are made when the test runs.
func hasSubtest(dir, text, sub string) bool {
	for part := range strings.SplitSeq(sub, "/") {
		if files, _ := filepath.Glob(filepath.Join(root, dir, "testdata", part+".*")); len(files) > 0 {
			continue
		}
		if strings.Contains(text, `"`+part+`"`) || strings.Contains(text, `"`+strings.ReplaceAll(part, "_", " ")+`"`) {
			continue
		}
		if strings.ContainsAny(part, "0123456789") || part == strings.ToUpper(part) {
			continue
		}
		return false
	}
	return true
}

// hasTest reports whether -run pattern finds a test.
func hasTest(functions map[string]bool, pattern string) bool {
	for name := range functions {
		if strings.Contains(name, pattern) {
			return true
		}
	}
	return false
}

// scenarioID matches the number of a row of e2e/scenarios.md.
var scenarioID = regexp.MustCompile(`\b(PC|PL|DE|NP|CK|OL|BI|CS|RD|MB|SN|UP|SE)-\d\d\b`)

// Comments name rows of e2e/scenarios.md, each of which stands there once.
func TestScenariosInCommentsExist(t *testing.T) {
	rows := map[string]bool{}
	for i, line := range lines(t, filepath.Join(root, "e2e/scenarios.md")) {
		if id, _, found := strings.Cut(strings.TrimPrefix(line, "| "), " | "); found && scenarioID.MatchString(id) {
			if rows[id] {
				t.Errorf("e2e/scenarios.md:%d: a second %s", i+1, id)
			}
			rows[id] = true
		}
	}
	cited := 0
	for dir, src := range testSources(t) {
		for _, id := range scenarioID.FindAllString(src.text.String(), -1) {
			cited++
			if !rows[id] {
				t.Errorf("tests of %s cite %s, which e2e/scenarios.md doesn't have", dir, id)
			}
		}
	}
	if len(rows) < 100 || cited < 50 {
		t.Errorf("found %d rows, cited %d times: this test does not see what it guards", len(rows), cited)
	}
}

var testFlag = regexp.MustCompile(`\bflag\.\w+\("(\w+)"`)

// go test takes its own flags away from a test: "-trace" never reaches one that has a flag of that name.
func TestFlagsOfTestsAreTheirOwn(t *testing.T) {
	found := 0
	for dir, src := range testSources(t) {
		for _, m := range testFlag.FindAllStringSubmatch(src.text.String(), -1) {
			found++
			if flag.Lookup("test."+m[1]) != nil {
				t.Errorf("tests of %s have a flag -%s, which go test takes for its own", dir, m[1])
			}
		}
	}
	if found == 0 {
		t.Error("no flag was found")
	}
}

// cited matches a page that a comment names, perhaps by the beginning of its name.
var cited = regexp.MustCompile(`\bdocs/[a-z0-9/-]+`)

// Pages that comments in shipped code name exist.
func TestCitedPagesExist(t *testing.T) {
	found := 0
	for _, p := range packages(t) {
		for _, file := range p.GoFiles {
			for i, line := range lines(t, filepath.Join(p.Dir, file)) {
				for _, page := range cited.FindAllString(line, -1) {
					found++
					if all, _ := filepath.Glob(filepath.Join(root, page+"*")); len(all) == 0 {
						t.Errorf("%s/%s:%d: there is no %s", room(p.ImportPath), file, i+1, page)
					}
				}
			}
		}
	}
	if found < 15 {
		t.Errorf("found %d pages: this test does not see what it guards", found)
	}
}

// Code in a package comment compiles: it stands in a test of that package as well.
func TestCodeInPackageCommentsCompiles(t *testing.T) {
	blocks := 0
	for _, p := range packages(t) {
		if !slices.Contains(p.GoFiles, "doc.go") {
			continue
		}
		f, err := parser.ParseFile(token.NewFileSet(), filepath.Join(p.Dir, "doc.go"), nil, parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		for _, b := range new(comment.Parser).Parse(f.Doc.Text()).Content {
			shown, ok := b.(*comment.Code)
			if !ok || !isGo(shown.Text) {
				continue
			}
			blocks++
			tests, err := filepath.Glob(filepath.Join(p.Dir, "*_test.go"))
			if err != nil {
				t.Fatal(err)
			}
			if !slices.ContainsFunc(tests, func(name string) bool {
				b, err := os.ReadFile(name)
				return err == nil && strings.Contains(flush(string(b)), flush(shown.Text))
			}) {
				t.Errorf("%s/doc.go shows code that no test of the package has:\n%s", room(p.ImportPath), shown.Text)
			}
		}
	}
	if blocks < 2 {
		t.Errorf("found %d pieces of code: this test does not see what it guards", blocks)
	}
}

// isGo reports whether text is Go, declarations or statements, and not a drawing or a command.
func isGo(text string) bool {
	for _, src := range []string{"package p\n" + text, "package p\nfunc _() {\n" + text + "}"} {
		if f, err := parser.ParseFile(token.NewFileSet(), "", src, parser.SkipObjectResolution); err == nil && len(f.Decls) > 0 {
			return true
		}
	}
	return false
}

// flush takes the indentation away.
func flush(text string) string { return indent.ReplaceAllString(text, "") }

var indent = regexp.MustCompile(`(?m)^\t+`)

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
