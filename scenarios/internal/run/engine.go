package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ister-mq/ister/internal/leaf/invocation"
	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/history"
	"github.com/ister-mq/ister/scenarios/internal/secret"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verb"
	"github.com/ister-mq/ister/setups"
	"github.com/ister-mq/ister/setups/process"
)

// Keep says when the cluster is left running after a run.
type Keep string

// The choices.
const (
	KeepNever     Keep = "never"
	KeepOnFailure Keep = "failure"
	KeepAlways    Keep = "always"
)

// Options of a run.
type Options struct {
	Scenario *spec.Scenario
	Named    string   // by which the scenario is found again; "": its id
	PartOf   string   // the shipped scenario that includes this shipped one
	Aspects  []string // none: all
	Params   map[string]string
	Seed     int64
	Setup    setups.Setup
	Binary   string
	Secure   bool // the brokers speak TLS on every port
	// UpgradeBinary is the build to upgrade to; "" has the setup find one.
	UpgradeBinary string
	RunsDir       string
	RunID         string // the caller's choice, see CheckID; "": one is made
	Keep          Keep
	Deadline      time.Duration // 0: the scenario's
	Show          runfile.Sink  // progress; nil: none
	Pause         Pause
	PauseMax      time.Duration // 0: the constant
	From          string        // a step: the run pauses before it and each after; "": none
	Until         string        // a step: the run ends after it; "": none
	Reports       []string      // of Formats; nil: all
	// Begun is called once the run has its id and directory, and can be followed.
	Begun func(id, dir string)
	// Concluding may add files to the directory. It is called with the whole record, before others can read the verdict.
	Concluding func(*runfile.Run)
	// Hurry, when it is closed, ends the cleanup's waiting: what is left of always
	// is given up, and brokers are killed. nil: never.
	Hurry <-chan struct{}
	// Repro is the command that runs the same again; "": one of `scenario run`.
	Repro string
	// Secrets has learned what the caller knows to be secret; nil: the run starts from the environment.
	Secrets *secret.Scrubber
	// Tie has the brokers die with this process, even when it is killed. It does not go with Keep.
	Tie bool
	// HasAmpleBounds says that every bound on time is many times what a sound cluster needs. A busy machine then excuses
	// a miss only if the run's own threads had to wait for a CPU.
	HasAmpleBounds bool
}

// The bounds of what happens after the steps.
const (
	aftermathMax = time.Minute // on_failure and always, each
	closeMax     = 30 * time.Second
	childGrace   = 3 * time.Second  // for what commands left running to end in order
	returnMax    = 90 * time.Second // of a borrowed cluster: brokers that joined are drained
)

// engine is one run under way.
type engine struct {
	options Options
	record  *runfile.Run
	dir     string
	start   time.Time
	log     *runfile.EventLog
	secrets *secret.Scrubber
	env     *verb.Env
	journal *history.Journal
	sampler *sampler // nil until the cluster is prepared
	machine *machine // as sampler
	disk    slowDisk
	space   diskSpace
	mu      sync.Mutex // guards values and record while steps run side by side
	values  spec.Values
	// lastLooks are the outputs of the steps whose until did not come to hold. Guarded by mu.
	lastLooks spec.Values
	parts     []string // the ids that parts of steps, and the steps of the ending, were given
	// progress is what the steps have done so far. Guarded by mu.
	progress
	workloads       workloads // guarded by mu
	hasRunOnFailure bool
	isAfterVerdict  bool             // on_failure or always runs
	findings        runfile.Findings // all that decides the verdict; guarded by mu
	failed          bool             // a step failed
	expired         bool             // the run's deadline has passed
	envErr          bool             // it was the environment

	mode   Pause
	clock  *clock
	pauses int
	goTo   string   // no pause before this step has been done; "": none
	left   []string // steps that have not begun
	cut    bool     // ended after options.Until
	ended  error    // why a pause ended the run

	hasReachedFrom bool // the step of options.From has had its turn

	unwritten error  // why the history is not whole
	untie     func() // nil unless the brokers are tied to this process
}

// Execute runs a scenario. The error is for runs that could not even begin; from
// then on everything is told by the record.
func Execute(ctx context.Context, options Options) (*runfile.Run, error) {
	e, closeLog, err := begin(options)
	if err != nil {
		return nil, err
	}
	defer closeLog()
	ctx = secret.NewContext(ctx, e.secrets)
	if e.prepare(ctx) { // may build the broker, which is no part of the run
		endWatch := e.env.Recorder.WatchStops()
		bounded, clock, cancel := startClock(ctx, e.deadline())
		e.clock = clock
		e.machine.ends(clock.end)
		isComplete := e.steps(bounded)
		var late *pastDeadline
		e.expired = errors.As(context.Cause(bounded), &late)
		cancel()
		e.end(ctx, isComplete) // It has bounds of its own: a file's deadline is for the steps that it has.
		if !isComplete && !e.envErr && ctx.Err() == nil {
			e.blameExits(ctx)
		}
		endWatch()
		e.measureTraffic()
		e.tellStops()
		e.findUnconcluded()
		e.noteFilledDisk()
	}
	if ctx.Err() != nil || e.ended != nil {
		e.findInterrupt(ctx)
	}
	judged := e.findings.Verdict()
	e.aftermath(ctx, judged)
	if e.untie != nil {
		e.untie()
	}
	e.finish()
	return e.record, nil
}

