package mcp

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios"
)

// suiteCountMax bounds how often one call runs each scenario.
const suiteCountMax = 100

// suiteWords adds to the command of one run what makes it a suite, if the call asks for one.
func (s *Server) suiteWords(words []string, in input) ([]string, error) {
	more, count := in.texts("more_scenarios"), in.number("count")
	setups := xslices.Filter(in.texts("setups"), func(setup string) bool { return setup != "" })
	if len(more)+len(setups) == 0 && count == 0 {
		return words, nil
	}
	if at := slices.Index(words, "--setup"); at >= 0 {
		if in.text("setup") != "" || len(setups) == 0 {
			setups = slices.Insert(setups, 0, words[at+1])
		}
		words = slices.Delete(words, at, at+2)
	}
	for _, name := range append([]string{in.text("scenario")}, more...) {
		if err := s.requireContained(name, setups, in); err != nil {
			return nil, err
		}
	}
	for _, name := range more {
		found, err := s.scenario(name)
		if err != nil {
			return nil, err
		}
		words = append(words, nameForRunner(found))
	}
	if len(setups) > 0 {
		words = append(words, "--setup", strings.Join(setups, ","))
	}
	return append(words, "--count", fmt.Sprint(max(1, count))), nil
}

// nameForRunner names exactly one scenario. An id that is also a directory could stand for all scenarios in it,
// which no plan has covered.
func nameForRunner(found *scenarios.Listed) string {
	if info, err := os.Stat(found.ID); err == nil && info.IsDir() && found.File != "" {
		return "./" + found.File
	}
	return found.ID
}

// requireContained refuses a scenario that acts on more than brokers of its own. That needs a plan, and a plan is for
// one run.
func (s *Server) requireContained(name string, setups []string, in input) error {
	found, err := s.scenario(name)
	if err != nil {
		return err
	}
	commands, err := s.planCommands(found, in)
	if err != nil {
		return err
	}
	if len(setups) == 0 {
		setups = found.Setups[:min(1, len(found.Setups))]
	}
	if commands == nil && !slices.ContainsFunc(setups, shared) {
		return nil
	}
	return &failure{
		Code: codeRunNotContained, Message: name + " would act on more than brokers of its own; nothing was started",
		Got: name + " on " + strings.Join(setups, ", "), Expected: "in a suite: no shell, and setups such as process",
		Advice: "start it alone",
	}
}

// suiteRow is a cell in the report of a suite.
type suiteRow struct {
	Scenario string `json:"scenario"`
	Setup    string `json:"setup"`
	Status   string `json:"status"`
	Summary  string `json:"summary"`
	RunID    string `json:"run_id,omitempty"`
}

// reportSuite has a row for each cell, failures first.
func reportSuite(r *runfile.Run, out reported) *answer {
	rows := xslices.Map(r.FailuresFirst(), func(c runfile.Cell) suiteRow {
		return suiteRow{c.Title(), c.Setup, c.Status(), abridgeTo(c.Summary(), 300), c.Telling().ID}
	})
	out.Rows = rows
	a := &answer{body: out, summary: fmt.Sprintf("suite: %s; %s", strings.ToUpper(string(r.Verdict)), r.Tally())}
	switch {
	case r.Verdict == runfile.Running:
		a.next = []step{{"scenario_wait", map[string]any{"run_id": r.ID}, "it has not ended"}}
	case r.Verdict != runfile.Pass && rows[0].RunID != "":
		a.next = []step{{"scenario_report", map[string]any{"run_id": rows[0].RunID}, "see the run that did not pass"}}
	}
	return a
}
