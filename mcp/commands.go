package mcp

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios"
)

// A run is contained: it changes brokers of its own. Not so where a parameter comes
// to a shell, which runs on this machine whatever the client says. Such a run needs
// --allow-commands, and a plan_id.

// commandsOf are the given parameters of a shipped scenario that a shell would run.
func (s *Server) commandsOf(scenario string, params map[string]string) (map[string]string, error) {
	shown, err := s.shown(scenario)
	if err != nil {
		return nil, err
	}
	commands := map[string]string{}
	for _, p := range shown.Params {
		if p.Shell && params[p.Name] != "" {
			commands[p.Name] = params[p.Name]
		}
	}
	return commands, nil
}

// startHolds refuses to start a run that is not contained, unless it is allowed and planned. It returns the cluster of a
// run with the setup attach.
func (s *Server) startHolds(ctx context.Context, found *scenarios.Listed, in input) (*attachment, error) {
	commands, err := s.planCommands(found, in)
	if err != nil {
		return nil, err
	}
	var cluster *attachment
	var onCluster *effect
	if in.text("setup") == attached {
		if cluster, onCluster, err = s.planAttached(ctx, found, in); err != nil {
			return nil, err
		}
	}
	what, summaries := map[string]any{}, []string{}
	for _, part := range []*effect{onCluster, commands} {
		if part != nil {
			maps.Copy(what, part.what.(map[string]any))
			summaries = append(summaries, part.summary)
		}
	}
	if len(what) == 0 {
		return nil, nil
	}
	now, err := s.startsOneRun(what, strings.Join(summaries, "; "))
	if err != nil {
		return nil, err
	}
	const why = "this run acts on more than brokers of its own, and needs the plan_id of its plan; nothing was started"
	return cluster, s.plans.held(in, in, now, why)
}

// planCommands says what a shell would run for a run; nil: nothing. It refuses that unless commands are allowed.
func (s *Server) planCommands(found *scenarios.Listed, in input) (*effect, error) {
	if found.File != "" {
		return s.planOwnCommands(found)
	}
	commands, err := s.commandsOf(found.ID, in.pairs("params"))
	if err != nil || len(commands) == 0 {
		return nil, err
	}
	names := slices.Sorted(maps.Keys(commands))
	if !s.config.Filter.commands() {
		without := in.given()
		params := maps.Clone(in.pairs("params"))
		maps.DeleteFunc(params, func(name, _ string) bool { return commands[name] != "" })
		without["params"] = params
		f := s.commandsRefused("params."+strings.Join(names, ", params.")+" would be run by a shell of this machine", abridge(commands[names[0]]))
		f.Advice = fmt.Sprintf("a person runs it: ister scenario run %s --param %s=...; or starts this server with --allow-commands", found.ID, names[0])
		f.Fix = &fix{Tool: in.tool.name, Args: without, Why: "the same run without the command"}
		return nil, f
	}
	summary := []string{}
	for _, name := range names {
		summary = append(summary, fmt.Sprintf("a shell of this machine runs params.%s: %s", name, commands[name]))
	}
	what := map[string]any{"starts": found.ID, "a_shell_runs": commands}
	return &effect{what: what, summary: strings.Join(summary, "; ")}, nil
}

// planOwnCommands is the same for a scenario of the repository, which a client may have written: whatever in it
// reaches beyond the run's cluster counts as the client's command.
func (s *Server) planOwnCommands(found *scenarios.Listed) (*effect, error) {
	outside, err := scenarios.Outside(found.ID)
	if err != nil || len(outside) == 0 {
		return nil, runnerFailure(err)
	}
	inputs := strings.Join(slices.Sorted(maps.Keys(outside)), ", ")
	if !s.config.Filter.commands() {
		f := s.commandsRefused("this scenario runs a program or reaches another server, by "+inputs, abridge(string(mustJSON(outside))))
		f.Advice = "a person runs it: ister scenario run " + found.ID
		return nil, f
	}
	source, err := readBounded(found.File, resourceMax)
	if err != nil {
		return nil, err
	}
	what := map[string]any{"starts": found.File, "content_hash": hash(source), "outside_its_cluster": outside}
	return &effect{what: what, summary: "this machine runs or reaches what " + inputs + " say"}, nil
}

// startsOneRun is the effect of a start. The newest run is part of it, so that a plan starts one run.
func (s *Server) startsOneRun(what map[string]any, summary string) (*effect, error) {
	ids, err := s.runIDs()
	if what["newest_run"] = ""; len(ids) > 0 {
		what["newest_run"] = ids[0]
	}
	return &effect{what: what, summary: summary}, err
}

func (s *Server) commandsRefused(message, got string) *failure {
	expected := "a server that was started with --allow-commands"
	if s.config.Filter.NoDestructive {
		expected = "a server that was started with --allow-commands, and without --no-destructive"
	}
	return &failure{Code: codeCommands, Message: message, Got: got, Expected: expected}
}

func goesOnByPerson(r *runfile.Run) string {
	return "a person goes on with it: ister scenario step " + r.ID
}

func notContained(r *runfile.Run) *failure {
	return &failure{
		Code: codeRunNotContained, Message: "this run works on a cluster that others use",
		Got: r.ID + " on the setup " + r.Setup, Expected: "a run with brokers of its own, or one that a tool has attached",
		Advice: goesOnByPerson(r),
	}
}

// contained refuses to go on with a run whose steps reach beyond its own brokers: one that a person started on a
// cluster that others use, or gave a command.
func (s *Server) contained(r *runfile.Run) error {
	mayGoOn := s.isAttachedByTool(r) && !s.config.Filter.NoDestructive && !s.config.Filter.ReadOnly
	if shared(r.Setup) && !mayGoOn {
		return notContained(r)
	}
	if s.config.Filter.commands() || s.stepTable[toolsetOf(r)] == nil { // what does not ship was started by a person
		return nil
	}
	commands, err := s.commandsOf(r.Scenario, r.Params)
	if err != nil || len(commands) == 0 {
		return err
	}
	f := s.commandsRefused("this run has a shell of this machine run a command", abridge(string(mustJSON(commands))))
	f.Advice = goesOnByPerson(r)
	return f
}
