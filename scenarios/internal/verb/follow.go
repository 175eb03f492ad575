package verb

import (
	"context"
	"fmt"
	"time"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/ops"
	"github.com/ister-mq/ister/internal/leaf/sleep"
	"github.com/ister-mq/ister/internal/leaf/xslices"
	"github.com/ister-mq/ister/scenarios/internal/spec"
	"github.com/ister-mq/ister/setups"
)

// FollowVerb is the verb that follows the wanted number of brokers.
const FollowVerb = "cluster.follow"

// followEvery is the time between two reads of the wanted number.
const followEvery = time.Second

type clusterFollowInputs struct {
	Min   int64         `json:"min" required:"true" min:"1" max:"100" doc:"the fewest brokers"`
	Max   int64         `json:"max" required:"true" min:"1" max:"100" doc:"the most brokers"`
	Lasts time.Duration `json:"lasts" required:"true" doc:"how long to follow"`

	By string `json:"by" default:"wanted" enum:"wanted|hpa" doc:"the controller's number, or the formula of the Kubernetes HPA on the brokers' client load"`

	StabilizationWindow time.Duration `json:"stabilization_window" default:"5m" doc:"with hpa: it goes down only to the highest number of this time"`
}

// check refuses inputs that are within their bounds, and still cannot be followed.
func (in clusterFollowInputs) check() error {
	switch {
	case in.Min > in.Max:
		return &badInput{fmt.Sprintf("min is %d, which is above max %d", in.Min, in.Max), "lower min, or raise max"}
	case in.Lasts <= 0:
		return &badInput{fmt.Sprintf("lasts is %s, and must be above 0s", in.Lasts), "give the length of the day"}
	}
	return nil
}

func init() {
	define(meta{
		name: FollowVerb, risk: spec.Destructive, disturbs: true,
		needs: []setups.Ability{setups.AbilityFollow, setups.AbilityAdmin},
		doc: "Start and remove brokers for some time, so that the cluster has as many as it wants. An unknown " +
			"number changes nothing.",
		command: "<for {lasts}, keep between {min} and {max} brokers, as many as this wants:> " +
			"ister admin brokers balance -o json",
		note: "{peak_brokers} brokers at the peak, {end_brokers} at the end, " +
			"changes of direction {direction_changes}, {under_way}",
		done: outcomes{isZero("failed", "failure"), isNot("known_reads", 0)},
	}, followWanted, nil)
}

// checkFollow is clusterFollowInputs.check for lint. An input with an expression is judged in the run.
func (o *order) checkFollow(step *spec.Step) {
	known := map[string]any{"min": int64(0), "lasts": time.Second}
	for name, template := range step.With {
		if value, isConstant := template.Constant(); isConstant {
			known[name] = value
		}
	}
	if known["max"] == nil {
		known["max"] = known["min"]
	}
	var in clusterFollowInputs
	if spec.FromValue(known, &in) == nil { // The parser has reported a wrong type.
		o.refuse(step, nil, in.check())
	}
}

// sizeView is what one read has seen of the cluster.
type sizeView struct {
	members []*adminv1.Member
	loads   []*adminv1.Load
	wanted  *adminv1.BrokersWanted // nil: the controller computes none
}

// staying are the node ids of the members that are not on their way out, the oldest first.
func (v sizeView) staying() []int32 {
	stays := func(m *adminv1.Member) bool { return m.GetGoal() != "leave" && m.GetState() != adminv1.Node_LEAVING }
	return xslices.Map(xslices.Filter(v.members, stays), (*adminv1.Member).GetNodeId)
}

func readSize(ctx context.Context, env *ClusterEnv) (sizeView, error) {
	ctx, cancel := context.WithTimeout(ctx, clusterLookMax)
	defer cancel()
	balance, err := perform(ctx, env, ops.Balance, ops.BalanceInput{})
	if err != nil {
		return sizeView{}, fmt.Errorf("read the wanted number: %w", err)
	}
	members, err := perform(ctx, env, ops.Members, ops.None{})
	if err != nil {
		return sizeView{}, fmt.Errorf("list the members: %w", err)
	}
	// A member without a state is in the quorum alone: it is not a broker yet, or no longer.
	isBroker := func(m *adminv1.Member) bool { return m.GetState() != adminv1.Node_STATE_UNSPECIFIED }
	return sizeView{
		members: xslices.Filter(members.GetMembers(), isBroker),
		loads:   balance.GetBalance().GetBrokers(),
		wanted:  balance.GetWanted(),
	}, nil
}

