package verb_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/ister-mq/ister/internal/runfile"
	"github.com/ister-mq/ister/scenarios/internal/fakecluster"
	"github.com/ister-mq/ister/scenarios/internal/run"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/scenarios/internal/verb"
	"github.com/ister-mq/ister/setups"
)

// The method: a scenario is made for each verb of the registry, and the real engine runs it. It has one step with that
// verb, which fails, and a criterion that holds and knows nothing of that step. A new verb is tried without a change
// here.

const oneStep = `apiVersion: scenario/v1
id: one-step
title: One step
description: Its criterion does not look at that step.
risk: destructive
setups: [process]
cluster: {brokers: 3, links: %v%s}
setup: [{id: first, use: run.wait, with: {for: 0s}}%s]
aspects:
  - id: only
    title: Only
    steps: [%s]
    criteria: [{id: blind, title: time waited, metric: first.took_ms, op: ">=", value: 0}%s]
`

// trial is one such scenario.
type trial struct {
	use     string
	with    map[string]any // besides the required inputs, which are made up
	timeout string         // of the step; default: enough for one that does not wait
	before  string         // more steps of the setup
	reads   string         // one more criterion
}

func (c trial) run(t *testing.T, setup setups.Setup) *runfile.Run {
	t.Helper()
	v, _ := verb.Lookup(c.use)
	with := map[string]any{}
	for _, f := range v.Inputs.Fields {
		if f.Required || f.Name == "broker" && f.Default != nil { // A default is a role, which needs a cluster.
			with[f.Name] = madeUp(f, f.Type)
		}
	}
	maps.Copy(with, c.with)
	step := map[string]any{"id": "it", "use": c.use, "with": with}
	if c.timeout != "" {
		step["timeout"] = c.timeout
	}
	text, err := json.Marshal(step)
	if err != nil {
		t.Fatal(err)
	}
	if v.Undo != "" { // A fault that does not last would keep the run from passing, whatever its step returns.
		text = append(text, ", {id: lasts, use: run.wait, with: {for: 100ms}}"...)
	}
	disk := ""
	if v.Limits.Disk {
		disk = ", disk: 384MiB"
	}
	source := fmt.Sprintf(oneStep, v.Limits.Links, disk, c.before, text, c.reads)
	s, err := spec.Parse("one-step.yaml", []byte(source), verb.Registry{})
	if err != nil {
		t.Fatalf("%v\n%s", err, source)
	}
	r, err := run.Execute(t.Context(), run.Options{Scenario: s, Setup: setup, RunsDir: t.TempDir(), Reports: []string{}})
	if err != nil {
		t.Fatal(err)
	}
	if !slices.ContainsFunc(r.Steps, func(s runfile.Step) bool { return s.ID == "it" }) {
		t.Fatalf("the step did not run: %+v", r.Failures)
	}
	return r
}

// madeUp is a valid value of an input.
func madeUp(f spec.Field, of spec.Type) any {
	switch {
	case of.Kind == spec.KindList:
		return []any{madeUp(f, *of.Elem)}
	case len(f.Enum) > 0:
		return f.Enum[0]
	case f.Min != nil:
		return *f.Min
	case f.Name == "broker" || f.Name == "brokers":
		return "b1"
	}
	return map[spec.Kind]any{
		spec.KindInt: 1, spec.KindFloat: 1, spec.KindBool: true, spec.KindString: "orders", spec.KindDuration: "1h",
		spec.KindStep: "first",
	}[of.Kind]
}

// brokenSetup has a cluster of one broker that hangs up on everybody, and that nothing can be done to.
type brokenSetup struct {
	fakecluster.Setup
	cluster brokenCluster
}

func newBrokenSetup(t *testing.T) brokenSetup {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	serving.Go(func() {
		for {
			c, err := listener.Accept()
			if err != nil {
				return
			}
			_ = c.Close()
		}
	})
	t.Cleanup(func() {
		_ = listener.Close()
		serving.Wait()
	})
	address := listener.Addr().String()
	return brokenSetup{cluster: brokenCluster{address: address, admin: address}}
}

