package mcp

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios"
)

type startedRun struct {
	RunID   string    `json:"run_id"`
	Command string    `json:"command" doc:"what a person would type"`
	Dir     string    `json:"directory"`
	Already bool      `json:"already" doc:"there was a run of this id: nothing was started"`
	First   *nextStep `json:"next_step,omitempty" doc:"where it pauses first"`
}

// startName is the tool that starts runs.
const startName = "scenario_start"

func startTool() tool {
	return tool{
		name: startName, title: "Start a scenario", toolset: toolsetScenario, risk: Contained,
		doc: "Start a run on brokers of its own, and return its run_id at once. It goes on without the client. With pause each it waits before every step, for scenario_step.",
		arguments: []argument{
			scenarioArgument, aspectsArgument,
			{name: "params", kind: kindMap, doc: "by name, from scenario_show"},
			{name: "seed", kind: kindInteger, doc: "seed of random choices; 0 picks one", fallback: int64(0)},
			{name: "setup", kind: kindString, doc: "where brokers run; left out: its first", pattern: patternScenario},
			{name: "more_scenarios", kind: kindStrings, doc: "run these too, as one suite", pattern: patternScenario},
			{name: "setups", kind: kindStrings, doc: "a suite on these", pattern: patternScenario},
			{name: "count", kind: kindInteger, doc: "runs of each, as a suite", max: suiteCountMax},
			{name: "keep", kind: kindString, doc: "leave the cluster running at the end", oneOf: []string{"never", "failure", "always"}, fallback: "never"},
			{name: "pause", kind: kindString, doc: "when to stop and wait", oneOf: []string{"never", "on-failure", "each"}, fallback: "never"},
			{name: "from", kind: kindString, doc: "pause before each step from this one on", pattern: patternStep},
			{name: "until", kind: kindString, doc: "end after this step; the rest is inconclusive", pattern: patternStep},
			{name: "run_id", kind: kindString, doc: "a name for the run, which makes the call safe to repeat", pattern: patternNewRun},
		},
		result: typeSchema[startedRun](), run: startScenario,
	}
}

func startScenario(ctx context.Context, s *Server, in input) (*answer, error) {
	if err := s.requireChosen(in); err != nil {
		return nil, err
	}
	s.scenarioFiles.RLock()
	defer s.scenarioFiles.RUnlock()
	found, err := s.scenario(in.text("scenario"))
	if err != nil {
		return nil, err
	}
	words, err := s.runWords(found, in)
	if err == nil {
		words, err = s.suiteWords(words, in)
	}
	if err != nil {
		return nil, err
	}
	id := in.text("run_id")
	if id == latest {
		return nil, &failure{Code: codeInvalidArgument, Message: "last is the name of the newest run", Got: id, Expected: "another name"}
	}
	if id != "" {
		if _, record, err := s.findRun(id); err == nil {
			return s.startedBefore(found, record)
		}
	} else {
		id = s.newRunID(found.ID)
	}
	cluster, err := s.startHolds(ctx, found, in)
	if err != nil {
		return nil, err
	}
	if err := s.roomForARun(); err != nil {
		return nil, err
	}
	usage := &fix{Tool: "scenario_show", Args: map[string]any{"scenario": found.ID}, Why: "see what it takes"}
	if cluster == nil {
		err = s.startRun(ctx, id, slices.Concat(s.config.Runner, words), usage)
	} else {
		err = s.startAttached(ctx, id, words, cluster, usage)
		words = append(words, cluster.words()...)
	}
	if err != nil {
		return nil, err
	}
	out := startedRun{RunID: id, Command: "ister scenario " + strings.Join(words, " "), Dir: filepath.Join(s.config.RunsDir, id)}
	a := &answer{summary: "Started run " + id, next: []step{{"scenario_wait", map[string]any{"run_id": id, "until": "end"}, "wait for its end"}}}
	if first := s.firstPause(found, in); first != nil {
		out.First = first
		a.summary += fmt.Sprintf("; it pauses before the step %s", first.Step)
		a.next = append(s.callsOf(id, first), a.next...)
	}
	a.body, a.next = out, append(a.next, step{"scenario_stop", map[string]any{"run_id": id}, "end it early"})
	return a, nil
}

// runWords are the words of the command that starts the run.
func (s *Server) runWords(found *scenarios.Listed, in input) ([]string, error) {
	aspects, err := aspectWords(found, in.texts("aspects"))
	if err != nil {
		return nil, err
	}
	words := append([]string{"run", nameForRunner(found)}, aspects...)
	setup := in.text("setup")
	if own := ownClusters(found.Setups); setup == "" && found.File != "" && len(own) < len(found.Setups) {
		if len(own) == 0 {
			return nil, s.onlyShared(found, in)
		}
		setup = own[0] // The runner must not choose.
	}
	if setup != "" {
		if err := oneOf("setup", setup, s.setupsOf(found)); err != nil {
			return nil, err
		}
		words = append(words, "--setup", setup)
	}
	params, err := s.paramWords(found.ID, in.pairs("params"))
	if err != nil {
		return nil, err
	}
	words = append(words, params...)
	if seed := in.number("seed"); seed != 0 {
		words = append(words, "--seed", strconv.FormatInt(seed, 10))
	}
	if keep := in.text("keep"); keep != "never" {
		words = append(words, "--keep", keep)
	}
	if pause := in.text("pause"); pause != "never" {
		words = append(words, "--pause", pause)
	}
	for _, flag := range []string{"from", "until"} {
		if name := in.text(flag); name != "" {
			known, err := stepsOf(found.ID, in.texts("aspects"))
			if err != nil {
				return nil, err
			}
			if err := oneOf(flag, name, known); err != nil {
				return nil, err
			}
			words = append(words, "--"+flag, name)
		}
	}
	return words, nil
}

