package catalog

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/ister-mq/ister/internal/leaf/userinput"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verb"
)

// The bounds of a search.
const (
	entriesMax    = 200_000 // directory entries that are looked at
	yamlCost      = 20      // a look into a YAML file counts as so many entries
	headBytes     = 64 << 10
	looseDepthMax = 3 // of directories outside a repository, where the working directory may be a home directory
)

// skipped are directories of dependencies, build output, fixtures and evidence.
var skipped = []string{"node_modules", "vendor", "venv", "target", "build", "testdata", "runs"}

var (
	scenarioName = regexp.MustCompile(`(?i)(^|\.)scenario\.ya?ml$`)
	yamlName     = regexp.MustCompile(`(?i)\.ya?ml$`)
	// These are read without a parser, so that a file with broken YAML is still found, and by its id.
	apiVersionLine = regexp.MustCompile(`(?m)^\{?["']?apiVersion["']?\s*:\s*["']?(\S*)`)
	idLine         = regexp.MustCompile(`(?m)^id\s*:\s*["']?([a-z0-9-]+)["']?\s*(#|$)`)
)

// File is a scenario file of the user.
type File struct {
	// ID is the scenario's id. For a broken file it is a guess.
	ID string
	// Path leads to it from the working directory, with slashes.
	Path string
	// Scenario is nil if and only if there are Problems.
	Scenario *spec.Scenario
	Problems spec.Problems
	// Copy says that the file is byte for byte a shipped scenario, as in Ister's own source tree.
	Copy bool
}

// Found is the result of a search.
type Found struct {
	Files []File // by id
	// Gaps say what was not searched, and why.
	Gaps []string
	// Loose are the paths of files that have only steps, and that none of Files includes. Each is a scenario without its
	// apiVersion, or a part of a scenario elsewhere.
	Loose []string
}

// Root is the top of the Git repository around the working directory, as a path from there. Outside a repository it
// is the working directory.
func Root() (root string, isRepository bool) {
	dir, err := os.Getwd()
	if err == nil {
		dir, err = filepath.EvalSymlinks(dir) // ".." leads to the physical parent
	}
	for root = "."; err == nil; root, dir = filepath.Join(root, ".."), filepath.Dir(dir) {
		if isRoot(dir) {
			return root, true
		}
		if dir == filepath.Dir(dir) {
			break
		}
	}
	return ".", false
}

func isRoot(dir string) bool {
	_, err := os.Lstat(filepath.Join(dir, ".git"))
	return err == nil
}

// Own finds the scenarios of the repository around the working directory. It leaves out copies of shipped scenarios,
// which every command in Ister's own tree would otherwise parse.
func Own() Found { return searchRepository(true) }

// OwnAndCopies is Own with the copies of shipped scenarios.
func OwnAndCopies() Found { return searchRepository(false) }

func searchRepository(skipsCopies bool) Found {
	root, isRepository := Root()
	s := &search{left: entriesMax, depthMax: looseDepthMax, prune: true, skipsCopies: skipsCopies}
	if isRepository {
		s.depthMax = entriesMax
	}
	return s.below(root)
}

// Below finds the scenarios below a directory that the user has named. Only hidden directories are left out.
func Below(dir string) Found {
	return (&search{left: entriesMax, depthMax: entriesMax}).below(dir)
}

// Named are the files with an id, copies of shipped scenarios excepted.
func (f Found) Named(id string) []File {
	return slices.DeleteFunc(slices.Clone(f.Files), func(file File) bool { return file.ID != id || file.Copy })
}

// search goes through a tree breadth first, so that a bound cuts off the deepest directories. It follows no link to
// a directory.
type search struct {
	left, depthMax int
	prune          bool // leave out skipped directories and other repositories
	skipsCopies    bool
	queue          []place
	found          Found
}

type place struct {
	dir   string
	depth int
}

func (s *search) below(root string) Found {
	for s.queue = []place{{root, 0}}; len(s.queue) > 0; {
		next := s.queue[0]
		s.queue = s.queue[1:]
		if err := s.visit(next); err != nil {
			s.found.Gaps = append(s.found.Gaps, fmt.Sprintf("not searched for scenarios: %v", err))
		}
		if s.left <= 0 {
			s.found.Gaps = append(s.found.Gaps, fmt.Sprintf("the tree is too large to be searched for scenarios: "+
				"stopped in %s; keep them in %s, or name them by path", next.dir, filepath.Join(root, directory)))
			break
		}
	}
	slices.SortFunc(s.found.Files, func(a, b File) int {
		return cmp.Or(cmp.Compare(a.ID, b.ID), cmp.Compare(a.Path, b.Path))
	})
	s.found.Loose = slices.DeleteFunc(s.found.Loose, s.found.includes)
	slices.Sort(s.found.Loose)
	// An included file may have any apiVersion, and need not be a valid scenario by itself.
	s.found.Files = xslices.Filter(s.found.Files, func(f File) bool {
		return f.Scenario != nil || !s.found.includes(f.Path)
	})
	return s.found
}

