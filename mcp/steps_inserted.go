package mcp

import (
	"fmt"
	"slices"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios"
)

// releasedAfter has, by scenario and step, the step that came directly before it in a release, where others have been
// inserted since. A program that was written against that release does not call those, so the later step does them.
// `make promises` names each entry that is missing.
var releasedAfter = map[string]map[string]string{
	"backup-restore": {"load": "topics"},
	"broker-scaling": {
		"warm":        "load",
		"planned":     "activated",
		"verify_up":   "after_up",
		"unloaded":    "verify_up",
		"topics_down": "status_down",
		"verify_down": "after_down",
	},
	"delivery-check":  {"load": "topics", "after": "during"},
	"elastic-scaling": {"adding_small": "after_small", "adding_large": "after_large"},
	"move-under-kill": {"status": "during"},
	"rack-spread":     {"first": "moved"},
	"scale-for-load":  {"quiet_topics": "cluster"},
	"scale-in-staged": {"started": "status_back"},
	"standby-promote": {"killed": "early", "promoted": "wiped_too", "position": "there"},
	"upgrade-rolling": {"moved": "writing"},
}

// insertedSteps are the steps between two that were neighbours in a release.
type insertedSteps struct {
	after string // the earlier of the two
	steps []scenarios.StepTool
}

// insertedBefore finds the steps that were inserted before a step. Most steps have none.
func insertedBefore(all []scenarios.StepTool, step scenarios.StepTool) insertedSteps {
	after, hasAny := releasedAfter[step.Scenario][step.Step]
	if !hasAny {
		return insertedSteps{}
	}
	indexOf := func(id string) int {
		return slices.IndexFunc(all, func(s scenarios.StepTool) bool { return s.Scenario == step.Scenario && s.Step == id })
	}
	return insertedSteps{after: after, steps: all[indexOf(after)+1 : indexOf(step.Step)]}
}

func (in insertedSteps) has(id string) bool {
	return slices.ContainsFunc(in.steps, func(s scenarios.StepTool) bool { return s.Step == id })
}

// under leaves none where a server with this filter must not do them. Any other server lets scenario_resume do them.
func (in insertedSteps) under(filter Filter) insertedSteps {
	changes := slices.ContainsFunc(in.steps, func(s scenarios.StepTool) bool { return Risk(s.Risk) != ReadOnly })
	if changes && filter.ReadOnly {
		return insertedSteps{}
	}
	return in
}

// withInserted adds what the inserted steps do to the words and annotations of a step's tool.
func withInserted(row tool, filter Filter) tool {
	inserted := row.inserted.under(filter)
	if len(inserted.steps) == 0 {
		return row
	}
	row.doc += fmt.Sprintf(" Called after %s, it first does the steps between, as scenario_resume would.", inserted.after)
	for _, step := range inserted.steps {
		risk := Risk(step.Risk)
		row.mayChange = row.mayChange || risk != ReadOnly
		row.mayDestroy = row.mayDestroy || risk.destructive() && !filter.NoDestructive
		row.isOpenWorld = row.isOpenWorld || runsProgram(step.Use)
	}
	return row
}

// orderInserted has a run do the inserted step that it waits before. The step that was asked for is ordered like any
// other once its turn has come, so a destructive one still needs its plan_id.
func (o *orderedStep) orderInserted(at *standing, next *nextStep) error {
	if next.Again {
		return &failure{
			Code:     codeStepFailed,
			Message:  fmt.Sprintf("step %s, which comes before %s, failed", next.Step, o.step),
			Got:      abridgeTo(at.state.Pause.Message, 300),
			Expected: "the step to succeed",
			Fix:      fixOf(o.server.callsOf(o.run, next)[0]),
		}
	}
	// One step at a time: a run of some aspects may lack the last inserted step, and an order up to that would not stop.
	return runnerFailure(runfile.Give(o.watch.dir, at.state.Pause.Number, runfile.StepOrder(next.Step)))
}
