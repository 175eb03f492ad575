package skills

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"sort"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ister-mq/ister/internal/leaf/userinput"
	"github.com/ister-mq/ister/scenarios/internal/catalog"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verb"
)

const (
	File = "SKILL.md"
	// LinesMax bounds a skill, so that an agent can afford to read it.
	LinesMax = 150
	// skillsMax bounds how many skills a tree may hold.
	skillsMax = 200
)

// The rules of skills, beside those of scenarios.
const (
	ruleSkill        spec.Rule = "skill"
	ruleSkillStale   spec.Rule = "skill-stale"
	ruleSkillCommand spec.Rule = "skill-command"
)

// skill is one SKILL.md.
type skill struct {
	file     string // from the root, with slashes
	name     string // what its front matter must say
	text     string
	scenario *spec.Scenario // of the same directory; nil when there is none
}

// Tree is every skill of a source tree, and what their commands may name.
type Tree struct {
	skills  []skill
	guide   *skill          // the page at the root of Ister's tree; see guide.go
	targets map[string]bool // of the Makefile; nil when there is none
	missing spec.Problems   // scenarios without a skill, and scenarios that do not parse
	setups  []string        // directories
	clients []string        // directories
	tools   map[string]bool // of MCP, and steps of scenarios
	groups  map[string]bool // first words of tools
	steps   map[string]bool // what the tools of a scenario's steps begin with
	root    string
	top     string   // the skill that leads to all others: topFile in Ister's tree, else File, or "" for none
	linked  []string // what is in .agents/skills
	exists  func(string) bool
	binary  func() *cobra.Command // makes the whole command tree; nil when it is not known
	runner  func() *cobra.Command // makes that of the command scenario
}

var (
	moduleLine = regexp.MustCompile(`(?m)^module (\S+)$`)
	targetLine = regexp.MustCompile(`(?m)^([a-zA-Z][\w-]*):`)
)

// Read reads the tree below root. Directories that hold no sources are
// passed over. runner makes the command tree that `scenario` stands for in a skill.
func Read(root string, runner func() *cobra.Command) (*Tree, error) {
	files := os.DirFS(root)
	tree := &Tree{root: root, runner: runner, exists: func(name string) bool { _, err := fs.Stat(files, name); return err == nil }}
	tree.findDirectories(files)
	switch {
	case tree.exists(topFile) && moduleName(files) == topName:
		tree.top = topFile
	case tree.exists(File):
		tree.top = File
	}
	entries, _ := fs.ReadDir(files, AgentsDir) // none: nothing is linked
	for _, e := range entries {
		tree.linked = append(tree.linked, e.Name())
	}
	err := fs.WalkDir(files, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir():
			base := path.Base(name)
			if name != "." && (strings.HasPrefix(base, ".") || base == "runs" || base == "bin" || base == "node_modules" || base == "testdata") {
				return fs.SkipDir
			}
			if name == copyDir { // It is generated, and checked against its source.
				return fs.SkipDir
			}
			return nil
		case path.Base(name) == spec.File:
			if _, err := fs.Stat(files, path.Join(path.Dir(name), File)); err != nil {
				tree.missing = append(tree.missing, spec.Problem{File: name, Line: 1, Column: 1, Rule: ruleSkill, Message: "there is no " + File + " beside it", Hint: "`ister scenario new` shows one"})
			}
			return nil
		case path.Base(name) != File:
			return nil
		}
		if len(tree.skills) == skillsMax {
			return fmt.Errorf("more than %d skills", skillsMax)
		}
		s, problems, err := readSkill(files, name)
		if name == File && tree.top == topFile {
			tree.guide = &s
			return err
		}
		tree.skills, tree.missing = append(tree.skills, s), append(tree.missing, problems...)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("read skills: %w", err)
	}
	if len(tree.skills) == 0 {
		return nil, fmt.Errorf("there is no %s below %s (give the top directory of the source tree with --root)", File, root)
	}
	sort.Slice(tree.skills, func(i, j int) bool { return tree.skills[i].file < tree.skills[j].file })
	if makefile, err := fs.ReadFile(files, "Makefile"); err == nil {
		tree.targets = makeTargets(makefile)
	}
	return tree, nil
}