// paramWords are the words of parameters. Only names that the scenario has become
// words: in a name with = the rest of it would be the value of another one.
func (s *Server) paramWords(scenario string, params map[string]string) ([]string, error) {
	if len(params) == 0 {
		return nil, nil
	}
	shown, err := s.shown(scenario)
	if err != nil {
		return nil, err
	}
	known, words := []string{}, []string{}
	for _, p := range shown.Params {
		known = append(known, p.Name)
	}
	for _, name := range slices.Sorted(maps.Keys(params)) {
		if err := oneOf("params", name, known); err != nil {
			err.(*failure).Fix = &fix{Tool: "scenario_show", Args: map[string]any{"scenario": scenario}, Why: "has the parameters"}
			return nil, err
		}
		words = append(words, "--param", name+"="+params[name])
	}
	return words, nil
}

// stepsOf lists the steps of a run of some aspects.
func stepsOf(id string, aspects []string) ([]string, error) {
	steps, err := scenarios.Plan(id, aspects)
	if err != nil {
		return nil, runnerFailure(err)
	}
	names := []string{}
	for _, one := range steps {
		if one.Stage != stageOnFailure && one.Stage != stageAlways {
			names = append(names, one.ID)
		}
	}
	return names, nil
}

// firstPause is the step before which a new run pauses, or nil.
func (s *Server) firstPause(found *scenarios.Listed, in input) *nextStep {
	if from := in.text("from"); in.text("pause") != "each" && from != "" {
		return s.nextStep(cmp.Or(found.PartOf, found.ID), from)
	}
	if in.text("pause") != "each" {
		return nil
	}
	if steps, err := stepsOf(found.ID, in.texts("aspects")); err == nil && len(steps) > 0 {
		return s.nextStep(cmp.Or(found.PartOf, found.ID), steps[0])
	}
	return nil
}

// startedBefore answers a start whose run is there already, such as one that is
// repeated since its answer was lost.
func (s *Server) startedBefore(found *scenarios.Listed, r *runfile.Run) (*answer, error) {
	isItsSuite := r.IsSuite() && r.Cells[0].Scenario == found.ID
	if !isItsSuite && r.Scenario != found.ID {
		return nil, &failure{Code: codeRunExists, Message: fmt.Sprintf("run %s is of the scenario %s", r.ID, r.Scenario), Got: r.ID, Expected: "a run_id that is free", Fix: &fix{Tool: "scenario_status", Args: map[string]any{}, Why: "lists the runs"}}
	}
	return &answer{
		body:    startedRun{RunID: r.ID, Command: r.Repro, Dir: filepath.Join(s.config.RunsDir, r.ID), Already: true},
		summary: fmt.Sprintf("Run %s is there already: %s. Nothing was started", r.ID, r.Verdict),
		next:    []step{{"scenario_wait", map[string]any{"run_id": r.ID}, "see how it is"}},
	}, nil
}

// roomForARun refuses more runs at the same time than would leave each other in
// peace, and a run that could not be kept.
func (s *Server) roomForARun() error {
	if err := s.requireRunsDir(); err != nil {
		return err
	}
	infos, err := s.runs()
	if err != nil {
		return err
	}
	live := []string{}
	for _, info := range infos {
		if info.Live {
			live = append(live, info.Run.ID)
		}
	}
	if len(live) < liveRunsMax {
		return nil
	}
	return &failure{Code: "TOO_MANY_RUNS", Message: "so many runs at once would only disturb each other", Got: strings.Join(live, ", "), Expected: fmt.Sprintf("less than %d live runs", liveRunsMax), Retry: true, Fix: &fix{Tool: "scenario_wait", Args: map[string]any{"run_id": live[len(live)-1], "until": "end"}, Why: "wait for one of them"}}
}

// setupsOf are the setups on which a tool may run a scenario.
func (s *Server) setupsOf(found *scenarios.Listed) []string {
	setups := ownClusters(found.Setups)
	if slices.Contains(found.Setups, attached) && !s.config.Filter.NoDestructive {
		setups = append(setups, attached)
	}
	return setups
}

// onlyShared refuses to choose the setup of a scenario that starts no brokers of its own.
func (s *Server) onlyShared(found *scenarios.Listed, in input) *failure {
	f := &failure{
		Code: codeRunNotContained, Message: found.ID + " runs only on a cluster that others use",
		Got: strings.Join(found.Setups, ", "), Expected: "a setup such as process",
		Advice: "a person runs it: ister scenario run " + found.ID,
	}
	if slices.Contains(s.setupsOf(found), attached) {
		f.Fix = &fix{Tool: startName, Args: in.given(), Why: "plans a run on the user's cluster"}
		f.Fix.Args["setup"] = attached
	}
	return f
}

// shared reports whether a setup works on something that others use: their brokers, or their Kubernetes.
func shared(setup string) bool { return setup == attached || setup == "kubernetes" }

// ownClusters leaves out those setups.
func ownClusters(setups []string) []string {
	return slices.DeleteFunc(slices.Clone(setups), shared)
}
