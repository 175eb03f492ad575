package archtest

import (
	"errors"
	"flag"
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var rewrite = flag.Bool("rewrite", false, "write testdata/exported.txt anew")

// publicPackages are the rows of the page that names them.
func publicPackages(t *testing.T) (packages []string) {
	t.Helper()
	page, err := os.ReadFile("../../../docs/reference/go-packages.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range regexp.MustCompile("(?m)^\\| `(.*?)`").FindAllSubmatch(page, -1) {
		packages = append(packages, module+string(row[1]))
	}
	return packages
}

// Every exported name of a public package has to keep working once it is released, so a new one is a decision.
func TestExportedNamesAreListed(t *testing.T) {
	const golden = "testdata/exported.txt"
	source := &sourceImporter{files: token.NewFileSet(), packages: map[string]*types.Package{}}
	var names []string
	for _, path := range publicPackages(t) {
		checked, err := source.Import(path)
		if err != nil {
			t.Fatal(err)
		}
		names = append(names, source.exported(checked)...)
	}
	slices.Sort(names)
	if *rewrite {
		if err := os.WriteFile(golden, []byte(strings.Join(names, "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	text, err := os.ReadFile(golden)
	if err != nil {
		t.Fatal(err)
	}
	listed := strings.Fields(string(text))
	for _, name := range names {
		if !slices.Contains(listed, name) {
			t.Errorf("%s is newly exported: hide it, or list it with go test ./cmd/internal/archtest -rewrite", name)
		}
	}
	for _, name := range listed {
		if !slices.Contains(names, name) {
			t.Errorf("%s is gone: bring it back, or give the step in CHANGELOG.md and run with -rewrite", name)
		}
	}
}

// sourceImporter type-checks the declarations of this module as they are on Linux. It compiles nothing and reads no
// other module, so foreign types stay unknown, and a foreign type that is embedded counts as one name.
type sourceImporter struct {
	files    *token.FileSet
	packages map[string]*types.Package
}

func (s *sourceImporter) Import(path string) (*types.Package, error) {
	dir, isOurs := strings.CutPrefix(path+"/", module)
	if !isOurs {
		return nil, errors.New("it is in another module")
	}
	if known := s.packages[path]; known != nil {
		return known, nil
	}
	linux := build.Default
	linux.GOOS, linux.GOARCH = "linux", "amd64"
	found, err := linux.ImportDir(filepath.Join("../../..", dir), 0)
	if err != nil {
		return nil, err
	}
	var files []*ast.File
	for _, name := range found.GoFiles {
		file, err := parser.ParseFile(s.files, filepath.Join(found.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	config := types.Config{Importer: s, IgnoreFuncBodies: true, Error: func(error) {}}
	s.packages[path], _ = config.Check(path, s.files, files, nil) // Each use of a foreign type is an error.
	return s.packages[path], nil
}

// exported lists the names of a package, and the fields and methods of its types, also those that come by an alias or
// by embedding. It leaves out the methods that protoc generates, which follow from the fields.
func (s *sourceImporter) exported(p *types.Package) (names []string) {
	for _, name := range p.Scope().Names() {
		object := p.Scope().Lookup(name)
		if !object.Exported() {
			continue
		}
		prefix := strings.TrimPrefix(p.Path(), module) + "." + name
		names = append(names, prefix)
		if _, isType := object.(*types.TypeName); !isType {
			continue
		}
		for _, member := range members(object.Type(), map[types.Type]bool{}) {
			_, isMethod := member.(*types.Func)
			isGenerated := strings.HasSuffix(s.files.Position(member.Pos()).Filename, ".pb.go")
			if member.Exported() && (!isMethod || !isGenerated) {
				names = append(names, prefix+"."+member.Name())
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func members(of types.Type, seen map[types.Type]bool) (all []types.Object) {
	if pointer, ok := types.Unalias(of).(*types.Pointer); ok {
		of = pointer.Elem()
	}
	if of = types.Unalias(of); seen[of] {
		return nil
	}
	seen[of] = true
	if named, ok := of.(*types.Named); ok {
		for method := range named.Methods() {
			all = append(all, method)
		}
	}
	switch of := of.Underlying().(type) {
	case *types.Interface:
		for method := range of.Methods() {
			all = append(all, method)
		}
	case *types.Struct:
		for field := range of.Fields() {
			if all = append(all, field); field.Embedded() {
				all = append(all, members(field.Type(), seen)...)
			}
		}
	}
	return all
}
