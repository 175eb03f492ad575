package ops

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
)

// Finish waits for an operation, if there is one, and returns it as last seen. Not having succeeded is an error.
func (c Cluster) Finish(ctx context.Context, op *adminv1.Operation) (*adminv1.Operation, error) {
	switch {
	case op.GetOperationId() == 0:
		return nil, nil
	case c.Follow != nil:
		return c.Follow(op)
	}
	ended, err := c.WaitOperation(ctx, op.GetOperationId(), nil)
	if ended != nil {
		op = ended
	}
	state := strings.ToLower(op.GetState().String())
	switch {
	case err != nil:
		return op, fmt.Errorf("operation %d is %s after %d of %d moves (%s %s): %w", op.GetOperationId(), state,
			op.GetMovesDone(), op.GetMovesTotal(), op.GetReason(), op.GetMessage(), err)
	case op.GetState() != adminv1.Operation_SUCCEEDED:
		return op, fmt.Errorf("operation %d %s: %s %s", op.GetOperationId(), state, op.GetReason(), op.GetMessage())
	}
	return op, nil
}

// WaitDrained waits for an unload and puts its end and a new certificate into r, also when the
// wait ended badly: what is left then matters most.
func (c Cluster) WaitDrained(ctx context.Context, id int32, r *adminv1.UnloadResponse) (waitErr error) {
	r.Operation, waitErr = c.Finish(ctx, r.GetOperation())
	now, err := c.Brokers.GetDrainCertificate(ctx, &adminv1.GetDrainCertificateRequest{BrokerId: id})
	if err == nil {
		r.Certificate = now.GetCertificate()
	}
	if waitErr != nil {
		return waitErr
	}
	if r.GetCertificate().GetEmpty() && r.Plan != nil {
		// The replicas that other operations held when the plan was made have left too.
		r.Plan.Findings = slices.DeleteFunc(r.Plan.Findings, func(f *adminv1.Finding) bool {
			return f.GetCode() == "OPERATION_CONFLICT"
		})
	}
	return err
}

// Drain unloads a broker and waits for that. The response is nil only if nothing was begun.
func (c Cluster) Drain(ctx context.Context, id int32) (*adminv1.UnloadResponse, error) {
	r, err := c.Brokers.Unload(ctx, &adminv1.UnloadRequest{BrokerId: id})
	if err != nil {
		return nil, err
	}
	return r, c.WaitDrained(ctx, id, r)
}

// Departures tell how far brokers are on their way out. Without ids they are those of all that leave.
func (c Cluster) Departures(ctx context.Context, ids ...int32) ([]*adminv1.Departure, error) {
	r, err := c.Cluster.GetDecommission(ctx, &adminv1.GetDecommissionRequest{NodeIds: ids})
	return r.GetDepartures(), err
}

// WaitGone follows brokers until all have left, and returns what it saw last.
func (c Cluster) WaitGone(ctx context.Context, ids ...int32) (last []*adminv1.Departure, err error) {
	const unfinished = "the brokers have not left yet, and the controller goes on"
	err = c.Until(ctx, unfinished, func() (bool, string, error) {
		now, err := c.Departures(ctx, ids...)
		if gone := (*client.Unreachable)(nil); errors.As(err, &gone) {
			err = fmt.Errorf("the broker that was asked does not answer any more, which is right if it was to leave; "+
				"ask another one with --admin-addr: %w", err)
		}
		if err != nil {
			return false, "", err
		}
		last = now
		isDone, words := true, []string{}
		for _, d := range now {
			if !d.GetRemoved() && !d.GetLeaving() {
				return false, "", &client.Refusal{
					Kind: adminv1.Refusal_PRECONDITION, Reason: "NODE_STATE_CONFLICT", Subject: fmt.Sprint(d.GetNodeId()),
					Message: fmt.Sprintf("broker %d stays: its removal was cancelled", d.GetNodeId()),
					Advice:  "keep its machine, or repeat this command if the broker is to go after all",
				}
			}
			isDone, words = isDone && d.GetRemoved(), append(words, describe(d))
		}
		return isDone, strings.Join(words, "; "), nil
	})
	return last, err
}

func describe(d *adminv1.Departure) string {
	id, state := d.GetNodeId(), strings.ToLower(d.GetState().String())
	switch {
	case d.GetRemoved():
		return fmt.Sprintf("broker %d is removed", id)
	case len(d.GetBlockers()) > 0:
		return fmt.Sprintf("broker %d waits: %s (see `cluster health`)", id, d.GetBlockers()[0].GetMessage())
	case d.GetReplicas() == 1:
		return fmt.Sprintf("broker %d is %s with 1 replica", id, state)
	}
	return fmt.Sprintf("broker %d is %s with %d replicas", id, state, d.GetReplicas())
}