// scaler changes the number of brokers in the way of one kind of setup. One goroutine calls it.
type scaler interface {
	// observe is given every view. It returns how many brokers the cluster is headed for. An error ends the step.
	observe(ctx context.Context, view sizeView) (int, error)
	// scale begins whatever brings the cluster to target brokers, and does not wait for it. It asks for another view
	// at once if it has done only a first part.
	scale(ctx context.Context, view sizeView, target int) (needsNewView bool, _ error)
	// close waits for the scaler's goroutines. They end with the context that they were given.
	close() error
}

// follower is the state of one step of cluster.follow.
type follower struct {
	env    *ProcessEnv
	in     clusterFollowInputs
	scaler scaler
	hpa    *hpa // nil: it follows the controller's number
	record *followRecord
}

func newFollower(ctx context.Context, env *ProcessEnv, in clusterFollowInputs) (*follower, error) {
	view, err := readSize(ctx, env.ClusterEnv)
	if err != nil {
		return nil, err
	}
	earlier, err := allOperations(ctx, env.ClusterEnv)
	if err != nil {
		return nil, fmt.Errorf("list the operations: %w", err)
	}
	f := &follower{env: env, in: in, record: newFollowRecord(view, earlier)}
	if in.By == "hpa" {
		f.hpa = &hpa{window: in.StabilizationWindow}
	}
	if pods, isOrchestrated := setups.As[setups.Orchestrated](env.Cluster); isOrchestrated {
		f.scaler = &podScaler{env: env, pods: pods, replicas: len(view.staying())}
		return f, nil
	}
	f.scaler, err = newJoinScaler(env, view, f.record.fail)
	return f, err
}

func followWanted(ctx context.Context, env *ProcessEnv, in clusterFollowInputs) (clusterFollowOutputs, error) {
	if err := in.check(); err != nil {
		return clusterFollowOutputs{}, err
	}
	start := time.Now()
	f, err := newFollower(ctx, env, in)
	if err != nil {
		return clusterFollowOutputs{}, err
	}
	underWay(ctx)
	// Brokers that are starting when the time is up are waited for. After an error they are not.
	ctx, abandon := context.WithCancel(ctx)
	defer abandon()
	for err == nil && time.Since(start) < in.Lasts {
		var needsNewView bool
		needsNewView, err = f.step(ctx, time.Since(start))
		if err == nil && !needsNewView {
			err = sleep.For(ctx, min(followEvery, in.Lasts-time.Since(start)))
		}
	}
	if err != nil {
		abandon()
		_ = f.scaler.close() // Its error follows from the first.
		return f.record.out, err
	}
	err = f.finish(ctx)
	return f.record.out, err
}

// step reads the cluster, decides on a number, and begins what that needs. at is the time since the step began.
func (f *follower) step(ctx context.Context, at time.Duration) (needsNewView bool, _ error) {
	view, err := readSize(ctx, f.env.ClusterEnv)
	if err != nil {
		f.record.out.UnknownReads++
		return false, ctx.Err() // A cluster that does not answer stays as it is.
	}
	f.record.noteView(view)
	headedFor, err := f.scaler.observe(ctx, view)
	if err != nil {
		return false, err
	}
	wanted, reason := int(view.wanted.GetBrokers()), view.wanted.GetReason()
	if f.hpa != nil {
		wanted, reason = f.hpa.recommend(at, headedFor, view)
	}
	if wanted == 0 {
		f.record.out.UnknownReads++
		return false, nil
	}
	target := min(max(wanted, int(f.in.Min)), int(f.in.Max))
	change := wantedChange{AtMS: at.Milliseconds(), Wanted: int64(wanted), Brokers: int64(target), Reason: reason}
	if f.record.noteWanted(change, view.wanted.LeadTimeMs) {
		f.env.Say(fmt.Sprintf("%d brokers are wanted (%s): from %d to %d", wanted, reason, headedFor, target))
	}
	return f.scaler.scale(ctx, view, target)
}

// finish waits for the brokers that are starting or stopping, and notes what the controller has still to do.
func (f *follower) finish(ctx context.Context) error {
	if err := f.scaler.close(); err != nil {
		return err
	}
	var view sizeView
	var operations []*adminv1.Operation
	// The step may end during an election.
	err := poll(ctx, lookEvery, func() (_ bool, _ string, err error) {
		if view, err = readSize(ctx, f.env.ClusterEnv); err == nil {
			operations, err = allOperations(ctx, f.env.ClusterEnv)
		}
		return err == nil, fmt.Sprint("read what is still under way: ", err), nil
	})
	if err != nil {
		return err
	}
	headedFor, err := f.scaler.observe(ctx, view) // It stops a broker that was removed since the last step.
	if err != nil {
		return err
	}
	f.record.noteView(view)
	f.record.noteEnd(view, headedFor, operations)
	return f.scaler.close()
}
