package scenarios

import (
	"context"

	"github.com/ister-mq/ister/scenarios/internal/command"
	"github.com/ister-mq/ister/scenarios/internal/explore"
	"github.com/ister-mq/ister/scenarios/internal/run"
	"github.com/ister-mq/ister/scenarios/internal/skills"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verb"
	"github.com/ister-mq/ister/setups"
)

// What the runner tells. As JSON each is what the command prints with --output json.
type (
	// Listed is a scenario in a list.
	Listed = command.Listed
	// Shown is a scenario with its parameters, criteria, guards and steps.
	Shown = command.Shown
	// PlannedStep is a step as it would run.
	PlannedStep = command.PlannedStep
	// RunInfo is the record of a run, and what of it still runs.
	RunInfo = run.Info
	// VerbSummary is a verb in few words, for whoever writes a scenario.
	VerbSummary = command.VerbSummary
	// Exploration is how far a `scenario explore` is, and what it has found.
	Exploration = explore.State
	// StepTool is a step of a scenario as a tool of an agent.
	StepTool = skills.StepTool
	// Problems are the mistakes in a scenario's file.
	Problems = spec.Problems
)

// The files in the directory of a run with TLS: its CA, and the certificate of its clients.
const (
	CAFile          = verb.CAFile
	CertificateFile = verb.CertificateFile
)

// List lists the shipped scenarios.
func List() ([]Listed, error) { return command.Shipped() }

// ListWithOwn lists the aspects that have a name of their own, the shipped scenarios, and then the
// scenarios of the repository around the working directory.
func ListWithOwn() ([]Listed, error) { return command.List() }

// OwnDir is the directory in which new scenarios of that repository are saved.
func OwnDir() string { return command.OwnDir() }

// OwnPath is the file of the repository's scenario with an id, or where to save a new one.
func OwnPath(id string) (string, error) { return command.OwnPath(id) }

// LintSource checks the text of a scenario, and describes it if there is no problem. file only names it in problems.
func LintSource(file string, source []byte) (*Shown, Problems) {
	return command.LintSource(file, source)
}

// Verbs lists the verbs that steps can use, by name.
func Verbs() []VerbSummary { return command.Verbs() }

// Outside lists the inputs by which a scenario acts beyond its run's own cluster, by STEP.INPUT.
func Outside(name string) (map[string]string, error) { return command.Outside(name) }

// Show describes a scenario: a shipped one by its name, a file, or a directory with a scenario.yaml.
func Show(name string) (*Shown, error) { return command.Show(name) }

// Plan lists the steps of a run of some aspects of a scenario; without aspects, of all.
func Plan(name string, aspects []string) ([]PlannedStep, error) { return command.Plan(name, aspects) }

// StepTools are the steps of the shipped scenarios in their order, but for those after the verdict.
func StepTools() ([]StepTool, error) { return skills.StepTools() }

// Runs lists the runs of a directory, the oldest first, with those that cannot be read.
func Runs(runsDir string) ([]RunInfo, error) { return run.ListAll(runsDir) }

// Inspect looks at the run in dir.
func Inspect(dir string) (RunInfo, error) { return run.Inspect(dir) }

// InspectExploration reads the state of an exploration. The error for an unknown id is fs.ErrNotExist.
func InspectExploration(runsDir, id string) (Exploration, error) {
	return explore.LoadState(runsDir, id)
}

// Stop ends the run in dir, or the cluster that it kept, and waits for the cleanup.
func Stop(ctx context.Context, dir string) error { return command.Stop(ctx, dir) }

// Doctor says what runs need of this machine, and whether it is there.
func Doctor(ctx context.Context, runsDir string) ([]setups.Finding, error) {
	return command.Doctor(ctx, runsDir)
}
