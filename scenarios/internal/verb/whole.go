package verb

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/setups"
)

type wholeStopInputs struct {
	Grace time.Duration `json:"grace" default:"20s" doc:"how long each broker may take to shut down cleanly"`
}

type wholeOutputs struct {
	Brokers []string `json:"brokers" doc:"names of the brokers that ended, or were started"`
	Count   int64    `json:"count" doc:"how many"`
	TookMS  float64  `json:"took_ms" doc:"until the last one"`
}

type wholeStopOutputs struct {
	wholeOutputs
	Unclean int64 `json:"unclean" doc:"how many did not shut down cleanly"`
}

type wholeStartInputs struct {
	Within time.Duration `json:"within" default:"60s" doc:"how long it may take until every broker is ready and every partition in sync"`
}

func init() {
	define(meta{
		name: "cluster.stop", needs: []setups.Ability{setups.AbilityStop}, risk: spec.Destructive, disturbs: true,
		doc:     "Stop all brokers with SIGTERM, one after the other.",
		command: "kill -TERM <pid of each broker>", note: "brokers {count}",
		undo: "cluster.restart",
		done: outcomes{isNot("count", 0), isZero("unclean", "")},
	}, clusterStop, nil)
	define(meta{
		name: "cluster.kill", needs: []setups.Ability{setups.AbilityKill}, risk: spec.Destructive, disturbs: true,
		doc: "Kill all brokers with SIGKILL. Unlike a power cut, that loses nothing that the operating system has " +
			"cached.",
		command: "kill -KILL <pid of each broker>", note: "brokers {count}",
		core: true, undo: "cluster.restart",
		done: outcomes{isNot("count", 0)},
	}, clusterKill, nil)
	define(meta{
		name: "cluster.restart", needs: []setups.Ability{setups.AbilityStart, setups.AbilityAdmin}, risk: spec.Disruptive, doc: "Start every broker that does not run, and wait until all are ready and every partition is in sync.",
		command: "<the command in brokers/<name>/cmd of each broker>; ister admin cluster status", note: "brokers {count}",
	}, clusterRestart, nil)
}

func clusterStop(ctx context.Context, env *ProcessEnv, in wholeStopInputs) (wholeStopOutputs, error) {
	start := time.Now()
	out := wholeStopOutputs{wholeOutputs: wholeOutputs{Brokers: []string{}}}
	for _, b := range env.running() {
		exit, err := env.thawAndStop(ctx, b.Name, in.Grace)
		if hadEnded(err) {
			continue
		}
		if err != nil {
			return out, err
		}
		if !isInOrder(exit) {
			out.Unclean++
		}
		out.ended(b.Name, start)
	}
	return out, nil
}

func (out *wholeOutputs) ended(name string, start time.Time) {
	out.Brokers, out.Count, out.TookMS = append(out.Brokers, name), out.Count+1, since(start)
}

func clusterKill(ctx context.Context, env *ProcessEnv, _ none) (wholeOutputs, error) {
	start := time.Now()
	out := wholeOutputs{Brokers: []string{}}
	for _, b := range env.running() {
		err := env.killBroker(ctx, b.Name)
		if hadEnded(err) {
			continue
		}
		if err != nil {
			return out, err
		}
		out.ended(b.Name, start)
	}
	return out, nil
}

func clusterRestart(ctx context.Context, env *ProcessEnv, in wholeStartInputs) (wholeOutputs, error) {
	start := time.Now()
	ctx, cancel := context.WithTimeout(ctx, in.Within)
	defer cancel()
	out := wholeOutputs{Brokers: []string{}}
	for _, b := range env.Cluster.Brokers() {
		if b.Running {
			continue
		}
		if err := startAgain(ctx, env, b.Name); err != nil {
			return out, err
		}
		out.ended(b.Name, start)
	}
	if err := allReady(ctx, env.ClusterEnv); err != nil {
		return out, err
	}
	err := inSync(ctx, env.ClusterEnv)
	out.TookMS = since(start)
	return out, err
}

// startAgain starts a broker on its data. It is an error if the process ends while it starts.
func startAgain(ctx context.Context, env *ProcessEnv, name string) error {
	exit, err := env.startBroker(ctx, name)
	if err == nil && exit != nil {
		err = fmt.Errorf("%s ended while starting, exit code %d: %s", name, exit.Code, env.lastLine(name))
	}
	return err
}

func (e *ClusterEnv) awaitReady(ctx context.Context, name string) error {
	if ok, says := e.ready(ctx, name); !ok {
		return late(ctx, fmt.Errorf("%s is not ready: %s", name, says))
	}
	return nil
}

func startUntilReady(ctx context.Context, env *ProcessEnv, name string) error {
	if err := startAgain(ctx, env, name); err != nil {
		return err
	}
	return env.awaitReady(ctx, name)
}

// allReady waits until every broker that runs is ready.
func allReady(ctx context.Context, env *ClusterEnv) error {
	var waits sync.WaitGroup
	brokers := env.Cluster.Brokers()
	errs := make([]error, len(brokers))
	for i, b := range brokers {
		if !b.Running {
			continue
		}
		waits.Go(func() {
			errs[i] = env.awaitReady(ctx, b.Name)
		})
	}
	waits.Wait()
	return errors.Join(errs...)
}
