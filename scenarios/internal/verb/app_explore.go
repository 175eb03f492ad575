package verb

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/app"
	"github.com/ister-mq/ister/scenarios/internal/intercept"
	"github.com/ister-mq/ister/scenarios/internal/spec"
)

type appExploreInputs struct {
	App     string        `json:"app" doc:"name of the program; default: the only one"`
	Faults  []string      `json:"faults" doc:"just these, in this order; default: each case that applies and is untried"`
	RankMax int64         `json:"rank_max" default:"0" min:"0" doc:"only cases up to this rank (1 is best); 0: all"`
	Budget  time.Duration `json:"budget" default:"0s" doc:"how long the step may take; 0: up to its timeout"`
	EndBy   time.Duration `json:"end_by" default:"0s" doc:"when it must end, counted from the run's start; 0: any time"`
}

type appExploreOutputs struct {
	Fired   int64         `json:"fired" doc:"faults that hit"`
	Missed  int64         `json:"missed" doc:"faults whose request never came"`
	Left    int64         `json:"left" doc:"faults that were not begun, for lack of time or after a stall or a violation"`
	Elapsed time.Duration `json:"elapsed" doc:"time since the start of the run"`
}

type appCoverageOutputs struct {
	Traits   string   `json:"traits" doc:"how the program uses Kafka, as far as the proxy has seen"`
	WeakAcks bool     `json:"weak_acks" doc:"it produces with acks=0 or acks=1"`
	Latest   bool     `json:"starts_at_latest" doc:"without a committed offset it begins at the end of a partition"`
	Cases    int64    `json:"cases" doc:"faults that apply to the requests which it has made"`
	Fired    []string `json:"fired" doc:"those that have hit"`
	Missed   []string `json:"missed" doc:"those that were tried, but whose request never came"`
	Untried  []string `json:"untried" doc:"the others, those most likely to find a bug first"`
	Summary  string   `json:"summary" doc:"those counts in one line"`
	Outages  []string `json:"outages" doc:"how long each kind of lasting fault went on, the longest first"`

	Unfired      int64  `json:"unfired" doc:"faults that a step of their own asked for, and that never hit"`
	Inapplicable int64  `json:"inapplicable" doc:"faults that a step asked for, and that cannot apply to this program"`
	Why          string `json:"why" doc:"why the first of those hit nothing"`
}

func init() {
	define(meta{
		name: "app.explore", risk: spec.Destructive, note: "{fired} fired, {missed} missed, {left} left",
		command: "ister test --explore <...>",
		doc: "Inject the faults that apply to the program, best first, until none is left or the time is up. Each " +
			"is recorded as a step.",
		done: outcomes{summed(isNot("fired", 0), "app.verify faults", "app.coverage fired")},
	}, appExplore, nil)
	define(meta{
		name: "app.coverage", risk: spec.ReadOnly, note: "{summary}", command: "<list the faults that were tried>",
		doc: "Say how the program uses Kafka, and which of the faults that apply to it have been tried.",
	}, appCoverage, nil)
}

// Part is a piece of a step's work that is recorded and shown as a step of its own.
type Part struct {
	Title, Command string
	Do             func(context.Context) (outputs map[string]any, note string, err error)
}

type partsKey struct{}

// WithParts gives a step the means to run its parts. run calls Do with a context that names the part as its step.
func WithParts(ctx context.Context, run func(context.Context, Part) error) context.Context {
	return context.WithValue(ctx, partsKey{}, run)
}

func runPart(ctx context.Context, p Part) error {
	if run, ok := ctx.Value(partsKey{}).(func(context.Context, Part) error); ok {
		return run(ctx, p)
	}
	_, _, err := p.Do(ctx)
	return err
}

// exploredSteps has as its keys the ids of the steps that app.explore made. Nobody asked for their faults by name.
type exploredSteps struct{ sync.Map }

func (*exploredSteps) close() {}

// explored is a program whose faults are recorded as steps. It implements app.Subject.
type explored struct {
	*app.App
	env *ClusterEnv
}

func (p explored) IsHalted() bool { return p.env.Skip("app.explore") != "" }

