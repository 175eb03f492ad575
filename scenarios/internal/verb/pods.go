package verb

import (
	"context"
	"fmt"
	"time"

	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/setups"
)

type podScaleInputs struct {
	Brokers int64         `json:"brokers" required:"true" min:"1" max:"20" doc:"wanted number of brokers"`
	Within  time.Duration `json:"within" default:"90s" doc:"how long it may take until there are that many"`
}

type podRestartInputs struct {
	Within time.Duration `json:"within" default:"2m" doc:"how long it may take until all have restarted"`
}

type podLoseInputs struct {
	Broker string        `json:"broker" required:"true" doc:"name of the broker"`
	Disk   bool          `json:"disk" default:"false" doc:"its volume is lost, too"`
	Within time.Duration `json:"within" default:"90s" doc:"how long it may take until every pod is ready again"`
}

type podOutputs struct {
	TookMS float64 `json:"took_ms" doc:"until every pod was as wanted"`
	Ready  int64   `json:"ready" doc:"brokers that run"`
	Steps  int64   `json:"steps" doc:"different states seen on the way"`
}

func init() {
	needs := []setups.Ability{setups.AbilityScale}
	define(meta{
		name: "pods.scale", needs: needs, risk: spec.Destructive, disturbs: true, doc: "Change the wanted number of pods, and wait until the cluster has that many brokers.",
		command: "kubectl scale statefulset/ister --replicas={brokers} && kubectl rollout status statefulset/ister",
		note:    "{ready} brokers",
	}, func(ctx context.Context, env *ProcessEnv, in podScaleInputs) (podOutputs, error) {
		defer takePodsBeyond(env, int(in.Brokers))(false)
		return orchestrate(ctx, env, in.Within, func(c setups.Orchestrated) error { return c.Scale(ctx, int(in.Brokers)) })
	}, nil)
	define(meta{
		name: "pods.restart", needs: needs, risk: spec.Disruptive, disturbs: true, doc: "Have every pod restart, one after the other, and wait until all have.",
		command: "kubectl rollout restart statefulset/ister && kubectl rollout status statefulset/ister",
		note:    "{ready} brokers",
	}, func(ctx context.Context, env *ProcessEnv, in podRestartInputs) (podOutputs, error) {
		defer env.takeProcesses(namesOf(env.Cluster.Brokers())...)(false)
		return orchestrate(ctx, env, in.Within, func(c setups.Orchestrated) error { return c.Restart(ctx) })
	}, nil)
	define(meta{
		name: "pods.lose", needs: needs, risk: spec.Destructive, disturbs: true, doc: "Simulate the loss of a pod's machine, with or without its volume, and wait until the pod is back on another one.",
		command: "kubectl delete pod <pod of {broker}> --grace-period=0 --force; with a lost disk before that: kubectl delete pvc data-<pod> --wait=false",
		note:    "{ready} brokers",
	}, func(ctx context.Context, env *ProcessEnv, in podLoseInputs) (podOutputs, error) {
		defer env.takeProcesses(in.Broker)(false)
		return orchestrate(ctx, env, in.Within, func(c setups.Orchestrated) error { return c.Lose(ctx, in.Broker, in.Disk) })
	}, nil)
}

// takePodsBeyond is takeProcesses for the pods that end if only so many are wanted.
func takePodsBeyond(env *ProcessEnv, wanted int) (release func(mustRun bool)) {
	names := namesOf(env.Cluster.Brokers())
	return env.takeProcesses(names[min(len(names), wanted):]...)
}

// orchestrate has Kubernetes change something, and waits until it has.
func orchestrate(ctx context.Context, env *ProcessEnv, within time.Duration, change func(setups.Orchestrated) error) (podOutputs, error) {
	var out podOutputs
	c, ok := setups.As[setups.Orchestrated](env.Cluster)
	if !ok {
		return out, fmt.Errorf("the brokers of this cluster are no pods")
	}
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	start, last := time.Now(), ""
	if err := env.inTurn(ctx, func() error { return change(c) }); err != nil {
		return out, err
	}
	err := poll(ctx, lookEvery, func() (bool, string, error) {
		why, err := valueInTurn(ctx, env, func() (string, error) { return c.Settled(ctx) })
		if why != last {
			last = why
			out.Steps++
		}
		return why == "" && err == nil, why, err
	})
	out.TookMS = since(start)
	env.forgetNodes() // a pod may have become another broker
	out.Ready = int64(len(env.running()))
	return out, err
}
