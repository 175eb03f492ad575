package verb

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/setups"
)

type joinInputs struct {
	Brokers  int64  `json:"brokers" default:"1" min:"1" max:"9" doc:"how many brokers"`
	Replaces string `json:"replaces" doc:"name of a dead broker whose place the new one takes, with its addresses and an empty disk; the step ends when the old one is removed"`
	Share    bool   `json:"share" doc:"also wait for the rebalance that moves partitions to them"`
	ownSettings
}

type joinOutputs struct {
	Names      []string `json:"names" doc:"names of the new brokers"`
	NodeIDs    []int64  `json:"node_ids" doc:"the ids that they were given"`
	Count      int64    `json:"count" doc:"how many"`
	TookMS     float64  `json:"took_ms" doc:"from the first start until all are active, alive and ready"`
	ReplacedMS float64  `json:"replaced_ms" doc:"until the broker that was replaced was removed; 0 without one"`
	ShareMS    float64  `json:"share_ms" doc:"from the first start until they carry their share; 0 without share"`
}

type decommissionInputs struct {
	Brokers []string      `json:"brokers" required:"true" doc:"names of the brokers"`
	Cancel  bool          `json:"cancel" doc:"cancel their decommission, and wait until they are active"`
	Begin   bool          `json:"begin" doc:"start the decommission, and do not wait for it"`
	Flips   int64         `json:"flips" max:"1000" doc:"first start and cancel it this many times, without waiting"`
	Within  time.Duration `json:"within" default:"60s" doc:"how long it may take"`
}

type decommissionOutputs struct {
	NodeIDs       []int64 `json:"node_ids" doc:"their node ids"`
	Replicas      int64   `json:"replicas" doc:"replicas that they held before"`
	Removed       int64   `json:"removed" doc:"how many were removed"`
	Active        int64   `json:"active" doc:"how many are active afterwards"`
	WasController bool    `json:"was_controller" doc:"one of them was the controller"`
	ExitedAlone   int64   `json:"exited_alone" doc:"how many of their processes have ended, by themselves if they were running"`
	Voters        []int64 `json:"voters" doc:"node ids of the voters afterwards"`
	VoterCount    int64   `json:"voter_count" doc:"how many voters"`
	TookMS        float64 `json:"took_ms" doc:"until it was done"`
}

func init() {
	define(meta{
		name: "broker.join", main: "brokers", needs: []setups.Ability{setups.AbilityJoin, setups.AbilityAdmin}, risk: spec.Additive, disturbs: true,
		doc: "Add brokers to the cluster with a join token, and wait until they serve.",
		command: "ister admin cluster join-tokens create --uses {brokers} >join-token; for i in $(seq {brokers}); do " +
			"ister broker --auto-join[ --replace <id of {replaces}>][ --rack {rack}][ <with {settings}>] " +
			"--seed-nodes <raft addresses> " +
			"--join-token-file join-token --data-dir <dir> --broker-addr <addr> --admin-addr <addr> --raft-addr <addr> & done",
		note: "{names} serve after {took_ms} ms",
		core: true,
	}, join, nil)
	define(meta{
		op: ops.Decommission.Entry,
		doc: "Drain brokers, remove them for good, and wait until their processes have ended. With cancel, stop " +
			"their decommission instead.",
		command: "[for i in $(seq {flips}); do ister admin cluster decommission <ids of {brokers}>; " +
			"ister admin cluster decommission <ids of {brokers}> --cancel; done;] " +
			"ister admin cluster decommission <ids of {brokers}>[ --cancel?cancel][ --wait?!begin]",
		note: "removed {removed}, voters {voters}, {took_ms} ms",
		core: true,
	}, decommission, nil)
}

