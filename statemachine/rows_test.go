package statemachine

import (
	"go/ast"
	"go/parser"
	gotoken "go/token"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

func TestIncompleteWriteRowsAreRefused(t *testing.T) {
	valid := *OpHDel.info()
	for valid.level = level; valid.op.known(); {
		valid.op++
	}
	if err := valid.validate(); err != nil {
		t.Fatal(err)
	}
	for name, damage := range map[string]func(*operation){
		"tag marker":                 func(o *operation) { o.op = tagMarker },
		"database prefix":            func(o *operation) { o.op = dbPrefix },
		"no edits":                   func(o *operation) { o.edits = nil },
		"no growth":                  func(o *operation) { o.growth = nil },
		"no undo":                    func(o *operation) { o.undo = nil },
		"edits without positions":    func(o *operation) { o.undo = undoKey },
		"collection that is unnamed": func(o *operation) { o.edits, o.undo = noKeys, undoKey },
		"frees and grows":            func(o *operation) { o.growth = addsArguments },
		"read with an undo rule":     func(o *operation) { o.class = classRead },
	} {
		o := valid
		if damage(&o); o.validate() == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}

// What is true of a read or write belongs in its row. Other code may build such a command, but not test for it:
// a list of opcodes is forgotten when the next one is added. Operations that frame others are exempt.
func TestOnlyRowsDistinguishOpcodes(t *testing.T) {
	names, _ := filepath.Glob("*.go")
	fset, files := gotoken.NewFileSet(), []*ast.File(nil)
	for _, name := range names {
		if !strings.HasSuffix(name, "_test.go") {
			f, err := parser.ParseFile(fset, name, nil, 0)
			if err != nil {
				t.Fatal(err)
			}
			files = append(files, f)
		}
	}
	opcodes, allowed := map[string]Op{}, map[ast.Node]bool{}
	for _, f := range files {
		for n := range ast.Preorder(f) {
			switch n := n.(type) {
			case *ast.ValueSpec:
				if typ, ok := n.Type.(*ast.Ident); ok && typ.Name == "Op" && len(n.Values) == 1 {
					number, _ := strconv.Atoi(n.Values[0].(*ast.BasicLit).Value)
					opcodes[n.Names[0].Name], allowed[n.Names[0]] = Op(number), true
				}
			case *ast.KeyValueExpr:
				if key, ok := n.Key.(*ast.Ident); ok && strings.EqualFold(key.Name, "op") {
					allowed[n.Value] = true
				}
			case *ast.AssignStmt:
				for _, value := range n.Rhs {
					allowed[value] = true
				}
			}
		}
	}
	if opcodes["OpHDel"] != OpHDel {
		t.Fatal("the opcodes were not found")
	}
	for _, f := range files {
		for n := range ast.Preorder(f) {
			if id, ok := n.(*ast.Ident); ok && !allowed[id] {
				if o := opcodes[id.Name].info(); (o.class == classRead || o.class == classWrite) && !o.block {
					t.Errorf("%v: %s is singled out; add a column or trait to its row instead", fset.Position(id.Pos()), id.Name)
				}
			}
		}
	}
}
