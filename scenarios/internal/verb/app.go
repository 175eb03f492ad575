package verb

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/app"
	"github.com/ister-mq/ister/scenarios/internal/effect"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/setups"
)

// AppStart is the inputs of app.start. `ister test` binds its flags to them.
type AppStart struct {
	App string `json:"app" default:"app" doc:"a name for the program, where a run has several"`
	app.Deployment

	Input      string   `json:"input" doc:"the topic that it reads; created if it is missing"`
	Topics     []string `json:"topics" doc:"more topics to create for it"`
	Partitions int64    `json:"partitions" default:"4" min:"1" max:"1000" doc:"partitions of each topic that is created"`
	Existing   bool     `json:"use_existing_topics" doc:"on an attached cluster, allow writing to topics that the run did not create; they are never deleted"`

	ID       string `json:"id" default:"id" doc:"where an input has its id: a field such as order.id, key, value or header:NAME"`
	Template string `json:"template" doc:"the value of an input, with {{id}}, {{key}}, {{seq}}, {{amount}} and {{time}}; default: JSON with the first four"`
	Sample   string `json:"sample" shell:"true" doc:"a file with input values: JSON, JSON lines, CSV or text; they are used in turn, with new ids"`
	Key      string `json:"key" doc:"the field of an input that is its record key; default: generated keys"`
	Keys     int64  `json:"keys" default:"0" min:"0" max:"100000" doc:"generated keys; 0: two for each partition"`
	FirstID  int64  `json:"first_id" default:"1" min:"1" max:"1000000000000000" doc:"the number in the first id"`
	Rate     int64  `json:"rate" default:"0" min:"0" max:"100000" doc:"inputs a second at most; 0: 100, or 20 under same-result"`

	InputSchema    string `json:"input_schema" shell:"true" doc:"encode inputs by this schema: a file (.avsc, .proto, .json), latest, an id or a subject"`
	InputMessage   string `json:"input_message" doc:"the Protobuf message type of inputs; default: the schema's first"`
	SchemaRegistry string `json:"schema_registry" shell:"true" doc:"the URL of the schema registry; default: the cluster's own"`

	Output        string   `json:"output" doc:"the topic that it writes; with a comma-separated list, an output may be in any; created if missing"`
	OutputCommand string   `json:"output_command" shell:"true" doc:"a shell command that prints all its effects so far, one a line"`
	OutputFormat  string   `json:"output_format" default:"auto" enum:"auto|lines|json|csv" doc:"the format of what the output command prints"`
	OutputID      string   `json:"output_id" doc:"where an output has the id of its input, also a column's name or number; default: as id"`
	OutputPart    string   `json:"output_part" doc:"what tells the outputs of one input apart, such as the field line"`
	FanOut        string   `json:"fan_out" default:"1" doc:"outputs of one input: a number, a range such as 0..1, any (at least one), or an input field with an array or a count"`
	Where         []string `json:"where" doc:"conditions such as amount>50: only inputs that meet them all have outputs"`
	Expect        string   `json:"expect" default:"at-least-once" enum:"at-least-once|minimal-duplicates|exactly-once|same-result" doc:"the guarantee that is judged"`
	Ordered       bool     `json:"ordered" doc:"outputs must be in the order of their inputs, by key"`

	app.Streams
	app.Comparison
	app.Dependencies
	app.Selection

	StartTimeout time.Duration `json:"start_timeout" default:"30s" doc:"how long it may take to consume, and then to have its first output"`
	StallTimeout time.Duration `json:"stall_timeout" default:"30s" doc:"how long it may make no progress"`
	Settle       time.Duration `json:"settle" default:"2s" doc:"how long an output may come after the commit of its input"`
	StopEarly    bool          `json:"stop_early" default:"true" doc:"once a violation is certain, skip the steps up to the next app.verify"`
	StopAtStall  bool          `json:"stop_at_stall" doc:"skip those steps once the program has stalled, even without stop_early"`
}

type appStartOutputs struct {
	Copies        int64  `json:"copies" doc:"copies that consume"`
	Group         string `json:"group" doc:"its consumer group; several are separated by commas"`
	Idempotent    bool   `json:"idempotent" doc:"it has an idempotent producer"`
	Transactional bool   `json:"transactional" doc:"it uses transactions"`
	Summary       string `json:"summary" doc:"those three in a few words"`
}

func init() {
	define(meta{
		name: "app.start", risk: spec.Additive, note: "{summary}",
		doc: "Start copies of your own program behind the runner's proxy, feed them inputs, and wait for the first " +
			"outputs. A copy that exits is restarted; all end with the run.",
		command: "KAFKA_BOOTSTRAP_SERVERS=<address> <the program>",
	}, appStart, nil)
}

