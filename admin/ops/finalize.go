package ops

import (
	"context"
	"fmt"
	"strings"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
)

// Finalize raises the format level. A controller that has not been upgraded knows no newer level, and answers that
// there is nothing to do. So the check that it lacks is made here: a half-done upgrade cannot be finalized.
func (c Cluster) Finalize(
	ctx context.Context, request *adminv1.FinalizeUpgradeRequest,
) (*adminv1.FinalizeUpgradeResponse, error) {
	answer, err := c.Cluster.FinalizeUpgrade(ctx, request)
	if err != nil || !answer.GetAlready() || request.GetLevel() != 0 {
		return answer, err
	}
	status, err := c.Cluster.GetUpgrade(ctx, &adminv1.GetUpgradeRequest{})
	if err != nil {
		return nil, fmt.Errorf("read the format levels of the brokers: %w", err)
	}
	newest := NewestLevel(status)
	var behind []string
	for _, m := range status.GetMembers() {
		if m.GetHighest() < newest {
			behind = append(behind, fmt.Sprintf("node %d (version %s) reads %d to %d",
				m.GetNodeId(), m.GetVersion(), m.GetLowest(), m.GetHighest()))
		}
	}
	switch {
	case status.GetLevel() >= newest:
		return answer, nil
	case len(behind) == 0: // The last broker was upgraded between the two calls.
		return c.Cluster.FinalizeUpgrade(ctx, &adminv1.FinalizeUpgradeRequest{Level: newest, DryRun: request.GetDryRun()})
	}
	return nil, &client.Refusal{
		Kind: adminv1.Refusal_PRECONDITION, Reason: adminv1.Reason_FORMAT_LEVEL_NOT_READ_BY_ALL.String(),
		Message: fmt.Sprintf("the cluster stays at format level %d, since level %d is not read by every member: %s",
			status.GetLevel(), newest, strings.Join(behind, "; ")),
		Advice: "upgrade these brokers, or remove them, and repeat",
	}
}

// NewestLevel is the newest format level that any broker reads. The controller may know only an older one.
func NewestLevel(status *adminv1.GetUpgradeResponse) int32 {
	newest := status.GetNewestLevel()
	for _, m := range status.GetMembers() {
		newest = max(newest, m.GetHighest())
	}
	return newest
}