func join(ctx context.Context, env *ProcessEnv, in joinInputs) (joinOutputs, error) {
	joiner, err := joinerOf(env.ClusterEnv)
	if err != nil {
		return joinOutputs{}, err
	}
	token, err := perform(ctx, env.ClusterEnv, ops.CreateJoinToken, ops.JoinTokenInput{Uses: int32(in.Brokers)})
	if err != nil {
		return joinOutputs{}, fmt.Errorf("make a join token: %w", err)
	}
	start := time.Now()
	out := joinOutputs{Count: in.Brokers}
	how := setups.Joining{Token: token.GetToken(), Replaces: in.Replaces}
	if in.Replaces != "" {
		if how.ReplacesID, err = env.nodeID(ctx, in.Replaces); err != nil {
			return out, err
		}
		env.forgetNodes()
	}
	var live map[string]string
	for range in.Brokers {
		var b setups.Broker
		if b, live, err = startJoining(ctx, env, joiner, how, in.ownSettings); err != nil {
			return out, err
		}
		out.Names = append(out.Names, b.Name)
	}
	for _, name := range out.Names {
		if serves, says := env.ready(ctx, name); !serves {
			return out, fmt.Errorf("%s does not serve: %s", name, says)
		}
		id, err := env.nodeID(ctx, name)
		if err != nil {
			return out, err
		}
		out.NodeIDs = append(out.NodeIDs, id)
	}
	err = activeBrokers(ctx, env.ClusterEnv, out.NodeIDs)
	out.TookMS = since(start)
	for _, name := range out.Names {
		if err == nil {
			err = alterSettings(ctx, env.ClusterEnv, name, live)
		}
	}
	if err == nil && in.Replaces != "" {
		err = awaitGone(ctx, env.ClusterEnv, nil, []int32{int32(how.ReplacesID)})
		out.ReplacedMS = since(start)
	}
	if err == nil && in.Share {
		err = awaitInService(ctx, env.ClusterEnv, out.NodeIDs)
		out.ShareMS = since(start)
	}
	return out, err
}

func joinerOf(env *ClusterEnv) (setups.Joiner, error) {
	joiner, ok := setups.As[setups.Joiner](env.Cluster)
	if !ok {
		return nil, &EnvironmentError{errors.New("brokers of this setup cannot join by themselves")}
	}
	return joiner, nil
}

// startJoining starts one broker that joins by itself. It returns the settings that are left for alterSettings.
func startJoining(
	ctx context.Context, env *ProcessEnv, joiner setups.Joiner, how setups.Joining, own ownSettings,
) (b setups.Broker, live map[string]string, err error) {
	b, err = valueInTurn(ctx, env, func() (_ setups.Broker, err error) {
		if live, err = env.configure(cmp.Or(how.Replaces, nextBroker(env.ClusterEnv)), own); err != nil {
			return setups.Broker{}, err
		}
		env.LookForExits() // The new process may take the name of one that has crashed.
		defer env.LookForExits()
		return joiner.Join(ctx, how)
	})
	if err != nil {
		return b, nil, &EnvironmentError{fmt.Errorf("start a broker: %w", err)}
	}
	return b, live, nil
}

// awaitInService waits and judges as `ister admin brokers add --wait` does.
func awaitInService(ctx context.Context, env *ClusterEnv, ids []int64) error {
	admin, err := env.Admin()
	if err != nil {
		return err
	}
	cluster := ops.Cluster{Client: admin, Warn: func(found []*adminv1.Finding) { sayWarnings(env, found) }}
	for _, id := range ids {
		if err := cluster.WaitInService(ctx, int32(id)); err != nil {
			return err
		}
		if err := cluster.ShareResult(ctx, int32(id)).Err(); err != nil {
			return err
		}
	}
	return nil
}

// sayWarnings tells what keeps replicas from a broker. A check on the balance would otherwise fail without a cause.
func sayWarnings(env *ClusterEnv, findings []*adminv1.Finding) {
	for _, f := range findings {
		if f.GetSeverity() == adminv1.Finding_WARNING && f.GetAbout().GetBrokerId() != 0 {
			env.Say(fmt.Sprintf("%s: %s; %s", f.GetCode(), f.GetMessage(), f.GetRemedy()))
		}
	}
}

// activeBrokers waits until nodes are active and alive.
func activeBrokers(ctx context.Context, env *ClusterEnv, ids []int64) error {
	return pollStatus(ctx, env, func(now statusOutputs) (bool, string, error) {
		return countOf(now.Active, ids) == len(ids), fmt.Sprintf("active are %v", now.Active), nil
	})
}

// countOf is how many of some are among all.
func countOf(all, some []int64) int {
	n := 0
	for _, id := range some {
		n += xslices.Count(all, func(other int64) bool { return id == other })
	}
	return n
}

