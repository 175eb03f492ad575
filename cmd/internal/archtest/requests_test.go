package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// requestSenders are the directories of the product's tools. The simulator and the checks of this repository build
// requests of their own on purpose, since they test the API.
var requestSenders = []string{"admin/", "mcp", "scenarios/", "setups/", "istertest", "cmd/ister", "cmd/scenario"}

// readPrefixes begin the names of the requests that change nothing.
var readPrefixes = []string{"Get", "List", "Describe", "Explain", "Check", "Probe", "Read", "Verify"}

// TestEachChangeIsRequestedInOnePlace counts where a request is built: by a literal, a variable or new. A read counts
// only if its literal has several fields, since there is one way to ask for a list, or for a thing by its name.
func TestEachChangeIsRequestedInOnePlace(t *testing.T) {
	places := map[string][]string{}
	for _, p := range list(t) {
		dir := strings.TrimPrefix(p.ImportPath, module)
		isTool := slices.ContainsFunc(requestSenders, func(prefix string) bool { return strings.HasPrefix(dir, prefix) })
		if !isTool || strings.HasPrefix(dir, "admin/adminv1") || dir == "setups/setuptest" {
			continue
		}
		for _, file := range p.GoFiles {
			for _, name := range requestsBuiltIn(t, filepath.Join(p.Dir, file)) {
				places[name] = append(places[name], dir+"/"+file)
			}
		}
	}
	if len(places["UnloadRequest"]) == 0 {
		t.Fatal("the test finds no requests")
	}
	for _, name := range slices.Sorted(maps.Keys(places)) {
		if len(places[name]) > 1 {
			t.Errorf("%s is built in %s: make it one operation of admin/ops, and call that", name, places[name])
		}
	}
}

func requestsBuiltIn(t *testing.T, path string) (names []string) {
	t.Helper()
	syntax, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	for node := range ast.Preorder(syntax) {
		var built ast.Expr
		fields := 0
		switch node := node.(type) {
		case *ast.CompositeLit:
			built, fields = node.Type, len(node.Elts)
		case *ast.ValueSpec:
			built = node.Type
		case *ast.CallExpr:
			if callee, isName := node.Fun.(*ast.Ident); isName && callee.Name == "new" {
				built = node.Args[0]
			}
		}
		name := requestName(built)
		isRead := slices.ContainsFunc(readPrefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
		if name != "" && (!isRead || fields > 1) {
			names = append(names, name)
		}
	}
	return names
}

// requestName is X of the type adminv1.X if that is a request, and otherwise "".
func requestName(typ ast.Expr) string {
	selector, isSelector := typ.(*ast.SelectorExpr)
	if !isSelector || !strings.HasSuffix(selector.Sel.Name, "Request") {
		return ""
	}
	if from, isName := selector.X.(*ast.Ident); !isName || from.Name != "adminv1" {
		return ""
	}
	return selector.Sel.Name
}
