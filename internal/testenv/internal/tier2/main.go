// Command tier2 prints a pattern for go test -run that selects the tests which do more in tier 2 than in tier 1.
// .ci/run uses it to run every other test only once.
//
//	tier2 DIRECTORY...
package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// tierFunctions are the functions of testenv whose result depends on the tier or the sample.
var tierFunctions = []string{"Full", "FullOnly", "Sample", "Sampled", "FreshSeed"}

func main() {
	var all []string
	for _, dir := range os.Args[1:] {
		tests, err := tier2Tests(dir)
		if err == nil && len(tests) == 0 {
			err = fmt.Errorf("no test in %s depends on the tier", dir)
		}
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		all = append(all, tests...)
	}
	fmt.Printf("^(%s)$\n", strings.Join(all, "|"))
}

// tier2Tests returns the tests of a directory that can reach one of tierFunctions. It follows
// names and ignores scopes and types, so it may return too many tests but not too few.
func tier2Tests(dir string) ([]string, error) {
	files, err := filepath.Glob(filepath.Join(dir, "*_test.go"))
	if err != nil {
		return nil, err
	}
	users := map[string][]string{} // by name: the top-level declarations that mention it
	note := func(declared string, body ast.Node) {
		ast.Inspect(body, func(n ast.Node) bool {
			if s, ok := n.(*ast.SelectorExpr); ok {
				if x, ok := s.X.(*ast.Ident); ok && x.Name == "testenv" && slices.Contains(tierFunctions, s.Sel.Name) {
					users[""] = append(users[""], declared)
				}
			} else if id, ok := n.(*ast.Ident); ok {
				users[id.Name] = append(users[id.Name], declared)
			}
			return true
		})
	}
	for _, name := range files {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		ast.Inspect(file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.FuncDecl:
				note(n.Name.Name, n)
				return false
			case *ast.ValueSpec:
				for _, id := range n.Names {
					note(id.Name, n)
				}
				return false
			}
			return true
		})
	}
	var tests []string
	reached := map[string]bool{}
	for queue := users[""]; len(queue) > 0; queue = queue[1:] {
		if name := queue[0]; !reached[name] {
			reached[name] = true
			queue = append(queue, users[name]...)
			if strings.HasPrefix(name, "Test") {
				tests = append(tests, name)
			}
		}
	}
	slices.Sort(tests)
	return tests, nil
}