func makeTargets(makefile []byte) map[string]bool {
	targets := map[string]bool{}
	for _, m := range targetLine.FindAllSubmatch(makefile, -1) {
		targets[string(m[1])] = true
	}
	return targets
}

// moduleName is the last element of the tree's module path, or empty if it has no go.mod.
func moduleName(files fs.FS) string {
	module, err := fs.ReadFile(files, "go.mod")
	m := moduleLine.FindSubmatch(module)
	if err != nil || m == nil {
		return ""
	}
	return path.Base(string(m[1]))
}

func readSkill(files fs.FS, name string) (skill, spec.Problems, error) {
	text, err := fs.ReadFile(files, name)
	if err == nil {
		text, err = userinput.Text(text)
	}
	if err != nil {
		return skill{}, nil, err
	}
	s := skill{file: name, name: path.Base(path.Dir(name)), text: string(text)}
	if s.name == "." { // the directory of a checkout may be called anything: the module says its name
		s.name = moduleName(files)
	}
	source, err := fs.ReadFile(files, path.Join(path.Dir(name), spec.File))
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil, nil
	}
	if err != nil {
		return s, nil, err
	}
	s.scenario, err = spec.ParseIncluding(path.Join(path.Dir(name), spec.File), source, verb.Registry{}, spec.Sources{
		File:    func(included string) ([]byte, error) { return fs.ReadFile(files, included) },
		Shipped: catalog.Source,
	})
	var problems spec.Problems
	if err != nil && !errors.As(err, &problems) {
		return s, nil, err
	}
	return s, problems, nil
}

// Len counts the skills.
func (tree *Tree) Len() int { return len(tree.skills) }

// Generate writes the generated blocks and the links by which agents find skills, and names each file that it
// changed. A skill whose blocks cannot be filled ends it with spec.Problems.
func (tree *Tree) Generate(changed func(file string)) error {
	for _, s := range tree.skills {
		text, problems := tree.fillBlocks(s)
		if len(problems) > 0 {
			return problems
		}
		if err := tree.writeReferences(s, changed); err != nil {
			return fmt.Errorf("write reference: %w", err)
		}
		if text == s.text {
			continue
		}
		if err := os.WriteFile(filepath.Join(tree.root, s.file), []byte(text), 0o644); err != nil {
			return fmt.Errorf("write skill: %w", err)
		}
		changed(s.file)
	}
	if err := tree.writeCopy(changed); err != nil { // This comes after the tables, which it copies.
		return fmt.Errorf("write %s: %w", copyDir, err)
	}
	links, err := tree.writeLinks()
	if err != nil {
		return fmt.Errorf("write link: %w", err)
	}
	for _, link := range links {
		changed(link)
	}
	return nil
}

// Fill returns the text of a new scenario's skill with its generated blocks.
func Fill(name, text string, s *spec.Scenario) (string, spec.Problems) {
	return (&Tree{}).fillBlocks(skill{file: name + "/" + File, name: name, text: text, scenario: s})
}

// Check returns everything that is wrong with the skills, in order. binary makes the whole command tree of the
// program that checks, and may be nil.
func (tree *Tree) Check(binary func() *cobra.Command) (spec.Problems, error) {
	tree.binary = binary
	if err := tree.learnTools(binary); err != nil {
		return nil, err
	}
	problems := append(append(append(spec.Problems{}, tree.missing...), tree.checkCoverage()...), tree.checkLinks()...)
	for _, s := range tree.skills {
		problems = append(problems, checkFrontMatter(s)...)
		if lines := strings.Count(s.text, "\n"); lines > LinesMax {
			problems = append(problems, s.problem(LinesMax+1, ruleSkill, fmt.Sprintf("%d lines, want at most %d", lines, LinesMax), "move details to references/"))
		}
		problems = append(problems, checkTokens(s)...)
		problems = append(problems, tree.checkBlocks(s)...)
		problems = append(problems, tree.checkCommands(s)...)
		problems = append(problems, checkByHand(s)...)
		problems = append(problems, tree.checkText(s)...)
	}
	problems = append(problems, tree.checkGuide()...)
	installing, err := tree.checkInstallable()
	return append(problems, installing...), err
}

func (s skill) problem(line int, rule spec.Rule, message, hint string) spec.Problem {
	return spec.Problem{File: s.file, Line: line, Column: 1, Rule: rule, Message: message, Hint: hint}
}
