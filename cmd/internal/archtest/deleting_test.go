package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// deleters names, for a package, the one file that may use what deletes tiered records, and what that is. The names are
// those of methods and of commands for the controller.
var deleters = map[string]struct {
	file  string
	names []string
	// elsewhere are names that no file of the package may use.
	elsewhere []string
}{
	"broker/internal/dataplane": {"tier_delete.go", deletingRecords, deletingTopics},
	"broker/internal/remote":    {"delete.go", deletingTopics, deletingRecords},
	"broker/internal/tier":      {"sweep.go", []string{"Delete", "Forget", "delete", "removeFolder"}, nil},
}

var (
	deletingRecords = []string{
		"DropLocal", "RestartAt", // of a replica
		"Delete", "Sweep", "Purge", // of the store
		"RaiseHead",
	}
	deletingTopics = []string{"Forget", "PurgeFromStore"}
)

// deletingLogs are what the files of tiering must not use either, since they delete without asking its rules.
var deletingLogs = []string{"DeleteTo", "TruncateTo", "ResetTo", "ResetToCopy", "Remove", "RemoveAll"}

func TestOneFileDeletesForTiering(t *testing.T) {
	for _, p := range list(t) {
		only, isGuarded := deleters[strings.TrimPrefix(p.ImportPath, module)]
		if !isGuarded {
			continue
		}
		for _, file := range p.GoFiles {
			used := selectedNames(t, filepath.Join(p.Dir, file))
			for _, name := range only.names {
				switch {
				case file != only.file && slices.Contains(used, name):
					t.Errorf("%s/%s uses %s: only %s deletes, by the rules of package tiering",
						p.ImportPath, file, name, only.file)
				case file == only.file && !slices.Contains(used, name):
					t.Errorf("%s/%s does not use %s: put its new name into deleters", p.ImportPath, file, name)
				}
			}
			for _, name := range only.elsewhere {
				if slices.Contains(used, name) {
					t.Errorf("%s/%s uses %s, which another package does: see deleters", p.ImportPath, file, name)
				}
			}
			for _, name := range deletingLogs {
				if strings.HasPrefix(file, "tier") && slices.Contains(used, name) {
					t.Errorf("%s/%s uses %s: ask the rules of package tiering what may go", p.ImportPath, file, name)
				}
			}
		}
	}
}

// selectedNames lists what follows a dot in a file, apart from the names of two packages that do no I/O.
func selectedNames(t *testing.T, path string) (names []string) {
	t.Helper()
	syntax, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	for node := range ast.Preorder(syntax) {
		selector, isSelector := node.(*ast.SelectorExpr)
		if !isSelector {
			continue
		}
		if from, isName := selector.X.(*ast.Ident); !isName || from.Name != "slices" && from.Name != "tiering" {
			names = append(names, selector.Sel.Name)
		}
	}
	return names
}