func (p explored) Inject(ctx context.Context, f intercept.Fault) (o intercept.Outcome, err error) {
	inject := func(ctx context.Context) (_ map[string]any, _ string, err error) {
		owned[exploredSteps](p.env).Store(stepOf(ctx), nil)
		o, err = p.App.Inject(ctx, f)
		out := protocolOutputs{Hit: o.Hit, Applies: !o.Inapplicable, Copy: o.Copy, Detail: o.Detail}
		return outputs(out), o.Detail, err
	}
	name := string(f.Kind)
	err = runPart(ctx, Part{Title: name, Command: "ister test --faults " + name + " <...>", Do: inject})
	return o, err
}

// startCounted is how much of the program's startup counts as run time, so that a long build leaves time for faults.
const startCounted = 20 * time.Second

func explorerOf(env *ClusterEnv, a *app.App) (*app.Explorer, error) {
	record, err := runfile.LoadRun(env.Dir)
	if err != nil {
		return nil, err
	}
	x := &app.Explorer{Subject: explored{a, env}, Began: record.StartedAt}
	if late := a.ReadyAt().Add(-startCounted); late.After(x.Began) {
		x.Began = late
	}
	return x, nil
}

func checkFaultNames(names []string) error {
	for _, name := range names {
		if _, known := app.Lookup(intercept.Kind(name)); !known {
			return fmt.Errorf("no fault of a program is called %s: ister test --list-faults names them", spec.Named(name))
		}
	}
	return nil
}

func appExplore(ctx context.Context, env *ClusterEnv, in appExploreInputs) (appExploreOutputs, error) {
	a, err := appNamed(env, in.App)
	if err != nil {
		return appExploreOutputs{}, err
	}
	if in.Budget < 0 || in.EndBy < 0 {
		return appExploreOutputs{}, fmt.Errorf("budget is %s and end_by %s: expected 0 or more", in.Budget, in.EndBy)
	}
	if len(in.Faults) > 0 && in.RankMax > 0 {
		return appExploreOutputs{}, errors.New("rank_max limits a choice, and with faults there is none")
	}
	if err := checkFaultNames(in.Faults); err != nil {
		return appExploreOutputs{}, err
	}
	x, err := explorerOf(env, a)
	if err != nil {
		return appExploreOutputs{}, err
	}
	err = x.Explore(ctx, app.Choice{Faults: in.Faults, RankMax: int(in.RankMax), Budget: in.Budget, EndBy: in.EndBy})
	return appExploreOutputs{
		Fired: int64(x.Fired), Missed: int64(x.Missed), Left: int64(x.Left),
		Elapsed: time.Since(x.Began).Round(time.Millisecond),
	}, err
}

func kindsOf(cases []intercept.Case) []string {
	return xslices.Map(cases, func(c intercept.Case) string { return string(c.Kind) })
}

func appCoverage(_ context.Context, env *ClusterEnv, in appInputs) (appCoverageOutputs, error) {
	a, err := appNamed(env, in.App)
	if err != nil {
		return appCoverageOutputs{}, err
	}
	c := a.Coverage()
	out := appCoverageOutputs{
		Traits: c.Traits.String(), WeakAcks: c.Traits.Produces && c.Traits.Acks >= 0, Latest: c.Traits.StartsAtLatest(),
		Fired: kindsOf(c.Fired), Missed: kindsOf(c.Missed), Untried: kindsOf(c.Untried),
		Cases: int64(len(c.Fired) + len(c.Missed) + len(c.Untried)), Outages: c.Outages(),
	}
	out.Summary = strings.TrimSuffix(fmt.Sprintf("%d of %d cases fired; %s", len(c.Fired), out.Cases, out.Traits), "; ")
	var inapplicable string
	for _, attempt := range c.Attempts {
		_, isExplored := owned[exploredSteps](env).Load(attempt.Step)
		hasHit := slices.ContainsFunc(c.Attempts, func(x app.Attempt) bool { return x.Kind == attempt.Kind && x.Hit })
		switch why := fmt.Sprintf("%s: %s", attempt.Kind, attempt.Detail); {
		case isExplored || hasHit:
		case attempt.Inapplicable:
			out.Inapplicable, inapplicable = out.Inapplicable+1, cmp.Or(inapplicable, why)
		default:
			out.Unfired, out.Why = out.Unfired+1, cmp.Or(out.Why, why)
		}
	}
	out.Why = cmp.Or(out.Why, inapplicable)
	return out, nil
}
