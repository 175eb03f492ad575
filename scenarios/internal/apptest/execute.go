package apptest

import (
	"context"
	"os"
	"path/filepath"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/run"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verb"
)

// Execute runs a plan once, and leaves its scenario among the evidence. The error is for a run that could not begin;
// it is spec.Problems if the plan or an option is wrong.
func Execute(ctx context.Context, p *Plan, options run.Options) (*runfile.Run, error) {
	source, err := p.Scenario()
	if err != nil {
		return nil, err
	}
	if options.Scenario, err = spec.Parse(spec.File, source, verb.Registry{}); err != nil {
		return nil, err
	}
	begun := options.Begun
	options.Begun = func(id, dir string) {
		// The run tells if it cannot write its directory.
		_ = os.WriteFile(filepath.Join(dir, spec.File), []byte(options.Secrets.Text(string(source))), 0o600)
		if begun != nil {
			begun(id, dir)
		}
	}
	return run.Execute(ctx, options)
}

// after is the plan for the run that follows another. Its ids go on where those ended: the program may remember ids in
// a store of its own, and would then skip them.
func (p *Plan) after(r *runfile.Run) *Plan {
	const unwritten = 100_000 // more ids than the feeder can have drawn and held back
	used := int64(unwritten)
	if len(r.Programs) > 0 {
		used += int64(r.Programs[0].Inputs)
	}
	next := p.With(p.Faults...)
	next.Start.FirstID += used
	return next
}