// deadline is how long the steps may take.
func (e *engine) deadline() time.Duration {
	return cmp.Or(e.options.Deadline, e.options.Scenario.Deadline)
}

// begin makes the directory and the record.
func begin(options Options) (*engine, func(), error) {
	params, problems := options.Scenario.ResolveParams(options.Params)
	if len(problems) > 0 {
		return nil, nil, problems
	}
	for _, id := range options.Aspects {
		if _, ok := options.Scenario.Aspect(id); !ok {
			return nil, nil, spec.Problems{{File: "--aspect", Message: "no aspect is called " + spec.Named(id), Hint: spec.Suggest(id, options.Scenario.AspectIDs())}}
		}
	}
	left := StepIDs(options.Scenario, options.Aspects)
	options.From, options.Until = options.Scenario.Outer(options.From), options.Scenario.Outer(options.Until)
	for flag, step := range map[string]string{"--from": options.From, "--until": options.Until} {
		if step != "" && !slices.Contains(left, step) {
			return nil, nil, spec.Problems{{File: flag, Message: "this run has no step called " + spec.Named(step), Hint: spec.Suggest(step, left)}}
		}
	}
	if from, until := slices.Index(left, options.From), slices.Index(left, options.Until); options.Until != "" && from > until {
		return nil, nil, spec.Problems{{File: "--from", Message: fmt.Sprintf("step %s comes after %s, at which --until ends the run", options.From, options.Until), Hint: "see their order with: " + invocation.Scenario("plan", cmp.Or(options.Named, options.Scenario.ID))}}
	}
	if err := CheckAbilities(options.Scenario, options.Aspects, options.Until, options.Setup); err != nil {
		return nil, nil, err
	}
	if err := keepable(options); err != nil {
		return nil, nil, err
	}
	now := time.Now()
	id, dir, err := newDir(options.RunsDir, options.RunID, options.Scenario.ID, now)
	if err != nil {
		return nil, nil, err
	}
	file, err := os.OpenFile(filepath.Join(dir, runfile.EventsFile), os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return nil, nil, fmt.Errorf("make the list of events: %w", err)
	}
	e := &engine{options: options, dir: dir, start: now, mode: options.Pause, left: left}
	e.secrets = secretsOf(options, params)
	e.secrets.Spare(dir)
	events := cleanEvents{e.secrets, file, options.Show}
	e.log = runfile.NewEventLog(events, now, events)
	e.mode = cmp.Or(e.mode, PauseNever)
	if options.From != "" && e.mode != PauseEach {
		e.mode = PauseOnFailure
	}
	e.lastLooks, e.progress = spec.Values{}, newProgress()
	e.values = spec.Values{"params": params, "run": map[string]any{"id": id, "seed": options.Seed}}
	e.record = &runfile.Run{
		SchemaVersion: runfile.SchemaVersion, ID: id, Scenario: options.Scenario.ID, Title: titleOfRun(options), Aspects: judgedAspects(options),
		PartOf: options.PartOf,
		Setup:  options.Setup.Name(), Verdict: runfile.Running, Seed: options.Seed, Params: texts(params), StartedAt: now.UTC(), Directory: dir,
		Versions: versions(), Runner: runfile.Process{PID: os.Getpid(), Started: process.StartTime(os.Getpid())}, Criteria: []runfile.Check{}, Guards: []runfile.Check{}, Steps: []runfile.Step{},
	}
	e.record.Repro = e.secrets.Shell(repro(options))
	if err = saveRepro(dir, options, e.secrets); err == nil {
		err = e.saveRecord()
	}
	if err == nil {
		err = e.saveState(runfile.StateRunning, nil)
	}
	if err != nil {
		file.Close()
		return nil, nil, err
	}
	if options.Begun != nil {
		options.Begun(id, dir)
	}
	return e, func() { file.Close() }, nil
}

func judgedAspects(o Options) []string {
	var ids []string
	for _, stage := range o.Scenario.Stages(o.Aspects) {
		if stage.Judged {
			ids = append(ids, stage.Aspect.ID)
		}
	}
	return ids
}

// titleOfRun claims only the aspects that are judged.
func titleOfRun(o Options) string {
	var titles []string
	for _, stage := range o.Scenario.Stages(o.Aspects) {
		if stage.Judged {
			titles = append(titles, cmp.Or(stage.Aspect.Title, stage.Aspect.ID))
		}
	}
	if len(titles) == len(o.Scenario.Judged()) {
		return o.Scenario.Title
	}
	return strings.Join(titles, ". ")
}

func texts(params map[string]any) map[string]string {
	out := map[string]string{}
	for name, value := range params {
		out[name] = spec.Format(value)
	}
	return out
}

// versions says what ran: the runner's build; the setup adds the brokers'.
func versions() map[string]string {
	v := map[string]string{"go": runtime.Version(), "os": runtime.GOOS + "/" + runtime.GOARCH, "scenario_format": spec.APIVersion}
	if info, ok := debug.ReadBuildInfo(); ok {
		v["module"] = info.Main.Path + " " + info.Main.Version
		for _, s := range info.Settings {
			if s.Key == "vcs.revision" || s.Key == "vcs.modified" {
				v[s.Key] = s.Value
			}
		}
	}
	return v
}