func (s *search) visit(at place) error {
	dir, err := os.Open(at.dir)
	if err != nil {
		return err
	}
	defer func() { _ = dir.Close() }()
	entries, err := dir.ReadDir(s.left)
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	s.left -= len(entries)
	isGit := func(e fs.DirEntry) bool { return e.Name() == ".git" }
	if s.prune && at.depth > 0 && slices.ContainsFunc(entries, isGit) {
		return nil
	}
	isEvents := func(e fs.DirEntry) bool { return e.Name() == runfile.EventsFile }
	if at.depth > 0 && slices.ContainsFunc(entries, isEvents) { // A run keeps a copy of its scenario.
		return nil
	}
	var first []place
	for _, entry := range entries {
		name := entry.Name()
		path := filepath.Join(at.dir, name)
		switch {
		case strings.HasPrefix(name, "."):
		case !entry.IsDir():
			if yamlName.MatchString(name) && s.left > 0 {
				s.left -= yamlCost
				s.consider(path)
			}
		case at.depth >= s.depthMax:
		case s.prune && slices.Contains(skipped, name) && filepath.Base(at.dir) != directory: // There it is an id.
		case slices.Contains(strings.Split(filepath.ToSlash(path), "/"), directory):
			// The usual place is searched first, whatever else there is.
			first = append(first, place{path, at.depth + 1})
		default:
			s.queue = append(s.queue, place{path, at.depth + 1})
		}
	}
	s.queue = slices.Insert(s.queue, 0, first...)
	return nil
}

// consider adds a YAML file that is meant to be a scenario.
func (s *search) consider(path string) {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return // Reading a pipe would never end.
	}
	head, _ := readUpTo(path, headBytes) // Read says so if it is a scenario.
	switch kindOf(filepath.Base(path), decoded(head)) {
	case kindSteps:
		s.found.Loose = append(s.found.Loose, filepath.ToSlash(path))
	case kindScenario:
		if !s.skipsCopies || !isCopy(head) {
			s.found.Files = append(s.found.Files, Read(path))
		}
	}
}

// includes reports that one of the scenarios includes a file.
func (f Found) includes(path string) bool {
	return slices.ContainsFunc(f.Files, func(file File) bool { return file.Includes(path) })
}

// Includes reports that the scenario includes the file at a path from the working directory.
func (f File) Includes(path string) bool {
	relative, err := filepath.Rel(filepath.Dir(f.Path), path)
	return err == nil && f.Scenario != nil && f.Scenario.Included[filepath.ToSlash(relative)] != nil
}

// isCopy reports whether a text is byte for byte a shipped scenario.
func isCopy(source []byte) bool {
	id := idLine.FindSubmatch(source)
	if id == nil {
		return false
	}
	shipped, err := Source(string(id[1]))
	return err == nil && bytes.Equal(shipped, source)
}

// decoded is as much of a file's text as can be decoded.
func decoded(raw []byte) []byte {
	text, _ := io.ReadAll(userinput.NewReader(bytes.NewReader(raw)))
	return text
}

func readUpTo(path string, limit int64) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }()
	return io.ReadAll(io.LimitReader(file, limit))
}

// Read reads and parses a file. A read error is reported among its Problems.
func Read(path string) File {
	source, err := readUpTo(path, spec.SourceBytesMax+1) // Parse refuses one that is too large.
	f := Parse(filepath.ToSlash(path), source)
	if err != nil {
		f.Scenario = nil
		f.Problems = spec.Problems{{File: f.Path, Rule: spec.RuleYAML, Message: "read scenario: " + err.Error()}}
	}
	return f
}

// readIncluded reads a file that a scenario includes.
func readIncluded(path string) ([]byte, error) {
	path = filepath.FromSlash(path)
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return nil, errors.New("it is no regular file") // Reading a pipe would never end.
	}
	return readUpTo(path, spec.SourceBytesMax+1)
}

// Parse parses the source of a file. What it includes is read from beside its path.
func Parse(path string, source []byte) File {
	f := File{Path: path}
	var err error
	sources := spec.Sources{File: readIncluded, Shipped: Source}
	if f.Scenario, err = spec.ParseIncluding(path, source, verb.Registry{}, sources); err == nil {
		f.ID = f.Scenario.ID
		f.Copy = isCopy(source)
		return f
	}
	f.Problems, _ = errors.AsType[spec.Problems](err) // Parse has no other error.
	if id := idLine.FindSubmatch(decoded(source)); id != nil {
		f.ID = string(id[1])
	} else {
		f.ID = spec.IDOfFile(path)
	}
	return f
}

// fileKind is what a YAML file is meant to be.
type fileKind int

const (
	kindOther fileKind = iota
	kindSteps
	kindScenario
)

var (
	slippedHeader = regexp.MustCompile(`(?im)^["']?[\w-]+["']?[ :=]+["']?scenario/v\d+["']?\s*(#|$)`)
	stepsKey      = regexp.MustCompile(`(?m)^(steps|aspects)\s*:`)
	// scenarioKey matches keys that an included file cannot have.
	scenarioKey = regexp.MustCompile(`(?m)^(aspects|cluster|criteria|load|setup|table|topics)\s*:`)
	verbWord    = regexp.MustCompile(`\b[a-z]+\.[a-z_]+\b|\badmin:`)
)

// kindOf goes by a file's apiVersion, or else by its name. Where those say nothing of a scenario, its steps still may.
func kindOf(name string, text []byte) fileKind {
	version := apiVersionLine.FindSubmatch(text)
	isDeclared := version != nil && bytes.HasPrefix(bytes.ToLower(version[1]), []byte("scenario"))
	if isDeclared || version == nil && scenarioName.MatchString(name) {
		return kindScenario
	}
	isVerb := func(word []byte) bool {
		_, isKnown := verb.Lookup(strings.TrimSuffix(string(word), ":"))
		return isKnown
	}
	switch {
	case !stepsKey.Match(text):
		return kindOther
	case slippedHeader.Match(text):
		return kindScenario
	case !slices.ContainsFunc(verbWord.FindAll(text, -1), isVerb): // The files of several CI systems have steps too.
		return kindOther
	case version != nil || scenarioKey.Match(text):
		return kindScenario
	}
	return kindSteps
}