// apps are the programs of a run.
type apps struct {
	mu      sync.Mutex
	started []*startedApp
	say     func(string)
}

type startedApp struct {
	*app.App
	stopEarly, stopAtStall bool
	verified               bool // since it halted; guarded by the mu of apps
}

func (s *apps) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, a := range s.started {
		if err := a.Close(); err != nil {
			s.say(fmt.Sprintf("write the log of %s: %v", a.Name(), err))
		}
	}
}

// appNamed finds a program that app.start has started; "" is the only one.
func appNamed(env *ClusterEnv, name string) (*app.App, error) {
	all := owned[apps](env)
	all.mu.Lock()
	defer all.mu.Unlock()
	var names []string
	for _, a := range all.started {
		if a.Name() == name || name == "" && len(all.started) == 1 {
			return a.App, nil
		}
		names = append(names, a.Name())
	}
	if len(names) == 0 {
		return nil, errors.New("no program runs: app.start must come before this step")
	}
	return nil, fmt.Errorf("app is %q: expected one of %s", name, strings.Join(names, ", "))
}

// Skip says why a step with this verb is left out, or "" if it runs. Once a program's violation is certain, more
// faults would only take time and blur its cause.
func (e *ClusterEnv) Skip(use string) string {
	if use == "app.verify" {
		return ""
	}
	all := owned[apps](e)
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, a := range all.started {
		switch why := a.Halted(); {
		case why == "" || a.verified:
		case a.stopEarly:
			return why
		case a.stopAtStall && a.Coverage().HasStalled:
			return "the program has stalled"
		}
	}
	return ""
}

var appName = regexp.MustCompile(`^[a-z0-9][a-z0-9_-]{0,62}$`)

func (in AppStart) check() error {
	if !appName.MatchString(in.App) {
		return &app.SettingError{Setting: "app", Err: fmt.Errorf("%q is not lower-case letters, digits, _ and -", in.App)}
	}
	for _, topic := range in.Topics {
		if err := app.CheckTopic("topics", topic); err != nil {
			return err
		}
	}
	return in.config(1).Check()
}

func (in AppStart) config(seed int64) app.Config {
	return app.Config{
		Name: in.App, Deployment: in.Deployment, Dependencies: in.Dependencies, Streams: in.Streams,
		Comparison: in.Comparison, Selection: in.Selection,
		Input: in.Input, ID: in.ID, Key: in.Key, Template: in.Template, Sample: in.Sample, Keys: int(in.Keys),
		Rate: int(in.Rate), FirstID: in.FirstID, Seed: seed,
		InputSchema: in.InputSchema, InputMessage: in.InputMessage, SchemaRegistry: in.SchemaRegistry,
		Output: in.Output, OutputCommand: in.OutputCommand, OutputFormat: in.OutputFormat, OutputID: in.OutputID,
		OutputPart: in.OutputPart, FanOut: in.FanOut, Where: in.Where, Expect: effect.Expectation(in.Expect),
		Ordered: in.Ordered, StartTimeout: in.StartTimeout, StallTimeout: in.StallTimeout, Settle: in.Settle,
	}
}

func appStart(ctx context.Context, env *TrafficEnv, in AppStart) (appStartOutputs, error) {
	var out appStartOutputs
	if err := in.check(); err != nil {
		return out, err
	}
	if _, err := appNamed(env.ClusterEnv, in.App); err == nil {
		return out, fmt.Errorf("a program called %s runs already: give this one another name in app", in.App)
	}
	outline, err := in.Outline()
	if err != nil {
		return out, err
	}
	in.Topics = slices.Concat(in.Topics, outline.Topics)
	reset, err := resetOf(ctx, env, in)
	if err != nil {
		return out, err
	}
	if err := ensureTopics(ctx, env, in); err != nil {
		return out, &EnvironmentError{err}
	}
	if _, attached := env.Cluster.(setups.Borrowed); !attached {
		if err := shortenInitialRebalance(ctx, env.ClusterEnv); err != nil {
			return out, &EnvironmentError{err}
		}
	}
	host, err := hostOf(env.ClusterEnv)
	if err != nil {
		return out, err
	}
	host.Reset = reset
	a, err := app.Start(ctx, in.config(env.Seed), host)
	if _, isOutside := errors.AsType[*app.DependencyError](err); isOutside {
		return out, &EnvironmentError{err}
	} else if err != nil {
		return out, err
	}
	all := owned[apps](env.ClusterEnv)
	all.mu.Lock()
	all.started, all.say = append(all.started, &startedApp{App: a, stopEarly: in.StopEarly, stopAtStall: in.StopAtStall}), env.Say
	all.mu.Unlock()
	if err := a.AwaitOutput(ctx); err != nil {
		return out, err
	}
	a.Coverage() // Shards deal out the cases that are known at this point, which all of them reach.
	t := a.Traits()
	out = appStartOutputs{
		Copies: int64(outline.Copies), Group: strings.Join(t.Groups, ","), Idempotent: t.Idempotent, Transactional: t.Transactional,
		Summary: "no group",
	}
	if out.Group != "" {
		out.Summary = "group " + out.Group
	}
	if t.Transactional {
		out.Summary += ", transactions"
	} else if t.Idempotent {
		out.Summary += ", idempotent producer"
	}
	return out, nil
}