func (s brokenSetup) New(context.Context, setups.Options) (setups.Cluster, error) {
	return s.cluster, nil
}

type brokenCluster struct{ address, admin string }

var errBroken = errors.New("the cluster is broken")

func (c brokenCluster) Brokers() []setups.Broker {
	at := c.address
	return []setups.Broker{{Name: "b1", Kafka: at, Admin: c.admin, Raft: at, Metrics: at, Running: true}}
}

func (brokenCluster) Binary() (string, string)                            { return "broken", "broken" }
func (brokenCluster) Limit(setups.Limits) error                           { return nil }
func (brokenCluster) Form(context.Context, int) ([]setups.Broker, error)  { return nil, errBroken }
func (brokenCluster) Add(context.Context) (setups.Broker, error)          { return setups.Broker{}, errBroken }
func (brokenCluster) Start(context.Context, string) (*setups.Exit, error) { return nil, errBroken }
func (brokenCluster) Kill(context.Context, string) error                  { return errBroken }
func (brokenCluster) Pause(string) error                                  { return errBroken }
func (brokenCluster) Resume(string) error                                 { return errBroken }
func (brokenCluster) Close(context.Context) []string                      { return nil }

func (brokenCluster) Stop(context.Context, string, time.Duration) (setups.Exit, error) {
	return setups.Exit{}, errBroken
}

// needNoCluster say how the verbs fail that do their work on a broken cluster too.
var needNoCluster = map[string]trial{
	"kafka.start": {with: map[string]any{"version": "no version"}},
	// A broker that hangs up at once cannot be told from one that is full.
	"connections.fill": {with: map[string]any{"broker": "b2"}},
	"epochs.watch":     {before: ", {id: watch, use: epochs.watch, with: {topics: [orders]}}"},
}

// isUndo reports a verb that ends a fault. It has nothing to do without one, but fails for an unknown broker.
func isUndo(name string) bool {
	return slices.ContainsFunc(verb.Registry{}.Names(), func(fault string) bool {
		v, _ := verb.Lookup(fault)
		return v.Undo == name
	})
}

func TestNoVerbPassesOnABrokenCluster(t *testing.T) {
	setup := newBrokenSetup(t)
	if r := (trial{use: "run.wait", with: map[string]any{"for": "0s"}}).run(t, setup); r.Verdict != runfile.Pass {
		t.Fatalf("the scenario does not pass with a step that works: %+v", r.Failures)
	}
	// They only wait, so more of them run at a time than t.Parallel would allow.
	var trials sync.WaitGroup
	turns := make(chan struct{}, 16)
	for _, name := range (verb.Registry{}).Names() {
		c := needNoCluster[name]
		c.use, c.timeout = name, "200ms"
		if name == "message.produce" { // Its client gives up after 200 ms, and the runner then tries to read for minutes.
			c.timeout = "20ms"
		}
		v, _ := verb.Lookup(name)
		if f, ok := v.Inputs.Field("broker"); ok && !f.Required && isUndo(name) {
			c.with = map[string]any{"broker": "b2"}
		}
		turns <- struct{}{}
		trials.Go(func() {
			defer func() { <-turns }()
			t.Run(name, func(t *testing.T) {
				if r := c.run(t, setup); r.ExitCode == runfile.ExitPass {
					t.Errorf("the run passed: %+v", r.Steps)
				}
			})
		})
	}
	trials.Wait()
}

// other is a value of an output that is not among some.
func other(t *testing.T, of spec.Type, some []any) any {
	t.Helper()
	candidates := map[spec.Kind][]any{
		spec.KindInt: {int64(0), int64(1)}, spec.KindBool: {false, true}, spec.KindString: {"", "something"},
		spec.KindList: {[]any{}, []any{"something"}},
	}[of.Kind]
	for _, value := range candidates {
		if !slices.ContainsFunc(some, func(v any) bool { return spec.Format(v) == spec.Format(value) }) {
			return value
		}
	}
	t.Fatalf("no %s is other than %v", of, some)
	return nil
}

