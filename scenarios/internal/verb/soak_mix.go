package verb

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/scenarios/internal/nemesis"
)

// soakGrace is how long a broker that was removed may take to end in order.
const soakGrace = 20 * time.Second

// soakFault is the disturbance by a fault of the shared table, in its mildest form.
func soakFault(name string) disturbance {
	kind := nemesis.Named(name)
	return disturbance{name, func(ctx context.Context, s *soak) (string, error) {
		running := s.env.running()
		if len(running) == 0 {
			return "", errors.New("no broker runs")
		}
		victim := nemesis.OneOf(s.rng, running...).Name
		lasts := nemesis.UpTo(s.rng, kind.Longest)
		return victim, withFault(ctx, s.env, kind, victim, func() error { return sleep.For(ctx, lasts) })
	}}
}

// withFault does a fault in its mildest form by its verb, lets it last during a call, and undoes it. A broker that it
// starts again serves when it returns.
func withFault(ctx context.Context, env *Env, kind *nemesis.Kind, broker string, during func() error) error {
	with := map[string]any{"broker": broker}
	for _, in := range kind.Variants[0] {
		with[in.Name] = in.Value
	}
	fault := registry[kind.Verb]
	if _, err := callVerb(ctx, env, fault, with); err != nil {
		return err
	}
	if err := during(); err != nil {
		return err
	}
	with = map[string]any{"broker": broker}
	if deadline, isBounded := ctx.Deadline(); isBounded && kind.Effect == nemesis.Ends {
		with["within"] = time.Until(deadline)
	}
	undo := registry[fault.Undo]
	outputs, err := callVerb(ctx, env, undo, with)
	if unmet := undo.Unmet(outputs); err == nil && len(unmet) > 0 {
		return fmt.Errorf("%s did not come back: %s", broker, unmet[0].Observed(outputs))
	}
	return err
}

func callVerb(ctx context.Context, env *Env, v *Verb, with map[string]any) (map[string]any, error) {
	call, err := v.NewCall(env, with)
	if err != nil {
		return nil, err
	}
	return call.Run(ctx)
}

func soakMove(ctx context.Context, s *soak) (string, error) {
	topic := nemesis.OneOf(s.rng, s.topics...)
	_, err := topicMove(ctx, s.env.ClusterEnv, moveInputs{Name: topic})
	return topic, err
}

func soakTransfer(ctx context.Context, s *soak) (string, error) {
	now, err := status(ctx, s.env.ClusterEnv, none{})
	if err != nil {
		return "the controller", err
	}
	others := xslices.Filter(now.Voters, func(id int64) bool { return id != now.Controller })
	if len(others) == 0 {
		return "the controller", errors.New("there is no other voter")
	}
	to := nemesis.OneOf(s.rng, others...)
	_, err = transfer(ctx, s.env.ClusterEnv, nodeInputs{NodeID: to})
	return "the controller to " + s.env.label(to), err
}

// soakScale adds a broker, gives it its share, drains it and removes it.
func soakScale(ctx context.Context, s *soak) (string, error) {
	b, err := brokerStart(ctx, s.env.Processes, ownSettings{})
	if err != nil {
		return "a new broker", err
	}
	added, err := addNode(ctx, s.env.ClusterEnv, addNodeInputs{Address: b.Admin})
	if err != nil {
		return b.Name, err
	}
	id := nodeInputs{NodeID: added.NodeID}
	steps := []func() error{
		func() error { _, err := promote(ctx, s.env.ClusterEnv, id); return err },
		func() error {
			_, err := activate(ctx, s.env.ClusterEnv, activateInputs{NodeID: added.NodeID, Reason: "soak"})
			return err
		},
		func() error { _, err := rebalance(ctx, s.env.ClusterEnv, rebalanceInputs{}); return err },
		func() error { return s.unloaded(ctx, added.NodeID) },
		func() error {
			_, err := remove(ctx, s.env.ClusterEnv, removeInputs{NodeID: added.NodeID, Reason: "soak"})
			return err
		},
		func() error {
			_, err := brokerStop(ctx, s.env.Processes, stopInputs{Broker: b.Name, Grace: soakGrace})
			return err
		},
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return b.Name, err
		}
	}
	return b.Name, nil
}

// unloaded drains a broker until its certificate says that it is empty.
func (s *soak) unloaded(ctx context.Context, id int64) error {
	out, err := unload(ctx, s.env.ClusterEnv, nodeInputs{NodeID: id})
	if err != nil {
		return err
	}
	return poll(ctx, lookEvery, func() (bool, string, error) {
		if out, err = certifyAgain(ctx, s.env.ClusterEnv, nodeInputs{NodeID: id}, out); err != nil {
			return false, err.Error(), nil
		}
		return out.Empty, out.Certificate, nil
	})
}

// usage is what the brokers of a cluster use, in the mean.
type usage struct{ memoryMB, files float64 }

// readUsage asks every broker that runs; nil when they do not tell, as on systems
// without /proc.
func readUsage(ctx context.Context, env *ClusterEnv) (*usage, error) {
	var sum usage
	told := 0.0
	for _, b := range env.running() {
		page, err := getPage(ctx, b.Metrics+"/metrics", env.TLS)
		if err != nil {
			return nil, fmt.Errorf("metrics of %s: %w", b.Name, err)
		}
		memory, ok1 := metricOf(page, "process_resident_memory_bytes")
		files, ok2 := metricOf(page, "process_open_fds")
		if !ok1 || !ok2 {
			return nil, nil
		}
		sum.memoryMB, sum.files, told = sum.memoryMB+memory/(1<<20), sum.files+files, told+1
	}
	if told == 0 {
		return nil, nil
	}
	return &usage{tenth(sum.memoryMB / told), tenth(sum.files / told)}, nil
}

// metricOf reads a metric without labels from a page of metrics.
func metricOf(page, name string) (float64, bool) {
	for line := range strings.Lines(page) {
		if text, ok := strings.CutPrefix(line, name+" "); ok {
			value, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
			return value, err == nil
		}
	}
	return 0, false
}