func hostOf(env *ClusterEnv) (app.Host, error) {
	record, err := runfile.LoadRun(env.Dir)
	if err != nil {
		return app.Host{}, err
	}
	_, attached := env.Cluster.(setups.Borrowed)
	return app.Host{
		Dir: env.Dir, Began: record.StartedAt, TLS: env.TLS, Token: env.Token, Given: env.Given, StepOf: stepOf, Say: env.Say,
		Bootstrap: func() []string { return env.bootstrap().Addresses },
		Login:     env.bootstrap().Login(),
		Outages:   func() []effect.Fault { return outagesOf(env) },
		Admins: func() []string {
			free, hindered := env.addresses(func(b setups.Broker) string { return b.Admin })
			return append(free, hindered...)
		},
		IsAttached: attached, Left: env.leave,
	}, nil
}

// outagesOf lists the disturbances of the cluster. The faults of a program are not among them: it keeps those itself.
func outagesOf(env *ClusterEnv) []effect.Fault {
	zero := time.Now().Add(-time.Duration(env.Recorder.Now()))
	var faults []effect.Fault
	for _, d := range env.Recorder.Snapshot().Disturbances {
		if strings.HasPrefix(d.Kind, "app.") || strings.HasPrefix(d.Kind, "protocol.") {
			continue
		}
		f := effect.Fault{Step: d.Step, Kind: d.Kind, Class: effect.Outage, Start: zero.Add(time.Duration(d.Start))}
		if d.End != 0 {
			f.End = zero.Add(time.Duration(d.End))
		}
		faults = append(faults, f)
	}
	return faults
}

// ensureTopics creates the program's topics that are missing. On an attached cluster it first refuses topics that are
// somebody else's, and notes those that it creates, which alone are deleted afterwards.
func ensureTopics(ctx context.Context, env *TrafficEnv, in AppStart) error {
	names := append(in.config(0).Topics(), in.Topics...)
	names = slices.Compact(slices.Sorted(slices.Values(slices.DeleteFunc(names, func(s string) bool { return s == "" }))))
	note := func(string, setups.TopicState) error { return nil }
	borrowed, attached := env.Cluster.(setups.Borrowed)
	if attached {
		existing, err := borrowed.Existing(ctx, names)
		if err != nil {
			return err
		}
		made := owned[appTopics](env.ClusterEnv)
		foreign := slices.DeleteFunc(slices.Clone(existing), func(name string) bool {
			_, ok := made.Load(name)
			return ok || slices.Contains(env.Topics, name)
		})
		if len(foreign) > 0 && !in.Existing {
			return fmt.Errorf("the cluster has %s already, and test records would be written there; nothing was changed. "+
				"Use other names, or allow it with --use-existing-topics (use_existing_topics in a scenario)",
				strings.Join(foreign, " and "))
		}
		names = slices.DeleteFunc(names, func(name string) bool { return slices.Contains(existing, name) })
		note = func(name string, state setups.TopicState) error {
			made.Store(name, nil)
			return borrowed.Note(name, state)
		}
	}
	for _, name := range names {
		if err := note(name, setups.TopicMaking); err != nil {
			return err
		}
		shape := createInputs{Partitions: in.Partitions, Dispatch: dispatchReliable}
		_, _, refused, err := createOnKafka(ctx, env, name, shape)
		switch {
		case err == nil:
			err = note(name, setups.TopicMade)
		case errors.Is(err, kerr.TopicAlreadyExists) && !attached: // An earlier step made it.
			err = nil
		case refused:
			err = errors.Join(err, note(name, setups.TopicNotMade))
		}
		if err != nil {
			return fmt.Errorf("create topic %s: %w", name, err)
		}
	}
	return nil
}

// appTopics has as its keys the topics that app.start created on an attached cluster.
type appTopics struct{ sync.Map }

func (*appTopics) close() {}