// answers are a value that means yes in an outcome, and one that means no.
func answers(t *testing.T, v *verb.Verb, o spec.Outcome) (yes, no any) {
	t.Helper()
	f, _ := v.Outputs.Field(o.Output)
	if len(o.Yes) == 0 {
		return other(t, f.Type, o.No), spec.ToValue(o.No[0])
	}
	return spec.ToValue(o.Yes[0]), other(t, f.Type, o.Yes)
}

// stubDone has a verb say that it has done its work, and returns the outputs in which it does.
func stubDone(t *testing.T, name string) map[string]any {
	v, _ := verb.Lookup(name)
	outputs := map[string]any{}
	for _, o := range v.Done {
		outputs[o.Output], _ = answers(t, v, o)
	}
	verb.Stub(t, name, outputs)
	return outputs
}

func TestEveryOutcomeFailsTheRunUnlessItIsRead(t *testing.T) {
	setup := newBrokenSetup(t)
	// At the end of each run the engine asks for offline partitions. It would retry a broken admin API for seconds.
	setup.cluster.admin = ""
	stubDone(t, "message.compare") // The engine ends a run of message.produce with it.
	for _, name := range (verb.Registry{}).Names() {
		v, _ := verb.Lookup(name)
		if len(v.Done) == 0 {
			continue
		}
		t.Run(name, func(t *testing.T) {
			outputs := stubDone(t, name)
			if r := (trial{use: name}).run(t, setup); r.ExitCode != runfile.ExitPass {
				t.Fatalf("with %v: exit code %d: %+v", outputs, r.ExitCode, r.Failures)
			}
			for _, o := range v.Done {
				yes, no := answers(t, v, o)
				outputs[o.Output] = no
				if r := (trial{use: name}).run(t, setup); r.ExitCode == runfile.ExitPass {
					t.Errorf("the run passed although %s", o.Observed(outputs))
				}
				if _, isList := no.([]any); !isList {
					reads := fmt.Sprintf(`, {id: reads, title: reads, metric: it.%s, op: "==", value: %#v}`, o.Output, no)
					if r := (trial{use: name, reads: reads}).run(t, setup); r.ExitCode != runfile.ExitPass {
						t.Errorf("the file expects that %s: %+v", o.Observed(outputs), r.Failures)
					}
				}
				outputs[o.Output] = yes
			}
		})
	}
}

// These verbs return no error, and nothing is stubbed.
func TestStepsThatDidNotDoTheirWorkDoNotPass(t *testing.T) {
	const (
		cluster = ", {id: cluster, use: cluster.start}, {id: topic, use: topic.create, with: {name: /default/orders}}"
		removed = cluster + ", {id: unload, use: broker.unload, with: {node_id: 3}}" +
			", {id: remove, use: cluster.remove, with: {node_id: 3}}, {id: stop, use: broker.stop, with: {broker: b3}}"
		killed = cluster + ", {id: kill, use: broker.kill, with: {broker: b3}}"
	)
	for _, c := range []trial{
		{use: "broker.restart", before: removed, with: map[string]any{"broker": "b3"}},
		{use: "cluster.in_sync", before: killed, with: map[string]any{"within": "100ms"}},
		{use: "hand.run", before: cluster, with: map[string]any{"command": "exit 2", "watch": "0s"}},
		{use: "offsets.list", before: cluster, with: map[string]any{"topic": "ordres"}},
		{use: "cluster.kill", before: cluster + ", {id: kill, use: cluster.kill}"},
	} {
		t.Run(c.use, func(t *testing.T) {
			r := c.run(t, fakecluster.Setup{})
			it := r.Steps[slices.IndexFunc(r.Steps, func(s runfile.Step) bool { return s.ID == "it" })]
			v, _ := verb.Lookup(c.use)
			if r.ExitCode == runfile.ExitPass || it.Outputs == nil || len(v.Unmet(it.Outputs)) == 0 {
				t.Errorf("exit code %d with %+v", r.ExitCode, it)
			}
		})
	}
}
