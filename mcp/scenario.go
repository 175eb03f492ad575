package mcp

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/internal/leaf/spelling"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios"
)

// scenarioCheck, scenarioParam and shownScenario are what agents are shown of a scenario.
type scenarioCheck struct {
	Aspect string `json:"aspect"`
	ID     string `json:"id"`
	Title  string `json:"title"`
	Metric string `json:"metric"`
	Op     string `json:"op"`
	Value  string `json:"value"`
	Guard  bool   `json:"guard,omitempty" doc:"unmet: the run is inconclusive, never a pass"`
}

type scenarioParam struct {
	Name string `json:"name"`
	Type struct {
		Kind string `json:"kind"`
	} `json:"type"`
	Default any    `json:"default"`
	Doc     string `json:"doc"`
	Min     any    `json:"min,omitempty"`
	Max     any    `json:"max,omitempty"`
	Shell   bool   `json:"shell,omitempty" doc:"a shell of this machine runs its value: only where the server was started with --allow-commands"`
}

type shownScenario struct {
	scenarios.Listed
	Description string          `json:"description"`
	Params      []scenarioParam `json:"params"`
	Criteria    []scenarioCheck `json:"criteria"`
}

var (
	scenarioArgument = argument{name: "scenario", kind: kindString, doc: "id of a scenario, from scenario_list", required: true, pattern: patternScenario}
	aspectsArgument  = argument{name: "aspects", kind: kindStrings, doc: "only these parts of it, with what they need; left out: all", split: splitNames}
)

func scenarioTools() []tool {
	return []tool{
		{
			name: "scenario_list", title: "List scenarios", toolset: toolsetScenario, risk: ReadOnly, list: "scenarios",
			doc:       "List the shipped scenarios and the project's, with their aspects (parts that run alone). With about, those that prove it, the best first.",
			arguments: []argument{{name: "about", kind: kindString, doc: "what is to be proven, in a few words"}},
			result: typeSchema[struct {
				Scenarios []scenarios.Listed `json:"scenarios"`
			}](),
			run: listScenarios,
		},
		{
			name: "scenario_show", title: "Show a scenario", toolset: toolsetScenario, risk: ReadOnly, list: "criteria",
			doc:       "Show what a scenario does, its parameters, and the criteria and guards by which a run of it is judged.",
			arguments: []argument{scenarioArgument},
			result:    typeSchema[shownScenario](),
			run:       showScenario,
		},
		{
			name: "scenario_plan", title: "Plan a scenario", toolset: toolsetScenario, risk: ReadOnly, list: "steps",
			doc:       "Show the steps that a run would take, each with the command that a person would type. Changes nothing.",
			arguments: []argument{scenarioArgument, aspectsArgument},
			result: typeSchema[struct {
				Scenario string                  `json:"scenario"`
				Steps    []scenarios.PlannedStep `json:"steps"`
				Command  string                  `json:"command" doc:"the command that runs it"`
			}](),
			run: planScenario,
		},
	}
}

// scenario finds a scenario that is shipped, or else one of the repository; a path is never one.
func (s *Server) scenario(id string) (*scenarios.Listed, error) {
	list := scenarios.ListWithOwn
	if s.stepTable[id] != nil {
		list = scenarios.List
	}
	all, err := list()
	if err != nil {
		return nil, err
	}
	ids := []string{}
	for i, l := range all {
		switch {
		case l.ID != id:
			ids = append(ids, l.ID)
		case len(l.Problems) > 0:
			return nil, lintFailure(l.File, l.Problems)
		case l.Note != "":
			return nil, invalid(l.File+": "+l.Note, id, "an id that one scenario has")
		default:
			return &all[i], nil
		}
	}
	f := &failure{Code: codeScenarioUnknown, Message: fmt.Sprintf("no scenario is called %s%s", id, didYouMean(id, ids)), Got: id, Expected: "one of: " + strings.Join(ids, ", "), Fix: &fix{Tool: "scenario_list", Args: map[string]any{}}}
	if right := spelling.Nearest(id, ids); right != "" {
		f.Fix = &fix{Tool: "scenario_show", Args: map[string]any{"scenario": right}}
	}
	return nil, f
}

// toolsetOf is the scenario whose tools do the steps of a run.
func toolsetOf(r *runfile.Run) string { return cmp.Or(r.PartOf, r.Scenario) }

