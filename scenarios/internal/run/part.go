package run

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verb"
)

// part runs a part of a step, and records it as a step that ran during its host. No expression can read its outputs.
func (e *engine) part(ctx context.Context, stage string, host runfile.Step, p verb.Part) error {
	began := time.Now()
	record := runfile.Step{
		ID: e.freeID(p.Title), Stage: stage, Use: host.Use, Title: p.Title, Command: p.Command, During: host.ID,
		StartMS: began.Sub(e.start).Milliseconds(), Status: runfile.StepOK, Attempts: 1,
	}
	shown := record
	e.log.Add(runfile.Event{Kind: runfile.StepStarted, Stage: stage, Step: &shown})
	out, note, err := p.Do(verb.WithStep(ctx, record.ID, nil))
	e.sampler.see(e.env.Cluster.Brokers())
	e.mu.Lock()
	defer e.mu.Unlock()
	record.Outputs, record.Note = plain(out), note
	return cmp.Or(err, e.endStep(record, began, because(ctx, err)))
}

var notInID = regexp.MustCompile(`[^a-z0-9]+`)

// freeID makes an id of a title that no step of the scenario has, and no earlier part.
func (e *engine) freeID(title string) string {
	steps := e.options.Scenario.Everything()
	e.mu.Lock()
	defer e.mu.Unlock()
	base := notInID.ReplaceAllString(strings.ToLower(title), "_")
	for id, n := base, 2; ; id, n = fmt.Sprint(base, "_", n), n+1 {
		if !slices.Contains(e.parts, id) && !slices.ContainsFunc(steps, func(s *spec.Step) bool { return s.ID == id }) {
			e.parts = append(e.parts, id)
			return id
		}
	}
}
