package verb

import (
	"context"
	"fmt"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/setups"
)

type recoverInputs struct {
	Within time.Duration `json:"within" default:"30s" doc:"how long it may take until the loss is seen, and again until the survivors serve"`

	AcceptDataLoss bool `json:"accept_data_loss" doc:"give up the records that no survivor has"`
}

type recoverOutputs struct {
	NodeID     int64   `json:"node_id" doc:"node id of the broker whose metadata the cluster goes on with"`
	Survivors  int64   `json:"survivors" doc:"how many brokers are left"`
	Lost       int64   `json:"lost" doc:"how many are given up"`
	Partitions int64   `json:"partitions" doc:"partitions of the cluster"`
	Damaged    int64   `json:"damaged" doc:"partitions that may have lost acknowledged records"`
	TookMS     float64 `json:"took_ms" doc:"from the confirmation until there is a controller and every survivor serves"`
}

type rollInputs struct {
	Grace  time.Duration `json:"grace" default:"20s" doc:"how long a broker may take to shut down cleanly"`
	Within time.Duration `json:"within" default:"30s" doc:"how long it may take until a broker serves again and everything is in sync"`
}

type rollOutputs struct {
	Names    []string `json:"names" doc:"names of the brokers, in the order in which they were restarted; the controller is the last"`
	Count    int64    `json:"count" doc:"how many"`
	Unclean  int64    `json:"unclean" doc:"how many did not shut down cleanly"`
	DownMost float64  `json:"down_most_ms" doc:"the longest that one of them did not serve"`
	TookMS   float64  `json:"took_ms" doc:"for all"`
}

func init() {
	define(meta{
		name: "cluster.recover", needs: []setups.Ability{setups.AbilityAdmin}, risk: spec.Destructive, disturbs: true,
		doc:     "Recover a cluster that has lost most of its voters for good, from the brokers that are left.",
		command: "ister admin cluster recover --unsafe --dry-run; ister admin cluster recover --unsafe --confirm <what it printed>[ --accept-data-loss?accept_data_loss]",
		note:    "{survivors} brokers go on, {lost} are given up, {damaged} of {partitions} partitions are damaged, {took_ms} ms",
	}, clusterRecover, nil)
	define(meta{
		name: "cluster.roll", needs: []setups.Ability{setups.AbilityStop, setups.AbilityStart, setups.AbilityAdmin}, risk: spec.Disruptive, disturbs: true,
		doc:     "Restart every broker in turn, the controller last. After each it waits until everything is in sync.",
		command: "<for each broker: kill -TERM its pid, then the command in brokers/NAME/cmd, then wait until ister admin cluster health is green>",
		note:    "{names}, {took_ms} ms",
		core:    true,
		done:    outcomes{isZero("unclean", "")},
	}, clusterRoll, nil)
}

func clusterRecover(ctx context.Context, env *ClusterEnv, in recoverInputs) (recoverOutputs, error) {
	var out recoverOutputs
	seen, cancel := context.WithTimeout(ctx, in.Within)
	defer cancel()
	var plan *adminv1.RecoverClusterResponse
	err := poll(seen, lookEvery, func() (bool, string, error) {
		admin, err := env.Admin()
		if err != nil {
			return false, "", err
		}
		if plan, err = ops.RecoverCluster.Call(seen, admin, ops.Recovery{DryRun: true}); err != nil {
			return false, err.Error(), nil
		}
		return true, "", nil
	})
	if err != nil {
		return out, fmt.Errorf("see what is lost: %w", err)
	}
	out.NodeID, out.Survivors, out.Lost = int64(plan.GetNodeId()), int64(len(plan.GetSurvivors())), int64(len(plan.GetLost()))
	out.Partitions, out.Damaged = int64(plan.GetPartitions()), int64(len(plan.GetDamaged()))
	admin, err := env.Admin()
	if err != nil {
		return out, err
	}
	start := time.Now()
	request := ops.Recovery{Confirm: plan.GetConfirmation(), AcceptDataLoss: in.AcceptDataLoss}
	if _, err := ops.RecoverCluster.Call(ctx, admin, request); err != nil {
		return out, fmt.Errorf("recover the cluster: %w", err)
	}
	serves, cancelServes := context.WithTimeout(ctx, in.Within)
	defer cancelServes()
	err = allReady(serves, env)
	out.TookMS = since(start)
	return out, err
}

func clusterRoll(ctx context.Context, env *ProcessEnv, in rollInputs) (rollOutputs, error) {
	order, err := brokersOrder(ctx, env.ClusterEnv, none{})
	if err != nil {
		return rollOutputs{}, err
	}
	start := time.Now()
	out := rollOutputs{Names: []string{}}
	for _, name := range order.Names {
		if !env.runs(name) {
			continue
		}
		if err := out.restart(ctx, env, name, in); err != nil {
			return out, fmt.Errorf("restart %s: %w", name, err)
		}
	}
	out.TookMS = since(start)
	return out, nil
}

// restart gives one broker a new process, and waits until nobody would miss the next one.
func (o *rollOutputs) restart(ctx context.Context, env *ProcessEnv, name string, in rollInputs) error {
	stopping := time.Now()
	exit, err := env.thawAndStop(ctx, name, in.Grace)
	if unlessEnded(err) != nil { // One that has just ended is started too, or the next would be the second one down.
		return err
	}
	if !isInOrder(exit) {
		o.Unclean++
	}
	ctx, cancel := context.WithTimeout(ctx, in.Within)
	defer cancel()
	if err := startUntilReady(ctx, env, name); err != nil {
		return err
	}
	o.Names, o.Count, o.DownMost = append(o.Names, name), o.Count+1, max(o.DownMost, since(stopping))
	return awaitHealed(ctx, env.ClusterEnv)
}

// awaitHealed waits until every broker that runs is active and every partition has all its replicas in sync.
func awaitHealed(ctx context.Context, env *ClusterEnv) error {
	return pollStatus(ctx, env, func(now statusOutputs) (bool, string, error) {
		running := len(env.running())
		return int(now.ActiveCount) >= running && now.UnderReplicated == 0 && now.Offline == 0,
			fmt.Sprintf("%d of %d brokers are active, %d partitions are under-replicated", now.ActiveCount, running, now.UnderReplicated), nil
	})
}