func decommission(ctx context.Context, env *ClusterEnv, in decommissionInputs) (decommissionOutputs, error) {
	var out decommissionOutputs
	request := ops.DecommissionInput{Cancel: in.Cancel, Reason: "scenario"}
	for _, name := range in.Brokers {
		id, err := env.nodeID(ctx, name)
		if err != nil {
			return out, err
		}
		out.NodeIDs = append(out.NodeIDs, id)
		request.NodeIDs = append(request.NodeIDs, int32(id))
	}
	before, err := status(ctx, env, none{})
	if err != nil {
		return out, err
	}
	out.WasController = countOf(out.NodeIDs, []int64{before.Controller}) > 0
	held, err := perform(ctx, env, ops.Departures, ops.DeparturesInput{NodeIDs: request.NodeIDs})
	if err != nil {
		return out, fmt.Errorf("see what %s hold: %w", strings.Join(in.Brokers, ", "), err)
	}
	for _, d := range held.GetDepartures() {
		out.Replicas += int64(d.GetReplicas())
	}
	start := time.Now()
	var answer *adminv1.DecommissionResponse // the latest
	ask := func(r ops.DecommissionInput) error {
		return insist(ctx, env, ops.Passing, func(admin *client.Client) (err error) {
			answer, err = ops.Decommission.Call(ctx, admin, r)
			return err
		})
	}
	gone := false // where they are to leave, they may be empty before they are taken back, and leave at once
	for flip := int64(0); flip < in.Flips && !gone; flip++ {
		for _, back := range []bool{false, true} {
			err := ask(ops.DecommissionInput{NodeIDs: request.NodeIDs, Cancel: back})
			if gone = back && !in.Cancel && isTooLateToCancel(err); err != nil && !gone {
				return out, fmt.Errorf("decommission %s, taken back %v: %w", strings.Join(in.Brokers, ", "), back, err)
			}
		}
		// A drain goes on through quick flips, and the next one would remove a broker that it has emptied.
		if in.Cancel && slices.ContainsFunc(answer.GetDepartures(), isDrainBegun) {
			if err := takenBack(ctx, env, held.GetDepartures()); err != nil {
				return out, fmt.Errorf("take %s back: %w", strings.Join(in.Brokers, ", "), err)
			}
		}
	}
	if !gone {
		if err := ask(request); err != nil {
			return out, fmt.Errorf("decommission %s: %w", strings.Join(in.Brokers, ", "), err)
		}
	}
	underWay(ctx)
	wait, cancel := context.WithTimeout(ctx, in.Within)
	defer cancel()
	switch {
	case in.Cancel:
		err = activeBrokers(wait, env, out.NodeIDs)
	case !in.Begin:
		err = awaitGone(wait, env, in.Brokers, request.NodeIDs)
	}
	out.TookMS = since(start)
	if err != nil {
		return out, err
	}
	after, err := status(ctx, env, none{})
	if err != nil {
		return out, err
	}
	out.Voters, out.VoterCount, out.Active = after.Voters, after.VoterCount, int64(countOf(after.Active, out.NodeIDs))
	out.Removed = int64(len(out.NodeIDs) - countOf(after.Brokers, out.NodeIDs))
	for _, name := range in.Brokers {
		if !env.runs(name) {
			out.ExitedAlone++
		}
	}
	return out, nil
}

func isTooLateToCancel(err error) bool {
	return client.IsReason(err, "NODE_STATE_CONFLICT") || client.IsReason(err, "NODE_REMOVED")
}

func isDrainBegun(d *adminv1.Departure) bool {
	return d.GetState() == adminv1.Node_DRAINING || d.GetState() == adminv1.Node_DRAINED
}

// takenBack waits until nodes are active again, and those that had replicas before have some.
func takenBack(ctx context.Context, env *ClusterEnv, before []*adminv1.Departure) error {
	for _, was := range before {
		err := poll(ctx, lookEvery, func() (bool, string, error) {
			b, err := listedNode(ctx, env, int64(was.GetNodeId()))
			isBack := b.GetState() == adminv1.Node_ACTIVE && (b.GetReplicas() > 0 || was.GetReplicas() == 0)
			now := fmt.Sprintf("node %d is %s with %d replicas", was.GetNodeId(), stateName(b.GetState()), b.GetReplicas())
			return isBack, now, err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// awaitGone waits until nodes are removed and their processes have ended.
func awaitGone(ctx context.Context, env *ClusterEnv, names []string, ids []int32) error {
	return poll(ctx, lookEvery, func() (bool, string, error) {
		admin, err := env.Admin() // one that still runs
		if err != nil {
			return false, "", err
		}
		says := ""
		if _, err := (ops.Cluster{Client: admin, Tell: func(line string) { says = line }}).WaitGone(ctx, ids...); err != nil {
			return false, says + ": " + err.Error(), nil // The broker that was asked may have left.
		}
		for _, name := range names {
			if env.runs(name) {
				return false, name + " was removed and still runs", nil
			}
		}
		return true, "", nil
	})
}
