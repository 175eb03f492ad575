package verb

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/scenarios/internal/load"
	"github.com/ister-mq/ister/scenarios/internal/spec"
)

type consumersStopInputs struct {
	Load      string `json:"load" required:"true" doc:"name of the load that they read"`
	LeaveOpen bool   `json:"leave_open" doc:"one processor leaves its transaction open, as a crash does"`
}

type applicationsOutputs struct {
	Groups int64 `json:"groups" doc:"consumer groups, with those of processors"`
}

func init() {
	define(meta{
		name: "clients.stop_consumers", risk: spec.Additive,
		doc:     "Stop the groups and the transactional processors that read a load, until clients.switch.",
		command: "<stop the consumers>", note: "groups {groups}",
	}, stopConsumers, nil)
	define(meta{
		name: "clients.stop_producer", risk: spec.Additive,
		doc:     "Stop the producer of a load until clients.switch, and wait for the outstanding answers.",
		command: "<stop the producer>", note: "acked {acked}, sent {sent}",
	}, stopProducer, nil)
	define(meta{
		name: "clients.switch", risk: spec.Additive,
		doc: "Start the stopped producer, groups and processors of a load in Apache Kafka again, with the addresses " +
			"of the cluster. Their history goes on, so a later verdict covers both clusters.",
		command: "<start the clients with Ister's brokers as bootstrap.servers>", note: "groups {groups}",
	}, switchClients, nil)
}

// readersOf lists the groups and the processors that read a load.
func (e *TrafficEnv) readersOf(loadID string) (groups []*load.Group, processors []*load.Transfers) {
	groups, _ = e.groupsOf(loadID) // The only error is that there is none.
	e.mu.Lock()
	defer e.mu.Unlock()
	return groups, xslices.Filter(e.transfers, func(t *load.Transfers) bool { return t.Source().ID() == loadID })
}

func stopConsumers(ctx context.Context, env *TrafficEnv, in consumersStopInputs) (applicationsOutputs, error) {
	if _, err := env.load(in.Load); err != nil {
		return applicationsOutputs{}, err
	}
	groups, processors := env.readersOf(in.Load)
	for _, g := range groups {
		g.Close()
	}
	for _, t := range processors {
		if err := t.Suspend(ctx, in.LeaveOpen); err != nil {
			return applicationsOutputs{}, fmt.Errorf("stop %s: %w", t.ID(), err)
		}
	}
	return applicationsOutputs{Groups: int64(len(groups) + len(processors))}, nil
}

func stopProducer(ctx context.Context, env *TrafficEnv, in loadInputs) (loadCounts, error) {
	l, err := env.load(in.Load)
	if err != nil {
		return loadCounts{}, err
	}
	start := time.Now()
	err = l.Suspend(ctx)
	return loadCounts{Sent: l.Sent(), Acked: l.Acked(), TookMS: since(start)}, err
}

func switchClients(ctx context.Context, env *TrafficEnv, in loadInputs) (out applicationsOutputs, err error) {
	l, err := env.load(in.Load)
	if err != nil {
		return out, err
	}
	in.Load = l.ID()
	groups, processors := env.readersOf(in.Load)
	if slices.ContainsFunc(groups, (*load.Group).Running) || slices.ContainsFunc(processors, (*load.Transfers).Running) {
		return out, fmt.Errorf("consumers of load %s still run: stop them with clients.stop_consumers", in.Load)
	}
	if err := l.Move(ctx, env.bootstrap()); err != nil {
		return out, err
	}
	delete(env.inKafka, in.Load)
	for _, g := range groups {
		if err := g.Resume(); err != nil {
			return out, err
		}
	}
	for _, t := range processors {
		if err := t.Resume(ctx); err != nil {
			return out, err
		}
	}
	return applicationsOutputs{Groups: int64(len(groups) + len(processors))}, nil
}
