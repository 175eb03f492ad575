package ops

import (
	"cmp"
	"context"
	"fmt"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
	"github.com/ister-mq/ister/internal/leaf/plural"
)

// UnloadInput asks for the drain of a broker.
type UnloadInput struct {
	BrokerID          int32 `arg:"ID" of:"node" doc:"the broker"`
	PlacementRevision uint64
	DryRun            bool
}

// Unload drains a broker.
var Unload = define(Op[UnloadInput, *adminv1.UnloadResponse]{
	Info: Info{
		Command: "brokers unload ID", Tool: "brokers_unload", Verb: "broker.unload", Risk: Disruptive, IsRepeatable: true,
		Short: "Drain a broker: move its leaders, and every replica that another broker can take",
		Long: `Drain a broker: move its leaders, and every replica that another broker can take.

The broker stays a member and can be taken back with brokers activate. A replica
that fits nowhere else stays, since the cluster must keep its replication factor.
The same request attaches to an unload that is running.

With --wait the command ends with the drain certificate, which counts what the broker
still holds. The exit status is 4 unless that says that the broker is drained.`,
	},
	Send: func(ctx context.Context, c Cluster, in UnloadInput) (*adminv1.UnloadResponse, error) {
		return c.Brokers.Unload(ctx, &adminv1.UnloadRequest{
			BrokerId: in.BrokerID, PlacementRevision: in.PlacementRevision, DryRun: in.DryRun,
		})
	},
	Plan: func(_ context.Context, _ Cluster, in UnloadInput, dry *adminv1.UnloadResponse) (*Plan, error) {
		subject := fmt.Sprintf("unload of broker %d", in.BrokerID)
		return planOfMoves(dry.GetPlan(), subject, map[string]any{"unloads": in.BrokerID}), nil
	},
	Wait:  waitDrained,
	Judge: judgeUnload,
	Summary: func(in UnloadInput, r *adminv1.UnloadResponse) string {
		return describeStarted(fmt.Sprintf("Unload of broker %d", in.BrokerID), r)
	},
})

// waitDrained reads a new certificate also when the wait has ended badly: what is left then matters most.
func waitDrained(ctx context.Context, c Cluster, in UnloadInput, r *adminv1.UnloadResponse) (waitErr error) {
	r.Operation, waitErr = c.Finish(ctx, r.GetOperation())
	err := c.Until(ctx, "the broker is not drained yet", func() (bool, string, error) {
		now, err := Certificate.Send(ctx, c, BrokerInput{BrokerID: in.BrokerID})
		if err != nil {
			return false, "", err
		}
		r.Certificate = now.GetCertificate()
		return waitErr != nil || !isOnlyRetiring(r.GetCertificate()), "", nil
	})
	if waitErr == nil && r.GetCertificate().GetEmpty() && r.Plan != nil {
		// The replicas that other operations held when the plan was made have left too.
		r.Plan.Findings = withoutCode(r.Plan.Findings, "OPERATION_CONFLICT")
	}
	return cmp.Or(waitErr, err)
}

// isOnlyRetiring reports a broker that is drained as soon as it confirms that it has given its copies up.
func isOnlyRetiring(c *adminv1.DrainCertificate) bool {
	return !c.GetDrained() && c.GetRetiring() > 0 && c.GetLeaders()+c.GetMoves()+c.GetMovable() == 0
}

// ReasonUnloadIncomplete is the reason of an unload that has ended with a broker that is not drained.
const ReasonUnloadIncomplete = "UNLOAD_INCOMPLETE"

func judgeUnload(_ context.Context, _ Cluster, in UnloadInput, r *adminv1.UnloadResponse, hasEnded bool) client.Result {
	left := r.GetCertificate()
	if !hasEnded || left.GetDrained() {
		return client.Whole
	}
	return client.Result{
		Extent: client.Partly, Reason: ReasonUnloadIncomplete, Subject: fmt.Sprintf("node %d", in.BrokerID),
		Message: fmt.Sprintf("broker %d is not drained: it still has %s", in.BrokerID, holdings(left)),
		Advice:  "see the plan's warnings and `cluster health` for what keeps them there, then unload it again",
	}
}

func holdings(c *adminv1.DrainCertificate) string {
	return fmt.Sprintf("%s, %s, %s", plural.Count(c.GetLeaders(), "leader"), plural.Count(c.GetReplicas(), "replica"),
		plural.Count(c.GetMoves(), "move"))
}

// unloadBeforeLeaving is the plan of the moves that would empty a broker, or nil. A cluster accepts a decommission that
// it cannot finish, and only the plan of an unload shows that beforehand.
func (c Cluster) unloadBeforeLeaving(ctx context.Context, id int32) *adminv1.Plan {
	r, _ := Unload.Send(ctx, c, UnloadInput{BrokerID: id, DryRun: true}) // The removal has its own checks.
	if r.GetPlan() != nil {
		r.Plan.Findings = withoutCode(r.Plan.Findings, "CAPACITY_AT_RISK") // The removal has this warning itself.
	}
	return r.GetPlan()
}

// BrokerInput names a broker.
type BrokerInput struct {
	BrokerID int32 `arg:"ID" of:"node" doc:"the broker"`
}

// Certificate reads the drain certificate of a broker.
var Certificate = define(Op[BrokerInput, *adminv1.GetDrainCertificateResponse]{
	Info: Info{Tool: "brokers_certificate", Risk: ReadOnly, Short: "Show what a broker still holds"},
	Send: func(ctx context.Context, c Cluster, in BrokerInput) (*adminv1.GetDrainCertificateResponse, error) {
		return c.Brokers.GetDrainCertificate(ctx, &adminv1.GetDrainCertificateRequest{BrokerId: in.BrokerID})
	},
	Summary: func(in BrokerInput, r *adminv1.GetDrainCertificateResponse) string {
		c := r.GetCertificate()
		words := fmt.Sprintf("Broker %d is %s and holds %s", in.BrokerID, c.GetState(), holdings(c))
		switch store := c.GetStore(); store.GetVerdict() {
		case adminv1.StoreCheck_DAMAGED:
			return words + ": not safe to remove, " + store.GetMessage()
		case adminv1.StoreCheck_UNCHECKED:
			words += "; the remote store is unchecked"
		}
		if c.GetEmpty() {
			return words + ": empty, it can be removed"
		}
		return words + ": not empty"
	},
})
