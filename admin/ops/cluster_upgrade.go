package ops

import (
	"context"
	"fmt"
	"strings"

	"github.com/ister-mq/ister/admin/adminv1"
	"github.com/ister-mq/ister/admin/client"
)

// UpgradeStatus reads the format levels.
var UpgradeStatus = define(Op[None, *adminv1.GetUpgradeResponse]{
	Info: Info{
		Command: "cluster upgrade status", Tool: "cluster_upgrade_status", Risk: ReadOnly,
		Short: "Show the format level, and what each broker reads",
	},
	Send: func(ctx context.Context, c Cluster, _ None) (*adminv1.GetUpgradeResponse, error) {
		return c.Cluster.GetUpgrade(ctx, &adminv1.GetUpgradeRequest{})
	},
	Summary: func(_ None, r *adminv1.GetUpgradeResponse) string {
		return fmt.Sprintf("The cluster writes format level %d; every broker reads level %d, the newest is %d",
			r.GetLevel(), r.GetCommonLevel(), NewestLevel(r))
	},
})

// FinalizeInput asks for a format level.
type FinalizeInput struct {
	Level  int32 `doc:"the level to raise to (default: the newest that the controller knows)"`
	DryRun bool
}

// Finalize raises the format level.
var Finalize = define(Op[FinalizeInput, *adminv1.FinalizeUpgradeResponse]{
	Info: Info{
		Command: "cluster upgrade finalize", Risk: Destructive,
		Short: "Raise the format level, once every broker reads it",
		Long: `Raise the format level, once every broker reads it.

Refused while a member runs a build that does not read the level; it is named. There
is no way back: afterwards an older build refuses to start on this cluster.`,
	},
	Send: finalize,
	Summary: func(_ FinalizeInput, r *adminv1.FinalizeUpgradeResponse) string {
		switch {
		case r.GetAlready():
			return fmt.Sprintf("The cluster writes format level %d already; nothing was changed", r.GetLevel())
		case r.GetDryRun():
			return fmt.Sprintf("Dry run: the format level would go from %d to %d; nothing was changed",
				r.GetBefore(), r.GetLevel())
		}
		return fmt.Sprintf("The cluster now writes format level %d; it was %d", r.GetLevel(), r.GetBefore())
	},
})

// finalize makes the check that a controller lacks which has not been upgraded: it knows no newer level, and answers
// that there is nothing to do. A half-done upgrade must not count as finalized.
func finalize(ctx context.Context, c Cluster, in FinalizeInput) (*adminv1.FinalizeUpgradeResponse, error) {
	answer, err := c.Cluster.FinalizeUpgrade(ctx, &adminv1.FinalizeUpgradeRequest{Level: in.Level, DryRun: in.DryRun})
	if err != nil || !answer.GetAlready() || in.Level != 0 {
		return answer, err
	}
	status, err := UpgradeStatus.Send(ctx, c, None{})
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
		return finalize(ctx, c, FinalizeInput{Level: newest, DryRun: in.DryRun})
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
