package spec

import (
	"cmp"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/ister-mq/ister/internal/leaf/userinput"
)

// File is the name of a scenario's file in its directory.
const File = "scenario.yaml"

// ShippedDir holds the shipped scenarios, both in the source tree and among the embedded files.
const ShippedDir = "scenarios"

// SourceBytesMax bounds a scenario file: a larger one is not parsed.
const SourceBytesMax = userinput.FileBytesMax

// MainAspect is the id of the one aspect of a file that has `steps`.
const MainAspect = "main"

var (
	scenarioID = regexp.MustCompile(`^[a-z0-9]+(-[a-z0-9]+)*$`)
	stepID     = regexp.MustCompile(`^[a-z][a-z0-9_]*$`)
)

// Parse reads one scenario file that includes no other. The error is Problems: every mistake with its place. file
// names it in those, and gives its id if it has none.
func Parse(file string, source []byte, verbs Verbs) (*Scenario, error) {
	return ParseIncluding(file, source, verbs, Sources{})
}

// Sources reads what a scenario includes.
type Sources struct {
	// File gets a path with slashes, joined to the directory of the file that names it.
	File func(path string) ([]byte, error)
	// Shipped gets the name of a shipped scenario.
	Shipped func(name string) ([]byte, error)
}

// ParseIncluding is Parse for a file that may include others.
func ParseIncluding(file string, source []byte, verbs Verbs, sources Sources) (*Scenario, error) {
	r := &reader{
		file: file, top: file, verbs: verbs, sources: sources,
		steps: map[string]*Step{}, homes: map[string]string{}, included: map[string][]byte{},
		relatives: map[string]string{}, numbered: map[string]int{},
	}
	root := r.document(source)
	if root == nil {
		return nil, r.problems
	}
	r.written = writtenIDs(root)
	s := r.scenario(root)
	s.File, s.Source, s.Included = file, source, r.included
	s.slips = r.slips.sorted()
	if len(r.problems) > 0 {
		return nil, r.problems.sorted()
	}
	return s, nil
}

// reader walks the YAML nodes and collects problems instead of stopping.
type reader struct {
	file     string // that is being read
	top      string // the scenario's own file
	verbs    Verbs
	problems Problems
	slips    Problems // which only lint refuses
	params   Type
	// hasGivenUp says that the file is past a limit. Nothing more is read, and no further problem is noted.
	hasGivenUp bool

	refusesLinks bool                  // the cluster section has links: false
	startInputs  map[string]*yaml.Node // what the cluster section gives to each start of the cluster
	topics       []*Step               // those that the short form creates

	steps   map[string]*Step  // every step by id
	homes   map[string]string // the part of the file that each is in
	written map[string]bool   // the ids that the file gives to steps, which no other step may take
	// numbered has the highest number that freeID has put after each base.
	numbered map[string]int

	sources   Sources
	included  map[string][]byte
	relatives map[string]string // the key in included of each included file
	includes  int
}

func (r *reader) scenario(root *yaml.Node) *Scenario {
	m := r.members(root, "scenario", scenarioKeys...)
	s := r.heading(m)
	all := &assembly{}
	r.assemble(all, m, true, nil)
	s.Params = r.sharedParams(all)
	r.table(m["table"], s)
	r.params = Type{Kind: KindObject, Fields: s.Params}
	base := &stepScope{reader: r, visible: map[string]*Step{}, declared: map[string]bool{}, home: "setup"}
	cluster := r.setting(all, "the cluster", func(keys map[string]*yaml.Node) *yaml.Node { return keys["cluster"] })
	r.in(cluster.file, func() { r.cluster(cluster.Node, s, base) })

	s.Short = m["steps"] != nil || m["topics"] != nil || m["load"] != nil
	if s.Short {
		s.Setup = r.start(root, m, base)
	}
	s.Setup = append(s.Setup, r.sharedSteps(all, "setup", base)...)
	r.aspects(root, m, all.aspects, s, base)
	s.OnFailure = r.sharedSteps(all, "on_failure", base.aftermath("on_failure"))
	s.Always = r.sharedSteps(all, "always", base.aftermath("always"))
	if s.Short {
		r.complete(root, s, m["on_failure"] == nil && len(s.OnFailure) == 0, base)
	}
	s.provide()
	s.Risk = cmp.Or(s.Risk, riskOf(s.outerSteps()))
	r.checkDeadline(s)
	return s
}

// heading reads what a scenario says of itself.
func (r *reader) heading(m map[string]*yaml.Node) *Scenario {
	s := &Scenario{
		ID: r.text(m["id"]), Title: r.text(m["title"]), Description: r.text(m["description"]),
		Risk: Risk(r.word(m["risk"], Risks)), Deadline: r.duration(m["deadline"], deadlineDefault),
	}
	if version := r.text(m["apiVersion"]); version != "" && version != APIVersion {
		r.problem(m["apiVersion"], RuleVersion, fmt.Sprintf("apiVersion %s is not supported", version), "this build reads "+APIVersion)
	}
	if id := m["id"]; id != nil && (s.ID != "" || id.Style != 0) && !scenarioID.MatchString(s.ID) {
		r.problem(id, RuleName, fmt.Sprintf("id %q must be lower-case words joined by single hyphens", s.ID), "")
	}
	if m["id"] == nil {
		s.ID = IDOfFile(r.file)
	}
	if m["title"] == nil {
		s.Title = s.ID
	}
	if m["description"] == nil {
		s.Description = s.Title
	}
	for _, node := range r.words(m["setups"]) {
		s.Setups = append(s.Setups, r.word(node, Setups))
	}
	if m["setups"] != nil && len(s.Setups) == 0 {
		r.problem(m["setups"], RuleVacuous, "a scenario needs at least one setup", "known: "+strings.Join(Setups, ", "))
	}
	s.AnySetup = m["setups"] == nil
	if s.AnySetup {
		s.Setups = []string{Setups[0]}
	}
	return s
}

