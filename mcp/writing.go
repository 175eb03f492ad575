package mcp

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/ister-mq/ister/internal/leaf/plural"
	"github.com/ister-mq/ister/scenarios"
)

const (
	writeName = "scenario_write"
	// scenarioMax bounds the text of a scenario, in bytes.
	scenarioMax = 64 << 10
)

type writtenScenario struct {
	Scenario string `json:"scenario"`
	File     string `json:"file"`
	Saved    bool   `json:"saved"`
}

func writeTool() tool {
	return tool{
		name: writeName, title: "Lint and save a scenario", toolset: toolsetScenario, risk: Additive, repeatable: true,
		doc: "Lint a scenario and, unless dry_run, save it as scenarios/ID/scenario.yaml. " +
			"Replacing a file that this server did not write needs a plan_id.",
		arguments: []argument{
			{name: "yaml", kind: kindString, doc: "its text", required: true, bytesMax: scenarioMax, isDocument: true},
			dryRunArgument, planArgument,
		},
		result: typeSchema[writtenScenario](), run: writeScenario,
	}
}

// lintFailure lists the problems of a scenario.
func lintFailure(what string, problems scenarios.Problems) *failure {
	f := &failure{
		Code: codeScenarioInvalid, Message: what + " has " + plural.Count(len(problems), "problem"),
		Got: abridge(problems[0].Message), Expected: "a scenario without the problems in blockers",
		Fix: &fix{Tool: verbsName, Args: map[string]any{}, Why: "has the format; with about, the verbs that it names"},
	}
	for _, p := range problems[:min(len(problems), blockersMax)] {
		f.Blockers = append(f.Blockers, blocker{string(p.Rule), fmt.Sprintf("line %d", p.Line), p.Message, p.Hint, nil})
	}
	return f
}

func writeScenario(_ context.Context, s *Server, in input) (*answer, error) {
	source := []byte(in.text("yaml"))
	// What it includes is looked for from where it will be. Without an id, it would get that of this directory.
	const unnamed = "no-id-given"
	shown, problems := scenarios.LintSource(filepath.Join(scenarios.OwnDir(), unnamed, "scenario.yaml"), source)
	if len(problems) > 0 {
		return nil, lintFailure("nothing was saved: the scenario", problems)
	} else if shown.ID == unnamed {
		return nil, invalid("nothing was saved: the scenario has no id, which names its file", "no id", "id: a-few-words")
	}
	s.scenarioFiles.Lock()
	defer s.scenarioFiles.Unlock()
	s.starters.Wait()
	file, err := scenarios.OwnPath(shown.ID)
	if err != nil {
		return nil, invalid(err.Error(), shown.ID, "another id")
	}
	dir := scenarios.OwnDir()
	name, err := filepath.Rel(dir, file)
	if err != nil || !filepath.IsLocal(name) {
		return nil, invalid("this id is taken by "+file+", and only files in "+dir+" are written",
			shown.ID, "another id")
	}
	out := writtenScenario{Scenario: shown.ID, Saved: !in.yes("dry_run")}
	if out.File, err = filepath.Abs(file); err != nil {
		return nil, err
	}
	if !out.Saved {
		return &answer{body: out, summary: "The scenario has no problems; nothing was saved"}, nil
	}
	if err := s.save(in, dir, name, source); err != nil {
		if f, ok := errors.AsType[*failure](err); ok {
			return nil, f
		}
		return nil, &failure{
			Code: codeScenario, Message: "nothing was saved: " + err.Error(), Got: out.File,
			Expected: "a writable file that no link leads out of " + dir, Advice: "--work-dir chooses the project",
		}
	}
	return &answer{
		body: out, summary: "The scenario has no problems, and is saved",
		next: []step{{startName, map[string]any{"scenario": shown.ID}, "runs it"}},
	}, nil
}

// save writes a file below dir in one step. The caller holds scenarioFiles.
func (s *Server) save(in input, dir, name string, source []byte) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }()
	old, err := root.ReadFile(name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return err
	case string(old) == string(source):
		return nil
	case s.wrote[name] != hash(old):
		if err := s.mayReplace(in, filepath.Join(dir, name), old); err != nil {
			return err
		}
	}
	draft := filepath.Join(filepath.Dir(name), "."+rand.Text())
	if err := root.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	defer func() { _ = root.Remove(draft) }()
	if err := root.WriteFile(draft, source, 0o644); err != nil {
		return err
	}
	s.wrote[name] = hash(source)
	return root.Rename(draft, name)
}

// mayReplace guards what somebody else has written or edited.
func (s *Server) mayReplace(in input, file string, old []byte) error {
	if s.config.Filter.NoDestructive {
		return invalid(file+" exists, and this server was started with --no-destructive", file, "another id")
	}
	now := &effect{what: map[string]any{"replaces": file, "content_hash": hash(old)}, summary: file + " is replaced"}
	err := s.plans.held(in, in, now, "this would replace a file that this server did not write; nothing was saved")
	if f, ok := errors.AsType[*failure](err); ok && len(mustJSON(f)) > ResultMax {
		f.Fix, f.Advice = nil, "call again with the same yaml, and the plan_id of a plan" // It would be cut.
	}
	return err
}