// oneOf checks a value against what a scenario has.
func oneOf(name, value string, known []string) error {
	if slices.Contains(known, value) {
		return nil
	}
	return &failure{Code: codeInvalidArgument, Message: fmt.Sprintf("%s: %s is not known%s", name, value, didYouMean(value, known)), Got: value, Expected: "one of: " + strings.Join(known, ", ")}
}

// aspectWords choose aspects on a command line.
func aspectWords(l *scenarios.Listed, aspects []string) ([]string, error) {
	var words []string
	for _, aspect := range aspects {
		if err := oneOf("aspects", aspect, l.Aspects); err != nil {
			return nil, err
		}
		words = append(words, "--aspect", aspect)
	}
	return words, nil
}

func listScenarios(ctx context.Context, s *Server, in input) (*answer, error) {
	all, err := scenarios.ListWithOwn()
	if err != nil {
		return nil, err
	}
	for i := range all {
		all[i].Problems = nil // Its title says that it is broken, and scenario_show says how.
	}
	if in.text("about") == "" {
		return &answer{body: map[string]any{"scenarios": all}, summary: plural.Count(len(all), "scenario")}, nil
	}
	// A search answers with a scenario and its fitting aspects, so a part would be found twice.
	all = slices.DeleteFunc(all, func(l scenarios.Listed) bool { return l.PartOf != "" })
	found := s.about(all, in.text("about"))
	a := &answer{body: map[string]any{"scenarios": found}, summary: plural.Count(len(found), "scenario") + " about that"}
	if ofAProgram.MatchString(in.text("about")) && s.find(programName) != nil {
		a.summary += "; shipped scenarios judge Ister with their own clients. " + programName +
			" kills and judges the user's own producer or consumer"
	}
	if len(found) == 0 {
		a.next = []step{{"scenario_list", map[string]any{}, "lists all"}}
	}
	for _, l := range found {
		a.next = append(a.next, step{startName, map[string]any{"scenario": l.ID, "aspects": l.Aspects}, "runs it: " + l.Title})
	}
	a.next = append(a.next, step{verbsName, map[string]any{"about": in.text("about")}, "if none fits: write a scenario"})
	return a, nil
}

func (s *Server) shown(id string) (*scenarios.Shown, error) {
	if _, err := s.scenario(id); err != nil {
		return nil, err
	}
	return scenarios.Show(id)
}

func showScenario(_ context.Context, s *Server, in input) (*answer, error) {
	shown, err := s.shown(in.text("scenario"))
	if err != nil {
		return nil, err
	}
	out := shownScenario{Listed: shown.Listed, Description: shown.Description, Params: []scenarioParam{}, Criteria: []scenarioCheck{}}
	if err := json.Unmarshal(mustJSON(listOf(shown.Params)), &out.Params); err != nil {
		return nil, err
	}
	for i, c := range slices.Concat(shown.Criteria, shown.Guards) {
		out.Criteria = append(out.Criteria, scenarioCheck{c.Aspect, c.ID, c.Title, c.Metric, c.Op, c.Value, i >= len(shown.Criteria)})
	}
	return &answer{
		body: out, summary: fmt.Sprintf("%s: %s; aspects: %s; setups: %s", shown.ID, shown.Title, strings.Join(shown.Aspects, ", "), strings.Join(shown.Setups, ", ")),
		next: []step{{"scenario_plan", map[string]any{"scenario": shown.ID}, "see the steps"}, {"scenario_start", map[string]any{"scenario": shown.ID}, "run all of it"}},
	}, nil
}

func planScenario(ctx context.Context, s *Server, in input) (*answer, error) {
	id, aspects := in.text("scenario"), in.texts("aspects")
	found, err := s.scenario(id)
	if err != nil {
		return nil, err
	}
	words, err := aspectWords(found, aspects)
	if err != nil {
		return nil, err
	}
	steps, err := scenarios.Plan(id, aspects)
	if err != nil {
		return nil, runnerFailure(err)
	}
	return &answer{
		body:    map[string]any{"scenario": id, "steps": steps, "command": "ister scenario " + strings.Join(append([]string{"run", id}, words...), " ")},
		summary: fmt.Sprintf("%s of %s, on brokers of its own; nothing was started", plural.Count(len(steps), "step"), id),
		next:    []step{{"scenario_start", in.given(), "runs them"}},
	}, nil
}