var (
	fileEnding = regexp.MustCompile(`((^|\.)scenario)?\.ya?ml$`)
	idWord     = regexp.MustCompile(`[a-z0-9]+`)
)

// IDOfFile is the id of a scenario that gives none: the name of its file, or for a scenario.yaml that of its directory.
func IDOfFile(file string) string {
	name := fileEnding.ReplaceAllString(strings.ToLower(filepath.Base(file)), "")
	if name == "" {
		whole, _ := filepath.Abs(file)
		name = strings.ToLower(filepath.Base(filepath.Dir(whole)))
	}
	return cmp.Or(strings.Join(idWord.FindAllString(name, -1), "-"), "scenario")
}

// aspects reads `aspects`, or makes the one aspect of `steps`.
func (r *reader) aspects(
	root *yaml.Node, m map[string]*yaml.Node, listed []listedAspect, s *Scenario, base *stepScope,
) {
	switch {
	case m["aspects"] == nil && m["steps"] == nil:
		r.problem(root, RuleMissing, `scenario: key "steps" is missing`, "or aspects, for parts that can run alone")
	case m["aspects"] == nil:
		main := &Aspect{ID: MainAspect, Title: s.Title}
		r.aspectBody(main, m, base.clone())
		s.Aspects = []*Aspect{main}
	default:
		for _, key := range []string{"steps", "guards", "criteria"} {
			if m[key] != nil {
				r.problem(m[key], RuleValue, key+" does not go with aspects", "move it into an aspect")
			}
		}
		for _, entry := range listed {
			r.in(entry.file, func() {
				if a := r.aspect(entry, s, base); a != nil {
					s.Aspects = append(s.Aspects, a)
				}
			})
		}
		isIncludeBroken := slices.ContainsFunc(r.problems, func(p Problem) bool { return p.Rule == RuleInclude })
		if len(s.Judged()) == 0 && !isIncludeBroken {
			r.problem(m["aspects"], RuleVacuous, "a scenario needs at least one aspect", "")
		}
	}
	if judged := s.Judged(); len(judged) > 0 {
		judged[0].Criteria = append(checksAt(s.Setup, false), judged[0].Criteria...)
	}
}

func (r *reader) aspect(entry listedAspect, s *Scenario, base *stepScope) *Aspect {
	m := r.members(entry.Node, "aspect", aspectKeys...)
	a := &Aspect{
		ID: r.text(m["id"]), Title: r.text(m["title"]), Description: r.text(m["description"]),
		IsOnlyNeeded: !entry.isJudged,
	}
	if a.ID == "" {
		return nil
	}
	if m["title"] == nil {
		a.Title = cmp.Or(entry.title, a.ID)
	}
	if !scenarioID.MatchString(a.ID) {
		r.problem(m["id"], RuleName, fmt.Sprintf("aspect id %q must be lower-case words joined by single hyphens", a.ID), "")
	}
	if _, taken := s.Aspect(a.ID); taken {
		r.problem(m["id"], RuleRepeated, fmt.Sprintf("aspect %s is defined twice", a.ID), "")
	}
	scope := base.clone()
	for _, need := range r.words(m["needs"]) {
		id := r.text(need)
		_, ok := s.Aspect(id)
		if !ok {
			r.problem(need, RuleReference, fmt.Sprintf("needs: no earlier aspect %s", id), Suggest(id, aspectIDs(s.Aspects)))
			continue
		}
		a.Needs = append(a.Needs, id)
	}
	if len(a.Needs) > 0 {
		for _, stage := range s.Stages(a.Needs) {
			scope.add(stage.Aspect.Steps)
		}
	}
	r.aspectBody(a, m, scope)
	return a
}

// aspectBody reads the steps, guards and criteria of an aspect.
func (r *reader) aspectBody(a *Aspect, m map[string]*yaml.Node, scope *stepScope) {
	scope.inAspect, scope.home = true, "aspect "+a.ID
	a.Steps = r.stepList(m["steps"], scope)
	for _, host := range Flatten(a.Steps) {
		if guard := r.overlapGuard(host); guard != nil && host.Within == nil {
			a.Guards = append(a.Guards, guard)
		}
	}
	a.Guards, a.Criteria = append(a.Guards, checksAt(a.Steps, true)...), checksAt(a.Steps, false)
	seen := map[string]bool{}
	for _, c := range slices.Concat(a.Guards, a.Criteria) {
		seen[c.ID] = true
	}
	a.Guards = append(a.Guards, r.checkList(m["guards"], true, scope, seen)...)
	a.Criteria = append(a.Criteria, r.checkList(m["criteria"], false, scope, seen)...)
	if list := m["criteria"]; list != nil && list.Kind == yaml.SequenceNode && len(list.Content) == 0 {
		r.problem(list, RuleVacuous, "an aspect needs at least one criterion", "a run that judges nothing proves nothing")
	}
}

// checksAt lists the guards, or the criteria, that steps have of their own.
func checksAt(steps []*Step, guards bool) []*Check {
	var checks []*Check
	for _, step := range Flatten(steps) {
		for _, c := range step.Checks {
			if c.Guard == guards {
				checks = append(checks, c)
			}
		}
	}
	return checks
}
