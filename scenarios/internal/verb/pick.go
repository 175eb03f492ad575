package verb

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/setups"
)

type waitInputs struct {
	For time.Duration `json:"for" required:"true" doc:"how long"`
}

type waitOutputs struct {
	TookMS float64 `json:"took_ms" doc:"time waited"`
}

type inSyncInputs struct {
	Within time.Duration `json:"within" default:"20s" doc:"how long to wait for it"`
}

type inSyncOutputs struct {
	InSync     bool    `json:"in_sync" doc:"every broker is active, the voters are complete, every partition has a leader and all its replicas in sync"`
	WaitingFor string  `json:"waiting_for" doc:"what was missing at the end"`
	TookMS     float64 `json:"took_ms" doc:"until everything was in sync, or the wait timed out"`

	AtLeast []string `json:"at_least" doc:"lists took_ms if the wait timed out; a check of an upper bound on it then fails"`
}

type pickInputs struct {
	Role  string `json:"role" required:"true" enum:"leader|follower|controller|any" doc:"leader or follower of the topic's first partition; a follower is not the controller where there is another"`
	Topic string `json:"topic" doc:"the topic, for leader and follower"`
	Seed  int64  `json:"seed" default:"0" doc:"chooses where several fit; 0: the run's seed"`
}

type pickOutputs struct {
	Name       string   `json:"name" doc:"name of the broker"`
	NodeID     int64    `json:"node_id" doc:"its node id"`
	Controller bool     `json:"controller" doc:"it is the controller now"`
	Leads      bool     `json:"leads" doc:"it leads the topic's first partition now"`
	Others     []string `json:"others" doc:"names of the other brokers that run"`
	Epoch      int64    `json:"epoch" doc:"leader epoch of the topic's first partition, 0 without a topic"`
}

func init() {
	define(meta{
		name: "run.wait", note: "{took_ms} ms", risk: spec.ReadOnly,
		doc:     "Wait for a fixed time. Prefer `until` or load.wait where there is something to wait for.",
		command: "sleep <{for}>",
		core:    true,
	}, runWait, nil)
	define(meta{
		name: "cluster.in_sync", note: "in sync {in_sync}, took ms {took_ms}", needs: []setups.Ability{setups.AbilityAdmin}, risk: spec.ReadOnly,
		doc: "Wait until every broker is active, the voters are complete, and every partition has a leader and all its replicas in sync.", command: "<repeat ister admin cluster status until nothing is under-replicated>",
		core: true, main: "within", done: outcomes{waited(isTrue("in_sync", "waiting_for"))},
	}, clusterInSync, nil)
	define(meta{
		name: "broker.pick", note: "{name}, controller {controller}, leads {leads}", needs: []setups.Ability{setups.AbilityAdmin}, risk: spec.ReadOnly,
		doc:     "Find a broker by its present role. Where several fit, the seed chooses.",
		command: "<choose by ister admin cluster status and topics describe>",
	}, pick, nil)
}

func runWait(ctx context.Context, _ *ClusterEnv, in waitInputs) (waitOutputs, error) {
	start := time.Now()
	err := sleep.For(ctx, in.For)
	return waitOutputs{TookMS: since(start)}, err
}

func clusterInSync(ctx context.Context, env *ClusterEnv, in inSyncInputs) (inSyncOutputs, error) {
	start := time.Now()
	bounded, cancel := context.WithTimeout(ctx, in.Within)
	defer cancel()
	err := poll(bounded, lookEvery, func() (bool, string, error) {
		now, err := status(bounded, env, none{})
		if err != nil {
			return false, err.Error(), nil
		}
		if name := takenOut(env, now.Active); name != "" {
			return false, name + " is stopped, frozen or cut off", nil
		}
		return settled(now)
	})
	out := inSyncOutputs{InSync: err == nil, TookMS: since(start)}
	if err != nil && ctx.Err() == nil {
		out.WaitingFor, out.AtLeast, err = err.Error(), []string{"took_ms"}, nil
	}
	return out, err
}

func pick(ctx context.Context, env *ClusterEnv, in pickInputs) (pickOutputs, error) {
	if in.Topic == "" && (in.Role == "leader" || in.Role == "follower") {
		return pickOutputs{}, fmt.Errorf("pick the %s of which topic: give topic", in.Role)
	}
	now, err := status(ctx, env, none{})
	if err != nil {
		return pickOutputs{}, err
	}
	var where topicOutputs
	if in.Topic != "" {
		if where, err = topicDescribe(ctx, env, topicInputs{in.Topic}); err != nil {
			return pickOutputs{}, err
		}
	}
	candidates := candidatesOf(in.Role, now, where)
	if len(candidates) == 0 {
		return pickOutputs{}, fmt.Errorf("no broker is the %s now: look at `ister admin cluster status`", in.Role)
	}
	seed := cmp.Or(in.Seed, env.Seed)
	id := candidates[rand.New(rand.NewPCG(uint64(seed), 2)).IntN(len(candidates))]
	out := pickOutputs{NodeID: id, Controller: id == now.Controller, Leads: in.Topic != "" && id == where.Leader, Epoch: where.Epoch, Others: []string{}}
	if out.Name, err = env.brokerOf(ctx, id); err != nil {
		return out, err
	}
	for _, b := range env.Cluster.Brokers() {
		if b.Running && b.Name != out.Name {
			out.Others = append(out.Others, b.Name)
		}
	}
	return out, nil
}

// candidatesOf lists the node ids that have a role, in order.
func candidatesOf(role string, now statusOutputs, where topicOutputs) []int64 {
	known := func(id int64) []int64 {
		if id == 0 {
			return nil
		}
		return []int64{id}
	}
	switch role {
	case "leader":
		return known(where.Leader)
	case "controller":
		return known(now.Controller)
	case "any":
		return now.Active
	}
	followers := xslices.Filter(where.Replicas, func(id int64) bool { return id != where.Leader })
	if quiet := xslices.Filter(followers, func(id int64) bool { return id != now.Controller }); len(quiet) > 0 {
		return quiet
	}
	return followers
}

// takenOut is one of these nodes that the run has stopped, frozen or cut off, or "". The controller takes a moment to
// notice, and reports it as in sync until then.
func takenOut(env *ClusterEnv, nodes []int64) string {
	_, isBorrowed := env.Cluster.(setups.Borrowed) // Its owner may have started the broker again.
	for _, id := range nodes {
		name, isKnown := env.NameOf(id)
		if isKnown && (env.faults.isolates(name) || !isBorrowed && !env.runs(name)) {
			return name
		}
	}
	return ""
}
